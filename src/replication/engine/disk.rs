//! The engine's methods for the disk thread: what the node records, and what it may do only once
//! the records are durable (R7).

use super::ReplicationEngine;
use super::quorum::stamp_clock_ms;
use crate::caller::Now;
use crate::journal::{
    Announced, CannotResume, Claims, Journal, JournalRecord, RecordGroup, ReplicaState, Unfetched,
    first_stamp,
};
use crate::rejoin::{Rejoining, ReplayedBatches};
use crate::service::LocalData;
use crate::settings::ReplicationSettings;
use crate::versions::Versions;
use crate::wire::message::TrailingField;
use headcount_base::{NodeId, Stamp, UnixMs, is_planted};
use headcount_store::Keyspace;
use rand::RngExt;

impl ReplicationEngine {
    /// Begins to record everything in the journal; see [`ReplicationEngine::take_record_group`].
    pub fn keep_journal(&mut self) {
        self.journal.get_or_insert_default();
    }

    /// Whether so many records wait for the disk that the node must not receive more.
    pub fn is_under_back_pressure(&self) -> bool {
        self.journal.as_ref().is_some_and(Journal::is_full)
    }

    /// Size of the records that wait to be written to disk.
    pub fn journal_bytes(&self) -> usize {
        self.journal.as_ref().map_or(0, Journal::bytes)
    }

    /// Takes the records that have to be appended to the log; `None` if there are none.
    pub fn take_record_group(&mut self, keyspace: &Keyspace, now: Now) -> Option<RecordGroup> {
        let last = keyspace.last_stamp();
        self.journal.as_mut()?.reserve(last, stamp_clock_ms(keyspace, now));
        let mut replica_state = self.replica_state();
        let (stable, swept_ms) = self.collector.stable();
        let claims = Claims {
            drain: self.outbound.batch_log().finished(),
            holds: self.versions.holds().clone(),
            stable: (stable.clone(), swept_ms),
            announced: Announced {
                me: self.identity.is_open().then_some((self.me(), self.settings().incarnation)),
                members: self.view.members().map(|entry| entry.node).collect(),
            },
        };
        let journal = self.journal.as_mut()?;
        if journal.is_idle(&replica_state) {
            journal.skip_record_group(claims, &self.progress);
            return None;
        }
        self.identity.note_confirmed(self.outbound.batch_log().confirmed());
        replica_state.epochs = self.identity.epochs().clone();
        self.progress.set_journal_bytes(0);
        Some(journal.close_record_group(replica_state, claims))
    }

    /// Lets the next boot continue in the current epoch. Call this at a shutdown, when no client
    /// and no peer is connected any more, and then take a last record group.
    pub fn close_epoch(&mut self) {
        if self.logs_all() && !self.settings().is_alone() && self.peer_count() > 0 {
            self.identity.close_epoch();
        }
    }

    /// Reports that all record groups up to this one are durable.
    pub fn note_durable(&mut self, record_group: u64) {
        let is_alone = self.settings().is_alone();
        let Some(journal) = &mut self.journal else { return };
        if let Some(holds) = journal.note_durable(record_group, is_alone, &self.progress) {
            self.versions.persisted(holds);
        }
        self.report_versions();
        self.ticks.wake_soon();
    }

    /// Returns the last batch that may be sent to peers now. With `appendfsync always` a batch has
    /// to be on disk first. Otherwise a crash could lose a write that a peer already has, and the
    /// client's retry would take effect twice.
    pub(super) fn last_sendable(&self) -> u64 {
        if is_planted!(SentBeforeDurable) {
            return u64::MAX;
        }
        let journal = self.journal.as_ref().filter(|_| self.settings().syncs_before_sending);
        journal.map_or(u64::MAX, |journal| journal.last_sendable(self.me()))
    }

    /// Whether a batch has to reach the disk before it may be sent to a connected peer.
    pub fn holds_back(&self) -> bool {
        self.outbound.batch_log().last() > self.last_sendable()
            && self.peers.links_out().next().is_some()
    }

    /// Opens the current epoch, and returns whether that is durable. Until it is, this node must
    /// not connect with peers.
    pub(super) fn may_connect(&mut self) -> bool {
        self.identity.set_open(true);
        self.is_announced()
    }

    fn is_announced(&self) -> bool {
        let (me, incarnation) = (self.me(), self.settings().incarnation);
        self.journal.as_ref().is_none_or(|journal| journal.is_announced(me, incarnation))
    }

    /// Whether the log durably names a peer as a member. Until it does, this node must send nothing
    /// to the peer, because after a crash it would not ask that peer which batches it has.
    pub(super) fn may_send_to(&self, node: NodeId) -> bool {
        self.journal.as_ref().is_none_or(|journal| journal.is_known(node))
    }

    /// Whether peers are waiting for records of this node to become durable.
    pub fn wants_sync(&self) -> bool {
        self.identity.is_open() && !self.is_announced()
            || self.awaits_disk()
            || self.peers.links_out().any(|(node, _)| !self.may_send_to(node))
    }
}

