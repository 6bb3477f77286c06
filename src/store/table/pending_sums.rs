//! The increments of recorded counters that are not in their histories yet.
//!
//! INCR holds its shard shared, so it only adds to a sum here. A history is in the shard of its
//! counter, and a drain writes the sums first. So one batch has an increment and its buckets (H1).

use super::keyspace::Keyspace;
use super::shard::Shard;
use crate::key::KeyRef;
use hashbrown::HashTable;
use headcount_base::Name;
use parking_lot::Mutex;
use std::sync::atomic::Ordering::Relaxed;

/// The length of the shortest bucket of a history.
pub const MINUTE_MS: u64 = 60_000;

/// The pending sums of a shard.
pub(crate) type PendingSums = Mutex<Option<Box<HashTable<PendingSum>>>>;

/// What this node has added to a counter within one minute.
#[derive(Debug)]
pub(crate) struct PendingSum {
    hash: u64,
    pub(crate) name: Name,
    /// The time of the first increment, in Unix milliseconds.
    pub(crate) at_ms: u64,
    pub(crate) sum: i128,
}

impl Keyspace {
    /// Notes an increment of a key that has a history. The caller has held the shard since then.
    pub(crate) fn note_increment(&self, shard: &Shard, key: KeyRef<'_>, by: i64, now_ms: u64) {
        let (KeyRef { name, hash, .. }, minute) = (key, now_ms / MINUTE_MS);
        let mut sums = shard.sums.lock();
        let sums = sums.get_or_insert_default();
        let is_it = |it: &PendingSum| it.at_ms / MINUTE_MS == minute && *it.name == *name;
        if let Some(known) = sums.find_mut(hash, is_it) {
            known.sum += i128::from(by);
            return;
        }
        let new = PendingSum { hash, name: Name::from_slice(name), at_ms: now_ms, sum: by.into() };
        sums.insert_unique(hash, new, |it| it.hash);
        if !self.recording.has_sums.load(Relaxed) {
            self.recording.has_sums.store(true, Relaxed);
        }
    }
}
