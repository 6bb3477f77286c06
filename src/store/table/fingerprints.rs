//! The fingerprints of entries, which anti-entropy compares.
//!
//! Rounds are rare and writes are not, so a change usually only marks the fingerprint as *stale*,
//! and it is computed when a round reads it. A stale fingerprint is never 0, and its key was live
//! when it was marked. So even stale digests tell which hash slots have keys.

use super::keyspace::{Keyspace, db_of};
use super::shard::Shard;
use crate::forms::{Entry, STALE, State, VISIBLE};
use crate::locks::sync::leave_to_others;
use headcount_base::{Replica, key_slot, prefetch};
use smallvec::SmallVec;

/// The number of entries and members whose fingerprints are computed before others can lock their
/// shard.
const AT_ONCE: usize = 1024;

/// The highest number of members that are read for the fingerprint of one collection.
const READ_MAX: usize = 128;

/// The fingerprints of a shard's entries, by their positions in the table. They are stored outside
/// the entries, so that they take no memory on a node without peers.
#[derive(Debug, Default)]
#[repr(C)]
pub(crate) struct Fingerprints {
    /// The bits of each position. Every merge and drain reads them, so those of a small shard are
    /// in the shard itself.
    bits: SmallVec<Bits, 2>,
    /// No position in the `bits` from this index on is stale.
    stale_end: usize,
    values: Vec<u64>,
}

/// What is known of the fingerprints at 64 positions without reading them.
#[derive(Clone, Copy, Debug, Default)]
struct Bits {
    /// The positions whose fingerprint is not 0.
    present: u64,
    stale: u64,
}

/// Sets or clears the bit of a position in its word.
fn put_bit(word: &mut u64, position: usize, is_set: bool) {
    *word = *word & !(1 << (position % 64)) | u64::from(is_set) << (position % 64);
}

impl Fingerprints {
    /// The fingerprint of the entry at `position`; 0 if it has none.
    pub(crate) fn get(&self, position: usize) -> u64 {
        self.values.get(position).copied().unwrap_or(0)
    }

    fn is_stale(&self, position: usize) -> bool {
        self.bits.get(position / 64).is_some_and(|bits| bits.stale >> (position % 64) & 1 != 0)
    }

    /// Marks a fingerprint as stale. Returns false, and does nothing, if it is 0.
    #[inline]
    fn mark_stale(&mut self, position: usize) -> bool {
        let Some(bits) = self.bits.get_mut(position / 64) else { return false };
        let bit = bits.present & 1 << (position % 64);
        bits.stale |= bit;
        self.stale_end = self.stale_end.max(position / 64 + 1);
        bit != 0
    }

    /// The last position whose fingerprint is stale.
    fn last_stale(&mut self) -> Option<usize> {
        let last = self.bits.iter().take(self.stale_end).rposition(|bits| bits.stale != 0);
        self.stale_end = last.map_or(0, |last| last + 1);
        last.map(|last| 64 * last + self.bits[last].stale.ilog2() as usize)
    }

    /// Prefetches the bits of a position.
    #[inline]
    pub(super) fn load(&self, position: usize) {
        self.bits.get(position / 64).into_iter().for_each(prefetch);
    }

    /// Replaces the fingerprint of the entry at `position` and returns the previous one.
    fn replace(&mut self, position: usize, fingerprint: u64) -> u64 {
        if fingerprint != 0 && self.bits.len() <= position / 64 {
            self.bits.resize(position / 64 + 1, Bits::default());
        }
        if let Some(bits) = self.bits.get_mut(position / 64) {
            put_bit(&mut bits.present, position, fingerprint != 0);
            put_bit(&mut bits.stale, position, false);
        }
        let (values, needed) = (&mut self.values, position + 1);
        if fingerprint != 0 && values.len() < needed {
            if values.capacity() < needed {
                // These steps meet each size to which the allocator rounds up.
                let step = (needed.next_power_of_two() / 16).max(2);
                values.reserve_exact(needed.next_multiple_of(step) - values.len());
            }
            values.resize(needed, 0);
        }
        values.get_mut(position).map_or(0, |place| std::mem::replace(place, fingerprint))
    }

    /// Mirrors a removal from the table, which has moved the entry at `last` to `position`.
    pub(crate) fn remove(&mut self, position: usize, last: usize) {
        let (moved, is_stale) = (self.get(last), self.is_stale(last));
        self.replace(last, 0);
        self.values.truncate(last);
        self.bits.truncate(last.div_ceil(64));
        if position != last {
            self.replace(position, moved);
            if is_stale {
                self.mark_stale(position);
            }
        }
        if self.values.len() < self.values.capacity() / 4 {
            self.values.shrink_to(self.values.len() * 2);
            self.bits.shrink_to_fit();
        }
    }
}

