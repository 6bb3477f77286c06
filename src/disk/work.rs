//! Appending the engine's records to the log, and making them durable.

mod set_aside;
mod snapshots;

use headcount_config::AppendFsync;
use headcount_log::{
    AppendError, Directory, LogIdentity, LogWriter, REDO_FILE, RecordKind, RedoWriter, WriteFault,
};
use headcount_node::{CachedConfig, Disk, Node};
use headcount_replication::{JournalRecord, RecordGroup, ReplicationEngine};
use headcount_store::{DrainExtent, allocator};
use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

/// Interval between syncs with `appendfsync everysec`, between ticks, and between retries after a
/// failed write.
const SECOND: Duration = Duration::from_secs(1);
/// Maximum time to wait for a running script to end.
const SCRIPT: Duration = Duration::from_millis(100);
/// With `appendfsync no` the log is still synced after this many bytes or this long: until then
/// records stay in memory, and neither clients nor peers learn that they are durable.
const UNSYNCED_BYTES_MAX: usize = 32 << 20;
const UNSYNCED_MAX: Duration = Duration::from_secs(30);
/// After this many bytes of log, it is worth returning the freed buffers to the system.
const UNPURGED_BYTES_MAX: u64 = 256 << 10;

/// Size of the redo file. Writers wait for this thread once half of it is full.
const REDO_BYTES: u64 = 8 << 20;

/// A record group that has been appended to the log.
struct AppendedRecordGroup {
    record_group: u64,
    /// The number of its last record.
    record: u64,
    drain: u64,
    taken_at: Instant,
}

/// The loop that writes the log and begins snapshots.
pub(crate) struct LogWriterLoop {
    node: Arc<Node>,
    disk: Arc<Disk>,
    directory: Directory,
    writer: LogWriter<Directory>,
    /// The thread that writes a snapshot, or has written the last one.
    snapshot: Option<JoinHandle<()>>,
    /// Earliest time at which the length of the log may trigger another snapshot.
    next_snapshot: Instant,
    /// When save points are next evaluated.
    next_save: Instant,
    /// Earliest time for another attempt to switch the log on.
    next_log: Instant,
    /// Whether logging has to be suspended, which a running script has delayed.
    is_suspension_due: bool,
    aside: set_aside::SettingAside,
    config: CachedConfig,
    /// Records of the last record group for which the writer had no room yet.
    unappended: VecDeque<JournalRecord>,
    /// Record groups that are appended completely, but not durable yet.
    record_groups: VecDeque<AppendedRecordGroup>,
    /// The last record group that was taken from the engine, and when.
    taken: u64,
    taken_drain: u64,
    taken_at: Instant,
    ticked: Instant,
    synced: Instant,
    /// When to retry after a failed write; `None` if the last write succeeded.
    retry: Option<Instant>,
    /// Bytes that were appended since this thread last returned memory to the system.
    unpurged_bytes: u64,
}

impl LogWriterLoop {
    pub(crate) fn new(
        node: Arc<Node>,
        disk: Arc<Disk>,
        directory: Directory,
        writer: LogWriter<Directory>,
    ) -> LogWriterLoop {
        let now = Instant::now();
        LogWriterLoop {
            node,
            disk,
            directory,
            writer,
            snapshot: None,
            next_snapshot: now,
            next_save: now,
            next_log: now,
            is_suspension_due: false,
            aside: set_aside::SettingAside::default(),
            config: CachedConfig::default(),
            unappended: VecDeque::new(),
            record_groups: VecDeque::new(),
            taken: 0,
            taken_drain: 0,
            taken_at: now,
            ticked: now,
            synced: now,
            retry: None,
            unpurged_bytes: 0,
        }
    }

    /// Makes the records that were `recovered` from the redo file and the node's replica state
    /// durable, before any client or peer can learn of them.
    pub(crate) fn commit_start(&mut self, recovered: Vec<JournalRecord>) -> Result<(), String> {
        self.unappended.extend(recovered);
        self.take();
        let written = self.writer.commit().map(drop);
        let error = written.as_ref().err().map(WriteFault::to_string);
        self.report_write(written, Instant::now());
        error.map_or(Ok(()), Err)
    }

    /// Replaces the redo file, of which the log has everything by now.
    pub(crate) fn begin_redo(&self, identity: LogIdentity) -> Result<(), String> {
        self.directory
            .remove_redo()
            .map_err(|error| format!("{REDO_FILE} cannot be removed: {error}"))?;
        match self.directory.create_redo(REDO_BYTES) {
            Ok(memory) => {
                let redo = RedoWriter::new(memory, identity, rand::random(), self.writer.written());
                *self.disk.redo.writer.lock() = Some(redo);
            }
            Err(error) => {
                let _ = self.directory.remove_redo();
                tracing::warn!(
                    "Cannot create {REDO_FILE}: {error}. No write is lost, but until a restart each \
                     one waits for the thread that writes the log, which is slower"
                );
            }
        }
        Ok(())
    }

