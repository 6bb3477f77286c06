//! A string and the stamp of the write that set it, in one allocation.

use super::access_error::AccessError;
use super::form::{Form, plain};
use headcount_base::{SlimBytes, Stamp, prefetch};
use headcount_crdt::Plain;
use headcount_crdt::StringValue;

const STAMP_BYTES: usize = 8;

/// A stamp followed by a string of up to [`StampedString::MAX_LEN`] bytes, and by a suffix in which
/// the entry stores its deadline. They share an allocation so that the form fits into 13 bytes.
#[derive(Debug)]
pub(crate) struct StampedString {
    bytes: SlimBytes,
    suffix_len: u8,
}

impl StampedString {
    /// Maximum length in bytes. Longer strings are held in buffers that can grow, because copying
    /// one at each edit would take too long.
    pub(crate) const MAX_LEN: usize = 4 << 10;

    pub(crate) fn new(stamp: Stamp, string: &[u8], suffix: &[u8]) -> StampedString {
        let mut bytes = Vec::with_capacity(STAMP_BYTES + string.len() + suffix.len());
        bytes.extend(stamp.0.to_le_bytes());
        bytes.extend_from_slice(string);
        bytes.extend_from_slice(suffix);
        StampedString { bytes: SlimBytes::new(bytes.into()), suffix_len: suffix.len() as u8 }
    }

    pub(crate) fn stamp(&self) -> Stamp {
        self.bytes.first_chunk().map_or(Stamp::NEVER, |bytes| Stamp(u64::from_le_bytes(*bytes)))
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        self.bytes.get(STAMP_BYTES..self.suffix_start()).unwrap_or_default()
    }

    pub(super) fn suffix(&self) -> &[u8] {
        if self.suffix_len == 0 { &[] } else { &self.bytes[self.suffix_start()..] }
    }

    /// Replaces all three parts if their lengths stay the same, and returns whether they do.
    #[inline]
    pub(super) fn overwrite(&mut self, stamp: Stamp, string: &[u8], suffix: &[u8]) -> bool {
        let start = self.suffix_start();
        let fits = start == STAMP_BYTES + string.len() && suffix.len() == self.suffix_len.into();
        if fits {
            self.bytes[..STAMP_BYTES].copy_from_slice(&stamp.0.to_le_bytes());
            self.bytes[STAMP_BYTES..start].copy_from_slice(string);
            self.bytes[start..].copy_from_slice(suffix);
        }
        fits
    }

    /// Replaces the suffix. One of another length needs a copy of the string.
    pub(super) fn set_suffix(&mut self, suffix: &[u8]) {
        let start = self.suffix_start();
        match suffix.len() == usize::from(self.suffix_len) {
            true => self.bytes[start..].copy_from_slice(suffix),
            false => *self = StampedString::new(self.stamp(), self.bytes(), suffix),
        }
    }

    fn suffix_start(&self) -> usize {
        self.bytes.len() - usize::from(self.suffix_len)
    }
}

impl Form for StampedString {
    fn string(&self, _now_ms: u64) -> Result<Option<StringValue<'_>>, AccessError> {
        Ok(Some(StringValue::Borrowed(self.bytes())))
    }

    fn plain(&self, _created: Stamp) -> Option<Plain<'_>> {
        Some(plain(self.stamp(), Some(self.bytes()), None))
    }

    fn load(&self) {
        prefetch(&*self.bytes);
    }

    fn heap_bytes(&self) -> usize {
        self.bytes.len()
    }
}
