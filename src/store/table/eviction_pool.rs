//! What eviction remembers from one call to the next, above all the best keys to evict.

use headcount_base::Name;
use headcount_config::MaxmemoryPolicy;
use parking_lot::{Mutex, MutexGuard};
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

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
    pool: Mutex<Pool>,
    /// When eviction last found no candidate, and under which policy, packed into one word; 0 after
    /// a success.
    exhausted_at: AtomicU64,
}

impl EvictionState {
    /// Locks the pool. It is cleared if the policy has changed, since ranks of different policies
    /// do not compare.
    pub(crate) fn pool(&self, policy: MaxmemoryPolicy) -> MutexGuard<'_, Pool> {
        let mut pool = self.pool.lock();
        if pool.policy.replace(policy) != Some(policy) {
            pool.candidates.clear();
        }
        pool
    }

    /// Records that no key could be evicted.
    pub(crate) fn note_failure(&self, policy: MaxmemoryPolicy, now_ms: u64) {
        self.exhausted_at.store(moment(policy, now_ms), Relaxed);
    }

    pub(crate) fn note_success(&self) {
        self.exhausted_at.store(0, Relaxed);
    }

    /// Whether the last attempt has failed under this policy.
    pub(crate) fn has_failed(&self, policy: MaxmemoryPolicy) -> bool {
        let exhausted_at = self.exhausted_at.load(Relaxed);
        exhausted_at != 0 && moment(policy, exhausted_at >> 4) == exhausted_at
    }

    /// Whether the last attempt has failed under this policy, and in this millisecond.
    pub(crate) fn has_failed_at(&self, policy: MaxmemoryPolicy, now_ms: u64) -> bool {
        self.exhausted_at.load(Relaxed) == moment(policy, now_ms)
    }
}

/// Packs a time in milliseconds and a policy into one word.
fn moment(policy: MaxmemoryPolicy, now_ms: u64) -> u64 {
    now_ms << 4 | policy as u64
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
