//! Starts a node from stored data, gives the disk thread the records to write, and learns from it
//! which are durable (R7).

use super::ReplicationEngine;
use crate::caller::Now;
use crate::journal::{
    Announced, CannotResume, Claims, Journal, RecordGroup, ReplicaState, first_stamp,
};
use crate::leadership::stamp_clock_ms;
use crate::service::LocalData;
use crate::settings::ReplicationSettings;
use crate::wire::VersionVector;
use headcount_base::{Stamp, UnixMs};
use headcount_log::RedoWriter;
use headcount_store::{DrainExtent, Keyspace};
use rand::RngExt;
use std::ops::DerefMut;

/// The start with stored data.
impl ReplicationEngine {
    /// Creates the engine of a node whose store has the data that `state` describes. The node keeps
    /// its incarnation. It reuses an earlier epoch if no other node has more batches of that epoch.
    /// Otherwise it writes in the fresh epoch that `settings` name.
    pub fn restore(
        settings: ReplicationSettings,
        mut state: ReplicaState,
        seed: u64,
        now: Now,
    ) -> ReplicationEngine {
        let mut engine = ReplicationEngine::new(settings, seed, now);
        let effects = engine.membership.restore(&state, now);
        engine.carry_out(effects);
        let (membership, is_whole) =
            (&engine.membership, state.stale_since_ms.is_none() && !state.unfetched.is_partial);
        engine.moves.restart_step(membership.slot_map(), &membership.settings().group);
        engine.logs.restore(&state);
        engine.logs.continue_as(membership.identity().replica());
        engine.peers.restore_version(state.common_version);
        for (node, peer) in engine.peers.iter_mut() {
            peer.sync.set_acquainted(is_whole && !state.unfetched.nodes.contains(node));
        }
        engine.catching_up.restore(&state, now);
        engine.garbage.restore(&mut state);
        engine.leadership.restore(state.voters, membership.settings(), now);
        engine
            .garbage
            .publish_members(engine.catching_up.survivors(facts!(engine)), facts!(engine));
        engine
    }

    /// Continues from `state`, which was loaded together with the store. Call this before anything
    /// is written or connected. All handles stay valid.
    ///
    /// # Errors
    /// The settings name a later incarnation of this node than `state` does, or another group.
    pub fn resume(
        &mut self,
        keyspace: &Keyspace,
        state: ReplicaState,
        now: Now,
    ) -> Result<(), CannotResume> {
        let ReplicaState { node, incarnation, reserved, stale_since_ms, .. } = state;
        if node == self.settings().node && incarnation < self.settings().incarnation {
            return Err(CannotResume::Outdated { node });
        }
        let group = state.slot_map.group_of(node);
        if node == self.settings().node && group != self.settings().group {
            return Err(CannotResume::OtherGroup { group: group.to_owned() });
        }
        let settings = ReplicationSettings { node, incarnation, ..self.settings().clone() };
        let data = match (state.unfetched.is_partial, stale_since_ms) {
            (true, _) => LocalData::Partial,
            (false, Some(_)) => LocalData::Lacking,
            (false, None) => LocalData::Kept,
        };
        let unlogged = state.stored_writes.iter().filter_map(|it| it.unlogged()).collect();
        let restored = ReplicationEngine::restore(settings, state, self.rng.random(), now);
        let before = std::mem::replace(self, restored);

        (self.logs.progress, self.logs.journal) = (before.logs.progress, before.logs.journal);
        before.ticks.stalls.set_addresses(self.ticks.stalls.addresses());
        (self.ticks.stalls, self.synced.calls) = (before.ticks.stalls, before.synced.calls);
        self.membership.succeed(&before.membership);
        let (slot_map, group) = (self.membership.slot_map(), &self.membership.settings().group);
        self.moves.take_table_of(before.moves, slot_map, group);
        self.leadership.succeed(before.leadership);
        self.garbage.succeed(before.garbage);
        self.garbage.publish_members(self.catching_up.survivors(facts!(self)), facts!(self));
        self.catching_up.succeed(before.catching_up, data, facts!(self), now);

        keyspace.observe(first_stamp(reserved, now.wall_ms));
        self.logs.merge_stored_writes(keyspace, unlogged, now);
        // A node that can have no peer needs no tombstones. Each drain tells the store so, but the
        // first write may come before the first drain.
        if self.membership.has_no_peer_ever() {
            keyspace.note_unshared();
        }
        if let Some(journal) = &mut self.logs.journal {
            journal.reserve(keyspace.last_stamp(), now.wall_ms);
            journal.continue_count(self.membership.identity().record_groups_at_start());
        }
        Ok(())
    }

