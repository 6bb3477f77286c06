//! Gives words of 64 bits indexes of 16 bits, so that many entries can share one word.

use std::num::NonZeroU16;
use std::sync::atomic::{AtomicU64, Ordering};

const PLACES: usize = 1 << 16;
/// Maximum number of buckets that a search tries.
const TRIES: usize = 64;

/// A hash table of all words that were ever given an index. Free buckets hold 0, and an index never
/// changes, so that threads need no lock. Only the pages that hold a word become resident.
#[derive(Debug)]
pub struct WordTable([AtomicU64; PLACES]);

impl WordTable {
    /// An empty table, for a `static`.
    pub const fn empty() -> WordTable {
        WordTable([const { AtomicU64::new(0) }; PLACES])
    }

    /// The index of a word. Returns `None` for the word 0, and if there are too many words.
    #[inline]
    pub fn index_of(&self, word: u64) -> Option<NonZeroU16> {
        if word == 0 {
            return None;
        }
        // Multiplicative hashing: the high bits depend on all others.
        let start = (word.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 48) as usize;
        let indexes = (start..start + TRIES).map(|place| place % PLACES);
        let is_taken = |index: &usize| {
            let place = &self.0[*index];
            let found = match place.load(Ordering::Relaxed) {
                0 => place.compare_exchange(0, word, Ordering::Relaxed, Ordering::Relaxed),
                found => Err(found),
            };
            found.map_or_else(|found| found == word, |_| true)
        };
        let index = indexes.filter(|index| *index > 0).find(is_taken)?;
        NonZeroU16::new(index as u16)
    }

    /// The word for which [`WordTable::index_of`] has returned this index.
    #[inline]
    pub fn get(&self, index: NonZeroU16) -> u64 {
        self.0[usize::from(index.get())].load(Ordering::Relaxed)
    }
}
