//! Ziplists: total length (4 bytes), position of the last entry (4 bytes), number of entries (2
//! bytes), entries, 0xff. An entry begins with the length of the previous one.

use super::{Blob, counted, int24, push_integer};

const END: u8 = 0xff;

/// Value that precedes a previous entry's length of four bytes.
const LONG: u8 = 0xfe;

pub(crate) fn open(blob: &mut Blob) -> Option<Option<u64>> {
    let bytes = u32::from_le_bytes(blob.array()?);
    let _tail: [u8; 4] = blob.array()?;
    let count = u16::from_le_bytes(blob.array()?);
    blob.has_length(bytes).then_some(counted(count))
}

pub(crate) fn next(blob: &mut Blob, into: &mut Vec<u8>) -> Option<bool> {
    match blob.byte()? {
        END => return blob.is_at_end().then_some(false),
        LONG => drop(blob.take(4)?),
        _ => {}
    }
    let first = blob.byte()?;
    let text_bytes = match first {
        0x00..=0x3f => usize::from(first),
        0x40..=0x7f => usize::from(u16::from_be_bytes([first & 0x3f, blob.byte()?])),
        0x80..=0xbf => usize::try_from(u32::from_be_bytes(blob.array()?)).ok()?,
        _ => {
            push_integer(into, integer(blob, first)?);
            0
        }
    };
    into.extend_from_slice(blob.take(text_bytes)?);
    Some(true)
}

fn integer(blob: &mut Blob, first: u8) -> Option<i64> {
    Some(match first {
        0xc0 => i16::from_le_bytes(blob.array()?).into(),
        0xd0 => i32::from_le_bytes(blob.array()?).into(),
        0xe0 => i64::from_le_bytes(blob.array()?),
        0xf0 => int24(blob.array()?),
        0xfe => i8::from_le_bytes(blob.array()?).into(),
        // The lower four bits hold the integer plus one, for integers from 0 to 12.
        0xf1..=0xfd => i64::from(first & 0x0f) - 1,
        _ => return None,
    })
}