    /// Describes the store's current state, for the next start. Call this after a drain.
    pub fn replica_state(&self) -> ReplicaState {
        let (facts, journal) = (facts!(self), self.logs.journal.as_ref());
        ReplicaState {
            node: facts.settings().node,
            incarnation: facts.settings().incarnation,
            holds: facts.versions().holds().clone(),
            may: facts.versions().may().clone(),
            inbound: facts.versions().inbound().clone(),
            view: facts.view.entries().clone(),
            departures: facts.view.departures.clone(),
            voters: self.leadership.voters().clone(),
            restored_ms: self.garbage.restored_ms(),
            slot_map: facts.view.slot_map().clone(),
            unused: VersionVector::new(),
            quorum: facts.view.quorum().to_vec(),
            stored_writes: Vec::new(),
            provenance: self.membership.provenance().clone(),
            collected: self.garbage.record().all(),
            reserved: journal.map_or(Stamp::NEVER, Journal::reserved),
            epochs: facts.identity.epochs().clone(),
            record_groups: journal.map_or(0, |journal| journal.counted().0),
            common_version: self.peers.common_version(),
            unfetched: self.catching_up.unfetched(facts),
            fences: self.garbage.stored_fences().records().cloned().collect(),
            stale_since_ms: None,
            old_names: Default::default(),
        }
    }
}

/// The log.
impl ReplicationEngine {
    /// Takes the records that have to be appended to the log; `None` if there are none.
    pub fn take_record_group(&mut self, keyspace: &Keyspace, now: Now) -> Option<RecordGroup> {
        self.logs.close_batch(self.membership.cluster(&self.peers));
        let journal = self.logs.journal.as_mut()?;
        journal.reserve(keyspace.last_stamp(), stamp_clock_ms(keyspace, now));
        self.garbage.log_old_names(journal);
        let (state, identity) = (self.replica_state(), self.membership.identity());
        let (stable, swept_ms) = self.garbage.collector().stable();
        let claims = Claims {
            drain: self.logs.outbound.batch_log().finished(),
            holds: self.logs.versions.holds().clone(),
            stable: (stable.clone(), swept_ms),
            announced: Announced {
                me: identity.is_open().then_some((identity.replica(), state.incarnation)),
                members: self.membership.view().members().map(|entry| entry.node).collect(),
            },
        };
        let journal = self.logs.journal.as_mut()?;
        if journal.is_idle(&state) {
            journal.skip_record_group(claims, &self.logs.progress);
            return None;
        }
        let record_group = journal.close_record_group(state, claims);
        self.logs.report_buffers();
        Some(record_group)
    }

    /// Drains the store into the open batch, and copies that batch and the journal's records to the
    /// redo file. Returns whether all writes, except those of a running script, now survive the end
    /// of the process.
    ///
    /// The caller must have passed each record group that it has taken to
    /// [`RecordGroup::close_in`].
    #[must_use]
    pub fn write_redo<M: DerefMut<Target = [u8]>>(
        &mut self,
        keyspace: &Keyspace,
        extent: DrainExtent,
        redo: &mut RedoWriter<M>,
        now: Now,
    ) -> bool {
        let (logs, is_whole) = (&mut self.logs, extent == DrainExtent::Whole);
        if !logs.can_drain(extent) || !logs.logs_all() {
            return false;
        }
        let (drain, cluster) = (logs.progress.begin(), self.membership.cluster(&self.peers));
        logs.drain_to_open_batch(cluster, (keyspace, extent), self.moves.division(), now);
        let (node, id) = (self.membership.settings().node, logs.outbound.appended() + 1);
        let open = logs.outbound.open_batch();
        let is_kept = logs.journal.as_ref().is_some_and(|it| it.keep_in(redo, node, id, open));
        if is_kept && is_whole {
            logs.progress.set_written(drain);
        }
        is_kept && (is_whole || keyspace.is_drained_beside_script())
    }

