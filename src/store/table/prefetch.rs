//! Prefetches entries before they are used, by a pipeline, a merge or a drain.

use super::keyspace::Keyspace;
use super::listed_keys::ListedKey;
use super::pending_sums::GAUGE;
use super::shard::{Shard, ShardUse, load_shard};
use super::shard_count::shard_count;
use crate::forms::Entry;
use crate::key::KeyRef;
use crate::locks::sync::RwLockReadGuard;
use headcount_base::hash::{hash_history, hash_name};
use headcount_base::prefetch;
use smallvec::SmallVec;
use std::sync::atomic::Ordering::Relaxed;

/// Number of keys that are prefetched together. More would not overlap more cache misses.
pub(crate) const AT_ONCE: usize = 16;
/// Number of dirty keys of a shard that are prefetched together with those of other shards.
pub(super) const OF_EACH: usize = 4;

/// Prefetches entries, each given by its shard and the hash of its name, and returns them. Each
/// loop does one step for all of them, so that their cache misses overlap.
pub(crate) fn load_entries<'s>(
    keys: impl Iterator<Item = (&'s Shard, u64)> + Clone,
) -> SmallVec<&'s Entry, AT_ONCE> {
    keys.clone().for_each(|(shard, hash)| shard.load_bucket(hash));
    let mut entries = SmallVec::<&Entry, AT_ONCE>::new();
    for entry in keys.filter_map(|(shard, hash)| shard.probe_to_merge(hash)) {
        prefetch(entry);
        entries.push(entry);
    }
    entries.iter().for_each(|entry| _ = entry.state.load_box());
    entries.iter().for_each(|entry| entry.load_state());
    entries
}

impl Keyspace {
    /// Touches the entries of these keys of a database, so that the cache misses of a pipeline
    /// overlap instead of following one another.
    ///
    /// Each loop does one step for all keys, and no step depends on another key's. The shards are
    /// locked shared meanwhile, and those that are not free are skipped. `will_write` says that
    /// commands will change the keys, and so add them to the dirty lists.
    pub fn prefetch(&self, db: u16, hashes: &[u64], will_write: bool) {
        let shards = self.shards_in_use(db);
        // Two keys may share a shard, which is then locked twice. Under the model checker that
        // `try_read` fails but still counts a reader, so writers would wait for ever.
        if shards.is_empty() || cfg!(feature = "model") {
            return;
        }
        let shard =
            |hash| &shards[self.lock_of(KeyRef { db, name: b"", hash }) as usize % shard_count()];
        for hashes in hashes.chunks(AT_ONCE) {
            let usage = if will_write { ShardUse::Write } else { ShardUse::Merge };
            hashes.iter().for_each(|&hash| load_shard(shard(hash), usage));
            let mut held: SmallVec<(RwLockReadGuard<'_, Shard>, u64), AT_ONCE> = SmallVec::new();
            held.extend(hashes.iter().filter_map(|&hash| Some((shard(hash).peek()?, hash))));
            let entries = load_entries(held.iter().map(|(shard, hash)| (&**shard, *hash)));
            if will_write && self.history.tracks_changes() {
                held.iter().for_each(|(shard, _)| shard.dirty().lock().prefetch_end());
            }
            if will_write && self.recording.has_sums.load(Relaxed) {
                held.iter().for_each(|(shard, _)| shard.sums.lock().prefetch());
            }
            if self.history.keeps_invisible_entries() {
                entries.iter().for_each(|entry| entry.load_parts());
                entries.iter().for_each(|entry| entry.load_seen());
            }
            if !will_write && self.recording.rules().is_some() {
                entries.iter().for_each(|entry| entry.load_minute(None));
            }
        }
    }

    /// Prefetches the shards of a command's keys. Locking them in turn would wait for each miss.
    pub(crate) fn load_shards(&self, keys: &[KeyRef<'_>], will_write: bool) {
        let usage = if will_write { ShardUse::Write } else { ShardUse::Read };
        keys.iter().for_each(|key| load_shard(self.shard(self.lock_of(*key)), usage));
    }

    /// Prefetches the first [`AT_ONCE`] keys of a list for garbage collection.
    pub(crate) fn prefetch_listed(&self, keys: &[ListedKey]) {
        for keys in keys[..keys.len().min(AT_ONCE)].chunk_by(|one, next| one.db == next.db) {
            let hashes: SmallVec<u64, AT_ONCE> = keys.iter().map(|key| key.hash).collect();
            self.prefetch(keys[0].db, &hashes, false);
        }
    }

    /// Prefetches keys that wait to be drained, and histories with pending sums: the first few of
    /// each of these shards.
    pub(crate) fn prefetch_dirty(&self, db: u16, shards: &[usize]) {
        let all = self.shards_in_use(db);
        let shards = shards.iter().filter_map(|shard| all.get(*shard));
        shards.clone().for_each(|shard| load_shard(shard, ShardUse::Write));
        let held: SmallVec<_, AT_ONCE> = shards.filter_map(|shard| shard.peek()).collect();
        held.iter().for_each(|shard| shard.dirty().lock().prefetch());
        let mut keys: SmallVec<(&Shard, u64), { AT_ONCE * OF_EACH }> = SmallVec::new();
        for shard in &held {
            let dirty = shard.dirty().lock();
            keys.extend(dirty.hashes().take(OF_EACH).map(|hash| (&**shard, hash)));
        }
        let is_recording = self.recording.rules().is_some();
        if is_recording {
            held.iter().for_each(|shard| shard.sums.lock().prefetch());
        }
        for keys in keys.chunks(AT_ONCE) {
            let entries = load_entries(keys.iter().copied());
            entries.iter().for_each(|entry| entry.load_parts());
            entries.iter().for_each(|entry| entry.load_seen());
        }
        if is_recording {
            keys.clear();
            for shard in &held {
                let sums = shard.sums.lock();
                let first = sums.as_slice().iter().take(OF_EACH);
                keys.extend(first.map(|it| (&**shard, hash_history(it.hash))));
            }
            let gauge = hash_name(GAUGE);
            for keys in keys.chunks(AT_ONCE) {
                let histories = load_entries(keys.iter().copied());
                histories.iter().for_each(|entry| entry.load_parts());
                histories.iter().for_each(|entry| entry.load_minute(Some(gauge)));
            }
        }
    }
}
