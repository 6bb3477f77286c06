//! Tells a deadline that has overtaken its value from the deadline of a removed key
//! (docs/design/expiry.md).
//!
//! The delta of an EXPIRE lacks most of the value, so a node that has missed the earlier writes
//! gets only the deadline. A write that creates the key on that node must keep the deadline. A
//! removed key has a deadline and no value, too, but a write must clear that deadline. The
//! difference is that a removed key has a tombstone for as long as it has its deadline.

use super::Key;
use crate::{Counter, Generation};

impl Generation {
    /// Whether the generation has neither a value nor a tombstone.
    fn is_blank(&self) -> bool {
        !self.counter.has_value()
            && !self.counter.has_tombstones()
            && self.collections.each().all(|(_, members)| members.is_blank())
    }
}

impl Key {
    /// Whether the key has a deadline in the future, but neither a value nor a tombstone.
    pub(super) fn awaits_value(&self, now_ms: u64) -> bool {
        self.present(now_ms).any(|it| it.expires_later(now_ms))
            && self.present(now_ms).all(Generation::is_blank)
    }

    /// Leaves a tombstone if a deletion or garbage collection has left nothing but a deadline.
    pub fn note_removed(&mut self, now_ms: u64) {
        if self.awaits_value(now_ms) {
            let all = self.present_mut(now_ms);
            all.for_each(|it| it.counter.merge(&Counter::with_empty_tombstone()));
        }
    }
}