    /// Whether the disk thread should sync now, because a peer, a connection or a step of this node
    /// waits for records to become durable.
    pub fn wants_sync(&self) -> bool {
        let (identity, logs) = (self.membership.identity(), &self.logs);
        identity.is_open() && !logs.is_announced(identity)
            || logs.is_sync_awaited()
            // Under `appendfsync always`, a batch has to reach the disk before it is sent.
            || logs.last_batch() > logs.last_sendable(identity)
                && self.peers.outgoing_ids().next().is_some()
            || self.leadership.awaits_disk(logs.stored_drain())
            // A fence has ended, but the log does not say so yet. Its absent members are refused
            // until it does.
            || logs.absent_in_logged_fences().any(|node| !self.garbage.stored_fences().lacks(node))
            || self.membership.wants_files_aside()
            || self.peers.outgoing_ids().any(|(node, _)| !logs.may_send_to(node))
    }

    /// Reports that all record groups up to this one are durable.
    pub fn note_durable(&mut self, record_group: u64) {
        let (logs, settings) = (&mut self.logs, self.membership.settings());
        let Some(journal) = &mut logs.journal else { return };
        let absent: Vec<_> = journal.absent_in_logged_fences().collect();
        if let Some(holds) = journal.note_durable(record_group, settings.is_alone(), &logs.progress)
        {
            logs.versions.persisted(holds);
        }
        // These members were absent in a fence, and were refused until its end was durable.
        for node in
            absent.into_iter().filter(|it| logs.absent_in_logged_fences().all(|still| still != *it))
        {
            self.peers.dial_now(node, self.ticks.last_ms());
        }
        let is_in_my_group = |node| self.membership.view().is_in_my_group(node);
        let certain = logs.versions.certain(settings.survives);
        self.peers.report_certain(certain, self.moves.is_in_step(), is_in_my_group);
        self.ticks.wake_soon();
    }

    /// With `Some`, makes an in-memory node persistent from the time `from_ms` on. Its data reaches
    /// the disk with the next snapshot. With `None`, makes the node an in-memory one again, because
    /// the disk cannot be written.
    ///
    /// A persistent node normally reports only what is on disk. After the switch, this node still
    /// reports all that it has confirmed before, because peers may have dropped tombstones on that
    /// basis.
    pub fn switch_journal(&mut self, from_ms: Option<UnixMs>) {
        self.membership.set_survives(from_ms.is_some());
        let Some(from_ms) = from_ms else { return self.logs.journal = None };
        self.logs.versions.persisted(self.logs.versions.holds().clone());
        self.logs.journal.get_or_insert_default().note_admitted();
        self.logs.suspend_journal(from_ms);
    }
}

/// Snapshots.
impl ReplicationEngine {
    /// Whether a node without a log should take a snapshot now. Such a node confirms only what its
    /// last snapshot has, so each of these may be waiting for one:
    ///
    /// - A fence that is being built.
    /// - A peer that is leaving the cluster.
    /// - Much garbage. Less than `min_bytes` of new garbage counts only if memory is running out.
    pub fn needs_snapshot(&mut self, keyspace: &Keyspace, min_bytes: u64) -> bool {
        self.logs.journal.as_ref().is_some_and(|journal| journal.awaits_snapshot)
            || self.garbage.needs_snapshot(keyspace, min_bytes, facts!(self))
    }

    /// Prepares for a snapshot. Until the snapshot ends, the journal records the states of keys,
    /// and no tombstones are dropped. Call this before [`ReplicationEngine::take_record_group`].
    pub fn begin_snapshot(&mut self, keyspace: &Keyspace) {
        keyspace.sent_strings.clear();
        self.garbage.set_snapshot_running(true);
        self.logs.journal.iter_mut().for_each(Journal::begin_snapshot);
    }

    /// Ends a snapshot. If the snapshot `exists`, everything logged since it began survives a
    /// crash.
    pub fn end_snapshot(&mut self, exists: bool) {
        self.garbage.set_snapshot_running(false);
        let journal = self.logs.journal.as_mut().filter(|_| exists);
        if let Some(logged) = journal.and_then(Journal::complete_snapshot) {
            self.note_durable(logged);
            self.membership.note_snapshot();
        }
    }
}
