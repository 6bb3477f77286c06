//! Takes this node out of the cluster without a loss of keys or of a majority (CLUSTER LEAVE).
//!
//! A node that is leaving still serves clients, but announces itself as the worst candidate. If it
//! is the primary, a peer therefore takes over. The primary then drops the node from the voters
//! (Q5).
//!
//! At its shutdown the node ends its membership, provided that nothing depends on it any more.
//! Otherwise it stays a member, as after any shutdown. A node that is not shut down in time becomes
//! an ordinary member again, so an interrupted `headcount leave` does not cost its group a voter.

use super::Leadership;
use crate::caller::Now;
use crate::facts::Facts;
use crate::roster::RosterEntry;
use crate::wire::vector::{covers, join};
use crate::wire::{Condition, Service, VersionVector};
use headcount_base::{MonoMs, NodeId};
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

/// The state of a CLUSTER LEAVE that is in progress.
pub(super) struct Leaving {
    /// The batches that this node held at the beginning, which a peer has to confirm.
    held: VersionVector,
    /// When the node becomes an ordinary member again, unless its shutdown has begun by then.
    expires_at_ms: MonoMs,
}

impl Leadership {
    /// Whether this node has begun to leave.
    pub(crate) fn is_leaving(&self) -> bool {
        self.leaving.is_some()
    }

    /// Begins CLUSTER LEAVE, or extends it, so that it expires in `for_ms`. To begin it, the caller
    /// must have drained the store just before.
    pub(crate) fn leave_within(&mut self, for_ms: u64, facts: Facts, now: Now) {
        let held = self.leaving.take().map(|it| it.held).unwrap_or_else(|| {
            tracing::warn!("This node is leaving: it will end its membership when it shuts down");
            self.review_soon(now);
            facts.versions().holds().clone()
        });
        self.leaving = Some(Leaving { held, expires_at_ms: now.mono_ms.saturating_add(for_ms) });
    }

    /// Undoes CLUSTER LEAVE once its time has passed without a shutdown.
    pub(super) fn stay_if_overdue(&mut self, now: Now) {
        let is_ending = self.quorum.is_stopping || self.own_service() == Service::Ending;
        if !is_ending && self.leaving.as_ref().is_some_and(|it| now.mono_ms >= it.expires_at_ms) {
            tracing::warn!(
                "This node has begun to leave, but was not shut down in time. It stays a member. \
                 To take it out, run `headcount leave`"
            );
            self.stay(now);
        }
    }

    /// Undoes CLUSTER LEAVE.
    pub fn stay(&mut self, now: Now) {
        self.leaving = None;
        self.review_soon(now);
    }

    /// Whether the member whose cluster port has this address is leaving the cluster.
    pub fn is_leaving_at(&self, address: &str) -> bool {
        self.roster.others().any(|it| it.address == address && it.is_leaving())
    }

    /// Whether a peer is leaving, and has batches that this node would lose in a crash.
    pub(crate) fn awaits_confirmation_to_leave(&self, node: NodeId, facts: Facts) -> bool {
        let reports = facts.reports();
        let lacks = |batches| !covers(reports.certain(), batches);
        self.roster.others().any(|it| it.node == node && it.is_leaving())
            && reports.of(node).is_some_and(|it| lacks(&it.holds) || lacks(&it.may))
    }

    /// Whether this node is leaving, and a node that stays has confirmed its last write.
    pub(crate) fn has_handed_over(&self, keyspace: &Keyspace, facts: Facts) -> bool {
        let Ok(mut successors) = self.successors(facts) else { return false };
        let last = facts.logs.last_batch();
        successors.retain(|node| {
            facts.peers.get(node).is_some_and(|peer| facts.lacks_none_upto(*node, peer) >= last)
        });
        self.leave_wait(keyspace, &successors, false, facts).is_none()
    }

    /// Returns the nodes that can take over from this one: the connected nodes of its group that
    /// have all data and are not leaving. If the group has no slots, nodes of any group qualify,
    /// whatever data they have.
    pub(crate) fn successors(&self, facts: Facts) -> Result<Vec<NodeId>, LeaveRefusal> {
        let (group, roster, keeps_slots) =
            (&facts.settings().group, &self.roster, keeps_slots(facts));
        let peers = || roster.others().filter(|it| !keeps_slots || it.group == *group);
        if facts.view.others().next().is_none() {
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

    /// Returns what this node has yet to hand over before it may leave, or `None` if nothing is
    /// left. One of the `successors` has to confirm this node's data. If `needs_disk` is set, that
    /// successor must have the data on disk.
    pub(crate) fn leave_wait(
        &self,
        keyspace: &Keyspace,
        successors: &[NodeId],
        needs_disk: bool,
        facts: Facts,
    ) -> Option<LeaveWait> {
        let (me, keeps_slots) = (facts.settings().node, keeps_slots(facts));
        let foreign = facts.moves.division().map(|it| it.kept().others());
        let is_voter = || self.majorities(facts).0.iter().flatten().any(|node| *node == me);
        let has_data = |Leaving { held, .. }: &Leaving| {
            successors.iter().any(|node| is_held_by(facts, *node, held, needs_disk))
        };
        if facts.view.slot_map().is_moving()
            || foreign.is_some_and(|slots| keyspace.digests().has_keys_in(&slots))
        {
            Some(LeaveWait::Moves)
        } else if keeps_slots && self.roster.primary_of(&facts.settings().group) == Some(me) {
            Some(LeaveWait::Role)
        } else if keeps_slots && self.needs_quorum() && is_voter() {
            Some(LeaveWait::Vote)
        } else {
            (!self.leaving.as_ref().is_some_and(has_data)).then_some(LeaveWait::Data)
        }
    }
}

fn keeps_slots(facts: Facts) -> bool {
    facts.view.slot_map().ranges().any(|it| it.assignment.is_kept_by(&facts.settings().group))
}

/// Whether a peer's version report covers these `batches`. If `needs_disk` is set, only the batches
/// that the peer holds durably count.
fn is_held_by(facts: Facts, node: NodeId, batches: &VersionVector, needs_disk: bool) -> bool {
    let Some(report) = facts.reports().of(node) else { return false };
    let mut held = report.holds.clone();
    if !needs_disk {
        join(&mut held, &report.may);
    }
    covers(&held, batches)
}
