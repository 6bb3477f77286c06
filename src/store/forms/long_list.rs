//! Chooses among the layouts of a list. Long ones are chunked on a node without peers.

use super::entry::Entry;
use super::form::Form;
use super::state::State;
use headcount_base::Replica;
use headcount_crdt::{
    Compact, Counter, DeadlineRegister, Key, Kind, ListElement, ListView, LongList, Members,
    Packed, Sequence, Tombstones, Write,
};
use std::ops::Range;

impl State {
    /// A view of the list; `None` unless the state holds only a list.
    pub(crate) fn list(&self) -> Option<ListView<'_>> {
        match self {
            State::List(list) => Some(ListView::of(list)),
            State::LongList(list) => Some(ListView::Long(list)),
            _ => None,
        }
    }

    /// The list, if its form can be edited by index.
    pub(crate) fn sequence(&mut self) -> Option<&mut dyn Sequence> {
        match self {
            State::List(Compact::Packed(packed)) => Some(packed),
            State::LongList(list) => Some(&mut **list),
            _ => None,
        }
    }

    /// Inserts an element at an index, with this position. `can_be_long` allows the chunked form.
    pub(crate) fn put_element(
        &mut self,
        write: &Write,
        (index, position): (usize, &[u8]),
        element: &[u8],
        can_be_long: bool,
    ) {
        let put = |state: &mut State| {
            state.sequence().is_some_and(|list| list.insert_at(write, index, position, element))
        };
        if put(self) {
            return;
        }
        if can_be_long && matches!(self, State::List(Compact::Packed(_))) {
            self.lengthen_list();
            if put(self) {
                return;
            }
        }
        self.fill_list();
        if let State::List(list) = self {
            list.full_mut().put_in(write, position, element);
        }
    }

    /// Removes the elements outside of these indexes at once, and returns true, if the list is
    /// chunked.
    pub(crate) fn keep_elements(&mut self, indexes: Range<usize>) -> bool {
        let State::LongList(list) = self else { return false };
        list.keep(indexes);
        true
    }

    /// Converts a packed list that has outgrown its block to the chunked form.
    fn lengthen_list(&mut self) {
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

impl Entry {
    /// Merges new elements into a long list without unpacking it. Returns false if they have a
    /// causal gap, and `None` if the delta needs a general merge.
    pub(crate) fn merge_list(
        &mut self,
        theirs: &Key,
        me: Replica,
        tombstones: Tombstones,
        now_ms: u64,
    ) -> Option<bool> {
        let (theirs, ends) =
            (theirs.only_generation().filter(|it| it.id() == self.id())?, self.deadline(me));
        let has_new_deadline = ![DeadlineRegister::default(), ends].contains(theirs.deadline());
        if has_new_deadline || self.is_past(now_ms) || *theirs.counter() != Counter::default() {
            return None;
        }
        let elements = theirs.collections().only().and(theirs.members::<ListElement>())?;
        if let State::List(Compact::Packed(list)) = &*self.state
            && list.len() + elements.len() > Packed::<ListElement>::MAX_LEN
        {
            self.state.in_place()?.lengthen_list();
        }
        let State::LongList(list) = self.state.in_place()? else { return None };
        list.merge_additions(elements, tombstones)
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
