//! The decisions of a node that forwards requests. Connections and links (`server/link`) carry them
//! out, and the engine has no part in them.
//!
//! The target for another group is its best online node in the origin's region, or else the group's
//! primary, or else the next node in the roster. All requests for the group go to that one node. If
//! the origin split them, a transaction could write a local key on the primary, and the client's
//! next request would miss that write on the near node.
//!
//! A near node replaces a far target as soon as it serves, and may lack a client's last writes
//! then. So the client's connection first sends WAIT on its former channel, for at most a second.
//! Without the confirmations it stays there for ten seconds, and then asks again.
//!
//! A target that no longer has a slot forwards the request itself. During a hand-over, the new
//! group executes all that other nodes forward. The old group does so until it knows that all
//! members have heard of the step. So nodes with different slot maps do not send a request back and
//! forth. If the origin is in the new group, the request returns to the origin and not to the
//! primary, so that the client's next request sees its effect.

mod pops;
mod retries;
mod routing;

pub use crate::class::Class;
pub use pops::{Verdict, VerdictQueue};
pub use retries::{
    ChannelEnd, HOPS_MAX, Retries, RetryStep, SearchStep, TargetSearch, TargetState, Unanswered,
    Waiting, pause_before_hop_ms,
};
pub use routing::{RoutingFacts, Target};

#[cfg(test)]
mod tests;
