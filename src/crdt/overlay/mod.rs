//! Overlays: cells over a text, which merge one by one. They are the bits of a string ([`BitOverlay`]) or
//! the registers of a HyperLogLog ([`RegisterOverlay`]).
//!
//! A written cell is *fresh*: it has a tag, by which the later of two writes wins. (A register
//! keeps the latest rank of each writer, and shows the highest.) Tags take far more memory than
//! bits, so a cell becomes *plain*, without a tag, once all members of the cluster are known to
//! hold it. DEL and SET forget fresh cells one by one, and plain cells all together: the node that
//! deletes has seen all of them, because they became plain only after it had confirmed them. See
//! "Bits and registers that lose their timestamps" in docs/design/replication.md for the argument.

mod bits;
mod delta;
mod overlays;
mod registers;
mod wire;

pub use bits::Bitmap;
pub use overlays::Overlays;
pub use registers::RegisterRanks;

use super::{GcEpoch, ReplicaMap, Tombstones, Write};
use delta::UnsentChanges;
use headcount_base::{Replica, Stamp, Tag};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::RangeInclusive;
use xxhash_rust::xxh3::Xxh3Default;

/// Bits over a string.
pub type BitOverlay = Overlay<Bitmap>;
/// Registers of a HyperLogLog.
pub type RegisterOverlay = Overlay<RegisterRanks>;

/// The visible cells of an overlay, without tags.
pub trait OverlayCells: Clone + Debug + Default + PartialEq + Eq {
    /// What identifies a fresh cell. For bits it is the place alone, and the later write wins. For
    /// registers it is the place and the writer, and the highest rank of all writers is visible.
    type Key: Copy + Ord + Debug + Default;
    /// The highest valid place; `VALUE_MAX` is the highest valid value.
    const POSITION_MAX: u32;
    const VALUE_MAX: u8;
    /// Whether a new value replaces the old one. Otherwise the higher of the two is visible.
    const REPLACES: bool;

    fn key(position: u32, writer: Replica) -> Self::Key;
    fn position(key: Self::Key) -> u32;
    /// Makes a value visible.
    fn put(&mut self, position: u32, value: u8);
    /// Whether the value, or one that has replaced it, is visible at `position`.
    fn shows(&self, position: u32, value: u8) -> bool;
    /// Calls `see` with the place and the value of each visible cell.
    fn each(&self, see: impl FnMut(u32, u8));
    /// Removes the visible value.
    fn clear(&mut self, position: u32);
    /// Adds the visible cells of `other`. Where both have a value, `later` may decide which one
    /// wins.
    fn join(&mut self, other: &Self, later: Option<Later>);
    fn is_empty(&self) -> bool;
    /// The sum of a hash of each cell, stable between processes.
    fn digest(&self) -> u64;
    fn heap_bytes(&self) -> usize;
    fn encode(&self, out: &mut super::wire::Encoder);
    /// # Errors
    /// The bytes were not written by `encode`.
    fn decode(
        from: &mut super::wire::Decoder<'_>,
    ) -> Result<Self, headcount_base::codec::Malformed>;
}

/// Which of two merged states has seen everything that the other has seen, and more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Later {
    Mine,
    Theirs,
}

impl Later {
    /// Compares what two states have seen. Returns `None` if neither is later.
    fn of(mine: &ReplicaMap<Stamp>, theirs: &ReplicaMap<Stamp>) -> Option<Later> {
        match (covers(mine, theirs), covers(theirs, mine)) {
            (true, false) => Some(Later::Mine),
            (false, true) => Some(Later::Theirs),
            _ => None,
        }
    }
}

/// A cell that some members of the cluster may not hold yet.
#[derive(Clone, Copy, Debug)]
struct UnstableCell {
    tag: Tag,
    /// `None` if the cell is forgotten.
    value: Option<u8>,
    /// GC epoch in which the cell was written here, or last changed. Local to this node, so it is
    /// not merged.
    gc_epoch: GcEpoch,
}

/// Cells over a text. The module documentation explains fresh and plain cells.
#[derive(Clone, Debug, Default)]
pub struct Overlay<C: OverlayCells> {
    /// Fresh and plain cells together, as users see them.
    visible: C,
    unstable: BTreeMap<C::Key, UnstableCell>,
    /// The latest stamp of each writer's plain cells.
    stable: ReplicaMap<Stamp>,
    /// The latest stamp of each writer's cells, of all that this node has seen.
    seen: ReplicaMap<Stamp>,
    /// The stamp of each writer up to which DEL and SET have forgotten. The plain cells are dropped
    /// once all their stamps are covered.
    reset_vector: ReplicaMap<Stamp>,
    /// The latest stamp of each writer's cells that were plain when they were forgotten. They may
    /// be fresh on other nodes, and are forgotten there up to this stamp: all of them had been
    /// seen, because a cell becomes plain only after all earlier writes have arrived.
    stable_reset: ReplicaMap<Stamp>,
    unsent_changes: UnsentChanges<C::Key>,
}

