//! Writes a snapshot. The file gets its final name only after it was synced and read back.
//!
//! If the file were renamed before the sync, a crash could leave an empty snapshot, after the
//! segments that it replaces have been removed.

use super::block::{Block, BlockOrFooter};
use super::footer::{Footer, SnapshotTotals};
use super::reader::SnapshotReader;
use crate::error::ReadError;
use crate::frame::Salted;
use crate::header::{FileHeader, FileKind};
use crate::names::{file_name, unfinished};
use crate::storage::{Append, Storage};
use crate::writer::WriteFault;
use thiserror::Error;

#[derive(Debug, Error)]
pub enum SnapshotError {
    #[error(transparent)]
    Fault(#[from] WriteFault),
    #[error("the snapshot that was written cannot be read back: {0}")]
    Unreadable(#[from] ReadError),
    #[error(
        "only {} of {} entries of the snapshot can be read back", .read.entries, .written.entries
    )]
    Incomplete { written: SnapshotTotals, read: SnapshotTotals },
}

/// A snapshot that is being written. Dropping an unfinished one removes its file.
#[derive(Debug)]
pub struct SnapshotWriter<S: Storage> {
    storage: S,
    name: String,
    file: S::Appender,
    salted: Salted,
    bytes: u64,
    footer: Footer,
    has_name: bool,
}

impl<S: Storage> SnapshotWriter<S> {
    /// Creates a snapshot and replaces an existing one with the same number. `header.number` is the
    /// first record of the log that the snapshot does not cover.
    pub fn create(storage: S, header: FileHeader) -> Result<SnapshotWriter<S>, WriteFault> {
        let name = file_name(FileKind::Snapshot, header.number);
        let unfinished = unfinished(&name);
        let file = storage.create(&unfinished).map_err(WriteFault::at(&unfinished, "created"))?;
        let mut writer = SnapshotWriter {
            storage,
            name,
            file,
            salted: Salted::new(header.salt),
            bytes: 0,
            footer: Footer::default(),
            has_name: false,
        };
        writer.append(&header.encode(FileKind::Snapshot))?;
        Ok(writer)
    }

    /// Appends a block.
    ///
    /// # Errors
    /// Returns the error of the file system. The snapshot cannot be finished after that.
    pub fn add(&mut self, block: &Block) -> Result<(), WriteFault> {
        let head = BlockOrFooter::Block(block.head).encode(self.salted, self.bytes);
        self.append(&head)?;
        self.append(&block.stored)?;
        self.footer.add(&block.head);
        Ok(())
    }

    /// Returns the number of bytes written so far.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Syncs the snapshot, reads it back and renames it to its final name. Returns how many blocks
    /// and entries it has.
    ///
    /// # Errors
    /// Fails if the snapshot is not usable. The exception is a failure to sync the directory: the
    /// file then has its final name, but may lose it in a crash.
    pub fn finish(mut self) -> Result<SnapshotTotals, SnapshotError> {
        let footer = BlockOrFooter::Footer(self.footer).encode(self.salted, self.bytes);
        self.append(&footer)?;
        let unfinished = unfinished(&self.name);
        self.file.sync().map_err(WriteFault::at(&unfinished, "synced"))?;
        let read = SnapshotReader::open(&self.storage, &unfinished)?.read_through()?;
        if read != self.footer.totals {
            return Err(SnapshotError::Incomplete { written: self.footer.totals, read });
        }
        self.storage
            .rename(&unfinished, &self.name)
            .map_err(WriteFault::at(&unfinished, "renamed"))?;
        self.has_name = true;
        self.storage.sync_directory().map_err(WriteFault::at("The directory", "synced"))?;
        Ok(self.footer.totals)
    }

    fn append(&mut self, bytes: &[u8]) -> Result<(), WriteFault> {
        self.file.append(bytes).map_err(WriteFault::at(&self.name, "written"))?;
        self.bytes += bytes.len() as u64;
        Ok(())
    }
}

impl<S: Storage> Drop for SnapshotWriter<S> {
    fn drop(&mut self) {
        if !self.has_name {
            // An error is ignored here, because the next start removes unfinished files.
            let _ = self.storage.remove(&unfinished(&self.name));
        }
    }
}
