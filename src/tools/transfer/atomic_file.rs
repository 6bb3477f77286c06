//! Replaces a file only by one that is complete and on disk, and removes the partial files that
//! killed processes have left.

use headcount_node::clock::unix_ms;
use std::fs::{self, File};
use std::io::{self, BufWriter};
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::UNIX_EPOCH;

/// The time without a write after which the writer of a partial file counts as dead.
const ABANDONED_S: u64 = 3_600;

/// Lets `write` fill and flush the file `temporary`, and then renames that file to `path`.
pub(crate) fn write_atomically<E>(
    temporary: &Path,
    path: &Path,
    io_error: fn(io::Error) -> E,
    write: impl FnOnce(BufWriter<&File>) -> Result<(), E>,
) -> Result<(), E> {
    // The file has all keys, so other users must not read it.
    let created =
        File::options().write(true).create(true).truncate(true).mode(0o640).open(temporary);
    let written = created.map_err(io_error).and_then(|file| {
        write(BufWriter::with_capacity(1 << 20, &file))?;
        file.sync_all().and_then(|()| fs::rename(temporary, path)).map_err(io_error)
    });
    // The incomplete file would only take space. The error that matters is the one of writing.
    written.inspect_err(|_| drop(fs::remove_file(temporary)))
}

/// Removes the partial files of a folder that `is_left_over` selects.
pub(crate) fn remove_files(folder: &Path, is_left_over: impl Fn(&Path) -> bool) {
    let paths = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    for path in paths.filter(|path| is_left_over(path)) {
        match fs::remove_file(&path) {
            Ok(()) => tracing::info!("Removed the incomplete file {}", path.display()),
            Err(error) => {
                tracing::warn!("Cannot remove the incomplete file {}: {error}", path.display())
            }
        }
    }
}

/// Whether a partial file, which may be another process's, is no longer being written.
pub(crate) fn is_abandoned(path: &Path) -> bool {
    modified_s(path).is_some_and(|at_s| at_s + ABANDONED_S < unix_ms() / 1000)
}

/// Returns when a file was last written, in Unix seconds.
pub(crate) fn modified_s(path: &Path) -> Option<u64> {
    let time = path.metadata().ok()?.modified().ok()?;
    Some(time.duration_since(UNIX_EPOCH).ok()?.as_secs())
}
