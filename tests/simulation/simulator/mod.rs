//! Simulates a cluster in one thread: the replication code as it ships, on a virtual network and in
//! virtual time. The same seed gives the same run.

pub mod allowances;
pub mod clients;
mod connections;
mod delivery;
mod disk;
mod excuses;
mod faults;
pub mod generate;
mod groups;
pub mod keys;
mod network;
mod node;
pub mod oracle;
mod pairs;
pub mod plan;
pub mod profile;
pub mod profiles;
pub mod reading;
mod room;
pub mod runner;
mod shrink;
mod snapshot;
mod survival;
pub mod types;
pub mod verdict;
pub mod world;
