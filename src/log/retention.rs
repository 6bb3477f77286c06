//! Removes log files that are no longer needed.

use super::header::FileKind;
use super::names::{file_name, is_unfinished, parse_name};
use super::storage::Storage;
use std::io;

/// Removes older snapshots and the segments that end before record `number`, and returns how many
/// files were removed.
///
/// `number` has to be that of a snapshot that was finished without an error or loaded at the start.
///
/// # Errors
/// Returns the error of the file system. The next call removes the files that are left.
pub fn remove_covered<S: Storage>(storage: &S, number: u64) -> io::Result<usize> {
    let mut files: Vec<_> = storage.list()?.iter().filter_map(|name| parse_name(name)).collect();
    files.sort_unstable();
    let of = |wanted| move |(kind, number): &(FileKind, u64)| (*kind == wanted).then_some(*number);
    let segments: Vec<u64> = files.iter().filter_map(of(FileKind::Segment)).collect();
    let ends = segments.iter().skip(1);
    let covered = segments.iter().zip(ends).filter(|(_, end)| **end <= number);
    let covered = covered.map(|(first, _)| file_name(FileKind::Segment, *first));
    let older = files.iter().filter_map(of(FileKind::Snapshot)).filter(|other| *other < number);
    let older = older.map(|number| file_name(FileKind::Snapshot, number));
    // The previous process may have ended between renaming the snapshot and syncing the directory.
    // Without this sync, a crash could lose the snapshot after its segments were removed.
    storage.sync_directory()?;
    let mut removed = 0;
    for name in covered.chain(older) {
        storage.remove(&name)?;
        removed += 1;
    }
    Ok(removed)
}

/// Removes files that were never completed. Call this only at the start, because a snapshot in
/// progress is such a file too.
pub fn remove_unfinished<S: Storage>(storage: &S) -> io::Result<()> {
    storage
        .list()?
        .iter()
        .filter(|name| is_unfinished(name))
        .try_for_each(|name| storage.remove(name))
}
