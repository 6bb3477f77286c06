//! The shards that a flush in steps has yet to reach (`access/flushing.rs`).

use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;

/// A set of lock numbers, which tells without a lock whether it is empty.
#[derive(Default)]
pub(crate) struct UnflushedShards {
    locks: Mutex<BTreeSet<u32>>,
    has_any: AtomicBool,
}

impl UnflushedShards {
    #[inline(always)]
    pub(super) fn has_any(&self) -> bool {
        self.has_any.load(SeqCst)
    }

    pub(crate) fn first(&self) -> Option<u32> {
        self.locks.lock().first().copied()
    }

    pub(crate) fn add(&self, more: Vec<u32>) {
        let mut locks = self.locks.lock();
        locks.extend(more);
        self.has_any.store(true, SeqCst);
    }

    pub(crate) fn remove(&self, lock: u32) {
        let mut locks = self.locks.lock();
        locks.remove(&lock);
        self.has_any.store(!locks.is_empty(), SeqCst);
    }
}
