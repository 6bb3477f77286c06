//! Tells a file that is absent from one that cannot be read.
//!
//! `Path::exists` and its like answer "no" after any error. A program that takes a folder without
//! permissions, or a link to a volume that is not mounted, for "no data" goes on without that data.

use std::fs;
use std::io;
use std::path::Path;

/// Whether there is a file or directory at `path`.
///
/// # Errors
/// Fails if that cannot be found out, or if the path leads through a link whose target is missing.
/// The error names the path.
pub fn is_present(path: &Path) -> io::Result<bool> {
    let error = match fs::metadata(path) {
        Ok(_) => return Ok(true),
        Err(error) => error,
    };
    if error.kind() != io::ErrorKind::NotFound {
        return Err(naming(path, &error));
    }
    match path.ancestors().find(|link| link.is_symlink() && !link.exists()) {
        Some(link) => {
            Err(io::Error::other(format!("{}: the target of this link is missing", link.display())))
        }
        None => Ok(false),
    }
}

/// Reads a text file. Returns `None` if it is absent.
///
/// # Errors
/// Fails as [`is_present`] does, or if the file cannot be read. The error names the path.
pub fn read_if_present(path: &Path) -> io::Result<Option<String>> {
    let read = || fs::read_to_string(path).map_err(|error| naming(path, &error));
    is_present(path)?.then(read).transpose()
}

/// Adds a path to an error of the file system, which has none.
pub fn naming(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
