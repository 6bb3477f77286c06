//! The consensus protocol for linearizable keys: each key is a register that is replicated by
//! single-decree Paxos without a log, as in CASPaxos. A ballot is promised for a whole range of key
//! slots, so one proposer serves many keys.
//!
//! The module is pure: messages, the time and random seeds come in as arguments, and instructions
//! to the driver go out as data. docs/design/paxos.md states the numbered rules that comments cite.
//!
//! | rule | files |
//! |---|---|
//! | 1, identity | `ballot.rs`, `shared.rs` |
//! | 2, durable state | `acceptor.rs`, `outbox.rs` |
//! | 3 to 5, prepare, read and accept | `acceptor.rs` |
//! | 6 and 7, proposing and lost ballots | `proposer/recovery.rs`, `proposer/proposal_chain.rs` |
//! | 8, reads | `proposer/reading.rs` |
//! | 9, leases | `lease.rs` |
//! | 10, tombstones | `collection.rs`, `proposer/tombstones.rs` |
//! | 11, tokens | `tokens.rs` |
//! | 12, changes of voters | `change.rs`, `handover.rs`, `voters.rs` |
//! | 13, backups | `backup.rs`, `router/listing.rs` |
#![warn(unreachable_pub)]

mod acceptor;
mod apply;
pub mod backup;
mod ballot;
pub mod bounded;
pub mod change;
pub mod collection;
pub mod comparison;
pub mod configuration;
mod engine;
pub mod envelope;
mod handover;
mod lease;
mod limit;
pub mod message;
pub mod operation;
mod outbox;
mod proposer;
mod range;
pub mod register;
pub mod router;
mod rules;
pub mod settings;
mod shared;
pub mod throttle;
mod times;
pub mod tokens;
mod voters;
pub mod wire;
mod within;

pub use ballot::{Ballot, NodeId, ProcessId, Version};
pub use engine::Engine;
pub use lease::LEASE_MAX_MS;
pub use outbox::RecordBatch;
pub use range::{RANGES, Range};
pub use shared::{EngineCounts, OperationId, Outcome};
pub use times::Times;
