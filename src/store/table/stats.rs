//! Statistics of the store.

use std::sync::atomic::{AtomicU64, Ordering};

/// Counts of the keys and members that expiry and eviction have removed.
#[derive(Debug, Default)]
pub(crate) struct RemovalCounts {
    pub(crate) expired_keys: AtomicU64,
    pub(crate) expired_members: AtomicU64,
    pub(crate) evicted_keys: AtomicU64,
}

impl RemovalCounts {
    pub(crate) fn add(counter: &AtomicU64, by: usize) {
        if by > 0 {
            counter.fetch_add(by as u64, Ordering::Relaxed);
        }
    }

    pub(crate) fn reset(&self) {
        for counter in [&self.expired_keys, &self.expired_members, &self.evicted_keys] {
            counter.store(0, Ordering::Relaxed);
        }
    }
}

/// Statistics of the keyspace for INFO.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyspaceStats {
    /// The databases that hold keys.
    pub databases: Vec<DatabaseStats>,
    pub expired_keys: u64,
    pub expired_members: u64,
    pub evicted_keys: u64,
}

/// Statistics of one database for INFO keyspace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DatabaseStats {
    pub db: u16,
    pub keys: usize,
    pub with_deadline: usize,
    /// Average over a sample of the keys with a deadline.
    pub average_ttl_ms: u64,
}
