//! Estimates the memory that tombstones and expired data take.
//!
//! An exact sum would slow every write. So the shards are measured in turn, and each one's last
//! result is corrected by how many of its keys have gained or lost tombstones since.

use super::gc_cycles::ENTRIES_PER_KEY;
use crate::forms::{Entry, HAS_TOMBSTONES, VISIBLE};
use crate::table::{Keyspace, Shard};
use headcount_crdt::Members;
use std::collections::BTreeMap;

/// The number of keys that one call measures, in less than a millisecond.
const MEASURED_KEYS: usize = 8_192;

/// What an entry takes in its shard's tables and in the list of a GC cycle.
const INDEX_BYTES: usize = 32;

/// What a key takes more because tombstones keep it from its smallest form.
const UNPACKED_BYTES: usize = 500;

/// A key with more garbage says nothing about the others.
const TYPICAL_BYTES_MAX: usize = 64 << 10;

/// The latest measurement of each shard that has tombstones.
#[derive(Debug, Default)]
pub struct GarbageMeter {
    shards: BTreeMap<u32, Measured>,
    /// The lock number of the shard that is measured next.
    next: u32,
}

#[derive(Clone, Copy, Debug, Default)]
struct Measured {
    keys: usize,
    typical_bytes: usize,
    further_bytes: usize,
}

impl GarbageMeter {
    /// Measures some more shards, and returns the estimate for all of them in bytes.
    pub fn measure(&mut self, keyspace: &Keyspace) -> u64 {
        let (first, mut budget, mut keys) = (self.next, MEASURED_KEYS, 0);
        let later = keyspace.locks_in_use().filter(|lock| *lock >= first);
        for lock in later.chain(keyspace.locks_in_use().take_while(|lock| *lock < first)) {
            let shard = keyspace.shard(lock).read();
            keys += shard.key_tombstones() as u64;
            if shard.key_tombstones() == 0 {
                self.shards.remove(&lock);
            } else if budget > 0 {
                self.shards.insert(lock, measure(&shard));
                budget =
                    budget.saturating_sub(shard.key_tombstones() + shard.len() / ENTRIES_PER_KEY);
                self.next = lock + 1;
            }
        }
        let sum = |of: fn(&Measured) -> usize| self.shards.values().map(of).sum::<usize>() as u64;
        keys * (sum(|it| it.typical_bytes) / sum(|it| it.keys).max(1)) + sum(|it| it.further_bytes)
    }
}

fn measure(shard: &Shard) -> Measured {
    let mut measured = Measured::default();
    for bytes in shard.iter().filter(|it| it.flags.has(HAS_TOMBSTONES)).map(garbage_bytes) {
        measured.keys += 1;
        measured.typical_bytes += bytes.min(TYPICAL_BYTES_MAX);
        measured.further_bytes += bytes.saturating_sub(TYPICAL_BYTES_MAX);
    }
    measured
}

fn garbage_bytes(entry: &Entry) -> usize {
    if !entry.flags.has(VISIBLE) {
        return entry.heap_bytes() + INDEX_BYTES;
    }
    let generations = || entry.key().into_iter().flat_map(|key| key.generations());
    let collections = generations().flat_map(|it| it.collections().each()).map(|(_, it)| it);
    let collections = collections.chain(entry.state.members().and_then(Members::as_full));
    entry.state.heap_bytes()
        + entry.state.members().map_or(0, Members::packed_reset_bytes)
        + collections.map(|it| UNPACKED_BYTES + it.tombstone_bytes()).sum::<usize>()
        + generations().map(|it| UNPACKED_BYTES + it.counter().unstable_bytes()).sum::<usize>()
}
