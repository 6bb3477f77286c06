//! The main loop of `headcount follow`: connects to the source, copies its data, and keeps up.

use super::checkpoint::{Checkpoint, ReplicationOffset, StoredCheckpoint};
use super::error::FollowError;
use super::external_writes::{ExternalWrites, WriteBatch};
use super::full_sync::{ExistingKeys, SyncDifference, load, write_all_data, write_difference};
use super::left_out::LeftOut;
use super::source::identity::{SourceIdentity, recognise};
use super::source::monitor::SourceMonitor;
use super::source::replica_link::{ReplicaLink, SyncMode};
use super::spool::rebuild::{compact, rebuild};
use super::spool::segment::SpoolSegment;
use super::spool::{RDB, STREAM, Spool};
use super::stream_applier::{ApplyOutcome, CaptureSink, StreamApplier};
use super::stream_receiver::{ReceiverState, receive};
use super::transaction_writer::{CommitOutcome, TransactionWriter};
use super::until_signal::until_stopped;
use crate::cli::MigrateOptions;
use crate::import::{LoadReport, stream_db};
use crate::remote::{RemoteError, grouped};
use headcount_node::clock::unix_ms;
use headcount_store::allocator::purge;
use std::convert::Infallible;
use std::fs::{self, File};
use std::io::{BufWriter, Write};
use std::panic::resume_unwind;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

/// Time between two attempts to reach the source.
const RETRY: Duration = Duration::from_secs(1);
/// Interval at which `follow` checks whether Headcount has all changes.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);
/// Interval at which the state is shown.
const REPORT: Duration = Duration::from_secs(10);
/// Minimum number of missing keys that is taken for a loss of the source's data.
const LOST_MIN: u64 = 10;
/// Interval at which a checkpoint is written even if nothing has changed for Headcount. Otherwise
/// the checkpoint could point to changes that compaction has removed.
const CHECKPOINT_INTERVAL: Duration = Duration::from_secs(1);
/// Time that a step waits for changes.
const WAIT: Duration = Duration::from_millis(50);

/// The reason why a replica in a Redis Cluster is not copied: its keys would count twice.
const CLUSTER_REPLICA: &str = "it is a replica in its cluster now. Its keys belong to a master: run a `headcount follow` for that one";

/// Runs `headcount follow` until it is interrupted.
///
/// # Errors
/// Fails if one of the servers refuses what is needed, if the changes since the checkpoint are no
/// longer known, or if anything was left out.
pub fn follow(options: &MigrateOptions) -> Result<(), FollowError> {
    until_stopped(options, run)
}

fn run(options: &MigrateOptions, left_out: &LeftOut) -> Result<Infallible, FollowError> {
    let mut writer = TransactionWriter::connect(options, left_out.clone())?;
    let mut external_id = None;
    if writer.stored == StoredCheckpoint::Nothing && !options.again {
        external_id = recognise(&SourceIdentity::of(&options.source), &mut writer, options)?;
    }
    let spool = Spool::open(options, writer.stored.copy())?;
    left_out.keep_in(spool.left_out_file()).map_err(|error| spool.io_error(error))?;
    let mut follower = Follower {
        options,
        writer,
        spool,
        monitor: SourceMonitor::start(&options.source),
        applier: None,
        external_id: external_id.unwrap_or_default(),
        compaction: None,
        keeps_all: false,
        complete_until_ms: 0,
        made_after_ms: 0,
        checkpointed: Instant::now(),
    };
    if !options.again {
        follower.resume()?;
    }
    let (mut was_reached, mut reported) = (false, String::new());
    loop {
        let position = follower.applier.as_ref().and(follower.spool.end());
        let connected = ReplicaLink::connect(&options.source, position.as_ref());
        was_reached |= connected.is_ok();
        let followed = connected.and_then(|(source, mode)| match mode {
            SyncMode::Partial(position) => follower.continue_stream(source, position),
            SyncMode::Full(_) if SourceIdentity::of(&options.source).is_cluster_replica => {
                Err(FollowError::NotReady(CLUSTER_REPLICA.to_owned()))
            }
            SyncMode::Full(position) => follower.copy(source, position),
        });
        let reason = match followed {
            Ok(None) => continue,
            Ok(Some(error)) => error.to_string(),
            Err(FollowError::Remote(error @ RemoteError::Loading(_))) => error.to_string(),
            Err(FollowError::Remote(error)) if was_reached => error.to_string(),
            Err(FollowError::NotReady(reason)) => reason,
            // The disk may have room again later.
            Err(error @ FollowError::Spool { .. }) if follower.applier.is_some() => {
                error.to_string()
            }
            Err(error) => return Err(error),
        };
        if reason != reported {
            eprintln!("Not connected to {}: {reason}", options.source.target);
            reported = reason;
        }
        thread::sleep(RETRY);
    }
}

