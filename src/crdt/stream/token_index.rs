//! The idempotency tokens of each producer, from the oldest on.

use super::{EntryId, PartName};
use crate::rank_tree::RankTree;
use headcount_base::Name;

/// The key of the token index: the producer, the id of the token's entry, and the token.
type IndexedToken = (Name, EntryId, Name);

/// The tokens of a stream.
#[derive(Clone, Debug, Default)]
pub struct TokenIndex {
    tokens: RankTree<IndexedToken>,
    /// The number of producers that have tokens.
    producers: usize,
}

impl TokenIndex {
    pub(super) fn add(&mut self, producer: &[u8], token: &[u8], id: EntryId) {
        let is_first = self.of_producer(producer).len() == 0;
        self.producers += usize::from(is_first);
        self.tokens.insert((Name::from_slice(producer), id, Name::from_slice(token)));
    }

    pub(super) fn remove(&mut self, producer: &[u8], token: &[u8], id: EntryId) {
        let removed = self.tokens.remove(|it| (&*it.0, it.1, &*it.2).cmp(&(producer, id, token)));
        let was_last = removed.is_some() && self.of_producer(producer).len() == 0;
        self.producers -= usize::from(was_last);
    }

    /// The tokens of a producer, in the order of their entries.
    pub fn of_producer<'s>(
        &'s self,
        producer: &[u8],
    ) -> impl ExactSizeIterator<Item = &'s Name> + use<'s> {
        let first = self.tokens.partition_point(|(known, ..)| **known < *producer);
        let end = self.tokens.partition_point(|(known, ..)| **known <= *producer);
        self.tokens.range(first..end).map(|(.., token)| token)
    }

    /// The names of the parts with the tokens of some entries.
    pub(super) fn parts_for(&self, is_wanted: impl Fn(EntryId) -> bool) -> Vec<Name> {
        let wanted = self.tokens.range(0..self.tokens.len()).filter(|(_, id, _)| is_wanted(*id));
        wanted.map(|(producer, _, token)| PartName::Token { producer, token }.to_name()).collect()
    }

    /// The number of producers that have tokens.
    pub fn producer_count(&self) -> usize {
        self.producers
    }

    /// The number of the tokens of all producers.
    pub fn token_count(&self) -> usize {
        self.tokens.len()
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.tokens.heap_bytes()
    }
}
