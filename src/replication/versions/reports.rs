//! Answers what the members have confirmed, from their latest version reports.

use super::Versions;
use crate::identity::ReplicaIdentity;
use crate::members::MembershipView;
use crate::peers::{ArrivedReport, PeerState, PeerTable, boots_digest};
use crate::tombstones::Confirmations;
use crate::wire::VersionVector;
use crate::wire::message::{MoveProgress, VersionReport};
use crate::wire::vector::{covers, join};
use headcount_base::{MonoMs, NodeId, Replica, UnixMs, is_planted};
use std::collections::BTreeMap;

/// The latest version reports of the other members, together with this node's own state.
#[derive(Clone, Copy)]
pub(crate) struct VersionReports<'a> {
    pub(crate) identity: &'a ReplicaIdentity,
    pub(crate) versions: &'a Versions,
    pub(crate) view: &'a MembershipView,
    pub(crate) peers: &'a PeerTable,
}

impl<'a> VersionReports<'a> {
    /// Iterates over the latest reports of the other members; `None` for a member that has sent
    /// none.
    pub(crate) fn members(&self) -> impl Iterator<Item = Option<&ArrivedReport>> {
        self.others().map(|node| self.peers.get(&node)?.version_report())
    }

    /// Iterates over the latest reports of those other members that have sent one.
    pub(crate) fn arrived(&self) -> impl Iterator<Item = &VersionReport> {
        self.members().flatten().map(|arrived| &arrived.report)
    }

    /// Whether all other members have reported that they hold every batch within a vector.
    pub(crate) fn all_hold(&self, within: &VersionVector) -> bool {
        let holds = |arrived: &ArrivedReport| covers(&arrived.report.holds, within);
        self.members().all(|arrived| arrived.is_some_and(holds))
    }

    /// Whether all members have reported under this node's membership view.
    pub(crate) fn agreed(&self) -> bool {
        let view = self.view.hash();
        self.members().all(|arrived| arrived.is_some_and(|arrived| arrived.report.view == view))
    }

    /// Whether all members agree on the view, and each is connected with the current boot of every
    /// other one. Nothing that an earlier boot had sent can then still be in flight.
    pub(crate) fn settled(&self) -> bool {
        if !self.agreed() {
            return false;
        }
        // Every tick asks this, so lists are compared only if their digests differ. They may
        // differ in nodes that are not members.
        let boot_of = |node| Some((node, self.boot_nonce_of(node)?));
        let all = boots_digest(self.view.members().filter_map(|entry| boot_of(entry.node)));
        self.others().zip(self.members()).all(|(node, arrived)| {
            let expected = all.wrapping_sub(boots_digest(boot_of(node)));
            arrived.is_some_and(|arrived| arrived.met_digest == expected)
                || self.has_met(node, |other| self.boot_nonce_of(other))
        })
    }

    /// Whether all other members have reported at least this progress in the current step of the
    /// move protocol.
    pub(crate) fn have_moved(&self, progress: MoveProgress) -> bool {
        self.all(|arrived| arrived.report.move_progress >= progress)
    }

    /// Whether a member has reported at least this progress in the current step of the move
    /// protocol.
    pub(crate) fn has_moved(&self, node: NodeId, progress: MoveProgress) -> bool {
        let view = self.view.hash();
        self.of(node).is_some_and(|it| it.view == view && it.move_progress >= progress)
    }

    fn others(&self) -> impl Iterator<Item = NodeId> {
        self.view.others().map(|entry| entry.node)
    }

    fn is_me(&self, node: NodeId) -> bool {
        node == self.identity.settings().node
    }

