//! The accessors of the features in this folder. Each feature is a small type that borrows the
//! keyspace or a scope, and has its methods in its own files.

use super::archives::Archives;
use super::eviction::Evictor;
use super::flushing::Flusher;
use super::history_writes::Histories;
use super::pop_records::PopRecords;
use super::retries::Retries;
use crate::table::Keyspace;

impl Keyspace {
    /// The commands that clients have retried with ONCE on another node.
    #[inline(always)]
    pub fn retries(&self) -> Retries<'_> {
        Retries { keyspace: self }
    }

    /// The histories of all recorded keys.
    #[inline(always)]
    pub fn histories(&self) -> Histories<'_> {
        Histories { keyspace: self }
    }

    /// The records of blocking pops under `primary-quorum`.
    #[inline(always)]
    pub fn pop_records(&self) -> PopRecords<'_> {
        PopRecords { keyspace: self }
    }

    /// The tombstones that are kept for removed nodes.
    #[inline(always)]
    pub fn archives(&self) -> Archives<'_> {
        Archives { keyspace: self }
    }

    /// Eviction at `maxmemory`.
    #[inline(always)]
    pub fn evictor(&self) -> Evictor<'_> {
        Evictor { keyspace: self }
    }

    /// The flushes that run in steps.
    #[inline(always)]
    pub fn flusher(&self) -> Flusher<'_> {
        Flusher { keyspace: self }
    }
}
