//! Errors of reading log and snapshot files.

use super::header::VERSION;
use std::io;
use thiserror::Error;

/// What is wrong at a position in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum DamageKind {
    #[error("this is not a Headcount file")]
    WrongMagic,
    #[error("format version {version}; this version of Headcount reads up to {VERSION}")]
    NewerVersion { version: u16 },
    #[error("the header is damaged")]
    Header,
    #[error("the file was renamed: its header has the number {number}")]
    Misnamed { number: u64 },
    #[error("the file belongs to node {node}, but others in the directory to another node")]
    OtherNode { node: u32 },
    #[error("the data is incomplete")]
    CutShort,
    #[error("the checksum does not match")]
    Checksum,
    #[error(
        "the data is invalid, although its checksum matches. This looks like a bug: please report it"
    )]
    Invalid,
    #[error("there are bytes after the end of the data")]
    Trailing,
    #[error("the file ends before record {number}, which had been synced to disk")]
    EndsBefore { number: u64 },
    #[error("the segment of the log that should follow is missing")]
    NoLog,
    #[error("the file is missing, and with it records {from} to {to}")]
    Missing { from: u64, to: u64 },
}

/// Damage to a file, as opposed to the torn tail that a crash leaves behind.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{file}, byte {offset}: {problem}; {}", self.advice())]
pub struct Damage {
    pub file: String,
    /// Position of the damage, from the beginning of the file.
    pub offset: u64,
    pub problem: DamageKind,
}

#[derive(Debug, Error)]
pub enum ReadError {
    #[error(transparent)]
    Damaged(#[from] Damage),
    #[error("{file} cannot be read: {error}")]
    Io { file: String, error: io::Error },
}

impl Damage {
    pub(super) fn new(file: &str, offset: u64, problem: DamageKind) -> Damage {
        Damage { file: file.to_owned(), offset, problem }
    }

    fn advice(&self) -> &'static str {
        match self.problem {
            DamageKind::NewerVersion { .. } => "start the version of Headcount that wrote it",
            _ => "`headcount check` lists all damage, `headcount repair` recovers what is intact",
        }
    }
}

impl ReadError {
    /// Returns a function that adds the file's name to an I/O error.
    pub(super) fn io(file: &str) -> impl Fn(io::Error) -> ReadError {
        move |error| ReadError::Io { file: file.to_owned(), error }
    }

    pub(super) fn damaged(file: &str, offset: u64, problem: DamageKind) -> ReadError {
        ReadError::Damaged(Damage::new(file, offset, problem))
    }
}