    /// Runs until the node ends.
    #[must_use]
    pub(crate) fn run(mut self) -> LogWriterLoop {
        while !self.disk.is_ending() {
            let due = self.retry.unwrap_or(self.ticked.max(self.synced) + SECOND);
            self.disk.wait_until(due);
            self.run_once();
        }
        self
    }

    /// Writes all remaining changes and closes the log. Fails if some changes could not be written.
    pub(crate) fn finish(mut self) -> Result<(), WriteFault> {
        // The snapshot thread is stopping, but may still wait for keys that an abandoned script
        // holds.
        if let Some(snapshot) = self.snapshot.take()
            && self.node.keyspace.locks.block_scripts_for(SCRIPT).is_some()
        {
            // A failed snapshot has already been logged.
            let _ = snapshot.join();
        }
        self.end_snapshot();
        self.retry = None;
        loop {
            self.commit_unappended()?;
            // While too many records wait, the engine drains nothing, so another round is needed.
            let is_last = !self.disk.cluster.engine.lock().logs.is_under_back_pressure();
            self.take();
            if is_last {
                break;
            }
        }
        self.commit_unappended()?;
        self.writer.close()?;
        // The log has all that the redo file has, so a file that stays does no harm.
        let _ = self.directory.remove_redo();
        Ok(())
    }

    /// Appends all records that were taken, syncing whenever the writer is full.
    fn commit_unappended(&mut self) -> Result<(), WriteFault> {
        while !self.append() {
            self.writer.commit()?;
        }
        Ok(())
    }

    /// Runs one iteration: takes records, appends them, and writes or syncs them if that is due.
    fn run_once(&mut self) {
        let now = Instant::now();
        self.end_snapshot();
        self.follow_configuration(now);
        self.tick(now);
        if self.retry.is_some_and(|at| now < at) {
            return self.snapshot_if_wanted();
        }
        // A request that comes later is for writes that this record group may lack.
        let mut is_sync_requested = self.disk.take_sync_request();
        if self.retry.is_none() {
            is_sync_requested |= self.take();
        }
        let written = self.write(is_sync_requested, now);
        self.report_write(written, now);
        if !self.unappended.is_empty() && self.retry.is_none() {
            // The writer has room for the remaining records now.
            self.disk.request_write();
        }
        self.set_aside_if_wanted();
        self.snapshot_if_wanted();
    }

    fn report_pending(&self) {
        let unfinished = (!self.unappended.is_empty()).then_some(self.taken_at);
        self.disk
            .set_pending(self.record_groups.front().map(|first| first.taken_at).or(unfinished));
    }

    /// Ticks the engine of a node without peers, which has no other thread for this.
    fn tick(&mut self, now: Instant) {
        if now < self.ticked + SECOND {
            return;
        }
        self.ticked = now;
        self.disk.reset_growth();
        // The allocator returns what a thread has freed only while that thread allocates. The
        // buffers are freed by the first drain that finds nothing, a second after the last write.
        let is_idle = self.unpurged_bytes > UNPURGED_BYTES_MAX && now > self.taken_at + 2 * SECOND;
        if allocator::take_purge_request() || is_idle {
            self.unpurged_bytes = 0;
            self.writer.free_spare_room();
            self.node.purge_memory();
        }
        if self.node.cluster.is_none() {
            let cluster = &self.disk.cluster;
            if let Some(_beside_scripts) = self.node.keyspace.locks.block_scripts_for(SCRIPT) {
                cluster.engine.lock().tick(&self.node.keyspace, cluster.now());
            }
        }
    }

    /// Takes the next record group from the engine, once the writer has taken all of the last one.
    /// Returns whether peers wait for it to be durable.
    fn take(&mut self) -> bool {
        if !self.append() {
            return false;
        }
        let (node, cluster) = (self.node.clone(), self.disk.cluster.clone());
        let is_awaited = {
            let beside_scripts = node.keyspace.locks.block_scripts_for(SCRIPT);
            let mut engine = cluster.engine.lock();
            match &beside_scripts {
                Some(_) => engine.flush(&self.node.keyspace, DrainExtent::Whole, cluster.now()),
                None => {
                    engine.flush(&self.node.keyspace, DrainExtent::BesideScript, cluster.now());
                    // Clients may be waiting for the writes that were left out because of the
                    // script.
                    self.disk.request_write();
                }
            }
            self.take_record_group(&mut engine);
            engine.wants_sync()
        };
        if let Some(cluster) = &self.node.cluster {
            cluster.wake.notify_one();
        }
        is_awaited
    }

    /// Moves the engine's records to the writer, as far as it has room. The caller has just drained
    /// the store.
    fn take_record_group(&mut self, engine: &mut ReplicationEngine) {
        let cluster = self.disk.cluster.clone();
        cluster.progress.copies.begin();
        if let Some(group) = engine.take_record_group(&self.node.keyspace, cluster.now()) {
            self.disk.redo.writer.lock().iter_mut().for_each(|redo| group.close_in(redo));
            let RecordGroup { number, drain, records } = group;
            (self.taken, self.taken_drain, self.taken_at) = (number, drain, Instant::now());
            self.unappended.extend(records);
            self.append();
            self.report_buffers();
            self.report_pending();
        }
        cluster.progress.copies.end();
    }

