//! Patches: changes of long strings, which are logged and sent without the rest of the string.

use super::wire::{Decoder, Encoder};
use super::{Key, Plain};
use headcount_base::codec::Malformed;
use headcount_base::{Replica, Stamp, Tag};
use smallvec::SmallVec;

/// Bytes that one replica has written over parts of its own string, or appended to it.
///
/// Unlike all other states, patches do not commute: a patch applies only to a string that the same
/// replica has written since `from`. A peer that has another string pulls the whole key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StringPatch<'a> {
    pub replica: Replica,
    /// The stamp of the string before the change. The patch has everything that the replica has
    /// written to the string since then.
    pub from: Stamp,
    /// The stamp of the string after the change.
    pub stamp: Stamp,
    /// The changed parts, each with its offset in the string. An offset is at most the length that
    /// the string has after the earlier parts.
    pub parts: SmallVec<(usize, &'a [u8]), 1>,
}

impl StringPatch<'_> {
    /// The tag of the string after the change.
    pub fn tag(&self) -> Tag {
        Tag::new(self.stamp, self.replica)
    }

    /// Whether the patch applies to a string with the tag `written`. Strings that were written
    /// later already contain the change.
    pub fn applies_to(&self, written: Tag) -> bool {
        written.replica == self.replica && self.from <= written.stamp && written.stamp < self.stamp
    }

    /// Whether `key` has the patched string or a later one, live or reset.
    pub fn is_known_to(&self, key: &Key) -> bool {
        key.generations().iter().any(|it| it.counter().base().origin() >= self.tag())
    }

    /// The length that a string of `len` bytes has after the change; `None` if it is too short.
    pub fn len_after(&self, len: usize) -> Option<usize> {
        let grow = |len: usize, (offset, bytes): &(usize, &[u8])| {
            (*offset <= len).then(|| len.max(offset + bytes.len()))
        };
        self.parts.iter().try_fold(len, grow)
    }

    /// Writes the parts into the string. Returns false, and changes nothing, if the string is too
    /// short.
    #[must_use]
    pub fn write_into(&self, string: &mut Vec<u8>) -> bool {
        let Some(len) = self.len_after(string.len()) else { return false };
        string.resize(len, 0);
        for (offset, bytes) in &self.parts {
            string[*offset..][..bytes.len()].copy_from_slice(bytes);
        }
        true
    }

    /// The string of `key` after the change, as a state that can be merged into `key`. Returns
    /// `None` if the patch does not apply.
    pub fn patched(&self, key: &Key) -> Option<Key> {
        let (generation, string) = key.generations().iter().find_map(|generation| {
            let (tag, string) = generation.counter().base().get()?;
            self.applies_to(tag).then_some((generation, string))
        })?;
        let mut string = string.to_vec();
        let plain = |string| Plain {
            id: generation.id(),
            deadline: *generation.deadline(),
            replica: self.replica,
            created: self.stamp,
            base: Some(string),
            counted: None,
        };
        self.write_into(&mut string).then(|| plain(&string).to_key())
    }
}

impl Encoder {
    /// Writes a patch. The number of its parts is written only if it is not 1.
    pub(super) fn string_patch(&mut self, patch: &StringPatch<'_>) {
        self.replica(patch.replica);
        self.stamp(patch.from);
        self.stamp(patch.stamp);
        if patch.parts.len() != 1 {
            self.varint(patch.parts.len() as u64);
        }
        for (offset, bytes) in &patch.parts {
            self.varint(*offset as u64);
            self.bytes(bytes);
        }
    }
}

impl<'a> Decoder<'a> {
    /// Reads a patch. `is_counted` says whether the number of its parts was written.
    pub(super) fn string_patch(&mut self, is_counted: bool) -> Result<StringPatch<'a>, Malformed> {
        let (replica, from, stamp) = (self.replica()?, self.stamp()?, self.stamp()?);
        let mut parts = SmallVec::new();
        for _ in 0..if is_counted { self.reader().count(2)? } else { 1 } {
            let offset = usize::try_from(self.varint()?);
            parts.push((offset.map_err(|_| Malformed("an offset out of range"))?, self.bytes()?));
        }
        Ok(StringPatch { replica, from, stamp, parts })
    }
}
