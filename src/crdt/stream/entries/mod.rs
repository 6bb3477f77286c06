//! The entries of a stream, in the order of their ids.
//!
//! Entries are appended, read in order and removed from the front, and most have the same fields.
//! So they are stored in chunks ([`chunk`]) of up to 64, each as the difference from the entry
//! before it ([`record`]). The form exists only in memory, so it may change.

mod body;
mod chunk;
mod range;
mod record;
mod writers;

pub use chunk::ChunkSize;
pub(crate) use range::EntryRange;
pub use range::{EntryFields, StreamEntry};

use super::{EntryId, PartKind, PartName, StreamOrder, StreamPart};
use crate::{Member, ReplicaMap, Series};
use chunk::EntryChunk;
use either::{Left, Right};
use headcount_base::{Name, Replica, Stamp, Tag};
use record::EntryRecords;
use std::collections::btree_map::OccupiedEntry;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use writers::{UNLISTED_MAX, Writers};

/// A longer stream keeps its list of writers, which is small beside its entries.
const REBUILT_CHUNKS_MAX: usize = 16;

/// The live entries of a stream.
#[derive(Clone, Debug, Default)]
pub struct StreamEntries {
    /// The chunks. The key of each is an id at or before its first entry.
    chunks: BTreeMap<EntryId, EntryChunk>,
    len: usize,
    writers: Writers,
    /// The entries that no record can hold, because several replicas have written them or they have
    /// a dead dot.
    out_of_line: BTreeMap<EntryId, Member<StreamPart>>,
}

/// The id in the name of a part, if the part is an entry.
fn id_of(name: &[u8]) -> Option<EntryId> {
    let is_entry = name.len() == 1 + EntryId::BYTES && name[0] == PartKind::Entry as u8;
    is_entry.then(|| EntryId::of_bytes(&name[1..]))
}

/// The chunk into which an id falls, and its key.
fn chunk_of(
    chunks: &BTreeMap<EntryId, EntryChunk>,
    id: EntryId,
) -> Option<(&EntryId, &EntryChunk)> {
    // Most commands and merges concern recent entries.
    let last = chunks.last_key_value().filter(|(key, _)| **key <= id);
    last.or_else(|| chunks.range(..=id).next_back())
}

/// The key of the chunk into which an id falls, or the id itself if it precedes all chunks.
fn key_of(chunks: &BTreeMap<EntryId, EntryChunk>, id: EntryId) -> EntryId {
    chunk_of(chunks, id).map_or(id, |(key, _)| *key)
}

