//! The accessors of the features in this folder. Each feature is a small type that borrows the
//! keyspace or a scope, and has its methods in its own files.

use super::age::KeyUsage;
use super::claims::ScopeClaims;
use super::databases::Databases;
use super::digest::Digester;
use super::eviction::Evictor;
use super::external::ExternalWrites;
use super::flushing::Flusher;
use super::history_writes::{Histories, ScopeHistory};
use super::listing::Listing;
use super::pop_records::PopRecords;
use super::restore_receipts::RestoreReceipts;
use super::retries::Retries;
use super::token_pages::ScopeTokens;
use super::unfetched::UnfetchedDecisions;
use super::user_changes::UserChanges;
use super::value_snapshot::Copies;
use crate::scope::Keys;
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

    /// The backups that have been restored here.
    #[inline(always)]
    pub fn restore_receipts(&self) -> RestoreReceipts<'_> {
        RestoreReceipts { keyspace: self }
    }

    /// The decisions with ONCE that new primaries have lacked.
    #[inline(always)]
    pub fn unfetched_decisions(&self) -> UnfetchedDecisions<'_> {
        UnfetchedDecisions { keyspace: self }
    }

    /// The changes of users that hold on all nodes.
    #[inline(always)]
    pub fn user_changes(&self) -> UserChanges<'_> {
        UserChanges { keyspace: self }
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

impl<'k> Keys<'k> {
    /// The tokens of ONCE.
    #[inline(always)]
    pub fn tokens(&mut self) -> ScopeTokens<'_, 'k> {
        ScopeTokens { keys: self }
    }

    /// The histories of recorded keys.
    #[inline(always)]
    pub fn history(&mut self) -> ScopeHistory<'_, 'k> {
        ScopeHistory { keys: self }
    }

    /// The writes of servers outside the cluster.
    #[inline(always)]
    pub fn external(&mut self) -> ExternalWrites<'_, 'k> {
        ExternalWrites { keys: self }
    }

    /// The names and the number of keys.
    #[inline(always)]
    pub fn listing(&self) -> Listing<'_, 'k> {
        Listing { keys: self }
    }

    /// The changes of whole databases.
    #[inline(always)]
    pub fn databases(&mut self) -> Databases<'_, 'k> {
        Databases { keys: self }
    }

    /// Copying, renaming and restoring whole values.
    #[inline(always)]
    pub fn copies(&mut self) -> Copies<'_, 'k> {
        Copies { keys: self }
    }

    /// What this node gives to clients that no other node should give too.
    #[inline(always)]
    pub fn claims(&self) -> ScopeClaims<'_, 'k> {
        ScopeClaims { keys: self }
    }

    /// DEBUG DIGEST and DEBUG DIGEST-VALUE.
    #[inline(always)]
    pub fn digester(&self) -> Digester<'_, 'k> {
        Digester { keys: self }
    }

    /// When and how often keys were used.
    #[inline(always)]
    pub fn usage(&self) -> KeyUsage<'_, 'k> {
        KeyUsage { keys: self }
    }
}
