//! Notifies and removes the watchers of keys.

use super::keyspace::Keyspace;
use super::shard::Shard;
use crate::forms::VISIBLE;
use crate::key::KeyRef;
use crate::locks::WaitPolicy;
use crate::watchers::{Waiter, Wakeups, Watch, WatchedKey, Watcher};
use headcount_base::hash::hash_name;
use std::sync::Arc;

impl Shard {
    #[inline]
    pub(super) fn notify_watchers(&self, hash: u64) {
        if let Some(watched) = &self.watched {
            watched.notify(hash);
        }
    }

    /// Notifies the watchers of all keys that exist.
    pub(crate) fn notify_all_watchers(&self) {
        let Some(watched) = &self.watched else { return };
        let is_there = |hash: &&u64| {
            let known = self.iter_hash(**hash).filter(|entry| hash_name(&entry.name) == **hash);
            known.into_iter().any(|entry| entry.flags.has(VISIBLE))
        };
        watched.hashes().filter(is_there).for_each(|hash| watched.notify(*hash));
    }

    /// The hashes of the keys that are watched.
    pub(crate) fn watched_hashes(&self) -> impl Iterator<Item = u64> {
        self.watched.iter().flat_map(|watched| watched.hashes().copied())
    }

    /// Removes a watcher from the table.
    pub(crate) fn remove_watcher(&mut self, hash: u64, watcher: &Watcher) {
        let Some(watched) = &mut self.watched else { return };
        watched.remove(hash, watcher);
        if watched.is_empty() {
            self.watched = None;
        }
    }
}

/// Finds and removes the clients that watch keys or wait for them, for a caller that holds no
/// scope.
#[derive(Clone, Copy)]
pub struct Watchers<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl<'k> Watchers<'k> {
    /// Stops watching keys. The caller holds no scope. A key that a script holds for too long stays
    /// watched for a while, which is harmless because nobody reads that `watch` any more.
    pub fn unwatch(self, keys: &[WatchedKey], watch: &Arc<Watch>) {
        for key in keys {
            self.remove_watcher(key.key(), Watcher::Watches(watch.clone()));
        }
    }

    /// Removes a watcher now, or leaves it to [`Watchers::remove_stale_watchers`] if a script holds
    /// the shard.
    pub(crate) fn remove_watcher(self, key: KeyRef<'_>, watcher: Watcher) {
        let lock = self.keyspace.lock_of(key);
        match self.keyspace.shard(lock).write_within(&self.keyspace.locks, WaitPolicy::UntilBusy) {
            Some(mut shard) => shard.remove_watcher(key.hash, &watcher),
            None => self.keyspace.stale_watchers.lock().push((lock, key.hash, watcher)),
        }
    }

    /// Retries the removal of watchers whose shards a script was holding.
    pub fn remove_stale_watchers(self) {
        let left = std::mem::take(&mut *self.keyspace.stale_watchers.lock());
        for (lock, hash, watcher) in left {
            match self.keyspace.shard(lock).try_write() {
                Some(mut shard) => shard.remove_watcher(hash, &watcher),
                None => self.keyspace.stale_watchers.lock().push((lock, hash, watcher)),
            }
        }
    }

    /// The keys whose blocked clients have to be served.
    pub fn wakeups(self) -> &'k Wakeups {
        &self.keyspace.wakeups
    }

    /// The client that has waited longest for a key, among those that came after `last`.
    pub fn next_waiter(self, key: KeyRef<'_>, last: Option<&Waiter>) -> Option<Arc<Waiter>> {
        let shard = self.keyspace.shard(self.keyspace.lock_of(key)).read();
        shard.watched.as_ref()?.next_waiter(key, last.map_or(0, Waiter::number))
    }

    /// Unregisters a blocked client. The caller holds no scope. If a script holds one of the keys
    /// for too long, the client stays registered for a while, and a thread that tries to serve it
    /// finds that it no longer waits.
    pub fn stop_waiting(self, waiter: &Waiter) {
        for key in waiter.keys() {
            self.remove_watcher(key, Watcher::Waits(waiter.number()));
        }
    }
}
