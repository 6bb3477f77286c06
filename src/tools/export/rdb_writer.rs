//! Writes RDB files.

use crc::{CRC_64_REDIS, Crc, Digest, Table};
use headcount_rdb::write_length;
use std::io::{self, Write};

static CHECKSUM: Crc<u64, Table<16>> = Crc::<u64, Table<16>>::new(&CRC_64_REDIS);

const LIBRARY: u8 = 0xF5;
const SELECT: u8 = 0xFE;
const END: u8 = 0xFF;

/// Size of the buffered entries from which they are written.
const FULL_BYTES: usize = 256 << 10;

/// The version of a file. Redis refuses files that are newer than itself, so a file has the oldest
/// one that suffices for its content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RdbVersion {
    /// Redis 5 and all later ones read it, and Valkey.
    Plain = 9,
    /// Since Redis 7.0.
    WithFunctionsOrStreams = 10,
    /// Since Redis 7.4. Valkey does not read it.
    WithFieldDeadlines = 12,
}

/// Entries are added to a buffer, which never blocks. The caller has to flush it in between.
pub(crate) struct RdbWriter<W> {
    out: W,
    /// The encoded entries that have not been written.
    pub(crate) buffer: Vec<u8>,
    /// The checksum and the length of what has been written.
    digest: Digest<'static, u64, Table<16>>,
    written_bytes: u64,
}

impl<W: Write> RdbWriter<W> {
    pub(crate) fn begin(out: W, version: RdbVersion) -> RdbWriter<W> {
        let buffer = format!("REDIS{:04}", version as u8).into_bytes();
        RdbWriter { out, buffer, digest: CHECKSUM.digest(), written_bytes: 0 }
    }

    pub(crate) fn written_bytes(&self) -> u64 {
        self.written_bytes
    }

    /// Adds the source code of a function library.
    pub(crate) fn library(&mut self, code: &[u8]) {
        self.buffer.push(LIBRARY);
        write_length(code.len() as u64, &mut self.buffer);
        self.buffer.extend_from_slice(code);
    }

    pub(crate) fn select(&mut self, db: u64) {
        self.buffer.push(SELECT);
        write_length(db, &mut self.buffer);
    }

    pub(crate) fn is_full(&self) -> bool {
        self.buffer.len() >= FULL_BYTES
    }

    pub(crate) fn flush_if_full(&mut self) -> io::Result<()> {
        if self.is_full() { self.flush() } else { Ok(()) }
    }

    pub(crate) fn finish(mut self) -> io::Result<()> {
        self.buffer.push(END);
        self.flush()?;
        self.out.write_all(&self.digest.finalize().to_le_bytes())?;
        self.out.flush()
    }

    pub(crate) fn flush(&mut self) -> io::Result<()> {
        self.digest.update(&self.buffer);
        self.written_bytes += self.buffer.len() as u64;
        self.out.write_all(&self.buffer)?;
        self.buffer.clear();
        // A very large key does not keep its room.
        self.buffer.shrink_to(2 * FULL_BYTES);
        Ok(())
    }
}
