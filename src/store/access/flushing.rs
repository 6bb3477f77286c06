//! FLUSHDB and FLUSHALL in steps, for a node whose peers need a tombstone of each key.
//!
//! The command only marks the shards. Replication then deletes a few thousand keys in each
//! tick. A key that is opened or merged before its turn is deleted first, and then left alone.
//! So commands on keys see all of the flush at once, and no later write is deleted.
//!
//! SWAPDB, and SORT with patterns, access keys that they do not name. So they first finish a
//! running flush in one step, which blocks all clients.

use super::databases::Databases;
use crate::key::KeyRef;
use crate::locks::WaitPolicy;
use crate::scope::Mode;
use crate::table::{Keyspace, db_of};
use headcount_base::Name;
use headcount_base::hash::hash_name;
use std::collections::BTreeSet;

/// Deleting this many keys at once takes about 30 ms.
const AT_ONCE_MAX: usize = 30_000;

impl Databases<'_, '_> {
    /// As [`Databases::flush`] for each database. Returns true if many keys remain to be deleted,
    /// so that the caller has to wait while [`Keyspace::is_flushing`].
    pub fn flush_in_steps(&mut self, dbs: &[u16]) -> bool {
        let keyspace = self.keys.keyspace;
        // The recorder, which may be on another node, has to see a set go together with its events.
        let may_wait = keyspace.has_peers() && keyspace.recording.rules().is_none();
        if !may_wait
            || dbs.iter().map(|db| self.keys.listing().len(*db)).sum::<usize>() <= AT_ONCE_MAX
        {
            dbs.iter().for_each(|db| self.flush(*db));
            return false;
        }
        let locks: Vec<u32> = dbs.iter().flat_map(|db| self.locks_held(*db)).collect();
        for lock in &locks {
            self.keys.history().write_sums(*lock);
            let shard = self.keys.shard_by_lock(*lock);
            shard.notify_all_watchers();
            shard.flushed_early = Some(BTreeSet::new());
        }
        keyspace.unflushed.add(locks);
        true
    }

    /// Deletes a key that is locked exclusively, if a flush has yet to reach it.
    #[cold]
    pub(crate) fn flush_early(&mut self, key: KeyRef<'_>) {
        let early = self.keys.shard_mut(key).flushed_early.as_mut();
        if early.is_some_and(|early| early.insert(key.hash)) {
            self.delete_unexpired(key);
        }
    }

    /// Deletes up to `max` keys in the only shard of the scope, and returns their number.
    fn flush_part(&mut self, max: usize) -> usize {
        let Some(lock) = self.keys.guards.locks().next() else { return 0 };
        let shard = &*self.keys.shard_by_lock(lock);
        let Some(early) = shard.flushed_early.as_ref().filter(|_| shard.visible() > max) else {
            return self.finish_flush();
        };
        let left = shard.iter_visible().filter(|it| !early.contains(&hash_name(&it.name)));
        let names: Vec<Name> = left.take(max).map(|entry| entry.name.clone()).collect();
        names.iter().for_each(|name| self.flush_early(KeyRef::new(db_of(lock), name)));
        if names.is_empty() { self.finish_flush() } else { names.len() }
    }

    /// Completes a flush in the shards that the scope holds exclusively, and returns the number of
    /// deleted keys.
    pub fn finish_flush(&mut self) -> usize {
        if !self.keys.keyspace.is_flushing() {
            return 0;
        }
        let (keyspace, mut deleted) = (self.keys.keyspace, 0);
        for lock in self.keys.guards.locks().collect::<Vec<_>>() {
            if let Some(early) = self.keys.shard_by_lock(lock).flushed_early.take() {
                deleted += self.delete_shard(db_of(lock), lock, |hash| !early.contains(&hash));
            }
            keyspace.unflushed.remove(lock);
        }
        deleted
    }
}

/// Continues the flushes that commands have begun.
#[derive(Clone, Copy)]
pub struct Flusher<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl Flusher<'_> {
    /// Deletes about `budget` of the keys that a flush has left. The caller blocks scripts.
    pub fn flush_some(self, mut budget: usize, now_ms: u64) {
        while budget > 0 && self.keyspace.is_flushing() {
            let first = self.keyspace.unflushed.first();
            let scope = first.and_then(|it| {
                self.keyspace.open_shard(it, Mode::Exclusive, WaitPolicy::Beside, now_ms)
            });
            let deleted = scope.map_or(0, |mut it| it.databases().flush_part(budget));
            budget = budget.saturating_sub(deleted.max(1));
        }
    }
}
