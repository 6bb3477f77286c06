//! What eviction remembers from one call to the next, above all the best keys to evict.

use headcount_base::Name;
use headcount_config::MaxmemoryPolicy;
use parking_lot::Mutex;
use std::sync::atomic::AtomicU64;

/// A key that may be evicted.
#[derive(Debug)]
pub(crate) struct Candidate {
    pub(crate) db: u16,
    pub(crate) name: Name,
    /// The candidate with the highest rank is evicted first.
    pub(crate) rank: u64,
}

/// What eviction remembers from one call to the next.
#[derive(Debug, Default)]
pub(crate) struct EvictionState {
    pub(crate) pool: Mutex<Pool>,
    /// When eviction last found no candidate, and under which policy, packed into one word; 0 after
    /// a success.
    pub(crate) exhausted_at: AtomicU64,
}

/// The best candidates of all samples so far, as in Redis: the best of one small sample is a poor
/// choice, but the best of many samples is nearly the best of all keys.
#[derive(Debug, Default)]
pub(crate) struct Pool {
    policy: Option<MaxmemoryPolicy>,
    /// Sorted by rank; the best is last.
    candidates: Vec<Candidate>,
}

impl Pool {
    /// The pool size of Redis.
    const SIZE: usize = 16;

    /// Clears the pool if the policy has changed, since ranks of different policies do not compare.
    pub(crate) fn begin(&mut self, policy: MaxmemoryPolicy) {
        if self.policy.replace(policy) != Some(policy) {
            self.candidates.clear();
        }
    }

    pub(crate) fn put(&mut self, seen: Candidate) {
        self.candidates.retain(|known| (known.db, &known.name) != (seen.db, &seen.name));
        let at = self.candidates.partition_point(|known| known.rank <= seen.rank);
        self.candidates.insert(at, seen);
        if self.candidates.len() > Pool::SIZE {
            self.candidates.remove(0);
        }
    }

    pub(crate) fn take_best(&mut self) -> Option<Candidate> {
        self.candidates.pop()
    }
}