    fn report_buffers(&self) {
        let unappended_bytes: usize =
            self.unappended.iter().map(|record| record.payload.len()).sum();
        let bytes = (self.writer.capacity_bytes() + unappended_bytes) as u64;
        self.disk.stats.buffer_bytes.store(bytes, Relaxed);
    }

    /// Appends the remaining records of the last record group; returns false if the writer is full.
    fn append(&mut self) -> bool {
        while let Some(record) = self.unappended.front() {
            let Some(kind) = RecordKind::new(record.kind) else { break };
            match self.writer.append(kind, &record.payload) {
                Ok(_) => {
                    let bytes = record.payload.len() as u64;
                    self.disk.stats.log_bytes.fetch_add(bytes, Relaxed);
                    self.unpurged_bytes += bytes;
                    self.unappended.pop_front();
                }
                Err(AppendError::Full { .. }) => return false,
                Err(error) => {
                    tracing::error!(
                        "A write is missing in the log, and a restart would lose it: {error}"
                    );
                    self.unappended.pop_front();
                }
            }
        }
        if self.record_groups.back().is_none_or(|last| last.record_group < self.taken)
            && self.taken > 0
        {
            let (record_group, record) = (self.taken, self.writer.appended());
            self.record_groups.push_back(AppendedRecordGroup {
                record_group,
                record,
                drain: self.taken_drain,
                taken_at: self.taken_at,
            });
        }
        true
    }

    /// Writes the appended records, and syncs them as `appendfsync` specifies.
    fn write(&mut self, is_sync_requested: bool, now: Instant) -> Result<(), WriteFault> {
        let (bytes, unsynced) = (self.writer.buffered_bytes(), now.duration_since(self.synced));
        let is_due = is_sync_requested
            || match self.config.get(&self.node.config).appendfsync {
                AppendFsync::Always => true,
                AppendFsync::EverySec => unsynced >= SECOND,
                AppendFsync::No => bytes >= UNSYNCED_BYTES_MAX || unsynced >= UNSYNCED_MAX,
            };
        self.writer.write()?;
        self.report_in_kernel();
        // A full writer needs a sync, which frees its buffer.
        if is_due || !self.unappended.is_empty() || self.retry.is_some() {
            self.synced = now;
            if bytes > 0 || self.retry.is_some() {
                self.disk.stats.fsyncs.fetch_add(1, Relaxed);
                self.writer.sync()?;
                self.disk.note_synced(bytes);
            }
        }
        Ok(())
    }

    /// Tells the redo file and waiting clients what the log has handed to the kernel.
    fn report_in_kernel(&self) {
        let written = self.writer.written();
        if let Some(redo) = &mut *self.disk.redo.writer.lock() {
            redo.check_numbers(self.writer.appended() + self.unappended.len() as u64);
            redo.note_logged(written);
        }
        if let Some(last) = self.record_groups.iter().rfind(|group| group.record <= written) {
            self.disk.cluster.progress.set_written(last.drain);
        }
        self.disk.note_change();
    }

    /// Handles the result of a write or sync: reports durable record groups to the engine, and
    /// makes clients see errors.
    fn report_write(&mut self, written: Result<(), WriteFault>, now: Instant) {
        match written {
            Ok(()) if self.retry.take().is_some() => {
                tracing::info!("The disk can be written again");
                self.disk.set_failure(None);
                // Takes the changes made since the failure.
                self.disk.request_write();
            }
            Ok(()) => {}
            Err(fault) => {
                match self.disk.is_logging() {
                    _ if self.retry.is_some() => {}
                    true => {
                        tracing::error!("Refusing writes until the log can be written: {fault}")
                    }
                    false => {
                        tracing::error!("No snapshots until files can be written again: {fault}")
                    }
                }
                self.retry = Some(now + SECOND);
                self.disk.set_failure(Some(reason(&fault)));
            }
        }
        let durable = self.writer.durable();
        let mut durable_group = None;
        while self.record_groups.front().is_some_and(|first| first.record <= durable) {
            durable_group = self.record_groups.pop_front().map(|first| first.record_group);
        }
        self.report_pending();
        if let Some(record_group) = durable_group {
            self.disk.cluster.engine.lock().note_durable(record_group);
            // Peers may now get batches and acknowledgements that had to wait for the disk.
            self.disk.cluster.wake.notify_one();
        }
        let stats = &self.disk.stats;
        stats.pending_bytes.store(self.writer.buffered_bytes() as u64, Relaxed);
        self.report_buffers();
        self.disk.note_change();
    }
}

/// The operating system's error message without its number, as in Redis.
fn reason(fault: &WriteFault) -> String {
    let text = fault.error.to_string();
    text.split(" (os error").next().unwrap_or_default().to_owned()
}
