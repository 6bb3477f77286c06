//! An ordered set that knows positions: it finds the rank of a key, and the key at a rank, in O(log
//! n).
//!
//! It is a B+tree whose inner nodes count the keys below them. Searches take a closure, so the
//! caller need not build a key. (The crates `indexset` and `wabi_tree` do not fit: the first panics
//! on ranges past the end and searches by owned keys only, the second is young and full of
//! `unsafe`.)

mod node;
mod ranks;

use headcount_base::prefetch;
use node::{Child, MOST, TreeEdges, TreeNode};
pub(crate) use ranks::RankIter;
use std::cmp::Ordering;
use std::ops::Range;

/// Distinct keys in their order.
#[derive(Clone, Debug)]
pub(crate) struct RankTree<K> {
    root: TreeNode<K>,
    len: usize,
}

impl<K> Default for RankTree<K> {
    fn default() -> Self {
        RankTree { root: TreeNode::Leaf(Vec::new()), len: 0 }
    }
}

impl<K> RankTree<K> {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    /// The number of keys for which `is_before` is true. Those must come before all others in the
    /// order.
    pub(crate) fn partition_point(&self, is_before: impl Fn(&K) -> bool) -> usize {
        let (mut node, mut before) = (&self.root, 0);
        loop {
            match node {
                TreeNode::Leaf(keys) => return before + keys.partition_point(is_before),
                TreeNode::Inner(children) => {
                    let at = children.partition_point(|child| is_before(&child.least));
                    let (passed, rest) = children.split_at(at.saturating_sub(1));
                    before += passed.iter().map(|child| child.len).sum::<usize>();
                    let Some(child) = rest.first() else { return before };
                    node = &child.node;
                }
            }
        }
    }

    /// The key that has `rank` keys before it.
    pub(crate) fn get(&self, rank: usize) -> Option<&K> {
        self.leaf_at(rank).and_then(|(keys, at)| keys.get(at))
    }

    /// The keys at these ranks. Ranks past the end are ignored.
    pub(crate) fn range(&self, ranks: Range<usize>) -> RankIter<'_, K> {
        RankIter::new(self, ranks.start.min(self.len)..ranks.end.min(self.len))
    }

    /// Prefetches the root.
    pub(crate) fn load(&self) {
        match &self.root {
            TreeNode::Leaf(keys) => prefetch(keys.as_slice()),
            TreeNode::Inner(children) => prefetch(children.as_slice()),
        }
    }

    /// Heap bytes of the tree, without what its keys hold.
    pub(crate) fn heap_bytes(&self) -> usize {
        self.root.heap_bytes()
    }

    /// The leaf that holds the key at a rank, and the index of the key in that leaf.
    fn leaf_at(&self, rank: usize) -> Option<(&[K], usize)> {
        let (mut node, mut left) = (&self.root, rank);
        loop {
            match node {
                TreeNode::Leaf(keys) => return (left < keys.len()).then_some((keys, left)),
                TreeNode::Inner(children) => {
                    let child = children.iter().find(|child| {
                        let is_here = left < child.len;
                        left -= if is_here { 0 } else { child.len };
                        is_here
                    });
                    node = &child?.node;
                }
            }
        }
    }
}

impl<K: Ord + Clone> RankTree<K> {
    /// A tree of distinct keys that come in their order. It has room for one more.
    pub(crate) fn of_sorted(mut keys: impl ExactSizeIterator<Item = K>) -> RankTree<K> {
        if keys.len() == 0 {
            return RankTree::default();
        }
        let mut first = Vec::with_capacity((keys.len() + 1).min(MOST));
        first.extend(keys.by_ref().take(MOST));
        let mut tree = RankTree { len: first.len(), root: TreeNode::Leaf(first) };
        keys.for_each(|key| _ = tree.insert(key));
        tree
    }

    /// Inserts a key. Returns false if the tree had it already.
    pub(crate) fn insert(&mut self, key: K) -> bool {
        let (is_new, split) = self.root.insert(key, TreeEdges::WHOLE);
        if let Some(right) = split {
            let left = std::mem::replace(&mut self.root, TreeNode::Leaf(Vec::new()));
            let least = right.least.clone();
            self.root = TreeNode::Inner(vec![
                Child { least, len: self.len + 1 - right.len, node: left },
                right,
            ]);
        }
        self.len += usize::from(is_new);
        is_new
    }

    /// Removes and returns the key for which `compare` returns `Equal`. `compare` gives the order
    /// of a key in the tree relative to the wanted key.
    pub(crate) fn remove(&mut self, compare: impl Fn(&K) -> Ordering) -> Option<K> {
        let removed = self.root.remove(&compare)?;
        self.len -= 1;
        if let TreeNode::Inner(children) = &mut self.root
            && children.len() == 1
            && let Some(only) = children.pop()
        {
            self.root = only.node;
        }
        if self.len == 0 {
            *self = RankTree::default();
        }
        Some(removed)
    }
}

#[cfg(test)]
mod tests;
