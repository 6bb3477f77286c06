//! Iteration over the keys at a range of ranks.

use super::RankTree;
use std::ops::Range;

/// Iterator over keys, from either end. It looks up each leaf once.
#[derive(Clone, Debug)]
pub(crate) struct RankIter<'t, K> {
    tree: &'t RankTree<K>,
    left: Range<usize>,
    /// The keys that remain in the leaf at the front, and in the leaf at the back.
    front: &'t [K],
    back: &'t [K],
}

impl<'t, K> RankIter<'t, K> {
    pub(super) fn new(tree: &'t RankTree<K>, ranks: Range<usize>) -> RankIter<'t, K> {
        RankIter { tree, left: ranks, front: &[], back: &[] }
    }
}

impl<'t, K> Iterator for RankIter<'t, K> {
    type Item = &'t K;

    fn next(&mut self) -> Option<&'t K> {
        let rank = self.left.next()?;
        if self.front.is_empty() {
            let (keys, at) = self.tree.leaf_at(rank)?;
            self.front = keys.get(at..)?;
        }
        let (first, rest) = self.front.split_first()?;
        self.front = rest;
        Some(first)
    }

    fn size_hint(&self) -> (usize, Option<usize>) {
        self.left.size_hint()
    }
}

impl<K> DoubleEndedIterator for RankIter<'_, K> {
    fn next_back(&mut self) -> Option<Self::Item> {
        let rank = self.left.next_back()?;
        if self.back.is_empty() {
            let (keys, at) = self.tree.leaf_at(rank)?;
            self.back = keys.get(..=at)?;
        }
        let (last, rest) = self.back.split_last()?;
        self.back = rest;
        Some(last)
    }
}

impl<K> ExactSizeIterator for RankIter<'_, K> {}
