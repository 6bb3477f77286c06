//! Format of a backup: keys with their DUMP payloads, in blocks with checksums. See
//! docs/design/backup.md.

use std::fs::File;
use std::io::{self, Read, Seek, Write};
use std::path::Path;

use super::error::BackupError;
use headcount_base::codec::{Malformed, Reader, put_bytes, put_varint};
use headcount_log::{
    ArchiveError, ArchiveReader, ArchiveWriter, Block, Compression, DamageKind, FileHeader,
    SnapshotTotals,
};

/// Kind of a block that contains keys, the only kind in a backup.
const KEYS: u8 = 0;
/// Approximate size of a block before compression.
const BLOCK_BYTES: usize = 256 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BackupKey<'a> {
    pub(crate) db: u64,
    pub(crate) name: &'a [u8],
    /// The key's value as returned by DUMP.
    pub(crate) payload: &'a [u8],
}

pub(crate) struct BackupWriter<W: Write> {
    archive: ArchiveWriter<W>,
    block: Vec<u8>,
    entries: u32,
}

impl<W: Write> BackupWriter<W> {
    pub(crate) fn begin(out: W, header: &FileHeader) -> Result<BackupWriter<W>, BackupError> {
        let archive = ArchiveWriter::begin(out, header).map_err(BackupError::Write)?;
        Ok(BackupWriter { archive, block: Vec::new(), entries: 0 })
    }

    pub(crate) fn add(&mut self, key: BackupKey<'_>) -> Result<(), BackupError> {
        put_varint(&mut self.block, key.db);
        put_bytes(&mut self.block, key.name);
        put_bytes(&mut self.block, key.payload);
        self.entries += 1;
        match self.block.len() >= BLOCK_BYTES {
            true => self.end_block(&crate::remote::shown(key.name)),
            false => Ok(()),
        }
    }

    /// Returns the number of bytes written so far.
    pub(crate) fn bytes(&self) -> u64 {
        self.archive.bytes()
    }

    pub(crate) fn finish(mut self) -> Result<SnapshotTotals, BackupError> {
        if self.entries > 0 {
            self.end_block("What is left")?;
        }
        self.archive.finish().map_err(BackupError::Write)
    }

    fn end_block(&mut self, last: &str) -> Result<(), BackupError> {
        let (entries, raw) = (std::mem::take(&mut self.entries), std::mem::take(&mut self.block));
        let block = Block::encode(KEYS, entries, raw, Compression::Lz4);
        let block = block.ok_or_else(|| BackupError::TooLarge(last.to_owned()))?;
        self.archive.add(&block).map_err(BackupError::Write)
    }
}

pub(crate) struct BackupReader<R: Read> {
    name: String,
    archive: ArchiveReader<R>,
}

impl<R: Read> BackupReader<R> {
    /// Opens a backup. `name` is the file's name for error messages.
    pub(crate) fn open(name: &str, input: R) -> Result<BackupReader<R>, BackupError> {
        let name = name.to_owned();
        match ArchiveReader::open(input) {
            Ok(archive) => Ok(BackupReader { name, archive }),
            Err(ArchiveError::Damaged { problem: DamageKind::WrongMagic, .. }) => {
                Err(BackupError::NotBackup(name))
            }
            Err(error) => Err(BackupError::Damaged { name, error }),
        }
    }

    pub(crate) fn header(&self) -> FileHeader {
        self.archive.header()
    }

    /// Returns the number of bytes read so far.
    pub(crate) fn offset(&self) -> u64 {
        self.archive.offset()
    }

    /// Calls `take` for each remaining key, with the position in the file after the key's block.
    pub(crate) fn each<E: From<BackupError>>(
        &mut self,
        mut take: impl FnMut(BackupKey<'_>, u64) -> Result<(), E>,
    ) -> Result<SnapshotTotals, E> {
        loop {
            let block = self.archive.next_block();
            let block =
                block.map_err(|error| BackupError::Damaged { name: self.name.clone(), error })?;
            let Some((kind, entries, raw)) = block else { return Ok(self.archive.totals()) };
            let offset = self.archive.offset();
            let invalid = || BackupError::InvalidBlock { name: self.name.clone(), offset };
            let mut reader = Reader::new(&raw);
            for _ in 0..entries {
                let key = read_key(&mut reader).map_err(|_| invalid())?;
                take(key, offset)?;
            }
            if kind != KEYS || !reader.is_empty() {
                return Err(invalid().into());
            }
        }
    }
}

fn read_key<'a>(reader: &mut Reader<'a>) -> Result<BackupKey<'a>, Malformed> {
    let (db, name) = (reader.varint()?, reader.bytes()?);
    Ok(BackupKey { db, name, payload: reader.bytes()? })
}

/// A backup that is to be read, from a file or from standard input.
pub(crate) struct BackupInput {
    pub(crate) name: String,
    pub(crate) file: File,
    /// Length of the file, or 0 if it is unknown, as for a pipe.
    pub(crate) bytes: u64,
}

impl BackupInput {
    pub(crate) fn open(path: Option<&Path>) -> Result<BackupInput, BackupError> {
        let (name, opened) = match path {
            Some(path) => (path.display().to_string(), File::open(path)),
            None => ("Standard input".to_owned(), standard_input()),
        };
        let sized = opened.and_then(|file| Ok((file.metadata()?, file)));
        match sized {
            Ok((metadata, file)) => {
                let bytes = if metadata.is_file() { metadata.len() } else { 0 };
                Ok(BackupInput { name, file, bytes })
            }
            Err(error) => Err(BackupError::Open { name, error }),
        }
    }

    /// Verifies the whole file before any key is restored. A pipe cannot be read twice, so there a
    /// missing end is noticed only when the restore reaches it.
    pub(crate) fn verify(&mut self) -> Result<(), BackupError> {
        if self.bytes == 0 {
            return Ok(());
        }
        let broken = |name: &str, error: io::Error| BackupError::Damaged {
            name: name.to_owned(),
            error: ArchiveError::Io(error),
        };
        let begin = self.file.stream_position().map_err(|error| broken(&self.name, error))?;
        let mut reader = BackupReader::open(&self.name, io::BufReader::new(&self.file))?;
        reader.each(|_, _| Ok::<(), BackupError>(()))?;
        let back = self.file.seek(io::SeekFrom::Start(begin));
        back.map(drop).map_err(|error| broken(&self.name, error))
    }
}

/// Returns standard input as a file, which can be read twice if it is redirected from one.
fn standard_input() -> io::Result<File> {
    use std::os::fd::AsFd;
    Ok(File::from(io::stdin().as_fd().try_clone_to_owned()?))
}
