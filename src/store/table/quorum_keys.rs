//! The keys that this node serves under `primary-quorum`. On them, a deletion also wins over writes
//! that it has not seen, and pops are recorded.

use headcount_base::Stamp;
use headcount_config::Prefixes;
use parking_lot::RwLock;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

/// What the store needs to know of this node's tenure.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServedTenure {
    /// A stamp above those of all earlier tenures.
    pub first_stamp: Stamp,
    /// Whether an earlier primary may have popped elements without this node knowing.
    pub is_in_doubt: bool,
}

/// The prefixes of these keys, and the tenure in which they are served.
#[derive(Default)]
pub struct QuorumKeys {
    /// Spares other nodes the lock.
    has_any: AtomicBool,
    served: RwLock<Option<(Prefixes, ServedTenure)>>,
}

impl QuorumKeys {
    pub fn serve(&self, prefixes: &Prefixes, tenure: ServedTenure) {
        if self.served.read().as_ref().is_none_or(|it| it.1 != tenure || it.0 != *prefixes) {
            *self.served.write() = Some((prefixes.clone(), tenure));
            self.has_any.store(true, Relaxed);
        }
    }

    pub fn clear(&self) {
        if self.has_any.swap(false, Relaxed) {
            *self.served.write() = None;
        }
    }

    #[inline]
    pub fn contains(&self, name: &[u8]) -> bool {
        self.tenure_of(name).is_some()
    }

    /// This node's tenure, if it serves the key.
    #[inline]
    pub(crate) fn tenure_of(&self, name: &[u8]) -> Option<ServedTenure> {
        if !self.has_any.load(Relaxed) {
            return None;
        }
        self.served.read().as_ref().filter(|it| it.0.matches(name)).map(|it| it.1)
    }
}
