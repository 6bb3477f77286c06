//! A string and the stamp of the write that set it, in one allocation.

use super::access_error::AccessError;
use super::form::{Form, FormContext, plain};
use super::string_value::StringValue;
use headcount_base::{SlimBytes, Stamp, Tag};
use headcount_crdt::{Counter, Plain};
use std::hint::black_box;

const STAMP_BYTES: usize = 8;

/// A stamp followed by a string of up to [`StampedString::MAX_LEN`] bytes. They share an allocation
/// so that the form fits into 12 bytes.
#[derive(Debug)]
pub(crate) struct StampedString(SlimBytes);

impl StampedString {
    /// Maximum length in bytes. Longer strings are held in buffers that can grow, because copying
    /// one at each edit would take too long.
    pub(crate) const MAX_LEN: usize = 4 << 10;

    pub(crate) fn new(stamp: Stamp, string: &[u8]) -> StampedString {
        let mut bytes = Vec::with_capacity(STAMP_BYTES + string.len());
        bytes.extend(stamp.0.to_le_bytes());
        bytes.extend_from_slice(string);
        StampedString(SlimBytes::new(bytes.into()))
    }

    pub(crate) fn stamp(&self) -> Stamp {
        self.0.first_chunk().map_or(Stamp::NEVER, |bytes| Stamp(u64::from_le_bytes(*bytes)))
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        self.0.get(STAMP_BYTES..).unwrap_or_default()
    }
}

impl Form for StampedString {
    fn string(&self, _now_ms: u64) -> Result<Option<StringValue<'_>>, AccessError> {
        Ok(Some(StringValue::Borrowed(self.bytes())))
    }

    fn to_counter(&self, context: &FormContext) -> Counter {
        let mut counter = Counter::default();
        counter.write(Tag::new(self.stamp(), context.writer), self.bytes());
        counter
    }

    fn plain(&self, _created: Stamp) -> Option<Plain<'_>> {
        Some(plain(self.stamp(), Some(self.bytes()), None))
    }

    fn load(&self) {
        black_box(self.stamp());
    }

    fn heap_bytes(&self) -> usize {
        self.0.len()
    }
}
