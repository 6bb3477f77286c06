//! A text and the stamp of the write that set it, in one allocation.

use super::access_error::AccessError;
use super::form::{Form, Origin, plain};
use super::string_value::Text;
use headcount_base::{SlimBytes, Stamp, Tag};
use headcount_crdt::{Counter, Plain};
use std::hint::black_box;

const STAMP_BYTES: usize = 8;

/// A text of up to [`StampedText::MAX_LEN`] bytes behind its stamp. The two share an allocation so
/// that the value fits into 12 bytes.
#[derive(Debug)]
pub struct StampedText(SlimBytes);

impl StampedText {
    /// Longer texts are held in buffers that can grow, because copying one takes too long.
    pub const MAX_LEN: usize = 4 << 10;

    pub fn new(stamp: Stamp, text: &[u8]) -> StampedText {
        let mut bytes = Vec::with_capacity(STAMP_BYTES + text.len());
        bytes.extend(stamp.0.to_le_bytes());
        bytes.extend_from_slice(text);
        StampedText(SlimBytes::new(bytes.into()))
    }

    pub fn stamp(&self) -> Stamp {
        self.0.first_chunk().map_or(Stamp::NEVER, |bytes| Stamp(u64::from_le_bytes(*bytes)))
    }

    pub fn bytes(&self) -> &[u8] {
        self.0.get(STAMP_BYTES..).unwrap_or_default()
    }
}

impl Form for StampedText {
    fn text(&self, _now_ms: u64) -> Result<Option<Text<'_>>, AccessError> {
        Ok(Some(Text::Borrowed(self.bytes())))
    }

    fn to_counter(&self, origin: &Origin) -> Counter {
        let mut counter = Counter::default();
        counter.write(Tag::new(self.stamp(), origin.writer), self.bytes());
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
