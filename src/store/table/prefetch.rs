//! Prefetching the entries of a pipeline before its first command runs.

use super::keyspace::{Keyspace, SHARDS};
use super::shard::Shard;
use crate::forms::Entry;
use crate::key::KeyRef;
use crate::locks::sync::RwLockReadGuard;
use smallvec::SmallVec;
use std::hint::black_box;

/// Number of keys that are prefetched together. More would not overlap more cache misses.
pub(crate) const AT_ONCE: usize = 16;

/// Prefetches entries, each given by its shard and the hash of its name, and returns them. Each
/// loop does one step for all of them, so that their cache misses overlap.
pub(crate) fn load_entries<'s>(
    keys: impl Iterator<Item = (&'s Shard, u64)> + Clone,
) -> SmallVec<[&'s Entry; AT_ONCE]> {
    keys.clone().for_each(|(shard, hash)| shard.load_bucket(hash));
    let entries: SmallVec<_> = keys.filter_map(|(shard, hash)| shard.probe(hash)).collect();
    entries.iter().for_each(|entry: &&Entry| entry.load());
    entries.iter().for_each(|entry| entry.load_state());
    entries
}

impl Keyspace {
    /// Touches the entries of these keys of a database, so that the cache misses of a pipeline
    /// overlap instead of following one another.
    ///
    /// Each loop does one step for all keys, and no step depends on another key's. The shards are
    /// locked shared meanwhile, and those that are not free are skipped. No atomic operation comes
    /// between locking and unlocking, because it would keep the CPU from running ahead.
    pub fn prefetch(&self, db: u16, hashes: &[u64]) {
        let shards = self.shards_in_use(db);
        // Two keys may share a shard, which is then locked twice. Under the model checker that
        // `try_read` fails but still counts a reader, so writers would wait for ever.
        if shards.is_empty() || cfg!(feature = "model") {
            return;
        }
        let shard = |hash| &shards[self.lock_of(KeyRef { db, name: b"", hash }) as usize % SHARDS];
        for hashes in hashes.chunks(AT_ONCE) {
            for &hash in hashes {
                black_box(shard(hash).is_locked());
            }
            let mut held: SmallVec<[(RwLockReadGuard<'_, Shard>, u64); AT_ONCE]> = SmallVec::new();
            held.extend(hashes.iter().filter_map(|&hash| Some((shard(hash).try_read()?, hash))));
            let entries = load_entries(held.iter().map(|(shard, hash)| (&**shard, *hash)));
            if self.history.keeps_invisible_entries() {
                entries.iter().for_each(|entry| entry.load_parts());
            }
        }
    }

    /// Prefetches keys that wait to be drained: the first few of each of these shards.
    pub(crate) fn prefetch_dirty(&self, db: u16, shards: &[usize]) {
        const OF_EACH: usize = 4;
        let mut hashes: SmallVec<[u64; AT_ONCE * OF_EACH]> = SmallVec::new();
        for shard in shards.iter().filter_map(|shard| self.shards_in_use(db).get(*shard)) {
            if let Some(shard) = shard.try_read() {
                hashes.extend(shard.dirty().lock().hashes().iter().take(OF_EACH).copied());
            }
        }
        self.prefetch(db, &hashes);
    }
}