/// Snapshots.
impl ReplicationEngine {
    /// Encodes the current [`ReplicaState`] for a snapshot. Call this right after
    /// [`ReplicationEngine::take_record_group`].
    pub fn replica_state_record(&self) -> JournalRecord {
        self.replica_state().record()
    }

    /// Stops logging the states of keys. Call this right after
    /// [`ReplicationEngine::take_record_group`].
    pub fn suspend_journal(&mut self, at_ms: UnixMs) {
        if let Some(journal) = &mut self.journal {
            journal.suspend(at_ms);
        }
    }

    /// Records that the log is complete from here on. Call this at every start with a log, because
    /// an earlier boot may have suspended the journal, even before it recorded any state.
    pub fn resume_journal(&mut self) {
        if let Some(journal) = &mut self.journal {
            journal.resume();
        }
    }

    /// Whether the journal is complete, so that a restart would recover every logged write.
    pub fn logs_all(&self) -> bool {
        self.journal.as_ref().is_some_and(Journal::is_whole)
    }

    /// Prepares for a snapshot: the journal records the states of keys, and no tombstones are
    /// dropped, because they have to cancel logged writes at a restart. Call this before
    /// [`ReplicationEngine::take_record_group`].
    pub fn begin_snapshot(&mut self) {
        self.collector.hold_drops(true);
        if let Some(journal) = &mut self.journal {
            journal.begin_snapshot();
        }
    }

    /// Ends a snapshot. If the snapshot `exists`, everything logged since it began survives a
    /// crash.
    pub fn end_snapshot(&mut self, exists: bool) {
        self.collector.hold_drops(false);
        let Some(journal) = &mut self.journal else { return };
        if exists && let Some(logged) = journal.complete_snapshot() {
            self.note_durable(logged);
            if self.settings().is_alone() {
                // The snapshot has every write of this epoch that a backup may have.
                self.identity.set_open(false);
            }
        }
    }

    /// Switches an in-memory node to persistence, beginning with the next snapshot. The node goes
    /// on reporting all that it has confirmed, because peers may have dropped tombstones on that
    /// basis.
    pub fn begin_journal(&mut self, at_ms: UnixMs) {
        self.identity.set_survives(true);
        self.versions.persisted(self.versions.holds().clone());
        self.journal.get_or_insert_default().note_admitted();
        self.suspend_journal(at_ms);
    }

    /// Reverts [`ReplicationEngine::begin_journal`] when the disk cannot be written.
    pub fn abandon_journal(&mut self) {
        self.identity.set_survives(false);
        self.journal = None;
    }
}

/// Startup with data from the disk.
impl ReplicationEngine {
    /// Describes the store's current state. Call this after a drain.
    pub fn replica_state(&self) -> ReplicaState {
        let ReplicationSettings { node, incarnation, .. } = *self.settings();
        let uncompared = self.peers.iter().filter(|(_, peer)| !peer.sync.is_acquainted());
        ReplicaState {
            node,
            incarnation,
            holds: self.versions.holds().clone(),
            may: self.versions.may().clone(),
            inbound: self.versions.inbound().clone(),
            view: self.view.entries().clone(),
            departures: self.view.departures.clone(),
            voters: self.quorum.voters.clone(),
            restored_ms: self.folding.restored_ms,
            in_sync_replicas: self.view.in_sync_replicas().clone(),
            slot_map: self.view.slot_map().clone(),
            ends: self.versions.ends().clone(),
            quorum: self.view.quorum().to_vec(),
            unreplicated: self.rejoining.unreplicated().clone(),
            collected: self.collector.record().all(),
            reserved: self.journal.as_ref().map_or(Stamp::NEVER, Journal::reserved),
            epochs: self.identity.epochs().clone(),
            record_groups: self.journal.as_ref().map_or(0, |journal| journal.counted().0),
            common_encodings: self.peers.capabilities().common_encodings(),
            unfetched: Unfetched {
                since_ms: TrailingField(self.old_since_ms),
                is_partial: self.has_unfinished_fetch(),
                nodes: uncompared.map(|(node, _)| *node).collect(),
            },
            stale_since_ms: None,
            replayed: ReplayedBatches::default(),
        }
    }

    /// Reports that the state described by `replica_state` is durable.
    pub fn persisted(&mut self, replica_state: &ReplicaState) {
        self.versions.persisted(replica_state.holds.clone());
    }

    /// Starts a node with the state described by `replica_state`. The node keeps its incarnation.
    /// It writes in the epoch of `settings`, or reuses an earlier epoch of which no other node has
    /// more.
    pub fn restore(
        settings: ReplicationSettings,
        replica_state: ReplicaState,
        seed: u64,
        now: Now,
    ) -> ReplicationEngine {
        let mut engine = ReplicationEngine::restored(settings, replica_state, seed, now);
        engine.report_collected();
        // The state lacks recent writes at most, as after a network partition.
        engine.gate.open("the data was loaded");
        engine
    }

