//! Deltas: parts of an overlay that peers merge into their state.
//!
//! A batch has only unstable cells. A whole state has its stable cells mixed with its unstable
//! ones, so a merge of two states first joins what either shows, and then lets the unstable cells
//! decide. A cell that is stable in only one state came with a node that has just joined, or is
//! still unstable in the other state. A bit that is 1 in one state and 0 in the other comes from
//! two backups. The state that has seen all that the other has seen decides that bit.

use super::{Overlay, OverlayCells, UnstableCell};
use crate::ReplicaMap;
use headcount_base::{Replica, Stamp, Tag};
use smallvec::SmallVec;

/// This node's changes to an overlay since the last delta.
#[derive(Clone, Debug)]
pub(super) struct UnsentChanges<K> {
    cells: UnsentCells<K>,
    /// Whether anything was reset.
    has_reset: bool,
}

#[derive(Clone, Debug)]
enum UnsentCells<K> {
    Some(SmallVec<K, 2>),
    /// All unstable cells that this node has written.
    AllUnstable,
    /// All cells of all writers.
    All,
}

impl<K> Default for UnsentChanges<K> {
    fn default() -> Self {
        UnsentChanges { cells: UnsentCells::Some(SmallVec::new()), has_reset: false }
    }
}

impl<K: Ord> UnsentChanges<K> {
    /// Records that this node has written a cell. `unstable` is the number of unstable cells in the
    /// overlay.
    pub(crate) fn note(&mut self, key: K, unstable: usize) {
        let UnsentCells::Some(keys) = &mut self.cells else { return };
        if keys.last() == Some(&key) {
            return;
        }
        if keys.len() >= unstable {
            self.cells = UnsentCells::AllUnstable;
        } else {
            keys.push(key);
        }
    }

    pub(crate) fn note_reset(&mut self) {
        self.has_reset = true;
    }

    /// The keys of the written cells in their order, if these cells are all that has to be sent.
    pub(super) fn only_keys(&mut self) -> Option<&[K]> {
        let UnsentCells::Some(keys) = &mut self.cells else { return None };
        keys.sort_unstable();
        keys.dedup();
        (!self.has_reset).then_some(&keys[..])
    }

    pub(super) fn is_empty(&self) -> bool {
        !self.has_reset && matches!(&self.cells, UnsentCells::Some(keys) if keys.is_empty())
    }

    pub(crate) fn is_all(&self) -> bool {
        matches!(self.cells, UnsentCells::All)
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        match &self.cells {
            UnsentCells::Some(keys) if keys.spilled() => keys.capacity() * size_of::<K>(),
            _ => 0,
        }
    }
}

impl<C: OverlayCells> Overlay<C> {
    /// Takes the delta for the batch log of `me`: its resets and the cells that it has written
    /// since the last call, including those of its external writers. Other nodes send their own
    /// cells.
    #[must_use]
    pub(crate) fn take_delta(&mut self, me: Replica) -> Overlay<C> {
        let mut unsent_changes = std::mem::take(&mut self.unsent_changes);
        if unsent_changes.is_all() {
            return self.clone();
        }
        let has_reset = unsent_changes.has_reset;
        let mut part = Overlay::default();
        for (replica, seen) in self.seen.iter().filter(|(replica, _)| me.reports(*replica)) {
            // A seen stamp that the reset vector covers is sent only together with that vector.
            // Alone it would look live to a peer that has collected both.
            if has_reset || !self.reset_vector.includes(Tag::new(*seen, replica)) {
                part.seen.raise(replica, *seen);
            }
        }
        if has_reset {
            part.reset_vector = self.reset_vector.clone();
            part.stable_reset = self.stable_reset.clone();
        }
        let is_unsent = |unstable: &UnstableCell<_>| {
            me.reports(unstable.tag.replica) || (has_reset && unstable.value.is_none())
        };
        let unsent = match unsent_changes.only_keys() {
            Some(keys) => {
                let cells = keys.iter().filter_map(|key| Some((*key, self.unstable.get(*key)?)));
                cells.filter(|(_, unstable)| is_unsent(unstable)).collect()
            }
            None => self.unstable.sorted(is_unsent),
        };
        unsent.into_iter().for_each(|(key, unstable)| part.add_unstable(key, unstable.clone()));
        part
    }

