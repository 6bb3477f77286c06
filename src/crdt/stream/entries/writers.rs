//! The writers of a stream's entries, and the chunks that contain entries of each.

use crate::EntryId;
use headcount_base::Replica;
use std::collections::BTreeSet;

#[derive(Clone, Debug, Default)]
pub(crate) struct Writers {
    /// The records refer to their writers by the index in this list. A new writer takes the index
    /// of one that has no chunks left.
    all: Vec<Replica>,
    /// For each writer, the keys of the chunks that may have entries of it. Empty as long as there
    /// is only one writer.
    chunks: Vec<BTreeSet<EntryId>>,
}

impl Writers {
    pub(crate) fn all(&self) -> &[Replica] {
        &self.all
    }

    /// Returns the index of a writer, which is added if it is new. `chunks` are the keys of all
    /// chunks.
    pub(crate) fn index_of(
        &mut self,
        writer: Replica,
        chunks: impl Iterator<Item = EntryId>,
    ) -> usize {
        self.all.iter().rposition(|known| *known == writer).unwrap_or_else(|| {
            if let Some(free) = self.chunks.iter().position(BTreeSet::is_empty) {
                self.all[free] = writer;
                return free;
            }
            self.all.push(writer);
            match self.all.len() {
                1 => {}
                2 => self.chunks = vec![chunks.collect(), BTreeSet::new()],
                _ => self.chunks.push(BTreeSet::new()),
            }
            self.all.len() - 1
        })
    }

    /// The keys of the chunks that may have entries of a writer; `None` if any chunk may.
    pub(crate) fn chunks_of(&self, writer: Replica) -> Option<&BTreeSet<EntryId>> {
        self.chunks.get(self.all.iter().position(|known| *known == writer)?)
    }

    /// Records that the writer with this index has an entry in the chunk whose key `chunk` returns.
    pub(crate) fn note_entry(&mut self, writer: usize, chunk: impl FnOnce() -> EntryId) {
        if let Some(chunks) = self.chunks.get_mut(writer) {
            let key = chunk();
            if chunks.last() != Some(&key) {
                chunks.insert(key);
            }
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
        self.all.capacity() * size_of::<Replica>()
            + self.chunks.capacity() * size_of::<BTreeSet<EntryId>>()
            + keys * size_of::<EntryId>()
    }
}
