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
            Elements::Packed(texts) => texts.next(),
            Elements::Long(texts) => texts.next(),
            Elements::List(texts) => texts.next(),
        }
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        match self {
            Elements::Packed(texts) => texts.size_hint(),
            Elements::Long(texts) => texts.size_hint(),
            Elements::List(texts) => texts.size_hint(),
        }
    }
}

impl DoubleEndedIterator for Elements<'_> {
    fn next_back(&mut self) -> Option<Self::Item> {
        match self {
            Elements::Packed(texts) => texts.next_back(),
            Elements::Long(texts) => texts.next_back(),
            Elements::List(texts) => texts.next_back(),
        }
    }
}

impl ExactSizeIterator for Elements<'_> {}
