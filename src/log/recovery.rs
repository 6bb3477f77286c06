//! Recovery: finds the snapshot and the segments that a start needs, and verifies that no durable
//! record is missing.
//!
//! A record is *known to be durable* if a later mark or the header of a later segment says so. All
//! these records must be readable. Whatever follows the last readable record is a torn tail if none
//! of it is known to be durable, and damage otherwise. A log that was closed also has a file whose
//! name is its last record, so that an incomplete copy is noticed. See docs/design/file-format.md.
//!
//! Unsynced blocks may reach the disk in any order, so intact frames can follow a lost one. They
//! are never read as records, because reading ends at the first frame that does not verify. They
//! may be read as marks, but a mark stays true whatever happens to its neighbours. Without marks,
//! either such frames would prevent the start after an ordinary power failure, or a flipped bit
//! would silently drop everything after it.
//!
//! A torn tail is not truncated, because a start would then modify what it could not read, and
//! might crash while doing so. The numbers of lost records are assigned again, in a new segment
//! with another salt. That segment begins no later than the first reused number, and supersedes the
//! older one from there on. So a start always reads what was written last under a number.

use super::error::{DamageKind, ReadError};
use super::header::{FileHeader, FileKind};
use super::names::{file_name, parse_end, parse_name};
use super::segment_reader::{self, LogRecord, SegmentReader};
use super::storage::Storage;
use std::fmt;

/// The files that a start needs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogFiles {
    pub snapshot: Option<SnapshotFile>,
    /// Segments in log order. [`read_segment`] reads one of them, also in parallel; [`replay`]
    /// reads all.
    pub segments: Vec<SegmentFile>,
    /// Number of the first record that is needed. Earlier ones are covered by the snapshot.
    pub from: u64,
    /// The last record, if the log was closed.
    pub(crate) closed_at: Option<u64>,
}

/// A snapshot file of which only the header has been read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotFile {
    pub file: String,
    /// Length of the file in bytes.
    pub bytes: u64,
    pub header: FileHeader,
}

/// A segment that contains needed records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SegmentFile {
    pub file: String,
    /// Length of the file in bytes.
    pub bytes: u64,
    pub header: FileHeader,
    /// First record to read from this segment.
    from: u64,
    /// First record of the next segment, which supersedes this segment from that record on.
    end: Option<u64>,
}

/// State in which reading a segment ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentEnd {
    /// Number that the next record would have.
    next: u64,
    /// Last record that is known to be durable.
    durable: u64,
    offset: u64,
    /// Number of bytes in the file from `offset` on.
    rest: u64,
    /// Reason why the bytes from `offset` on cannot be read.
    problem: Option<DamageKind>,
    left_out: u64,
}

/// Incomplete data at the end of the log, left by a crash during a write. Recovery ignores it, and
/// the caller should log its `Display` text as a warning.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TornTail {
    pub file: String,
    pub offset: u64,
    pub bytes: u64,
}

/// Result of reading the log.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recovered {
    /// Number of the last record, or of the last one that the snapshot covers.
    pub last: u64,
    /// First record that may not be durable yet. The writer writes all records from here on again.
    pub(super) uncertain_from: u64,
    /// Segment that contains the records from `uncertain_from` on.
    pub(super) last_segment: Option<SegmentFile>,
    pub torn_tail: Option<TornTail>,
    /// Number of records that a repair had to leave out.
    pub left_out: u64,
}

impl fmt::Display for TornTail {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let TornTail { file, offset, bytes } = self;
        write!(
            f,
            "Ignoring the last {bytes} bytes of {file}, from byte {offset} on: they were being \
             written when the server or the machine crashed, and were never synced to disk"
        )
    }
}

/// Finds the needed files by their names and headers.
///
/// # Errors
/// Fails if a header cannot be read, if files belong to different nodes, or if a segment is
/// missing.
pub fn find<S: Storage>(storage: &S) -> Result<LogFiles, ReadError> {
    let names = storage.list().map_err(ReadError::io("The directory"))?;
    let mut files: Vec<_> = names.iter().filter_map(|name| parse_name(name)).collect();
    files.sort_unstable();
    let of = |wanted| move |(kind, number): &(FileKind, u64)| (*kind == wanted).then_some(*number);
    let snapshot = files.iter().filter_map(of(FileKind::Snapshot)).max();
    let firsts: Vec<u64> = files.iter().filter_map(of(FileKind::Segment)).collect();
    let snapshot = snapshot.map(|number| find_snapshot(storage, number)).transpose()?;
    let from = snapshot.as_ref().map_or(1, |snapshot| snapshot.header.number);
    let ends = firsts.iter().skip(1).copied().map(Some).chain([None]);
    let segments: Vec<SegmentFile> = firsts
        .iter()
        .zip(ends)
        .filter(|(_, end)| end.is_none_or(|end| end > from))
        .map(|(first, end)| find_segment(storage, *first, end, from))
        .collect::<Result<_, _>>()?;
    let closed_at = names.iter().filter_map(|name| parse_end(name)).max();
    let found = LogFiles { snapshot, segments, from, closed_at };
    found.check()?;
    Ok(found)
}