    /// What this node holds and may confirm, because a crash would not undo it.
    pub(crate) fn certain(&self) -> &'a VersionVector {
        self.versions.certain(self.identity.settings().survives)
    }

    /// Whether this node durably has as much of a batch log as any member reports to have.
    pub(crate) fn has_all_of(&self, batch_log: Replica) -> bool {
        self.certain().get(&batch_log).copied().unwrap_or(0) >= self.furthest(batch_log)
    }

    /// Returns the last batch of a replica of which any member may have a part.
    pub(crate) fn furthest(&self, batch_log: Replica) -> u64 {
        let of = |vector: &VersionVector| vector.get(&batch_log).copied().unwrap_or(0);
        let reported = self.arrived().map(|report| of(&report.may).max(of(&report.holds)));
        reported.fold(of(self.versions.may()), u64::max)
    }

    /// Returns the last batch of which any member may have a part, for each replica of which that
    /// is more than this node holds. Other entries may be too low.
    pub(crate) fn upper_bound(&self) -> VersionVector {
        let mut upto = self.versions.may().clone();
        self.members().flatten().for_each(|arrived| join(&mut upto, &arrived.ahead));
        upto
    }

    /// Whether a batch log has ended, because its node is not a member or writes in another epoch.
    /// Only members that have batches of an ended batch log can still forward them.
    pub(crate) fn has_ended(&self, batch_log: Replica) -> bool {
        if self.is_me(batch_log.node_id()) {
            return batch_log != self.identity.replica();
        }
        let writes = self.peers.get(&batch_log.node_id()).and_then(PeerState::replica);
        !self.view.is_member(batch_log.node_id())
            || writes.is_some_and(|replica| replica.epoch != batch_log.epoch)
    }

    /// Whether this node has finished a round that began after `since_ms` with every other member.
    pub(crate) fn has_compared_since(&self, since_ms: MonoMs) -> bool {
        self.others().all(|node| self.has_compared_with(node, since_ms))
    }

    /// Whether this node has finished a round that began after `since_ms` with this member.
    pub(crate) fn has_compared_with(&self, node: NodeId, since_ms: MonoMs) -> bool {
        let compared_ms = self.peers.get(&node).and_then(|peer| peer.sync.compared_ms());
        compared_ms.is_some_and(|began_ms| began_ms > since_ms)
    }

    /// The latest report of a node.
    pub(crate) fn of(&self, node: NodeId) -> Option<&'a VersionReport> {
        Some(&self.peers.get(&node)?.version_report()?.report)
    }

    fn boot_nonce_of(&self, node: NodeId) -> Option<u64> {
        match self.is_me(node) {
            true => Some(self.identity.boot_id().nonce),
            false => self.peers.get(&node).map(|peer| peer.boot_id().nonce),
        }
    }

    /// Whether the member `of` is connected with exactly those boots of the other members that
    /// `boot_nonce_of` names.
    fn has_met(&self, of: NodeId, boot_nonce_of: impl Fn(NodeId) -> Option<u64>) -> bool {
        let Some(report) = self.of(of) else { return false };
        let met: BTreeMap<NodeId, u64> = report.met.iter().copied().collect();
        let mut members = self.view.members().map(|entry| entry.node).filter(|node| *node != of);
        members.all(|node| met.get(&node).copied() == boot_nonce_of(node))
    }

    /// Whether this node has all that each member had sent before its latest version report. Two
    /// kinds of batches may not have come ahead of the report: those that left the member's window,
    /// and those of ended batch logs, which only rounds bring. Either may delete what the report
    /// confirms.
    fn has_heard(&self) -> bool {
        if is_planted!(GapCollects) {
            return true;
        }
        let has_all = |node| {
            let Some(VersionReport { holds, .. }) = self.of(node) else { return false };
            let mut lacked = holds.exceeding(self.versions.holds()).filter(|(_, seq)| *seq > 0);
            lacked.all(|(batch_log, _)| batch_log.node_id() != node && !self.has_ended(batch_log))
        };
        self.others().all(has_all)
    }

    /// Whether the latest reports of all members were made under this node's view and meet a
    /// condition.
    fn all(&self, is_met: impl Fn(&ArrivedReport) -> bool) -> bool {
        let view = self.view.hash();
        let confirms = |arrived: Option<&ArrivedReport>| {
            arrived.is_some_and(|arrived| arrived.report.view == view && is_met(arrived))
        };
        if is_planted!(MajorityCollects) {
            let (yes, no): (Vec<_>, Vec<_>) = self.members().partition(|member| confirms(*member));
            return yes.len() + 1 > no.len();
        }
        self.members().all(confirms)
    }
}

impl Confirmations for VersionReports<'_> {
    fn confirmed(&self, may: &VersionVector, since_ms: MonoMs) -> bool {
        covers(self.certain(), may)
            && self.all(|member| member.at_ms >= since_ms && covers(&member.report.holds, may))
            && self.arrived().all(|report| report.passed_ms != UnixMs::ZERO)
            && self.has_heard()
    }

    fn stable(&self, may: &VersionVector, swept_ms: UnixMs) -> bool {
        self.all(|ArrivedReport { report, .. }| {
            report.fence().is_none() && report.swept_ms >= swept_ms && covers(&report.stable, may)
        }) || is_planted!(DroppedBeforeStable)
    }

    fn passed_ms(&self) -> UnixMs {
        let passed_ms = |node| match self.of(node) {
            Some(it) if self.versions.has_all_from(node, &it.may) => it.passed_ms,
            _ => UnixMs::ZERO,
        };
        self.others().map(passed_ms).min().unwrap_or(UnixMs::NEVER)
    }

    fn reports(&self) -> impl Iterator<Item = Option<&VersionReport>> {
        self.others().map(|node| self.of(node).filter(|report| report.view == self.view.hash()))
    }
}
