//! The subcommands that inspect, change or repair a cluster.

pub mod backups;
mod demo;
pub mod overview;
mod rebalance;
mod recovery;
