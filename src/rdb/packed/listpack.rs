//! Listpacks: total length (4 bytes), number of entries (2 bytes), entries, 0xff. An entry ends
//! with its own length.

use super::{Blob, counted, int24, push_integer};

pub(crate) const END: u8 = 0xff;

pub(crate) fn open(blob: &mut Blob) -> Option<Option<u64>> {
    let bytes = u32::from_le_bytes(blob.array()?);
    let count = u16::from_le_bytes(blob.array()?);
    blob.has_length(bytes).then_some(counted(count))
}

pub(crate) fn next(blob: &mut Blob, into: &mut Vec<u8>) -> Option<bool> {
    let start = blob.at;
    let first = blob.byte()?;
    let text_bytes = match first {
        END => return blob.is_at_end().then_some(false),
        0x80..=0xbf => usize::from(first & 0x3f),
        0xe0..=0xef => usize::from(u16::from_be_bytes([first & 0x0f, blob.byte()?])),
        0xf0 => usize::try_from(u32::from_le_bytes(blob.array()?)).ok()?,
        _ => {
            push_integer(into, integer(blob, first)?);
            0
        }
    };
    into.extend_from_slice(blob.take(text_bytes)?);
    take_length(blob, blob.at - start)?;
    Some(true)
}

fn integer(blob: &mut Blob, first: u8) -> Option<i64> {
    Some(match first {
        0..=0x7f => first.into(),
        // A signed integer of 13 bits.
        0xc0..=0xdf => {
            let bits = u16::from_be_bytes([first & 0x1f, blob.byte()?]);
            i64::from((bits << 3).cast_signed() >> 3)
        }
        0xf1 => i16::from_le_bytes(blob.array()?).into(),
        0xf2 => int24(blob.array()?),
        0xf3 => i32::from_le_bytes(blob.array()?).into(),
        0xf4 => i64::from_le_bytes(blob.array()?),
        _ => return None,
    })
}

/// Takes the length that ends an entry. Each byte has 7 bits of it, from the highest on.
fn take_length(blob: &mut Blob, entry_bytes: usize) -> Option<()> {
    let first = blob.byte()?;
    let bits = usize::BITS - entry_bytes.leading_zeros();
    let more = bits.div_ceil(7).saturating_sub(1) as usize;
    // Redis begins the highest length of each size with a superfluous 0. Valkey 9.1 does not.
    let has_zero = first == 0 && more > 0;
    blob.take(more + usize::from(has_zero)).map(drop)
}

#[cfg(test)]
mod tests {
    use super::super::{PackedFormat, PackedValue};

    #[test]
    fn the_length_that_ends_an_entry_may_begin_with_a_zero() {
        let text = vec![b'x'; 16_378];
        // The entry has 16,383 bytes, the most for which Valkey 9.1 takes two bytes.
        for length in [&[0x7f, 0xff][..], &[0, 0xff, 0xff]] {
            let mut entries = vec![0xf0];
            entries.extend(16_378_u32.to_le_bytes());
            entries.extend(&text);
            entries.extend(length);
            // The number 5 follows.
            entries.extend([5, 1, super::END]);
            let mut bytes = (entries.len() as u32 + 6).to_le_bytes().to_vec();
            bytes.extend(2_u16.to_le_bytes());
            bytes.extend(entries);
            let mut packed = PackedValue::open(PackedFormat::Listpack, bytes).expect("a listpack");
            let mut item = Vec::new();
            assert_eq!((packed.next(&mut item), &item), (Ok(true), &text));
            assert_eq!((packed.next(&mut item), &item[..]), (Ok(true), &b"5"[..]));
            assert_eq!(packed.next(&mut item), Ok(false));
        }
    }
}
