//! The current configuration, its changes while the server runs, and the shutdown.

pub(crate) mod config_cell;
pub(crate) mod reconfigure;
pub(crate) mod shutdown;
