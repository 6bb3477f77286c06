//! The entries of a stream, in the order of their ids.
//!
//! Entries are appended, read in order and removed from the front, and most have the same fields.
//! So they are stored in chunks ([`chunk`]) of up to 64, each as the difference from the entry
//! before it ([`record`]). The form exists only in memory, so it may change.

mod body;
mod chunk;
mod chunk_map;
mod range;
mod record;
mod writers;

pub use chunk::ChunkSize;
pub(crate) use range::EntryRange;
pub use range::{EntryFields, StreamEntry};

use super::{EntryId, StreamPart};
use crate::{Member, ReplicaMap};
use chunk::EntryChunk;
use chunk_map::ChunkMap;
use either::{Left, Right};
use headcount_base::{Replica, Stamp, Tag};
use record::EntryRecords;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use writers::{UNLISTED_MAX, Writers};

/// A longer stream keeps its list of writers, which is small beside its entries.
const REBUILT_CHUNKS_MAX: usize = 16;

/// The live entries of a stream.
#[derive(Clone, Debug, Default)]
pub struct StreamEntries {
    chunks: ChunkMap,
    len: usize,
    writers: Writers,
    /// The entries that no record can hold, because several replicas have written them or they have
    /// a dead dot.
    out_of_line: BTreeMap<EntryId, Member<StreamPart>>,
}

