//! The increments of recorded counters that are not in their histories yet.
//!
//! INCR holds its shard shared, so it only adds to a sum here. A history is in the shard of its
//! counter, and a drain writes the sums first. So one batch has an increment and its buckets (H1).
//!
//! TS.RANGE and backups include the pending sums. Ordinary commands on the hash `hc:history:{key}`
//! do not, so they can lack the increments of the last second.

use super::recording::Recording;
use super::shard::Shard;
use crate::key::KeyRef;
use hashbrown::HashTable;
use headcount_base::{Name, prefetch};
use std::sync::atomic::Ordering::Relaxed;

/// The length of the shortest bucket of a history.
pub const MINUTE_MS: u64 = 60_000;
/// The field of a history whose presence makes a counter a gauge.
pub(crate) const GAUGE: &[u8] = b"gauge";

/// So many sums of a shard are searched without an index, and their room is kept after a drain.
const FEW: usize = 8;

/// The pending sums of a shard.
#[derive(Debug, Default)]
pub(crate) struct PendingSums {
    all: Vec<PendingSum>,
    /// The positions of all but the first [`FEW`] sums.
    index: Option<Box<HashTable<usize>>>,
}

impl PendingSums {
    pub(crate) fn as_slice(&self) -> &[PendingSum] {
        &self.all
    }

    /// The sum of a key in the minute of a Unix time.
    #[inline]
    pub(crate) fn find(&mut self, key: KeyRef<'_>, at_ms: u64) -> Option<&mut PendingSum> {
        let PendingSums { all, index } = self;
        let is_it = |it: &PendingSum| {
            it.hash == key.hash
                && it.at_ms / MINUTE_MS == at_ms / MINUTE_MS
                && *it.name == *key.name
        };
        let indexed = || index.as_ref()?.find(key.hash, |at| is_it(&all[*at])).copied();
        let at = all.iter().take(FEW).position(is_it).or_else(indexed)?;
        all.get_mut(at)
    }

    fn push(&mut self, sum: PendingSum) {
        let PendingSums { all, index } = self;
        if all.len() >= FEW {
            index.get_or_insert_default().insert_unique(sum.hash, all.len(), |at| all[*at].hash);
        }
        all.push(sum);
    }

    /// Removes the sums that have been written, which `is_left` refuses.
    pub(crate) fn retain(&mut self, is_left: impl FnMut(&PendingSum) -> bool) {
        self.all.retain(is_left);
        if self.index.take().is_some() {
            std::mem::take(&mut self.all).into_iter().for_each(|sum| self.push(sum));
        }
    }

    /// Prefetches the sums that a search reads first, and the place of the next one.
    pub(crate) fn prefetch(&mut self) {
        prefetch(&*self.all);
        self.all.spare_capacity_mut().first().inspect(|place| prefetch(*place));
    }
}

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

impl Recording {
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
        let KeyRef { name, hash, .. } = key;
        let by = i128::from(by);
        let level =
            value.map(|it| Level { highest: i128::from(it) - by.min(0), has_fallen: by < 0 });
        let mut sums = shard.sums.lock();
        if let Some(known) = sums.find(key, now_ms) {
            known.sum += by;
            if let Some(level) = level {
                let known = known.level.get_or_insert(level);
                known.highest = known.highest.max(level.highest);
                known.has_fallen |= level.has_fallen;
            }
            return;
        }
        sums.push(PendingSum { hash, name: Name::from_slice(name), at_ms: now_ms, sum: by, level });
        if !self.has_sums.load(Relaxed) {
            self.has_sums.store(true, Relaxed);
        }
    }
}
