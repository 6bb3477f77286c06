//! Diffs: long strings that are sent as changes to an earlier copy from the same sender.

use super::wire::{Decoder, Encoder};
use super::{DeadlineRegister, Plain, StringPatch};
use headcount_base::codec::Malformed;
use headcount_base::{Stamp, Tag};
use smallvec::SmallVec;
use std::ops::Range;

/// Strings are compared in blocks of this size, and blocks that differ in pieces of the next size.
const BLOCK_BYTES: usize = 4096;
const PIECE_BYTES: usize = 32;
/// A copy that has to grow gets this fraction of its length as room for later appends.
const SPARE_DIVISOR: usize = 16;

/// The whole state of a key with a long string, encoded against the string that the sender has last
/// sent for that key.
///
/// A [`StringPatch`] changes the string in the key, and is useless once another writer's string has
/// replaced that. A diff changes a copy that the receiver keeps beside the key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StringDiff<'a> {
    /// The id and the deadline of the key's generation.
    pub id: Tag,
    pub deadline: DeadlineRegister,
    /// The tag of the string, which any replica may have written.
    pub written: Tag,
    pub len: usize,
    /// The changes. Its replica is the sender, and its stamps name the copy before and after them.
    /// If the first stamp is [`Stamp::NEVER`], the copy begins empty.
    pub patch: StringPatch<'a>,
}

impl StringDiff<'_> {
    /// The parts of the `new` string that differ from the `old` one, each with its offset.
    pub fn parts_between<'n>(old: &[u8], new: &'n [u8]) -> SmallVec<(usize, &'n [u8]), 1> {
        let shared = old.len().min(new.len());
        let differing = |within: Range<usize>, step: usize| {
            let end = within.end;
            let all = within.step_by(step).map(move |start| start..end.min(start + step));
            all.filter(|range| old[range.clone()] != new[range.clone()])
        };
        let pieces = differing(0..shared, BLOCK_BYTES).flat_map(|it| differing(it, PIECE_BYTES));
        let mut ranges: Vec<Range<usize>> = Vec::new();
        for range in pieces.chain((shared < new.len()).then_some(shared..new.len())) {
            match ranges.last_mut() {
                Some(last) if last.end == range.start => last.end = range.end,
                _ => ranges.push(range),
            }
        }
        ranges.into_iter().map(|range| (range.start, &new[range])).collect()
    }

    /// Changes the sender's earlier string into the present one, and returns the key's state.
    /// Returns `None` if the earlier string is too short.
    pub fn apply<'c>(&self, copy: &'c mut Vec<u8>) -> Option<Plain<'c>> {
        let len = self.patch.len_after(copy.len()).filter(|len| self.len <= *len)?;
        if copy.capacity() < len {
            copy.reserve_exact(len + len / SPARE_DIVISOR - copy.len());
        }
        self.patch.write_into(copy).then_some(())?;
        copy.truncate(self.len);
        let StringDiff { id, deadline, written: Tag { stamp: created, replica }, .. } = *self;
        Some(Plain { id, deadline, replica, created, base: Some(copy), counted: None })
    }

    pub fn max_stamp(&self) -> Stamp {
        self.patch.stamp.max(self.written.stamp).max(self.deadline.tag().stamp).max(self.id.stamp)
    }
}

impl Encoder {
    /// Writes what follows the id and the deadline in a diff.
    pub(super) fn string_diff(&mut self, diff: &StringDiff<'_>) {
        self.tag(diff.written);
        self.varint(diff.len as u64);
        self.string_patch(&diff.patch);
    }
}

impl<'a> Decoder<'a> {
    /// Reads the rest of a diff. `is_counted` says whether the number of its parts was written.
    pub(super) fn string_diff(
        &mut self,
        (id, deadline): (Tag, DeadlineRegister),
        is_counted: bool,
    ) -> Result<StringDiff<'a>, Malformed> {
        let written = self.tag()?;
        let len =
            usize::try_from(self.varint()?).map_err(|_| Malformed("a length out of range"))?;
        Ok(StringDiff { id, deadline, written, len, patch: self.string_patch(is_counted)? })
    }
}
