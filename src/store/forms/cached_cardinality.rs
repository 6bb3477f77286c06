//! The cardinality of a HyperLogLog, beside its registers.

use crate::locks::sync::{AtomicU64, Ordering};

const UNKNOWN: u64 = u64::MAX;

/// The result of PFCOUNT for a HyperLogLog that has overlay cells. Redis caches it in the string,
/// but a replicated string has to be the same on every node.
#[derive(Debug)]
pub(crate) struct CachedCardinality(AtomicU64);

impl Default for CachedCardinality {
    fn default() -> Self {
        CachedCardinality(AtomicU64::new(UNKNOWN))
    }
}

impl CachedCardinality {
    /// Returns the cached cardinality, or computes it by `find` and caches it. A shared lock on the
    /// shard is enough.
    pub(crate) fn get_or_find(&self, find: impl FnOnce() -> Option<u64>) -> Option<u64> {
        let known = self.0.load(Ordering::Relaxed);
        if known != UNKNOWN {
            return Some(known);
        }
        find().inspect(|found| self.0.store(*found, Ordering::Relaxed))
    }
}
