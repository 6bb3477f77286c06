//! The keys that this node serves as the primary of its group, which are all but those of
//! `local-prefix`. On them, pops are recorded. With a quorum, a deletion also wins over writes that
//! it has not seen.

use headcount_base::Stamp;
use headcount_config::{KeyLevel, KeyLevels};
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
    /// Whether a majority confirms each reply (`primary-quorum`).
    pub has_quorum: bool,
}

/// The levels of the keys, and the tenure in which this node serves them.
#[derive(Default)]
pub struct QuorumKeys {
    /// These flags spare commands and merges the lock.
    has_any: AtomicBool,
    has_exclusive: AtomicBool,
    served: RwLock<Option<(KeyLevels, ServedTenure)>>,
}

impl QuorumKeys {
    pub fn serve(&self, levels: &KeyLevels, tenure: ServedTenure) {
        if self.served.read().as_ref().is_none_or(|it| it.1 != tenure || it.0 != *levels) {
            *self.served.write() = Some((levels.clone(), tenure));
            self.has_any.store(true, Relaxed);
            self.has_exclusive.store(tenure.has_quorum && levels.has(KeyLevel::Primary), Relaxed);
        }
    }

    pub fn clear(&self) {
        if self.has_any.swap(false, Relaxed) {
            self.has_exclusive.store(false, Relaxed);
            *self.served.write() = None;
        }
    }

    /// Whether no other node may answer a write to the key: it has a `primary-prefix`, and this
    /// node serves it with a quorum.
    #[inline]
    pub(crate) fn is_exclusive(&self, name: &[u8]) -> bool {
        self.has_exclusive.load(Relaxed)
            && self.served.read().as_ref().is_some_and(|it| it.0.of(name) == KeyLevel::Primary)
    }

    /// This node's tenure, if it serves the key.
    #[inline]
    pub fn tenure_of(&self, name: &[u8]) -> Option<ServedTenure> {
        if !self.has_any.load(Relaxed) {
            return None;
        }
        self.served.read().as_ref().filter(|it| it.0.of(name) != KeyLevel::Local).map(|it| it.1)
    }
}
