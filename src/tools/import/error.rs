//! Errors of an import.

use std::io;
use std::path::{Path, PathBuf};

use thiserror::Error;

use crate::remote::{RemoteError, keys};
use headcount_rdb::{Damage, ReadError};

/// Reason why an import failed or was incomplete. The text is shown to the user.
#[derive(Debug, Error)]
pub enum ImportError {
    #[error("{}: {error}", file.display())]
    Open { file: PathBuf, error: io::Error },
    #[error("{}, {damage}", file.display())]
    Damaged { file: PathBuf, damage: Damage },
    #[error(
        "{}, byte {offset}: the RDB file ends here, and more follows that was not imported",
        file.display()
    )]
    Trailing { file: PathBuf, offset: u64 },
    #[error(
        "{} is a directory without the manifest of an append-only file. Name the file to import, such as \
         dump.rdb, or the directory appendonlydir",
        folder.display()
    )]
    Folder { folder: PathBuf },
    #[error("{}: this is not an RDB file", file.display())]
    NotRdb { file: PathBuf },
    #[error("{}, line {line}: this is not a manifest of Redis", file.display())]
    Manifest { file: PathBuf, line: usize },
    #[error(transparent)]
    Remote(#[from] RemoteError),
    #[error("'{key}' and all that follows was refused: {reason}")]
    Stopped { key: String, reason: String },
    #[error(
        "{error}\n{} had been imported before that. With --replace, importing again does no harm.",
        keys(*count)
    )]
    Ended { error: Box<ImportError>, count: u64 },
    #[error("{0}\nNothing was imported. --accept-loss imports as much as possible.")]
    WouldLose(String),
    #[error(
        "The server has data of the file already, such as {0}\nNothing was imported. --replace overwrites that data, and \
         --keep-existing keeps it."
    )]
    WouldOverwrite(String),
    #[error(
        "{} cannot be read twice, which the check before the import needs. Save the data in a file, and import that",
        file.display()
    )]
    Pipe { file: PathBuf },
    #[error("{0}; see above")]
    Refusals(String),
}

impl ImportError {
    pub(super) fn file(file: &Path, error: ReadError<io::Error>) -> ImportError {
        let file = file.to_owned();
        match error {
            ReadError::Damaged(damage) => ImportError::Damaged { file, damage },
            ReadError::Source(error) => ImportError::Open { file, error },
        }
    }

    /// Returns whether the error concerns only the file, so that the server can still be used.
    pub(super) fn is_of_file(&self) -> bool {
        !matches!(self, ImportError::Remote(_) | ImportError::Stopped { .. })
    }
}
