//! Nodes of a [`super::RankTree`].

use std::cmp::Ordering;

/// Maximum number of keys in a leaf, and of children in an inner node.
pub(super) const MOST: usize = 64;
/// A node with fewer entries than this joins a neighbour if it can.
const FEW: usize = MOST / 4;
/// Maximum number of entries of two nodes that join, so that the next insertion does not split them
/// again.
const JOINED_MOST: usize = MOST * 3 / 4;
/// A node grows by this many entries at a time. Most of a sorted set's memory is in nodes, so they
/// should be nearly full.
const ROOM_STEP: usize = 8;

#[derive(Clone, Debug)]
pub(super) enum TreeNode<K> {
    Leaf(Vec<K>),
    Inner(Vec<Child<K>>),
}

#[derive(Clone, Debug)]
pub(super) struct Child<K> {
    /// No key in this child is less, and every key in the child before it is. Not used for the
    /// first child.
    pub(crate) least: K,
    /// Number of keys in this child.
    pub(crate) len: usize,
    pub(crate) node: TreeNode<K>,
}

/// Whether a node is at the left or the right edge of the tree. Keys that arrive in order are
/// inserted there, and the nodes that they leave behind are full.
#[derive(Clone, Copy, Debug)]
pub(super) struct TreeEdges {
    is_first: bool,
    is_last: bool,
}

impl TreeEdges {
    pub(crate) const WHOLE: TreeEdges = TreeEdges { is_first: true, is_last: true };

    fn below(self, at: usize, siblings: usize) -> TreeEdges {
        TreeEdges {
            is_first: self.is_first && at == 0,
            is_last: self.is_last && at + 1 == siblings,
        }
    }

    /// Where to split a full node that gets another entry at `at`.
    fn cut(self, at: usize) -> usize {
        if self.is_last && at == MOST {
            MOST
        } else if self.is_first && at == 0 {
            0
        } else {
            MOST / 2
        }
    }
}

impl<K> TreeNode<K> {
    /// The heap bytes of the node and those below. For a wide node above inner nodes, they are
    /// estimated from a few of its children.
    pub(crate) fn heap_bytes(&self) -> usize {
        const SAMPLE: usize = 4;
        match self {
            TreeNode::Leaf(keys) => keys.capacity() * size_of::<K>(),
            TreeNode::Inner(children) => {
                let is_high =
                    children.first().is_some_and(|it| matches!(it.node, TreeNode::Inner(_)));
                let step = if is_high { children.len().div_ceil(SAMPLE) } else { 1 };
                let sample = children.iter().step_by(step);
                let bytes: usize = sample.clone().map(|child| child.node.heap_bytes()).sum();
                let keys: usize = sample.map(|child| child.len).sum();
                let below = (bytes as u128 * self.len() as u128 / keys.max(1) as u128) as usize;
                children.capacity() * size_of::<Child<K>>() + below
            }
        }
    }

    fn width(&self) -> usize {
        match self {
            TreeNode::Leaf(keys) => keys.len(),
            TreeNode::Inner(children) => children.len(),
        }
    }

    /// Number of keys in this node and below.
    fn len(&self) -> usize {
        match self {
            TreeNode::Leaf(keys) => keys.len(),
            TreeNode::Inner(children) => children.iter().map(|child| child.len).sum(),
        }
    }
}

impl<K: Ord + Clone> TreeNode<K> {
    /// Inserts a key. Returns whether the key is new and, if the node had to be split, the part
    /// that belongs after it.
    pub(crate) fn insert(&mut self, key: K, edges: TreeEdges) -> (bool, Option<Child<K>>) {
        match self {
            TreeNode::Leaf(keys) => match search(keys, &key, edges) {
                Ok(_) => (false, None),
                Err(at) => {
                    let right = put(keys, at, key, edges);
                    let child = right.and_then(|right| {
                        let least = right.first()?.clone();
                        Some(Child { least, len: right.len(), node: TreeNode::Leaf(right) })
                    });
                    (true, child)
                }
            },
            TreeNode::Inner(children) => insert_below(children, key, edges),
        }
    }

