//! Deltas: parts of an overlay, to be merged into what peers hold.

use super::{Cells, Fresh, Overlay, is_within, raise};
use crate::{Delivery, GcEpoch, ReplicaMap};
use headcount_base::{Replica, Stamp, Tag};

/// Changes of this node that it has not yet handed to its replication stream.
#[derive(Clone, Debug)]
pub(super) struct Pending<K> {
    cells: PendingCells<K>,
    /// Whether anything was forgotten.
    forgot: bool,
}

#[derive(Clone, Debug)]
enum PendingCells<K> {
    Some(Vec<K>),
    /// All fresh cells that this node wrote.
    AllFresh,
    /// All cells of all writers.
    All,
}

impl<K> Default for Pending<K> {
    fn default() -> Self {
        Pending { cells: PendingCells::Some(Vec::new()), forgot: false }
    }
}

impl<K: Ord> Pending<K> {
    /// Records that this node wrote a cell. `fresh` is the number of fresh cells in the overlay.
    pub fn note(&mut self, key: K, fresh: usize) {
        let PendingCells::Some(keys) = &mut self.cells else { return };
        if keys.last() == Some(&key) {
            return;
        }
        if keys.len() >= fresh {
            self.cells = PendingCells::AllFresh;
        } else {
            keys.push(key);
        }
    }

    pub fn note_forgotten(&mut self) {
        self.forgot = true;
    }

    pub fn is_all(&self) -> bool {
        matches!(self.cells, PendingCells::All)
    }

    pub fn heap_bytes(&self) -> usize {
        match &self.cells {
            PendingCells::Some(keys) => keys.capacity() * size_of::<K>(),
            PendingCells::AllFresh | PendingCells::All => 0,
        }
    }
}

impl<C: Cells> Overlay<C> {
    /// Takes the delta for the replication stream of `me`: the cells that it has written since the
    /// last call, also for guests, and what it has forgotten. Other nodes send what they have
    /// written.
    #[must_use]
    pub fn take_delta(&mut self, me: Replica) -> Overlay<C> {
        let pending = std::mem::take(&mut self.pending);
        let mut part = Overlay::default();
        for (replica, seen) in self.seen.iter().filter(|(replica, _)| me.reports(*replica)) {
            // Without its tombstone, a forgotten stamp would look live to a peer that has already
            // collected both.
            if pending.forgot || !is_within(&self.forgotten, Tag::new(*seen, replica)) {
                raise(&mut part.seen, replica, *seen);
            }
        }
        if pending.forgot {
            part.forgotten = self.forgotten.clone();
            part.wiped = self.wiped.clone();
        }
        let is_unsent = |fresh: &Fresh| {
            me.reports(fresh.tag.replica) || (pending.forgot && fresh.value.is_none())
        };
        match pending.cells {
            PendingCells::All => return self.clone(),
            PendingCells::Some(mut keys) if !pending.forgot => {
                keys.sort_unstable();
                keys.dedup();
                let unsent = keys.into_iter().filter_map(|key| Some((key, *self.fresh.get(&key)?)));
                let unsent = unsent.filter(|(_, fresh)| is_unsent(fresh));
                unsent.for_each(|(key, fresh)| part.add_fresh(key, fresh));
            }
            PendingCells::Some(_) | PendingCells::AllFresh => {
                let unsent = self.fresh.iter().filter(|(_, fresh)| is_unsent(fresh));
                unsent.for_each(|(key, fresh)| part.add_fresh(*key, *fresh));
            }
        }
        part
    }

    /// The present state of the cells in `delta` that are still fresh. The others have become
    /// plain, so all members hold them.
    pub fn part(&self, delta: &Overlay<C>) -> Overlay<C> {
        let mut part = Overlay::default();
        let known = delta.fresh.keys().filter_map(|key| Some((key, self.fresh.get(key)?)));
        known.for_each(|(key, fresh)| part.add_fresh(*key, *fresh));
        part
    }

    /// Whether the next delta is the whole overlay.
    pub fn is_all_unsent(&self) -> bool {
        self.pending.is_all()
    }

    /// Makes the next delta the whole overlay, because no peer has received any of it.
    pub fn mark_all_unsent(&mut self) {
        self.pending.cells = PendingCells::All;
    }

    /// The forgotten parts only.
    pub fn only_tombstones(&self) -> Overlay<C> {
        let (forgotten, wiped) = (self.forgotten.clone(), self.wiped.clone());
        let mut part = Overlay { forgotten, wiped, ..Overlay::default() };
        let dead = self.fresh.iter().filter(|(_, fresh)| fresh.value.is_none());
        dead.for_each(|(key, fresh)| part.add_fresh(*key, *fresh));
        part
    }

    /// The live cells that were not `delivered`, and that the members' state `theirs` lacks.
    pub fn undelivered(&self, delivered: &Delivery<'_>, theirs: Option<&Overlay<C>>) -> Overlay<C> {
        let mut part = Overlay::default();
        // An undelivered cell can be plain only if the node had no other members then. All plain
        // cells get the latest stamp, because they have none of their own.
        let plain = self.plain.get(delivered.writer).map(|at| Tag::new(*at, delivered.writer));
        if let Some(tag) = plain.filter(|tag| delivered.lacks(*tag)) {
            self.shown.each(|place, value| part.add_received(place, tag, Some(value)));
        }
        for (key, fresh) in &self.fresh {
            let is_known = theirs.is_some_and(|theirs| theirs.has_seen(*key, fresh));
            if delivered.lacks(fresh.tag) && fresh.value.is_some() && !is_known {
                part.add_fresh(*key, *fresh);
            }
        }
        part
    }

    /// Whether a fresh cell of another state was seen here, if only as a forgotten one. A later
    /// cell of the same writer does not prove that, because its stream may have had a gap: if the
    /// cell is plain here, its place must also show a value.
    fn has_seen(&self, key: C::Key, fresh: &Fresh) -> bool {
        if let Some(known) = self.fresh.get(&key) {
            return known.tag >= fresh.tag;
        }
        let is_shown = fresh.value.is_some_and(|value| self.shown.shows(C::place(key), value));
        is_within(&self.wiped, fresh.tag) || (is_shown && is_within(&self.seen, fresh.tag))
    }

    /// Adds a fresh cell of which nothing is known yet.
    pub(super) fn add_fresh(&mut self, key: C::Key, fresh: Fresh) {
        raise(&mut self.seen, fresh.tag.replica, fresh.tag.stamp);
        if let Some(value) = fresh.value {
            self.shown.put(C::place(key), value);
        }
        self.fresh.insert(key, fresh);
    }

    pub(super) fn add_received(&mut self, place: u32, tag: Tag, value: Option<u8>) {
        let gc_epoch = GcEpoch::default();
        self.add_fresh(C::key(place, tag.replica), Fresh { tag, value, gc_epoch });
    }

    pub(super) fn stamps(&self) -> [&ReplicaMap<Stamp>; 4] {
        [&self.seen, &self.plain, &self.forgotten, &self.wiped]
    }
}
