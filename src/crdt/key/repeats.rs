//! Cancels commands that a client has retried on another node, in all incarnations of a key.

use super::Key;
use crate::{Cancel, RepeatedCounts, Write};

impl Key {
    /// Cancels the repeated increments of a counter. Returns false if they were cancelled already.
    pub fn cancel_counts(&mut self, now_ms: u64, repeats: &RepeatedCounts<i64>) -> bool {
        let mut has_changed = false;
        for incarnation in self.present_mut(now_ms) {
            if let Some(cancellation) = incarnation.counter.cancellation(repeats) {
                incarnation.counter.merge(&cancellation);
                has_changed = true;
            }
        }
        has_changed
    }

    /// Cancels the repeated increments of a field or score.
    pub fn cancel_counts_of<V: Cancel>(
        &mut self,
        write: &Write,
        name: &[u8],
        repeats: &RepeatedCounts<V::Amount>,
    ) {
        for members in self.present_members::<V>(write) {
            match members.get(name).and_then(|value| value.cancelled(repeats)) {
                Some(value) if value.has_value() => members.correct(name, value, write.tombstones),
                Some(_) => _ = members.remove(name, write.tombstones),
                None => {}
            }
        }
    }
}
