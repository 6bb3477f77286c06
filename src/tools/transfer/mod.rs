//! What the subcommands share that move keys between servers and files.
//!
//! A value is a sequence of [`Element`](headcount_rdb::Element)s, whether it comes from a file, a
//! scratch server or a reply. [`ValueEncoder`] turns such a sequence into commands.

mod absolute_expiry;
mod atomic_file;
mod digest;
mod replicated_command;
mod stream_commands;
mod value_encoder;
mod value_reader;

pub use absolute_expiry::with_absolute_deadline;
pub use atomic_file::write_atomically;
pub use digest::{KeyDigest, digests, expire_together};
pub use replicated_command::{concerns, copy_database, key_names, run_on, run_replicated};
pub use stream_commands::{reference_command, return_command, stream_commands};
pub use value_encoder::{
    ExpiryCommands, KeyCommand, MEMBERS_MAX, ValueChunk, ValueEncoder, push_arguments,
};
pub use value_reader::{read_command, value_of_reply};

/// Prefix of the keys in which `headcount follow` stores its checkpoints.
pub const CHECKPOINT_PREFIX: &str = "headcount:follow:";

/// Whether a key is a checkpoint of `headcount follow`, which is never copied or compared.
pub fn is_checkpoint(name: &[u8]) -> bool {
    name.starts_with(CHECKPOINT_PREFIX.as_bytes())
}
