//! Cancels commands that a client has retried on another node, in all generations of a key.

use super::Key;
use crate::{Cancel, Progress, RepeatedCounts, Write};
use headcount_base::Tag;
use headcount_base::decimal::Decimal;

impl Key {
    /// How far the cells of the key's counter have come.
    pub fn progress(&self, now_ms: u64) -> Progress {
        let has_one_generation = self.present(now_ms).count() == 1;
        let mut progress = Progress { cells: Vec::new(), has_one_generation };
        self.present(now_ms).for_each(|generation| progress.add_counter(&generation.counter));
        progress
    }

    /// [`Counter::cell_sums`](crate::Counter::cell_sums) in all generations.
    pub fn cell_sums(&self, now_ms: u64) -> Vec<(Tag, Decimal)> {
        self.present(now_ms).flat_map(|generation| generation.counter.cell_sums()).collect()
    }

    /// Cancels the repeated increments of a counter. Returns false if they were cancelled already.
    pub fn cancel_counts(&mut self, now_ms: u64, repeats: &RepeatedCounts) -> bool {
        let mut has_changed = false;
        for generation in self.present_mut(now_ms) {
            if let Some(cancellation) = generation.counter.cancellation(repeats) {
                generation.counter.merge(&cancellation);
                has_changed = true;
            }
        }
        has_changed
    }

    /// Cancels the repeated increments of a field or score. Returns false if they were cancelled
    /// already.
    pub fn cancel_counts_of<V: Cancel>(
        &mut self,
        write: &Write,
        name: &[u8],
        repeats: &RepeatedCounts,
    ) -> bool {
        let mut has_changed = false;
        for members in self.present_members::<V>(write) {
            match members.get(name).and_then(|value| value.cancelled(repeats)) {
                Some(value) if value.has_value() => members.correct(name, value, write.tombstones),
                Some(_) => _ = members.remove(name, write.tombstones),
                None => continue,
            }
            has_changed = true;
        }
        has_changed
    }
}