    /// The current state of the cells in `delta` that are still unstable. All nodes already have
    /// the others. The resets are included if `delta` has one, or if one covers a cell's stamp:
    /// alone, that stamp would look live to a peer that has collected the reset.
    pub(crate) fn part(&self, delta: &Overlay<C>) -> Overlay<C> {
        let cells = delta.unstable.sorted(|_| true);
        let known = cells.iter().filter_map(|(key, _)| Some((key, self.unstable.get(*key)?)));
        let has_reset = !delta.reset_vector.is_empty()
            || known.clone().any(|(_, unstable)| self.reset_vector.includes(unstable.tag));
        let mut part = if has_reset { self.only_tombstones() } else { Overlay::default() };
        known.for_each(|(key, unstable)| part.add_unstable(*key, unstable.clone()));
        part
    }

    /// Whether the next delta is the whole overlay.
    pub(crate) fn is_all_unsent(&self) -> bool {
        self.unsent_changes.is_all()
    }

    /// Makes the next delta the whole overlay, because no peer has received any of it.
    pub(crate) fn mark_all_unsent(&mut self) {
        self.unsent_changes.cells = UnsentCells::All;
    }

    /// Returns only the reset parts of the overlay.
    pub(crate) fn only_tombstones(&self) -> Overlay<C> {
        let (reset_vector, stable_reset) = (self.reset_vector.clone(), self.stable_reset.clone());
        let mut part = Overlay { reset_vector, stable_reset, ..Overlay::default() };
        let dead = self.unstable.sorted(|unstable| unstable.value.is_none());
        dead.into_iter().for_each(|(key, unstable)| part.add_unstable(key, unstable.clone()));
        part
    }

    /// Adds an unstable cell that the overlay does not have yet.
    pub(super) fn add_unstable(&mut self, key: C::Key, unstable: UnstableCell<C::Value>) {
        self.seen.raise(unstable.tag.replica, unstable.tag.stamp);
        if let Some((visible, value)) = self.visible.get_mut().zip(unstable.value.as_ref()) {
            visible.put(C::position(key), value);
        }
        self.unstable.get_or_insert_with(key, || unstable);
    }

    pub(super) fn stamps(&self) -> [&ReplicaMap<Stamp>; 4] {
        [&self.seen, &self.stable, &self.reset_vector, &self.stable_reset]
    }
}

#[cfg(test)]
mod tests {
    use crate::{BitOverlay, GcCycle, Tombstones, Write};
    use headcount_base::{Replica, Stamp, Tag};

    const DELETER: Replica = Replica { node: 1, epoch: 1 };

    fn set_bit(overlay: &mut BitOverlay, node: u32) {
        let tag = Tag::new(Stamp::at_ms(node.into()), Replica { node, epoch: 1 });
        overlay.put(&Write::new(1, tag, Tombstones::KEEP), node.into(), true);
    }

    /// Returns the overlay after a deletion, and the part of it that a peer forwards.
    fn delete(overlay: &BitOverlay) -> (BitOverlay, BitOverlay) {
        let mut deleted = overlay.clone();
        deleted.reset(Tombstones::KEEP);
        let delta = deleted.take_delta(DELETER);
        let part = deleted.part(&delta);
        (deleted, part)
    }

    #[test]
    fn a_forwarded_deletion_removes_stable_cells() {
        let mut overlay = BitOverlay::default();
        set_bit(&mut overlay, DELETER.node);
        overlay.collect(GcCycle(u32::MAX), true);
        overlay.merge(&delete(&overlay).1, Tombstones::KEEP);
        assert!(!overlay.has_value());
    }

    #[test]
    fn a_reset_cell_that_arrives_again_is_not_sent_as_live() {
        let mut overlay = BitOverlay::default();
        set_bit(&mut overlay, DELETER.node);
        let (mut overlay, part) = delete(&overlay);
        set_bit(&mut overlay, 2);
        let mut peer = overlay.clone();
        peer.collect(GcCycle(5), true);
        overlay.collect(GcCycle(5), false);
        overlay.merge(&part, Tombstones::Keep(GcCycle(6)));
        overlay.collect(GcCycle(5), true);
        peer.merge(&overlay, Tombstones::KEEP);
        peer.collect(GcCycle(6), true);
        overlay.collect(GcCycle(6), true);
        assert_eq!(peer, overlay);
    }

    #[test]
    fn a_deletion_that_is_forwarded_after_it_was_collected_changes_no_digest() {
        let mut overlay = BitOverlay::default();
        set_bit(&mut overlay, DELETER.node);
        let (mut overlay, part) = delete(&overlay);
        overlay.collect(GcCycle(u32::MAX), true);
        set_bit(&mut overlay, 2);
        let digest = overlay.digest();
        overlay.merge(&part, Tombstones::KEEP);
        assert_eq!(overlay.digest(), digest);
    }
}
