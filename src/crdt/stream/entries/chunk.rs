//! Chunks: consecutive entries of a stream in one allocation.

use super::body;
use super::record::{EntryAnchor, EntryContents, EntryRecord, EntryRecords};
use crate::EntryId;
use headcount_base::{Replica, Scratch, Stamp, prefetch};

/// The number of entries at which a chunk is full; `BYTES_MAX` is the same for its length. More
/// entries would save little memory, but a search reads half a chunk.
const ENTRIES_MAX: usize = 64;
const BYTES_MAX: usize = 4 << 10;
/// The start of searches moves to the end after this many appended entries, because drains and
/// merges look for the latest ones.
pub(super) const HINT_ENTRIES: usize = 12;

/// A run of consecutive entries of a stream, usually no more than [`ENTRIES_MAX`].
#[derive(Clone, Debug, Default)]
pub(crate) struct EntryChunk {
    /// The field names of the first entry, then the records. Removed entries may have left unused
    /// bytes between the two.
    bytes: Vec<u8>,
    names: usize,
    /// The offset of the first record.
    start: usize,
    len: usize,
    /// The id and stamp to which the first record is relative.
    before: EntryAnchor,
    last: EntryAnchor,
    /// No entry has a later stamp.
    pub(super) latest: Stamp,
    /// The offset after a recent record, and that record's id and stamp. A search for a later entry
    /// begins there. The late entries of a batch come in order, so each one moves this offset.
    inserted: Option<(usize, EntryAnchor)>,
}

/// The number and size of the entries in a chunk.
#[derive(Clone, Copy, Debug)]
pub struct ChunkSize {
    pub entries: usize,
    /// The average size of an entry, without the names that the entries share.
    pub entry_bytes: usize,
    /// The size of the names of fields that the entries share.
    pub name_bytes: usize,
}

