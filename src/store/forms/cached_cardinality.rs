//! The cardinality of a HyperLogLog, beside its registers.

use crate::locks::sync::{AtomicU64, Ordering};

const UNKNOWN: u64 = u64::MAX;

/// What PFCOUNT has found in registers that are replicated. Redis keeps that in the string, which
/// here has to look the same on every node.
#[derive(Debug)]
pub struct CachedCardinality(AtomicU64);

impl Default for CachedCardinality {
    fn default() -> Self {
        CachedCardinality(AtomicU64::new(UNKNOWN))
    }
}

impl CachedCardinality {
    /// The cached cardinality, or else what `find` returns. Any thread that holds the registers
    /// shared may call this.
    pub fn get_or_find(&self, find: impl FnOnce() -> Option<u64>) -> Option<u64> {
        let known = self.0.load(Ordering::Relaxed);
        if known != UNKNOWN {
            return Some(known);
        }
        find().inspect(|found| self.0.store(*found, Ordering::Relaxed))
    }
}
