//! Chooses the epoch in which this node writes after a start, and ends its earlier epochs (R1).

use super::Membership;
use crate::batch_logs::BatchLogs;
use crate::caller::Now;
use crate::effects::{Effect, Effects};
use crate::identity::Decision;
use crate::peers::PeerTable;
use crate::wire::{PayloadOrigin, VersionVector, vector};
use headcount_store::Keyspace;

impl Membership {
    /// Writes in the proposed epoch once all members agree, or in a fresh one if that takes too
    /// long. A node that `is_catching_up` keeps no client waiting by that, and is more patient.
    pub(crate) fn settle_epoch(
        &mut self,
        keyspace: &Keyspace,
        (peers, logs): (&PeerTable, &BatchLogs),
        is_catching_up: bool,
        now: Now,
    ) -> Effects {
        let mut effects = Effects::default();
        if !self.identity.is_asking() {
            return effects;
        }
        let (reports, me) = (self.reports(peers, logs), self.identity.replica());
        let is_admitted = peers.values().all(|peer| peer.outgoing_id().is_some());
        let is_agreed = is_admitted && reports.agreed() && reports.has_all_of(me);
        // The members' reports follow the batches that they have kept for this node.
        let is_replaying = peers.values().any(|peer| !peer.has_reported_on_connection());
        if is_admitted && is_replaying && !is_agreed && is_catching_up {
            return effects;
        }
        match self.identity.decide(is_agreed, now) {
            Decision::Pending => return effects,
            Decision::Accepted => keyspace.begin_as(me),
            Decision::Expired => effects = self.write_fresh(peers, logs),
        }
        effects.push(Effect::EpochSettled);
        effects
    }

    /// Gives up the proposed epoch, if there is one, and writes in a fresh one.
    pub(super) fn write_fresh(&mut self, peers: &PeerTable, logs: &BatchLogs) -> Effects {
        let mut effects = Effects::default();
        let has_all = self.reports(peers, logs).has_all_of(self.identity.replica());
        if self.identity.write_fresh(has_all) {
            effects.push(Effect::EpochBegun);
        }
        effects
    }

    /// Closes an epoch of an earlier boot if no member has more of it than this node. Drops an
    /// abandoned epoch once all members have as much of it as this node. If the node `retires`
    /// epochs, it abandons all earlier ones.
    pub(crate) fn review_epochs(&mut self, peers: &PeerTable, logs: &BatchLogs, retires: bool) {
        let earlier = self.identity.earlier_batch_logs();
        if earlier.is_empty() || !self.reports(peers, logs).settled() {
            return;
        }
        for batch_log in earlier {
            if retires {
                self.identity.abandon_epoch(batch_log.epoch);
            }
            let reports = self.reports(peers, logs);
            let held = reports.certain().get(&batch_log).copied().unwrap_or(0);
            let has_all = reports.has_all_of(batch_log);
            let all_have = reports.all_hold(&VersionVector::from([(batch_log, held)]));
            self.identity.review_epoch(batch_log.epoch, has_all, all_have);
        }
    }

    /// Describes the origin of a key in a backup, whose state has all of `holds` and nothing beyond
    /// `may`.
    pub(crate) fn origin_of_backup(
        &mut self,
        holds: VersionVector,
        may: &VersionVector,
        logs: &BatchLogs,
    ) -> PayloadOrigin {
        if logs.journal.is_some() && !logs.logs_all() {
            // If a crash loses writes that the backup has, the node must not continue in the same
            // epoch: restoring the backup would then hide its new counts.
            self.identity.set_open(true);
        }
        // A new node may admit this one before it hears of its removal. If the backup named that
        // node, the node would take itself for a survivor of the data, and refuse the backup.
        let mut met = self.view.incarnations();
        met.retain(|(node, _)| !self.admission.judges_without_keys.contains(node));
        PayloadOrigin { may: vector::beyond(may, &holds), holds, met }
    }

    /// Records that a node without a log has stored a snapshot.
    pub(crate) fn note_snapshot(&mut self) {
        if self.settings().is_alone() {
            // The snapshot has every write of this epoch that a backup may have.
            self.identity.set_open(false);
        }
    }

    /// Lets the next boot continue in the current epoch. Call this at a shutdown, when no client
    /// and no peer is connected any more, and then take a last record group.
    pub fn close_epoch(&mut self, logs: &BatchLogs) {
        if logs.logs_all() && !self.settings().is_alone() && self.view.others().next().is_some() {
            self.identity.close_epoch();
        }
    }
}
