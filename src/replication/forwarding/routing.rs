//! Where a request is executed. Direct and ordinary requests, transactions and the commands of
//! scripts all take this decision.

use crate::groups::Owner;
use crate::service::PrimaryRoute;
use headcount_base::NodeId;

/// All that the target of a request depends on.
#[derive(Clone, Copy, Debug, Default)]
pub struct RoutingFacts {
    /// The owner of the request's slot; `None` if this node may use the keys now.
    pub owner: Option<Owner>,
    /// This node's role; `None` unless the request needs the primary.
    pub role: Option<PrimaryRoute>,
    /// Whether the client's forwarding round has requests that a forwarding link takes to this
    /// node, and to its primary.
    pub has_own_part: bool,
    pub has_primary_part: bool,
}

/// What becomes of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    Here,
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
            (Some(Owner::Settling) | None, Some(PrimaryRoute::NoQuorum)) => Target::NoQuorum,
            (Some(Owner::Settling), _) | (None, Some(PrimaryRoute::Wait)) => Target::AfterHandover,
            (None, Some(PrimaryRoute::NoReplicas)) => Target::NoReplicas,
            (None, Some(_)) if self.has_own_part => Target::AfterHandover,
            (None, Some(PrimaryRoute::Forward(node))) => Target::Primary(node),
            (None, Some(PrimaryRoute::Here)) if self.has_primary_part => Target::AfterHandover,
            (None, Some(PrimaryRoute::Here) | None) => Target::Here,
        }
    }
}
