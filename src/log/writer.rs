//! Appends records to the log, with group commit.
//!
//! The writer does I/O only when it is called, and has neither a thread nor a clock.
//! [`LogWriter::append`] buffers records in memory until [`LogWriter::commit`] has made them
//! durable.
//!
//! After a failed write or sync the writer abandons the segment, because the kernel may have
//! dropped the unwritten pages and report success for a later sync. The next attempt creates
//! another segment, which begins with all records that were not durable.
//!
//! If nothing in the failed segment was durable, the new one has the same name and replaces it. If
//! the disk is full, the unfinished file is removed again. Records then wait in memory up to a
//! limit, beyond which they are refused.
//!
//! A start begins a new segment too. What it has read may come from the kernel's page cache and not
//! be on disk, even if a sync succeeds now, because an earlier process may have received the error.
//! So all records that no mark calls durable are written again. Appending to the old segment could
//! leave a hole before acknowledged records.

use super::error::ReadError;
use super::frame::{PAYLOAD_BYTES_MAX, RecordKind, Salted};
use super::frame_buffer::FrameBuffer;
use super::header::{FileHeader, FileKind, HEADER_BYTES, LogIdentity};
use super::names::{end_name, file_name, parse_end, unfinished};
use super::recovery::{Recovered, read_segment};
use super::storage::{Append, Storage};
use std::io;
use thiserror::Error;

#[derive(Clone, Copy, Debug)]
pub struct LogSettings {
    /// Size at which a new segment begins. A single group may exceed it, because groups are never
    /// split.
    pub segment_bytes: u64,
    /// Maximum size of the buffered records. Beyond it, [`LogWriter::append`] returns
    /// [`AppendError::Full`].
    pub buffer_bytes_max: usize,
}

/// Reason why a record was not accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
pub enum AppendError {
    /// The buffer is full. The caller can try again after a successful commit.
    #[error("the buffer is full: {buffered_bytes} bytes wait for the disk")]
    Full { buffered_bytes: usize },
    #[error("the record has {bytes} bytes, and {PAYLOAD_BYTES_MAX} are the maximum")]
    TooLong { bytes: usize },
}

/// A failed I/O operation. The buffered records are kept, but nothing more becomes durable until a
/// later attempt succeeds.
#[derive(Debug, Error)]
#[error("{file} cannot be {doing}: {error}")]
pub struct WriteFault {
    pub(crate) file: String,
    /// Past participle of the operation that failed, such as `written`.
    pub(crate) doing: &'static str,
    pub error: io::Error,
}

#[derive(Debug)]
pub struct LogWriter<S: Storage> {
    storage: S,
    settings: LogSettings,
    identity: LogIdentity,
    salts: Salts,
    /// The current segment, or `None` if a new one has to be created.
    segment: Option<OpenSegment<S::Appender>>,
    frames: FrameBuffer,
    /// Whether the first segment has been created, which makes all recovered records durable.
    has_begun: bool,
    is_failing: bool,
}

/// The segment to which records are appended.
#[derive(Debug)]
struct OpenSegment<F> {
    file: F,
    name: String,
    salted: Salted,
    bytes: u64,
}

/// Generates the salts of new files. Each salt is used only once.
#[derive(Debug)]
pub(super) struct Salts {
    seed: u64,
    taken: u64,
}

impl<S: Storage> LogWriter<S> {
    /// Continues a log that was recovered, which may be empty.
    ///
    /// This writes nothing yet. Some recovered records may not be durable, so the caller must not
    /// show any recovered data to clients or peers before a commit has succeeded.
    ///
    /// `seed` must be different each time a directory is opened, because the salts are derived from
    /// it.
    ///
    /// # Errors
    /// Fails if records that have to be written again cannot be read.
    pub fn open(
        storage: S,
        settings: LogSettings,
        identity: LogIdentity,
        seed: u64,
        recovered: &Recovered,
    ) -> Result<LogWriter<S>, ReadError> {
        let first = recovered.uncertain_from.max(1);
        let mut frames = FrameBuffer::new(first - 1);
        if let Some(segment) = &recovered.last_segment {
            read_segment(&storage, segment, |record| {
                if (first..=recovered.last).contains(&record.number) {
                    frames.push_at(record.number, record.kind, record.payload);
                }
            })?;
        }
        let salts = Salts::new(seed);
        Ok(LogWriter {
            storage,
            settings,
            identity,
            salts,
            segment: None,
            frames,
            has_begun: false,
            is_failing: false,
        })
    }

