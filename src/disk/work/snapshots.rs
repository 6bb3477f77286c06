//! When snapshots are taken, and what is logged during and between them.
//!
//! With `appendonly yes` everything is logged, and a snapshot truncates the log. Without it logging
//! is *suspended*, except while a snapshot is written, and between the final snapshot of a shutdown
//! and the end of the process: see `replication::journal::coverage`.

use super::{LogWriterLoop, SCRIPT, SECOND};
use crate::snapshot::{self, SnapshotPlan};
use headcount_config::SavePoint;
use headcount_log::WriteFault;
use headcount_node::clock::wall_ms;
use headcount_replication::without_states;
use headcount_store::{DrainExtent, ScriptsBlocked};
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};

/// A log that is longer than this, and than the last snapshot, triggers a snapshot, unless the last
/// such attempt was less than [`SNAPSHOT_PAUSE`] ago.
const LOG_BYTES_MIN: u64 = 64 << 20;
const SNAPSHOT_PAUSE: Duration = Duration::from_secs(30);
/// Minimum pause between snapshots that save points trigger, as in Redis after a failed one.
const SAVE_PAUSE: Duration = Duration::from_secs(5);
/// Save point of a cluster node whose log and save points are switched off. Its peers retain
/// tombstones until this node has the deletions on disk, so it has to go on taking snapshots.
const PEERS_WAIT: [SavePoint; 1] = [SavePoint { seconds: 3600, changes: 1 }];

impl LogWriterLoop {
    /// Whether all writes have to be logged.
    fn wants_log(&mut self) -> bool {
        self.config.get(&self.node.config).appendonly || self.disk.is_closing()
    }

    /// Applies a change of `appendonly`. The log is switched off at once. To switch it on, this
    /// requests a snapshot, after which everything is logged.
    pub(super) fn follow_configuration(&mut self, now: Instant) {
        if self.disk.snapshots.get().begun.is_some() {
            // The end of the snapshot decides what is logged.
            return;
        }
        match (self.disk.is_logging(), self.wants_log()) {
            (true, false) => self.suspend(),
            (false, false) if self.is_suspension_due => self.suspend(),
            (false, true) if now >= self.next_log && self.disk.snapshots.request().is_some() => {
                self.next_log = now + SAVE_PAUSE;
            }
            _ => {}
        }
    }

    /// Stops logging the states of keys. While a script is running, this is postponed.
    fn suspend(&mut self) {
        let (cluster, now_ms) = (self.disk.cluster.clone(), wall_ms());
        self.is_suspension_due = true;
        {
            let node = self.node.clone();
            let Some(_beside) = node.keyspace.locks.block_scripts_for(SCRIPT) else { return };
            let mut engine = cluster.engine.lock();
            engine.flush(&self.node.keyspace, DrainExtent::Whole, cluster.now());
            self.take_record_group(&mut engine);
            engine.logs.suspend_journal(now_ms);
        }
        self.is_suspension_due = false;
        self.disk.set_logging(false);
        if !self.unappended.is_empty() && self.retry.is_some() {
            // The disk accepts no writes at present. The node does not depend on the states in
            // these records, so they need not wait in memory.
            self.unappended = without_states(std::mem::take(&mut self.unappended), now_ms).into();
            self.report_in_kernel();
        }
        self.disk.request_sync();
    }

    /// Handles the end of a snapshot, if one has ended since the last call.
    pub(super) fn end_snapshot(&mut self) {
        let Some(written) = self.disk.snapshots.take_report() else { return };
        self.disk.cluster.engine.lock().end_snapshot(written.is_some());
        if written.is_some() {
            self.disk.set_logging(true);
        }
        if !(self.disk.is_logging() && self.wants_log()) {
            self.suspend();
        }
        self.disk.snapshots.end(written);
    }

