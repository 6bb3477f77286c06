//! A list that grows in small steps.

use std::iter::Flatten;
use std::ops::{Index, IndexMut};
use std::{slice, vec};

/// The usual number of entries in a chunk.
pub const CHUNK: usize = 128;
/// The most entries by which a chunk grows. A database has a thousand lists with such spare room.
const STEP_MAX: usize = 8;

/// A list that grows without moving more than one chunk, and without much spare capacity. All
/// chunks but the last are full, with `LEN` entries.
#[derive(Clone, Debug)]
pub struct Chunks<T, const LEN: usize = CHUNK>(Vec<Vec<T>>);

impl<T, const LEN: usize> Default for Chunks<T, LEN> {
    fn default() -> Self {
        Chunks(Vec::new())
    }
}

impl<T, const LEN: usize> Chunks<T, LEN> {
    pub fn len(&self) -> usize {
        self.0.last().map_or(0, |last| (self.0.len() - 1) * LEN + last.len())
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn iter(&self) -> Flatten<slice::Iter<'_, Vec<T>>> {
        self.0.iter().flatten()
    }

    pub fn iter_mut(&mut self) -> Flatten<slice::IterMut<'_, Vec<T>>> {
        self.0.iter_mut().flatten()
    }

    /// Prefetches the list of chunks, which [`Chunks::get`] reads before the entry.
    #[inline]
    pub fn prefetch(&self) {
        crate::prefetch(&*self.0);
    }

    pub fn get(&self, position: usize) -> Option<&T> {
        self.0.get(position / LEN)?.get(position % LEN)
    }

    pub fn get_mut(&mut self, position: usize) -> Option<&mut T> {
        self.0.get_mut(position / LEN)?.get_mut(position % LEN)
    }

    pub fn push(&mut self, entry: T) {
        if self.0.last().is_none_or(|last| last.len() == LEN) {
            self.0.push(Vec::new());
        }
        let len = self.len();
        if let Some(last) = self.0.last_mut() {
            if last.len() == last.capacity() {
                // The allocator rounds sizes up, so it moves a long chunk only at some steps.
                last.reserve_exact((len / 4).clamp(1, STEP_MAX).min(LEN - last.len()));
            }
            last.push(entry);
        }
    }

    pub fn pop(&mut self) -> Option<T> {
        let last = self.0.last_mut()?;
        let entry = last.pop();
        if last.is_empty() {
            self.0.pop();
        }
        entry
    }

    /// The chunks, which the caller may take out if it puts them back before any other call.
    pub fn chunks_mut(&mut self) -> &mut [Vec<T>] {
        &mut self.0
    }

    pub(crate) fn shrink_to_fit(&mut self) {
        self.0.last_mut().into_iter().for_each(Vec::shrink_to_fit);
    }

    /// Heap bytes of the list, without what its entries hold.
    pub fn heap_bytes(&self) -> usize {
        let (full, last) = (self.0.len().saturating_sub(1), self.0.last().map_or(0, Vec::capacity));
        (full * LEN + last) * size_of::<T>() + self.0.capacity() * size_of::<Vec<T>>()
    }
}

impl<T, const LEN: usize> Index<usize> for Chunks<T, LEN> {
    type Output = T;

    fn index(&self, position: usize) -> &T {
        &self.0[position / LEN][position % LEN]
    }
}

impl<T, const LEN: usize> IndexMut<usize> for Chunks<T, LEN> {
    fn index_mut(&mut self, position: usize) -> &mut T {
        &mut self.0[position / LEN][position % LEN]
    }
}

impl<T, const LEN: usize> IntoIterator for Chunks<T, LEN> {
    type Item = T;
    type IntoIter = Flatten<vec::IntoIter<Vec<T>>>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter().flatten()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_has_room_for_few_more_entries() {
        let mut list = Chunks::<usize>::default();
        for len in 1..=3 * CHUNK {
            list.push(len);
            let capacity: usize = list.0.iter().map(Vec::capacity).sum();
            assert!(capacity - len < STEP_MAX && capacity - len <= len / 4, "{capacity} for {len}");
            assert_eq!((list.len(), list[len - 1]), (len, len));
        }
    }
}
