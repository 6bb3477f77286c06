//! Remembers when a batch log reached some of its batch numbers, in bounded memory.

use headcount_base::MonoMs;
use std::collections::VecDeque;

/// Beyond this many entries, every second one is dropped. So old ones are further apart.
const ENTRIES_MAX: usize = 128;

/// Rising batch numbers, each with a time.
#[derive(Clone, Debug, Default)]
pub(crate) struct Timeline(VecDeque<(u64, MonoMs)>);

impl Timeline {
    /// Adds an entry, which replaces an earlier one with the same number.
    pub(crate) fn push(&mut self, seq: u64, at_ms: MonoMs) {
        if self.0.back().is_some_and(|(last, _)| *last >= seq) {
            self.0.pop_back();
        } else if self.0.len() == ENTRIES_MAX {
            self.0 = self.0.iter().copied().step_by(2).collect();
        }
        self.0.push_back((seq, at_ms));
    }

    pub(crate) fn last(&self) -> Option<(u64, MonoMs)> {
        self.0.back().copied()
    }

    /// The time of the last entry up to a number.
    pub(crate) fn upto(&self, seq: u64) -> Option<MonoMs> {
        self.0.get(self.count_upto(seq).checked_sub(1)?).map(|(_, at_ms)| *at_ms)
    }

    /// The time of the first entry after a number.
    pub(crate) fn after(&self, seq: u64) -> Option<MonoMs> {
        self.0.get(self.count_upto(seq)).map(|(_, at_ms)| *at_ms)
    }

    /// Drops the entries that only lower numbers than `seq` need.
    pub(crate) fn drop_before(&mut self, seq: u64) {
        self.0.drain(..self.count_upto(seq).saturating_sub(1));
    }

    fn count_upto(&self, seq: u64) -> usize {
        self.0.partition_point(|(known, _)| *known <= seq)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_first_and_the_latest_times_stay_exact() {
        let mut timeline = Timeline::default();
        (1..=10_000).for_each(|seq| timeline.push(seq, MonoMs::new(10 * seq)));
        assert!(timeline.0.len() <= ENTRIES_MAX);
        assert_eq!(
            [0, 1, 9_999].map(|seq| timeline.upto(seq).map(MonoMs::get)),
            [None, Some(10), Some(99_990)]
        );
        timeline.drop_before(9_999);
        assert_eq!((timeline.0.len(), timeline.after(9_999).map(MonoMs::get)), (2, Some(100_000)));
    }
}
