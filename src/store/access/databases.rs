//! Changes of whole databases: FLUSHDB, SWAPDB.

use super::value_snapshot::ValueSnapshot;
use crate::key::KeyRef;
use crate::scope::{Keys, Notice};
use crate::table::{db_of, lock_number};
use headcount_base::Name;

/// Changes whole databases, whose shards the scope holds exclusively.
pub struct Databases<'a, 'k> {
    pub(super) keys: &'a mut Keys<'k>,
}

impl Databases<'_, '_> {
    /// FLUSHDB: deletes all keys of a database, whose shards the scope holds exclusively. The
    /// removed data is freed after the locks are released.
    pub fn flush(&mut self, db: u16) {
        let needs_no_tombstones = self.keys.needs_no_tombstones();
        for lock in self.locks_held(db) {
            self.keys.history().write_sums(lock);
            match needs_no_tombstones {
                true => self.keys.flush_shard(lock),
                false => _ = self.delete_shard(db, lock, |_| true),
            }
        }
    }

    /// Deletes the visible keys of a shard one by one, because peers and the log need the tombstone
    /// of each. `is_meant` selects them by their hashes. Returns how many were visible.
    pub(super) fn delete_shard(
        &mut self,
        db: u16,
        lock: u32,
        is_meant: impl Fn(u64) -> bool,
    ) -> usize {
        let names: Vec<Name> =
            self.keys.shard_by_lock(lock).iter_visible().map(|entry| entry.name.clone()).collect();
        let keys = names.iter().map(|name| KeyRef::new(db, name));
        keys.filter(|key| is_meant(key.hash)).for_each(|key| self.delete_unexpired(key));
        names.len()
    }

    pub(super) fn delete_unexpired(&mut self, key: KeyRef<'_>) {
        // An expired key may not be reclaimed yet. It has to expire, not be deleted.
        self.keys.purge_expired(key);
        if self.keys.exists(key) == Ok(true) {
            self.keys.delete(key);
        }
    }

    /// SWAPDB: exchanges the contents of two databases, key by key if peers or a log have to learn
    /// of it.
    pub fn swap(&mut self, a: u16, b: u16) {
        if a == b {
            return;
        }
        self.finish_flush();
        for lock in [self.locks_held(a), self.locks_held(b)].concat() {
            self.keys.history().write_sums(lock);
        }
        if !self.keys.keyspace.history.tracks_changes() {
            self.keys.keyspace.recording.note_all();
            let sweep = &self.keys.keyspace.sweep;
            for (lock_a, lock_b) in self.locks_held(a).into_iter().zip(self.locks_held(b)) {
                self.purge_watched([lock_a, lock_b]);
                let from_a = self.keys.shard_by_lock(lock_a).take_all();
                let from_b = self.keys.shard_by_lock(lock_b).take_all();
                self.keys.shard_by_lock(lock_a).put_all(from_b, sweep);
                self.keys.shard_by_lock(lock_b).put_all(from_a, sweep);
            }
            return;
        }
        // The keys are moved, not created, so they cause no `new` events.
        let notice = Notice::REPLACEMENT;
        let (names_a, names_b) = (self.keys.listing().names(a), self.keys.listing().names(b));
        if self.keys.needs_no_tombstones() {
            let from_a = names_a.iter().map(|name| KeyRef::new(a, name));
            let from_a: Vec<_> = from_a.map(|key| (key, self.keys.take_deleted(key))).collect();
            for name in &names_b {
                self.keys.relocate(KeyRef::new(b, name), KeyRef::new(a, name), notice);
            }
            for (key, entry) in from_a {
                self.keys.notify_watchers(key);
                if let Some(entry) = entry {
                    self.keys.settle(KeyRef::new(b, key.name), entry, notice);
                }
            }
            return;
        }
        let from_a: Vec<_> = names_a.iter().filter_map(|n| self.take(KeyRef::new(a, n))).collect();
        for name in &names_b {
            self.keys.copies().rename_with(KeyRef::new(b, name), KeyRef::new(a, name), notice);
        }
        for (name, value_snapshot) in names_a.iter().zip(&from_a) {
            self.keys.copies().put(KeyRef::new(b, name), value_snapshot, notice);
        }
    }

    /// Purges expired data of the keys that are watched in either shard: their watchers must not be
    /// notified of a key that has expired.
    fn purge_watched(&mut self, locks: [u32; 2]) {
        let hashes: Vec<u64> = locks
            .iter()
            .flat_map(|lock| self.keys.shard_by_lock(*lock).watched_hashes().collect::<Vec<_>>())
            .collect();
        for lock in locks {
            for hash in &hashes {
                let shard = self.keys.shard_by_lock(lock);
                let names: Vec<_> =
                    shard.iter_hash(*hash).map(|entry| entry.name.clone()).collect();
                names
                    .iter()
                    .for_each(|name| self.keys.purge_expired(KeyRef::new(db_of(lock), name)));
            }
        }
    }

    fn take(&mut self, key: KeyRef<'_>) -> Option<ValueSnapshot> {
        let value_snapshot = self.keys.copies().value_snapshot(key);
        self.keys.delete(key);
        value_snapshot
    }

    /// The lock numbers of a database that this scope holds.
    pub(super) fn locks_held(&self, db: u16) -> Vec<u32> {
        let (first, end) = (lock_number(db, 0), lock_number(db + 1, 0));
        self.keys.guards.locks().filter(|lock| (first..end).contains(lock)).collect()
    }
}
