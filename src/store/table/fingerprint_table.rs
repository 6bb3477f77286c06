//! What a shard knows of the fingerprints of its entries, by their positions in its table.
//!
//! Each entry adds one number to the digest of its hash slot, and the shard has to know that number
//! in order to take it out again. [`Held`] lists the ways of knowing it. They are outside the
//! entries, so that they take no memory on a node without peers.

use crate::locks::sync::Mutex;
use headcount_base::hash::hash_name;
use headcount_base::{Replica, prefetch};
use smallvec::SmallVec;

/// What an entry adds to the digests.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Held {
    /// A fingerprint, which may be stale. It takes 8 bytes, unless it is 0.
    Stored(u64),
    /// A constant instead of the stale fingerprint of a live counter. It is odd, so that its hash
    /// slot does not seem empty, and each process has its own, so that no two nodes seem equal.
    Placeholder,
    /// The fingerprint of a counter as it is now. It has to be stored before the counter changes.
    Derived,
}

impl Held {
    /// The number in the digests. A derived fingerprint has been stored before this is called.
    pub(crate) fn in_digests(self) -> u64 {
        debug_assert_ne!(self, Held::Derived);
        if let Held::Stored(fingerprint) = self { fingerprint } else { hash_name(&[]) | 1 }
    }
}

#[derive(Debug, Default)]
#[repr(C)]
pub(crate) struct Fingerprints {
    /// This node's replica when the derived fingerprints were computed; `None` if there were none.
    derived_as: Option<Replica>,
    /// Every merge and drain reads its block, so those of a small shard are in the shard itself.
    blocks: SmallVec<Block, 2>,
    /// No position in the `blocks` from this index on is stale.
    stale_end: usize,
    rescued: Rescued,
}

/// The positions and fingerprints of counters that were incremented under a shared lock while their
/// fingerprints were derived. The next drain stores them at the latest.
pub(super) type Rescued = Mutex<Vec<(usize, u64)>>;

/// The fingerprints at 64 positions.
#[derive(Debug, Default)]
struct Block {
    /// The positions whose fingerprint is not 0.
    present: u64,
    stale: u64,
    /// The positions that have one of the `values`, which are in the same order.
    stored: u64,
    values: Box<[u64]>,
}

#[inline]
fn bit_of(position: usize) -> u64 {
    1 << (position % 64)
}

impl Block {
    /// The number of values before that of the position with this bit.
    #[inline]
    fn rank(&self, bit: u64) -> usize {
        (self.stored & (bit - 1)).count_ones() as usize
    }

    #[inline]
    fn get(&self, bit: u64) -> Held {
        match [self.present, self.stored, self.stale].map(|word| word & bit != 0) {
            [false, ..] => Held::Stored(0),
            [_, true, _] => Held::Stored(self.values[self.rank(bit)]),
            [_, _, true] => Held::Placeholder,
            _ => Held::Derived,
        }
    }

    fn set(&mut self, bit: u64, held: Held) {
        let value = match held {
            Held::Stored(0) | Held::Placeholder | Held::Derived => None,
            Held::Stored(value) => Some(value),
        };
        let rank = self.rank(bit);
        match (value, self.stored & bit != 0) {
            (None, false) => {}
            (Some(value), true) => self.values[rank] = value,
            (value, _) => {
                let mut values = std::mem::take(&mut self.values).into_vec();
                if let Some(value) = value {
                    values.reserve_exact(1);
                    values.insert(rank, value);
                } else {
                    values.remove(rank);
                }
                (self.values, self.stored) = (values.into(), self.stored ^ bit);
            }
        }
        let put = |word: u64, is_set: bool| if is_set { word | bit } else { word & !bit };
        self.present = put(self.present, held != Held::Stored(0));
        self.stale = put(self.stale, held == Held::Placeholder);
    }
}

impl Fingerprints {
    #[inline]
    pub(crate) fn get(&self, position: usize) -> Held {
        self.blocks.get(position / 64).map_or(Held::Stored(0), |it| it.get(bit_of(position)))
    }

    fn is_stale(&self, position: usize) -> bool {
        self.blocks.get(position / 64).is_some_and(|block| block.stale & bit_of(position) != 0)
    }

    /// Marks a stored fingerprint as stale. Returns false, and does nothing, if it is 0.
    #[inline]
    pub(super) fn mark_stale(&mut self, position: usize) -> bool {
        let Some(block) = self.blocks.get_mut(position / 64) else { return false };
        let bit = block.present & bit_of(position);
        block.stale |= bit;
        self.stale_end = self.stale_end.max(position / 64 + 1);
        bit != 0
    }

    pub(super) fn may_have_stale(&self) -> bool {
        self.stale_end > 0
    }

    /// The last position whose fingerprint is stale.
    pub(super) fn last_stale(&mut self) -> Option<usize> {
        let last = self.blocks.iter().take(self.stale_end).rposition(|block| block.stale != 0);
        self.stale_end = last.map_or(0, |last| last + 1);
        last.map(|last| 64 * last + self.blocks[last].stale.ilog2() as usize)
    }

    /// Prefetches the block of a position.
    #[inline]
    pub(super) fn load(&self, position: usize) {
        self.blocks.get(position / 64).into_iter().for_each(prefetch);
    }

