//! Cuts old names into pages for the log and for peers, and puts the pages together again.

use crate::wire::{NamesId, NamesPage};
use headcount_store::OldNames;
use std::sync::Arc;

/// A page has as many lists as hold this many names together, but at least one list.
const PAGE_NAMES: usize = 1 << 16;

/// Returns the page that begins with the list `first`. It is empty if there is no such list.
pub(crate) fn page_of(names: &OldNames, id: NamesId, first: usize) -> NamesPage {
    let mut count = 0;
    let fits = |list: &&Vec<u32>| {
        let is_first = count == 0;
        count += list.len();
        is_first || count <= PAGE_NAMES
    };
    let lists = names.lists().iter().skip(first).take_while(fits).cloned().collect();
    NamesPage { id, first, lists }
}

/// The lists of old names that have arrived so far.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ArrivedNames(Vec<Vec<u32>>);

impl ArrivedNames {
    /// The number of the first list that is missing; `None` if all have arrived.
    pub(crate) fn next(&self) -> Option<usize> {
        Some(self.0.len()).filter(|count| *count < OldNames::LISTS)
    }

    /// Adds a page if it is the next one, and returns whether it was.
    pub(crate) fn add(&mut self, page: NamesPage) -> bool {
        let is_next = self.next() == Some(page.first);
        if is_next {
            self.0.extend(page.lists);
        }
        is_next
    }

    /// Returns the names, unless a page is missing.
    pub(crate) fn finish(self) -> Option<Arc<OldNames>> {
        OldNames::from_lists(self.0).map(Arc::new)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_that_are_repeated_or_early_change_nothing() {
        let id = NamesId { fence: 1, slots: 2 };
        let list = |at: usize| (0..if at == 9 { 70_000 } else { at as u32 * 7 }).collect();
        let names = OldNames::from_lists((0..OldNames::LISTS).map(list).collect()).expect("all");
        let (mut arrived, mut pages) = (ArrivedNames::default(), 0);
        while let Some(first) = arrived.next() {
            assert!(arrived.clone().finish().is_none());
            assert!(!arrived.add(page_of(&names, id, first + 1)));
            assert!(arrived.add(page_of(&names, id, first)));
            assert!(!arrived.add(page_of(&names, id, first)));
            pages += 1;
        }
        assert_eq!(pages, 6);
        assert_eq!(arrived.finish().expect("all pages").lists(), names.lists());
    }
}
