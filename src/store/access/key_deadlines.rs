//! Writes the deadlines of keys.

use crate::forms::{DeadlineWriter, Entry};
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

    /// Leaves the deadline of an EXPIRE that has found no key, for a write of another node that is
    /// still on its way. Users see no change. All members must know such offers.
    pub fn offer_deadline(&mut self, key: KeyRef<'_>, at_ms: u64) {
        if !self.keyspace.has_peers() || at_ms <= self.now_ms {
            return;
        }
        let was_quiet = std::mem::replace(&mut self.is_quiet, true);
        if self.shard_mut(key).find(key.hash, key.name).is_none() {
            self.insert(key, Entry::empty(key.name));
        }
        self.change_part(key, Written::Deadline, |entry, write| {
            entry.edit_key(write.replica(), write, |whole| whole.offer_deadline(write, at_ms));
        });
        self.is_quiet = was_quiet;
    }
}