    /// Replaces what is held for a position, and returns what was held before.
    pub(super) fn replace(&mut self, position: usize, held: Held) -> Held {
        let before = self.get(position);
        if held != Held::Stored(0) && self.blocks.len() <= position / 64 {
            self.blocks.resize_with(position / 64 + 1, Block::default);
        }
        if let Some(block) = self.blocks.get_mut(position / 64) {
            block.set(bit_of(position), held);
        }
        if held == Held::Placeholder {
            self.mark_stale(position);
        }
        before
    }

    /// The replica with which derived fingerprints have to be computed, if there may be any.
    #[inline]
    pub(super) fn derived_as(&self) -> Option<Replica> {
        self.derived_as
    }

    /// Drops a stored fingerprint that the node has just computed as `me`.
    pub(super) fn derive(&mut self, position: usize, me: Replica) {
        if self.derived_as != Some(me)
            && self.blocks.iter().all(|it| it.present & !(it.stale | it.stored) == 0)
        {
            self.derived_as = Some(me);
        }
        // What was rescued for an earlier state of the counter must not apply to this one.
        self.store_rescued();
        if self.derived_as == Some(me) && self.get(position) != Held::Stored(0) {
            self.replace(position, Held::Derived);
        }
    }

    /// Keeps a derived fingerprint for a caller that holds the shard shared, and is about to
    /// increment the counter. If several threads do so at once, only the first one's fingerprint
    /// counts: it is computed under the mutex, and so before any of their increments.
    pub(super) fn rescue(&self, position: usize, compute: impl FnOnce() -> u64) {
        let mut rescued = self.rescued.lock();
        rescued.push((position, compute()));
    }

    pub(super) fn store_rescued(&mut self) {
        for (position, fingerprint) in std::mem::take(self.rescued.get_mut()) {
            if self.get(position) == Held::Derived {
                self.replace(position, Held::Stored(fingerprint));
            }
        }
    }

    /// Mirrors a removal from the table, which has moved the entry at `last` to `position`.
    pub(crate) fn remove(&mut self, position: usize, last: usize) {
        if self.derived_as.is_some() {
            self.store_rescued();
        }
        let is_stale = self.is_stale(last);
        let moved = self.replace(last, Held::Stored(0));
        self.blocks.truncate(last.div_ceil(64));
        if position != last {
            self.replace(position, moved);
            if is_stale {
                self.mark_stale(position);
            }
        }
        if self.blocks.len() < self.blocks.capacity() / 4 {
            self.blocks.shrink_to_fit();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Held::{Derived, Placeholder, Stored};

    const ME: Replica = Replica { node: 1, epoch: 5 };

    #[test]
    fn the_last_fingerprint_takes_the_place_of_a_removed_one() {
        let mut fingerprints = Fingerprints::default();
        let before = [3, 1].map(|at| fingerprints.replace(at, Stored(at as u64 * 10)));
        assert_eq!(before, [Stored(0); 2]);
        assert_eq!(fingerprints.replace(1, Stored(11)), Stored(10));
        assert_eq!([1, 2, 3].map(|at| fingerprints.mark_stale(at)), [true, false, true]);
        // Of five entries, the last has no fingerprint.
        fingerprints.remove(1, 4);
        assert_eq!([0, 1, 2, 3].map(|at| fingerprints.get(at)), [0, 0, 0, 30].map(Stored));
        fingerprints.remove(0, 3);
        fingerprints.remove(2, 2);
        assert_eq!([0, 1, 2].map(|at| fingerprints.get(at)), [30, 0, 0].map(Stored));
        assert_eq!(fingerprints.last_stale(), Some(0));
    }

    #[test]
    fn only_stored_fingerprints_take_memory() {
        let mut fingerprints = Fingerprints::default();
        fingerprints.replace(1_000, Stored(0));
        fingerprints.remove(7, 1_000);
        assert!(fingerprints.blocks.is_empty());
        (0..4).for_each(|at| _ = fingerprints.replace(at, Stored(at as u64 + 10)));
        fingerprints.derive(0, ME);
        fingerprints.replace(2, Placeholder);
        let all = [0, 1, 2, 3].map(|at| fingerprints.get(at));
        assert_eq!(all, [Derived, Stored(11), Placeholder, Stored(13)]);
        assert_eq!((fingerprints.blocks[0].values.len(), fingerprints.last_stale()), (2, Some(2)));
    }

    #[test]
    fn the_first_rescued_fingerprint_follows_its_entry() {
        let mut fingerprints = Fingerprints::default();
        fingerprints.replace(70, Stored(10));
        fingerprints.derive(70, ME);
        fingerprints.rescue(70, || 10);
        fingerprints.rescue(70, || 11);
        fingerprints.remove(3, 70);
        assert_eq!([3, 70].map(|at| fingerprints.get(at)), [10, 0].map(Stored));
    }

    #[test]
    fn all_derived_fingerprints_are_of_one_replica() {
        let (mut fingerprints, later) = (Fingerprints::default(), Replica { epoch: 6, ..ME });
        for (at, me) in [(0, ME), (1, later)] {
            fingerprints.replace(at, Stored(10));
            fingerprints.derive(at, me);
        }
        assert_eq!((fingerprints.get(1), fingerprints.derived_as()), (Stored(10), Some(ME)));
        fingerprints.replace(0, Stored(10));
        fingerprints.derive(1, later);
        assert_eq!((fingerprints.get(1), fingerprints.derived_as()), (Derived, Some(later)));
    }
}
