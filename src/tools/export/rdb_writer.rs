//! Writes RDB files.

use crc::{CRC_64_REDIS, Crc, Digest, Table};
use headcount_rdb::write_length;
use std::io::{self, Write};

static CHECKSUM: Crc<u64, Table<16>> = Crc::<u64, Table<16>>::new(&CRC_64_REDIS);

const LIBRARY: u8 = 0xF5;
const EXPIRES_MS: u8 = 0xFC;
const SELECT: u8 = 0xFE;
const END: u8 = 0xFF;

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

pub(crate) struct RdbWriter<W> {
    out: W,
    digest: Digest<'static, u64, Table<16>>,
    bytes: u64,
}

impl<W: Write> RdbWriter<W> {
    pub(crate) fn begin(out: W, version: RdbVersion) -> io::Result<RdbWriter<W>> {
        let mut writer = RdbWriter { out, digest: CHECKSUM.digest(), bytes: 0 };
        writer.write(format!("REDIS{:04}", version as u8).as_bytes())?;
        Ok(writer)
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Writes the source code of a function library.
    pub(crate) fn library(&mut self, code: &[u8]) -> io::Result<()> {
        self.head(LIBRARY, code.len())?;
        self.write(code)
    }

    pub(crate) fn select(&mut self, db: u64) -> io::Result<()> {
        let mut entry = vec![SELECT];
        write_length(db, &mut entry);
        self.write(&entry)
    }

    /// Writes a key. `value` is encoded as in a payload: the type and then the value.
    pub(crate) fn key(
        &mut self,
        name: &[u8],
        deadline_ms: Option<u64>,
        value: &[u8],
    ) -> io::Result<()> {
        let Some((of, value)) = value.split_first() else { return Ok(()) };
        if let Some(deadline_ms) = deadline_ms {
            self.write(&[EXPIRES_MS])?;
            self.write(&deadline_ms.to_le_bytes())?;
        }
        self.head(*of, name.len())?;
        self.write(name)?;
        self.write(value)
    }

    pub(crate) fn finish(mut self) -> io::Result<()> {
        self.write(&[END])?;
        let checksum = self.digest.finalize();
        self.out.write_all(&checksum.to_le_bytes())?;
        self.out.flush()
    }

    /// Writes an opcode or type, and the length of the text that follows.
    fn head(&mut self, code: u8, length: usize) -> io::Result<()> {
        let mut head = vec![code];
        write_length(length as u64, &mut head);
        self.write(&head)
    }

    /// Writes entries that are encoded already.
    pub(crate) fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.digest.update(bytes);
        self.bytes += bytes.len() as u64;
        self.out.write_all(bytes)
    }
}
