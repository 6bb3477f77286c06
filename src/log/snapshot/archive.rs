//! Archives: snapshot blocks in a file that is written and read sequentially. Backups use them,
//! because a backup may go through a pipe.

use super::block::{Block, BlockOrFooter, HEAD_BYTES};
use super::footer::{Footer, SnapshotTotals};
use crate::error::DamageKind;
use crate::frame::Salted;
use crate::header::{FileHeader, HEADER_BYTES, Magic};
use std::io::{self, Read, Write};
use thiserror::Error;

const MAGIC: &Magic = b"HCBACKUP";

#[derive(Debug, Error)]
pub enum ArchiveError {
    #[error("byte {offset}: {problem}")]
    Damaged { offset: u64, problem: DamageKind },
    #[error("cannot read the file: {0}")]
    Io(#[from] io::Error),
}

pub struct ArchiveWriter<W> {
    out: W,
    salted: Salted,
    bytes: u64,
    footer: Footer,
}

impl<W: Write> ArchiveWriter<W> {
    /// Writes the header. `header.number` is any number from 1 on by which the caller distinguishes
    /// its files.
    pub fn begin(out: W, header: &FileHeader) -> io::Result<ArchiveWriter<W>> {
        let salted = Salted::new(header.salt);
        let mut writer = ArchiveWriter { out, salted, bytes: 0, footer: Footer::default() };
        writer.write(&header.encode_as(MAGIC))?;
        Ok(writer)
    }

    /// Appends a block.
    pub fn add(&mut self, block: &Block) -> io::Result<()> {
        let head = BlockOrFooter::Block(block.head).encode(self.salted, self.bytes);
        self.write(&head)?;
        self.write(&block.stored)?;
        self.footer.add(&block.head);
        Ok(())
    }

    /// Returns the number of bytes written so far.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Writes the footer, which proves to a reader that the archive is complete.
    pub fn finish(mut self) -> io::Result<SnapshotTotals> {
        let footer = BlockOrFooter::Footer(self.footer).encode(self.salted, self.bytes);
        self.write(&footer)?;
        self.out.flush()?;
        Ok(self.footer.totals)
    }

    fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.out.write_all(bytes)?;
        self.bytes += bytes.len() as u64;
        Ok(())
    }
}

pub struct ArchiveReader<R> {
    input: R,
    header: FileHeader,
    salted: Salted,
    offset: u64,
    read: Footer,
    is_done: bool,
}

impl<R: Read> ArchiveReader<R> {
    /// Reads the header.
    pub fn open(mut input: R) -> Result<ArchiveReader<R>, ArchiveError> {
        let begin = read_up_to(&mut input, HEADER_BYTES)?;
        let header = FileHeader::read_as(MAGIC, &begin)
            .map_err(|problem| ArchiveError::Damaged { offset: 0, problem })?;
        Ok(ArchiveReader {
            input,
            header,
            salted: Salted::new(header.salt),
            offset: HEADER_BYTES as u64,
            read: Footer::default(),
            is_done: false,
        })
    }

    pub fn header(&self) -> FileHeader {
        self.header
    }

    /// Returns the number of bytes read so far.
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// Returns how many blocks and entries were read so far.
    pub fn totals(&self) -> SnapshotTotals {
        self.read.totals
    }

    /// Reads the next block and returns its kind, its number of entries and their bytes. Returns
    /// `None` after the last block, once the footer has been verified.
    pub fn next_block(&mut self) -> Result<Option<(u8, u32, Vec<u8>)>, ArchiveError> {
        if self.is_done {
            return Ok(None);
        }
        let offset = self.offset;
        let damaged = |problem| ArchiveError::Damaged { offset, problem };
        let head = self.take(HEAD_BYTES)?.ok_or(damaged(DamageKind::CutShort))?;
        let head = match BlockOrFooter::read(&head, self.salted, offset).map_err(damaged)? {
            BlockOrFooter::Block(head) => head,
            BlockOrFooter::Footer(footer) => {
                let end = self.take(1)?;
                return match (footer == self.read, end) {
                    (false, _) => Err(damaged(DamageKind::Invalid)),
                    (true, Some(_)) => Err(damaged(DamageKind::Trailing)),
                    (true, None) => {
                        self.is_done = true;
                        Ok(None)
                    }
                };
            }
        };
        let stored = self.take(head.stored_bytes as usize)?.ok_or(damaged(DamageKind::CutShort))?;
        let raw = Block { head, stored }.open().map_err(damaged)?;
        self.read.add(&head);
        Ok(Some((head.kind, head.entries, raw)))
    }

    /// Reads exactly `bytes` bytes, or returns `None` if the input ends before that.
    fn take(&mut self, bytes: usize) -> io::Result<Option<Vec<u8>>> {
        let taken = read_up_to(&mut self.input, bytes)?;
        self.offset += taken.len() as u64;
        Ok((taken.len() == bytes).then_some(taken))
    }
}

/// Reads up to `bytes` bytes. Memory is allocated only as data arrives, so a damaged length cannot
/// exhaust it.
fn read_up_to(input: &mut impl Read, bytes: usize) -> io::Result<Vec<u8>> {
    let mut taken = Vec::new();
    input.take(bytes as u64).read_to_end(&mut taken)?;
    Ok(taken)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::header::LogIdentity;
    use crate::snapshot::Compression;

    fn written() -> Vec<u8> {
        let header =
            FileHeader { identity: LogIdentity { node: 7, incarnation: 0 }, number: 9, salt: 3 };
        let mut out = Vec::new();
        let mut writer = ArchiveWriter::begin(&mut out, &header).expect("memory");
        for (entries, raw) in [(2, vec![1; 1_000]), (1, vec![5, 6]), (0, Vec::new())] {
            let block = Block::encode(0, entries, raw, Compression::Lz4).expect("a short one");
            writer.add(&block).expect("memory");
        }
        assert_eq!(writer.finish().expect("memory"), SnapshotTotals { blocks: 3, entries: 3 });
        out
    }

    fn read(bytes: &[u8]) -> Result<Vec<Vec<u8>>, ArchiveError> {
        let mut reader = ArchiveReader::open(bytes)?;
        let mut blocks = Vec::new();
        while let Some((_, _, raw)) = reader.next_block()? {
            blocks.push(raw);
        }
        assert_eq!(reader.offset(), bytes.len() as u64);
        Ok(blocks)
    }

    #[test]
    fn an_archive_comes_back() {
        assert_eq!(read(&written()).expect("it is whole"), [vec![1; 1_000], vec![5, 6], vec![]]);
    }

    #[test]
    fn what_is_cut_short_flipped_or_longer_is_noticed() {
        let whole = written();
        for len in 0..whole.len() {
            let error = read(&whole[..len]).expect_err("it is incomplete");
            let is_short =
                matches!(error, ArchiveError::Damaged { problem: DamageKind::CutShort, .. });
            assert!(is_short, "{len} bytes: {error}");
        }
        for bit in 0..whole.len() * 8 {
            let mut flipped = whole.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert!(read(&flipped).is_err(), "bit {bit}");
        }
        let longer = [&whole[..], &[0]].concat();
        let error = read(&longer).expect_err("it is longer");
        assert!(matches!(error, ArchiveError::Damaged { problem: DamageKind::Trailing, .. }));
    }
}
