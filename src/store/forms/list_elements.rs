//! The elements of a list, in whichever form it is held.

use headcount_crdt::{ChunkedValues, ListElement, ListElements};
use std::vec;

/// An iterator over elements of a list, from either end.
pub enum Elements<'l> {
    Packed(vec::IntoIter<&'l [u8]>),
    Long(ChunkedValues<'l, ListElement>),
    List(ListElements<'l>),
}

impl<'l> Iterator for Elements<'l> {
    type Item = &'l [u8];

    fn next(&mut self) -> Option<&'l [u8]> {
        match self {
            Elements::Packed(elements) => elements.next(),
            Elements::Long(elements) => elements.next(),
            Elements::List(elements) => elements.next(),
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        match self {
            Elements::Packed(elements) => elements.size_hint(),
            Elements::Long(elements) => elements.size_hint(),
            Elements::List(elements) => elements.size_hint(),
        }
    }
}

impl DoubleEndedIterator for Elements<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        match self {
            Elements::Packed(elements) => elements.next_back(),
            Elements::Long(elements) => elements.next_back(),
            Elements::List(elements) => elements.next_back(),
        }
    }
}

impl ExactSizeIterator for Elements<'_> {}