fn find_snapshot<S: Storage>(storage: &S, number: u64) -> Result<SnapshotFile, ReadError> {
    let file = file_name(FileKind::Snapshot, number);
    let (bytes, header) = named_header(storage, &file, FileKind::Snapshot, number)?;
    Ok(SnapshotFile { file, bytes, header })
}

fn find_segment<S: Storage>(
    storage: &S,
    first: u64,
    end: Option<u64>,
    from: u64,
) -> Result<SegmentFile, ReadError> {
    let file = file_name(FileKind::Segment, first);
    let (bytes, header) = named_header(storage, &file, FileKind::Segment, first)?;
    Ok(SegmentFile { file, bytes, header, from: from.max(first), end })
}

/// Returns the length and the header of a file, and verifies that the header matches the file's
/// name.
fn named_header<S: Storage>(
    storage: &S,
    file: &str,
    kind: FileKind,
    number: u64,
) -> Result<(u64, FileHeader), ReadError> {
    let (window, header) = segment_reader::open(storage, file, kind)?;
    if header.number == number {
        return Ok((window.position() + window.rest(), header));
    }
    Err(ReadError::damaged(file, 0, DamageKind::Misnamed { number: header.number }))
}

impl LogFiles {
    fn check(&self) -> Result<(), ReadError> {
        let headers = self.snapshot.iter().map(|snapshot| (&snapshot.file, snapshot.header));
        let mut headers =
            headers.chain(self.segments.iter().map(|segment| (&segment.file, segment.header)));
        let Some((file, first)) = headers.next() else { return Ok(()) };
        let node = first.identity.node;
        if let Some((file, other)) = headers.find(|(_, header)| header.identity.node != node) {
            let node = other.identity.node;
            return Err(ReadError::damaged(file, 0, DamageKind::OtherNode { node }));
        }
        match self.segments.first() {
            None => Err(ReadError::damaged(file, 0, DamageKind::NoLog)),
            Some(segment) if segment.header.number > self.from => {
                let (from, to) = (self.from, segment.header.number - 1);
                let file = file_name(FileKind::Segment, from);
                Err(ReadError::damaged(&file, 0, DamageKind::Missing { from, to }))
            }
            Some(_) => Ok(()),
        }
    }
}

/// Reads all needed records in log order.
///
/// # Errors
/// Fails if a file cannot be read or if a durable record is missing.
pub fn replay<S: Storage>(
    storage: &S,
    found: &LogFiles,
    mut visit: impl FnMut(LogRecord<'_>),
) -> Result<Recovered, ReadError> {
    let mut ends = Vec::new();
    for segment in &found.segments {
        ends.push(read_segment(storage, segment, &mut visit)?);
    }
    combine_ends(found, &ends)
}

/// Reads the needed records of one segment.
///
/// # Errors
/// Fails if the file cannot be read. Damage is an error only in a segment that another one follows;
/// in the last segment, [`combine_ends`] decides whether it is a torn tail.
pub fn read_segment<S: Storage>(
    storage: &S,
    segment: &SegmentFile,
    mut visit: impl FnMut(LogRecord<'_>),
) -> Result<SegmentEnd, ReadError> {
    let mut reader = SegmentReader::open(storage, &segment.file)?;
    let problem = reader.read(segment.end, |record| {
        if record.number >= segment.from {
            visit(record);
        }
    })?;
    let (offset, rest, next) = (reader.offset(), reader.rest(), reader.next_number());
    if segment.end.is_some_and(|end| next < end) {
        let problem = problem.unwrap_or(DamageKind::EndsBefore { number: next });
        return Err(ReadError::damaged(&segment.file, offset, problem));
    }
    if problem.is_some() {
        while reader.resume()?.next.is_some() {}
    }
    let (durable, left_out) = (reader.durable(), reader.left_out());
    Ok(SegmentEnd { next, durable, offset, rest, problem, left_out })
}

/// Combines the results of reading each segment, given in log order, into the state of the whole
/// log.
///
/// # Errors
/// Fails if a durable record is missing.
pub fn combine_ends(found: &LogFiles, ends: &[SegmentEnd]) -> Result<Recovered, ReadError> {
    let (Some(segment), Some(end)) = (found.segments.last(), ends.last()) else {
        return Ok(Recovered { uncertain_from: found.from, ..Recovered::default() });
    };
    let next = end.next.max(found.from);
    if end.durable.max(found.closed_at.unwrap_or(0)) >= next {
        let problem = end.problem.unwrap_or(DamageKind::EndsBefore { number: next });
        return Err(ReadError::damaged(&segment.file, end.offset, problem));
    }
    let torn_tail = end.problem.map(|_| TornTail {
        file: segment.file.clone(),
        offset: end.offset,
        bytes: end.rest,
    });
    Ok(Recovered {
        last: next - 1,
        uncertain_from: found.from.max(end.durable + 1),
        last_segment: Some(segment.clone()),
        torn_tail,
        left_out: ends.iter().fold(0, |sum, end| sum.saturating_add(end.left_out)),
    })
}
