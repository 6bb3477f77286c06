//! The record format of a stream entry, which is relative to the entry before it.
//!
//! | bytes | contents |
//! |---|---|
//! | 1 | index of the writer in the stream's list, and flags |
//! | 0–10 | the index, if it is too large for the byte before |
//! | 0–10 | [`TIME`]: by how much the time in the id exceeds that of the entry before |
//! | 0–10 | [`NUMBER`]: the number in the id |
//! | 0–10 | [`STAMP`]: the stamp, relative to the one that the id's time predicts |
//! | 1–10, then the contents | their length; the values, with [`FIELDS`] also the names |
//!
//! Most entries were written at the time in their ids, have the next sequence number, and have the
//! same fields as the first entry of their chunk. Such an entry takes three bytes besides its
//! values.

use super::super::EntryId;
use headcount_base::codec::{Reader, put_signed, put_varint};
use headcount_base::{Replica, Stamp, Tag};

const WRITER_MASK: u8 = 0b11;
/// The index of the writer follows.
const FAR_WRITER: u8 = WRITER_MASK;
const TIME: u8 = 1 << 2;
const NUMBER: u8 = 1 << 3;
/// The sequence number of the id is the next one that ends in the writer's node id.
const NODE_NUMBER: u8 = 1 << 4;
const STAMP: u8 = 1 << 5;
const FIELDS: u8 = 1 << 6;
/// The record is only a placeholder for an entry that is stored out of line.
const OUT_OF_LINE: u8 = 1 << 7;

/// The id and stamp of an entry, to which the record of the next entry is relative.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct EntryAnchor {
    pub(crate) id: EntryId,
    pub(crate) stamp: Stamp,
}

/// An entry in a chunk.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EntryRecord<'c> {
    pub(crate) id: EntryId,
    pub(crate) stamp: Stamp,
    /// The index of the writer in the stream's list.
    pub(crate) writer: usize,
    pub(crate) contents: EntryContents<'c>,
}

/// The fields and values of an entry.
#[derive(Clone, Copy, Debug)]
pub(crate) enum EntryContents<'c> {
    /// The entry has the shared field names of its chunk, so only its values are stored.
    Values { names: &'c [u8], values: &'c [u8] },
    /// The entry is stored with its own field names.
    Whole(&'c [u8]),
    /// The entry is stored outside its chunk.
    OutOfLine,
}

impl EntryAnchor {
    /// The lowest sequence number that the next id can have if its time is `ms`.
    fn next_number(self, ms: u64) -> u64 {
        if ms == self.id.ms { self.id.seq.wrapping_add(1) } else { 0 }
    }
}

impl EntryRecord<'_> {
    pub(crate) fn anchor(&self) -> EntryAnchor {
        EntryAnchor { id: self.id, stamp: self.stamp }
    }

    pub(crate) fn tag(&self, writers: &[Replica]) -> Tag {
        Tag::new(self.stamp, writer(writers, self.writer))
    }

    /// Appends the record, relative to the previous entry `before`.
    pub(crate) fn put(&self, out: &mut Vec<u8>, before: EntryAnchor, writers: &[Replica]) {
        let head = out.len();
        out.push(self.writer.min(FAR_WRITER.into()) as u8);
        if self.writer >= FAR_WRITER.into() {
            put_varint(out, self.writer as u64);
        }
        let EntryId { ms, seq } = self.id;
        if ms != before.id.ms {
            out[head] |= TIME;
            put_varint(out, ms.wrapping_sub(before.id.ms));
        }
        let next = before.next_number(ms);
        if seq != next {
            let node = writer(writers, self.writer).node;
            match EntryId::number_of_node(node, next) == Some(seq) {
                true => out[head] |= NODE_NUMBER,
                false => {
                    out[head] |= NUMBER;
                    put_varint(out, seq);
                }
            }
        }
        let expected = before.stamp.next(ms);
        if self.stamp != expected {
            out[head] |= STAMP;
            put_signed(out, self.stamp.0.wrapping_sub(expected.0) as i64);
        }
        match self.contents {
            EntryContents::OutOfLine => out[head] |= OUT_OF_LINE,
            EntryContents::Values { values, .. } => put_contents(out, values),
            EntryContents::Whole(body) => {
                out[head] |= FIELDS;
                put_contents(out, body);
            }
        }
    }
}

fn put_contents(out: &mut Vec<u8>, contents: &[u8]) {
    put_varint(out, contents.len() as u64);
    out.extend_from_slice(contents);
}

fn writer(writers: &[Replica], index: usize) -> Replica {
    writers.get(index).copied().unwrap_or_default()
}

/// The records of a chunk, in order.
#[derive(Clone, Debug, Default)]
pub(crate) struct EntryRecords<'c> {
    pub(crate) writers: &'c [Replica],
    /// The names of the fields that most entries have.
    pub(crate) names: &'c [u8],
    pub(crate) rest: &'c [u8],
    pub(crate) before: EntryAnchor,
}

impl<'c> Iterator for EntryRecords<'c> {
    type Item = EntryRecord<'c>;

    #[inline]
    fn next(&mut self) -> Option<EntryRecord<'c>> {
        let mut reader = Reader::new(self.rest);
        let head = reader.byte().ok()?;
        let writer = match head & WRITER_MASK {
            FAR_WRITER => reader.varint().ok()? as usize,
            near => near.into(),
        };
        let later_ms = if head & TIME != 0 { reader.varint().ok()? } else { 0 };
        let ms = self.before.id.ms.wrapping_add(later_ms);
        let next = self.before.next_number(ms);
        let seq = match head & (NUMBER | NODE_NUMBER) {
            0 => next,
            NUMBER => reader.varint().ok()?,
            _ => EntryId::number_of_node(self::writer(self.writers, writer).node, next)?,
        };
        let mut stamp = self.before.stamp.next(ms);
        if head & STAMP != 0 {
            stamp = Stamp(stamp.0.wrapping_add_signed(reader.signed().ok()?));
        }
        let contents = match head & (FIELDS | OUT_OF_LINE) {
            0 => EntryContents::Values { names: self.names, values: reader.bytes().ok()? },
            FIELDS => EntryContents::Whole(reader.bytes().ok()?),
            _ => EntryContents::OutOfLine,
        };
        self.rest = reader.rest();
        let record = EntryRecord { id: EntryId { ms, seq }, stamp, writer, contents };
        self.before = record.anchor();
        Some(record)
    }
}
