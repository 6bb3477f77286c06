//! Simulates a cluster in one thread: the replication code as it ships, on a virtual network and in
//! virtual time. The same seed gives the same run.

mod access;
pub mod allowances;
pub mod clients;
mod commands;
mod connections;
mod delivery;
mod dialling;
mod disk;
mod excuses;
mod faults;
mod folded;
pub mod generate;
mod groups;
pub mod keys;
pub mod memory;
mod network;
pub mod node;
pub mod oracle;
mod pairs;
pub mod plan;
pub mod profile;
pub mod profiles;
pub mod reading;
mod room;
pub mod runner;
mod server;
mod shipped;
mod shrink;
mod snapshot;
mod survival;
pub mod transcript;
pub mod types;
pub mod verdict;
mod witnesses;
pub mod world;
