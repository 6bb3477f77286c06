//! The entries of a stream, in the order of their ids.
//!
//! Entries are appended, read in their order and removed from the front, and most have the same
//! fields. So they stand in chunks ([`chunk`]) of up to 64, as the differences from the entry
//! before them ([`record`]). The form exists only in memory, so it may change.

mod body;
mod chunk;
mod range;
mod record;

pub use range::{Entry, Range};

use super::{EntryId, PartKind, PartName, StreamPart};
use crate::base::{Name, Replica, Stamp};
use crate::crdt::{Member, Series};
use chunk::Chunk;
use std::collections::BTreeMap;
use std::collections::btree_map::OccupiedEntry;
use std::ops::RangeInclusive;

/// The live entries of a stream.
#[derive(Clone, Debug, Default)]
pub struct Entries {
    /// The chunks, by an id that precedes all their entries or is that of the first one.
    chunks: BTreeMap<EntryId, Chunk>,
    len: usize,
    /// The writers of entries, to which the records refer by index.
    writers: Vec<Replica>,
    /// Entries that several replicas have written, or of which a part is forgotten.
    apart: BTreeMap<EntryId, Member<StreamPart>>,
}

/// The id of an entry whose part has this name.
fn id_of(name: &[u8]) -> Option<EntryId> {
    let is_entry = name.len() == 1 + EntryId::BYTES && name[0] == PartKind::Entry as u8;
    is_entry.then(|| EntryId::of_bytes(&name[1..]))
}

impl Entries {
    /// The entries within a range of ids, from either end.
    #[must_use]
    pub fn range(&self, ids: RangeInclusive<EntryId>) -> Range<'_> {
        Range::new(self, ids)
    }

    #[must_use]
    pub fn find(&self, id: EntryId) -> Option<Entry<'_>> {
        // Most commands look for recent entries.
        let (first, last) = self.chunks.last_key_value()?;
        let chunk = match *first <= id {
            true => last,
            false => self.chunks.range(..=id).next_back()?.1,
        };
        if chunk.last_id() < id {
            return None;
        }
        let mut records = chunk.records(&self.writers);
        let record = records.find(|record| record.id >= id).filter(|record| record.id == id)?;
        Some(Entry { entries: self, record })
    }

    /// Number of entries with higher ids than this one.
    #[must_use]
    pub fn count_after(&self, id: EntryId) -> usize {
        let Some(from) = id.next() else { return 0 };
        let of_id = self.chunks.range(..from).next_back().map(|(_, chunk)| chunk);
        let records = of_id.into_iter().flat_map(|chunk| chunk.records(&self.writers));
        let later: usize = self.chunks.range(from..).map(|(_, chunk)| chunk.len()).sum();
        records.filter(|record| record.id >= from).count() + later
    }

    /// The highest id of any entry.
    #[must_use]
    pub fn top(&self) -> Option<EntryId> {
        self.chunks.last_key_value().map(|(_, chunk)| chunk.last_id())
    }

    fn index_of(&mut self, writer: Replica) -> usize {
        let known = self.writers.iter().rposition(|known| *known == writer);
        known.unwrap_or_else(|| {
            self.writers.push(writer);
            self.writers.len() - 1
        })
    }

    /// Puts an entry into its chunk. `body` is `None` if the entry stands apart.
    fn put_record(&mut self, id: EntryId, stamp: Stamp, writer: usize, body: Option<&[u8]>) {
        if self.chunks.first_key_value().is_some_and(|(first, _)| id < *first)
            && let Some((_, first)) = self.chunks.pop_first()
        {
            self.chunks.insert(id, first);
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
                full.into_iter().for_each(Chunk::shrink);
                self.chunks.entry(id).or_insert(Chunk::for_fields_of(body.unwrap_or_default()))
            }
        };
        let len = chunk.len();
        chunk.put(id, stamp, writer, body, &self.writers);
        self.len = self.len + chunk.len() - len;
        if chunk.is_overfull() {
            let (first, right) = chunk.split(&self.writers);
            self.chunks.insert(first, right);
        }
    }
}

impl Series<StreamPart> for Entries {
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
        if !self.apart.is_empty() {
            self.apart.remove(&id);
        }
        let tag = member.only_tag();
        let tag = tag.filter(|tag| member.value.has_one_writer() && *tag == member.value.tag());
        match tag {
            Some(tag) => {
                let writer = self.index_of(tag.replica);
                self.put_record(id, tag.stamp, writer, Some(member.value.body()));
            }
            None => {
                self.put_record(id, member.value.tag().stamp, 0, None);
                self.apart.insert(id, member);
            }
        }
    }

    fn remove(&mut self, name: &[u8]) {
        let Some(id) = id_of(name) else { return };
        let Some((first, chunk)) = self.chunks.range_mut(..=id).next_back() else { return };
        let (first, len) = (*first, chunk.len());
        chunk.remove(id, &self.writers);
        self.len -= len - chunk.len();
        if chunk.len() == 0 {
            self.chunks.remove(&first);
        }
        if !self.apart.is_empty() {
            self.apart.remove(&id);
        }
        if self.len == 0 {
            *self = Entries::default();
        }
    }

    fn iter(&self) -> impl Iterator<Item = (Name, Member<StreamPart>)> {
        let all = self.range(EntryId::MIN..=EntryId::MAX);
        all.map(|entry| (PartName::Entry(entry.id()).to_name(), entry.member()))
    }

    fn partly_forgotten(&self) -> Vec<Name> {
        self.apart.keys().map(|id| PartName::Entry(*id).to_name()).collect()
    }

    /// The length of the chunks is estimated from the first ones.
    fn heap_bytes(&self) -> usize {
        const SAMPLE: usize = 16;
        let chunks = self.chunks.len();
        let sample: usize = self.chunks.values().take(SAMPLE).map(Chunk::heap_bytes).sum();
        let apart = size_of::<(EntryId, Member<StreamPart>)>();
        chunks * size_of::<(EntryId, Chunk)>()
            + sample * chunks / chunks.clamp(1, SAMPLE)
            + self.apart.len() * apart
            + self.writers.capacity() * size_of::<Replica>()
    }
}
