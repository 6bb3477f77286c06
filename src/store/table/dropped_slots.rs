//! Drops the keys of hash slots that have moved to another node group.

use super::deferred_frees::Garbage;
use super::keyspace::{Keyspace, db_of};
use crate::forms::{DIRTY, Entry};
use crate::key::{KeyRef, is_hidden};
use crate::table::SlotSet;
use headcount_base::hash::hash_name;
use headcount_base::{Name, key_slot};

/// Drops the keys of hash slots, without tombstones.
#[derive(Clone, Copy)]
pub struct SlotDropper<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl SlotDropper<'_> {
    /// Removes all keys of these hash slots, without tombstones. Hidden databases stay, and so do
    /// keys that were written since the last drain.
    pub fn drop_slots(self, slots: &SlotSet) {
        let locks = self.keyspace.locks_in_use().filter(|lock| !is_hidden(db_of(*lock)));
        locks.for_each(|lock| _ = self.drop_from_shard(lock, slots));
    }

    /// Takes a step of [`SlotDropper::drop_slots`], which looks at about `limit` entries from the
    /// shard `cursor` on. Returns the shard to continue with, or `None` after the last one. The
    /// step ends at a shard in which keys remain.
    pub fn drop_some_slots(self, slots: &SlotSet, cursor: u32, limit: usize) -> Option<u32> {
        let mut looked_at = 0;
        let mut locks =
            self.keyspace.locks_in_use().filter(|it| *it >= cursor && !is_hidden(db_of(*it)));
        locks.find(|lock| {
            let is_over = looked_at >= limit;
            looked_at += self.keyspace.shard(*lock).read().len();
            is_over || !self.drop_from_shard(*lock, slots)
        })
    }

    fn drop_from_shard(self, lock: u32, slots: &SlotSet) -> bool {
        let (db, mut shard) = (db_of(lock), self.keyspace.shard(lock).write());
        let meant = shard.iter().filter(|entry| slots.contains(key_slot(&entry.name)));
        let (left, dropped): (Vec<&Entry>, Vec<&Entry>) =
            meant.partition(|entry| entry.flags.has(DIRTY));
        let is_left = !left.is_empty();
        let dropped: Vec<Name> = dropped.into_iter().map(|entry| entry.name.clone()).collect();
        let mut garbage = Vec::with_capacity(dropped.len());
        for name in &dropped {
            let key = KeyRef { db, name, hash: hash_name(name) };
            if let Some(position) = shard.position(key.hash, name) {
                self.keyspace.put_fingerprint(db, &mut shard, position, 0);
                self.keyspace.notify_change(&shard, key, 0);
                garbage.extend(shard.remove(key.hash, name).map(Garbage::Entry));
            }
        }
        // Clients that are blocked on the dropped keys have to wait on the keys' new nodes.
        let waiters = shard.watched.iter().flat_map(|watched| watched.waiters());
        waiters.for_each(|waiter| waiter.look_again());
        drop(shard);
        self.keyspace.deferred_frees.take(garbage);
        !is_left
    }
}
