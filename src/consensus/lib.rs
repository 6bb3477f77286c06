//! The durable side of linearizable keys: the log of a voter, and the order in which the effects of
//! the [`Router`](headcount_paxos::router::Router) take place.
#![warn(unreachable_pub)]

mod effects;
mod store;

pub use effects::{Runtime, run_effects};
pub use store::{VoterLog, VoterLogLimits, check_log, is_voters, repair_log};

/// The log's folder within `dir`.
pub const FOLDER: &str = "linearizable";
