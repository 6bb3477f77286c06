//! The number of keys in a database, without a visit to every shard.
//!
//! Each shard counts its own keys, and marks itself as stale when these counts change. A reader of
//! the sums locks only the stale shards, and adds what has changed in them. So writers share no
//! counter, and nobody sees the counts of a shard in the middle of a transaction.

use super::expiry::ShardExpiries;
use super::mark::DirtyShards;
use super::shard_count::shard_count;
use parking_lot::Mutex;
use smallvec::SmallVec;
use std::ops::{Add, Sub};
use std::sync::Arc;

/// The counts of a shard, or their sums.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct KeyCounts {
    /// The keys that DBSIZE counts, including expired ones that are not reclaimed yet.
    pub(crate) visible: usize,
    /// The visible keys that have a deadline.
    pub(crate) with_deadline: usize,
    /// The entries that hold tombstones.
    pub(crate) key_tombstones: usize,
}

impl Add for KeyCounts {
    type Output = KeyCounts;
    fn add(self, other: KeyCounts) -> KeyCounts {
        KeyCounts {
            visible: self.visible + other.visible,
            with_deadline: self.with_deadline + other.with_deadline,
            key_tombstones: self.key_tombstones + other.key_tombstones,
        }
    }
}

impl Sub for KeyCounts {
    type Output = KeyCounts;
    fn sub(self, other: KeyCounts) -> KeyCounts {
        KeyCounts {
            visible: self.visible - other.visible,
            with_deadline: self.with_deadline - other.with_deadline,
            key_tombstones: self.key_tombstones - other.key_tombstones,
        }
    }
}

/// The counts and earliest expiries of a database's shards, as each has last reported them.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    stale: DirtyShards,
    pub(super) expiries: ShardExpiries,
    /// No other lock is taken while this one is held.
    reported: Mutex<Reported>,
}

#[derive(Debug, Default)]
struct Reported {
    /// Empty until the first report.
    of_shards: Vec<KeyCounts>,
    total: KeyCounts,
}

impl Tally {
    /// The shards whose counts have changed since their last report, in ascending order.
    pub(super) fn stale_shards(&self) -> SmallVec<usize, 16> {
        if self.stale.any() { self.stale.iter().collect() } else { SmallVec::new() }
    }

    /// Records the counts of a shard, which the caller holds.
    pub(super) fn report(&self, shard: usize, counts: KeyCounts) {
        let mut reported = self.reported.lock();
        reported.of_shards.resize(shard_count(), KeyCounts::default());
        let before = std::mem::replace(&mut reported.of_shards[shard], counts);
        reported.total = reported.total + counts - before;
        drop(reported);
        self.stale.lower(shard);
    }

    pub(super) fn total(&self) -> KeyCounts {
        self.reported.lock().total
    }

    /// The shard that has the visible key with this rank, if keys are numbered shard by shard.
    pub(crate) fn shard_of_rank(&self, rank: usize) -> Option<usize> {
        let mut seen = 0;
        self.reported.lock().of_shards.iter().position(|counts| {
            seen += counts.visible;
            seen > rank
        })
    }
}

/// The place of a shard in the tally of its database. Contents that a flush has taken out of their
/// database have none.
#[derive(Debug, Default)]
pub(super) struct TallyPlace(Option<(Arc<Tally>, usize)>);

impl TallyPlace {
    pub(super) fn new(tally: &Arc<Tally>, shard: usize) -> TallyPlace {
        TallyPlace(Some((tally.clone(), shard)))
    }

    /// Records that something may expire at `at_ms`. The caller holds the shard exclusively.
    #[inline]
    pub(super) fn lower_expiry(&self, at_ms: u64) {
        if let Some((tally, shard)) = &self.0 {
            tally.expiries.lower(*shard, at_ms);
        }
    }

    /// Records that the counts have changed. The caller holds the shard exclusively.
    #[inline]
    pub(super) fn mark_stale(&self) {
        if let Some((tally, shard)) = &self.0 {
            tally.stale.raise(*shard);
        }
    }
}
