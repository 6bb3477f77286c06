//! The redo file keeps records from the moment they are acknowledged until the log has them.
//!
//! The file is mapped into memory, so a copy hands bytes to the kernel without a system call. They
//! then survive the end of the process. The file is never synced: after a crash of the machine it
//! is older than the log, or continues the log by a few records.
//!
//! The file has two halves, each with a header and frames as in a segment. One half receives the
//! records that follow the last record group. The other half keeps that group until the log has it.
//!
//! A *draft* is a record that is still growing, and has no number yet. It consists of a head, which
//! each update replaces, and a body, to which each update adds.

use super::error::ReadError;
use super::frame::{FrameHead, HEAD_BYTES, MARK, RecordKind, Salted};
use super::header::{FileHeader, HEADER_BYTES, LogIdentity, Magic};
use super::storage::{ReadAt, Storage};
use super::writer::Salts;
use std::io;
use std::ops::DerefMut;

/// The name of the redo file.
pub const REDO_FILE: &str = "redo.hcr";
const MAGIC: &Magic = b"HCREDOLG";
/// Kind of a frame that updates the draft. Its payload is the length of the body so far (4 bytes),
/// the length of the head (1 byte), the head, and the bytes that the body has gained.
const DRAFT: u8 = MARK;

/// The present content of a draft.
#[derive(Clone, Copy, Debug)]
pub struct RedoDraft<'a> {
    /// Distinguishes this draft from the one before.
    pub id: u64,
    /// At most 255 bytes.
    pub head: &'a [u8],
    pub body: &'a [u8],
}

/// Copies records into the memory of a redo file.
#[derive(Debug)]
pub struct RedoWriter<M> {
    memory: M,
    identity: LogIdentity,
    salts: Salts,
    half: Half,
    /// The number of the first record that belongs to no record group yet.
    ungrouped_from: u64,
    /// The last record that the log has handed to the kernel.
    logged: u64,
}

/// The half that is being written.
#[derive(Debug)]
struct Half {
    /// Offset of the half in the file.
    start: usize,
    /// Offset of the next frame in the file.
    at: usize,
    salted: Salted,
    /// The number of its first record.
    first: u64,
    /// The number of its next record.
    next: u64,
    /// The half continues the log once the log has this record. The other half lacks it.
    needs: u64,
    /// The id of the last draft, and the length of its body in this half.
    draft: (u64, usize),
}

impl<M: DerefMut<Target = [u8]>> RedoWriter<M> {
    /// Begins a redo file in `memory`, which holds zeros. The log has the records up to `logged`.
    /// `seed` must be different each time.
    pub fn new(mut memory: M, identity: LogIdentity, seed: u64, logged: u64) -> RedoWriter<M> {
        let mut salts = Salts::new(seed);
        let header = FileHeader { identity, number: logged + 1, salt: salts.take() };
        let half = Half::begin(&mut memory, 0, header, logged);
        RedoWriter { memory, identity, salts, half, ungrouped_from: logged + 1, logged }
    }

    /// Copies what is new of the records after the last record group, and of the draft that follows
    /// them. Returns whether a start would now find all of that.
    #[must_use]
    pub fn keep<'r>(
        &mut self,
        ungrouped: impl ExactSizeIterator<Item = (u8, &'r [u8])>,
        draft: Option<RedoDraft<'_>>,
    ) -> bool {
        let Some(copied) = self.half.next.checked_sub(self.ungrouped_from) else { return false };
        for (kind, payload) in ungrouped.skip(copied as usize) {
            if !self.push(kind, &[payload]) {
                return false;
            }
            self.half.next += 1;
        }
        draft.is_none_or(|draft| self.update(draft)) && self.logged >= self.half.needs
    }

    /// Handles a record group, which consists of all records after the last one.
    pub fn close_group<'r>(&mut self, records: impl ExactSizeIterator<Item = (u8, &'r [u8])>) {
        let next = self.ungrouped_from + records.len() as u64;
        let _ = self.keep(records, None);
        self.ungrouped_from = next;
        self.change_half();
    }

    /// Notes that the log has handed all records up to `last` to the kernel.
    pub fn note_logged(&mut self, last: u64) {
        self.logged = last;
        if self.half.next < self.ungrouped_from {
            self.change_half();
        }
    }

    /// Starts again unless the record groups so far end with the record `last`. They end earlier if
    /// the log has left records out, and the copies of later records then have wrong numbers.
    pub fn check_numbers(&mut self, last: u64) {
        if self.ungrouped_from != last + 1 {
            self.ungrouped_from = last + 1;
            self.begin_half(last);
            self.begin_half(last);
        }
    }

    /// How much of the present half is used, in bytes.
    pub fn used_bytes(&self) -> usize {
        self.half.at - self.half.start
    }

    /// The content of the file.
    pub fn memory(&self) -> &[u8] {
        &self.memory
    }

    fn half_bytes(&self) -> usize {
        self.memory.len() / 2
    }

    /// Continues in the other half after the last record group, if the log has all of that half.
    fn change_half(&mut self) {
        let is_complete = self.half.next == self.ungrouped_from;
        let is_unused = is_complete && self.used_bytes() == HEADER_BYTES;
        if !is_unused && self.logged + 1 >= self.half.first {
            self.begin_half(if is_complete { 0 } else { self.ungrouped_from - 1 });
        }
    }

    fn begin_half(&mut self, needs: u64) {
        let (identity, number) = (self.identity, self.ungrouped_from);
        let header = FileHeader { identity, number, salt: self.salts.take() };
        let start = self.half_bytes() - self.half.start;
        self.half = Half::begin(&mut self.memory, start, header, needs);
    }

    fn update(&mut self, RedoDraft { id, head, body }: RedoDraft<'_>) -> bool {
        let copied_bytes = if self.half.draft.0 == id { self.half.draft.1 } else { 0 };
        let gained = body.get(copied_bytes..).unwrap_or_default();
        let (Ok(offset), Ok(head_bytes)) = (u32::try_from(copied_bytes), u8::try_from(head.len()))
        else {
            return false;
        };
        let is_kept = gained.is_empty()
            || self.push(DRAFT, &[&offset.to_le_bytes(), &[head_bytes], head, gained]);
        if is_kept {
            self.half.draft = (id, body.len());
        }
        is_kept
    }

    /// Appends a frame whose payload consists of `parts`. Returns false if the half has no room.
    fn push(&mut self, kind: u8, parts: &[&[u8]]) -> bool {
        let payload_bytes: usize = parts.iter().map(|part| part.len()).sum();
        let (at, end) = (self.half.at, self.half.start + self.half_bytes());
        let room = self.memory.get_mut(at..end).unwrap_or_default();
        let Some(frame) = room.get_mut(..HEAD_BYTES + payload_bytes) else { return false };
        let mut filled = 4;
        for part in [&(payload_bytes as u32).to_le_bytes()[..], &[kind]].iter().chain(parts) {
            frame[filled..filled + part.len()].copy_from_slice(part);
            filled += part.len();
        }
        self.half.salted.put_checksum(at as u64, frame);
        self.half.at += filled;
        true
    }
}

