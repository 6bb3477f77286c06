//! Digests of the live state, one number per hash slot, by which nodes find where they differ.

use super::keyspace::{Keyspace, lock_number};
use crate::key::is_hidden;
use headcount_base::{KEY_SLOTS, key_slot};
use std::iter;
use std::ops::RangeInclusive;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

/// A set of hash slots.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SlotSet(Box<[u64]>);

impl SlotSet {
    pub fn contains(&self, slot: u16) -> bool {
        let word = self.0.get(usize::from(slot) / 64);
        word.is_some_and(|word| word >> (slot % 64) & 1 != 0)
    }

    /// The slots of the set, in ascending order.
    pub fn iter(&self) -> impl Iterator<Item = u16> {
        slots_in(self.words())
    }

    /// One bit for each slot, 64 to a word.
    pub fn words(&self) -> impl Iterator<Item = u64> {
        self.0.iter().copied()
    }

    pub fn is_empty(&self) -> bool {
        self.0.iter().all(|word| *word == 0)
    }

    /// The slots that are not in the set.
    pub fn others(&self) -> SlotSet {
        SlotSet(self.0.iter().map(|word| !word).collect())
    }
}

/// The slots whose bits are set, in ascending order.
fn slots_in(words: impl Iterator<Item = u64>) -> impl Iterator<Item = u16> {
    (0u16..).zip(words).filter(|(_, word)| *word != 0).flat_map(|(at, word)| {
        let without_lowest = |left: &u64| Some(left & (left - 1)).filter(|left| *left != 0);
        let lefts = iter::successors(Some(word), without_lowest);
        lefts.map(move |left| 64 * at + left.trailing_zeros() as u16)
    })
}

/// An empty set.
impl Default for SlotSet {
    fn default() -> SlotSet {
        SlotSet(vec![0; KEY_SLOTS / 64].into())
    }
}

/// Ignores numbers that are not valid slots.
impl FromIterator<u16> for SlotSet {
    fn from_iter<I: IntoIterator<Item = u16>>(slots: I) -> SlotSet {
        let mut set = SlotSet::default();
        for slot in slots {
            if let Some(word) = set.0.get_mut(usize::from(slot) / 64) {
                *word |= 1 << (slot % 64);
            }
        }
        set
    }
}

impl FromIterator<RangeInclusive<u16>> for SlotSet {
    fn from_iter<I: IntoIterator<Item = RangeInclusive<u16>>>(runs: I) -> SlotSet {
        let mut set = SlotSet::default();
        for run in runs {
            let words = set.0.iter_mut().skip(usize::from(run.start() / 64));
            for (at, word) in (run.start() / 64..=run.end() / 64).zip(words) {
                let from_start = u64::MAX << run.start().saturating_sub(64 * at);
                let to_end = u64::MAX >> (64 * at + 63).saturating_sub(*run.end());
                *word |= from_start & to_end;
            }
        }
        set
    }
}

/// Sums of the fingerprints of a database's keys: one per slot, and one over all.
#[derive(Debug, Default)]
pub(crate) struct SlotDigests {
    slots: OnceLock<Box<[AtomicU64]>>,
    /// One bit for each slot that has ever had a key, so that the others need not be read.
    used: OnceLock<Box<[AtomicU64]>>,
    all: AtomicU64,
}

impl SlotDigests {
    pub(super) fn change(&self, slot: u16, before: u64, after: u64) {
        let zeros = |count| (0..count).map(|_| AtomicU64::new(0)).collect();
        let slots = self.slots.get_or_init(|| zeros(KEY_SLOTS));
        let word = &self.used.get_or_init(|| zeros(KEY_SLOTS / 64))[usize::from(slot) / 64];
        if word.load(Ordering::Relaxed) >> (slot % 64) & 1 == 0 {
            word.fetch_or(1 << (slot % 64), Ordering::Relaxed);
        }
        slots[usize::from(slot)].fetch_add(after.wrapping_sub(before), Ordering::Relaxed);
        self.all.fetch_add(after.wrapping_sub(before), Ordering::Relaxed);
    }

    /// Resets the digests to those of an empty database.
    pub(crate) fn clear(&self) {
        let slots = self.slots.get().into_iter().flatten();
        slots.chain([&self.all]).for_each(|digest| digest.store(0, Ordering::Relaxed));
    }

