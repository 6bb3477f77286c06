//! Writes the deadlines of keys.

use crate::forms::DeadlineWriter;
use crate::key::KeyRef;
use crate::scope::{Keys, Written};

impl Keys<'_> {
    /// EXPIRE, PERSIST: sets or removes the deadline; one that has passed removes the key. Returns
    /// false if the key does not exist, or if its type takes no deadline.
    pub fn set_deadline(&mut self, key: KeyRef<'_>, at_ms: Option<u64>) -> bool {
        let me = self.keyspace.me();
        self.skips_recorder = at_ms.is_none_or(|at_ms| at_ms > self.now_ms);
        let visible = self.change_part(key, Written::Deadline, |entry, write| {
            if !entry.kind(write.now_ms).is_some_and(|kind| kind.rules().takes_deadline) {
                return false;
            }
            if entry.is_of_another() {
                entry.set_deadline_of(DeadlineWriter::Me, write.stamp(), at_ms);
            } else if entry.is_compact() {
                entry.writer = None;
                entry.set_deadline(write.stamp(), at_ms);
            } else {
                let mut whole = entry.take_key(me);
                whole.set_deadline(write, at_ms);
                entry.set_key(whole, me, write.now_ms);
            }
            true
        });
        self.skips_recorder = false;
        visible.unwrap_or(false)
    }
}
