//! The decisions of a node that forwards requests (docs/design/forwarding.md). Connections and
//! links carry them out, and the engine has no part in them.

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
