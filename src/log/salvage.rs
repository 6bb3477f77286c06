//! Reads the intact parts of a damaged file and reports the rest, for `headcount check` and
//! `headcount repair`.

use super::error::{Damage, DamageKind, ReadError};
use super::segment_reader::{LogRecord, SegmentReader};
use super::snapshot::{SnapshotReader, StoredBlock};
use super::storage::ReadAt;

/// A range of bytes that does not verify.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Dropped {
    /// Position of the range, from the beginning of the file.
    pub offset: u64,
    pub bytes: u64,
    pub problem: DamageKind,
    /// First and last record in the range, if known. The range contains no record if the last is
    /// less than the first.
    pub records: Option<(u64, u64)>,
    /// Whether a later mark or segment states that the range was durable. If not, a crash may have
    /// caused the damage, and a start ignores the range and everything after it. A repair keeps
    /// what follows.
    pub was_durable: bool,
}

/// Reads the records of a segment up to `end`, the first record of the next segment.
pub(super) fn salvage_segment<R: ReadAt>(
    reader: &mut SegmentReader<R>,
    end: Option<u64>,
    mut visit: impl FnMut(LogRecord<'_>),
) -> Result<Vec<Dropped>, ReadError> {
    let mut dropped = Vec::new();
    while let Some(problem) = reader.read(end, &mut visit)? {
        let (offset, from) = (reader.offset(), reader.next_number());
        let skipped = reader.resume()?;
        let records = skipped.next.map(|next| (from, next - 1));
        let bytes = skipped.bytes;
        dropped.push((from, Dropped { offset, bytes, problem, records, was_durable: false }));
        match skipped.next {
            Some(next) => reader.renumber(next),
            None => break,
        }
    }
    // Durability can be judged only now, because the last mark in the file states it.
    let was_durable = |from| end.is_some() || from <= reader.durable();
    let judged = dropped.into_iter();
    Ok(judged.map(|(from, drop)| Dropped { was_durable: was_durable(from), ..drop }).collect())
}

/// Reads the intact blocks of a snapshot.
pub(super) fn salvage_snapshot<R: ReadAt>(
    reader: &mut SnapshotReader<R>,
    mut visit: impl FnMut(&StoredBlock),
) -> Result<Vec<Dropped>, ReadError> {
    let mut dropped = Vec::new();
    let mut note = |offset, bytes, problem| {
        dropped.push(Dropped { offset, bytes, problem, records: None, was_durable: true });
    };
    loop {
        match reader.next_block() {
            Ok(None) => break,
            Ok(Some(block)) => match block.open() {
                Ok(_) => visit(&block),
                Err(ReadError::Damaged(damage)) => {
                    note(block.offset, block.bytes(), damage.problem)
                }
                Err(error) => return Err(error),
            },
            Err(ReadError::Damaged(Damage { offset, problem, .. })) => {
                let goes_on = reader.resume()?;
                let end = reader.offset() + if goes_on { 0 } else { reader.rest() };
                note(offset, end - offset, problem);
                if !goes_on {
                    break;
                }
            }
            Err(error) => return Err(error),
        }
    }
    Ok(dropped)
}
