//! Deltas: parts of an overlay that peers merge into their state.

use super::{Overlay, OverlayCells, UnstableCell};
use crate::{DeliveredWrites, GcEpoch, ReplicaMap};
use headcount_base::{Replica, Stamp, Tag};

/// This node's changes to an overlay since the last delta.
#[derive(Clone, Debug)]
pub(super) struct UnsentChanges<K> {
    cells: UnsentCells<K>,
    /// Whether anything was reset.
    has_reset: bool,
}

#[derive(Clone, Debug)]
enum UnsentCells<K> {
    Some(Vec<K>),
    /// All unstable cells that this node has written.
    AllUnstable,
    /// All cells of all writers.
    All,
}

impl<K> Default for UnsentChanges<K> {
    fn default() -> Self {
        UnsentChanges { cells: UnsentCells::Some(Vec::new()), has_reset: false }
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

    pub(crate) fn is_all(&self) -> bool {
        matches!(self.cells, UnsentCells::All)
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        match &self.cells {
            UnsentCells::Some(keys) => keys.capacity() * size_of::<K>(),
            UnsentCells::AllUnstable | UnsentCells::All => 0,
        }
    }
}

impl<C: OverlayCells> Overlay<C> {
    /// Takes the delta for the batch log of `me`: its resets and the cells that it has written
    /// since the last call, including those of its external writers. Other nodes send their own
    /// cells.
    #[must_use]
    pub(crate) fn take_delta(&mut self, me: Replica) -> Overlay<C> {
        let unsent_changes = std::mem::take(&mut self.unsent_changes);
        let mut part = Overlay::default();
        for (replica, seen) in self.seen.iter().filter(|(replica, _)| me.reports(*replica)) {
            // A seen stamp that the reset vector covers is sent only together with that vector.
            // Alone it would look live to a peer that has collected both.
            if unsent_changes.has_reset || !self.reset_vector.includes(Tag::new(*seen, replica)) {
                part.seen.raise(replica, *seen);
            }
        }
        if unsent_changes.has_reset {
            part.reset_vector = self.reset_vector.clone();
            part.stable_reset = self.stable_reset.clone();
        }
        let is_unsent = |unstable: &UnstableCell| {
            me.reports(unstable.tag.replica)
                || (unsent_changes.has_reset && unstable.value.is_none())
        };
        match unsent_changes.cells {
            UnsentCells::All => return self.clone(),
            UnsentCells::Some(mut keys) if !unsent_changes.has_reset => {
                keys.sort_unstable();
                keys.dedup();
                let unsent =
                    keys.into_iter().filter_map(|key| Some((key, *self.unstable.get(&key)?)));
                let unsent = unsent.filter(|(_, unstable)| is_unsent(unstable));
                unsent.for_each(|(key, unstable)| part.add_unstable(key, unstable));
            }
            UnsentCells::Some(_) | UnsentCells::AllUnstable => {
                let unsent = self.unstable.iter().filter(|(_, unstable)| is_unsent(unstable));
                unsent.for_each(|(key, unstable)| part.add_unstable(*key, *unstable));
            }
        }
        part
    }

    /// The current state of the cells in `delta` that are still unstable. All nodes already have
    /// the others. The resets are included if `delta` has one, or if one covers a cell's stamp:
    /// alone, that stamp would look live to a peer that has collected the reset.
    pub(crate) fn part(&self, delta: &Overlay<C>) -> Overlay<C> {
        let known = delta.unstable.keys().filter_map(|key| Some((key, self.unstable.get(key)?)));
        let has_reset = !delta.reset_vector.is_empty()
            || known.clone().any(|(_, unstable)| self.reset_vector.includes(unstable.tag));
        let mut part = if has_reset { self.only_tombstones() } else { Overlay::default() };
        known.for_each(|(key, unstable)| part.add_unstable(*key, *unstable));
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
        let dead = self.unstable.iter().filter(|(_, unstable)| unstable.value.is_none());
        dead.for_each(|(key, unstable)| part.add_unstable(*key, *unstable));
        part
    }

    /// The live cells that were not `delivered`, and that the cluster's state `theirs` lacks.
    pub(crate) fn undelivered(
        &self,
        delivered: &DeliveredWrites<'_>,
        theirs: Option<&Overlay<C>>,
    ) -> Overlay<C> {
        let mut part = Overlay::default();
        // An undelivered cell can be stable only if the node had no peers at the time. Stable cells
        // have no stamps of their own, so they all get the writer's latest one.
        let stable = self.stable.get(delivered.writer).map(|at| Tag::new(*at, delivered.writer));
        if let Some(tag) = stable.filter(|tag| delivered.lacks(*tag)) {
            self.visible
                .cells()
                .for_each(|(position, value)| part.add_received(position, tag, Some(value)));
        }
        for (key, unstable) in &self.unstable {
            let is_known = theirs.is_some_and(|theirs| theirs.has_seen(*key, unstable));
            if delivered.lacks(unstable.tag) && unstable.value.is_some() && !is_known {
                part.add_unstable(*key, *unstable);
            }
        }
        part
    }