impl<C: OverlayCells> Overlay<C> {
    pub fn visible(&self) -> &C {
        &self.visible
    }

    /// Whether any cell is visible.
    pub fn has_value(&self) -> bool {
        !self.visible.is_empty()
    }

    /// Whether the overlay holds nothing, not even tombstones.
    pub fn is_blank(&self) -> bool {
        !self.has_value() && self.unstable.is_empty() && self.reset_vector.is_empty()
    }

    /// Whether any cell is fresh.
    pub fn has_unstable(&self) -> bool {
        !self.unstable.is_empty()
    }

    /// The replicas that have written the visible cells, some of them twice. A plain cell has no
    /// writer of its own, so a replica is included even if others have overwritten all its cells.
    pub fn writers(&self) -> impl Iterator<Item = Replica> {
        let all = self.live_stamps().chain(self.stable.iter()).map(|(replica, _)| replica);
        all.filter(|_| self.has_value())
    }

    /// Writes a cell. The tag must be later than all tags in the overlay.
    pub fn put(&mut self, write: &Write, position: u32, value: u8) {
        let key = C::key(position, write.replica());
        let gc_epoch = write.tombstones.gc_epoch();
        let kept = if C::REPLACES { None } else { self.living(key) };
        let value = kept.map_or(value, |kept| kept.max(value));
        self.unstable.insert(key, UnstableCell { tag: write.tag, value: Some(value), gc_epoch });
        self.visible.put(position, value);
        raise(&mut self.seen, write.replica(), write.stamp());
        self.unsent_changes.note(key, self.unstable.len());
    }

    /// Forgets everything that this node has seen (DEL, SET).
    pub fn reset(&mut self, tombstones: Tombstones) {
        let Tombstones::Keep(gc_epoch) = tombstones else {
            *self = Overlay::default();
            return;
        };
        join(&mut self.reset_vector, &self.seen);
        // A cell that an earlier deletion had not seen may be older than what that deletion forgot,
        // and `seen` may no longer cover it.
        join(&mut self.reset_vector, &self.stable);
        for unstable in self.unstable.values_mut().filter(|unstable| unstable.value.is_some()) {
            raise(&mut self.reset_vector, unstable.tag.replica, unstable.tag.stamp);
            (unstable.value, unstable.gc_epoch) = (None, gc_epoch);
        }
        self.visible = C::default();
        join(&mut self.stable_reset, &std::mem::take(&mut self.stable));
        self.unsent_changes.note_reset();
    }

    pub fn merge(&mut self, other: &Overlay<C>, tombstones: Tombstones) {
        let gc_epoch = tombstones.gc_epoch();
        let mut must_rebuild =
            is_stable_reset(&self.stable, &self.reset_vector, &other.reset_vector);
        let must_join = !other.stable.is_empty()
            && !is_stable_reset(&other.stable, &other.reset_vector, &self.reset_vector);
        let later = Later::of(&self.seen, &other.seen);
        join(&mut self.reset_vector, &other.reset_vector);
        join(&mut self.stable_reset, &other.stable_reset);
        join(&mut self.seen, &other.seen);
        if must_rebuild {
            self.stable = ReplicaMap::default();
        }
        let mut dead = if other.stable_reset.is_empty() {
            Vec::new()
        } else {
            self.apply_stable_reset(gc_epoch)
        };
        for (key, theirs) in &other.unstable {
            if self.merge_unstable(*key, theirs, gc_epoch) {
                dead.push(*key);
            }
        }
        // Nothing plain is left below the dead cells, and rebuilding is faster.
        must_rebuild |= !dead.is_empty() && self.stable.is_empty();
        if must_rebuild {
            self.rebuild_visible();
        } else {
            dead.into_iter().for_each(|key| self.rebuild_cell(key));
        }
        if must_join {
            self.join_stable(other, later);
        }
    }

