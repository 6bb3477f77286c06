//! Lists as readers see them.

use crate::{Compact, Key, List, ListElement, LongList, Members, Ordered, Packed};
use either::{Left, Right};
use headcount_base::Name;
use std::ops::Range;

/// A list as a reader sees it.
pub enum ListView<'a> {
    One(&'a List),
    Packed(&'a Packed<ListElement>),
    Long(&'a LongList),
    /// The joined elements of several generations. These coexist if nodes disagreed on whether the
    /// key's deadline had passed.
    Joined(Box<List>),
}

impl<'a> ListView<'a> {
    /// The visible list of a whole key.
    pub fn of_key(key: &'a Key, now_ms: u64) -> ListView<'a> {
        let mut lists = key.members::<ListElement>(now_ms);
        match (lists.next(), lists.next()) {
            (Some(only), None) => ListView::One(only),
            _ => ListView::Joined(Box::new(List::of_all_generations(key, now_ms))),
        }
    }

    pub fn of(list: &'a Compact<ListElement>) -> ListView<'a> {
        match list {
            Compact::Packed(packed) => ListView::Packed(packed),
            Compact::Full(full) => ListView::One(full),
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
