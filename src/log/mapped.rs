//! Maps the redo file into memory.
#![allow(unsafe_code)]

use super::directory::Directory;
use super::redo::REDO_FILE;
use super::storage::Storage;
use std::io::{self, Read};

/// The memory of a redo file. What is stored there is in the kernel's page cache at once.
pub type MappedFile = memmap2::MmapMut;

impl Directory {
    /// Removes the redo file, if there is one.
    pub fn remove_redo(&self) -> io::Result<()> {
        match self.remove(REDO_FILE) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            // After a crash of the machine, the old file must not continue a log that has moved on.
            removed => removed.and_then(|()| self.sync_directory()),
        }
    }

    /// Creates a redo file that holds this many zeros, and maps it. The caller has locked the
    /// directory.
    pub fn create_redo(&self, bytes: u64) -> io::Result<MappedFile> {
        let mut file = self.create(REDO_FILE)?;
        // A store to a page for which the disk has no room would end the process with SIGBUS.
        io::copy(&mut io::repeat(0).take(bytes), &mut file)?;
        // SAFETY: the file was just created in a directory that this process has locked, so nothing
        // else changes or truncates it while it is mapped.
        unsafe { MappedFile::map_mut(&file) }
    }
}