    /// Makes cells plain up to the GC epoch `upto` and, if the `whole` key is confirmed, drops what
    /// is forgotten. Sound only once all members of the cluster hold the cells.
    pub fn collect(&mut self, upto: GcEpoch, whole: bool) {
        #[cfg(debug_assertions)]
        let upto = match headcount_base::planted::is(headcount_base::planted::Bug::PlainTooEarly) {
            true => GcEpoch(u32::MAX),
            false => upto,
        };
        let stable = &mut self.stable;
        self.unstable.retain(|_, unstable| {
            let stays = unstable.gc_epoch > upto;
            if !stays && unstable.value.is_some() {
                raise(stable, unstable.tag.replica, unstable.tag.stamp);
            }
            stays
        });
        if whole {
            let reset_vector = std::mem::take(&mut self.reset_vector);
            self.stable_reset = ReplicaMap::default();
            self.seen.retain(|replica, stamp| reset_vector.get(replica).is_none_or(|f| f < stamp));
        }
    }

    /// Keeps only live fresh cells, for a state that goes to peers which have never heard of it.
    pub fn drop_tombstones(&mut self) {
        let unstable = std::mem::take(&mut self.unstable).into_iter();
        let living = unstable.filter(|(_, unstable)| unstable.value.is_some());
        *self = Overlay::default();
        living.for_each(|(key, unstable)| self.add_unstable(key, unstable));
    }

    /// A hash that changes whenever more is forgotten; 0 if nothing is. Fresh cells are left out.
    pub fn tombstones_hash(&self) -> u64 {
        if self.reset_vector.is_empty() && self.has_value() {
            return 0;
        }
        let mut hasher = Xxh3Default::new();
        hasher.update(&[u8::from(self.has_value())]);
        hash_stamps(&mut hasher, self.reset_vector.iter().chain(self.stable_reset.iter()));
        hasher.digest().max(1)
    }

    /// A hash of the live cells, the same whether they are plain or fresh.
    pub fn digest(&self) -> u64 {
        let mut hasher = Xxh3Default::new();
        hasher.update(&self.visible.digest().to_le_bytes());
        hash_stamps(&mut hasher, self.live_stamps());
        hasher.digest()
    }

    pub fn max_stamp(&self) -> Stamp {
        let maps = [&self.seen, &self.stable, &self.reset_vector];
        let stamps = maps.into_iter().flat_map(|map| map.iter().map(|(_, stamp)| *stamp));
        stamps
            .chain(self.unstable.values().map(|unstable| unstable.tag.stamp))
            .max()
            .unwrap_or_default()
    }

    /// The latest tag of all cells that this node has seen.
    pub fn max_tag(&self) -> Tag {
        let tags = self.seen.iter().map(|(replica, stamp)| Tag::new(*stamp, replica));
        tags.max().unwrap_or(Tag::NEVER)
    }

    /// Heap bytes, including this struct.
    pub fn heap_bytes(&self) -> usize {
        let maps = [&self.seen, &self.stable, &self.reset_vector, &self.stable_reset];
        size_of::<Overlay<C>>()
            + self.visible.heap_bytes()
            + self.unstable.len() * size_of::<(C::Key, UnstableCell)>()
            + self.unsent_changes.heap_bytes()
            + maps.into_iter().map(ReplicaMap::heap_bytes).sum::<usize>()
    }

    /// The latest stamp of each writer's cells, unless a deletion has forgotten it.
    fn live_stamps(&self) -> impl Iterator<Item = (Replica, &Stamp)> {
        let is_live = |replica, stamp| !is_within(&self.reset_vector, Tag::new(stamp, replica));
        self.seen.iter().filter(move |(replica, stamp)| is_live(*replica, **stamp))
    }

    fn living(&self, key: C::Key) -> Option<u8> {
        self.unstable.get(&key).and_then(|unstable| unstable.value)
    }

    /// Forgets the fresh cells that were plain where they were forgotten. Returns those that were
    /// live.
    fn apply_stable_reset(&mut self, gc_epoch: GcEpoch) -> Vec<C::Key> {
        let mut dead = Vec::new();
        for (key, unstable) in &mut self.unstable {
            if unstable.value.is_some() && is_within(&self.stable_reset, unstable.tag) {
                (unstable.value, unstable.gc_epoch) = (None, gc_epoch);
                dead.push(*key);
            }
        }
        dead
    }

