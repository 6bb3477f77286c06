//! A list that grows in small steps.

use std::iter::Flatten;
use std::ops::{Index, IndexMut};
use std::{slice, vec};

/// Number of entries in a chunk.
pub const CHUNK: usize = 128;

/// A list that grows without moving more than one chunk, and without much spare capacity. All
/// chunks but the last are full.
#[derive(Clone, Debug)]
pub struct Chunks<T>(Vec<Vec<T>>);

impl<T> Default for Chunks<T> {
    fn default() -> Self {
        Chunks(Vec::new())
    }
}

impl<T> Chunks<T> {
    pub fn len(&self) -> usize {
        self.0.last().map_or(0, |last| (self.0.len() - 1) * CHUNK + last.len())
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
        self.0.get(position / CHUNK)?.get(position % CHUNK)
    }

    pub fn get_mut(&mut self, position: usize) -> Option<&mut T> {
        self.0.get_mut(position / CHUNK)?.get_mut(position % CHUNK)
    }

    pub fn push(&mut self, entry: T) {
        if self.0.last().is_none_or(|last| last.len() == CHUNK) {
            self.0.push(Vec::new());
        }
        if let Some(last) = self.0.last_mut() {
            if last.len() == last.capacity() {
                last.reserve_exact((last.len() / 4).clamp(1, CHUNK - last.len()));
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
        (full * CHUNK + last) * size_of::<T>() + self.0.capacity() * size_of::<Vec<T>>()
    }
}

impl<T> Index<usize> for Chunks<T> {
    type Output = T;

    fn index(&self, position: usize) -> &T {
        &self.0[position / CHUNK][position % CHUNK]
    }
}

impl<T> IndexMut<usize> for Chunks<T> {
    fn index_mut(&mut self, position: usize) -> &mut T {
        &mut self.0[position / CHUNK][position % CHUNK]
    }
}

impl<T> IntoIterator for Chunks<T> {
    type Item = T;
    type IntoIter = Flatten<vec::IntoIter<Vec<T>>>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter().flatten()
    }
}
