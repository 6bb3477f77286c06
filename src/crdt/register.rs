//! A last-writer-wins register that can be reset.

use headcount_base::{Replica, Tag};

/// A last-writer-wins register: the latest tag, and its value unless that is reset. DEL resets only
/// the write that it has observed, so a concurrent SET survives.
///
/// The register encodes the pair (latest tag, reset tag). The reset tag never exceeds the latest
/// one, so merges depend only on whether the two are equal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Register {
    tag: Tag,
    value: Option<Box<[u8]>>,
}

impl Register {
    /// Creates a register that was written once. `value` is `None` if it was reset since.
    pub(crate) fn written(tag: Tag, value: Option<Box<[u8]>>) -> Register {
        Register { tag, value }
    }

    /// The value and its tag, unless the value is reset or was never written.
    pub fn get(&self) -> Option<(Tag, &[u8])> {
        self.value.as_ref().map(|value| (self.tag, &**value))
    }

    pub(crate) fn is_live(&self) -> bool {
        self.value.is_some()
    }

    /// The latest tag seen, even if its value is reset.
    pub fn tag(&self) -> Tag {
        self.tag
    }

    /// Writes `value`. The tag must be later than the current one.
    pub fn write(&mut self, tag: Tag, value: Box<[u8]>) {
        self.tag = tag;
        self.value = Some(value);
    }

    /// Changes the writer of a value that no other node has received yet.
    pub(crate) fn attribute_to(&mut self, writer: Replica) {
        self.tag.replica = writer;
    }

    /// Resets the value that this node has seen.
    pub fn reset(&mut self) {
        self.value = None;
    }

    /// Writes the absence of a value as if it were a value, for the planted defect `DelWritesBase`.
    pub(crate) fn write_nothing(&mut self, tag: Tag) {
        *self = Register { tag, value: None };
    }

    /// Drops the tag of a reset value. The caller must know that the reset is causally stable.
    pub(crate) fn collect(&mut self) {
        if self.value.is_none() {
            self.tag = Tag::NEVER;
        }
    }

    /// The register if its value is reset, and otherwise a blank one.
    pub(crate) fn tombstone(&self) -> Register {
        let tag = if self.is_live() { Tag::NEVER } else { self.tag };
        Register { tag, value: None }
    }

    /// Merges another state. The later write wins. At equal tags, a reset in either state wins.
    pub fn merge(&mut self, other: &Register) {
        if other.tag > self.tag {
            *self = other.clone();
        } else if other.tag == self.tag && other.value.is_none() {
            self.value = None;
        }
    }
}
