//! Carries out CLUSTER RESET, changes of the configuration, and DUMP.

use super::{Departure, ReplicationEngine};
use crate::caller::Now;
use crate::peers::PeerState;
use crate::quorum::Quorum;
use crate::settings::ReplicationSettings;
use crate::wire::{Payload, PayloadOrigin, VersionVector, vector};
use headcount_base::NodeId;
use headcount_crdt::Key;
use headcount_store::Keyspace;
use rand::RngExt;

impl ReplicationEngine {
    /// Carries out a CLUSTER RESET that is due.
    pub(super) fn reset_if_due(&mut self, keyspace: &Keyspace, now: Now) {
        let Some(Departure::Reset { due_ms, hard, since }) = self.departure else { return };
        // Each peer receives the reset only after the batches that are queued for it.
        let lags = |(node, peer): (NodeId, &PeerState)| {
            peer.is_up() && self.lacks_none_upto(node, peer) < since
        };
        let more_ms =
            if self.other_members().any(lags) { self.settings().node_timeout_ms } else { 0 };
        if now.mono_ms < due_ms + more_ms {
            return;
        }
        self.departure = None;
        let node = match hard {
            true => NodeId::new(self.rng.random_range(1..=u32::MAX)),
            false => self.settings().node,
        };
        self.abandon_tenure(keyspace);
        self.roles.quorum = Quorum::default();
        self.start_from_scratch(keyspace, node, now.wall_ms.get(), now);
        self.peers.remove_addresses();
    }

    /// Applies a changed configuration. The identity of the node stays as it is.
    pub fn configure(&mut self, settings: ReplicationSettings) {
        settings.seeds.iter().for_each(|seed| self.peers.add_seed(seed));
        self.identity.configure(settings);
    }

    /// Whether this node has some of the writes of a connected node of its group, but lacks earlier
    /// ones. It then gets them key by key, so it may have half of a transaction.
    pub fn is_catching_up(&self) -> bool {
        let peers = self.other_members();
        let peers = peers.filter(|(node, peer)| peer.is_up() && self.view.is_in_my_group(*node));
        let mut batch_logs = peers.filter_map(|(_, peer)| peer.replica());
        batch_logs.any(|it| self.versions.last_of(it) > self.versions.held(it))
    }

    /// Builds the DUMP payload of the key that `read` returns. The caller must not hold any key.
    pub fn dump(
        &mut self,
        keyspace: &Keyspace,
        now: Now,
        read: impl FnOnce() -> Option<Key>,
    ) -> Option<Payload> {
        // `holds` is taken before the state is read, so the state has all of it. `may` is taken
        // after everything in the state was drained, so the state has nothing beyond it.
        let holds = self.versions.holds().clone();
        let state = read()?;
        self.drain(keyspace, now);
        Some(self.payload(state, holds, self.versions.may().clone(), now))
    }

    /// Builds the DUMP payload of a key that a transaction or script holds. Its writes must not be
    /// drained before it ends, so `may` names the next batch, and that batch waits for the end.
    pub fn dump_held(&mut self, keyspace: &Keyspace, state: Key, now: Now) -> Payload {
        self.close_batch();
        let mut may = self.versions.may().clone();
        if keyspace.has_dirty() {
            vector::raise(&mut may, self.me(), self.outbound.batch_log().last() + 1);
            self.is_next_batch_named = true;
        }
        self.payload(state, self.versions.holds().clone(), may, now)
    }

    fn payload(
        &mut self,
        state: Key,
        holds: VersionVector,
        may: VersionVector,
        now: Now,
    ) -> Payload {
        if self.journal.is_some() && !self.durability().logs_all() {
            // If a crash loses writes that the backup has, the node must not continue in the same
            // epoch: restoring the backup would then hide its new counts.
            self.identity.set_open(true);
        }
        let met = self.view.members().map(|entry| (entry.node, entry.incarnation)).collect();
        let origin = PayloadOrigin { may: vector::beyond(&may, &holds), holds, met };
        Payload { read_ms: now.wall_ms, origin, state }
    }
}
