//! Changes the replica id under which the node writes.

use crate::forms::State;
use crate::scope::{Guards, Keys};
use crate::table::{Garbage, Keyspace};
use headcount_base::Replica;
use parking_lot::MutexGuard;

/// Converts the whole keyspace, with all shards locked: to another replica id, or for a log.
#[derive(Clone, Copy)]
pub struct Converter<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl<'k> Converter<'k> {
    /// Drops all data and continues as replica `me`.
    pub fn change_replica_id(self, me: Replica, now_ms: u64) {
        let no_multi_key = self.keyspace.locks.block_multi_key();
        let (mut scope, none_created) = self.hold_all(now_ms);
        scope.databases().finish_flush();
        self.keyspace.recording.note_all();
        drop_all(&mut scope);
        self.keyspace.set_me(me);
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
            let shard = scope.shard_by_lock(lock);
            for position in 0..shard.len() {
                let Some(entry) = shard.at_mut(position) else { continue };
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
