//! Reads the frames of a log segment.
//!
//! If bytes are missing or too many, as after a copy that changed the ends of lines, all later
//! marks have moved. Their checksums tell where they were written. A moved mark counts only if the
//! records that it names fit into the file before that position.

use super::error::{DamageKind, ReadError};
use super::frame::{self, FrameHead, GAP, HEAD_BYTES, MARK, PAIR_BYTES, PAIR_FRAME_BYTES, Salted};
use super::header::{FileHeader, FileKind, HEADER_BYTES, NUMBER_MAX};
use super::storage::{ReadAt, Storage};
use super::window::ReadWindow;
use memchr::memmem;

/// By how many bytes frames may have moved in the file because bytes before them are missing or too
/// many.
const MOVED_MAX_BYTES: u64 = 16 << 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogRecord<'a> {
    pub number: u64,
    /// Number of the record's [`RecordKind`](super::RecordKind).
    pub kind: u8,
    pub payload: &'a [u8],
}

/// Bytes that were skipped to continue reading after damage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SkippedBytes {
    pub(crate) bytes: u64,
    /// Number of the record at which reading continues, or `None` if no intact mark follows.
    pub(crate) next: Option<u64>,
}

#[derive(Debug)]
pub(crate) struct SegmentReader<R> {
    name: String,
    window: ReadWindow<R>,
    header: FileHeader,
    salted: Salted,
    next: u64,
    durable: u64,
    left_out: u64,
    /// How far the frames at the reader's position have moved, because bytes before them were
    /// inserted into the file, or (negative) removed from it.
    inserted_bytes: i64,
}

/// What was found at the reader's position.
enum Peeked {
    Frame(FrameHead),
    End,
    Bad(DamageKind),
}

impl<R: ReadAt> SegmentReader<R> {
    /// Opens a segment.
    pub(crate) fn open<S: Storage<Source = R>>(
        storage: &S,
        name: &str,
    ) -> Result<SegmentReader<R>, ReadError> {
        let (window, header) = open(storage, name, FileKind::Segment)?;
        Ok(SegmentReader {
            name: name.to_owned(),
            window,
            header,
            salted: Salted::new(header.salt),
            next: header.number,
            durable: header.number - 1,
            left_out: 0,
            inserted_bytes: 0,
        })
    }

    pub(crate) fn header(&self) -> FileHeader {
        self.header
    }

    /// Returns the reader's position in the file.
    pub(crate) fn offset(&self) -> u64 {
        self.window.position()
    }

    /// The position for which the checksum of the next frame was made.
    fn written_at(&self) -> u64 {
        self.offset().wrapping_add_signed(-self.inserted_bytes)
    }

    /// Returns the number of bytes after the reader's position.
    pub(crate) fn rest(&self) -> u64 {
        self.window.rest()
    }

    /// Returns the number that the next record has, if there is one.
    pub(crate) fn next_number(&self) -> u64 {
        self.next
    }

    /// Returns the last record that is known to be durable from what was read so far.
    pub(crate) fn durable(&self) -> u64 {
        self.durable
    }

    /// Returns how many records a repair had left out of the part that was read so far.
    pub(crate) fn left_out(&self) -> u64 {
        self.left_out
    }

