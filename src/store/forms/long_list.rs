//! Conversions to and from the chunked form, which long lists have on a node without peers.

use super::form::Form;
use super::state::State;
use headcount_crdt::{Compact, Kind, LongList, Members};

impl State {
    /// Converts a packed list that has outgrown its block to the chunked form.
    pub(crate) fn lengthen_list(&mut self) {
        if let State::List(Compact::Packed(packed)) = self
            && let Some(long) = LongList::of_packed(packed)
        {
            *self = State::LongList(Box::new(long));
        }
    }

    /// Converts a loaded or merged list to the chunked form, if it has no tombstones.
    pub(crate) fn compact_list(&mut self) {
        if let State::List(Compact::Full(full)) = self
            && let Some(long) = LongList::of(full)
        {
            *self = State::LongList(Box::new(long));
        }
    }

    /// Converts a chunked list to the packed form, if it has become short.
    pub(crate) fn shorten_list(&mut self) {
        if let State::LongList(long) = self
            && let Some(packed) = long.to_packed()
        {
            *self = State::List(Compact::Packed(packed));
        }
    }

    /// Converts a chunked list to the full form, which has room for tombstones.
    pub(crate) fn fill_list(&mut self) {
        if let State::LongList(long) = self {
            *self = State::List(Box::new(long.to_collection()).into());
        }
    }
}

impl Form for LongList {
    fn kind(&self, _now_ms: u64) -> Option<Kind> {
        (!self.is_empty()).then_some(Kind::List)
    }

    fn heap_bytes(&self) -> usize {
        Members::heap_bytes(self)
    }

    fn is_large(&self) -> bool {
        true
    }
}
