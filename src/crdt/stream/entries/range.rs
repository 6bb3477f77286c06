//! Reading entries in their order.

use super::chunk::HINT_ENTRIES;
use super::chunk_map::ChunkRange;
use super::record::{EntryContents, EntryRecord, EntryRecords};
use super::{StreamEntries, body};
use crate::{EntryId, Member, StreamPart, fields};
use either::{Left, Right};
use headcount_base::Tag;
use std::collections::VecDeque;
use std::ops::RangeInclusive;

/// An entry of a stream.
#[derive(Clone, Copy, Debug)]
pub struct StreamEntry<'s> {
    pub(super) entries: &'s StreamEntries,
    pub(super) record: EntryRecord<'s>,
}

/// What a client sees of an entry: its id, its fields and their values.
#[derive(Clone, Copy, Debug)]
pub struct EntryFields<'s> {
    pub id: EntryId,
    contents: EntryContents<'s>,
}

impl<'s> EntryFields<'s> {
    pub(crate) fn of_body(id: EntryId, body: &'s [u8]) -> EntryFields<'s> {
        EntryFields { id, contents: EntryContents::Whole(body) }
    }

    /// The fields and values, alternating.
    #[inline]
    pub fn strings(self) -> impl Iterator<Item = &'s [u8]> + Clone + use<'s> {
        match self.contents {
            EntryContents::Values { names, values } => Left(body::strings(names, values)),
            EntryContents::Whole(body) => Right(fields(body)),
            EntryContents::OutOfLine => Right(fields(&[])),
        }
    }
}

impl<'s> StreamEntry<'s> {
    #[inline]
    pub fn id(&self) -> EntryId {
        self.record.id
    }

    /// The tag of the write that added the entry.
    #[inline]
    pub fn tag(&self) -> Tag {
        match self.out_of_line() {
            Some(member) => member.value.tag(),
            None => self.record.tag(self.entries.writers.all()),
        }
    }

    pub fn part(&self) -> StreamPart {
        match (self.record.contents, self.out_of_line()) {
            (_, Some(member)) => member.value.clone(),
            (EntryContents::Values { names, values }, _) => {
                StreamPart::new(self.tag(), &body::join(names, values))
            }
            (EntryContents::Whole(body), _) => StreamPart::new(self.tag(), body),
            (EntryContents::OutOfLine, None) => StreamPart::default(),
        }
    }

    /// The fields and values of the entry, alternating.
    pub fn strings(&self) -> impl Iterator<Item = &'s [u8]> + Clone + use<'s> {
        self.fields().strings()
    }

    #[inline]
    pub fn fields(&self) -> EntryFields<'s> {
        match self.out_of_line() {
            Some(member) => EntryFields::of_body(self.id(), member.value.body()),
            None => EntryFields { id: self.id(), contents: self.record.contents },
        }
    }

    pub(in crate::stream) fn member(&self) -> Member<StreamPart> {
        match self.out_of_line() {
            Some(member) => member.clone(),
            None => Member::written(self.tag(), self.part()),
        }
    }

    #[inline]
    fn out_of_line(&self) -> Option<&'s Member<StreamPart>> {
        match self.record.contents {
            EntryContents::OutOfLine => self.entries.out_of_line.get(&self.record.id),
            _ => None,
        }
    }
}

/// A double-ended iterator over the entries within a range of ids.
#[derive(Clone, Debug)]
pub struct EntryRange<'s> {
    entries: &'s StreamEntries,
    ids: RangeInclusive<EntryId>,
    /// The chunks that neither end has reached yet.
    chunks: ChunkRange<'s>,
    front: EntryRecords<'s>,
    /// The records of the chunk at the back that precede those in `back`.
    before_back: EntryRecords<'s>,
    /// The last of the remaining records. They are buffered because records can only be decoded
    /// forwards.
    back: VecDeque<EntryRecord<'s>>,
}

impl<'s> EntryRange<'s> {
    pub(super) fn new(entries: &'s StreamEntries, ids: RangeInclusive<EntryId>) -> EntryRange<'s> {
        let is_empty = ids.start() > ids.end();
        // The first chunk may begin before the range.
        let first = entries.chunks.key_of(*ids.start());
        let chunks = match is_empty {
            true => entries.chunks.range(..EntryId::MIN),
            false => entries.chunks.range(first..=*ids.end()),
        };
        let (front, before_back, back) = Default::default();
        EntryRange { entries, ids, chunks, front, before_back, back }
    }

    #[inline]
    fn entry(&self, record: EntryRecord<'s>) -> Option<StreamEntry<'s>> {
        self.ids.contains(&record.id).then_some(StreamEntry { entries: self.entries, record })
    }
}

impl<'s> Iterator for EntryRange<'s> {
    type Item = StreamEntry<'s>;

    #[inline]
    fn next(&mut self) -> Option<StreamEntry<'s>> {
        loop {
            let record = match self.front.next() {
                Some(record) => record,
                None => match self.chunks.next() {
                    Some((_, chunk)) => {
                        let writers = self.entries.writers.all();
                        self.front = chunk.records_near(*self.ids.start(), writers);
                        continue;
                    }
                    None if !self.before_back.rest.is_empty() => {
                        self.front = std::mem::take(&mut self.before_back);
                        continue;
                    }
                    None => self.back.pop_front()?,
                },
            };
            if record.id >= *self.ids.start() {
                return self.entry(record);
            }
        }
    }
}

impl DoubleEndedIterator for EntryRange<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        loop {
            let record = match self.back.pop_back() {
                Some(record) => record,
                None => {
                    let mut records = std::mem::take(&mut self.before_back);
                    if records.rest.is_empty() {
                        (self.before_back, records) = match self.chunks.next_back() {
                            Some((_, chunk)) => chunk.split_at_hint(self.entries.writers.all()),
                            None => (records, std::mem::take(&mut self.front)),
                        };
                    }
                    self.back.reserve(HINT_ENTRIES);
                    self.back.extend(records);
                    self.back.pop_back()?
                }
            };
            if record.id <= *self.ids.end() {
                return self.entry(record);
            }
        }
    }
}
