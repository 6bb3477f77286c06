//! What the subcommands share that move keys between servers and files.
//!
//! A value is a sequence of [`Element`](headcount_rdb::Element)s, whether it comes from a file, a
//! scratch server or a reply. [`ValueEncoder`] turns such a sequence into commands.

mod absolute_expiry;
mod atomic_file;
mod digest;
mod open_order;
mod replicated_command;
mod stream_commands;
mod value_encoder;
mod value_reader;

pub(crate) use absolute_expiry::with_absolute_deadline;
pub(crate) use atomic_file::{is_abandoned, modified_s, remove_files, write_atomically};
pub(crate) use digest::{KeyDigest, digests, expire_together};
pub(crate) use replicated_command::{concerns, copy_database, key_names, run_on, run_replicated};
pub(crate) use stream_commands::{reference_command, return_command, stream_commands};
pub(crate) use value_encoder::{
    ExpiryCommands, KeyCommand, MEMBERS_MAX, ValueChunk, ValueEncoder, push_arguments,
};
pub(crate) use value_reader::{decode_dump, read_command, unreadable_values, value_of_reply};

/// Prefix of the keys in which `headcount follow` stores its checkpoints.
pub(crate) const CHECKPOINT_PREFIX: &str = "headcount:follow:";

/// Whether a key is a checkpoint of `headcount follow`, which is never copied or compared.
pub(crate) fn is_checkpoint(name: &[u8]) -> bool {
    name.starts_with(CHECKPOINT_PREFIX.as_bytes())
}

/// Whether a file can be an RDB file of Headcount. After the header, those of Redis and Valkey have
/// information fields.
pub(crate) fn is_own_rdb(mut file: impl std::io::Read) -> bool {
    const FIELD: u8 = 0xFA;
    let mut head = [0; 10];
    file.read_exact(&mut head).is_ok() && head.starts_with(b"REDIS") && head[9] != FIELD
}
