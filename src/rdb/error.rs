//! Errors of reading RDB and append-only files.

use super::reader::{REDIS_VERSIONS, VALKEY_VERSIONS};
use super::text::TEXT_BYTES_MAX;
use super::types::Dialect;
use std::fmt;
use thiserror::Error;

/// What is wrong at a position in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum Problem {
    #[error("this is neither an RDB file nor an append-only file of Redis or Valkey")]
    NotRdb,
    #[error(
        "Valkey has compressed this file as a whole; save it again after \
         `CONFIG SET rdbcompression lzf`"
    )]
    CompressedWhole,
    #[error("{0} is not supported; {known} are", known = KnownVersions)]
    Version(Dialect),
    #[error("the file ends in the middle of an entry")]
    CutShort,
    #[error("no type of value and no opcode has the number {0}")]
    Opcode(u8),
    #[error(
        "a module's value in the format of Redis 4.0's release candidates, which only they read"
    )]
    OldModule,
    #[error("a length is malformed")]
    Length,
    #[error("a string has an unknown encoding")]
    Text,
    #[error("a string is longer than {TEXT_BYTES_MAX} bytes")]
    TooLong,
    #[error("a compressed string does not have the length that it should have")]
    Lzf,
    #[error("the score of a member is not a number")]
    Score,
    #[error("the expiration time of a member or field is malformed")]
    MemberDeadline,
    #[error("a {0} is malformed")]
    Packed(&'static str),
    #[error("a {0} ends in the middle of an element")]
    Odd(&'static str),
    #[error("the id of a stream's entry is malformed or unknown")]
    StreamId,
    #[error("the field names of a hash are missing")]
    Template,
    #[error("a part of a list has the unknown type {0}")]
    ListPart(u64),
    #[error("an element of an array has the unknown type {0}")]
    ArrayPart(u64),
    #[error("a part of a module's value has the unknown type {0}")]
    ModulePart(u64),
    #[error("the checksum in the file is {stored:016x}, but that of its bytes is {computed:016x}")]
    Checksum { stored: u64, computed: u64 },
    #[error("a command is malformed")]
    Command,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("byte {offset}: {problem}")]
pub struct Damage {
    /// Position from the beginning of the file. For damage inside a packed or compressed value, the
    /// position where that value begins.
    pub offset: u64,
    pub problem: Problem,
}

/// Reason why reading a file stopped.
#[derive(Debug, Error)]
pub enum ReadError<E> {
    #[error(transparent)]
    Damaged(#[from] Damage),
    #[error(transparent)]
    Source(E),
}

impl fmt::Display for Dialect {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Dialect::Redis(version) => write!(out, "RDB version {version} of Redis"),
            Dialect::Valkey(version) => write!(out, "RDB version {version} of Valkey"),
        }
    }
}

/// Displays the supported versions for error messages.
struct KnownVersions;

impl fmt::Display for KnownVersions {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (redis, valkey) = (REDIS_VERSIONS, VALKEY_VERSIONS);
        write!(out, "versions {} to {} of Redis (up to 8.12)", redis.start(), redis.end())?;
        write!(out, " and {} to {} of Valkey (up to 10.0)", valkey.start(), valkey.end())
    }
}