    /// Buffers a record and returns its number, which is one more than that of the previous record.
    ///
    /// # Errors
    /// Fails if the record is too long or the buffer is full.
    pub fn append(&mut self, kind: RecordKind, payload: &[u8]) -> Result<u64, AppendError> {
        let (bytes, buffered_bytes) = (payload.len(), self.frames.bytes());
        if bytes > PAYLOAD_BYTES_MAX {
            return Err(AppendError::TooLong { bytes });
        }
        // An empty buffer accepts a record above the limit, which could otherwise never be written.
        if buffered_bytes > 0 && self.frames.bytes_with(bytes) > self.settings.buffer_bytes_max {
            return Err(AppendError::Full { buffered_bytes });
        }
        Ok(self.frames.push(kind.number(), payload))
    }

    /// Returns the number of the last record that was appended.
    pub fn appended(&self) -> u64 {
        self.frames.appended()
    }

    /// Returns the last record that was written to the file. It survives a crash of the process,
    /// but not of the machine. Falls back to [`LogWriter::durable`] when a segment is abandoned.
    pub fn written(&self) -> u64 {
        self.frames.written()
    }

    /// Returns the last durable record, or 0 before the first commit. The number never decreases.
    pub fn durable(&self) -> u64 {
        if self.has_begun { self.frames.durable() } else { 0 }
    }

    /// Returns the size of the records that are not durable yet.
    pub fn buffered_bytes(&self) -> usize {
        self.frames.bytes()
    }

    /// Returns the memory that is allocated for records that are not durable yet.
    pub fn capacity_bytes(&self) -> usize {
        self.frames.capacity_bytes()
    }

    /// Frees the memory that is kept for further records.
    pub fn free_spare_room(&mut self) {
        self.frames.free_spare_room();
    }

    /// Returns whether the last write or sync failed. The caller decides when to try again.
    pub fn is_failing(&self) -> bool {
        self.is_failing
    }

    /// Writes and syncs all appended records, and returns [`LogWriter::durable`].
    ///
    /// # Errors
    /// Fails if not all records are durable. The caller should wait before it tries again.
    pub fn commit(&mut self) -> Result<u64, WriteFault> {
        self.write()?;
        self.sync()
    }

    /// Writes all appended records without syncing them, and returns [`LogWriter::written`].
    pub fn write(&mut self) -> Result<u64, WriteFault> {
        let result = self.try_write();
        self.note_result(result)?;
        Ok(self.frames.written())
    }

    /// Syncs all written records, and returns [`LogWriter::durable`].
    pub fn sync(&mut self) -> Result<u64, WriteFault> {
        let result = self.try_sync();
        self.note_result(result)?;
        Ok(self.durable())
    }

    /// Makes all records durable and begins a new segment, so that a snapshot that covers all
    /// records up to now can replace the older segments.
    pub fn rotate(&mut self) -> Result<(), WriteFault> {
        self.commit()?;
        let result = self.begin_segment();
        self.note_result(result)
    }

    /// Returns the header for a snapshot that covers all records appended so far, to be written
    /// with a [`SnapshotWriter`](super::SnapshotWriter). Returns `None` until the first commit has
    /// succeeded.
    pub fn snapshot_header(&mut self) -> Option<FileHeader> {
        let number = self.frames.appended() + 1;
        self.has_begun.then(|| FileHeader {
            identity: self.identity,
            number,
            salt: self.salts.take(),
        })
    }

    /// Commits all records and ends the log with a mark. The mark states that every record is
    /// durable, so later damage to any of them cannot be mistaken for a torn tail. An empty file,
    /// whose name is the number of the last record, reveals if the end of the log is missing later.
    pub fn close(mut self) -> Result<(), WriteFault> {
        self.commit()?;
        self.frames.push_mark();
        self.commit()?;
        // The log is complete without that file, for which a full disk may have no room.
        let noted = self.storage.create(&end_name(self.frames.durable()));
        let _ = noted.and_then(|_| self.storage.sync_directory());
        Ok(())
    }

    fn note_result(&mut self, result: Result<(), WriteFault>) -> Result<(), WriteFault> {
        self.is_failing = result.is_err();
        if self.is_failing {
            self.segment = None;
            self.frames.mark_unwritten();
        }
        result
    }

