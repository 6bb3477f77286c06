//! The keys of `primary-quorum`, on which a deletion also wins over writes that it has not seen.

use headcount_config::Prefixes;
use parking_lot::RwLock;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

/// The prefixes of these keys.
#[derive(Default)]
pub struct QuorumKeys {
    /// Spares other nodes the lock.
    has_any: AtomicBool,
    prefixes: RwLock<Option<Prefixes>>,
}

impl QuorumKeys {
    pub fn set(&self, prefixes: Option<&Prefixes>) {
        if self.prefixes.read().as_ref() != prefixes {
            *self.prefixes.write() = prefixes.cloned();
            self.has_any.store(prefixes.is_some(), Relaxed);
        }
    }

    #[inline]
    pub fn contains(&self, name: &[u8]) -> bool {
        self.has_any.load(Relaxed)
            && self.prefixes.read().as_ref().is_some_and(|it| it.matches(name))
    }
}
