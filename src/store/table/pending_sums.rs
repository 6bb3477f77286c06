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
pub(crate) type PendingSums = Mutex<HashTable<PendingSum>>;

/// What this node has added to a counter within one minute.
#[derive(Debug)]
pub(crate) struct PendingSum {
    pub(crate) hash: u64,
    pub(crate) name: Name,
    /// The time of the first increment, in Unix milliseconds.
    pub(crate) at_ms: u64,
    pub(crate) sum: i128,
    /// `None` if fields or scores were incremented.
    pub(crate) level: Option<Level<i128>>,
}

/// How the value of a counter has moved during some increments.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Level<N> {
    /// The highest value after an increment, or before a decrement.
    pub(crate) highest: N,
    pub(crate) has_fallen: bool,
}

impl Keyspace {
    /// Notes an increment of a key that has a history, and the new `value` if the key is a counter.
    /// The caller has held the shard since then.
    pub(crate) fn note_increment(
        &self,
        shard: &Shard,
        key: KeyRef<'_>,
        by: i64,
        value: Option<i64>,
        now_ms: u64,
    ) {
        let (KeyRef { name, hash, .. }, minute) = (key, now_ms / MINUTE_MS);
        let by = i128::from(by);
        let level =
            value.map(|it| Level { highest: i128::from(it) - by.min(0), has_fallen: by < 0 });
        let mut sums = shard.sums.lock();
        let is_it = |it: &PendingSum| it.at_ms / MINUTE_MS == minute && *it.name == *name;
        if let Some(known) = sums.find_mut(hash, is_it) {
            known.sum += by;
            if let Some(level) = level {
                let known = known.level.get_or_insert(level);
                known.highest = known.highest.max(level.highest);
                known.has_fallen |= level.has_fallen;
            }
            return;
        }
        let new = PendingSum { hash, name: Name::from_slice(name), at_ms: now_ms, sum: by, level };
        sums.insert_unique(hash, new, |it| it.hash);
        if !self.recording.has_sums.load(Relaxed) {
            self.recording.has_sums.store(true, Relaxed);
        }
    }
}
