//! The deadlines whose expiry is causally stable, which means that all nodes know of it.
//!
//! Millions of keys may expire at once. So a shard keeps only hashes of the key and of the
//! deadline's tag, and finds the tag itself in the entry. The collector finds them here, too, and
//! needs no list of its own.

use super::ListedKey;
use headcount_base::Tag;
use headcount_crdt::GcCycle;
use smallvec::SmallVec;
use std::ops::Range;

/// The stable deadlines of a shard, sorted.
#[derive(Debug, Default)]
pub(crate) struct StableDeadlines(Vec<StableDeadline>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct StableDeadline {
    key: u64,
    tag: u32,
    /// A deadline is stored once for each GC cycle that has listed it.
    gc_cycle: GcCycle,
}

impl StableDeadlines {
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The number of stable deadlines of the key with this hash.
    pub(crate) fn count(&self, key: u64) -> usize {
        self.0[self.range(key)].chunk_by(|one, next| one.tag == next.tag).count()
    }

    pub(crate) fn contains(&self, key: u64, tag: Tag) -> bool {
        self.0.binary_search_by_key(&(key, ListedKey::check_of(tag)), |it| (it.key, it.tag)).is_ok()
    }

    pub(crate) fn add(&mut self, key: u64, tags: &[Tag], gc_cycle: GcCycle) {
        let Range { start, end } = self.range(key);
        if self.0.len() + tags.len() > self.0.capacity() {
            self.0.reserve_exact(tags.len() + self.0.len() / 8);
        }
        let new = |tag: &Tag| StableDeadline { key, tag: ListedKey::check_of(*tag), gc_cycle };
        self.0.splice(end..end, tags.iter().map(new));
        self.0[start..end + tags.len()].sort_unstable();
    }

    /// Removes the stable deadlines of a key that have none of these tags.
    pub(crate) fn retain(&mut self, key: u64, tags: &[Tag]) {
        let mut kept: SmallVec<u32, 4> = tags.iter().copied().map(ListedKey::check_of).collect();
        kept.sort_unstable();
        self.0
            .extract_if(self.range(key), |it| kept.binary_search(&it.tag).is_err())
            .for_each(drop);
        if self.0.len() <= self.0.capacity() / 4 {
            self.0.shrink_to_fit();
        }
    }

    /// The deadlines that a GC cycle has listed, sorted.
    pub(crate) fn listed_in(&self, db: u16, gc_cycle: GcCycle) -> Vec<ListedKey> {
        let listed = self.0.iter().filter(|it| it.gc_cycle == gc_cycle);
        listed.map(|it| ListedKey { db, hash: it.key, check: it.tag }).collect()
    }

    fn range(&self, key: u64) -> Range<usize> {
        let start = self.0.partition_point(|it| it.key < key);
        start..start + self.0[start..].iter().take_while(|it| it.key == key).count()
    }
}
