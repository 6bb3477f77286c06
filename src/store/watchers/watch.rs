//! Keys that clients watch (WATCH), or are blocked on.
//!
//! Each shard has a table of its watched keys, by hash; nearly all shards have none. The table
//! changes only with the shard held exclusively. Every change that users see also happens with the
//! shard held, and consults the table afterwards: commands, merges of peers' states, expiry,
//! eviction and flushes.
//!
//! A merge counts as a change if it changes the key's replicated state. Another node's write can
//! therefore make EXEC return nil even if it leaves the visible value as it was.

use super::blocked::Waiter;
use crate::key::KeyRef;
use hashbrown::HashMap;
use headcount_base::Name;
use parking_lot::Mutex;
use smallvec::SmallVec;
use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Whether one of the keys that a client watches has changed.
#[derive(Debug, Default)]
pub struct Watch {
    // The flag is written and read with a shard held, so relaxed ordering is enough.
    changed: AtomicBool,
}

impl Watch {
    pub fn has_changed(&self) -> bool {
        self.changed.load(Ordering::Relaxed)
    }
}

/// A key that a client watches.
#[derive(Debug)]
pub struct WatchedKey {
    db: u16,
    hash: u64,
    name: Name,
}

impl WatchedKey {
    pub(crate) fn of(key: KeyRef<'_>) -> WatchedKey {
        WatchedKey { db: key.db, hash: key.hash, name: Name::from_slice(key.name) }
    }

    pub fn key(&self) -> KeyRef<'_> {
        KeyRef { db: self.db, name: &self.name, hash: self.hash }
    }

    /// Bytes of memory that the record takes.
    pub fn memory_bytes(&self) -> usize {
        size_of::<WatchedKey>() + self.name.len()
    }
}

/// One entry of a [`WatchTable`].
#[derive(Debug)]
pub(crate) enum Watcher {
    Watches(Arc<Watch>),
    /// A blocked client, by its number.
    Waits(u64),
}

/// Watchers that still have to be removed, because a script held their shards for too long. Each
/// comes with its shard's lock number and its key's hash.
pub(crate) type StaleWatchers = Mutex<Vec<(u32, u64, Watcher)>>;

/// The clients that watch keys of a shard or are blocked on them, by the hashes of the keys' names.
#[derive(Debug, Default)]
pub(crate) struct WatchTable(HashMap<u64, Watchers, foldhash::fast::FixedState>);

/// The watchers of all keys with one hash.
#[derive(Debug, Default)]
struct Watchers {
    watches: SmallVec<Arc<Watch>, 1>,
    /// Blocked clients, in the order in which they came.
    waiters: BTreeMap<u64, Arc<Waiter>>,
}

impl WatchTable {
    /// Notifies the watchers of a key, and the first client that is blocked on it.
    pub(crate) fn notify(&self, hash: u64) {
        let Some(watchers) = self.0.get(&hash) else { return };
        watchers.watches.iter().for_each(|watch| watch.changed.store(true, Ordering::Relaxed));
        watchers.waiters.values().next().inspect(|waiter| waiter.wake(hash));
    }

    /// Registers a WATCH of a key. Returns false if the client watches the key already.
    pub(crate) fn add(&mut self, hash: u64, watch: &Arc<Watch>) -> bool {
        let watches = &mut self.0.entry(hash).or_default().watches;
        let is_new = !watches.iter().any(|known| Arc::ptr_eq(known, watch));
        if is_new {
            watches.push(watch.clone());
        }
        is_new
    }

    pub(crate) fn wait(&mut self, hash: u64, waiter: &Arc<Waiter>) {
        self.0.entry(hash).or_default().waiters.insert(waiter.number(), waiter.clone());
    }

    /// The first client blocked on a key whose number is above `last`.
    pub(crate) fn next_waiter(&self, key: KeyRef<'_>, last: u64) -> Option<Arc<Waiter>> {
        let later = (Bound::Excluded(last), Bound::Unbounded);
        let mut waiters = self.0.get(&key.hash)?.waiters.range(later).map(|(_, waiter)| waiter);
        waiters.find(|waiter| waiter.awaits(key)).cloned()
    }

    /// The hashes of all keys with watchers.
    pub(crate) fn hashes(&self) -> impl Iterator<Item = &u64> {
        self.0.keys()
    }

    /// All blocked clients.
    pub(crate) fn waiters(&self) -> impl Iterator<Item = &Arc<Waiter>> {
        self.0.values().flat_map(|watchers| watchers.waiters.values())
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn remove(&mut self, hash: u64, watcher: &Watcher) {
        let Some(watchers) = self.0.get_mut(&hash) else { return };
        match watcher {
            Watcher::Watches(watch) => {
                watchers.watches.retain(|known| !Arc::ptr_eq(known, watch));
            }
            Watcher::Waits(number) => drop(watchers.waiters.remove(number)),
        }
        if watchers.watches.is_empty() && watchers.waiters.is_empty() {
            self.0.remove(&hash);
        }
    }
}
