//! Collections of which only tombstones are left ([`Emptied`]).

use super::collection::LARGE;
use super::extras::StateAndExtras;
use super::form::Form;
use super::state::State;
#[cfg(doc)]
use headcount_crdt::Emptied;
use headcount_crdt::{Kind, Members};
use std::fmt;

/// An emptied collection of any type.
pub(crate) struct EmptiedMembers(pub Box<dyn Members + Send + Sync>);

impl fmt::Debug for EmptiedMembers {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_tuple("EmptiedMembers").field(&self.0.to_collections()).finish()
    }
}

impl StateAndExtras {
    /// Encodes the tombstones of a collection that has no live members, to save memory. Encoding
    /// takes time for each tombstone, and so does decoding at the next write. So a large collection
    /// stays as it is.
    pub(crate) fn shrink_emptied(&mut self) {
        if let Some(emptied) = self.to_emptied(LARGE / 2) {
            self.set(State::Emptied(Box::new(emptied)));
        }
    }
}

impl Form for EmptiedMembers {
    fn kind(&self, _now_ms: u64) -> Option<Kind> {
        None
    }

    fn tombstones(&self) -> u64 {
        self.0.tombstones_hash()
    }

    fn heap_bytes(&self) -> usize {
        size_of::<EmptiedMembers>() + self.0.heap_bytes()
    }
}
