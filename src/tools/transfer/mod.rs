//! What the subcommands share that move keys between Redis and Headcount.

mod absolute_expiry;
mod digest;
mod replicated_command;
mod stream_commands;

pub use absolute_expiry::with_absolute_deadline;
pub use digest::*;
pub use replicated_command::{concerns, copy_database, key_names, run_replicated};
pub use stream_commands::*;

/// Maximum number of members in a command.
pub const MEMBERS: usize = 1_000;
