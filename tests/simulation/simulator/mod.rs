//! Simulates a cluster in one thread: the replication code as it ships, on a virtual network and in
//! virtual time. The same seed gives the same run.
//!
//! The `World` has two modes:
//!
//! - Under the oracle, settings are drawn to provoke races: tiny windows and pages, and slow ticks.
//!   Disks are synced when the schedule says so, and fail or fill up. Links carry whole frames,
//!   which may be lost, repeated or swapped. Clocks are unchecked. The oracle knows what each
//!   command had seen.
//! - On `Hardware`, the settings are those that ship. Disks are synced each second, and when the
//!   engine asks. Links are byte streams of a given bandwidth, and clocks are checked against the
//!   peers. Clients that know only their replies judge the run, as do limits for bytes, memory and
//!   lag.
//!
//! A failure shows the shortest schedule that still fails, and what each node knew when. With
//! `HEADCOUNT_SIMULATION_STATES=1` it shows the whole state of each key.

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
