//! Reading entries in their order.

use super::chunk::Chunk;
use super::record::{Contents, Record, Records};
use super::{Entries, body};
use crate::{EntryId, Member, StreamPart, fields};
use either::{Left, Right};
use headcount_base::Tag;
use std::collections::{VecDeque, btree_map};
use std::ops::RangeInclusive;

/// An entry of a stream.
#[derive(Clone, Copy, Debug)]
pub struct Entry<'s> {
    pub(super) entries: &'s Entries,
    pub(super) record: Record<'s>,
}

impl<'s> Entry<'s> {
    pub fn id(&self) -> EntryId {
        self.record.id
    }

    /// The write that the entry comes from.
    pub fn tag(&self) -> Tag {
        match self.apart() {
            Some(member) => member.value.tag(),
            None => self.record.tag(self.entries.writers.all()),
        }
    }

    pub fn part(&self) -> StreamPart {
        match (self.record.contents, self.apart()) {
            (_, Some(member)) => member.value.clone(),
            (Contents::Values { names, values }, _) => {
                StreamPart::new(self.tag(), body::join(names, values).into())
            }
            (Contents::Whole(body), _) => StreamPart::new(self.tag(), body.into()),
            (Contents::Apart, None) => StreamPart::default(),
        }
    }

    /// The fields and values of the entry, in turn.
    pub fn texts(&self) -> impl Iterator<Item = &'s [u8]> + Clone + use<'s> {
        match (self.record.contents, self.apart()) {
            (Contents::Values { names, values }, _) => Left(body::texts(names, values)),
            (Contents::Whole(body), _) => Right(fields(body)),
            (Contents::Apart, Some(member)) => Right(fields(member.value.body())),
            (Contents::Apart, None) => Right(fields(&[])),
        }
    }

    pub(super) fn member(&self) -> Member<StreamPart> {
        match self.apart() {
            Some(member) => member.clone(),
            None => Member::written(self.tag(), self.part()),
        }
    }

    fn apart(&self) -> Option<&'s Member<StreamPart>> {
        match self.record.contents {
            Contents::Apart => self.entries.apart.get(&self.record.id),
            _ => None,
        }
    }
}

/// Entries within a range of ids, from either end.
#[derive(Clone, Debug)]
pub struct Range<'s> {
    entries: &'s Entries,
    ids: RangeInclusive<EntryId>,
    /// The chunks that neither end has reached yet.
    chunks: btree_map::Range<'s, EntryId, Chunk>,
    front: Records<'s>,
    /// The rest of the chunk that the back has reached. Records can only be read forwards.
    back: VecDeque<Record<'s>>,
}

impl<'s> Range<'s> {
    pub(super) fn new(entries: &'s Entries, ids: RangeInclusive<EntryId>) -> Range<'s> {
        let is_empty = ids.start() > ids.end();
        // The first chunk may begin before the range.
        let first = entries.chunks.range(..=*ids.start()).next_back().map(|(first, _)| *first);
        let first = first.unwrap_or(*ids.start());
        let chunks = match is_empty {
            true => Default::default(),
            false => entries.chunks.range(first..=*ids.end()),
        };
        Range { entries, ids, chunks, front: Records::default(), back: VecDeque::new() }
    }

    fn entry(&self, record: Record<'s>) -> Option<Entry<'s>> {
        self.ids.contains(&record.id).then_some(Entry { entries: self.entries, record })
    }
}

impl<'s> Iterator for Range<'s> {
    type Item = Entry<'s>;

    fn next(&mut self) -> Option<Entry<'s>> {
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

impl DoubleEndedIterator for Range<'_> {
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
