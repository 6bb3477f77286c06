//! The commonest shape of a deleted key, which can be read and merged without building a [`Key`].

use super::{Collections, Counter, DeadlineRegister, Key};
use headcount_base::{Stamp, Tag};

/// One generation with the tombstone of a string that was set and never incremented, or of a
/// counter to which one replica has only added.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deletion {
    /// The id of the generation.
    pub id: Tag,
    pub deadline: DeadlineRegister,
    /// The write that has created the string or counter.
    pub created: Tag,
    /// The sum of the increments, which is 0 for a string.
    pub added: u64,
}

impl Deletion {
    /// The tombstone of what the write `created` has set, or has begun to count up to `added`.
    pub fn counter(created: Tag, added: u64) -> Counter {
        let mut counter = Counter::default();
        match added {
            0 => counter.write(created, b""),
            added => counter.add(created, added.into()),
        }
        counter.reset();
        counter
    }

    pub fn to_key(&self) -> Key {
        let counter = Deletion::counter(self.created, self.added);
        Key::single(self.id, self.deadline, counter, Collections::default())
    }

    pub fn max_stamp(&self) -> Stamp {
        self.created.stamp.max(self.deadline.tag().stamp).max(self.id.stamp)
    }

    /// Whether the join of the two tombstones is this one. Their deadlines do not matter.
    pub fn covers(&self, other: &Deletion) -> bool {
        // Each replica has its own counter cell, but all write the same base.
        let cell = |it: &Deletion| (it.added > 0).then_some(it.created.replica);
        cell(self) == cell(other) && (self.created, self.added) >= (other.created, other.added)
    }
}
