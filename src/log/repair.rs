//! Copies the intact parts of a damaged log to another directory and reports what was dropped.
//!
//! Records keep their numbers, and a gap frame replaces those that are missing, so a repaired file
//! can replace the damaged one.
//!
//! - After damage in a segment, reading continues at the next mark. What lies between is lost: at
//!   most one group commit, or 64 kB and a record.
//! - After a torn place, a repair keeps what verifies, although a start would ignore it.
//! - In a snapshot, reading continues at the next block that verifies.
//! - If a header is damaged, nothing in the file can be read, because the header has the salt. A
//!   segment is then replaced by a gap, and a snapshot by the next older one, if there is one.

use super::check::{next_segment, try_start};
use super::error::{Damage, DamageKind, ReadError};
use super::header::{FileHeader, FileKind, LogIdentity};
use super::names::{file_name, parse_end, parse_name};
use super::recovery::Recovered;
use super::redo::{self, REDO_FILE};
use super::salvage::{Dropped, salvage_snapshot};
use super::snapshot::{SnapshotError, SnapshotReader, SnapshotWriter};
use super::storage::{Append, Storage};
use super::writer::{Salts, WriteFault};
use super::{segment_copy, segment_reader};
use thiserror::Error;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RepairedFile {
    pub file: String,
    /// Number of records or blocks that were copied.
    pub kept: u64,
    pub dropped: Vec<Dropped>,
    /// Reason why nothing could be copied, if the whole file is unreadable.
    pub unreadable: Option<DamageKind>,
    /// Number of records that belong to this file and are missing in the copy.
    pub left_out: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RepairedDirectory {
    /// Results for the files that a start needs. Other files are not copied.
    pub files: Vec<RepairedFile>,
    /// Result of recovering the log from the copy.
    pub start: Recovered,
}

#[derive(Debug, Error)]
pub enum RepairError {
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Fault(#[from] WriteFault),
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error("the directory for the repaired files already has a {file}: choose an empty one")]
    Taken { file: String },
    #[error("nothing can be repaired: no file has a readable header")]
    Nothing,
}

/// A repair from one directory to another.
struct Repair<'a, S, T> {
    from: &'a S,
    into: &'a T,
    salts: Salts,
    files: Vec<RepairedFile>,
}

/// Repairs all files that a start needs. `seed` has to be different at each call, because the salts
/// of the copied files are derived from it.
///
/// # Errors
/// Returns I/O errors, and refuses files of a newer format version.
pub fn repair<S: Storage, T: Storage + Clone>(
    from: &S,
    into: &T,
    seed: u64,
) -> Result<RepairedDirectory, RepairError> {
    refuse_if_taken(into, |name| parse_name(name).is_some())?;
    let names = from.list().map_err(ReadError::io("The directory"))?;
    let mut files: Vec<_> = names.iter().filter_map(|name| parse_name(name)).collect();
    files.sort_unstable();
    let mut repair = Repair { from, into, salts: Salts::new(seed), files: Vec::new() };
    let identity = repair.identity(&files)?;
    let of = |wanted| move |(kind, number): &(FileKind, u64)| (*kind == wanted).then_some(*number);
    let first = repair.newest_snapshot(files.iter().filter_map(of(FileKind::Snapshot)).rev())?;
    let segments: Vec<u64> = files.iter().filter_map(of(FileKind::Segment)).collect();
    repair.segments(&segments, first, identity)?;
    // A start ignores the parts of this file that do not verify, or do not continue the log.
    if let Some(bytes) = redo::read_file(from)? {
        let copied = into.create(REDO_FILE).and_then(|mut file| {
            file.append(&bytes)?;
            file.sync()?;
            into.sync_directory()
        });
        copied.map_err(WriteFault::at(REDO_FILE, "written"))?;
    }
    Ok(RepairedDirectory { files: repair.files, start: try_start(into)? })
}

/// Repairs one file. The copy has the same name.
///
/// # Errors
/// Returns I/O errors, and fails if nothing in the file can be read.
pub fn repair_file<S: Storage, T: Storage + Clone>(
    from: &S,
    name: &str,
    into: &T,
    seed: u64,
) -> Result<RepairedFile, RepairError> {
    refuse_if_taken(into, |taken| taken == name)?;
    let mut salts = Salts::new(seed);
    match parse_name(name) {
        Some((FileKind::Snapshot, _)) => repair_snapshot(from, name, into, salts.take()),
        Some((FileKind::Segment, number)) => {
            let end = next_segment(from, name)?.or(end_of_closed(from, number)?);
            segment_copy::copy(from, name, end, into, salts.take())
        }
        None => Err(ReadError::damaged(name, 0, DamageKind::WrongMagic).into()),
    }
}

