//! A lock file that keeps a second process from using the same data directory.

use rustix::fs::{FlockOperation, flock};
use std::fs::File;
use std::io;
use std::path::Path;

/// An exclusive lock on a directory, held until it is dropped. The operating system releases the
/// lock of a process that dies.
#[derive(Debug)]
pub struct DirectoryLock {
    _file: File,
}

impl DirectoryLock {
    /// Locks a directory; returns `None` if another process holds the lock.
    pub fn take(directory: &Path) -> io::Result<Option<DirectoryLock>> {
        let path = directory.join("headcount.lock");
        DirectoryLock::lock(File::options().create(true).truncate(false).write(true).open(path)?)
    }

    /// Locks a directory unless a server is using it, and creates no lock file. Returns `None` if
    /// there is none, which means that no server has ever used the directory.
    ///
    /// # Errors
    /// A server is using the directory, or the lock file cannot be opened.
    pub fn take_if_unused(directory: &Path) -> io::Result<Option<DirectoryLock>> {
        let file = match File::open(directory.join("headcount.lock")) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened?,
        };
        let used = || {
            let directory = directory.display();
            io::Error::other(format!("A server is using {directory}: stop it first"))
        };
        DirectoryLock::lock(file)?.map(Some).ok_or_else(used)
    }

    fn lock(file: File) -> io::Result<Option<DirectoryLock>> {
        match flock(&file, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(Some(DirectoryLock { _file: file })),
            Err(rustix::io::Errno::WOULDBLOCK) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }
}
