//! What a node may do only once its records are durable (R7), and how it starts from them.

use super::ReplicationEngine;
use crate::absence::StoredFences;
use crate::admission::Provenance;
use crate::caller::Now;
use crate::identity::ReplicaIdentity;
use crate::journal::{CannotResume, Journal, ReplicaState, Unfetched, first_stamp};
use crate::service::LocalData;
use crate::settings::ReplicationSettings;
use crate::versions::Versions;
use crate::wire::Packet;
use crate::wire::batch::{AnswerKind, DbKey, Deltas, StatesHead};
use crate::wire::message::TrailingField;
use headcount_base::{NodeId, is_planted};
use headcount_crdt::Key;
use headcount_store::Keyspace;
use rand::RngExt;

/// Returns the last batch that may be sent to peers now. With `appendfsync always` a batch has
/// to be on disk first. Otherwise a crash could lose a write that a peer already has, and the
/// client's retry would take effect twice.
pub(super) fn last_sendable(journal: Option<&Journal>, identity: &ReplicaIdentity) -> u64 {
    if is_planted!(SentBeforeDurable) {
        return u64::MAX;
    }
    let journal = journal.filter(|_| identity.settings().syncs_before_sending);
    journal.map_or(u64::MAX, |journal| journal.last_sendable(identity.replica()))
}

/// Whether the log durably names a peer as a member. Until it does, this node must send nothing
/// to the peer, because after a crash it would not ask that peer which batches it has.
pub(super) fn may_send_to(journal: Option<&Journal>, node: NodeId) -> bool {
    journal.is_none_or(|journal| journal.is_known(node))
}

impl ReplicationEngine {
    /// Opens the current epoch, and returns whether that is durable. Until it is, this node must
    /// not connect with peers.
    pub(super) fn may_connect(&mut self) -> bool {
        self.identity.set_open(true);
        self.is_announced()
    }

    /// Has the disk thread sync all that this node has now, whatever `appendfsync` says.
    pub(super) fn sync_log(&mut self) {
        self.journal.iter_mut().for_each(|it| it.awaited_drain = self.progress.ticket());
    }

    /// Makes all that this node has now durable. Without a log that takes a snapshot.
    pub(super) fn persist_all(&mut self) {
        self.sync_log();
        self.journal.iter_mut().for_each(|it| it.awaits_snapshot = !it.is_whole());
    }

    /// Asks all peers to sync their logs once they have this node's batches.
    pub(super) fn request_syncs(&mut self) {
        let last = self.outbound.batch_log().last();
        self.peers.send_to_all_after(last, &Packet::DiskRequest(()).to_frame());
    }

    pub(super) fn is_announced(&self) -> bool {
        let (me, incarnation) = (self.me(), self.settings().incarnation);
        self.journal.as_ref().is_none_or(|journal| journal.is_announced(me, incarnation))
    }
}

/// Startup with data from the disk.
impl ReplicationEngine {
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
        let departures = &replica_state.departures;
        engine.view.merge_departures(&departures.electorate, &departures.displaced_minutes);
        engine.restore_voters(replica_state.voters, now);
        engine.folding.restored_ms = replica_state.restored_ms;
        engine.peers.restore_version(replica_state.common_version);
        engine.view.merge_slot_map(&replica_state.slot_map);
        engine.restart_move_step();
        engine.versions =
            Versions::restored(replica_state.holds, replica_state.may, replica_state.inbound);
        engine.admission.loaded = engine.versions.holds().clone();
        engine.recent_merges.note_unlisted(engine.versions.may());
        engine.view.restore_quorum(replica_state.quorum);
        engine.admission.provenance = match replica_state.provenance {
            it if it.is_unknown() => {
                Provenance::presumed(replica_state.incarnation, &replica_state.view)
            }
            stored => stored,
        };
        engine.collector.record().learn(&replica_state.collected);
        let (is_stale, has_met) =
            (replica_state.stale_since_ms.is_some(), engine.view.others().next().is_some());
        let Unfetched { is_partial, nodes, since_ms: TrailingField(since_ms) } =
            replica_state.unfetched;
        let is_whole = !is_stale && !is_partial;
        for (node, peer) in engine.peers.iter_mut() {
            peer.sync.set_acquainted(is_whole && !nodes.contains(node));
        }
        if replica_state.view.len() > 1 {
            engine.absence.stored =
                StoredFences::loaded(replica_state.fences, replica_state.old_names);
        }
        engine.staleness.old_since_ms = since_ms;
        engine.staleness.downtime_ms =
            now.wall_ms.since(since_ms.unwrap_or(replica_state.reserved.time()));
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
        let unlogged = replica_state.stored_writes.iter().filter_map(|it| it.unlogged()).collect();
        let restored = ReplicationEngine::restored(settings, replica_state, self.rng.random(), now);
        let before = std::mem::replace(self, restored);
        (self.progress, self.gate, self.journal) = (before.progress, before.gate, before.journal);
        let group = &self.identity.settings().group;
        self.moves.take_table_of(before.moves, self.view.slot_map(), group);
        self.identity.continue_count(&before.identity);
        (self.notices, self.roles.succession) =
            (before.notices.unconnected(), before.roles.succession);
        // Before the directives are first applied, all prefixes would count as removed.
        if before.roles.settings != self.roles.settings {
            self.failover().configure_primary(before.roles.settings);
        }
        self.roles.review.is_due = true;
        before.stalls.set_addresses(self.stalls.addresses());
        (self.stalls, self.synced.calls) = (before.stalls, before.synced.calls);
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
        keyspace.observe(first_stamp(reserved, now.wall_ms));
        self.merge_stored_writes(keyspace, unlogged, now);
        // The first write may come before the first drain.
        self.note_unshared(keyspace);
        if let Some(journal) = &mut self.journal {
            journal.reserve(keyspace.last_stamp(), now.wall_ms);
            journal.continue_count(self.identity.record_groups_at_start());
        }
        Ok(())
    }

    /// Merges and logs the writes that an earlier release has stored beside the keys.
    fn merge_stored_writes(&mut self, keyspace: &Keyspace, writes: Vec<(DbKey, Key)>, now: Now) {
        for ((db, name), state) in writes.into_iter().filter(|it| keyspace.has_database(it.0.0)) {
            keyspace.observe(state.max_stamp());
            keyspace.merge_delta(db, &name, &state, now.wall_ms.get());
            let mut states = Deltas::new(state.max_stamp());
            states.push(db, &name, &state);
            let head =
                StatesHead { round: 0, of: AnswerKind::WHOLE, may: Default::default(), states: 1 };
            let payload = states.finish(&head);
            self.journal.iter_mut().for_each(|journal| journal.states(&payload));
        }
    }
}
