//! Access to members by their indexes in a sequence.

use super::{Chunked, MemberRemoval, Packed, Value};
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

macro_rules! sequence {
    ($($form:ident),*) => {$(
        impl<V: Value> Ordered for $form<V> {
            fn count(&self) -> usize {
                self.len()
            }

            fn name_at(&self, index: usize) -> Option<Name> {
                $form::name_at(self, index)
            }
        }

        impl<V: Value> Sequence for $form<V> {
            fn insert_at(&mut self, write: &Write, index: usize, name: &[u8], bytes: &[u8]) -> bool {
                $form::insert_at(self, write, index, name, bytes)
            }

            fn remove_at(&mut self, index: usize) {
                $form::remove_at(self, index);
            }

            fn remove_at_logged(&mut self, index: usize) -> MemberRemoval {
                $form::remove_at_logged(self, index)
            }
        }
    )*};
}
sequence!(Packed, Chunked);