    fn restored(
        settings: ReplicationSettings,
        replica_state: ReplicaState,
        seed: u64,
        now: Now,
    ) -> ReplicationEngine {
        let mut engine =
            ReplicationEngine { empty_start: None, ..ReplicationEngine::new(settings, seed, now) };
        engine.admit_all(&replica_state.view, now);
        engine.view.merge_departures(&replica_state.departures);
        engine.restore_voters(replica_state.voters, now);
        engine.folding.restored_ms = replica_state.restored_ms;
        engine.peers.restore_encodings(replica_state.common_encodings);
        engine.view.merge_slot_map(&replica_state.slot_map);
        engine.restart_move_step();
        engine.versions = Versions::restored(
            replica_state.holds,
            replica_state.may,
            replica_state.inbound,
            replica_state.ends,
        );
        engine.recent_merges.note_unlisted(engine.versions.may());
        engine.view.restore_quorum(replica_state.quorum);
        engine.view.restore_in_sync_replicas(replica_state.in_sync_replicas);
        engine.rejoining = Rejoining::restored(
            replica_state.unreplicated,
            replica_state.replayed,
            replica_state.node,
            engine.versions.holds(),
        );
        engine.collector.record().learn(&replica_state.collected);
        let (is_stale, has_met) =
            (replica_state.stale_since_ms.is_some(), engine.view.others().next().is_some());
        let Unfetched { is_partial, nodes, since_ms: TrailingField(since_ms) } =
            replica_state.unfetched;
        let is_whole = !is_stale && !is_partial && engine.rejoining.waiting() == 0;
        for (node, peer) in engine.peers.iter_mut() {
            peer.sync.set_acquainted(is_whole && !nodes.contains(node));
        }
        engine.old_since_ms = since_ms;
        engine.downtime_ms = now.wall_ms.since(since_ms.unwrap_or(replica_state.reserved.time()));
        engine.identity.restart(
            replica_state.epochs,
            replica_state.record_groups,
            is_stale,
            has_met,
            now,
        );
        engine.restart_batch_log();
        engine
    }

    /// Continues from `replica_state`, which was loaded together with the store. Call this before
    /// anything is written or connected.
    ///
    /// # Errors
    /// According to the settings, this node has had a later incarnation since, or is in another
    /// group.
    pub fn resume(
        &mut self,
        keyspace: &Keyspace,
        replica_state: ReplicaState,
        now: Now,
    ) -> Result<(), CannotResume> {
        let ReplicaState { node, incarnation, reserved, stale_since_ms, .. } = replica_state;
        if node == self.settings().node && incarnation < self.settings().incarnation {
            return Err(CannotResume::Outdated { node });
        }
        let group = replica_state.slot_map.group_of(node);
        if node == self.settings().node && group != self.settings().group {
            return Err(CannotResume::OtherGroup { group: group.to_owned() });
        }
        let settings = ReplicationSettings { node, incarnation, ..self.settings().clone() };
        let data = match (replica_state.unfetched.is_partial, stale_since_ms) {
            (true, _) => LocalData::Partial,
            (false, Some(_)) => LocalData::Lacking,
            (false, None) => LocalData::Kept,
        };
        let restored = ReplicationEngine::restored(settings, replica_state, self.rng.random(), now);
        let before = std::mem::replace(self, restored);
        (self.progress, self.gate, self.journal) = (before.progress, before.gate, before.journal);
        self.moves.take_table_of(
            before.moves,
            self.view.slot_map(),
            &self.identity.settings().group,
        );
        self.identity.continue_count(&before.identity);
        (self.notices, self.succession) = (before.notices.unconnected(), before.succession);
        // Before the directives are first applied, all prefixes would count as removed.
        if before.primary != self.primary {
            self.configure_primary(before.primary);
        }
        self.review.is_due = true;
        before.stalls.set_addresses(self.stalls.addresses());
        (self.stalls, self.synced.calls) = (before.stalls, before.synced.calls);
        self.peers.publish_capabilities_to(before.peers.capabilities());
        self.collector.replace(before.collector);
        self.report_collected();
        let is_alone = self.view.others().next().is_none();
        let is_new = is_alone && self.versions.may().is_empty();
        self.gate.close(if is_new { LocalData::Lacking } else { data }, now);
        self.gate.note_progress(now.mono_ms);
        if is_alone && self.settings().seeds.is_empty() {
            self.gate.open("the data was loaded");
        } else if self.identity.is_asking() {
            self.gate.hold();
        }
        let stamp =
            first_stamp(reserved, now.wall_ms).max(self.identity.epochs().latest_confirmed());
        keyspace.observe(stamp);
        // The first write may come before the first drain.
        self.note_unshared(keyspace);
        if let Some(journal) = &mut self.journal {
            journal.reserve(keyspace.last_stamp(), now.wall_ms);
            journal.continue_count(self.identity.record_groups_at_start());
        }
        Ok(())
    }
}