    fn get(&self) -> impl Iterator<Item = (u16, u64)> {
        let slots = self.slots.get().map_or(&[][..], |slots| slots);
        let used = self.used.get().into_iter().flatten().map(|word| word.load(Ordering::Relaxed));
        slots_in(used).filter_map(|slot| {
            let digest = slots.get(usize::from(slot))?.load(Ordering::Relaxed);
            (digest != 0).then_some((slot, digest))
        })
    }
}

/// Reads the digests of hash slots and the fingerprints of their keys.
#[derive(Clone, Copy)]
pub struct Digests<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl<'k> Digests<'k> {
    /// The hash slots that have live state, in ascending order, each with its digest. Expired keys
    /// count until they are reclaimed, and changes count at the latest once they are drained.
    pub fn of_slots(self, db: u16) -> Vec<(u16, u64)> {
        self.fresh_digests(db).map(|digests| digests.get().collect()).unwrap_or_default()
    }

    /// The sum of all slot digests of a database; 0 if nothing is live. Fingerprints cover the
    /// key's name, so this sum detects differences as well as a hash over the slots would.
    pub fn root(self, db: u16) -> u64 {
        self.fresh_digests(db).map_or(0, |digests| digests.all.load(Ordering::Relaxed))
    }

    /// Computes all stale fingerprints of a database, and returns its digests. A caller that must
    /// not stall calls [`Keyspace::refresh_fingerprints`] first, until that has finished.
    fn fresh_digests(self, db: u16) -> Option<&'k SlotDigests> {
        for shard in 0..self.keyspace.shards_in_use(db).len() as u32 {
            self.keyspace.refresh_shard(lock_number(db, shard), usize::MAX);
        }
        self.keyspace.database(usize::from(db)).map(|database| &database.digests)
    }

    /// Whether any visible key is in one of these hash slots.
    pub fn has_keys_in(self, slots: &SlotSet) -> bool {
        let mut databases = self.keyspace.all_databases().filter(|(db, _)| !is_hidden(*db));
        databases.any(|(_, database)| database.digests.get().any(|(slot, _)| slots.contains(slot)))
    }

    /// Visits the live keys of some slots with their fingerprints, from the shard `cursor` on.
    /// Returns the shard to continue with, or `None` if all were visited.
    ///
    /// The call returns after the shard in which it reaches `limit` entries. Entries of other slots
    /// count too, and so do expired data and stale fingerprints, which are dealt with on the way.
    pub fn walk(
        self,
        db: u16,
        slots: &SlotSet,
        cursor: u64,
        limit: usize,
        now_ms: u64,
        visit: &mut dyn FnMut(&[u8], u64),
    ) -> Option<u64> {
        let shards = self.keyspace.shards_in_use(db);
        let mut looked_at = 0;
        let from = usize::try_from(cursor).unwrap_or(usize::MAX);
        for (at, shard) in shards.iter().enumerate().skip(from) {
            if looked_at >= limit {
                return Some(at as u64);
            }
            let lock = lock_number(db, at as u32);
            looked_at += self.keyspace.expirer().expire_shard(lock, now_ms, limit - looked_at);
            looked_at += self.keyspace.refresh_shard(lock, usize::MAX);
            let shard = shard.read();
            looked_at += shard.len();
            for (position, entry) in shard.iter().enumerate() {
                if slots.contains(key_slot(&entry.name))
                    && let fingerprint @ 1.. = shard.fingerprint(position, self.keyspace.me())
                {
                    visit(&entry.name, fingerprint);
                }
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_set_of_runs_has_the_slots_of_each() {
        for (first, last) in [(0, 0), (0, 63), (1, 64), (63, 64), (130, 140), (100, 16_383)] {
            let set: SlotSet = [first..=last, 70..=70].into_iter().collect();
            let each: SlotSet = (first..=last).chain([70]).collect();
            assert_eq!(set, each);
            assert!(set.iter().eq((0..KEY_SLOTS as u16).filter(|slot| set.contains(*slot))));
            assert!(set.others().iter().all(|slot| !each.contains(slot)));
        }
    }
}
