//! Reads a snapshot block by block.

use super::block::{Block, BlockOrFooter, HEAD_BYTES};
use super::footer::{Footer, SnapshotTotals};
use crate::error::{DamageKind, ReadError};
use crate::frame::Salted;
use crate::header::{FileHeader, FileKind};
use crate::segment_reader;
use crate::storage::{ReadAt, Storage};
use crate::window::ReadWindow;
use std::sync::Arc;

#[derive(Debug)]
pub struct SnapshotReader<R> {
    file: Arc<str>,
    window: ReadWindow<R>,
    header: FileHeader,
    salted: Salted,
    read: Footer,
    is_done: bool,
}

/// A block that was read but not verified yet. [`StoredBlock::open`] verifies it, on any thread.
#[derive(Clone, Debug)]
pub struct StoredBlock {
    file: Arc<str>,
    /// Position of the block, from the beginning of the file.
    pub offset: u64,
    pub kind: u8,
    pub entries: u32,
    block: Block,
}

impl StoredBlock {
    /// Verifies the block and returns its uncompressed entries.
    pub fn open(&self) -> Result<Vec<u8>, ReadError> {
        self.block.open().map_err(|problem| ReadError::damaged(&self.file, self.offset, problem))
    }

    /// Returns the block as it is stored, to be copied to another file.
    pub(crate) fn encoded(&self) -> &Block {
        &self.block
    }

    /// Returns the length of the block in the file, including its head.
    pub fn bytes(&self) -> u64 {
        (HEAD_BYTES + self.block.stored.len()) as u64
    }
}

impl<R: ReadAt> SnapshotReader<R> {
    /// Opens a snapshot.
    pub fn open<S: Storage<Source = R>>(
        storage: &S,
        name: &str,
    ) -> Result<SnapshotReader<R>, ReadError> {
        let (window, header) = segment_reader::open(storage, name, FileKind::Snapshot)?;
        Ok(SnapshotReader {
            file: name.into(),
            window,
            header,
            salted: Salted::new(header.salt),
            read: Footer::default(),
            is_done: false,
        })
    }

    pub fn header(&self) -> FileHeader {
        self.header
    }

    /// Returns the reader's position in the file.
    pub fn offset(&self) -> u64 {
        self.window.position()
    }

    /// Returns the number of bytes after the reader's position.
    pub fn rest(&self) -> u64 {
        self.window.rest()
    }

    /// Returns how many blocks and entries were read so far.
    pub fn totals(&self) -> SnapshotTotals {
        self.read.totals
    }

    /// Reads the next block. Returns `None` after the last block, once the footer has been
    /// verified.
    pub fn next_block(&mut self) -> Result<Option<StoredBlock>, ReadError> {
        if self.is_done {
            return Ok(None);
        }
        let offset = self.offset();
        match self.read_block(offset)? {
            Ok(block) => Ok(block),
            Err(problem) => Err(ReadError::damaged(&self.file, offset, problem)),
        }
    }

    /// Reads and verifies all remaining blocks, and returns how many blocks and entries were read
    /// in total.
    pub fn read_through(mut self) -> Result<SnapshotTotals, ReadError> {
        while let Some(block) = self.next_block()? {
            block.open()?;
        }
        Ok(self.read.totals)
    }

    /// Skips to the next intact head of a block after damage. Returns `false` if none follows. The
    /// footer will not match any more, because it also covers the skipped blocks.
    pub(crate) fn resume(&mut self) -> Result<bool, ReadError> {
        self.window.peek_some().map_err(ReadError::io(&self.file))?;
        self.window.skip(1);
        loop {
            let (position, salted) = (self.offset(), self.salted);
            let head = self.window.peek(HEAD_BYTES).map_err(ReadError::io(&self.file))?;
            let Some(head) = head.map(|head| BlockOrFooter::read(head, salted, position)) else {
                return Ok(false);
            };
            if matches!(head, Ok(BlockOrFooter::Block(_))) {
                return Ok(true);
            }
            self.window.skip(1);
        }
    }

    fn read_block(
        &mut self,
        offset: u64,
    ) -> Result<Result<Option<StoredBlock>, DamageKind>, ReadError> {
        let salted = self.salted;
        let head = self.window.peek(HEAD_BYTES).map_err(ReadError::io(&self.file))?;
        let Some(head) = head else {
            return Ok(Err(DamageKind::CutShort));
        };
        let head = match BlockOrFooter::read(head, salted, offset) {
            Ok(BlockOrFooter::Block(head)) => head,
            Ok(BlockOrFooter::Footer(footer)) => return Ok(self.end(footer == self.read)),
            Err(problem) => return Ok(Err(problem)),
        };
        let bytes = HEAD_BYTES + head.stored_bytes as usize;
        let block = self.window.take(bytes).map_err(ReadError::io(&self.file))?;
        let Some(block) = block else {
            return Ok(Err(DamageKind::CutShort));
        };
        let stored = block.get(HEAD_BYTES..).unwrap_or_default().to_vec();
        self.read.add(&head);
        let (file, block) = (self.file.clone(), Block { head, stored });
        let (kind, entries) = (head.kind, head.entries);
        Ok(Ok(Some(StoredBlock { file, offset, kind, entries, block })))
    }

    fn end(&mut self, is_right: bool) -> Result<Option<StoredBlock>, DamageKind> {
        if !is_right {
            return Err(DamageKind::Invalid);
        }
        if self.rest() > HEAD_BYTES as u64 {
            return Err(DamageKind::Trailing);
        }
        self.is_done = true;
        Ok(None)
    }
}
