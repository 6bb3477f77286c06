//! The deadlines whose expiry is causally stable, which means that all nodes know of it.
//!
//! Millions of keys may expire at once. So a shard keeps only hashes of the key and of the
//! deadline's tag, and finds the tag itself in the entry.

use super::ListedKey;
use headcount_base::Tag;
use std::ops::Range;

/// The stable deadlines of a shard, sorted.
#[derive(Debug, Default)]
pub(crate) struct StableDeadlines(Vec<StableDeadline>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(C, packed(4))]
struct StableDeadline {
    key: u64,
    tag: u32,
}

impl StableDeadline {
    fn new(key: u64, tag: Tag) -> StableDeadline {
        StableDeadline { key, tag: ListedKey::check_of(tag) }
    }
}

impl StableDeadlines {
    #[inline]
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The number of stable deadlines of the key with this hash.
    pub(crate) fn count(&self, key: u64) -> usize {
        self.range(key).len()
    }

    pub(crate) fn contains(&self, key: u64, tag: Tag) -> bool {
        self.0.binary_search(&StableDeadline::new(key, tag)).is_ok()
    }

    /// Replaces the stable deadlines of a key.
    pub(crate) fn set(&mut self, key: u64, tags: &[Tag]) {
        let range = self.range(key);
        let (start, len) = (range.start, self.0.len() - range.len() + tags.len());
        if len > self.0.capacity() {
            self.0.reserve_exact(tags.len() + len / 8);
        }
        self.0.splice(range, tags.iter().map(|tag| StableDeadline::new(key, *tag)));
        self.0[start..start + tags.len()].sort_unstable();
        if len <= self.0.capacity() / 4 {
            self.0.shrink_to_fit();
        }
    }

    fn range(&self, key: u64) -> Range<usize> {
        let start = self.0.partition_point(|it| { it.key } < key);
        start..start + self.0[start..].iter().take_while(|it| { it.key } == key).count()
    }
}
