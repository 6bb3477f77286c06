//! Changes of this node's identity: the choice of its epoch after a start (R1), and its new start
//! without data after it was removed or reset.

use super::ReplicationEngine;
use crate::absence::StoredFences;
use crate::admission::Provenance;
use crate::anti_entropy::RecentMerges;
use crate::caller::Now;
use crate::identity::Decision;
use crate::members::{FailureDetector, MembershipView};
use crate::versions::Versions;
use headcount_base::{NodeId, is_planted};
use headcount_store::Keyspace;
use rand::RngExt;

impl ReplicationEngine {
    /// Continues this node's batch log after the last batch of an earlier boot in the same epoch.
    pub(super) fn restart_batch_log(&mut self) {
        self.outbound.restart(self.versions.last_of(self.me()));
    }

    /// Writes in the proposed epoch once all members agree, or in a fresh one if that takes too
    /// long.
    pub(super) fn settle_epoch(&mut self, keyspace: &Keyspace, now: Now) {
        if !self.identity.is_asking() {
            return;
        }
        let reports = self.reports();
        let is_dialled = |node| self.peers.get(&node).is_some_and(|it| it.outgoing_id().is_some());
        let is_admitted = self.view.others().all(|entry| is_dialled(entry.node));
        let is_agreed = is_admitted && reports.agreed() && reports.has_all_of(self.me());
        // The members' reports follow the batches that they have kept for this node.
        let is_replaying = self.peers.values().any(|peer| !peer.has_reported_on_connection());
        if is_admitted && is_replaying && !is_agreed && self.gate.is_waiting() {
            return;
        }
        match self.identity.decide(is_agreed, now) {
            Decision::Pending => return,
            Decision::Accepted => keyspace.begin_as(self.me()),
            Decision::Expired => self.write_fresh(),
        }
        self.gate.release();
    }

    /// Gives up the proposed epoch, if there is one, and writes in a fresh one.
    pub(super) fn write_fresh(&mut self) {
        let has_all = self.reports().has_all_of(self.me());
        if self.identity.write_fresh(has_all) {
            self.restart_batch_log();
            self.peers.note_new_batch_log();
        }
    }

    /// Empties the store and continues as a new incarnation of `node`, in a new epoch and without
    /// members. The new incarnation is at least `next`.
    pub(super) fn start_from_scratch(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
        next: u64,
        now: Now,
    ) {
        self.close_batch();
        self.end_side();
        self.absence.stored = StoredFences::default();
        let mut new = node.in_epoch(self.me().epoch);
        while new.epoch == self.me().epoch && !is_planted!(EpochKeptAfterRemoval) {
            new.epoch = self.rng.random();
        }
        keyspace.converter().change_replica_id(new, now.wall_ms.get());
        self.progress.note_given_up();
        self.identity.renew(new, next);
        self.admission.provenance = Provenance::new(self.settings().incarnation);
        self.gate.note_progress(now.mono_ms);
        self.gate.release();
        self.outbound.restart(0);
        self.versions = Versions::default();
        self.recent_merges = RecentMerges::default();
        self.collector.start_from_scratch();
        self.peers.start_from_scratch();
        self.stalls.set_addresses(Vec::new());
        self.view = MembershipView::new(self.identity.entry(), &self.settings().group);
        self.restart_move_step();
        self.detector = FailureDetector::new(self.identity.settings(), self.rng.random());
        self.ticks.put_off_housekeeping(now);
        let replica_state = self.durability().replica_state();
        if let Some(journal) = &mut self.journal {
            journal.start_from_scratch(replica_state);
        }
    }
}