    /// Merges a fresh cell of another state. Returns true if a visible value has to be rebuilt,
    /// because it was forgotten or has become lower.
    fn merge_unstable(&mut self, key: C::Key, theirs: &UnstableCell, gc_epoch: GcEpoch) -> bool {
        let value = theirs.value.filter(|_| !is_within(&self.stable_reset, theirs.tag));
        let theirs = &UnstableCell { value, ..*theirs };
        let mine = self.unstable.get(&key);
        let is_update = mine.is_none_or(|mine| {
            theirs.tag > mine.tag || (theirs.tag == mine.tag && theirs.value < mine.value)
        });
        if !is_update {
            return false;
        }
        let before = self.living(key);
        raise(&mut self.seen, theirs.tag.replica, theirs.tag.stamp);
        self.unstable.insert(key, UnstableCell { gc_epoch, ..*theirs });
        if let Some(value) = theirs.value {
            self.visible.put(C::position(key), value);
        }
        // A later value of one writer is lower only if the earlier one was forgotten in between.
        let is_less = theirs.value.is_none() || (!C::REPLACES && theirs.value < before);
        before.is_some() && is_less
    }

    /// Rebuilds the visible cells from the fresh ones alone.
    fn rebuild_visible(&mut self) {
        self.visible = C::default();
        for (key, unstable) in &self.unstable {
            if let Some(value) = unstable.value {
                self.visible.put(C::position(*key), value);
            }
        }
    }

    /// Rebuilds one visible cell from its fresh values.
    fn rebuild_cell(&mut self, key: C::Key) {
        let position = C::position(key);
        self.visible.clear(position);
        for (_, unstable) in self.unstable.range(keys_of::<C>(position)) {
            if let Some(value) = unstable.value {
                self.visible.put(position, value);
            }
        }
    }

    /// Merges the plain cells of another state. They come mixed with its fresh ones, so the fresh
    /// cells of this state are applied again on top.
    fn join_stable(&mut self, other: &Overlay<C>, later: Option<Later>) {
        self.visible.join(&other.visible, later);
        join(&mut self.stable, &other.stable);
        if C::REPLACES {
            let keys: Vec<C::Key> = self.unstable.keys().copied().collect();
            keys.into_iter().for_each(|key| self.rebuild_cell(key));
        }
    }
}

/// Compares the replicated state. What was sent of it makes no difference.
impl<C: OverlayCells> PartialEq for Overlay<C> {
    fn eq(&self, other: &Self) -> bool {
        self.visible == other.visible
            && self.unstable == other.unstable
            && self.stable == other.stable
            && self.seen == other.seen
            && self.reset_vector == other.reset_vector
            && self.stable_reset == other.stable_reset
    }
}

impl PartialEq for UnstableCell {
    fn eq(&self, other: &UnstableCell) -> bool {
        (self.tag, self.value) == (other.tag, other.value)
    }
}

impl<C: OverlayCells> Eq for Overlay<C> {}

/// The keys that a cell can have, over all possible writers.
fn keys_of<C: OverlayCells>(position: u32) -> RangeInclusive<C::Key> {
    const LAST: Replica = Replica { node: u32::MAX, epoch: u32::MAX };
    C::key(position, Replica::NOBODY)..=C::key(position, LAST)
}

fn raise(stamps: &mut ReplicaMap<Stamp>, replica: Replica, upto: Stamp) {
    let known = stamps.get_or_insert_with(replica, || Stamp::NEVER);
    *known = upto.max(*known);
}

fn join(mine: &mut ReplicaMap<Stamp>, theirs: &ReplicaMap<Stamp>) {
    mine.merge_with(theirs, |mine, theirs| *mine = (*mine).max(*theirs));
}

fn covers(upto: &ReplicaMap<Stamp>, stamps: &ReplicaMap<Stamp>) -> bool {
    stamps.iter().all(|(replica, stamp)| upto.get(replica).is_some_and(|upto| upto >= stamp))
}

/// Whether a deletion that has forgotten `theirs` removes the `stable` cells of a state that has
/// itself `reset_vector` so much. It removes all of them or none: a deletion that is new to the state
/// had seen them all, and one that is not new has already had its effect.
fn is_stable_reset(
    stable: &ReplicaMap<Stamp>,
    reset_vector: &ReplicaMap<Stamp>,
    theirs: &ReplicaMap<Stamp>,
) -> bool {
    !stable.is_empty() && covers(theirs, stable) && !covers(reset_vector, theirs)
}

fn is_within(upto: &ReplicaMap<Stamp>, tag: Tag) -> bool {
    upto.get(tag.replica).is_some_and(|upto| *upto >= tag.stamp)
}

fn hash_stamps<'a>(hasher: &mut Xxh3Default, stamps: impl Iterator<Item = (Replica, &'a Stamp)>) {
    for (replica, stamp) in stamps {
        hasher.update(&replica.node.to_le_bytes());
        hasher.update(&replica.epoch.to_le_bytes());
        hasher.update(&stamp.0.to_le_bytes());
    }
}
