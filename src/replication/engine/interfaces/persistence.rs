//! Gives the disk thread the records to write, and learns from it which are durable (R7).

use crate::absence::budget_bytes;
use crate::caller::Now;
use crate::engine::quorum::stamp_clock_ms;
use crate::engine::{Departure, ReplicationEngine};
use crate::journal::{Announced, Claims, RecordGroup, ReplicaState};
use headcount_base::UnixMs;
use headcount_log::RedoWriter;
use headcount_store::{DrainExtent, Keyspace};
use std::ops::DerefMut;

/// Drives the journal through record groups and snapshots. The disk thread uses it.
pub struct Persistence<'e> {
    engine: &'e mut ReplicationEngine,
}

impl ReplicationEngine {
    /// Borrows the engine to take records for the disk, or to report on them.
    #[inline]
    pub fn persistence(&mut self) -> Persistence<'_> {
        Persistence { engine: self }
    }
}

impl Persistence<'_> {
    /// Begins to record everything in the journal; see [`Persistence::take_record_group`].
    pub fn keep_journal(&mut self) {
        self.engine.journal.get_or_insert_default();
    }

    /// Takes the records that have to be appended to the log; `None` if there are none.
    pub fn take_record_group(&mut self, keyspace: &Keyspace, now: Now) -> Option<RecordGroup> {
        let engine = &mut *self.engine;
        engine.close_batch();
        let last = keyspace.last_stamp();
        engine.journal.as_mut()?.reserve(last, stamp_clock_ms(keyspace, now));
        engine.log_old_names();
        let replica_state = engine.durability().replica_state();
        let (stable, swept_ms) = engine.collector.stable();
        let claims = Claims {
            drain: engine.outbound.batch_log().finished(),
            holds: engine.versions.holds().clone(),
            stable: (stable.clone(), swept_ms),
            announced: Announced {
                me: engine
                    .identity
                    .is_open()
                    .then_some((engine.me(), engine.settings().incarnation)),
                members: engine.view.members().map(|entry| entry.node).collect(),
            },
        };
        let journal = engine.journal.as_mut()?;
        if journal.is_idle(&replica_state) {
            journal.skip_record_group(claims, &engine.progress);
            return None;
        }
        let record_group = journal.close_record_group(replica_state, claims);
        engine.report_buffers();
        Some(record_group)
    }

    /// Drains the store into the open batch, and copies that batch and the journal's records to the
    /// redo file. Returns whether all writes, except those of a running script, now survive the end
    /// of the process. The caller has passed each record group to [`RecordGroup::close_in`].
    #[must_use]
    pub fn write_redo<M: DerefMut<Target = [u8]>>(
        &mut self,
        keyspace: &Keyspace,
        extent: DrainExtent,
        redo: &mut RedoWriter<M>,
        now: Now,
    ) -> bool {
        let (engine, is_whole) = (&mut *self.engine, extent == DrainExtent::Whole);
        if engine.durability().is_under_back_pressure()
            || !engine.durability().logs_all()
            || !is_whole && engine.is_next_batch_named
        {
            return false;
        }
        let drain = engine.progress.begin();
        engine.drain_to_open_batch(keyspace, extent, now);
        let open = engine.outbound.open_batch();
        let (node, id) = (engine.settings().node, engine.outbound.appended() + 1);
        let is_kept = engine.journal.as_ref().is_some_and(|it| it.keep_in(redo, node, id, open));
        if is_kept && is_whole {
            engine.progress.set_written(drain);
        }
        is_kept && (is_whole || keyspace.is_drained_beside_script())
    }

    /// Lets the next boot continue in the current epoch. Call this at a shutdown, when no client
    /// and no peer is connected any more, and then take a last record group.
    pub fn close_epoch(&mut self) {
        let engine = &mut *self.engine;
        if engine.durability().logs_all()
            && !engine.settings().is_alone()
            && engine.inspection().peer_count() > 0
        {
            engine.identity.close_epoch();
        }
    }

    /// Reports that all record groups up to this one are durable.
    pub fn note_durable(&mut self, record_group: u64) {
        let engine = &mut *self.engine;
        let is_alone = engine.settings().is_alone();
        let Some(journal) = &mut engine.journal else { return };
        let fenced_off: Vec<_> = journal.fenced_off().collect();
        if let Some(holds) = journal.note_durable(record_group, is_alone, &engine.progress) {
            engine.versions.persisted(holds);
        }
        // These nodes were refused until the end of their fence was durable.
        for node in
            fenced_off.into_iter().filter(|it| journal.fenced_off().all(|still| still != *it))
        {
            engine.peers.dial_now(node, engine.ticks.last_ms());
        }
        engine.report_versions();
        engine.ticks.wake_soon();
    }

    /// Reports that all that this node has is in files which it will not touch again, so that it
    /// can start empty.
    pub fn note_files_aside(&mut self) {
        if let Some(Departure::GivingUp { awaits_files, .. }) = &mut self.engine.departure {
            *awaits_files = false;
            self.engine.ticks.wake_soon();
        }
    }

    /// Reports that the state described by `replica_state` is durable.
    pub fn persisted(&mut self, replica_state: &ReplicaState) {
        self.engine.versions.persisted(replica_state.holds.clone());
    }

    /// Stops logging the states of keys. Call this right after
    /// [`Persistence::take_record_group`].
    pub fn suspend_journal(&mut self, at_ms: UnixMs) {
        if let Some(journal) = &mut self.engine.journal {
            journal.suspend(at_ms);
        }
    }

    /// Records that the log is complete from here on. Call this at every start with a log, because
    /// an earlier boot may have suspended the journal, even before it recorded any state.
    pub fn resume_journal(&mut self) {
        if let Some(journal) = &mut self.engine.journal {
            journal.resume();
        }
    }

    /// Prepares for a snapshot: the journal records the states of keys, and no tombstones are
    /// dropped, because they have to cancel logged writes at a restart. Call this before
    /// [`Persistence::take_record_group`].
    pub fn begin_snapshot(&mut self) {
        self.engine.collector.hold_drops(true);
        if let Some(journal) = &mut self.engine.journal {
            journal.begin_snapshot();
        }
    }

    /// Ends a snapshot. If the snapshot `exists`, everything logged since it began survives a
    /// crash.
    pub fn end_snapshot(&mut self, exists: bool) {
        self.engine.collector.hold_drops(false);
        let Some(journal) = &mut self.engine.journal else { return };
        if exists && let Some(logged) = journal.complete_snapshot() {
            self.note_durable(logged);
            if self.engine.settings().is_alone() {
                // The snapshot has every write of this epoch that a backup may have.
                self.engine.identity.set_open(false);
            }
        }
    }

    /// Switches an in-memory node to persistence, beginning with the next snapshot. The node goes
    /// on reporting all that it has confirmed, because peers may have dropped tombstones on that
    /// basis.
    pub fn begin_journal(&mut self, at_ms: UnixMs) {
        self.engine.identity.set_survives(true);
        self.engine.versions.persisted(self.engine.versions.holds().clone());
        self.engine.journal.get_or_insert_default().note_admitted();
        self.suspend_journal(at_ms);
    }

    /// Reverts [`Persistence::begin_journal`] when the disk cannot be written.
    pub fn abandon_journal(&mut self) {
        self.engine.identity.set_survives(false);
        self.engine.journal = None;
    }

    /// Whether a node without a log should take a snapshot, because much garbage, a fence or a node
    /// that leaves waits for one. Less than `min_bytes` of new garbage is not worth it while
    /// memory lasts.
    pub fn needs_snapshot(&mut self, keyspace: &Keyspace, min_bytes: u64) -> bool {
        let engine = &mut *self.engine;
        let memory = keyspace.memory.get();
        let step_bytes = budget_bytes(engine.settings(), memory).max(min_bytes);
        let garbage = &mut engine.absence.garbage;
        engine.journal.as_ref().is_some_and(|journal| journal.awaits_snapshot)
            || engine.collector.has_garbage()
                && (garbage.take_growth(step_bytes) || garbage.is_critical(memory))
    }
}
