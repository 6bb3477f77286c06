//! Iteration over the values of a long sequence.

use super::super::record::PackedRecords;
use super::{Chunked, ChunkedPosition, SequenceChunk};
use crate::collection::Value;
use std::ops::Range;

/// An iterator over packed values, from either end. It looks up each chunk once.
struct ChunkedValues<'l, V> {
    all: &'l Chunked<V>,
    left: Range<usize>,
    /// The records that remain in the chunk at the front.
    front: PackedRecords<'l>,
    /// The start of the chunk after that one, if it is known.
    next_chunk: Option<ChunkedPosition>,
    /// The values that remain in the chunk at the back.
    back: Vec<&'l [u8]>,
}

impl<V: Value + AsRef<[u8]>> Chunked<V> {
    /// The packed value of the member at an index.
    pub fn value_at(&self, index: usize) -> Option<&[u8]> {
        let position = self.position(index)?;
        let chunk = self.chunk(position)?;
        chunk.unpacked_value().or_else(|| chunk.members.value_at(position.at))
    }

    /// The packed values at these indexes. Indexes past the end are ignored.
    pub fn values(
        &self,
        indexes: Range<usize>,
    ) -> impl DoubleEndedIterator<Item = &[u8]> + ExactSizeIterator {
        let left = indexes.start.min(self.len)..indexes.end.min(self.len);
        let front = PackedRecords { block: &[], at: 0, left: 0 };
        ChunkedValues { all: self, left, front, next_chunk: None, back: Vec::new() }
    }
}

impl<V: AsRef<[u8]>> SequenceChunk<V> {
    fn unpacked_value(&self) -> Option<&[u8]> {
        self.unpacked.as_deref().map(|(_, member)| member.value.as_ref())
    }
}

impl<'l, V: Value + AsRef<[u8]>> ChunkedValues<'l, V> {
    /// Moves the front to the chunk with the member at an index, and returns that member's value.
    fn enter(&mut self, index: usize) -> Option<&'l [u8]> {
        let position = self.next_chunk.or_else(|| self.all.position(index))?;
        let chunk = self.all.chunk(position)?;
        self.next_chunk = self.all.next_chunk(position);
        if self.left.len() >= chunk.len()
            && let Some(next) = self.next_chunk.and_then(|next| self.all.chunk(next))
        {
            next.load(next.len());
        }
        chunk.unpacked_value().or_else(|| {
            self.front = chunk.members.records();
            Some(self.front.nth(position.at)?.body().value().bytes)
        })
    }
}

impl<'l, V: Value + AsRef<[u8]>> Iterator for ChunkedValues<'l, V> {
    type Item = &'l [u8];

    #[inline]
    fn next(&mut self) -> Option<&'l [u8]> {
        let index = self.left.next()?;
        match self.front.next() {
            Some(record) => Some(record.body().value().bytes),
            None => self.enter(index),
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.left.size_hint()
    }
}

impl<V: Value + AsRef<[u8]>> DoubleEndedIterator for ChunkedValues<'_, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        let index = self.left.next_back()?;
        if self.back.is_empty() {
            let position = self.all.position(index)?;
            let chunk = self.all.chunk(position)?;
            let values = chunk.members.values().take(position.at + 1).map(|(_, it)| it.bytes);
            self.back.extend(values.chain(chunk.unpacked_value()));
        }
        self.back.pop()
    }
}

impl<V: Value + AsRef<[u8]>> ExactSizeIterator for ChunkedValues<'_, V> {}
