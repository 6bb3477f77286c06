//! A last-writer-wins register that can be forgotten.

use headcount_base::{Replica, Tag};

/// The latest tag and its value, unless that value is forgotten. DEL forgets the value whose tag it
/// saw, so a SET that it had not seen survives.
///
/// The register combines the pair (tag, forgotten tag). Only values that were seen are forgotten,
/// so the forgotten tag never exceeds the latest one, and all that a later merge can observe is
/// whether the two are equal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Register {
    tag: Tag,
    value: Option<Box<[u8]>>,
}

impl Register {
    /// A register that was written once; `None` if the value is forgotten.
    pub fn written(tag: Tag, value: Option<Box<[u8]>>) -> Register {
        Register { tag, value }
    }

    /// The value and its tag, unless the value is forgotten or was never written.
    pub fn get(&self) -> Option<(Tag, &[u8])> {
        self.value.as_ref().map(|value| (self.tag, &**value))
    }

    pub fn is_live(&self) -> bool {
        self.value.is_some()
    }

    /// The latest tag seen, even if its value is forgotten.
    pub fn tag(&self) -> Tag {
        self.tag
    }

    /// Writes `value`. The tag must be later than the present one.
    pub fn write(&mut self, tag: Tag, value: Box<[u8]>) {
        self.tag = tag;
        self.value = Some(value);
    }

    /// Attributes a value that no other node has yet to another writer.
    pub fn attribute_to(&mut self, writer: Replica) {
        self.tag.replica = writer;
    }

    /// Forgets the value that this node has seen.
    pub fn reset(&mut self) {
        self.value = None;
    }

    /// Writes the absence of a value as if it were a value, for the planted defect `DelWritesBase`.
    #[cfg(debug_assertions)]
    pub fn write_nothing(&mut self, tag: Tag) {
        *self = Register { tag, value: None };
    }

    /// Drops the tag of a forgotten value. Sound only once nothing can bring the value back.
    pub fn collect(&mut self) {
        if self.value.is_none() {
            self.tag = Tag::NEVER;
        }
    }

    /// The tag of a forgotten value alone; a blank register if the value is live.
    pub fn tombstone(&self) -> Register {
        let tag = if self.is_live() { Tag::NEVER } else { self.tag };
        Register { tag, value: None }
    }

    /// The later value wins. At equal tags, the value is forgotten if either state has forgotten
    /// it.
    pub fn merge(&mut self, other: &Register) {
        if other.tag > self.tag {
            *self = other.clone();
        } else if other.tag == self.tag && other.value.is_none() {
            self.value = None;
        }
    }
}