    pub(crate) fn remove(&mut self, compare: &impl Fn(&K) -> Ordering) -> Option<K> {
        match self {
            TreeNode::Leaf(keys) => {
                let at = keys.binary_search_by(compare).ok()?;
                Some(keys.remove(at))
            }
            TreeNode::Inner(children) => {
                let after = children.partition_point(|child| compare(&child.least).is_le());
                let at = after.saturating_sub(1);
                let child = children.get_mut(at)?;
                let removed = child.node.remove(compare)?;
                child.len -= 1;
                tidy(children, at);
                Some(removed)
            }
        }
    }

    /// Appends the entries of the next node, in which no key is less than `least`.
    fn join(&mut self, right: TreeNode<K>, least: K) {
        match (self, right) {
            (TreeNode::Leaf(keys), TreeNode::Leaf(more)) => {
                keys.reserve_exact(more.len());
                keys.extend(more);
            }
            (TreeNode::Inner(children), TreeNode::Inner(mut more)) => {
                if let Some(first) = more.first_mut() {
                    first.least = least;
                }
                children.reserve_exact(more.len());
                children.extend(more);
            }
            // Unreachable: all leaves have the same depth.
            (TreeNode::Leaf(_), TreeNode::Inner(_)) | (TreeNode::Inner(_), TreeNode::Leaf(_)) => {}
        }
    }
}

/// Finds a key in a leaf. In the last leaf it tries the end first, since keys often come in order.
#[inline]
fn search<K: Ord>(keys: &[K], key: &K, edges: TreeEdges) -> Result<usize, usize> {
    match edges.is_last && keys.last().is_some_and(|last| last < key) {
        true => Err(keys.len()),
        false => keys.binary_search(key),
    }
}

fn insert_below<K: Ord + Clone>(
    children: &mut Vec<Child<K>>,
    key: K,
    edges: TreeEdges,
) -> (bool, Option<Child<K>>) {
    let at = match edges.is_last && children.last().is_some_and(|last| last.least <= key) {
        true => children.len() - 1,
        false => children.partition_point(|child| child.least <= key).saturating_sub(1),
    };
    let place_below = edges.below(at, children.len());
    let Some(child) = children.get_mut(at) else { return (false, None) };
    let (is_new, split) = child.node.insert(key, place_below);
    child.len += usize::from(is_new);
    let Some(right) = split else { return (is_new, None) };
    child.len -= right.len;
    let cut = put(children, at + 1, right, edges).and_then(|right| {
        let least = right.first()?.least.clone();
        let node = TreeNode::Inner(right);
        Some(Child { least, len: node.len(), node })
    });
    (is_new, cut)
}

/// Inserts an entry at `at`. Returns the right part of the row if it had to be split.
fn put<T>(row: &mut Vec<T>, at: usize, item: T, edges: TreeEdges) -> Option<Vec<T>> {
    if row.len() < MOST {
        insert_tight(row, at, item);
        return None;
    }
    let cut = edges.cut(at);
    let mut right = row.split_off(cut);
    row.shrink_to(cut + ROOM_STEP);
    // An entry at the split goes to the left part, unless it is the last of all: then it begins the
    // right part.
    if at < cut || (at == cut && cut < MOST) {
        insert_tight(row, at, item);
    } else {
        insert_tight(&mut right, at - cut, item);
    }
    Some(right)
}

fn insert_tight<T>(row: &mut Vec<T>, at: usize, item: T) {
    if row.len() == row.capacity() {
        row.reserve_exact(if row.is_empty() { 1 } else { ROOM_STEP });
    }
    row.insert(at, item);
}

/// Removes the child at `at` if a removal has left it empty, or joins it with a neighbour if it has
/// few entries.
fn tidy<K: Ord + Clone>(children: &mut Vec<Child<K>>, at: usize) {
    let Some(width) = children.get(at).map(|child| child.node.width()) else { return };
    if width == 0 {
        children.remove(at);
        return;
    }
    if width >= FEW {
        return;
    }
    let fits = |left: usize| {
        let pair = children.get(left..left + 2);
        pair.is_some_and(|pair| pair.iter().map(|c| c.node.width()).sum::<usize>() <= JOINED_MOST)
    };
    let left = if fits(at) {
        at
    } else if at > 0 && fits(at - 1) {
        at - 1
    } else {
        return;
    };
    let right = children.remove(left + 1);
    if let Some(left) = children.get_mut(left) {
        left.len += right.len;
        left.node.join(right.node, right.least);
    }
}
