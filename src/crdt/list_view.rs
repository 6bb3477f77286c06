//! Lists as readers see them.

use crate::{Compact, Key, List, ListElement, LongList, Ordered, Packed};
use either::{Either, Left, Right, for_both};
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

    /// The elements in the form in which they are stored: one block, or chunks.
    fn either(&self) -> Either<&Packed<ListElement>, &LongList> {
        match self {
            ListView::Packed(packed) => Left(packed),
            ListView::Long(list) => Right(list),
            ListView::One(list) => Right(list.series().in_order()),
            ListView::Joined(list) => Right(list.series().in_order()),
        }
    }

    pub fn len(&self) -> usize {
        for_both!(self.either(), list => list.count())
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The element at an index, counted from the left.
    pub fn get(&self, index: usize) -> Option<&[u8]> {
        for_both!(self.either(), list => list.value_at(index))
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &[u8]> + ExactSizeIterator {
        self.range(0..self.len())
    }

    /// The elements at these indexes. Indexes past the end are ignored.
    pub fn range(
        &self,
        indexes: Range<usize>,
    ) -> impl DoubleEndedIterator<Item = &[u8]> + ExactSizeIterator {
        match self.either() {
            Left(packed) => {
                let elements = packed.values().map(|(_, element)| element.bytes);
                let elements: Vec<_> = elements.skip(indexes.start).take(indexes.len()).collect();
                Left(elements.into_iter())
            }
            Right(list) => Right(list.values(indexes)),
        }
    }
}

impl Ordered for ListView<'_> {
    fn count(&self) -> usize {
        self.len()
    }

    fn name_at(&self, index: usize) -> Option<Name> {
        for_both!(self.either(), list => list.name_at(index))
    }
}
