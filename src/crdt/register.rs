//! A last-writer-wins register that can be reset.

use headcount_base::{Replica, Tag};

/// A last-writer-wins register: the latest tag, and its value unless that is reset. DEL resets only
/// the write that it has observed, so a concurrent SET survives.
///
/// The register encodes the pair (latest tag, reset tag). The reset tag never exceeds the latest
/// one, so merges depend only on whether the two are equal.
///
/// An *update* (SET with XX) would not have happened without the value that it replaces. It keeps
/// the tag of the last unconditional write as its *origin*. Resetting any value of an origin resets
/// all of them, and a later origin wins over an earlier one.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Register {
    tag: Tag,
    /// The origin of an update; `Tag::NEVER` after any other write.
    updated: Tag,
    value: Option<Box<[u8]>>,
}

impl Register {
    /// Creates a register that was written once. `value` is `None` if it was reset since.
    pub(crate) fn written(tag: Tag, value: Option<Box<[u8]>>) -> Register {
        Register { tag, updated: Tag::NEVER, value }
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

    /// Whether the latest write is an update.
    pub fn is_update(&self) -> bool {
        self.updated != Tag::NEVER
    }

    /// The tag of the last unconditional write.
    pub fn origin(&self) -> Tag {
        if self.is_update() { self.updated } else { self.tag }
    }

    /// Makes the latest write an update of `origin`.
    pub(crate) fn set_origin(&mut self, origin: Tag) {
        self.updated = origin;
    }

    /// Writes `value`. The tag must be later than the current one.
    pub fn write(&mut self, tag: Tag, value: Box<[u8]>) {
        *self = Register::written(tag, Some(value));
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
        *self = Register::written(tag, None);
    }

    /// Drops the tag of a reset value. The caller must know that the reset is causally stable.
    pub(crate) fn collect(&mut self) {
        if self.value.is_none() {
            *self = Register::default();
        }
    }

    /// The register if its value is reset, and otherwise a blank one.
    pub(crate) fn tombstone(&self) -> Register {
        if self.is_live() { Register::default() } else { self.clone() }
    }

    /// Merges another state. The later origin wins, and within one origin a reset, or else the
    /// later write.
    pub fn merge(&mut self, other: &Register) {
        let is_reset = other.origin() == self.origin() && !(self.is_live() && other.is_live());
        if (other.origin(), other.tag) > (self.origin(), self.tag) {
            *self = other.clone();
        }
        if is_reset {
            self.value = None;
        }
    }
}