struct Follower<'o> {
    options: &'o MigrateOptions,
    writer: TransactionWriter<'o>,
    spool: Spool,
    monitor: SourceMonitor,
    /// The copy of the source's data; `None` until Headcount has all data for the first time.
    applier: Option<StreamApplier>,
    /// The id of the external writer under which Headcount merges what the source writes.
    external_id: u32,
    /// The thread that writes a new snapshot when the spooled changes take too much room.
    compaction: Option<JoinHandle<Result<(), FollowError>>>,
    /// Whether old changes stay in the spool, because removing them has failed.
    keeps_all: bool,
    /// The time (Unix ms) up to which the spool had all changes of the source when the last
    /// connection ended.
    complete_until_ms: u64,
    /// A lower bound (Unix ms) for when the source made the changes that are not applied yet.
    made_after_ms: u64,
    /// When the last checkpoint was written.
    checkpointed: Instant,
}

impl Follower<'_> {
    /// Rebuilds the copy as of Headcount's checkpoint. Without a checkpoint, a full sync follows.
    fn resume(&mut self) -> Result<(), FollowError> {
        self.applier = match &self.writer.stored {
            StoredCheckpoint::Nothing => None,
            StoredCheckpoint::WithoutSpool => {
                return Err(FollowError::SpoolMissing(self.spool.path().to_owned()));
            }
            // The first copy was not completed.
            StoredCheckpoint::Current(checkpoint) if checkpoint.spool_offset.segment == 0 => None,
            StoredCheckpoint::Current(checkpoint) => {
                (self.external_id, self.made_after_ms) =
                    (checkpoint.external_id, checkpoint.made_after_ms);
                let memory_max_bytes = self.options.memory_max_bytes;
                Some(rebuild(&self.spool, checkpoint, memory_max_bytes)?)
            }
        };
        Ok(())
    }

    /// Continues after the changes that are in the spool already (a partial sync).
    fn continue_stream(
        &mut self,
        source: ReplicaLink,
        position: ReplicationOffset,
    ) -> Result<Option<RemoteError>, FollowError> {
        eprintln!("Continuing at byte {} of the changes", grouped(position.offset));
        if self.monitor.produced_after(position.offset).is_none() {
            // The monitor has no sample yet, because this process has just started.
            let written_ms = self.spool.last().and_then(|last| last.written_ms());
            self.monitor.begin(written_ms.unwrap_or_default(), &position);
        }
        self.monitor.rename(&position.id);
        self.spool.rename_source(&position.id).map_err(|error| self.spool.io_error(error))?;
        let Some(segment) = self.spool.last().cloned() else { return Ok(None) };
        self.follow_stream(source, &segment, |_| Ok(()))
    }

    fn segment(
        &self,
        number: u64,
        source: Option<ReplicationOffset>,
        db: Option<u64>,
    ) -> Result<Arc<SpoolSegment>, FollowError> {
        let path = self.spool.file(number, STREAM);
        let segment = SpoolSegment::create(path, number, source, db);
        segment.map(Arc::new).map_err(|error| self.spool.io_error(error))
    }

    /// Runs a full sync, and then applies what has changed meanwhile.
    fn copy(
        &mut self,
        mut source: ReplicaLink,
        position: ReplicationOffset,
    ) -> Result<Option<RemoteError>, FollowError> {
        let begun_ms = unix_ms();
        let before = self.spool.end().and_then(|end| self.monitor.produced_after(end.offset));
        let written_ms = self.spool.last().and_then(|last| last.written_ms());
        self.complete_until_ms = before.or(written_ms).unwrap_or_default();
        self.monitor.begin(begun_ms, &position);
        eprintln!("Receiving all data of {}", self.options.source.target);
        let arrived = self.spool.path().join("arriving");
        self.receive_data(&mut source, &arrived)?;
        let db = stream_db(&arrived)?;
        if self.applier.is_none() {
            self.spool.reset(&position.id).map_err(|error| self.spool.io_error(error))?;
            let data = self.spool.file(1, RDB);
            fs::rename(&arrived, &data).map_err(|error| self.spool.io_error(error))?;
            let segment = self.segment(1, Some(position), Some(db))?;
            self.spool.add(segment.clone());
            return self.follow_stream(source, &segment, |this| this.begin(&data));
        }
        // The difference between the earlier data and the new is a segment of its own.
        let number = self.spool.next_number();
        let segment = self.segment(number + 1, Some(position), Some(db))?;
        let next = segment.clone();
        self.follow_stream(source, &segment, |this| this.spool_difference(&arrived, number, next))
    }

    fn receive_data(&mut self, source: &mut ReplicaLink, into: &Path) -> Result<(), FollowError> {
        let file = File::create(into).map_err(|error| self.spool.io_error(error))?;
        let mut out = BufWriter::with_capacity(1 << 20, file);
        let received = source.receive_data(&mut out);
        let received = received.and_then(|()| out.flush().map_err(FollowError::Write));
        received.map_err(|error| match error {
            FollowError::Write(error) => self.spool.io_error(error),
            error => error,
        })
    }

    /// Loads the source's RDB file and writes all its data to Headcount for the first time.
    fn begin(&mut self, data: &Path) -> Result<(), FollowError> {
        let (copy, loaded) = load(data, &self.options.map, self.options.memory_max_bytes)?;
        eprint!("{}", loaded.report);
        self.writer.left_out.clear();
        self.count_missing(&loaded);
        let mut applier = StreamApplier::new(copy);
        while !self.write_all_data(&mut applier)? {}
        self.applier = Some(applier);
        purge();
        Ok(())
    }

    fn count_missing(&self, loaded: &LoadReport) {
        for (reason, keys) in &loaded.missing {
            self.writer.left_out.at_least(reason, *keys);
        }
    }

    /// Writes all data to Headcount. Returns `false` if that has to be repeated, because Headcount
    /// has lost a part, or has executed the last transaction of a killed `headcount follow`.
    fn write_all_data(&mut self, applier: &mut StreamApplier) -> Result<bool, FollowError> {
        let stored = self.writer.stored.clone();
        let existing = match &stored {
            StoredCheckpoint::Nothing if self.external_id > 0 => ExistingKeys::OfSource,
            StoredCheckpoint::Current(earlier) => {
                // The external writer keeps its id. If this sync is interrupted too, the next one
                // can still delete what the earlier one has written.
                self.external_id = earlier.external_id;
                match !self.options.again && self.writer.has_other_copy(self.external_id)? {
                    true => ExistingKeys::OfSource,
                    false => ExistingKeys::Replaced,
                }
            }
            _ => {
                self.external_id = rand::random::<u32>().max(1);
                ExistingKeys::Replaced
            }
        };
        let (writer, copy) = (&mut self.writer, &mut applier.copy);
        if !write_all_data(writer, copy, self.options, self.external_id, existing)? {
            return Ok(false);
        }
        if let Some(segment) = self.spool.segment(1) {
            applier.begin(segment);
        }
        let checkpoint = self.checkpoint(applier);
        Ok(self.writer.write(&WriteBatch::default(), 0, Some(&checkpoint))? == CommitOutcome::Done)
    }

    /// Spools the difference between the copy and the data of a repeated full sync, after the copy
    /// has applied everything that had arrived before.
    fn spool_difference(
        &mut self,
        data: &Path,
        number: u64,
        next: Arc<SpoolSegment>,
    ) -> Result<(), FollowError> {
        while self.step(Duration::ZERO)? == ApplyOutcome::Applied {}
        let (mut after, loaded) = load(data, &self.options.map, self.options.memory_max_bytes)?;
        self.count_missing(&loaded);
        let Some(applier) = &mut self.applier else { return Ok(()) };
        let part = self.spool.path().join("difference");
        let segment = SpoolSegment::create(part.clone(), number, None, None);
        let segment = segment.map_err(|error| self.spool.io_error(error))?;
        let changed = write_difference(&mut applier.copy, &mut after, &segment)?;
        if changed.missing > changed.looked / 2 && changed.missing >= LOST_MIN {
            let server = self.options.source.target.clone();
            let SyncDifference { missing, looked, .. } = changed;
            let position = self.writer.key();
            return Err(FollowError::SourceLostData { server, missing, looked, position });
        }
        segment.set_open(false);
        // Renaming marks the segment as complete. The segment of the new stream follows it, and is
        // ignored after a restart until then.
        let renamed = fs::rename(part, self.spool.file(number, STREAM));
        renamed.map_err(|error| self.spool.io_error(error))?;
        let id = next.source.as_ref().map(|source| source.id.clone()).unwrap_or_default();
        self.spool.rename_source(&id).map_err(|error| self.spool.io_error(error))?;
        self.spool.add(Arc::new(segment));
        self.spool.add(next);
        eprintln!(
            "The other server has sent all its data again. Keys that have changed since: {}",
            grouped(changed.keys)
        );
        // The file has served its purpose, and the next one replaces it anyway.
        let _ = fs::remove_file(data);
        drop(after);
        purge();
        Ok(())
    }

    /// Receives the stream in a thread of its own. Runs `prepare`, and then applies the stream
    /// until the connection breaks. Returns the error, or `None` if everything has to be copied
    /// again.
    fn follow_stream(
        &mut self,
        source: ReplicaLink,
        segment: &SpoolSegment,
        prepare: impl FnOnce(&mut Self) -> Result<(), FollowError>,
    ) -> Result<Option<RemoteError>, FollowError> {
        let shared = ReceiverState::default();
        let begins_at = segment.source.as_ref().map_or(0, |source| source.offset);
        shared.applied.store(begins_at, Relaxed);
        segment.set_open(true);
        thread::scope(|scope| {
            let receiver = scope.spawn(|| receive(source, segment, &shared));
            let applied = prepare(self).and_then(|()| self.apply_stream(segment, &shared));
            shared.must_end.store(true, Relaxed);
            let reason = receiver.join().unwrap_or_else(|panic| resume_unwind(panic));
            applied.map(|()| reason)
        })
    }

    /// Applies the stream until its segment ends, or until Headcount has lost the data.
    fn apply_stream(
        &mut self,
        segment: &SpoolSegment,
        shared: &ReceiverState,
    ) -> Result<(), FollowError> {
        let (mut looked, mut reported, mut is_in_step) = (Instant::now(), Instant::now(), false);
        let mut produced = None;
        loop {
            let step = self.step(WAIT)?;
            let Some(applier) = &mut self.applier else { return Ok(()) };
            let is_here = applier.spool_offset.segment == segment.number;
            if step == ApplyOutcome::End && is_here {
                return Ok(());
            }
            let begins_at = segment.source.as_ref().map_or(0, |source| source.offset);
            let applied = begins_at + if is_here { applier.spool_offset.offset } else { 0 };
            shared.applied.store(applied, Relaxed);
            if std::mem::take(&mut applier.is_asked) {
                shared.is_asked.store(true, Relaxed);
            }
            if looked.elapsed() < CHECK_INTERVAL {
                continue;
            }
            // Under load something is always in flight. So Headcount counts as up to date if it has
            // what the source had produced at the last check.
            let has_all = match produced {
                Some(produced) => applied >= produced,
                None => {
                    let is_silent = self.monitor.is_silent();
                    is_silent && step == ApplyOutcome::Idle && shared.is_drained.load(Relaxed)
                }
            };
            if is_here && has_all {
                self.writer.left_out.note_applied_until(looked);
            }
            if !is_in_step && is_here && has_all {
                is_in_step = true;
                let (source, suffix) = (&self.options.source.target, self.writer.left_out.suffix());
                eprintln!("In step with {source}{suffix}: clients can change over");
            }
            (looked, produced) = (Instant::now(), self.monitor.produced());
            if reported.elapsed() >= REPORT {
                reported = Instant::now();
                let behind = produced.map(|produced| produced.saturating_sub(applied));
                let behind =
                    behind.unwrap_or_else(|| segment.len() - applied.saturating_sub(begins_at));
                let (applied, suffix) =
                    (grouped(self.writer.applied), self.writer.left_out.suffix());
                eprintln!("{applied} changes applied, {} bytes behind{suffix}", grouped(behind));
                self.compact_if_overgrown();
            }
        }
    }

    /// Starts a compaction if the spooled changes take too much room, and removes old changes when
    /// a compaction has finished.
    fn compact_if_overgrown(&mut self) {
        if let Some(compaction) = self.compaction.take_if(|compaction| compaction.is_finished()) {
            let compacted = compaction.join().unwrap_or_else(|panic| resume_unwind(panic));
            let removed = compacted
                .and_then(|()| self.spool.remove_old().map_err(|error| self.spool.io_error(error)));
            if let Err(error) = removed {
                eprintln!("Cannot remove old changes, so they take more and more room: {error}");
                self.keeps_all = true;
            }
        }
        if self.compaction.is_none()
            && !self.keeps_all
            && self.spool.is_overgrown()
            && let Some(spool_offset) = self.applier.as_ref().map(|applier| applier.spool_offset)
        {
            let spool = self.spool.clone();
            self.compaction = Some(thread::spawn(move || compact(&spool, spool_offset)));
        }
    }

    /// Applies the next changes, and continues with the next segment at the end of one.
    fn step(&mut self, wait: Duration) -> Result<ApplyOutcome, FollowError> {
        let Some(applier) = &mut self.applier else { return Ok(ApplyOutcome::End) };
        let Some(segment) = self.spool.segment(applier.spool_offset.segment).cloned() else {
            return Ok(ApplyOutcome::End);
        };
        let offset = segment.source.as_ref().map(|it| it.offset + applier.spool_offset.offset);
        let made_after_ms = match offset {
            Some(offset) => self.monitor.produced_after(offset),
            None => Some(self.complete_until_ms),
        };
        // The monitor has no samples for what an earlier process or connection has spooled.
        let made_after_ms = made_after_ms.unwrap_or(self.made_after_ms);
        let age_ms = unix_ms().saturating_sub(made_after_ms);
        let mut writes = ExternalWrites::new(&self.options.map, self.external_id, age_ms);
        let evicts = self.monitor.evicts();
        let effects = CaptureSink { writes: &mut writes, evicts, left_out: &self.writer.left_out };
        let step = applier.step(&segment, u64::MAX, wait, Some(effects))?;
        if step == ApplyOutcome::Applied {
            self.made_after_ms = made_after_ms;
        }
        if step == ApplyOutcome::End
            && let Some(next) = self.spool.segment(segment.number + 1)
        {
            applier.begin(next);
            return Ok(ApplyOutcome::Applied);
        }
        let writes = writes.take();
        if !writes.is_empty() || self.checkpointed.elapsed() >= CHECKPOINT_INTERVAL {
            let checkpoint = self.applier.as_ref().map(|applier| self.checkpoint(applier));
            self.checkpointed = Instant::now();
            if writes.is_empty()
                && checkpoint.clone().map(StoredCheckpoint::Current).as_ref()
                    == Some(&self.writer.stored)
            {
                return Ok(step);
            }
            // The step may have been slow or suspended. If it has waited, the source was idle.
            let idle_until_ms = offset.and_then(|offset| self.monitor.produced_after(offset));
            let late_ms = unix_ms().saturating_sub(idle_until_ms.unwrap_or(made_after_ms) + age_ms);
            let outcome = self.writer.write(&writes, late_ms, checkpoint.as_ref())?;
            if outcome == CommitOutcome::RolledBack {
                self.roll_back()?;
            }
        }
        Ok(step)
    }

    /// Continues from the older checkpoint with which Headcount was restarted.
    fn roll_back(&mut self) -> Result<(), FollowError> {
        eprintln!("Headcount has lost its latest writes: applying the changes since then again");
        // The copy is ahead of Headcount, so it must not be used if rebuilding it fails.
        self.applier = None;
        self.resume()
    }

    fn checkpoint(&self, applier: &StreamApplier) -> Checkpoint {
        let segment = self.spool.segment(applier.spool_offset.segment);
        let source = segment.and_then(|segment| segment.source.clone()).unwrap_or_default();
        Checkpoint {
            source: ReplicationOffset {
                offset: source.offset + applier.spool_offset.offset,
                db: applier.copy.db().into(),
                ..source
            },
            external_id: self.external_id,
            copy: self.spool.id,
            spool_offset: applier.spool_offset,
            made_after_ms: self.made_after_ms,
        }
    }
}
