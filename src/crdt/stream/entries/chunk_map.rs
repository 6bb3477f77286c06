//! The chunks of a stream by their keys.
//!
//! Nearly all writes go to the last chunk, and a short stream has no other. So that one is stored
//! beside the tree, whose smallest node would take more memory than a short stream's entries.

use super::chunk::EntryChunk;
use crate::EntryId;
use std::collections::{BTreeMap, btree_map};
use std::iter::Chain;
use std::ops::RangeBounds;

/// A chunk after its key.
type KeyedChunk<'c> = (&'c EntryId, &'c EntryChunk);

/// An iterator over consecutive chunks.
pub(super) type ChunkRange<'c> =
    Chain<btree_map::Range<'c, EntryId, EntryChunk>, std::option::IntoIter<KeyedChunk<'c>>>;

/// An ordered map of chunks. The key of each is an id at or before its first entry.
#[derive(Clone, Debug, Default)]
pub(crate) struct ChunkMap {
    earlier: BTreeMap<EntryId, EntryChunk>,
    /// `None` only if there are no chunks.
    last: Option<(EntryId, EntryChunk)>,
}

impl ChunkMap {
    pub(super) fn len(&self) -> usize {
        self.earlier.len() + usize::from(self.last.is_some())
    }

    #[inline]
    pub(super) fn first(&self) -> Option<KeyedChunk<'_>> {
        self.earlier.first_key_value().or_else(|| self.last())
    }

    #[inline]
    pub(super) fn last(&self) -> Option<KeyedChunk<'_>> {
        self.last.as_ref().map(|(key, chunk)| (key, chunk))
    }

    pub(super) fn get(&self, key: EntryId) -> Option<&EntryChunk> {
        self.at(key).filter(|(known, _)| **known == key).map(|(_, chunk)| chunk)
    }

    /// The chunk into which an id falls.
    #[inline]
    pub(super) fn at(&self, id: EntryId) -> Option<KeyedChunk<'_>> {
        let last = self.last().filter(|(key, _)| **key <= id);
        last.or_else(|| self.earlier.range(..=id).next_back())
    }

    #[inline]
    pub(super) fn at_mut(&mut self, id: EntryId) -> Option<(EntryId, &mut EntryChunk)> {
        match &mut self.last {
            Some((key, chunk)) if *key <= id => Some((*key, chunk)),
            _ => self.earlier.range_mut(..=id).next_back().map(|(key, chunk)| (*key, chunk)),
        }
    }

    /// The key of the chunk into which an id falls, or the id itself if it precedes all chunks.
    #[inline]
    pub(super) fn key_of(&self, id: EntryId) -> EntryId {
        self.at(id).map_or(id, |(key, _)| *key)
    }

    #[inline]
    pub(super) fn range(&self, keys: impl RangeBounds<EntryId>) -> ChunkRange<'_> {
        let last = self.last().filter(|(key, _)| keys.contains(*key));
        self.earlier.range(keys).chain(last)
    }

    /// Adds a chunk with a new key.
    pub(super) fn insert(&mut self, key: EntryId, chunk: EntryChunk) {
        let earlier = match &self.last {
            Some((last, _)) if key < *last => Some((key, chunk)),
            _ => self.last.replace((key, chunk)),
        };
        self.earlier.extend(earlier);
    }

    pub(super) fn remove(&mut self, key: EntryId) -> Option<EntryChunk> {
        let chunk = match self.last.take_if(|(last, _)| *last == key) {
            Some((_, chunk)) => {
                self.last = self.earlier.pop_last();
                Some(chunk)
            }
            None => self.earlier.remove(&key),
        };
        if self.earlier.is_empty() {
            // An empty tree keeps its root.
            self.earlier = BTreeMap::new();
        }
        chunk
    }
}
