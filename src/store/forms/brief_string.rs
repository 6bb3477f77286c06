//! A string of 9 to 16 bytes without a deadline, such as a timestamp or an id.
//!
//! The allocator rounds sizes up to multiples of 16, so such a string would take 32 bytes together
//! with its stamp. In this form the stamp is in the entry.

use super::access_error::AccessError;
use super::form::{Form, plain};
use headcount_base::Stamp;
use headcount_crdt::{Plain, StringValue};

const MIN_LEN: usize = 9;
const MAX_LEN: usize = 16;
/// A string that leaves the last byte free has this number plus its length there.
const LEN_MARK: usize = 0xF0;

/// The bytes of the string, followed by its length if there is room.
#[derive(Debug)]
pub(crate) struct BriefString([u8; MAX_LEN]);

impl BriefString {
    /// Returns `None` if the string has another length, or its 16th byte would be read as a length.
    /// No byte of UTF-8 would.
    #[inline]
    pub(super) fn of(string: &[u8]) -> Option<BriefString> {
        let len = Some(string.len()).filter(|len| (MIN_LEN..=MAX_LEN).contains(len))?;
        let [first, last] = [string.first_chunk()?, string.last_chunk()?];
        let mark = if len < MAX_LEN { (LEN_MARK + len) as u64 } else { 0 };
        let rest = u64::from_le_bytes(*last) >> (8 * (MAX_LEN - len)) | mark << 56;
        let word = u128::from(rest) << 64 | u128::from(u64::from_le_bytes(*first));
        Some(BriefString(word.to_le_bytes())).filter(|brief| brief.bytes().len() == len)
    }

    #[inline]
    pub(super) fn bytes(&self) -> &[u8] {
        match usize::from(self.0[MAX_LEN - 1]) {
            last if last >= LEN_MARK + MIN_LEN => &self.0[..last - LEN_MARK],
            _ => &self.0,
        }
    }
}

impl Form for BriefString {
    fn string(&self, _now_ms: u64) -> Result<Option<StringValue<'_>>, AccessError> {
        Ok(Some(StringValue::Borrowed(self.bytes())))
    }

    fn plain(&self, created: Stamp) -> Option<Plain<'_>> {
        Some(plain(created, Some(self.bytes()), None))
    }

    fn heap_bytes(&self) -> usize {
        MAX_LEN
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_string_is_held_exactly_or_not_at_all() {
        for len in 0..=20u8 {
            for last in 0..=u8::MAX {
                let string: Vec<u8> = (0..len).rev().map(|at| last.wrapping_add(at)).collect();
                let fits = (9..16).contains(&len) || len == 16 && last < 0xF9;
                let brief = BriefString::of(&string);
                assert_eq!(brief.as_ref().map(BriefString::bytes), fits.then_some(&string[..]));
            }
        }
    }
}
