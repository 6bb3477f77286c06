//! Storage that preallocates log segments by writing zeros ahead of the appended data.
//!
//! Syncing a file that grows also commits the file system's journal. Overwriting zeros changes no
//! metadata, so the sync takes half the time. This pays for logs that are synced hundreds of times
//! a second.

use super::directory::Directory;
use super::header::FileKind;
use super::names::parse_name;
use super::recovery::TornTail;
use super::storage::{Append, ReadAt, Storage, WriteAt};
use std::io;

/// Number of zeros that are written ahead at once. The next sync writes them to disk, so a larger
/// step would delay it.
const STEP_BYTES: u64 = 1 << 20;

/// Storage that fills segments with zeros ahead of the appended data. Snapshots are not filled,
/// because a snapshot must end where its file ends.
#[derive(Clone, Debug)]
pub struct ZeroFilled<S = Directory> {
    storage: S,
    step_bytes: u64,
}

/// A file that is filled with zeros ahead of the appended data.
#[derive(Debug)]
pub struct ZeroFilledFile<F> {
    file: F,
    step_bytes: u64,
    /// Position at which the next bytes are appended.
    end: u64,
    /// Length of the file, including the zeros ahead of the data.
    file_bytes: u64,
}

/// Returns whether a torn tail consists only of the zeros written ahead of the log, so that it
/// needs no warning.
pub fn is_zero_fill<S: Storage>(storage: &S, tail: &TornTail) -> io::Result<bool> {
    let (file, mut chunk) = (storage.open(&tail.file)?, vec![0; 64 << 10]);
    let mut offset = tail.offset;
    loop {
        let read = file.read_at(offset, &mut chunk)?;
        if chunk.iter().take(read).any(|byte| *byte != 0) {
            return Ok(false);
        }
        if read == 0 {
            return Ok(true);
        }
        offset += read as u64;
    }
}

impl<S> ZeroFilled<S> {
    pub fn new(storage: S) -> ZeroFilled<S> {
        ZeroFilled::with_step(storage, STEP_BYTES)
    }

    /// Creates storage that writes `step_bytes` of zeros ahead at once. Tests use this because
    /// their segments are short.
    pub fn with_step(storage: S, step_bytes: u64) -> ZeroFilled<S> {
        ZeroFilled { storage, step_bytes }
    }
}

impl<S: Storage<Appender: WriteAt>> Storage for ZeroFilled<S> {
    type Appender = ZeroFilledFile<S::Appender>;
    type Source = S::Source;

    fn create(&self, name: &str) -> io::Result<Self::Appender> {
        let named = parse_name(name.strip_suffix(".tmp").unwrap_or(name));
        let step_bytes = match named {
            Some((FileKind::Segment, _)) => self.step_bytes,
            _ => 1,
        };
        Ok(ZeroFilledFile { file: self.storage.create(name)?, step_bytes, end: 0, file_bytes: 0 })
    }

    fn open(&self, name: &str) -> io::Result<S::Source> {
        self.storage.open(name)
    }

    fn list(&self) -> io::Result<Vec<String>> {
        self.storage.list()
    }

    fn rename(&self, from: &str, to: &str) -> io::Result<()> {
        self.storage.rename(from, to)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        self.storage.remove(name)
    }

    fn sync_directory(&self) -> io::Result<()> {
        self.storage.sync_directory()
    }
}

impl<F: WriteAt> Append for ZeroFilledFile<F> {
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.file.write_at(self.end, bytes)?;
        self.end += bytes.len() as u64;
        if self.end > self.file_bytes {
            let file_bytes = self.end.next_multiple_of(self.step_bytes);
            self.file.write_at(self.end, &vec![0; (file_bytes - self.end) as usize])?;
            self.file_bytes = file_bytes;
        }
        Ok(())
    }

    fn sync(&mut self) -> io::Result<()> {
        self.file.sync()
    }
}