impl EntryChunk {
    /// Creates an empty chunk for entries with the fields of this body, with room for about
    /// `expected_bytes`.
    pub(crate) fn for_fields_of(body: &[u8], expected_bytes: usize) -> EntryChunk {
        let mut bytes = body::names(body);
        bytes.reserve_exact(expected_bytes.min(BYTES_MAX));
        EntryChunk { names: bytes.len(), start: bytes.len(), bytes, ..EntryChunk::default() }
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// The size of the chunk. `out_of_line_bytes` is the size of its entries that are stored out of
    /// line.
    pub(crate) fn size(&self, out_of_line_bytes: usize) -> ChunkSize {
        let entry_bytes = (self.bytes.len() - self.start + out_of_line_bytes) / self.len.max(1);
        ChunkSize { entries: self.len, entry_bytes, name_bytes: self.names }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.len >= ENTRIES_MAX || self.len > 0 && self.bytes.len() >= BYTES_MAX
    }

    /// Whether insertions in the middle have made the chunk so long that it should be split.
    pub(crate) fn is_overfull(&self) -> bool {
        self.len > 2 * ENTRIES_MAX || self.len > 1 && self.bytes.len() > 2 * BYTES_MAX
    }

    pub(crate) fn last_id(&self) -> EntryId {
        self.last.id
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        self.bytes.capacity()
    }

    /// Frees the spare capacity, which only the last chunk of a stream needs. Returns the length.
    pub(crate) fn shrink(&mut self) -> usize {
        self.bytes.shrink_to_fit();
        self.bytes.len()
    }

    pub(crate) fn records<'c>(&'c self, writers: &'c [Replica]) -> EntryRecords<'c> {
        let (names, rest) = (&self.bytes[..self.names], &self.bytes[self.start..]);
        EntryRecords { writers, names, rest, before: self.before }
    }

    /// The records from `id` on, and perhaps some before it.
    pub(crate) fn records_near<'c>(
        &'c self,
        id: EntryId,
        writers: &'c [Replica],
    ) -> EntryRecords<'c> {
        match self.inserted {
            Some((at, before)) if before.id < id && at >= self.start => {
                EntryRecords { rest: &self.bytes[at..], before, ..self.records(writers) }
            }
            _ => self.records(writers),
        }
    }

    /// The records before the start of searches, and the others, of which there is at least one.
    pub(crate) fn split_at_hint<'c>(
        &'c self,
        writers: &'c [Replica],
    ) -> (EntryRecords<'c>, EntryRecords<'c>) {
        let (mut earlier, later) =
            (self.records(writers), self.records_near(self.last.id, writers));
        earlier.rest = &earlier.rest[..earlier.rest.len() - later.rest.len()];
        (earlier, later)
    }

    /// Prefetches the field names, the first record, and those from the start of searches on.
    #[inline]
    pub(crate) fn load_end(&self) {
        let recent = self.inserted.map_or(self.start, |(at, _)| at);
        let parts = [0..self.names, self.start..self.start + 1, recent..self.bytes.len()];
        parts.into_iter().filter_map(|part| self.bytes.get(part)).for_each(prefetch);
    }

    /// Adds an entry. One with the same id is kept unless the new one `replaces` it. `body` is
    /// `None` if the entry is stored out of line.
    pub(crate) fn put(
        &mut self,
        (id, stamp, writer): (EntryId, Stamp, usize),
        body: Option<&[u8]>,
        replaces: bool,
        writers: &[Replica],
    ) {
        self.latest = self.latest.max(stamp);
        let names = &self.bytes[..self.names];
        let values = body.and_then(|body| body::values(names, body));
        let contents = match (&values, body) {
            (Some(values), _) => EntryContents::Values { names: &[], values },
            (None, Some(body)) => EntryContents::Whole(body),
            (None, None) => EntryContents::OutOfLine,
        };
        let record = EntryRecord { id, stamp, writer, contents };
        if self.len > 0 && id <= self.last.id {
            return self.splice(id, Some(&record), replaces, writers);
        }
        if self.len % HINT_ENTRIES == HINT_ENTRIES - 1 {
            self.inserted = Some((self.bytes.len(), self.last));
        }
        record.put(&mut self.bytes, self.last, writers);
        self.last = record.anchor();
        self.len += 1;
    }

    pub(crate) fn remove(&mut self, id: EntryId, writers: &[Replica]) {
        let mut records = self.records(writers);
        match records.next() {
            // Streams are trimmed at the front, so removing the first entry moves no bytes.
            Some(first) if first.id == id => {
                let (rest, before) = (records.rest.len(), first.anchor());
                (self.start, self.before) = (self.bytes.len() - rest, before);
                self.len -= 1;
                self.close_front_if_wide();
            }
            _ => self.splice(id, None, true, writers),
        }
    }

    /// Moves the records to the front if more bytes are unused there than they take. So the last
    /// chunk of a short stream that is trimmed stays small, and in its allocation.
    fn close_front_if_wide(&mut self) {
        let unused = self.start - self.names;
        if unused > self.bytes.len() - self.start {
            self.bytes.drain(self.names..self.start);
            let hint = self.inserted.filter(|(at, _)| *at >= self.start);
            self.inserted = hint.map(|(at, before)| (at - unused, before));
            self.start = self.names;
        }
    }

    /// Moves the second half of the entries to another chunk. Returns it with its first id.
    pub(crate) fn split(&mut self, writers: &[Replica]) -> (EntryId, EntryChunk) {
        let (mut records, left) = (self.records(writers), self.len / 2);
        let last = records.by_ref().take(left).last().map(|record| record.anchor());
        let end = self.bytes.len() - records.rest.len();
        let mut right =
            EntryChunk { names: self.names, start: self.names, ..EntryChunk::default() };
        right.bytes.extend_from_slice(records.names);
        let first = records.next();
        first.iter().for_each(|first| first.put(&mut right.bytes, right.before, writers));
        right.bytes.extend_from_slice(records.rest);
        (right.len, right.last, right.latest) = (self.len - left, self.last, self.latest);
        let first = first.map_or(self.last.id, |first| first.id);
        self.bytes.truncate(end);
        self.inserted = None;
        (self.len, self.last) = (left, last.unwrap_or(self.before));
        (first, right)
    }

    /// Inserts or replaces the record with this id, or removes it if `new` is `None`. The next
    /// record is relative to it, and is therefore encoded again. Without `replaces`, a known record
    /// stays as it is.
    fn splice(
        &mut self,
        id: EntryId,
        new: Option<&EntryRecord<'_>>,
        replaces: bool,
        writers: &[Replica],
    ) {
        let mut records = self.records_near(id, writers);
        let offset = |records: &EntryRecords<'_>| self.bytes.len() - records.rest.len();
        let (mut start, mut before) = (offset(&records), records.before);
        let mut next = records.next();
        while let Some(record) = next.filter(|record| record.id < id) {
            (start, before) = (offset(&records), record.anchor());
            next = records.next();
        }
        let is_known = next.is_some_and(|record| record.id == id);
        if is_known {
            if !replaces {
                return;
            }
            next = records.next();
        }
        let (end, mut out) = (offset(&records), Scratch::new());
        if let Some(new) = new {
            new.put(&mut out, before, writers);
            before = new.anchor();
        }
        let inserted = (start + out.len(), before);
        match next {
            Some(next) => next.put(&mut out, before, writers),
            None => self.last = before,
        }
        self.inserted = new.map(|_| inserted);
        self.len = self.len + usize::from(new.is_some()) - usize::from(is_known);
        let (before, spliced_end) = (self.bytes.len(), start + out.len());
        let len = before - end + spliced_end;
        self.bytes.resize(len.max(before), 0);
        self.bytes.copy_within(end..before, spliced_end);
        self.bytes[start..spliced_end].copy_from_slice(&out);
        self.bytes.truncate(len);
    }
}
