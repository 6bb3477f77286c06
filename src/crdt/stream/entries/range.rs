//! Reading entries in their order.

use super::chunk::EntryChunk;
use super::record::{EntryContents, EntryRecord, EntryRecords};
use super::{StreamEntries, body};
use crate::{EntryId, Member, StreamPart, fields};
use either::{Left, Right};
use headcount_base::Tag;
use std::collections::{VecDeque, btree_map};
use std::ops::RangeInclusive;

/// An entry of a stream.
#[derive(Clone, Copy, Debug)]
pub struct StreamEntry<'s> {
    pub(super) entries: &'s StreamEntries,
    pub(super) record: EntryRecord<'s>,
}

impl<'s> StreamEntry<'s> {
    pub fn id(&self) -> EntryId {
        self.record.id
    }

    /// The tag of the write that added the entry.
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
                StreamPart::new(self.tag(), body::join(names, values).into())
            }
            (EntryContents::Whole(body), _) => StreamPart::new(self.tag(), body.into()),
            (EntryContents::OutOfLine, None) => StreamPart::default(),
        }
    }

    /// The fields and values of the entry, alternating.
    pub fn strings(&self) -> impl Iterator<Item = &'s [u8]> + Clone + use<'s> {
        match (self.record.contents, self.out_of_line()) {
            (EntryContents::Values { names, values }, _) => Left(body::strings(names, values)),
            (EntryContents::Whole(body), _) => Right(fields(body)),
            (EntryContents::OutOfLine, Some(member)) => Right(fields(member.value.body())),
            (EntryContents::OutOfLine, None) => Right(fields(&[])),
        }
    }

    pub(super) fn member(&self) -> Member<StreamPart> {
        match self.out_of_line() {
            Some(member) => member.clone(),
            None => Member::written(self.tag(), self.part()),
        }
    }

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
    chunks: btree_map::Range<'s, EntryId, EntryChunk>,
    front: EntryRecords<'s>,
    /// The remaining records of the chunk at the back. They are buffered because records can only
    /// be decoded forwards.
    back: VecDeque<EntryRecord<'s>>,
}

impl<'s> EntryRange<'s> {
    pub(super) fn new(entries: &'s StreamEntries, ids: RangeInclusive<EntryId>) -> EntryRange<'s> {
        let is_empty = ids.start() > ids.end();
        // The first chunk may begin before the range.
        let first = entries.chunks.range(..=*ids.start()).next_back().map(|(first, _)| *first);
        let first = first.unwrap_or(*ids.start());
        let chunks = match is_empty {
            true => Default::default(),
            false => entries.chunks.range(first..=*ids.end()),
        };
        EntryRange { entries, ids, chunks, front: EntryRecords::default(), back: VecDeque::new() }
    }

    fn entry(&self, record: EntryRecord<'s>) -> Option<StreamEntry<'s>> {
        self.ids.contains(&record.id).then_some(StreamEntry { entries: self.entries, record })
    }
}

impl<'s> Iterator for EntryRange<'s> {
    type Item = StreamEntry<'s>;

    fn next(&mut self) -> Option<StreamEntry<'s>> {
        loop {
            let record = match self.front.next() {
                Some(record) => record,
                None => match self.chunks.next() {
                    Some((_, chunk)) => {
                        self.front = chunk.records(self.entries.writers.all());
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
                    let chunk = self.chunks.next_back();
                    let records = chunk.map(|(_, chunk)| chunk.records(self.entries.writers.all()));
                    let records = records.unwrap_or_else(|| std::mem::take(&mut self.front));
                    self.back = records.collect();
                    self.back.pop_back()?
                }
            };
            if record.id <= *self.ids.end() {
                return self.entry(record);
            }
        }
    }
}
