//! Patches: changes of long strings, which a log records without the rest of the string.

use super::wire::{Decoder, Encoder};
use super::{Key, Plain};
use headcount_base::codec::Malformed;
use headcount_base::{Replica, Stamp, Tag};

/// Bytes that one replica has written over a part of its own string, or appended to it.
///
/// Unlike all other states, patches do not commute: a patch applies only to a string that the same
/// replica has written since `from`. So it goes only into the node's own log, never to peers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StringPatch<'a> {
    pub replica: Replica,
    /// The stamp of the string before the change. The patch has everything that the replica has
    /// written to the string since then.
    pub from: Stamp,
    /// The stamp of the string after the change.
    pub stamp: Stamp,
    /// The offset of `bytes` in the string, at most the length of the string before the change.
    pub offset: usize,
    pub bytes: &'a [u8],
}

impl StringPatch<'_> {
    /// Whether the patch applies to a string with the tag `written`. Strings that were written
    /// later already contain the change.
    pub fn applies_to(&self, written: Tag) -> bool {
        written.replica == self.replica && self.from <= written.stamp && written.stamp < self.stamp
    }

    /// Writes the bytes into the string. Returns false, and changes nothing, if the string is too
    /// short.
    #[must_use]
    pub fn write_into(&self, string: &mut Vec<u8>) -> bool {
        let Some(tail) = string.get_mut(self.offset..) else { return false };
        let (over, appended) = self.bytes.split_at(self.bytes.len().min(tail.len()));
        tail[..over.len()].copy_from_slice(over);
        string.extend_from_slice(appended);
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
    pub(super) fn string_patch(&mut self, patch: &StringPatch<'_>) {
        self.replica(patch.replica);
        self.stamp(patch.from);
        self.stamp(patch.stamp);
        self.varint(patch.offset as u64);
        self.bytes(patch.bytes);
    }
}

impl<'a> Decoder<'a> {
    pub(super) fn string_patch(&mut self) -> Result<StringPatch<'a>, Malformed> {
        let (replica, from, stamp) = (self.replica()?, self.stamp()?, self.stamp()?);
        let offset =
            usize::try_from(self.varint()?).map_err(|_| Malformed("an offset out of range"))?;
        Ok(StringPatch { replica, from, stamp, offset, bytes: self.bytes()? })
    }
}