    /// A tombstone for each cell of `node` that is collected with the GC epoch `upto`. That
    /// includes live cells, because they lose their tags then, and leave no tombstones later.
    pub(crate) fn tombstones_for(&self, node: u32, upto: GcEpoch) -> Overlay<C> {
        let mut part = Overlay::default();
        for (key, unstable) in &self.unstable {
            if unstable.tag.replica.node == node && unstable.gc_epoch <= upto {
                part.add_unstable(*key, UnstableCell { value: None, ..*unstable });
            }
        }
        part
    }

    /// The undelivered cells without the `archived` ones. The archived tombstones must not be
    /// merged, because the members may still show these cells.
    pub(crate) fn without_archived(&self, archived: &Overlay<C>) -> Overlay<C> {
        let mut part = self.only_tombstones();
        for (key, unstable) in &self.unstable {
            if unstable.value.is_some() && !archived.has_seen(*key, unstable) {
                part.add_unstable(*key, *unstable);
            }
        }
        part
    }

    /// Whether this state has seen an unstable cell of another state, as live or as reset. A later
    /// cell of the same writer does not prove that, because there may have been a causal gap. So if
    /// the cell is stable here, its position must also show its value, or one that another writer
    /// may have put there later.
    fn has_seen(&self, key: C::Key, unstable: &UnstableCell) -> bool {
        if let Some(known) = self.unstable.get(&key) {
            return known.tag >= unstable.tag;
        }
        let is_later = |tag: Tag| tag > unstable.tag && tag.replica != unstable.tag.replica;
        let shows = |value| self.visible.shows(C::position(key), value);
        let is_replaced =
            C::REPLACES && (0..=C::VALUE_MAX).any(shows) && self.seen.tags().any(is_later);
        let is_shown = unstable.value.is_some_and(|value| shows(value) || is_replaced);
        self.stable_reset.includes(unstable.tag) || (is_shown && self.seen.includes(unstable.tag))
    }

    /// Adds an unstable cell that the overlay does not have yet.
    pub(super) fn add_unstable(&mut self, key: C::Key, unstable: UnstableCell) {
        self.seen.raise(unstable.tag.replica, unstable.tag.stamp);
        if let Some(value) = unstable.value {
            self.visible.put(C::position(key), value);
        }
        self.unstable.insert(key, unstable);
    }

    pub(super) fn add_received(&mut self, position: u32, tag: Tag, value: Option<u8>) {
        let gc_epoch = GcEpoch::default();
        self.add_unstable(C::key(position, tag.replica), UnstableCell { tag, value, gc_epoch });
    }

    pub(super) fn stamps(&self) -> [&ReplicaMap<Stamp>; 4] {
        [&self.seen, &self.stable, &self.reset_vector, &self.stable_reset]
    }
}

#[cfg(test)]
mod tests {
    use crate::{BitOverlay, GcEpoch, Tombstones, Write};
    use headcount_base::{Replica, Stamp, Tag};

    const DELETER: Replica = Replica { node: 1, epoch: 1 };

    fn set_bit(overlay: &mut BitOverlay, node: u32) {
        let tag = Tag::new(Stamp::at_ms(node.into()), Replica { node, epoch: 1 });
        overlay.put(&Write::new(1, tag, Tombstones::KEEP), node, 1);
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
        overlay.collect(GcEpoch(u32::MAX), true);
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
        peer.collect(GcEpoch(5), true);
        overlay.collect(GcEpoch(5), false);
        overlay.merge(&part, Tombstones::Keep(GcEpoch(6)));
        overlay.collect(GcEpoch(5), true);
        peer.merge(&overlay, Tombstones::KEEP);
        peer.collect(GcEpoch(6), true);
        overlay.collect(GcEpoch(6), true);
        assert_eq!(peer, overlay);
    }

    #[test]
    fn a_deletion_that_is_forwarded_after_it_was_collected_changes_no_digest() {
        let mut overlay = BitOverlay::default();
        set_bit(&mut overlay, DELETER.node);
        let (mut overlay, part) = delete(&overlay);
        overlay.collect(GcEpoch(u32::MAX), true);
        set_bit(&mut overlay, 2);
        let digest = overlay.digest();
        overlay.merge(&part, Tombstones::KEEP);
        assert_eq!(overlay.digest(), digest);
    }
}
