//! A copy of a small hidden set, which can be read without locking its key.

use crate::forms::Entry;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::{Acquire, Release};

#[derive(Default)]
pub(crate) struct SetCopy {
    members: Mutex<Arc<[Vec<u8>]>>,
    version: AtomicU64,
}

impl SetCopy {
    /// Follows a change of the set, by this node or by a merge.
    pub(super) fn follow(&self, set: &Entry, now_ms: u64) {
        let all = set.members::<()>(now_ms).ok().flatten();
        self.replace(all.iter().flat_map(|all| all.iter()).map(<[u8]>::to_vec).collect());
    }

    pub(super) fn replace(&self, members: Arc<[Vec<u8>]>) {
        *self.members.lock() = members;
        self.version.fetch_add(1, Release);
    }

    /// A number that rises after each change.
    #[inline]
    pub(crate) fn version(&self) -> u64 {
        self.version.load(Acquire)
    }

    pub(crate) fn members(&self) -> Arc<[Vec<u8>]> {
        self.members.lock().clone()
    }
}