impl Half {
    fn begin(memory: &mut [u8], start: usize, header: FileHeader, needs: u64) -> Half {
        if let Some(place) = memory.get_mut(start..start + HEADER_BYTES) {
            place.copy_from_slice(&header.encode_as(MAGIC));
        }
        let (salted, first) = (Salted::new(header.salt), header.number);
        Half { start, at: start + HEADER_BYTES, salted, first, next: first, needs, draft: (0, 0) }
    }
}

/// What a redo file has beyond the end of the log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Redo {
    /// The kinds and payloads of the records that continue the log.
    pub records: Vec<(RecordKind, Vec<u8>)>,
    /// The head and the body of the last draft. The finished record may be among the records, or in
    /// the log.
    pub draft: Option<Vec<u8>>,
}

impl Redo {
    /// Reads the redo file of a log that `node` has written, and that ends with the record `last`.
    ///
    /// # Errors
    /// The file exists, and cannot be read.
    pub fn read(storage: &impl Storage, node: u32, last: u64) -> Result<Redo, ReadError> {
        Ok(read_file(storage)?.map(|bytes| Redo::parse(&bytes, node, last)).unwrap_or_default())
    }

    /// Like [`Redo::read`], from the bytes of the file. Each half counts up to its first frame that
    /// does not verify, and only if no record is missing before it.
    pub fn parse(file: &[u8], node: u32, last: u64) -> Redo {
        let half_bytes = file.len() / 2;
        let header_at = |start: usize| {
            let header = FileHeader::read_as(MAGIC, file.get(start..)?).ok()?;
            (header.identity.node == node).then_some((header, start))
        };
        let mut halves: Vec<_> = [0, half_bytes].into_iter().filter_map(header_at).collect();
        halves.sort_by_key(|(header, _)| header.number);
        let mut redo = Redo::default();
        for (header, start) in halves {
            if header.number <= last + 1 + redo.records.len() as u64 {
                redo.add_half(&file[..start + half_bytes], header, start, last);
            }
        }
        redo
    }

    /// Adds the half that begins at `start`, and ends with `file`.
    fn add_half(&mut self, file: &[u8], header: FileHeader, start: usize, last: u64) {
        let (salted, mut at, mut number) =
            (Salted::new(header.salt), start + HEADER_BYTES, header.number);
        let (mut head, mut body) = (None, Vec::new());
        while let Some(frame_head) = file.get(at..).and_then(FrameHead::read)
            && let Some(frame) = file.get(at..at + frame_head.frame_bytes())
            && salted.verifies(at as u64, frame)
        {
            let payload = &frame[HEAD_BYTES..];
            if let Some(kind) = RecordKind::new(frame_head.kind) {
                if number == last + 1 + self.records.len() as u64 {
                    self.records.push((kind, payload.to_vec()));
                }
                number += 1;
            } else if let Some((offset, [head_bytes, rest @ ..])) = payload.split_first_chunk()
                && let Some((new_head, gained)) = rest.split_at_checked(usize::from(*head_bytes))
            {
                body.truncate(u32::from_le_bytes(*offset) as usize);
                body.extend_from_slice(gained);
                head = Some(new_head);
            }
            at += frame.len();
        }
        if let Some(head) = head {
            self.draft = Some([head, &body].concat());
        }
    }
}

/// Returns the bytes of the redo file; `None` if there is none.
pub(super) fn read_file(storage: &impl Storage) -> Result<Option<Vec<u8>>, ReadError> {
    let read = || {
        let file = match storage.open(REDO_FILE) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened?,
        };
        let (mut bytes, mut filled) = (vec![0; file.bytes()? as usize], 0);
        while let count @ 1.. = file.read_at(filled as u64, &mut bytes[filled..])? {
            filled += count;
        }
        Ok(Some(bytes))
    };
    read().map_err(ReadError::io(REDO_FILE))
}