    fn try_write(&mut self) -> Result<(), WriteFault> {
        let unwritten_bytes = self.frames.unwritten_bytes() as u64;
        let Some(segment) = &mut self.segment else { return self.begin_segment() };
        if unwritten_bytes == 0 {
            return Ok(());
        }
        let is_empty = segment.bytes <= HEADER_BYTES as u64;
        if !is_empty && segment.bytes + unwritten_bytes > self.settings.segment_bytes {
            // Recovery requires that all records of a segment are durable if another segment
            // follows.
            self.try_sync()?;
            return self.begin_segment();
        }
        let frames = self.frames.encode_unwritten(segment.salted, segment.bytes);
        segment.file.append(frames).map_err(WriteFault::at(&segment.name, "written"))?;
        segment.bytes += unwritten_bytes;
        self.frames.note_written();
        Ok(())
    }

    fn try_sync(&mut self) -> Result<(), WriteFault> {
        let Some(segment) = &mut self.segment else { return self.begin_segment() };
        if !self.frames.is_durable() {
            segment.file.sync().map_err(WriteFault::at(&segment.name, "synced"))?;
            self.frames.note_durable();
        }
        Ok(())
    }

    /// Removes the file whose name says where the log ended. If that fails, it does no harm,
    /// because the log is longer from now on.
    fn remove_end_file(&self) {
        let names = self.storage.list().unwrap_or_default();
        for name in names.iter().filter(|name| parse_end(name).is_some()) {
            let _ = self.storage.remove(name);
        }
    }

    /// Creates a segment that contains all buffered records. It is synced before it gets its name,
    /// so that after a crash it is either complete or absent.
    fn begin_segment(&mut self) -> Result<(), WriteFault> {
        self.segment = None;
        self.frames.mark_unwritten();
        if !self.has_begun {
            // The new header states that all earlier records are durable. If a snapshot covers
            // them, the previous process may have renamed it without syncing the directory.
            self.storage.sync_directory().map_err(WriteFault::at("The directory", "synced"))?;
        }
        let number = self.frames.durable() + 1;
        let name = file_name(FileKind::Segment, number);
        let header = FileHeader { identity: self.identity, number, salt: self.salts.take() };
        let open = self.create(&unfinished(&name), &header);
        if open.is_err() {
            // The file is removed because it may be what fills the disk.
            let _ = self.storage.remove(&unfinished(&name));
        }
        let file = open?;
        self.storage.rename(&unfinished(&name), &name).map_err(WriteFault::at(&name, "renamed"))?;
        self.storage.sync_directory().map_err(WriteFault::at("The directory", "synced"))?;
        let bytes = (HEADER_BYTES + self.frames.bytes()) as u64;
        if !self.has_begun {
            self.remove_end_file();
        }
        self.segment = Some(OpenSegment { file, name, salted: Salted::new(header.salt), bytes });
        self.has_begun = true;
        self.frames.note_written();
        self.frames.note_durable();
        Ok(())
    }

    fn create(&mut self, name: &str, header: &FileHeader) -> Result<S::Appender, WriteFault> {
        let mut file = self.storage.create(name).map_err(WriteFault::at(name, "created"))?;
        file.append(&header.encode(FileKind::Segment)).map_err(WriteFault::at(name, "written"))?;
        let frames = self.frames.encode_unwritten(Salted::new(header.salt), HEADER_BYTES as u64);
        file.append(frames).map_err(WriteFault::at(name, "written"))?;
        file.sync().map_err(WriteFault::at(name, "synced"))?;
        Ok(file)
    }
}

impl Salts {
    pub(super) fn new(seed: u64) -> Salts {
        Salts { seed, taken: 0 }
    }

    pub(super) fn take(&mut self) -> u64 {
        self.taken += 1;
        xxhash_rust::xxh3::xxh3_64_with_seed(&self.taken.to_le_bytes(), self.seed)
    }
}

impl WriteFault {
    pub(super) fn at(file: &str, doing: &'static str) -> impl Fn(io::Error) -> WriteFault {
        move |error| WriteFault { file: file.to_owned(), doing, error }
    }

    /// Returns whether the operation failed because the disk or quota is full.
    pub fn is_disk_full(&self) -> bool {
        matches!(self.error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
    }
}
