//! Decides when memory has grown so much that the log is synced early.
//!
//! Changes are copied several times on their way to the disk, so a whole second of a bulk load
//! would take more memory than its keys.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// The log is synced early once memory has grown by this part of itself, and by at least
/// [`GROWTH_MIN_BYTES`].
const GROWTH_PARTS: u64 = 32;
const GROWTH_MIN_BYTES: u64 = 4 << 20;
/// The copies of a sync with this many bytes are a considerable part of the growth.
const LARGE_SYNC_BYTES: usize = 1 << 20;

/// The used memory beyond which the log is synced early.
pub(super) struct GrowthLimit(AtomicU64);

impl GrowthLimit {
    pub(super) fn new(used_bytes: u64) -> GrowthLimit {
        GrowthLimit(AtomicU64::new(limit_above(used_bytes)))
    }

    /// Returns whether a sync is due. If it is, the growth is measured from now on.
    #[inline]
    pub(super) fn take_due(&self, used_bytes: u64) -> bool {
        let is_due = used_bytes > self.0.load(Relaxed);
        if is_due {
            self.reset(used_bytes);
        }
        is_due
    }

    /// Measures the growth from now on.
    pub(super) fn reset(&self, used_bytes: u64) {
        self.0.store(limit_above(used_bytes), Relaxed);
    }

    /// Takes back the growth that was due to the copies of a sync, which are freed now. Otherwise
    /// keys would fill that room, and each sync would be several times as large as the one before.
    ///
    /// A small sync changes nothing, so that large replies do not cause one sync after the other.
    pub(super) fn note_synced(&self, synced_bytes: usize, used_bytes: u64) {
        if synced_bytes >= LARGE_SYNC_BYTES {
            self.0.fetch_min(limit_above(used_bytes), Relaxed);
        }
    }
}

fn limit_above(used_bytes: u64) -> u64 {
    used_bytes + GROWTH_MIN_BYTES.max(used_bytes / GROWTH_PARTS)
}

#[cfg(test)]
mod tests {
    use super::*;

    const MB: u64 = 1 << 20;

    #[test]
    fn a_sync_is_due_once_for_each_step_of_growth() {
        let limit = GrowthLimit::new(10 * MB);
        assert!(!limit.take_due(14 * MB));
        assert!(limit.take_due(15 * MB));
        assert!(!limit.take_due(16 * MB));
        limit.reset(320 * MB);
        assert!(!limit.take_due(330 * MB));
        assert!(limit.take_due(331 * MB));
    }

    #[test]
    fn the_copies_of_a_sync_do_not_postpone_the_next_one() {
        let limit = GrowthLimit::new(100 * MB);
        assert!(limit.take_due(105 * MB));
        // The disk thread has made 20 MB of copies, and frees them after the sync.
        assert!(limit.take_due(125 * MB));
        limit.note_synced(5 << 20, 105 * MB);
        assert!(limit.take_due(110 * MB));
    }

    #[test]
    fn large_replies_beside_few_writes_cause_only_one_sync() {
        let limit = GrowthLimit::new(100 * MB);
        assert!(limit.take_due(150 * MB));
        limit.note_synced(100, 100 * MB);
        assert!(!limit.take_due(150 * MB));
    }
}
