//! Errors of a dump or a restore.

use std::io;

use thiserror::Error;

use super::section::Gap;
use crate::remote::{RemoteError, keys};
use headcount_log::ArchiveError;

/// Reason why a dump or restore failed or was incomplete. The text is shown to the user.
#[derive(Debug, Error)]
pub enum BackupError {
    /// The backup would be written to a terminal.
    #[error("A backup is not text, so write it to a file: headcount dump > FILE")]
    OutputIsTerminal,
    /// No file is named, and standard input is a terminal.
    #[error("restore needs a backup to read: headcount restore FILE, or headcount restore < FILE")]
    NoBackup,
    #[error("Cannot read {name}: {error}")]
    Open { name: String, error: io::Error },
    #[error("{0} is not a backup of `headcount dump`. `headcount import` reads the files of Redis")]
    NotBackup(String),
    #[error("{name} is not a complete backup: {error}")]
    Damaged { name: String, error: ArchiveError },
    /// A block is intact according to its checksum, but its content cannot be decoded.
    #[error(
        "{name}: the block that ends at byte {offset} is invalid, although its checksum matches. This looks like a bug: \
         please report it"
    )]
    InvalidBlock { name: String, offset: u64 },
    #[error("There is no group '{group}'. The groups are {known}")]
    NoGroup { group: String, known: String },
    #[error("Group '{0}' has no slots, so none of the keys belongs to it")]
    NoSlots(String),
    #[error(transparent)]
    Remote(#[from] RemoteError),
    #[error("The backup cannot be written: {0}")]
    Write(io::Error),
    #[error("{0} is too large for a backup")]
    TooLarge(String),
    /// The backup has everything else.
    #[error("{0}")]
    Incomplete(Gap),
    /// `headcount check` has found an incomplete backup, and says what else it has.
    #[error("{description}{gap}")]
    Described { description: String, gap: Gap },
    /// The server refused a key for a reason that applies to all further keys as well.
    #[error("{key} was refused, and nothing after it was restored: {reason}")]
    Stopped { key: String, reason: String },
    /// A restore ended early, after `count` keys.
    #[error(
        "{error}\n{} had been restored before that. Restoring again does no harm.",
        keys(*count)
    )]
    Interrupted { error: Box<BackupError>, count: u64 },
    #[error(
        "Nothing was restored: `headcount restore --new` has run here since this backup was written, so a merge might \
         count it twice. Only --new can restore this backup"
    )]
    Overwritten,
    #[error("Nothing was restored, because the backup has no keys")]
    Empty,
    #[error(
        "Nothing was restored in group '{group}', because the backup has none of its keys. {origin}"
    )]
    OtherGroup { group: String, origin: String },
    #[error(
        "No key has come back, and the data of group '{group}' is still lost. The backup is not one of that group from \
         before the loss. {origin}"
    )]
    StillLost { group: String, origin: String },
    /// The restore ran to its end, but the server refused `count` keys.
    #[error("{} not restored; see above", keys(*count))]
    KeysRefused { count: u64 },
}
