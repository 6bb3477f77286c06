//! Lists as readers see them.

use crate::forms::{AccessError, Entry, State};
use either::{Left, Right};
use headcount_base::Name;
use headcount_crdt::{Compact, Key, Kind, List, ListElement, LongList, Members, Ordered, Packed};
use std::ops::Range;

/// A list as a reader sees it.
pub enum ListView<'a> {
    One(&'a List),
    Packed(&'a Packed<ListElement>),
    Long(&'a LongList),
    /// The joined elements of several incarnations. These coexist if nodes disagreed on whether the
    /// key's deadline had passed.
    Joined(Box<List>),
}

impl Entry {
    /// The visible list of an entry whose expired data has been purged.
    pub(crate) fn list(&self, now_ms: u64) -> Result<Option<ListView<'_>>, AccessError> {
        match (self.kind(now_ms), &*self.state) {
            (None, _) => Ok(None),
            (Some(Kind::List), State::Whole(whole)) => Ok(Some(view(&whole.key, now_ms))),
            (Some(_), state) => ListView::of(state).map(Some).ok_or(AccessError::WrongType),
        }
    }
}

/// The visible list of a key.
pub(crate) fn view(key: &Key, now_ms: u64) -> ListView<'_> {
    let mut lists = key.members::<ListElement>(now_ms);
    match (lists.next(), lists.next()) {
        (Some(only), None) => ListView::One(only),
        _ => ListView::Joined(Box::new(List::of_all_incarnations(key, now_ms))),
    }
}

impl<'a> ListView<'a> {
    /// A view of the list in a state; `None` unless the state holds only a list.
    pub(crate) fn of(state: &'a State) -> Option<ListView<'a>> {
        match state {
            State::List(Compact::Packed(packed)) => Some(ListView::Packed(packed)),
            State::List(Compact::Full(full)) => Some(ListView::One(full)),
            State::LongList(list) => Some(ListView::Long(list)),
            _ => None,
        }
    }

    pub fn len(&self) -> usize {
        match self {
            ListView::One(list) => list.len(),
            ListView::Packed(packed) => packed.len(),
            ListView::Long(list) => list.len(),
            ListView::Joined(list) => list.len(),
        }
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The element at an index, counted from the left.
    pub fn get(&self, index: usize) -> Option<&[u8]> {
        match self {
            ListView::One(list) => list.element(index),
            ListView::Packed(packed) => packed.value_at(index),
            ListView::Long(list) => list.value_at(index),
            ListView::Joined(list) => list.element(index),
        }
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &[u8]> + ExactSizeIterator {
        self.range(0..self.len())
    }

    /// The elements at these indexes. Indexes past the end are ignored.
    pub fn range(
        &self,
        indexes: Range<usize>,
    ) -> impl DoubleEndedIterator<Item = &[u8]> + ExactSizeIterator {
        match self {
            ListView::One(list) => Left(list.elements(indexes)),
            ListView::Packed(packed) => {
                let elements = packed.values().map(|(_, element)| element.bytes);
                let elements: Vec<_> = elements.skip(indexes.start).take(indexes.len()).collect();
                Right(Left(elements.into_iter()))
            }
            ListView::Long(list) => Right(Right(list.values(indexes))),
            ListView::Joined(list) => Left(list.elements(indexes)),
        }
    }
}

impl Ordered for ListView<'_> {
    fn count(&self) -> usize {
        self.len()
    }

    fn name_at(&self, index: usize) -> Option<Name> {
        match self {
            ListView::One(list) => list.name_at(index),
            ListView::Packed(packed) => packed.name_at(index),
            ListView::Long(list) => list.name_at(index),
            ListView::Joined(list) => list.name_at(index),
        }
    }
}
