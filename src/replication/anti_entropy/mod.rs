//! Anti-entropy: a node compares digests with one peer at a time, and pulls the states that differ.
//! That brings it the batches that it has missed, and the state of the cluster when it joins (R4).
//! The module `client` describes a round.

mod answer;
mod client;
mod deferred_roots;
mod peer_sync;
mod recent_merges;
mod round_tombstones;
mod second_round;
mod server;
mod transfer;

pub(crate) use answer::{AnswerContext, FoundStates, PreparedAnswer};
pub(crate) use deferred_roots::DeferredRoots;
pub(crate) use peer_sync::PeerSync;
pub(crate) use recent_merges::RecentMerges;
pub(crate) use second_round::SecondRound;
