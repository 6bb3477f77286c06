//! The writers of a stream's entries, and the chunks that contain entries of each.

use super::chunk::EntryChunk;
use super::chunk_map::ChunkMap;
use crate::EntryId;
use headcount_base::Replica;
use smallvec::SmallVec;
use std::collections::BTreeSet;

/// With up to this many chunks and writers, reading all chunks is cheaper than listing them.
pub(super) const UNLISTED_MAX: usize = 4;

#[derive(Clone, Debug, Default)]
pub(crate) struct Writers {
    /// The records refer to their writers by the index in this list. A new writer takes the index
    /// of one that has no chunks left.
    all: SmallVec<Replica, 3>,
    /// For each writer, the keys of the chunks that may have entries of it. Empty as long as there
    /// is only one writer, or the stream is short.
    chunks: Vec<BTreeSet<EntryId>>,
}

impl Writers {
    #[inline]
    pub(crate) fn all(&self) -> &[Replica] {
        &self.all
    }

    /// Returns the index of a writer, which is added if it is new.
    pub(crate) fn index_of(&mut self, writer: Replica, chunks: &ChunkMap) -> usize {
        let known = self.all.iter().rposition(|known| *known == writer);
        let writers = self.all.len() + usize::from(known.is_none());
        if self.chunks.is_empty() && writers > 1 && writers.max(chunks.len()) > UNLISTED_MAX {
            self.list_chunks(chunks);
        }
        known.unwrap_or_else(|| {
            if let Some(free) = self.chunks.iter().position(BTreeSet::is_empty) {
                self.all[free] = writer;
                return free;
            }
            self.all.push(writer);
            if !self.chunks.is_empty() {
                self.chunks.push(BTreeSet::new());
            }
            self.all.len() - 1
        })
    }

    /// Begins to list the chunks of each writer. They are few, unless there was only one writer.
    #[cold]
    fn list_chunks(&mut self, chunks: &ChunkMap) {
        let keys_of = |writer: usize| {
            let has_entries = |chunk: &EntryChunk| {
                self.all.len() == 1 || chunk.records(&self.all).any(|it| it.writer == writer)
            };
            chunks.range(..).filter(|(_, chunk)| has_entries(chunk)).map(|(key, _)| *key).collect()
        };
        self.chunks = (0..self.all.len()).map(keys_of).collect();
    }

    /// The keys of the chunks that may have entries of a writer; `None` if any chunk may.
    pub(crate) fn chunks_of(&self, writer: Replica) -> Option<&BTreeSet<EntryId>> {
        self.chunks.get(self.all.iter().position(|known| *known == writer)?)
    }

    /// Records that the writer with this index has an entry in the chunk with this key.
    pub(crate) fn note_entry(&mut self, writer: usize, key: EntryId) {
        if let Some(chunks) = self.chunks.get_mut(writer).filter(|it| it.last() != Some(&key)) {
            chunks.insert(key);
        }
    }

    /// Records that entries of the chunk with the key `from` have moved to that with the key `to`.
    pub(crate) fn note_move(&mut self, from: EntryId, to: EntryId) {
        for chunks in self.chunks.iter_mut().filter(|chunks| chunks.contains(&from)) {
            chunks.insert(to);
        }
    }

    /// Records that no chunk has this key any more.
    pub(crate) fn note_removal(&mut self, chunk: EntryId) {
        self.chunks.iter_mut().for_each(|chunks| _ = chunks.remove(&chunk));
    }

    /// Records that only chunks with these keys are left.
    pub(crate) fn retain_chunks(&mut self, kept: &BTreeSet<EntryId>) {
        self.chunks.iter_mut().for_each(|chunks| *chunks = &*chunks & kept);
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        let keys: usize = self.chunks.iter().map(BTreeSet::len).sum();
        usize::from(self.all.spilled()) * self.all.capacity() * size_of::<Replica>()
            + self.chunks.capacity() * size_of::<BTreeSet<EntryId>>()
            + keys * size_of::<EntryId>()
    }
}
