//! The idempotency tokens of each producer, from the oldest on.

use super::{EntryId, PartName};
use crate::rank_tree::RankTree;
use headcount_base::Name;
use std::ops::{Range, RangeInclusive};

/// Searching one producer's tokens takes about as long as reading this many.
const TOKENS_PER_SEARCH: usize = 64;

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

    /// All producers, each with a token and the id of the token's entry.
    pub(super) fn iter(&self) -> impl Iterator<Item = (&[u8], &[u8], EntryId)> {
        let all = self.tokens.range(0..self.tokens.len());
        all.map(|(producer, id, token)| (&**producer, &**token, *id))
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

    /// Ranges of ranks that include all tokens of the entries in `ids`.
    fn ranks_around(&self, ids: &RangeInclusive<EntryId>) -> Vec<Range<usize>> {
        let (mut ranges, mut rest) = (Vec::new(), 0..self.tokens.len());
        if rest.len() < self.producers * TOKENS_PER_SEARCH {
            return vec![rest];
        }
        while let Some((producer, ..)) = self.tokens.range(rest.clone()).next() {
            let first = self.tokens.partition_point(|it| (&it.0, &it.1) < (producer, ids.start()));
            let end = self.tokens.partition_point(|it| (&it.0, &it.1) <= (producer, ids.end()));
            ranges.push(first..end);
            rest.start = self.tokens.partition_point(|(known, ..)| known <= producer);
        }
        ranges
    }

    /// The names of the parts with the tokens of the wanted entries among `ids`.
    pub(super) fn parts_for(
        &self,
        ids: RangeInclusive<EntryId>,
        is_wanted: impl Fn(EntryId) -> bool,
    ) -> Vec<Name> {
        let tokens = self.ranks_around(&ids).into_iter().flat_map(|ranks| self.tokens.range(ranks));
        let wanted = tokens.filter(|(_, id, _)| ids.contains(id) && is_wanted(*id));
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_reads_only_the_tokens_of_its_entries() {
        let (mut index, id) = (TokenIndex::default(), |ms| EntryId { ms, seq: 0 });
        (0..3_000).for_each(|ms: u64| index.add(&[(ms % 3) as u8], &ms.to_be_bytes(), id(ms)));
        assert_eq!(index.ranks_around(&(id(30)..=id(33))).into_iter().flatten().count(), 4);
        let expected = [(0, 30_u64), (0, 33), (2, 32)].map(|(producer, ms)| {
            PartName::Token { producer: &[producer], token: &ms.to_be_bytes() }.to_name()
        });
        assert_eq!(index.parts_for(id(30)..=id(33), |it| it != id(31)), expected);
    }
}
