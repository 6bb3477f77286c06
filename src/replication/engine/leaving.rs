//! Takes this node out of the cluster without a loss of keys or of a majority (CLUSTER LEAVE).
//!
//! A node that is leaving still serves clients, but announces itself as the worst candidate. So a
//! peer takes over the role of the primary, and that one drops the node from the voters (Q5). At
//! its shutdown the node ends its membership, provided that nothing depends on it any more.
//! Otherwise it stays a member, as after any shutdown.

use super::ReplicationEngine;
use crate::caller::Now;
use crate::roster::RosterEntry;
use crate::wire::vector::{covers, join};
use crate::wire::{Condition, VersionVector};
use headcount_base::NodeId;
use headcount_store::Keyspace;
use thiserror::Error;

/// Why a node must not leave. The text is shown to the user.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
pub enum LeaveRefusal {
    #[error("it is the only node of its cluster")]
    OnlyNode,
    #[error(
        "it is the only node of group '{0}', whose keys would be lost. Add a node to the group, or \
         run `headcount rebalance --drain {0}`"
    )]
    OnlyCopy(String),
    #[error(
        "no node that stays is connected and has all keys of group '{0}'. `headcount status` shows \
         what the others lack"
    )]
    NoSuccessor(String),
    #[error(
        "only {reachable} of the {voters} voters that remain in its group are reachable, which is \
         no majority. Start the others, or remove those that are gone for good"
    )]
    NoMajority { reachable: usize, voters: usize },
}

/// What a node has yet to hand over. The text completes the message "waits for".
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum LeaveWait {
    #[error("slots that are moving")]
    Moves,
    #[error("another node to become the primary")]
    Role,
    #[error("the primary to drop this node from the voters")]
    Vote,
    #[error("a node that stays to confirm this node's data")]
    Data,
}

impl ReplicationEngine {
    /// Begins to leave, unless this node has begun already, and returns what that waits for.
    pub(super) fn begin_leaving(
        &mut self,
        keyspace: &Keyspace,
        now: Now,
    ) -> Result<Option<LeaveWait>, LeaveRefusal> {
        let successors = self.successors()?;
        if self.roles.leaving.is_none() {
            tracing::warn!("This node is leaving: it will end its membership when it shuts down");
            self.drain(keyspace, now);
            self.roles.leaving = Some(self.versions.holds().clone());
            self.review_soon(now);
        }
        self.request_syncs();
        Ok(self.leave_wait(keyspace, &successors, self.settings().survives))
    }

    /// Whether a peer is leaving, and has batches that this node would lose in a crash.
    pub(super) fn awaits_confirmation_to_leave(&self, node: NodeId) -> bool {
        let reports = self.reports();
        let lacks = |batches| !covers(reports.certain(), batches);
        self.roles.roster.others().any(|it| it.node == node && it.is_leaving())
            && reports.of(node).is_some_and(|it| lacks(&it.holds) || lacks(&it.may))
    }

    /// Whether this node is leaving, and a node that stays has confirmed its last write.
    pub(super) fn has_handed_over(&self, keyspace: &Keyspace) -> bool {
        let Ok(mut successors) = self.successors() else { return false };
        let last = self.outbound.batch_log().last();
        successors.retain(|node| {
            self.peers.get(node).is_some_and(|peer| self.lacks_none_upto(*node, peer) >= last)
        });
        self.leave_wait(keyspace, &successors, false).is_none()
    }

    fn keeps_slots(&self) -> bool {
        self.view.slot_map().ranges().any(|it| it.assignment.is_kept_by(&self.settings().group))
    }

    /// Returns the nodes that can take over from this one. Any node can if the group has no slots.
    fn successors(&self) -> Result<Vec<NodeId>, LeaveRefusal> {
        let (group, roster, keeps_slots) =
            (&self.settings().group, &self.roles.roster, self.keeps_slots());
        let peers = || roster.others().filter(|it| !keeps_slots || it.group == *group);
        if self.view.others().next().is_none() {
            return Err(LeaveRefusal::OnlyNode);
        } else if peers().next().is_none() {
            return Err(LeaveRefusal::OnlyCopy(group.clone()));
        }
        let staying = || peers().filter(|it| it.is_online() && !it.is_leaving());
        let absent = peers().filter(|it| !it.is_online() && roster.voters.contains(&it.node));
        let (reachable, absent) = (staying().count(), absent.count());
        if keeps_slots && absent > 0 && reachable <= absent {
            return Err(LeaveRefusal::NoMajority { reachable, voters: reachable + absent });
        }
        let is_fit = |it: &&RosterEntry| !keeps_slots || it.condition() < Some(Condition::Stale);
        let fit: Vec<NodeId> = staying().filter(is_fit).map(|it| it.node).collect();
        if fit.is_empty() { Err(LeaveRefusal::NoSuccessor(group.clone())) } else { Ok(fit) }
    }

    fn leave_wait(
        &self,
        keyspace: &Keyspace,
        successors: &[NodeId],
        needs_disk: bool,
    ) -> Option<LeaveWait> {
        let (me, keeps_slots) = (self.settings().node, self.keeps_slots());
        let foreign = self.moves.division().map(|it| it.kept().others());
        let is_voter = || self.majorities().0.iter().flatten().any(|node| *node == me);
        let has_data =
            |held| successors.iter().any(|node| self.is_held_by(*node, held, needs_disk));
        if self.view.slot_map().is_moving()
            || foreign.is_some_and(|slots| keyspace.digests().has_keys_in(&slots))
        {
            Some(LeaveWait::Moves)
        } else if keeps_slots && self.roles.roster.primary_of(&self.settings().group) == Some(me) {
            Some(LeaveWait::Role)
        } else if keeps_slots && self.needs_quorum() && is_voter() {
            Some(LeaveWait::Vote)
        } else {
            (!self.roles.leaving.as_ref().is_some_and(has_data)).then_some(LeaveWait::Data)
        }
    }

    /// Whether a peer reports to have these batches, and on its disk if it `needs_disk`.
    fn is_held_by(&self, node: NodeId, batches: &VersionVector, needs_disk: bool) -> bool {
        let Some(report) = self.reports().of(node) else { return false };
        let mut held = report.holds.clone();
        if !needs_disk {
            join(&mut held, &report.may);
        }
        covers(&held, batches)
    }

    /// Whether the group of a member would lack a majority of its voters without that member. A
    /// removal cannot change that, because the old voters have to agree to the new ones (Q5).
    pub(super) fn majority_depends_on(&self, node: NodeId) -> bool {
        if !self.needs_quorum() || !self.view.is_member(node) {
            return false;
        }
        let group = self.roles.roster.of_group(self.view.slot_map().group_of(node));
        let rest: Vec<_> = group.filter(|it| it.node != node && it.is_online()).collect();
        if !self.view.is_in_my_group(node) {
            // The voters of another group are not known here, only whether they have a primary.
            return !rest.is_empty() && rest.iter().all(|it| it.lacks_majority());
        }
        let majorities = self.majorities();
        majorities.0.iter().flatten().any(|voter| *voter == node)
            && !majorities.are_met_by(|voter| rest.iter().any(|it| it.node == voter))
    }
}
