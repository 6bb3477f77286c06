//! Binary encoding for the wire and the disk: varints, and bytes after their length. The reader
//! checks every length against the remaining input.

use thiserror::Error;

/// Error for bytes that do not have the expected format, with the reason.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Error)]
#[error("malformed: {0}")]
pub struct Malformed(pub &'static str);

/// Appends a LEB128 varint: 7 bits per byte, the lowest first.
#[inline]
pub fn put_varint(out: &mut Vec<u8>, value: u64) {
    if value < 0x80 { out.push(value as u8) } else { put_long_varint(out, value) }
}

fn put_long_varint(out: &mut Vec<u8>, mut value: u64) {
    // Up to eight bytes are written as one word, of which the unused ones are then dropped. The
    // bits are split in halves three times, which leaves groups of 7.
    if value < 1 << 56 && out.capacity() - out.len() >= 8 {
        let (len, start) = (varint_len(value), out.len());
        let bits = value & 0x0fff_ffff | value >> 28 << 32;
        let bits = bits & 0x0000_3fff_0000_3fff | (bits & 0x0fff_c000_0fff_c000) << 2;
        let bits = bits & 0x007f_007f_007f_007f | (bits & 0x3f80_3f80_3f80_3f80) << 1;
        let continued = 0x0080_8080_8080_8080 >> (8 * (8 - len));
        out.extend_from_slice(&(bits | continued).to_le_bytes());
        return out.truncate(start + len);
    }
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// The number of bytes that [`put_varint`] appends.
#[inline]
pub fn varint_len(value: u64) -> usize {
    (value | 1).ilog2() as usize / 7 + 1
}

/// Writes a varint into `slot`, which must have the [`varint_len`] of the value.
#[inline]
pub fn write_varint(slot: &mut [u8], mut value: u64) {
    for byte in slot {
        *byte = if value >= 0x80 { value as u8 | 0x80 } else { value as u8 };
        value >>= 7;
    }
}

/// Appends a LEB128 varint of up to 128 bits.
#[inline]
pub fn put_varint_128(out: &mut Vec<u8>, mut value: u128) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// Appends a signed number as a zigzag varint, which is short for small numbers of either sign.
#[inline]
pub fn put_signed(out: &mut Vec<u8>, value: i64) {
    put_varint(out, ((value << 1) ^ (value >> 63)) as u64);
}

/// Appends the length of the bytes, then the bytes.
#[inline]
pub fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put_varint(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

/// Reads what the `put_` functions of this module wrote.
#[derive(Clone, Debug)]
pub struct Reader<'a> {
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    #[inline]
    pub fn new(bytes: &'a [u8]) -> Reader<'a> {
        Reader { rest: bytes }
    }

    #[inline]
    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    #[inline]
    pub fn byte(&mut self) -> Result<u8, Malformed> {
        let (first, rest) = self.rest.split_first().ok_or(CUT_SHORT)?;
        self.rest = rest;
        Ok(*first)
    }

    /// Reads the next `N` bytes.
    #[inline]
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], Malformed> {
        let (array, rest) = self.rest.split_first_chunk().ok_or(CUT_SHORT)?;
        self.rest = rest;
        Ok(*array)
    }

    /// Reads a varint.
    ///
    /// # Errors
    /// The input is cut short, or the number has more than 64 bits.
    #[inline(always)]
    pub fn varint(&mut self) -> Result<u64, Malformed> {
        let (value, rest) = match self.rest {
            [byte @ 0..0x80, rest @ ..] => (*byte as u64, rest),
            [low, high @ 0..0x80, rest @ ..] => ((*low & 0x7f) as u64 | (*high as u64) << 7, rest),
            _ => return self.long_varint(),
        };
        self.rest = rest;
        Ok(value)
    }

    /// Skips one or more varints, without a branch on their lengths if they fit into a word.
    #[inline(always)]
    pub fn skip_varints(&mut self, count: u8) {
        let word = self.rest.first_chunk().map_or(u64::MAX, |bytes| u64::from_le_bytes(*bytes));
        let ends = !word & 0x8080_8080_8080_8080;
        match (1..count).fold(ends, |ends, _| ends & ends.wrapping_sub(1)) {
            0 => (0..count).for_each(|_| _ = self.varint()),
            ends => self.rest = &self.rest[ends.trailing_zeros() as usize / 8 + 1..],
        }
    }

    /// Reads a varint of more than two bytes. It is not inlined, so that [`Reader::varint`] can be.
    #[inline(never)]
    fn long_varint(&mut self) -> Result<u64, Malformed> {
        let group = |byte: &u8, nth: u32| u64::from(*byte & 0x7f) << (7 * nth);
        match self.rest {
            [a, b, c @ 0..0x80, rest @ ..] => {
                self.rest = rest;
                return Ok(group(a, 0) | group(b, 1) | group(c, 2));
            }
            [a, b, c, d @ 0..0x80, rest @ ..] => {
                self.rest = rest;
                return Ok(group(a, 0) | group(b, 1) | group(c, 2) | group(d, 3));
            }
            _ => {}
        }
        // Up to eight bytes are read as one word. The bytes after the first one without the high
        // bit are cleared, and the groups of 7 bits are joined in pairs, three times.
        if let Some(word) = self.rest.first_chunk().map(|bytes| u64::from_le_bytes(*bytes))
            && let ends @ 1.. = !word & 0x8080_8080_8080_8080
        {
            self.rest = &self.rest[ends.trailing_zeros() as usize / 8 + 1..];
            let bits = word & (ends ^ (ends - 1));
            let bits = bits & 0x007f_007f_007f_007f | (bits & 0x7f00_7f00_7f00_7f00) >> 1;
            let bits = bits & 0x0000_3fff_0000_3fff | (bits & 0x3fff_0000_3fff_0000) >> 2;
            return Ok(bits & 0x0fff_ffff | bits >> 32 << 28);
        }
        u64::try_from(self.varint_128()?).map_err(|_| TOO_LARGE)
    }

    /// Reads a varint of up to 128 bits.
    ///
    /// # Errors
    /// The input is cut short, or the number has more than 128 bits.
    #[inline]
    pub fn varint_128(&mut self) -> Result<u128, Malformed> {
        // Nearly all varints are short, and replaying a log reads many of them.
        let (mut value, mut shift) = (0u64, 0);
        while shift < NARROW_BITS {
            let [byte, rest @ ..] = self.rest else { return Err(CUT_SHORT) };
            self.rest = rest;
            value |= u64::from(*byte & 0x7f) << shift;
            if *byte & 0x80 == 0 {
                return Ok(u128::from(value));
            }
            shift += 7;
        }
        self.wide_varint(u128::from(value))
    }

    /// Reads the rest of a varint, after the bytes that cannot exceed 64 bits.
    #[cold]
    fn wide_varint(&mut self, mut value: u128) -> Result<u128, Malformed> {
        for shift in (NARROW_BITS..).step_by(7) {
            let byte = self.byte()?;
            let bits = u128::from(byte & 0x7f);
            let shifted = bits.checked_shl(shift).filter(|shifted| shifted >> shift == bits);
            value |= shifted.ok_or(TOO_LARGE)?;
            if byte & 0x80 == 0 {
                break;
            }
        }
        Ok(value)
    }

    /// Reads a zigzag varint.
    #[inline(always)]
    pub fn signed(&mut self) -> Result<i64, Malformed> {
        let zigzag = self.varint()?;
        Ok((zigzag >> 1) as i64 ^ -((zigzag & 1) as i64))
    }

    /// Reads a length, then as many bytes.
    #[inline]
    pub fn bytes(&mut self) -> Result<&'a [u8], Malformed> {
        let len = usize::try_from(self.varint()?).map_err(|_| CUT_SHORT)?;
        let (bytes, rest) = self.rest.split_at_checked(len).ok_or(CUT_SHORT)?;
        self.rest = rest;
        Ok(bytes)
    }

    /// Reads the number of items that follow, each of which takes at least `min_bytes`. A caller
    /// that allocates room for them allocates no more than a multiple of the input's length.
    ///
    /// # Errors
    /// The remaining input cannot hold as many items.
    pub fn count(&mut self, min_bytes: usize) -> Result<usize, Malformed> {
        let count = usize::try_from(self.varint()?).map_err(|_| CUT_SHORT)?;
        let most = self.rest.len() / min_bytes.max(1);
        if count <= most { Ok(count) } else { Err(CUT_SHORT) }
    }
}

/// Number of bits in the first bytes of a varint, which cannot exceed 64 bits.
const NARROW_BITS: u32 = 63;

const CUT_SHORT: Malformed = Malformed("cut short");
const TOO_LARGE: Malformed = Malformed("a number too large");

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_come_back_and_small_ones_are_short() {
        let mut out = Vec::new();
        let numbers = [0, 1, 127, 128, 16_383, 16_384, 1 << 56, 1 << 63, u64::MAX];
        numbers.iter().for_each(|number| put_varint(&mut out, *number));
        assert_eq!(out.len(), 1 + 1 + 1 + 2 + 2 + 3 + 9 + 10 + 10);
        let mut reader = Reader::new(&out);
        numbers.iter().for_each(|number| assert_eq!(reader.varint(), Ok(*number)));
        assert!(reader.is_empty());

        for number in [0, 1 << 64, u128::MAX] {
            let mut out = Vec::new();
            put_varint_128(&mut out, number);
            assert_eq!(Reader::new(&out).varint_128(), Ok(number));
            let narrow = u64::try_from(number).map_err(|_| TOO_LARGE);
            assert_eq!(Reader::new(&out).varint(), narrow);
        }
        for (number, len) in [(0, 1), (-1, 1), (63, 1), (-64, 1), (64, 2), (i64::MIN, 10)] {
            let mut out = Vec::new();
            put_signed(&mut out, number);
            assert_eq!((Reader::new(&out).signed(), out.len()), (Ok(number), len));
        }
    }

    #[test]
    fn a_varint_of_any_length_is_read_whatever_follows_it() {
        let patterns = [u64::MAX, 1 << 63, 0x9e37_79b9_7f4a_7c15];
        for number in (0..u64::BITS).flat_map(|shift| patterns.map(|bits| bits >> shift)) {
            for after in [&[][..], &[0; 8], &[0x7f; 8], &[0xff; 8]] {
                let mut out = Vec::new();
                put_varint(&mut out, number);
                out.extend_from_slice(after);
                let mut reader = Reader::new(&out);
                assert_eq!((reader.varint(), reader.rest()), (Ok(number), after));
            }
        }
    }

    #[test]
    fn a_varint_has_the_same_bytes_in_a_vector_with_room_and_without() {
        let patterns = [u64::MAX, 1 << 63, 0x9e37_79b9_7f4a_7c15];
        for number in (0..u64::BITS).flat_map(|shift| patterns.map(|bits| bits >> shift)) {
            let (mut tight, mut roomy) = (Vec::new(), Vec::with_capacity(16));
            put_varint(&mut tight, number);
            put_varint(&mut roomy, number);
            assert_eq!(tight, roomy, "{number}");
        }
    }

    #[test]
    fn varints_of_any_lengths_are_skipped() {
        for (first, second) in (0..u64::BITS).flat_map(|it| [(it, 0), (it, 40), (it, 63)]) {
            for after in [&[][..], &[0; 8], &[0xff; 8]] {
                let mut out = Vec::new();
                [first, second].iter().for_each(|shift| put_varint(&mut out, u64::MAX >> shift));
                out.extend_from_slice(after);
                let mut reader = Reader::new(&out);
                reader.skip_varints(2);
                assert_eq!(reader.rest(), after);
            }
        }
    }

    #[test]
    fn what_is_cut_short_or_too_large_is_refused() {
        assert_eq!(Reader::new(&[]).byte(), Err(CUT_SHORT));
        assert_eq!(Reader::new(&[0x80]).varint(), Err(CUT_SHORT));
        assert_eq!(Reader::new(&[0xff; 30]).varint_128(), Err(TOO_LARGE));
        assert_eq!(Reader::new(&[1, 2]).array::<3>(), Err(CUT_SHORT));
        assert_eq!(Reader::new(&[3, 1, 2]).bytes(), Err(CUT_SHORT));
        assert_eq!(Reader::new(&[2, 1, 2]).bytes(), Ok(&[1, 2][..]));
        assert_eq!(Reader::new(&[2, 1, 2, 3]).count(2), Err(CUT_SHORT));
        assert_eq!(Reader::new(&[2, 1, 2, 3, 4]).count(2), Ok(2));
    }
}
