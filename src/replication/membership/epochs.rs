//! Chooses the epoch in which this node writes after a start, and ends its earlier epochs.
//!
//! A node writes as a *replica*: its node id and an *epoch*. Counts of one replica merge by
//! maximum. So a node may reuse an epoch only if no other node has more batches of it (R1). An
//! epoch is *open* while that is in doubt, and *closed* otherwise. An *abandoned* epoch is never
//! reused.

use super::Membership;
use crate::batch_logs::BatchLogs;
use crate::caller::Now;
use crate::effects::{Effect, Effects};
use crate::identity::Decision;
use crate::peers::PeerTable;
use crate::wire::{PayloadOrigin, VersionVector, vector};
use headcount_store::Keyspace;

impl Membership {
    /// Decides whether this node reuses the earlier epoch that it has proposed at its start. It
    /// does so once all members have admitted it, and none has more of that epoch. If that takes
    /// too long, the node takes a fresh epoch.
    ///
    /// A node that `is_catching_up` refuses clients anyway. Once all members have admitted it, it
    /// waits for their reports without a time limit.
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
        // A member's first report arrives only after the backlog of batches that it has kept for
        // this node, which can take long.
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

    /// Reviews each epoch in which an earlier boot of this node has written:
    ///
    /// - If `retires` is set, the epoch is abandoned, so that its counts can be folded.
    /// - An epoch that is not abandoned is closed if no member has more of it than this node.
    /// - An abandoned epoch is dropped from the list once all members have as much of it as this
    ///   node.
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

    /// Describes where the state of a key in a backup comes from. The state includes all batches of
    /// `holds`, and nothing from a batch beyond `may`.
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
        // The backup leaves out members that have refused this node and do not have its keys. Such
        // a member may be new, and may have admitted this node before it heard of this node's
        // removal. If the backup named that member, the member would assume that it has the
        // backup's data already, and refuse to merge the backup.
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
