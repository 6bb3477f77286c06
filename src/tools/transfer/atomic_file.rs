//! Replaces a file only by one that is complete and on disk.

use std::fs::{self, File};
use std::io::{self, BufWriter};
use std::path::Path;

/// Lets `write` fill and flush the file `temporary`, and then renames that file to `path`.
pub(crate) fn write_atomically<E>(
    temporary: &Path,
    path: &Path,
    io_error: fn(io::Error) -> E,
    write: impl FnOnce(BufWriter<&File>) -> Result<(), E>,
) -> Result<(), E> {
    let written = File::create(temporary).map_err(io_error).and_then(|file| {
        write(BufWriter::with_capacity(1 << 20, &file))?;
        file.sync_all().and_then(|()| fs::rename(temporary, path)).map_err(io_error)
    });
    // The incomplete file would only take space. The error that matters is the one of writing.
    written.inspect_err(|_| drop(fs::remove_file(temporary)))
}
