//! The subcommands that move data or inspect a server.

mod backups;
mod migrate;
mod rdb;
mod status;