impl<S: Storage, T: Storage + Clone> Repair<'_, S, T> {
    /// Returns the identity of the node that wrote the log, from the first header that can be read.
    fn identity(&self, files: &[(FileKind, u64)]) -> Result<LogIdentity, RepairError> {
        for (kind, number) in files.iter().rev() {
            match segment_reader::open(self.from, &file_name(*kind, *number), *kind) {
                Ok((_, header)) => return Ok(header.identity),
                Err(error) => drop(unreadable(error.into())?),
            }
        }
        Err(RepairError::Nothing)
    }

    /// Copies the newest readable snapshot and returns the first record that it does not cover, or
    /// 1 if there is none.
    fn newest_snapshot(
        &mut self,
        newest_first: impl Iterator<Item = u64>,
    ) -> Result<u64, RepairError> {
        for number in newest_first {
            let file = file_name(FileKind::Snapshot, number);
            match repair_snapshot(self.from, &file, self.into, self.salts.take()) {
                Ok(repaired) => {
                    self.files.push(repaired);
                    return Ok(number);
                }
                Err(error) => {
                    let unreadable = Some(unreadable(error)?);
                    self.files.push(RepairedFile { file, unreadable, ..RepairedFile::default() });
                }
            }
        }
        Ok(1)
    }

    /// Copies the segments that hold records from `first` on. A missing or unreadable segment is
    /// replaced by one that contains only a gap.
    fn segments(
        &mut self,
        numbers: &[u64],
        first: u64,
        identity: LogIdentity,
    ) -> Result<(), RepairError> {
        let ends = numbers.iter().skip(1).copied().map(Some).chain([None]);
        let needed = || numbers.iter().copied().zip(ends.clone());
        let mut needed = needed().filter(|(_, end)| end.is_none_or(|end| end > first)).peekable();
        match needed.peek() {
            Some((number, _)) if *number <= first => {}
            other => {
                let end = other.map(|(number, _)| *number);
                self.gap(first, end, identity, DamageKind::NoLog)?;
            }
        }
        for (number, end) in needed {
            let name = file_name(FileKind::Segment, number);
            let end = end.or(end_of_closed(self.from, number)?);
            match segment_copy::copy(self.from, &name, end, self.into, self.salts.take()) {
                Ok(repaired) => self.files.push(repaired),
                Err(error) => self.gap(number, end, identity, unreadable(error)?)?,
            }
        }
        Ok(())
    }

    fn gap(
        &mut self,
        number: u64,
        end: Option<u64>,
        identity: LogIdentity,
        problem: DamageKind,
    ) -> Result<(), RepairError> {
        let header = FileHeader { identity, number, salt: self.salts.take() };
        let repaired = segment_copy::gap(header, end, self.into)?;
        self.files.push(RepairedFile { unreadable: Some(problem), ..repaired });
        Ok(())
    }
}

/// Returns the number after the last record, if the log was closed with `segment` as its last one.
/// The repair then knows which records are missing at the end, and puts a gap there, too.
fn end_of_closed<S: Storage>(storage: &S, segment: u64) -> Result<Option<u64>, ReadError> {
    let names = storage.list().map_err(ReadError::io("The directory"))?;
    let last = names.iter().filter_map(|name| parse_end(name)).max();
    Ok(last.filter(|last| segment <= *last).map(|last| last + 1))
}

fn repair_snapshot<S: Storage, T: Storage + Clone>(
    from: &S,
    name: &str,
    into: &T,
    salt: u64,
) -> Result<RepairedFile, RepairError> {
    let mut reader = SnapshotReader::open(from, name)?;
    let mut writer = SnapshotWriter::create(into.clone(), FileHeader { salt, ..reader.header() })?;
    let mut kept = 0;
    let mut fault = None;
    let dropped = salvage_snapshot(&mut reader, |block| {
        if fault.is_none() {
            kept += 1;
            fault = writer.add(block.encoded()).err();
        }
    })?;
    fault.map_or(Ok(()), Err)?;
    writer.finish()?;
    Ok(RepairedFile { file: name.to_owned(), kept, dropped, ..RepairedFile::default() })
}

fn refuse_if_taken<T: Storage>(
    into: &T,
    is_taken: impl Fn(&str) -> bool,
) -> Result<(), RepairError> {
    let names = into.list().map_err(ReadError::io("The directory"))?;
    let taken = names.into_iter().find(|name| is_taken(name));
    taken.map_or(Ok(()), |file| Err(RepairError::Taken { file }))
}

/// Returns the problem that makes a whole file unreadable. I/O errors and files of a newer version
/// remain errors: those files may be intact, so the repair must not drop them.
fn unreadable(error: RepairError) -> Result<DamageKind, RepairError> {
    match error {
        RepairError::Read(ReadError::Damaged(Damage {
            problem: problem @ DamageKind::NewerVersion { .. },
            file,
            offset,
        })) => Err(ReadError::damaged(&file, offset, problem).into()),
        RepairError::Read(ReadError::Damaged(Damage { problem, .. })) => Ok(problem),
        error => Err(error),
    }
}