impl StreamEntries {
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
                let keys = keys.range(key_of(&self.chunks, *ids.start())..=*ids.end());
                let chunks = keys.filter_map(|key| self.chunks.get(key));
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
            keys.range(key_of(&self.chunks, from)..).next().map(|key| from.max(*key))
        };
        self.writers.all().iter().filter_map(bound_of).min()
    }

    /// Whether the id `later` falls into another chunk than `earlier`.
    pub(crate) fn are_in_other_chunks(&self, earlier: EntryId, later: EntryId) -> bool {
        key_of(&self.chunks, later) > earlier
    }

    /// The sizes of the chunks, from the oldest on.
    pub fn chunk_sizes(&self) -> impl Iterator<Item = ChunkSize> {
        self.chunks.iter().map(|(key, chunk)| {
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
                let (_, chunk) = chunk_of(&self.chunks, id).filter(|it| id <= it.1.last_id())?;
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
        Some(self.chunks.first_key_value()?.1.records(self.writers.all()).next()?.id)
    }

    /// The highest id of any entry.
    pub fn top(&self) -> Option<EntryId> {
        self.chunks.last_key_value().map(|(_, chunk)| chunk.last_id())
    }

    /// The keys of the chunks that have to be read when a reset vector is applied. They include the
    /// last covered one of each writer, from which the index learns the highest deleted id.
    fn chunks_to_read(&self, vector: &ReplicaMap<Stamp>) -> BTreeSet<EntryId> {
        let mut found: BTreeSet<_> =
            self.out_of_line.keys().map(|id| key_of(&self.chunks, *id)).collect();
        for writer in self.writers.all() {
            let own = self.writers.chunks_of(*writer);
            let bounds =
                own.map_or(Some((&EntryId::MIN, &EntryId::MAX)), |it| it.first().zip(it.last()));
            let Some((first, last)) = bounds else { continue };
            let (upto, mut has_covered) = (vector.get(*writer).copied(), false);
            for (key, chunk) in self.chunks.range(first..=last).rev() {
                let is_covered = upto >= Some(chunk.latest);
                if !(is_covered && has_covered) && own.is_none_or(|own| own.contains(key)) {
                    has_covered |= is_covered;
                    found.insert(*key);
                }
            }
        }
        found
    }

    /// Puts an entry into its chunk. `body` is `None` if the entry is stored out of line.
    fn put_record(&mut self, id: EntryId, tag: Tag, body: Option<&[u8]>) {
        let writer = self.writers.index_of(tag.replica, &self.chunks);
        if chunk_of(&self.chunks, id).is_none()
            && let Some((key, first)) = self.chunks.pop_first()
        {
            self.chunks.insert(id, first);
            self.writers.note_move(key, id);
            self.writers.note_removal(key);
        }
        let is_last = self.chunks.last_key_value().is_some_and(|(first, _)| *first <= id);
        let before = match is_last {
            true => self.chunks.last_entry().map(OccupiedEntry::into_mut),
            false => self.chunks.range_mut(..=id).next_back().map(|(_, chunk)| chunk),
        };
        let chunk = match before {
            Some(chunk) if !chunk.is_full() => chunk,
            Some(chunk) if id <= chunk.last_id() => chunk,
            full => {
                // A new last chunk will probably become as long as the one before.
                let bytes = full.map(EntryChunk::shrink).filter(|_| is_last).unwrap_or(0);
                let chunk = EntryChunk::for_fields_of(body.unwrap_or_default(), bytes);
                self.chunks.entry(id).or_insert(chunk)
            }
        };
        let len = chunk.len();
        chunk.put(id, tag.stamp, writer, body, self.writers.all());
        self.len = self.len + chunk.len() - len;
        let right = chunk.is_overfull().then(|| chunk.split(self.writers.all()));
        self.writers.note_entry(writer, || key_of(&self.chunks, id));
        if let Some((first, right)) = right {
            self.writers.note_move(key_of(&self.chunks, id), first);
            self.chunks.insert(first, right);
        }
    }
}

impl Series<StreamPart> for StreamEntries {
    fn takes(name: &[u8]) -> bool {
        id_of(name).is_some()
    }

    fn len(&self) -> usize {
        self.len
    }

    fn contains(&self, name: &[u8]) -> bool {
        id_of(name).is_some_and(|id| self.find(id).is_some())
    }

    fn get(&self, name: &[u8]) -> Option<Member<StreamPart>> {
        Some(self.find(id_of(name)?)?.member())
    }

    fn put(&mut self, name: &[u8], member: Member<StreamPart>) {
        let Some(id) = id_of(name) else { return };
        if !self.out_of_line.is_empty() {
            self.out_of_line.remove(&id);
        }
        let tag = member.only_tag();
        let tag = tag.filter(|tag| member.value.has_one_writer() && *tag == member.value.tag());
        match tag {
            Some(tag) => self.put_record(id, tag, Some(member.value.body())),
            None => {
                self.put_record(id, member.value.tag(), None);
                self.out_of_line.insert(id, member);
            }
        }
    }

    fn remove(&mut self, name: &[u8]) {
        let Some(id) = id_of(name) else { return };
        let Some((first, chunk)) = self.chunks.range_mut(..=id).next_back() else { return };
        let (first, len) = (*first, chunk.len());
        chunk.remove(id, self.writers.all());
        self.len -= len - chunk.len();
        if chunk.len() == 0 {
            self.chunks.remove(&first);
            self.writers.note_removal(first);
        }
        if !self.out_of_line.is_empty() {
            self.out_of_line.remove(&id);
        }
        if self.len == 0 {
            *self = StreamEntries::default();
        }
    }

    fn iter_from(&self, name: &[u8]) -> impl Iterator<Item = (Name, Member<StreamPart>)> {
        let all = self.range(id_of(name).unwrap_or(EntryId::MIN)..=EntryId::MAX);
        all.map(|entry| (PartName::Entry(entry.id()).to_name(), entry.member()))
    }

    fn partly_reset(&self) -> Vec<Name> {
        self.out_of_line.keys().map(|id| PartName::Entry(*id).to_name()).collect()
    }

    fn drop_covered(&mut self, index: &mut StreamOrder, vector: &ReplicaMap<Stamp>) -> bool {
        // A stream lists the chunks of its writers once it has more than that.
        if self.chunks.len() <= UNLISTED_MAX + 1 {
            return false;
        }
        let kept = self.chunks_to_read(vector);
        if 2 * kept.len() >= self.chunks.len() {
            return false;
        }
        self.chunks = kept.iter().filter_map(|key| self.chunks.remove_entry(key)).collect();
        self.len = self.chunks.values().map(EntryChunk::len).sum();
        self.writers.retain_chunks(&kept);
        index.count_again(self);
        true
    }

    /// An entry that survives its node without its token would be added again by a retry.
    fn companions(&self, index: &StreamOrder) -> Vec<Name> {
        let Some((first, last)) = self.chunks.keys().next().zip(self.top()) else {
            return Vec::new();
        };
        index.tokens().parts_for(*first..=last, |id| self.find(id).is_some())
    }

    fn drop_writers(&mut self, index: &mut StreamOrder, is_gone: &dyn Fn(Replica) -> bool) {
        index.drop_writers(is_gone);
        // Records refer to writers by their index, so the list cannot shrink in place.
        if self.chunks.len() <= REBUILT_CHUNKS_MAX {
            let before = std::mem::take(self);
            before.iter_from(&[]).for_each(|(name, member)| self.put(&name, member));
        }
    }

    /// Estimates the size of all chunks from a sample of the first ones.
    fn heap_bytes(&self) -> usize {
        const SAMPLE: usize = 16;
        let chunks = self.chunks.len();
        let sample: usize = self.chunks.values().take(SAMPLE).map(EntryChunk::heap_bytes).sum();
        let out_of_line = size_of::<(EntryId, Member<StreamPart>)>();
        chunks * size_of::<(EntryId, EntryChunk)>()
            + sample * chunks / chunks.clamp(1, SAMPLE)
            + self.out_of_line.len() * out_of_line
            + self.writers.heap_bytes()
    }
}
