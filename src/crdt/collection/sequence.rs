//! Access to members by their indexes in a sequence.

use super::MemberRemoval;
use crate::Write;
use headcount_base::Name;

/// The names of a sequence, in order.
pub trait Ordered {
    fn count(&self) -> usize;

    /// The name of the member at an index.
    fn name_at(&self, index: usize) -> Option<Name>;
}

/// A sequence without tombstones, in one of its packed forms.
pub trait Sequence: Ordered {
    /// Inserts a member at `index`. `bytes` is its value, packed as kind 0. Returns false if the
    /// form has no room for the member.
    fn insert_at(&mut self, write: &Write, index: usize, name: &[u8], bytes: &[u8]) -> bool;

    /// Removes the member at an index and leaves no tombstone.
    fn remove_at(&mut self, index: usize);

    /// Removes the member at an index without a tombstone, and returns what the log has to record.
    fn remove_at_logged(&mut self, index: usize) -> MemberRemoval;
}
