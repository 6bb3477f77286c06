//! Tracks which batches have something for other groups. Most have not.

use std::collections::VecDeque;

/// The numbers of the *shared* batches: those that are not empty for nodes of other groups.
#[derive(Debug, Default)]
pub(super) struct SharedBatches {
    /// The shared batches in the window, in rising order.
    kept: VecDeque<u64>,
    /// The last batch before the window that was shared, or of which that is not known.
    dropped: u64,
}

impl SharedBatches {
    /// Continues after batch `last` of an earlier boot.
    pub(super) fn after_batch(last: u64) -> SharedBatches {
        SharedBatches { kept: VecDeque::new(), dropped: last }
    }

    pub(super) fn push(&mut self, seq: u64) {
        self.kept.push_back(seq);
    }

    /// Records that the oldest batch has left the window.
    pub(super) fn note_dropped(&mut self, seq: u64) {
        if self.kept.front() == Some(&seq) {
            self.kept.pop_front();
            self.dropped = seq;
        }
    }

    pub(super) fn shrink_to(&mut self, capacity: usize) {
        self.kept.shrink_to(capacity);
    }

    /// The last batch that may be shared; 0 for none.
    pub(super) fn last(&self) -> u64 {
        self.kept.back().copied().unwrap_or(self.dropped)
    }

    /// The first batch after `seq` that may be shared.
    pub(super) fn first_after(&self, seq: u64) -> Option<u64> {
        if seq < self.dropped {
            return Some(seq + 1);
        }
        self.kept.get(self.kept.partition_point(|shared| *shared <= seq)).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn batches_before_a_dropped_shared_one_may_all_be_shared() {
        let mut shared = SharedBatches::after_batch(2);
        [5, 8].into_iter().for_each(|seq| shared.push(seq));
        let firsts = |shared: &SharedBatches| [0, 2, 4, 5, 8].map(|seq| shared.first_after(seq));
        assert_eq!(firsts(&shared), [Some(1), Some(5), Some(5), Some(8), None]);
        (3..=6).for_each(|seq| shared.note_dropped(seq));
        assert_eq!(firsts(&shared), [Some(1), Some(3), Some(5), Some(8), None]);
        (7..=9).for_each(|seq| shared.note_dropped(seq));
        assert_eq!((shared.last(), shared.first_after(8)), (8, None));
    }
}
