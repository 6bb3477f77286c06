//! Prefetches the keys of a long sequence while the earlier ones are merged.
//!
//! An entry is reached in steps, each of which is a cache miss: shard, bucket, entry, state. Before
//! each key is merged, one step is begun for each of the next few keys, so that no step waits.

use super::ShardLock;
use super::keyspace::Keyspace;
use super::prefetch::AT_ONCE;
use super::shard::{Shard, ShardUse, load_shard};
use super::shard_count::shard_count;
use crate::forms::Entry;
use crossbeam::utils::CachePadded;
use headcount_base::hash::SHARD_SHIFT;
use headcount_base::prefetch;

/// The number of keys that are merged between two steps for one key.
const DISTANCE: usize = 3;

/// Prefetches the keys of a database that will be merged in the order of their `hashes`.
pub struct Lookahead<'k> {
    keyspace: &'k Keyspace,
    db: u16,
    hashes: &'k [u64],
    /// Empty under the model checker.
    shards: &'k [CachePadded<ShardLock>],
    /// One bit for each key, modulo 64, which is set if its state needs further steps.
    is_deep: u64,
    /// The same for lists and streams, which need two more.
    is_deeper: u64,
}

impl<'k> Lookahead<'k> {
    pub fn new(keyspace: &'k Keyspace, db: u16, hashes: &'k [u64]) -> Lookahead<'k> {
        let shards = if cfg!(feature = "model") { &[] } else { keyspace.shards_in_use(db) };
        Lookahead { keyspace, db, hashes, shards, is_deep: 0, is_deeper: 0 }
    }

    /// Precedes the merge of the key with this index. The caller holds no shard.
    #[inline]
    pub fn advance(&mut self, at: usize) {
        if at == 0 && self.hashes.len() > 1 {
            self.keyspace.prefetch(self.db, &self.hashes[..self.hashes.len().min(AT_ONCE)], false);
        }
        if let Some((shard, _)) = self.key(at + 5 * DISTANCE) {
            load_shard(shard, ShardUse::Merge);
        }
        self.step(at + 4 * DISTANCE, Shard::load_bucket);
        self.step(at + 3 * DISTANCE, |shard, hash| shard.probe_to_merge(hash).map(prefetch));
        let is_deep = self.step(at + 2 * DISTANCE, |shard, hash| {
            shard.probe(hash).is_some_and(|entry| entry.load_first_step())
        });
        self.is_deep |= u64::from(is_deep == Some(true)) << ((at + 2 * DISTANCE) % 64);
        if self.is_deep & 1 << ((at + DISTANCE) % 64) != 0 {
            let is_deeper = self.step(at + DISTANCE, |shard, hash| {
                shard.probe(hash).is_some_and(Entry::load_second_step)
            });
            self.is_deeper |= u64::from(is_deeper == Some(true)) << ((at + DISTANCE) % 64);
        }
        if self.is_deeper != 0 {
            self.advance_deeper(at);
        }
        let bit = 1 << ((at + 1) % 64);
        if self.is_deep & bit != 0 && self.keyspace.recording.rules().is_some() {
            self.step(at + 1, |shard, hash| shard.probe(hash).map(|it| it.load_minute(None)));
        }
        self.is_deep &= !bit;
    }

    fn advance_deeper(&mut self, at: usize) {
        if self.is_deeper & 1 << ((at + 2) % 64) != 0 {
            self.step(at + 2, |shard, hash| shard.probe(hash).map(Entry::load_parts));
        }
        let bit = 1 << ((at + 1) % 64);
        if self.is_deeper & bit != 0 {
            self.step(at + 1, |shard, hash| shard.probe(hash).map(Entry::load_seen));
        }
        self.is_deeper &= !bit;
    }

    /// The shard and the hash of a key, unless it was among the first group.
    #[inline(always)]
    fn key(&self, at: usize) -> Option<(&'k ShardLock, u64)> {
        let hash = *self.hashes.get(at).filter(|_| at >= AT_ONCE)?;
        Some((self.shards.get((hash >> SHARD_SHIFT) as usize % shard_count())?, hash))
    }

    /// Takes a step for a key, unless its shard is locked.
    #[inline(always)]
    fn step<R>(&self, at: usize, load: impl FnOnce(&Shard, u64) -> R) -> Option<R> {
        let (shard, hash) = self.key(at)?;
        shard.peek().map(|shard| load(&shard, hash))
    }
}
