//! Packed values. Redis keeps small collections in one block of memory and writes it as one string:
//! a listpack, ziplist (before 7.0), intset or zipmap (before 2.6).

mod intset;
mod listpack;
mod listpack_writer;
mod ziplist;
mod zipmap;

pub(crate) use listpack_writer::ListpackWriter;

use super::error::Problem;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PackedFormat {
    Listpack,
    Ziplist,
    Intset,
    Zipmap,
}

impl PackedFormat {
    pub(crate) fn name(self) -> &'static str {
        match self {
            PackedFormat::Listpack => "listpack",
            PackedFormat::Ziplist => "ziplist",
            PackedFormat::Intset => "intset",
            PackedFormat::Zipmap => "zipmap",
        }
    }
}

/// Sequential reader of a packed value.
#[derive(Debug)]
pub(crate) struct PackedValue {
    blob: Blob,
    format: PackedFormat,
    /// Number of items according to the header, or `None` if the header does not state it.
    count: Option<u64>,
    /// Number of calls of [`PackedValue::next`], the last of which finds the end instead of an
    /// item.
    read: u64,
    /// Size of each integer of an intset.
    int_bytes: usize,
}

impl PackedValue {
    pub(crate) fn open(format: PackedFormat, bytes: Vec<u8>) -> Result<PackedValue, Problem> {
        let mut blob = Blob { bytes, at: 0 };
        let mut int_bytes = 0;
        let count = match format {
            PackedFormat::Listpack => listpack::open(&mut blob),
            PackedFormat::Ziplist => ziplist::open(&mut blob),
            PackedFormat::Zipmap => zipmap::open(&mut blob),
            PackedFormat::Intset => intset::open(&mut blob).map(|(bytes, count)| {
                int_bytes = bytes;
                Some(count)
            }),
        };
        let count = count.ok_or(Problem::Packed(format.name()))?;
        Ok(PackedValue { blob, format, count, read: 0, int_bytes })
    }

    /// Returns the buffer for reuse.
    pub(crate) fn into_bytes(self) -> Vec<u8> {
        self.blob.bytes
    }

    pub(crate) fn format(&self) -> PackedFormat {
        self.format
    }

    /// Replaces the content of `into` with the next item. Returns `false` after the last item.
    pub(crate) fn next(&mut self, into: &mut Vec<u8>) -> Result<bool, Problem> {
        into.clear();
        let is_more = match self.format {
            PackedFormat::Listpack => listpack::next(&mut self.blob, into),
            PackedFormat::Ziplist => ziplist::next(&mut self.blob, into),
            PackedFormat::Zipmap => zipmap::next(&mut self.blob, self.read % 2 == 1, into),
            PackedFormat::Intset => intset::next(&mut self.blob, self.int_bytes, into),
        };
        self.read += 1;
        match is_more {
            Some(true) => Ok(true),
            Some(false) if self.count.is_none_or(|count| count == self.read - 1) => Ok(false),
            _ => Err(Problem::Packed(self.format.name())),
        }
    }
}

/// A buffer with a read position. Reading beyond the end returns `None`.
#[derive(Debug)]
struct Blob {
    bytes: Vec<u8>,
    at: usize,
}

impl Blob {
    fn byte(&mut self) -> Option<u8> {
        self.array().map(|[byte]| byte)
    }

    fn array<const N: usize>(&mut self) -> Option<[u8; N]> {
        let bytes = *self.bytes.get(self.at..)?.first_chunk()?;
        self.at += N;
        Some(bytes)
    }

    fn take(&mut self, len: usize) -> Option<&[u8]> {
        let end = self.at.checked_add(len)?;
        let taken = self.bytes.get(self.at..end)?;
        self.at = end;
        Some(taken)
    }

    fn is_at_end(&self) -> bool {
        self.at == self.bytes.len()
    }

    /// Returns whether the length stated in the header is the actual one.
    fn has_length(&self, told: u32) -> bool {
        usize::try_from(told) == Ok(self.bytes.len())
    }
}

fn push_integer(into: &mut Vec<u8>, value: i64) {
    into.extend_from_slice(itoa::Buffer::new().format(value).as_bytes());
}

fn int24([low, middle, high]: [u8; 3]) -> i64 {
    (i32::from_le_bytes([0, low, middle, high]) >> 8).into()
}

/// Decodes a 16-bit number of items, in which the maximum value means that the number is unknown.
fn counted(count: u16) -> Option<u64> {
    (count != u16::MAX).then_some(count.into())
}