impl Keyspace {
    /// Records that the live state of the entry at a position in its shard may have changed.
    #[inline]
    pub(crate) fn note_fingerprint(
        &self,
        db: u16,
        shard: &mut Shard,
        position: usize,
        now_ms: u64,
    ) {
        if !self.history.keeps_digests() {
            return;
        }
        let Some(entry) = shard.at_mut(position) else { return };
        // The fingerprint of such an entry does not depend on the time until the entry expires.
        let is_live =
            entry.flags.has(VISIBLE) && entry.is_compact() && entry.expires_at_ms() > now_ms;
        if is_live && entry.flags.has(STALE) {
            return;
        }
        entry.flags.put(STALE, true);
        if !(is_live && shard.fingerprints.mark_stale(position)) {
            self.refresh_fingerprint(db, shard, position, now_ms);
        }
    }

    /// Computes the fingerprint of the entry at a position in its shard.
    pub(crate) fn refresh_fingerprint(
        &self,
        db: u16,
        shard: &mut Shard,
        position: usize,
        now_ms: u64,
    ) {
        let entry = shard.at_mut(position);
        let fingerprint = entry.map_or(0, |entry| entry.fingerprint(self.me(), now_ms));
        self.put_fingerprint(db, shard, position, fingerprint);
    }

    /// Replaces the fingerprint of the entry at a position in its shard, and updates its slot's
    /// digest.
    pub(crate) fn put_fingerprint(
        &self,
        db: u16,
        shard: &mut Shard,
        position: usize,
        fingerprint: u64,
    ) {
        let before = shard.fingerprints.replace(position, fingerprint);
        let Some(entry) = shard.at_mut(position) else { return };
        entry.flags.lower(STALE);
        if before != fingerprint
            && let Some(database) = self.database(usize::from(db))
        {
            database.digests.change(key_slot(&entry.name), before, fingerprint);
        }
    }

    /// Computes stale fingerprints of about `budget` entries and members. Returns true if none is
    /// left. The caller blocks scripts and holds no key.
    pub fn refresh_fingerprints(&self, budget: usize) -> bool {
        let mut done = 0;
        self.locks_in_use().all(|lock| {
            done += self.refresh_shard(lock, budget - done);
            done < budget
        })
    }

    /// Computes the stale fingerprints of a shard, but stops after about `budget` entries and
    /// members. Returns their number.
    pub(super) fn refresh_shard(&self, lock: u32, budget: usize) -> usize {
        let mut done = 0;
        while done < budget && self.shard(lock).read().fingerprints.stale_end > 0 {
            let (mut shard, end) = (self.shard(lock).write(), budget.min(done + AT_ONCE));
            while done < end
                && let Some(position) = shard.fingerprints.last_stale()
            {
                // A large collection has a running digest, so its members are not read.
                let members = shard.at(position).and_then(|entry| entry.state.members());
                done += 1 + members.map_or(0, |members| members.len().min(READ_MAX));
                // An expired key counts until it is reclaimed, which computes its fingerprint.
                self.refresh_fingerprint(db_of(lock), &mut shard, position, 0);
            }
            leave_to_others(shard);
        }
        done
    }
}

impl Entry {
    /// The fingerprint of the live state, computed without copying collections.
    fn fingerprint(&mut self, me: Replica, now_ms: u64) -> u64 {
        if self.is_past(now_ms) {
            return 0;
        }
        let ends = self.deadline(me);
        if let Some(members) = self.state.members() {
            return members.fingerprint(self.id(), &ends, &self.name, now_ms);
        }
        match self.state.in_place() {
            Some(State::Counted(counted)) => {
                counted.fold_into_key(me);
                counted.whole.key.fingerprint(&self.name, now_ms)
            }
            Some(State::Whole(whole)) => whole.key.fingerprint(&self.name, now_ms),
            _ => self.to_key(me).fingerprint(&self.name, now_ms),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_fingerprint_takes_the_place_of_a_removed_one() {
        let mut fingerprints = Fingerprints::default();
        assert_eq!([1, 3].map(|at| fingerprints.replace(at, at as u64 * 10)), [0, 0]);
        assert_eq!(fingerprints.replace(1, 11), 10);
        assert_eq!([1, 2, 3].map(|at| fingerprints.mark_stale(at)), [true, false, true]);
        // Of five entries, the last has no fingerprint.
        fingerprints.remove(1, 4);
        assert_eq!([0, 1, 2, 3].map(|at| fingerprints.get(at)), [0, 0, 0, 30]);
        fingerprints.remove(0, 3);
        fingerprints.remove(2, 2);
        assert_eq!([0, 1, 2].map(|at| fingerprints.get(at)), [30, 0, 0]);
        assert_eq!(fingerprints.last_stale(), Some(0));
    }

    #[test]
    fn the_capacity_skips_no_size_of_the_allocator() {
        let mut fingerprints = Fingerprints::default();
        for position in 0..2_000 {
            fingerprints.replace(position, 1);
            let bytes = [position + 1, fingerprints.values.capacity()].map(|len| 8 * len.max(2));
            assert_eq!(mimalloc::good_size(bytes[0]), mimalloc::good_size(bytes[1]));
        }
    }

    #[test]
    fn entries_without_fingerprints_take_no_memory() {
        let mut fingerprints = Fingerprints::default();
        fingerprints.replace(100, 0);
        fingerprints.remove(7, 100);
        assert_eq!((fingerprints.values.capacity(), fingerprints.bits.spilled()), (0, false));
    }
}
