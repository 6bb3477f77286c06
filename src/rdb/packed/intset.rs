//! Intsets: the size of each integer (4 bytes), the number of integers (4 bytes), then the
//! integers.

use super::{Blob, push_integer};

/// Reads the header and returns the size of an integer in bytes and the number of integers.
pub(crate) fn open(blob: &mut Blob) -> Option<(usize, u64)> {
    let int_bytes = u32::from_le_bytes(blob.array()?);
    let count = u32::from_le_bytes(blob.array()?);
    matches!(int_bytes, 2 | 4 | 8).then_some((int_bytes as usize, count.into()))
}

/// Appends the next integer to `into`, as text. Returns `Some(false)` at the end, and `None` if the
/// intset is malformed.
pub(crate) fn next(blob: &mut Blob, int_bytes: usize, into: &mut Vec<u8>) -> Option<bool> {
    if blob.is_at_end() {
        return Some(false);
    }
    let value = match int_bytes {
        2 => i16::from_le_bytes(blob.array()?).into(),
        4 => i32::from_le_bytes(blob.array()?).into(),
        _ => i64::from_le_bytes(blob.array()?),
    };
    push_integer(into, value);
    Some(true)
}
