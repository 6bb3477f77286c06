//! The subcommands that inspect, change or back up a cluster.

pub mod backups;
mod demo;
pub mod overview;
mod rebalance;
