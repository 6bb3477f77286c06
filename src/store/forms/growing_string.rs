//! A long string that is changed in place, with spare capacity to grow.

use super::access_error::AccessError;
use super::changed_parts::ChangedParts;
use super::form::{Form, plain};
use headcount_base::{Replica, Stamp};
use headcount_crdt::StringValue;
use headcount_crdt::{Plain, StringPatch};
use std::ops::Range;

/// Up to this length the memory of a string doubles when it grows. Above it, a quarter is added.
const DOUBLED_MAX_BYTES: usize = 1 << 20;
/// How long a replica must have been the only writer of a string before peers get patches of it.
/// While several nodes write one string, patches would not apply, and peers would have to pull it.
const SOLE_WRITER_MS: u64 = 100;
/// Writes of different replicas that are closer together than this are likely to go on in turns.
const RIVAL_MS: u64 = 1_000;
const NO_EDIT: Stamp = Stamp(u64::MAX);

/// A string with spare capacity, and the ranges of it that have changed since the last drain.
#[derive(Debug)]
pub(crate) struct GrowingString {
    stamp: Stamp,
    /// The stamp with which the string got this form, or that of its first edit since it has met
    /// the string of another writer. It is [`NO_EDIT`] until that edit.
    first_stamp: Stamp,
    has_met_rival: bool,
    string: Vec<u8>,
    /// `None` if nothing has changed since the last drain, or if the whole string has to be logged.
    changed: Option<Box<ChangedParts>>,
}

/// What an edit of a string has changed.
pub(crate) enum StringChange {
    Nothing,
    Part(Range<usize>),
    All,
}

impl GrowingString {
    pub(crate) fn new(stamp: Stamp, string: Vec<u8>) -> GrowingString {
        GrowingString { stamp, first_stamp: stamp, has_met_rival: false, string, changed: None }
    }

    pub(crate) fn stamp(&self) -> Stamp {
        self.stamp
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.string
    }

    /// Whether one writer has edited the string for so long that peers get patches of it.
    pub(crate) fn has_sole_writer(&self) -> bool {
        self.stamp.ms() >= self.first_stamp.ms() + SOLE_WRITER_MS
    }

    /// Whether another replica writes the string at the same time.
    pub(crate) fn is_contended(&self) -> bool {
        self.has_met_rival && !self.has_sole_writer()
    }

    /// Records that the string has met that of another writer, which has the stamp `rival`. In a
    /// replay that one may have replaced it, so no patch may be based on its present version.
    pub(crate) fn note_rival(&mut self, rival: Stamp) {
        self.has_met_rival = rival.ms() + RIVAL_MS > self.stamp.ms();
        (self.first_stamp, self.changed) = (NO_EDIT, None);
    }

    /// Starts to record changed ranges, before the first edit after a drain. `deadline_stamp` is
    /// the stamp of the key's deadline.
    pub(crate) fn note_parts(&mut self, deadline_stamp: Stamp) {
        self.changed = Some(Box::new(ChangedParts::new(self.stamp, deadline_stamp)));
    }

    /// Takes the changed ranges out, so that the next drain logs the whole string.
    pub(crate) fn take_changed(&mut self) -> Option<Box<ChangedParts>> {
        self.changed.take()
    }

    /// Edits the string, as the write with this stamp.
    pub(crate) fn edit<R>(
        &mut self,
        stamp: Stamp,
        edit: impl FnOnce(&mut Vec<u8>) -> (R, StringChange),
    ) -> R {
        let (result, change) = edit(&mut self.string);
        match change {
            StringChange::Nothing => return result,
            StringChange::Part(part) => {
                self.changed.iter_mut().for_each(|changed| changed.note(part.clone()));
            }
            StringChange::All => self.changed = None,
        }
        (self.stamp, self.first_stamp) = (stamp, self.first_stamp.min(stamp));
        result
    }

    /// Takes the changes since the last drain, which this node has made as `me`, and the stamp that
    /// the key's deadline had then. Returns `None` if the whole string has to be drained.
    pub(crate) fn take_patch(&mut self, me: Replica) -> Option<(StringPatch<'_>, Stamp)> {
        let changed = self.changed.take().filter(|it| it.from >= self.first_stamp)?;
        let (from, deadline_stamp) = (changed.from, changed.deadline_stamp);
        let parts = changed.into_parts(&self.string)?;
        Some((StringPatch { replica: me, from, stamp: self.stamp, parts }, deadline_stamp))
    }
}

/// Extends a string with zero bytes to this length, unless it is longer. If its memory has to grow,
/// later appends get room as well, because a long string takes milliseconds to move.
pub(crate) fn extend(string: &mut Vec<u8>, len: usize) {
    if string.capacity() < len {
        let spare = if len <= DOUBLED_MAX_BYTES { len } else { len / 4 };
        string.reserve_exact(len + spare - string.len());
    }
    string.resize(len.max(string.len()), 0);
}

impl Form for GrowingString {
    fn string(&self, _now_ms: u64) -> Result<Option<StringValue<'_>>, AccessError> {
        Ok(Some(StringValue::Borrowed(self.bytes())))
    }

    fn plain(&self, _created: Stamp) -> Option<Plain<'_>> {
        Some(plain(self.stamp(), Some(self.bytes()), None))
    }

    fn heap_bytes(&self) -> usize {
        let changed = self.changed.as_ref().map_or(0, |changed| changed.heap_bytes());
        size_of::<GrowingString>() + changed + self.string.capacity()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_growing_string_has_spare_capacity() {
        for (len, spare) in [(100, 100), (4 << 20, 1 << 20)] {
            let mut string = Vec::new();
            extend(&mut string, len);
            assert_eq!((string.len(), string.capacity()), (len, len + spare));
            let place = string.as_ptr();
            extend(&mut string, len + spare);
            assert_eq!((string.as_ptr(), string.len()), (place, len + spare));
        }
    }
}
