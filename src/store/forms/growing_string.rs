//! A long text that is changed in place, with spare capacity to grow.

use super::access_error::AccessError;
use super::changed_parts::ChangedParts;
use super::form::{Form, Origin, plain};
use super::string_value::Text;
use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::{Counter, Plain, TextPatch};
use std::hint::black_box;
use std::ops::Range;

/// Up to this length the memory of a text doubles when it grows. Above it, a quarter is added.
const DOUBLED_MAX_BYTES: usize = 1 << 20;

/// A text, and what has changed of it since it was logged.
#[derive(Debug)]
pub struct GrowingText {
    stamp: Stamp,
    text: Vec<u8>,
    /// `None` if nothing has changed since the last drain, or if the whole text has to be logged.
    changed: Option<Box<ChangedParts>>,
}

/// What an edit of a text has changed.
pub enum Change {
    Nothing,
    Part(Range<usize>),
    All,
}

impl GrowingText {
    pub fn new(stamp: Stamp, text: Vec<u8>) -> GrowingText {
        GrowingText { stamp, text, changed: None }
    }

    pub fn stamp(&self) -> Stamp {
        self.stamp
    }

    pub fn bytes(&self) -> &[u8] {
        &self.text
    }

    /// Notes changes from now on, after a drain. `ends_stamp` is the stamp of the key's deadline.
    pub fn note_parts(&mut self, ends_stamp: Stamp) {
        self.changed = Some(Box::new(ChangedParts::new(self.stamp, ends_stamp)));
    }

    /// Has the next drain log the whole text.
    pub fn log_whole(&mut self) {
        self.changed = None;
    }

    /// Changes the text in the write with this stamp.
    pub fn edit<R>(&mut self, stamp: Stamp, edit: impl FnOnce(&mut Vec<u8>) -> (R, Change)) -> R {
        let (result, change) = edit(&mut self.text);
        match change {
            Change::Nothing => return result,
            Change::Part(part) => {
                self.changed.iter_mut().for_each(|changed| changed.note(part.clone(), stamp));
            }
            Change::All => self.changed = None,
        }
        self.stamp = stamp;
        result
    }

    /// The changes since the last drain, if they are much shorter than the text. `ends_stamp` is
    /// the stamp of the key's deadline.
    pub fn take_patches(&mut self, me: Replica, ends_stamp: Stamp) -> Option<Vec<TextPatch<'_>>> {
        self.changed.take()?.into_patches(&self.text, me, ends_stamp)
    }
}

/// Extends a text with zero bytes to this length, unless it is longer. If its memory has to grow,
/// later appends get room as well, because a long text takes milliseconds to move.
pub fn extend(text: &mut Vec<u8>, len: usize) {
    if text.capacity() < len {
        let spare = if len <= DOUBLED_MAX_BYTES { len } else { len / 4 };
        text.reserve_exact(len + spare - text.len());
    }
    text.resize(len.max(text.len()), 0);
}

impl Form for GrowingText {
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
        let changed = self.changed.as_ref().map_or(0, |changed| changed.heap_bytes());
        size_of::<GrowingText>() + changed + self.text.capacity()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_that_grows_has_room_for_more() {
        for (len, spare) in [(100, 100), (4 << 20, 1 << 20)] {
            let mut text = Vec::new();
            extend(&mut text, len);
            assert_eq!((text.len(), text.capacity()), (len, len + spare));
            let place = text.as_ptr();
            extend(&mut text, len + spare);
            assert_eq!((text.as_ptr(), text.len()), (place, len + spare));
        }
    }
}
