//! Headcount: a Redis-compatible server for counting.
//!
//! The library is the whole server, and `src/main.rs` only starts it. ARCHITECTURE.md describes the
//! layers: a file imports only from lower layers, never from a sibling folder of its own layer.
//! `tests/library/layers.rs` checks that.

#[cfg(feature = "server")]
pub mod acl;
#[cfg(feature = "server")]
pub mod backup;
pub mod base;
#[cfg(feature = "server")]
pub mod cli;
#[cfg(feature = "server")]
pub mod client;
#[cfg(feature = "server")]
pub mod command;
pub mod config;
pub mod consensus;
pub mod crdt;
#[cfg(feature = "server")]
pub mod disk;
#[cfg(feature = "server")]
pub mod http;
#[cfg(feature = "server")]
pub mod import;
pub mod log;
pub mod metrics;
#[cfg(feature = "server")]
pub mod migrate;
#[cfg(feature = "server")]
pub mod net;
#[cfg(feature = "server")]
pub mod node;
pub mod paxos;
#[cfg(feature = "server")]
pub mod peer;
pub mod rdb;
#[cfg(feature = "server")]
pub mod rebalance;
#[cfg(feature = "server")]
pub mod remote;
pub mod replication;
pub mod resp;
#[cfg(feature = "server")]
pub mod scale;
#[cfg(feature = "server")]
pub mod script;
#[cfg(feature = "server")]
pub mod server;
#[cfg(feature = "server")]
pub mod status;
pub mod store;
