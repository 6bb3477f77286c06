//! The current configuration, its changes while the server runs, and the shutdown.

pub mod config_cell;
pub mod reconfigure;
pub mod shutdown;
