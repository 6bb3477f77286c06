//! Iteration over the values of a long sequence.

use super::Chunked;
use crate::collection::Value;
use std::ops::Range;
use std::vec;

/// An iterator over packed values, from either end. It looks up each chunk once.
struct ChunkedValues<'l, V> {
    all: &'l Chunked<V>,
    left: Range<usize>,
    /// The values that remain in the chunk at the front, and in the chunk at the back.
    front: vec::IntoIter<&'l [u8]>,
    back: vec::IntoIter<&'l [u8]>,
}

impl<V: Value> Chunked<V> {
    /// The packed values at these indexes. Indexes past the end are ignored.
    pub fn values(
        &self,
        indexes: Range<usize>,
    ) -> impl DoubleEndedIterator<Item = &[u8]> + ExactSizeIterator {
        let left = indexes.start.min(self.len)..indexes.end.min(self.len);
        ChunkedValues { all: self, left, front: Default::default(), back: Default::default() }
    }

    /// The values of the chunk that contains `index`, and the offset of that index in the chunk.
    fn around(&self, index: usize) -> Option<(impl Iterator<Item = &[u8]>, usize)> {
        let position = self.position(index)?;
        let values = self.chunk(position)?.members.values();
        Some((values.map(|(_, value)| value.bytes), position.at))
    }
}

impl<'l, V: Value> Iterator for ChunkedValues<'l, V> {
    type Item = &'l [u8];

    fn next(&mut self) -> Option<&'l [u8]> {
        let index = self.left.next()?;
        if self.front.as_slice().is_empty() {
            let (values, before) = self.all.around(index)?;
            let values: Vec<_> = values.skip(before).take(1 + self.left.len()).collect();
            self.front = values.into_iter();
        }
        self.front.next()
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.left.size_hint()
    }
}

impl<V: Value> DoubleEndedIterator for ChunkedValues<'_, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        let index = self.left.next_back()?;
        if self.back.as_slice().is_empty() {
            let (values, before) = self.all.around(index)?;
            let values: Vec<_> = values.take(before + 1).collect();
            self.back = values.into_iter();
        }
        self.back.next_back()
    }
}

impl<V: Value> ExactSizeIterator for ChunkedValues<'_, V> {}
