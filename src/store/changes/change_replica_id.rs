//! Changes the replica id under which the node writes.

use super::Baseline;
use crate::forms::{DIRTY, Entry, GROUPED, PARTLY_DIRTY, State};
use crate::key::KeyRef;
use crate::scope::{Guards, Keys, Notice};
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

impl Undrained {
    /// Takes the list of keys that changed since the last drain. The scope must hold all shards.
    pub fn take_all(keys: &mut Keys<'_>) -> Vec<Undrained> {
        let mut undrained = Vec::new();
        for lock in keys.guards.locks().collect::<Vec<_>>() {
            keys.shard_by_lock(lock).drain_dirty(|shard, dirty| {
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
            scope.history().write_sums(lock);
        }
        scope.databases().finish_flush();
        self.keyspace.recording.note_all();
        let kept = keep(&mut scope);
        drop_all(&mut scope);
        self.keyspace.set_me(me);
        for (db, name, state) in &kept {
            issue(&mut scope, KeyRef::new(*db, name), state);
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
    pub(super) fn hold_all(self, now_ms: u64) -> (Keys<'k>, MutexGuard<'k, ()>) {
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

fn drop_all(keys: &mut Keys<'_>) {
    for lock in keys.guards.locks().collect::<Vec<_>>() {
        let shard = keys.shard_by_lock(lock).take_all();
        keys.trash.push(Garbage::Shard(Box::new(shard)));
    }
    keys.keyspace.all_databases().for_each(|(_, database)| database.digests.clear());
    keys.keyspace.gc.clear_noted_keys();
    keys.keyspace.grouped.lock().clear();
    keys.keyspace.tokens().forget();
}

/// Inserts a state as a write that this node has to report to its peers.
fn issue(keys: &mut Keys<'_>, key: KeyRef<'_>, state: &Key) {
    let (keyspace, now_ms) = (keys.keyspace, keys.now_ms);
    keyspace.observe(state.max_stamp());
    let mut state = state.clone();
    state.mark_all_unsent(keyspace.tombstones());
    let mut entry = Entry::new(key.name, State::whole(Key::default()));
    entry.set_key(state, keyspace.me(), now_ms);
    keys.insert(key, entry, Notice::ALL);
}
