//! The command line, and the subcommands that work on a running server or on its files.
#![warn(unreachable_pub)]

pub mod backup;
pub mod cli;
pub mod compare;
pub mod container;
pub mod data_directory;
pub mod demo;
pub mod dump;
pub mod export;
pub mod follow;
pub mod import;
pub mod leave;
pub mod rebalance;
pub mod remote;
pub mod restore;
pub mod scale;
pub mod status;
mod transfer;
