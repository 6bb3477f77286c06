//! Buffered sequential reader that can look ahead any number of bytes.

use super::storage::ReadAt;
use std::io;

/// Number of bytes that are read at once.
const CHUNK_BYTES: usize = 256 << 10;

/// Position in a file, with a buffer of the bytes that follow. The buffer never grows beyond the
/// length of the file, even if a damaged length asks for more.
#[derive(Debug)]
pub(super) struct ReadWindow<R> {
    source: R,
    /// Length of the file.
    end: u64,
    /// Position of `buffer` in the file.
    start: u64,
    buffer: Vec<u8>,
    /// Number of bytes of `buffer` before the current position.
    passed: usize,
}

impl<R: ReadAt> ReadWindow<R> {
    pub(super) fn new(source: R) -> io::Result<ReadWindow<R>> {
        let end = source.bytes()?;
        Ok(ReadWindow { source, end, start: 0, buffer: Vec::new(), passed: 0 })
    }

    pub(super) fn position(&self) -> u64 {
        self.start + self.passed as u64
    }

    /// Returns the number of bytes after the current position.
    pub(super) fn rest(&self) -> u64 {
        self.end - self.position()
    }

    /// Returns the next `len` bytes without consuming them, or `None` if the file ends before that.
    pub(super) fn peek(&mut self, len: usize) -> io::Result<Option<&[u8]>> {
        if len as u64 > self.rest() {
            return Ok(None);
        }
        if self.buffer.len() - self.passed < len {
            self.fill(len)?;
        }
        Ok(self.buffer.get(self.passed..self.passed + len))
    }

    /// Returns the next `len` bytes and advances past them, or returns `None` if the file ends
    /// before that.
    pub(super) fn take(&mut self, len: usize) -> io::Result<Option<&[u8]>> {
        if self.peek(len)?.is_none() {
            return Ok(None);
        }
        let from = self.passed;
        self.passed += len;
        Ok(self.buffer.get(from..from + len))
    }

    /// Returns some of the next bytes without consuming them. The result is empty only at the end
    /// of the file.
    pub(super) fn peek_some(&mut self) -> io::Result<&[u8]> {
        let len = self.rest().min(CHUNK_BYTES as u64) as usize;
        Ok(self.peek(len)?.unwrap_or_default())
    }

    /// Advances by `len` bytes, which [`ReadWindow::peek`] must have returned before.
    pub(super) fn skip(&mut self, len: usize) {
        self.passed = (self.passed + len).min(self.buffer.len());
    }

    fn fill(&mut self, len: usize) -> io::Result<()> {
        self.start = self.position();
        self.buffer.drain(..self.passed);
        self.passed = 0;
        if self.buffer.is_empty() {
            self.buffer.shrink_to(CHUNK_BYTES);
        }
        let wanted = (self.end - self.start).min(len.max(CHUNK_BYTES) as u64) as usize;
        let mut filled = self.buffer.len();
        self.buffer.resize(wanted, 0);
        while let Some(room) = self.buffer.get_mut(filled..).filter(|room| !room.is_empty()) {
            match self.source.read_at(self.start + filled as u64, room)? {
                0 => return Err(io::ErrorKind::UnexpectedEof.into()),
                read => filled += read,
            }
        }
        Ok(())
    }
}