impl StreamEntries {
    #[inline]
    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// The entries within a range of ids, from either end.
    pub(crate) fn range(&self, ids: RangeInclusive<EntryId>) -> EntryRange<'_> {
        EntryRange::new(self, ids)
    }

    /// The entries of one writer within a range of ids, which must not be empty. Chunks without
    /// such entries are not read.
    pub(crate) fn written_by(
        &self,
        writer: Replica,
        ids: RangeInclusive<EntryId>,
    ) -> impl Iterator<Item = StreamEntry<'_>> {
        let candidates = match self.writers.chunks_of(writer) {
            None => Left(self.range(ids)),
            Some(keys) => {
                let keys = keys.range(self.chunks.key_of(*ids.start())..=*ids.end());
                let chunks = keys.filter_map(|key| self.chunks.get(*key));
                let records = chunks.flat_map(|chunk| chunk.records(self.writers.all()));
                let records = records.filter(move |record| ids.contains(&record.id));
                Right(records.map(|record| StreamEntry { entries: self, record }))
            }
        };
        candidates.filter(move |entry| entry.tag().replica == writer)
    }

    /// A lower bound of the ids of the entries that follow the id which `passed` returns for their
    /// writer; `None` if there can be no such entry. No chunk is read.
    pub(crate) fn bound_after(&self, passed: impl Fn(Replica) -> EntryId) -> Option<EntryId> {
        let bound_of = |writer: &Replica| {
            let from = passed(*writer).next()?;
            let Some(keys) = self.writers.chunks_of(*writer) else { return Some(from) };
            keys.range(self.chunks.key_of(from)..).next().map(|key| from.max(*key))
        };
        self.writers.all().iter().filter_map(bound_of).min()
    }

    /// Whether the id `later` falls into another chunk than `earlier`.
    pub(crate) fn are_in_other_chunks(&self, earlier: EntryId, later: EntryId) -> bool {
        self.chunks.key_of(later) > earlier
    }

    /// The sizes of the chunks, from the oldest on.
    pub fn chunk_sizes(&self) -> impl Iterator<Item = ChunkSize> {
        self.chunks.range(..).map(|(key, chunk)| {
            let out_of_line = self.out_of_line.range(*key..=chunk.last_id());
            chunk.size(out_of_line.map(|(_, member)| member.value.body().len()).sum())
        })
    }

    pub fn find(&self, id: EntryId) -> Option<StreamEntry<'_>> {
        self.finder()(id)
    }

    /// Returns a function like [`StreamEntries::find`], which reads each chunk only once as long as
    /// the ids rise.
    pub fn finder<'s>(&'s self) -> impl FnMut(EntryId) -> Option<StreamEntry<'s>> {
        // The records have all entries after `passed`, up to `last`.
        let (mut records, mut passed, mut last) =
            (EntryRecords::default(), EntryId::MAX, EntryId::MIN);
        move |id| {
            if id <= passed || id > last {
                let (_, chunk) = self.chunks.at(id).filter(|it| id <= it.1.last_id())?;
                (records, last) = (chunk.records_near(id, self.writers.all()), chunk.last_id());
            }
            passed = id;
            let mut rest = records.clone();
            let record = rest.find(|record| record.id >= id).filter(|record| record.id == id)?;
            records = rest;
            Some(StreamEntry { entries: self, record })
        }
    }

    /// The number of entries with ids above `id`. The chunks are counted from the nearer end.
    pub fn count_after(&self, id: EntryId) -> usize {
        let Some(from) = id.next() else { return 0 };
        let (mut earlier, mut later) = (self.chunks.range(..from), self.chunks.range(from..));
        let of_id = earlier.clone().next_back().map(|(_, chunk)| chunk);
        let records = of_id.into_iter().flat_map(|chunk| chunk.records(self.writers.all()));
        let in_chunk = records.filter(|record| record.id >= from).count();
        let (mut in_earlier, mut in_later) = (0, 0);
        loop {
            match (earlier.next(), later.next()) {
                (None, _) => return in_chunk + self.len - in_earlier,
                (_, None) => return in_chunk + in_later,
                (Some((_, one)), Some((_, other))) => {
                    (in_earlier, in_later) = (in_earlier + one.len(), in_later + other.len());
                }
            }
        }
    }

    /// The lowest id of any entry.
    pub fn first(&self) -> Option<EntryId> {
        Some(self.chunks.first()?.1.records(self.writers.all()).next()?.id)
    }

    /// The highest id of any entry.
    pub fn top(&self) -> Option<EntryId> {
        self.chunks.last().map(|(_, chunk)| chunk.last_id())
    }

    /// The keys of the chunks that have to be read when a reset vector is applied. They include the
    /// last covered one of each writer, from which the index learns the highest deleted id.
    fn chunks_to_read(&self, vector: &ReplicaMap<Stamp>) -> BTreeSet<EntryId> {
        let mut found: BTreeSet<_> =
            self.out_of_line.keys().map(|id| self.chunks.key_of(*id)).collect();
        for writer in self.writers.all() {
            let own = self.writers.chunks_of(*writer);
            let bounds =
                own.map_or(Some((&EntryId::MIN, &EntryId::MAX)), |it| it.first().zip(it.last()));
            let Some((first, last)) = bounds else { continue };
            let (upto, mut has_covered) = (vector.get(*writer).copied(), false);
            for (key, chunk) in self.chunks.range(*first..=*last).rev() {
                let is_covered = upto >= Some(chunk.latest);
                if !(is_covered && has_covered) && own.is_none_or(|own| own.contains(key)) {
                    has_covered |= is_covered;
                    found.insert(*key);
                }
            }
        }
        found
    }

    /// Puts an entry into its chunk, and returns whether it is new. `body` is `None` if the entry
    /// is stored out of line. An entry with the same id is kept unless the new one `replaces` it.
    fn put_record(&mut self, id: EntryId, tag: Tag, body: Option<&[u8]>, replaces: bool) -> bool {
        let writer = self.writers.index_of(tag.replica, &self.chunks);
        if self.chunks.at(id).is_none_or(|(_, it)| it.is_full() && id > it.last_id()) {
            self.make_room_for(id, body.unwrap_or_default());
        }
        let Some((key, chunk)) = self.chunks.at_mut(id) else { return false };
        let len = chunk.len();
        chunk.put((id, tag.stamp, writer), body, replaces, self.writers.all());
        let is_new = chunk.len() > len;
        self.len += usize::from(is_new);
        let right = chunk.is_overfull().then(|| chunk.split(self.writers.all()));
        self.writers.note_entry(writer, key);
        if let Some((first, right)) = right {
            self.writers.note_move(key, first);
            self.chunks.insert(first, right);
        }
        is_new
    }

    /// Provides a chunk for an entry that precedes all chunks, or follows a full one.
    #[cold]
    fn make_room_for(&mut self, id: EntryId, body: &[u8]) {
        if let Some(key) = self.chunks.first().map(|(key, _)| *key).filter(|key| id < *key)
            && let Some(first) = self.chunks.remove(key)
        {
            self.chunks.insert(id, first);
            self.writers.note_move(key, id);
            return self.writers.note_removal(key);
        }
        // A new last chunk will probably become as long as the one before.
        let is_last = self.top() < Some(id);
        let bytes = self.chunks.at_mut(id).map(|(_, full)| full.shrink()).filter(|_| is_last);
        self.chunks.insert(id, EntryChunk::for_fields_of(body, bytes.unwrap_or(0)));
    }

    /// Adds an entry that one replica has written. Returns false, and changes no entry, if the id
    /// is taken.
    pub(super) fn put_new(&mut self, id: EntryId, tag: Tag, body: &[u8]) -> bool {
        self.put_record(id, tag, Some(body), false)
    }

    /// Adds an entry, or replaces it.
    pub(super) fn put(&mut self, id: EntryId, member: Member<StreamPart>) {
        if !self.out_of_line.is_empty() {
            self.out_of_line.remove(&id);
        }
        match member.only_write() {
            Some((tag, body)) => _ = self.put_record(id, tag, Some(body), true),
            None => {
                self.put_record(id, member.value.tag(), None, true);
                self.out_of_line.insert(id, member);
            }
        }
    }

    pub(super) fn remove(&mut self, id: EntryId) {
        let Some((key, chunk)) = self.chunks.at_mut(id) else { return };
        let len = chunk.len();
        chunk.remove(id, self.writers.all());
        self.len -= len - chunk.len();
        if chunk.len() == 0 {
            self.chunks.remove(key);
            self.writers.note_removal(key);
        }
        if !self.out_of_line.is_empty() {
            self.out_of_line.remove(&id);
        }
        if self.len == 0 {
            *self = StreamEntries::default();
        }
    }

    /// The ids of the entries that are stored out of line. No other has a dead dot.
    pub(super) fn out_of_line(&self) -> impl Iterator<Item = EntryId> {
        self.out_of_line.keys().copied()
    }

    /// Drops the chunks that a reset vector covers, unless they are few. Returns whether it has
    /// dropped any.
    pub(super) fn drop_covered(&mut self, vector: &ReplicaMap<Stamp>) -> bool {
        // A stream lists the chunks of its writers once it has more than that.
        if self.chunks.len() <= UNLISTED_MAX + 1 {
            return false;
        }
        let kept = self.chunks_to_read(vector);
        if 2 * kept.len() >= self.chunks.len() {
            return false;
        }
        let mut before = std::mem::take(&mut self.chunks);
        for (key, chunk) in kept.iter().filter_map(|key| Some((*key, before.remove(*key)?))) {
            self.chunks.insert(key, chunk);
        }
        self.len = self.chunks.range(..).map(|(_, chunk)| chunk.len()).sum();
        self.writers.retain_chunks(&kept);
        true
    }

    /// Drops the writers that have no entries, unless the stream is long.
    pub(super) fn drop_unused_writers(&mut self) {
        // Records refer to writers by their index, so the list cannot shrink in place.
        if self.chunks.len() <= REBUILT_CHUNKS_MAX {
            let before = std::mem::take(self);
            before.range(EntryId::MIN..=EntryId::MAX).for_each(|it| self.put(it.id(), it.member()));
        }
    }

    /// Prefetches what appending an entry reads and writes.
    #[inline]
    pub(super) fn load(&self) {
        self.chunks.last().into_iter().for_each(|(_, chunk)| chunk.load_end());
    }

    /// Estimates the size of all chunks from a sample of the first ones.
    pub(super) fn heap_bytes(&self) -> usize {
        const SAMPLE: usize = 16;
        let chunks = self.chunks.len();
        let sample: usize = self.chunks.range(..).take(SAMPLE).map(|it| it.1.heap_bytes()).sum();
        let out_of_line = size_of::<(EntryId, Member<StreamPart>)>();
        chunks.saturating_sub(1) * size_of::<(EntryId, EntryChunk)>()
            + sample * chunks / chunks.clamp(1, SAMPLE)
            + self.out_of_line.len() * out_of_line
            + self.writers.heap_bytes()
    }
}
