//! The accessors of the jobs in this folder. Each job is a small type that borrows the
//! keyspace or a scope, and has its methods in its own files.

use super::cancelling::Canceller;
use super::change_replica_id::Converter;
use super::collect::TombstoneCollector;
use super::contests::Contests;
use super::load::Loader;
use super::restore::Restorer;
use super::saving::Saver;
use super::states::{ScopeStates, States};
use crate::scope::Keys;
use crate::table::Keyspace;

impl Keyspace {
    /// The cancellation of repeated increments.
    #[inline(always)]
    pub(crate) fn canceller(&self) -> Canceller<'_> {
        Canceller { keyspace: self }
    }

    /// Garbage collection of tombstones.
    #[inline(always)]
    pub fn collector(&self) -> TombstoneCollector<'_> {
        TombstoneCollector { keyspace: self }
    }

    /// The loading of states from disk.
    #[inline(always)]
    pub fn loader(&self) -> Loader<'_> {
        Loader { keyspace: self }
    }

    /// The reading of all keys for a snapshot.
    #[inline(always)]
    pub fn saver(&self) -> Saver<'_> {
        Saver { keyspace: self }
    }

    /// The states of keys as peers get them.
    #[inline(always)]
    pub fn states(&self) -> States<'_> {
        States { keyspace: self }
    }

    /// The writes of peers that were concurrent with SET NX or XADD here.
    #[inline(always)]
    pub fn contests(&self) -> Contests<'_> {
        Contests { keyspace: self }
    }

    /// The changes that need all shards at once, such as that of the replica id.
    #[inline(always)]
    pub fn converter(&self) -> Converter<'_> {
        Converter { keyspace: self }
    }
}

impl<'k> Keys<'k> {
    /// The states of keys, including their tombstones.
    #[inline(always)]
    pub fn states(&self) -> ScopeStates<'_, 'k> {
        ScopeStates { keys: self }
    }

    /// The merge of states from a backup.
    #[inline(always)]
    pub fn restorer(&mut self) -> Restorer<'_, 'k> {
        Restorer { keys: self }
    }
}
