//! Verifies log files and reports what they contain and which parts are damaged, without changing
//! anything.

use super::error::{Damage, DamageKind, ReadError};
use super::header::{FileHeader, FileKind};
use super::names::{is_unfinished, parse_name};
use super::recovery::{Recovered, find, replay};
use super::salvage::{Dropped, salvage_segment, salvage_snapshot};
use super::segment_reader::SegmentReader;
use super::snapshot::{SnapshotReader, SnapshotTotals};
use super::storage::{ReadAt, Storage};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FileReport {
    pub file: String,
    pub bytes: u64,
    pub contents: FileContents,
    /// Byte ranges that do not verify, in file order.
    pub bad: Vec<Dropped>,
}

/// Kind of a checked file, and how much of it verifies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FileContents {
    Segment {
        header: FileHeader,
        records: u64,
        /// Number of the last record, or the number before the header's if the segment has no
        /// record.
        last: u64,
        /// Number of records that an earlier repair had to leave out.
        left_out: u64,
    },
    Snapshot {
        header: FileHeader,
        totals: SnapshotTotals,
    },
    /// A file that was still being written when the process ended. It is never read.
    Unfinished,
    /// A file whose header is damaged. The header holds the salt of all checksums, so nothing else
    /// can be verified.
    Unreadable(DamageKind),
}

#[derive(Debug)]
pub struct DirectoryReport {
    /// Reports of the single files, sorted by name.
    pub files: Vec<FileReport>,
    /// Result that recovery would have at the next start of the node.
    pub start: Result<Recovered, ReadError>,
}

/// Checks all log and snapshot files of a directory.
///
/// # Errors
/// Returns I/O errors only; damage is part of the report.
pub fn check<S: Storage>(storage: &S) -> Result<DirectoryReport, ReadError> {
    let mut names = storage.list().map_err(ReadError::io("The directory"))?;
    names.retain(|name| parse_name(name).is_some() || is_unfinished(name));
    names.sort_unstable();
    let files = names.iter().map(|name| check_file(storage, name)).collect::<Result<_, _>>()?;
    Ok(DirectoryReport { files, start: try_start(storage) })
}

/// Checks one file. A segment is read up to the first record of the next segment in the directory.
///
/// # Errors
/// Returns I/O errors only; damage is part of the report.
pub fn check_file<S: Storage>(storage: &S, name: &str) -> Result<FileReport, ReadError> {
    let checked = match parse_name(name) {
        _ if is_unfinished(name) => Ok((FileContents::Unfinished, Vec::new())),
        Some((FileKind::Snapshot, _)) => check_snapshot(storage, name),
        Some((FileKind::Segment, _)) => check_segment(storage, name),
        None => Ok((FileContents::Unreadable(DamageKind::WrongMagic), Vec::new())),
    };
    let (contents, bad) = match checked {
        Err(ReadError::Damaged(Damage { problem, .. })) => {
            (FileContents::Unreadable(problem), Vec::new())
        }
        checked => checked?,
    };
    Ok(FileReport { file: name.to_owned(), bytes: bytes(storage, name)?, contents, bad })
}

/// Reads everything that a start of the node would read, and discards it.
///
/// # Errors
/// Returns the error that the start would fail with.
pub fn try_start<S: Storage>(storage: &S) -> Result<Recovered, ReadError> {
    let found = find(storage)?;
    if let Some(snapshot) = &found.snapshot {
        SnapshotReader::open(storage, &snapshot.file)?.read_through()?;
    }
    replay(storage, &found, |_| {})
}

type Checked = Result<(FileContents, Vec<Dropped>), ReadError>;

fn check_segment<S: Storage>(storage: &S, name: &str) -> Checked {
    let mut reader = SegmentReader::open(storage, name)?;
    let mut records = 0;
    let bad = salvage_segment(&mut reader, next_segment(storage, name)?, |_| records += 1)?;
    let (header, last) = (reader.header(), reader.next_number() - 1);
    Ok((FileContents::Segment { header, records, last, left_out: reader.left_out() }, bad))
}

fn check_snapshot<S: Storage>(storage: &S, name: &str) -> Checked {
    let mut reader = SnapshotReader::open(storage, name)?;
    let mut totals = SnapshotTotals::default();
    let bad = salvage_snapshot(&mut reader, |block| {
        totals.blocks += 1;
        totals.entries += u64::from(block.entries);
    })?;
    Ok((FileContents::Snapshot { header: reader.header(), totals }, bad))
}

/// Returns the number of the first record of the segment that follows `name` in the directory.
pub(super) fn next_segment<S: Storage>(storage: &S, name: &str) -> Result<Option<u64>, ReadError> {
    let names = storage.list().map_err(ReadError::io("The directory"))?;
    let own = parse_name(name);
    let later = names.iter().filter_map(|name| parse_name(name)).filter(|(kind, number)| {
        *kind == FileKind::Segment && own.is_some_and(|(_, own)| *number > own)
    });
    Ok(later.map(|(_, number)| number).min())
}

fn bytes<S: Storage>(storage: &S, name: &str) -> Result<u64, ReadError> {
    storage.open(name).and_then(|file| file.bytes()).map_err(ReadError::io(name))
}
