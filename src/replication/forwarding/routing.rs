//! Where a request is executed. Direct and ordinary requests, transactions and the commands of
//! scripts all take this decision.

use crate::class::PrimaryRoute;
use crate::groups::Owner;
use headcount_base::{NodeId, is_planted};

/// All that the target of a request depends on.
#[derive(Clone, Copy, Debug, Default)]
pub struct RoutingFacts {
    /// The owner of the request's slot; `None` if this node may use the keys now.
    pub owner: Option<Owner>,
    /// What this node's role means for the request.
    pub role: PrimaryRoute,
    /// Whether the request needs the counts of the other nodes if it runs here, and no probe has
    /// fetched them since it arrived (D1).
    pub lacks_counts: bool,
    /// Whether the client's forwarding round has requests that a forwarding link takes to this
    /// node, and to its primary.
    pub has_own_part: bool,
    pub has_primary_part: bool,
}

/// What becomes of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// The request runs on this node, and its reply waits for no other.
    Local,
    /// The request runs on this node as the primary.
    AsPrimary,
    /// The request is routed again after a probe, which brings the counts of the other nodes (D1).
    AfterProbe,
    /// The request goes to this node, which is the primary or forwards to it.
    Primary(NodeId),
    /// The request goes to the group with this index in the owners.
    Group(usize),
    /// The request is routed again after the client's forwarding round, which it must not overtake.
    AfterForwarding,
    /// The request is routed again when its slot or the primary's role has been handed over.
    AfterHandover,
    NoQuorum,
    NoReplicas,
}

impl RoutingFacts {
    #[inline]
    pub fn target(self) -> Target {
        match (self.owner, self.role) {
            (Some(Owner::Group(group)), _) => Target::Group(group),
            (Some(Owner::ThisNode), _) => Target::AfterForwarding,
            (Some(Owner::Settling) | None, PrimaryRoute::NoQuorum) => Target::NoQuorum,
            (Some(Owner::Settling), _) | (None, PrimaryRoute::Wait) => Target::AfterHandover,
            (None, PrimaryRoute::NoReplicas) => Target::NoReplicas,
            (None, _) if self.has_own_part => Target::AfterForwarding,
            (None, PrimaryRoute::Forward(node)) => Target::Primary(node),
            (None, _) if self.has_primary_part => Target::AfterForwarding,
            (None, PrimaryRoute::Local) => Target::Local,
            (None, PrimaryRoute::Here) if self.lacks_counts && !is_planted!(CountsNotAwaited) => {
                Target::AfterProbe
            }
            (None, PrimaryRoute::Here) => Target::AsPrimary,
        }
    }
}

impl Target {
    /// Whether this node executes the request now.
    pub fn is_here(self) -> bool {
        matches!(self, Target::Local | Target::AsPrimary)
    }
}