    /// Reads the records before `end`, which is the first record of the next segment. Stops at the
    /// end of the file, or at damage, which it returns. [`SegmentReader::resume`] continues after
    /// that. Only I/O errors are returned as errors.
    pub(crate) fn read(
        &mut self,
        end: Option<u64>,
        mut visit: impl FnMut(LogRecord<'_>),
    ) -> Result<Option<DamageKind>, ReadError> {
        while end.is_none_or(|end| self.next < end) {
            let head = match self.peek_frame()? {
                Peeked::End => break,
                Peeked::Bad(problem) => return Ok(Some(problem)),
                Peeked::Frame(head) => head,
            };
            if head.is_pair() {
                if let Some(problem) = self.take_pair()? {
                    return Ok(Some(problem));
                }
                continue;
            }
            let number = self.next;
            self.next += 1;
            let frame = self.window.take(head.frame_bytes()).map_err(ReadError::io(&self.name))?;
            let payload = frame.and_then(|frame| frame.get(HEAD_BYTES..)).unwrap_or_default();
            visit(LogRecord { number, kind: head.kind, payload });
        }
        Ok(None)
    }

    /// Skips to the next intact mark after the current position. [`SegmentReader::durable`] takes
    /// every mark on the way into account.
    pub(crate) fn resume(&mut self) -> Result<SkippedBytes, ReadError> {
        let from = self.offset();
        self.skip(1);
        while self.find_mark()? {
            let next = self.read_mark()?.filter(|next| *next >= self.next);
            if next.is_some() {
                return Ok(SkippedBytes { bytes: self.offset() - from, next });
            }
            self.skip(1);
        }
        Ok(SkippedBytes { bytes: self.offset() - from, next: None })
    }

    /// Sets the number of the next record, which is necessary after damaged records were skipped.
    pub(crate) fn renumber(&mut self, next: u64) {
        self.next = next;
    }

    /// Verifies the frame at the current position.
    fn peek_frame(&mut self) -> Result<Peeked, ReadError> {
        if self.rest() == 0 {
            return Ok(Peeked::End);
        }
        let (position, salted) = (self.written_at(), self.salted);
        let error = ReadError::io(&self.name);
        let Some(head) = self.window.peek(HEAD_BYTES).map_err(&error)?.and_then(FrameHead::read)
        else {
            return Ok(Peeked::Bad(DamageKind::CutShort));
        };
        match self.window.peek(head.frame_bytes()).map_err(error)? {
            None => Ok(Peeked::Bad(DamageKind::CutShort)),
            Some(frame) if !salted.verifies(position, frame) => {
                Ok(Peeked::Bad(DamageKind::Checksum))
            }
            Some(_) => Ok(Peeked::Frame(head)),
        }
    }

    /// Processes an intact mark or gap. Returns a problem if it contradicts the frames before it.
    fn take_pair(&mut self) -> Result<Option<DamageKind>, ReadError> {
        let frame = self.window.peek(PAIR_FRAME_BYTES).map_err(ReadError::io(&self.name))?;
        let kind = frame.and_then(FrameHead::read).map(|head| head.kind);
        match (kind, frame.and_then(frame::read_pair)) {
            (Some(MARK), Some((durable, next))) if next == self.next && durable < next => {
                self.durable = self.durable.max(durable);
            }
            (Some(GAP), Some((from, last)))
                if from == self.next && last >= from && last < NUMBER_MAX =>
            {
                self.left_out = self.left_out.saturating_add(last - from + 1);
                self.next = last + 1;
            }
            _ => return Ok(Some(DamageKind::Invalid)),
        }
        self.skip(PAIR_FRAME_BYTES);
        Ok(None)
    }

    /// Skips to the next position that has the length and kind of a mark. Returns `false` at the
    /// end of the file.
    fn find_mark(&mut self) -> Result<bool, ReadError> {
        // The payload length and the kind of a mark, which follow its checksum.
        let pattern = [PAIR_BYTES as u8, 0, 0, 0, MARK];
        let finder = memmem::Finder::new(&pattern);
        loop {
            let seen = self.window.peek_some().map_err(ReadError::io(&self.name))?;
            if seen.len() < PAIR_FRAME_BYTES {
                let seen = seen.len();
                self.skip(seen);
                return Ok(false);
            }
            let after = seen.get(4..).unwrap_or_default();
            match finder.find(after) {
                Some(at) => {
                    self.skip(at);
                    if self.rest() >= PAIR_FRAME_BYTES as u64 {
                        return Ok(true);
                    }
                }
                None => {
                    let passed = seen.len() - (HEAD_BYTES - 1);
                    self.skip(passed);
                }
            }
        }
    }

    /// Returns the number of the record that follows the mark at the current position, if there is
    /// an intact mark. It may have been written elsewhere, if bytes before it are missing or too
    /// many.
    fn read_mark(&mut self) -> Result<Option<u64>, ReadError> {
        let (offset, position, salted) = (self.offset(), self.written_at(), self.salted);
        let frame = self.window.peek(PAIR_FRAME_BYTES).map_err(ReadError::io(&self.name))?;
        let is_valid = |(durable, next): &(u64, u64)| durable < next && *next <= NUMBER_MAX;
        let Some(frame) = frame else { return Ok(None) };
        let Some((durable, next)) = frame::read_pair(frame).filter(is_valid) else {
            return Ok(None);
        };
        if !salted.verifies(position, frame) {
            // Of any bytes that look like a mark, one in 128 has a position nearby. Stale blocks in
            // a torn tail can have such bytes, but name more records than fit before that position.
            let moved = salted.position_of(frame).filter(|position| {
                (self.next..=self.next + position / HEAD_BYTES as u64).contains(&next)
                    && position.abs_diff(offset) <= MOVED_MAX_BYTES
            });
            let Some(position) = moved else { return Ok(None) };
            self.inserted_bytes = offset.wrapping_sub(position).cast_signed();
        }
        self.durable = self.durable.max(durable);
        Ok(Some(next))
    }

    fn skip(&mut self, len: usize) {
        self.window.skip(len);
    }
}

/// Opens a file and reads its header.
pub(super) fn open<S: Storage>(
    storage: &S,
    name: &str,
    kind: FileKind,
) -> Result<(ReadWindow<S::Source>, FileHeader), ReadError> {
    let error = ReadError::io(name);
    let source = storage.open(name).map_err(&error)?;
    let mut window = ReadWindow::new(source).map_err(&error)?;
    let len = window.rest().min(HEADER_BYTES as u64) as usize;
    let bytes = window.take(len).map_err(&error)?.unwrap_or_default();
    let header =
        FileHeader::read(kind, bytes).map_err(|problem| ReadError::damaged(name, 0, problem))?;
    Ok((window, header))
}
