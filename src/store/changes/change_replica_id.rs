//! Changes the replica id under which the node writes.

use super::Baseline;
use crate::forms::Entry;
use crate::forms::{DIRTY, GROUPED, PARTLY_DIRTY, State};
use crate::key::KeyRef;
use crate::scope::Notice;
use crate::scope::{Guards, Keys};
use crate::table::{Garbage, Keyspace, db_of};
use headcount_base::{Name, Replica};
use headcount_crdt::Key;
use parking_lot::MutexGuard;

/// A key that changed since the last drain.
#[derive(Clone, Debug)]
pub struct Undrained {
    pub db: u16,
    pub name: Name,
    pub baseline: Baseline,
}

/// Converts the whole keyspace, with all shards locked: to another replica id, or for a log.
#[derive(Clone, Copy)]
pub struct Converter<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl<'k> Converter<'k> {
    /// Drops all data and continues as replica `me`, with the states returned by `keep` as its
    /// first writes. Their databases must be in use.
    ///
    /// All shards stay locked from before `keep` runs until the end, so every write that `keep`
    /// does not see comes later, and belongs to replica `me`.
    pub fn change_replica_id(
        self,
        me: Replica,
        now_ms: u64,
        keep: impl FnOnce(&mut Keys<'_>) -> Vec<(u16, Name, Key)>,
    ) {
        let no_multi_key = self.keyspace.locks.block_multi_key();
        let (mut scope, none_created) = self.hold_all(now_ms);
        for lock in scope.guards.locks().collect::<Vec<_>>() {
            scope.write_sums(lock);
        }
        scope.finish_flush();
        self.keyspace.recording.note_all();
        let kept = keep(&mut scope);
        scope.drop_all();
        self.keyspace.set_me(me);
        for (db, name, state) in &kept {
            scope.issue(KeyRef::new(*db, name), state);
        }
        // The scope is dropped last: it frees the old data after all locks are released.
        drop((none_created, no_multi_key));
    }

    /// Continues as replica `me` with the same data. An entry omits its writer if that is the node
    /// itself, so all entries are converted. No other thread may write meanwhile.
    pub fn rewrite_as(self, me: Replica, now_ms: u64) {
        let before = self.keyspace.me();
        if before == me {
            return;
        }
        let (mut scope, _none_created) = self.hold_all(now_ms);
        self.keyspace.set_me(me);
        for lock in scope.guards.locks().collect::<Vec<_>>() {
            for entry in scope.shard_by_lock(lock).iter_mut() {
                let key = entry.take_key(before);
                entry.set_key(key, me, now_ms);
                if self.keyspace.history.chunks_lists() {
                    entry.state.in_place().into_iter().for_each(State::compact_list);
                }
            }
        }
    }

    /// Starts to track changes and deletions for the log, because CONFIG SET has switched
    /// persistence on. A snapshot has to save the data that exists already.
    pub fn keep_from_now(self, now_ms: u64) {
        if self.keyspace.history.tracks_changes() {
            return;
        }
        let _all_locked = self.hold_all(now_ms);
        self.keyspace.history.start_logging();
    }

    /// Locks all shards exclusively, and blocks the creation of databases. If a database was
    /// created between the two, starts over to include its shards.
    ///
    /// No script may run meanwhile, because it locks shards in any order and could deadlock with
    /// this.
    fn hold_all(self, now_ms: u64) -> (Keys<'k>, MutexGuard<'k, ()>) {
        loop {
            let mut scope = Keys::new(self.keyspace, Guards::none(), None, now_ms);
            scope.lock_shards(self.keyspace.locks_in_use());
            let none_created = self.keyspace.locks.block_new_databases();
            if self.keyspace.locks_in_use().eq(scope.guards.locks()) {
                return (scope, none_created);
            }
        }
    }
}

impl Keys<'_> {
    /// Takes the list of keys that changed since the last drain. The scope must hold all shards.
    pub fn take_undrained(&mut self) -> Vec<Undrained> {
        let mut undrained = Vec::new();
        for lock in self.guards.locks().collect::<Vec<_>>() {
            self.shard_by_lock(lock).drain_dirty(|shard, dirty| {
                let position = shard.dirty_position(dirty.hash);
                let Some(entry) = position.and_then(|position| shard.at_mut(position)) else {
                    return;
                };
                entry.flags.lower(DIRTY | GROUPED | PARTLY_DIRTY);
                let (db, name) = (db_of(lock), entry.name.clone());
                let mut baseline = Baseline { own: dirty.baseline, since: dirty.since };
                entry.note_baselines(&mut baseline.own);
                undrained.push(Undrained { db, name, baseline });
            });
        }
        undrained
    }

    /// The databases and names of all keys, including those that have only tombstones. The scope
    /// must hold all shards.
    pub fn all_names(&self) -> Vec<(u16, Name)> {
        let mut names = Vec::new();
        for lock in self.guards.locks().collect::<Vec<_>>() {
            self.with_shard(lock, |shard| {
                names.extend(shard.iter().map(|entry| (db_of(lock), entry.name.clone())));
            });
        }
        names
    }

    fn drop_all(&mut self) {
        for lock in self.guards.locks().collect::<Vec<_>>() {
            let shard = self.shard_by_lock(lock).take_all();
            self.trash.push(Garbage::Shard(Box::new(shard)));
        }
        self.keyspace.all_databases().for_each(|(_, database)| database.digests.clear());
        self.keyspace.gc.clear_noted_keys();
        self.keyspace.grouped.lock().clear();
        self.keyspace.tokens().forget();
    }

    /// Inserts a state as a write that this node has to report to its peers.
    fn issue(&mut self, key: KeyRef<'_>, state: &Key) {
        let (keyspace, now_ms) = (self.keyspace, self.now_ms);
        keyspace.observe(state.max_stamp());
        let mut state = state.clone();
        state.mark_all_unsent(keyspace.tombstones());
        let mut entry = Entry::new(key.name, State::whole(Key::default()));
        entry.set_key(state, keyspace.me(), now_ms);
        self.insert(key, entry, Notice::ALL);
    }
}
