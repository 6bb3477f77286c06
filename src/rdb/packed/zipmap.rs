//! Zipmaps: number of fields (1 byte), alternating fields and values, 0xff. The length of a value
//! is followed by the number of unused bytes after the value.

use super::Blob;

const END: u8 = 0xff;

/// Value that precedes a length of four bytes. As a number of fields, it and higher values mean
/// that the number is unknown.
const LONG: u8 = 0xfe;

/// Reads the header and returns the number of fields and values together, if it is known.
pub(crate) fn open(blob: &mut Blob) -> Option<Option<u64>> {
    let fields = blob.byte()?;
    Some((fields < LONG).then_some(2 * u64::from(fields)))
}

pub(crate) fn next(blob: &mut Blob, is_value: bool, into: &mut Vec<u8>) -> Option<bool> {
    let len = match blob.byte()? {
        END => return (blob.is_at_end() && !is_value).then_some(false),
        LONG => usize::try_from(u32::from_le_bytes(blob.array()?)).ok()?,
        len => len.into(),
    };
    let free = if is_value { blob.byte()? } else { 0 };
    into.extend_from_slice(blob.take(len)?);
    blob.take(free.into())?;
    Some(true)
}