    /// Begins a snapshot of everything appended so far, if one was requested or is due.
    pub(super) fn snapshot_if_wanted(&mut self) {
        self.want_if_due(Instant::now());
        if !self.unappended.is_empty() && self.retry.is_none() {
            return;
        }
        // While a script runs, logging continues and the snapshot is postponed.
        let node = self.node.clone();
        let Some(beside_scripts) = node.keyspace.locks.block_scripts_for(SCRIPT) else { return };
        if !self.disk.snapshots.begin(self.node.changes()) {
            return;
        }
        let begun = match self.retry {
            None => self.begin_snapshot(beside_scripts),
            Some(_) => Err("the log cannot be written".to_owned()),
        };
        if let Err(why) = begun {
            tracing::error!("The snapshot failed: {why}");
            self.disk.snapshots.report(None);
            self.end_snapshot();
        }
    }

    /// Requests a snapshot if the log has outgrown the last one, a save point is reached, or
    /// garbage waits for one.
    fn want_if_due(&mut self, now: Instant) {
        let last = self.disk.snapshots.get();
        let is_long = self.disk.stats.log_bytes.load(Relaxed) >= LOG_BYTES_MIN.max(last.bytes);
        if is_long && now >= self.next_snapshot && self.disk.snapshots.request().is_some() {
            self.next_snapshot = now + SNAPSHOT_PAUSE;
        }
        if now < self.next_save {
            return;
        }
        self.next_save = now + SECOND;
        let changes = self.node.changes().saturating_sub(last.changes);
        let since_s = wall_ms().seconds().saturating_sub(last.saved_s);
        let save = match self.config.get(&self.node.config).save_points() {
            [] if !self.disk.is_logging() && self.node.cluster.is_some() => &PEERS_WAIT[..],
            save => save,
        };
        let is_reached = |point: &&SavePoint| changes >= point.changes && since_s >= point.seconds;
        if let Some(point) = save.iter().find(is_reached)
            && self.disk.snapshots.request().is_some()
        {
            tracing::info!("{} changes in {} seconds. Saving...", point.changes, point.seconds);
            // A failed snapshot is retried, but not at once.
            self.next_save = now + SAVE_PAUSE;
        } else if !self.disk.is_logging()
            && last.begun.is_none()
            && self.disk.cluster.engine.lock().needs_snapshot(&self.node.keyspace, last.bytes / 4)
            && self.disk.snapshots.request().is_some()
        {
            tracing::info!("Deleted data or another node waits for a snapshot. Saving...");
        }
    }

    fn begin_snapshot(&mut self, beside_scripts: ScriptsBlocked<'_>) -> Result<(), String> {
        let cluster = self.disk.cluster.clone();
        let replica_state = {
            let _beside_scripts = beside_scripts;
            let mut engine = cluster.engine.lock();
            engine.flush(&self.node.keyspace, DrainExtent::Whole, cluster.now());
            engine.begin_snapshot(&self.node.keyspace);
            self.take_record_group(&mut engine);
            engine.replica_state().record()
        };
        if !self.unappended.is_empty() {
            return Err("too many writes are waiting for the disk".to_owned());
        }
        let rotated = self.writer.write().and_then(|_| {
            self.report_in_kernel();
            self.writer.rotate()
        });
        let failure = rotated.as_ref().err().map(WriteFault::to_string);
        self.report_write(rotated, Instant::now());
        if let Some(failure) = failure {
            return Err(failure);
        }
        let header = self.writer.snapshot_header().ok_or("nothing was written yet")?;
        let log_bytes = self.disk.stats.log_bytes.swap(0, Relaxed);
        let (node, disk) = (self.node.clone(), self.disk.clone());
        let (directory, plan) =
            (self.directory.clone(), SnapshotPlan { header, replica_state, log_bytes });
        let work = move || snapshot::take(&node, &disk, &directory, plan);
        let thread = std::thread::Builder::new().name("snapshot".to_owned());
        self.snapshot = Some(thread.spawn(work).map_err(|error| error.to_string())?);
        Ok(())
    }
}
