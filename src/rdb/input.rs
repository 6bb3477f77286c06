//! Buffered sequential input that keeps track of the position and the checksum.

use std::convert::Infallible;
use std::result;

use crc::{CRC_64_REDIS, Crc, Digest, Table};

use super::error::{Damage, Problem, ReadError};

pub(crate) static CRC: Crc<u64, Table<16>> = Crc::<u64, Table<16>>::new(&CRC_64_REDIS);

const BUFFER_BYTES: usize = 64 * 1024;

/// Source of the bytes of a file.
pub trait ByteSource {
    type Error;

    /// Reads the next bytes into the beginning of `buffer`, which is not empty, and returns how
    /// many. Returns 0 at the end.
    fn read(&mut self, buffer: &mut [u8]) -> result::Result<usize, Self::Error>;

    /// The size of the buffer that suits the source.
    fn buffer_bytes(&self) -> usize {
        BUFFER_BYTES
    }
}

/// A file in memory.
impl ByteSource for &[u8] {
    type Error = Infallible;

    fn read(&mut self, buffer: &mut [u8]) -> result::Result<usize, Infallible> {
        let (now, later) = self.split_at(self.len().min(buffer.len()));
        if let Some(front) = buffer.get_mut(..now.len()) {
            front.copy_from_slice(now);
        }
        *self = later;
        Ok(now.len())
    }

    fn buffer_bytes(&self) -> usize {
        self.len().clamp(1, BUFFER_BYTES)
    }
}

pub(crate) type Result<T, S> = result::Result<T, ReadError<<S as ByteSource>::Error>>;

/// Buffered input from a [`ByteSource`] that is read once, from beginning to end.
pub(crate) struct RdbInput<S> {
    source: S,
    buffer: Box<[u8]>,
    /// Range of the buffer that has not been consumed yet.
    start: usize,
    end: usize,
    /// Position in the buffer up to which `digest` covers the bytes. It never exceeds `start`.
    hashed: usize,
    digest: Digest<'static, u64, Table<16>>,
    /// Number of bytes that were consumed before the current buffer contents.
    before: u64,
    /// Reusable buffer for the compressed form of a string.
    pub(super) packed: Vec<u8>,
}

impl<S: ByteSource> RdbInput<S> {
    pub(crate) fn new(source: S) -> RdbInput<S> {
        RdbInput {
            buffer: vec![0; source.buffer_bytes()].into_boxed_slice(),
            source,
            start: 0,
            end: 0,
            hashed: 0,
            digest: CRC.digest(),
            before: 0,
            packed: Vec::new(),
        }
    }

    /// Returns the number of bytes consumed so far.
    pub(crate) fn offset(&self) -> u64 {
        self.before + self.start as u64
    }

    /// Returns the CRC-64 of all bytes consumed so far.
    pub(crate) fn checksum(&mut self) -> u64 {
        self.hash();
        self.digest.clone().finalize()
    }

    pub(crate) fn damage<T>(&self, problem: Problem) -> Result<T, S> {
        Err(Damage { offset: self.offset(), problem }.into())
    }

    pub(crate) fn byte(&mut self) -> Result<u8, S> {
        let [byte] = self.array()?;
        Ok(byte)
    }

    pub(crate) fn array<const N: usize>(&mut self) -> Result<[u8; N], S> {
        if let Some(bytes) = self.ready().first_chunk() {
            let bytes = *bytes;
            self.start += N;
            return Ok(bytes);
        }
        let mut bytes = [0; N];
        for byte in &mut bytes {
            let next = self.some(1)?;
            *byte = next.first().copied().unwrap_or_default();
            self.start += 1;
        }
        Ok(bytes)
    }

    /// Appends the next `len` bytes to `into`. Memory is allocated only as data arrives, so a
    /// damaged length cannot exhaust it.
    pub(crate) fn append(&mut self, len: u64, into: &mut Vec<u8>) -> Result<(), S> {
        self.each_part(len, |part| into.extend_from_slice(part))
    }

    pub(crate) fn skip(&mut self, len: u64) -> Result<(), S> {
        self.each_part(len, |_| ())
    }

    fn each_part(&mut self, len: u64, mut take: impl FnMut(&[u8])) -> Result<(), S> {
        let mut left = len;
        while left > 0 {
            let part = self.some(left)?;
            let taken = part.len();
            take(part);
            self.start += taken;
            left -= taken as u64;
        }
        Ok(())
    }

    /// Returns the next byte without consuming it, or `None` at the end.
    pub(crate) fn peek(&mut self) -> Result<Option<u8>, S> {
        self.fill()?;
        Ok(self.ready().first().copied())
    }

    /// Returns whether the input continues with `bytes`, without consuming them. Only buffered data
    /// is compared, so the answer can be a false negative if the source returned fewer bytes than
    /// that.
    pub(crate) fn begins_with(&mut self, bytes: &[u8]) -> Result<bool, S> {
        self.fill()?;
        Ok(self.ready().starts_with(bytes))
    }

    /// Returns the buffered bytes that have not been consumed.
    fn ready(&self) -> &[u8] {
        self.buffer.get(self.start..self.end).unwrap_or_default()
    }

    /// Returns between 1 and `len` of the next bytes without consuming them.
    fn some(&mut self, len: u64) -> Result<&[u8], S> {
        self.fill()?;
        if self.end == 0 {
            return self.damage(Problem::CutShort);
        }
        let ready = self.ready();
        let len = usize::try_from(len).unwrap_or(usize::MAX).min(ready.len());
        Ok(ready.get(..len).unwrap_or_default())
    }

    /// Refills the buffer if all of it has been consumed.
    fn fill(&mut self) -> Result<(), S> {
        if self.start == self.end {
            self.hash();
            self.before += self.end as u64;
            (self.start, self.end, self.hashed) = (0, 0, 0);
            // The length is clamped because a faulty source might return more than the size of the
            // buffer.
            self.end = self.source.read(&mut self.buffer).map_err(ReadError::Source)?;
            self.end = self.end.min(self.buffer.len());
        }
        Ok(())
    }

    fn hash(&mut self) {
        self.digest.update(self.buffer.get(self.hashed..self.start).unwrap_or_default());
        self.hashed = self.start;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Source that returns one byte at a time.
    struct Drops<'a>(&'a [u8]);

    impl ByteSource for Drops<'_> {
        type Error = Infallible;

        fn read(&mut self, buffer: &mut [u8]) -> result::Result<usize, Infallible> {
            self.0.read(&mut buffer[..1])
        }
    }

    #[test]
    fn the_checksum_is_redis_s_however_the_bytes_come() {
        // The checksum of "123456789" is documented in Redis's crc64.c.
        let mut whole = RdbInput::new(&b"123456789"[..]);
        whole.skip(9).expect("nine bytes");
        assert_eq!(whole.checksum(), 0xe9c6_d914_c4b8_d9ca);
        let mut drops = RdbInput::new(Drops(b"123456789rest"));
        assert_eq!(drops.array::<5>().expect("five bytes"), *b"12345");
        drops.skip(4).expect("four more");
        assert_eq!((drops.checksum(), drops.offset()), (0xe9c6_d914_c4b8_d9ca, 9));
    }

    #[test]
    fn an_end_is_told_with_its_place() {
        let mut input = RdbInput::new(Drops(b"abc"));
        let error = input.append(u64::MAX, &mut Vec::new()).expect_err("too few");
        let ReadError::Damaged(damage) = error;
        assert_eq!(damage, Damage { offset: 3, problem: Problem::CutShort });
    }
}
