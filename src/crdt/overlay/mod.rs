//! Overlays: cells over a text, which merge one by one. They are the bits of a string ([`Bits`]) or
//! the registers of a HyperLogLog ([`Registers`]).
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
pub use registers::Ranks;

use super::{GcEpoch, ReplicaMap, Tombstones, Write};
use delta::Pending;
use headcount_base::{Replica, Stamp, Tag};
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::RangeInclusive;
use xxhash_rust::xxh3::Xxh3Default;

/// Bits over a string.
pub type Bits = Overlay<Bitmap>;
/// Registers of a HyperLogLog.
pub type Registers = Overlay<Ranks>;

/// The visible cells of an overlay, without tags.
pub trait Cells: Clone + Debug + Default + PartialEq + Eq {
    /// What identifies a fresh cell. For bits it is the place alone, and the later write wins. For
    /// registers it is the place and the writer, and the highest rank of all writers is visible.
    type Key: Copy + Ord + Debug + Default;
    /// The highest valid place; `VALUE_MAX` is the highest valid value.
    const PLACE_MAX: u32;
    const VALUE_MAX: u8;
    /// Whether a new value replaces the old one. Otherwise the higher of the two is visible.
    const REPLACES: bool;

    fn key(place: u32, writer: Replica) -> Self::Key;
    fn place(key: Self::Key) -> u32;
    /// Makes a value visible.
    fn put(&mut self, place: u32, value: u8);
    /// Whether the value, or one that has replaced it, is visible at `place`.
    fn shows(&self, place: u32, value: u8) -> bool;
    /// Calls `see` with the place and the value of each visible cell.
    fn each(&self, see: impl FnMut(u32, u8));
    /// Removes the visible value.
    fn clear(&mut self, place: u32);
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
struct Fresh {
    tag: Tag,
    /// `None` if the cell is forgotten.
    value: Option<u8>,
    /// GC epoch in which the cell was written here, or last changed. Local to this node, so it is
    /// not merged.
    gc_epoch: GcEpoch,
}

/// Cells over a text. The module documentation explains fresh and plain cells.
#[derive(Clone, Debug, Default)]
pub struct Overlay<C: Cells> {
    /// Fresh and plain cells together, as users see them.
    shown: C,
    fresh: BTreeMap<C::Key, Fresh>,
    /// The latest stamp of each writer's plain cells.
    plain: ReplicaMap<Stamp>,
    /// The latest stamp of each writer's cells, of all that this node has seen.
    seen: ReplicaMap<Stamp>,
    /// The stamp of each writer up to which DEL and SET have forgotten. The plain cells are dropped
    /// once all their stamps are covered.
    forgotten: ReplicaMap<Stamp>,
    /// The latest stamp of each writer's cells that were plain when they were forgotten. They may
    /// be fresh on other nodes, and are forgotten there up to this stamp: all of them had been
    /// seen, because a cell becomes plain only after all earlier writes have arrived.
    wiped: ReplicaMap<Stamp>,
    pending: Pending<C::Key>,
}

impl<C: Cells> Overlay<C> {
    pub fn shown(&self) -> &C {
        &self.shown
    }

    /// Whether any cell is visible.
    pub fn has_value(&self) -> bool {
        !self.shown.is_empty()
    }

    /// Whether the overlay holds nothing, not even tombstones.
    pub fn is_blank(&self) -> bool {
        !self.has_value() && self.fresh.is_empty() && self.forgotten.is_empty()
    }

    /// Whether any cell is fresh.
    pub fn has_fresh(&self) -> bool {
        !self.fresh.is_empty()
    }

    /// The replicas that have written the visible cells, some of them twice. A plain cell has no
    /// writer of its own, so a replica is included even if others have overwritten all its cells.
    pub fn writers(&self) -> impl Iterator<Item = Replica> {
        let all = self.live_stamps().chain(self.plain.iter()).map(|(replica, _)| replica);
        all.filter(|_| self.has_value())
    }

    /// Writes a cell. The tag must be later than all tags in the overlay.
    pub fn put(&mut self, write: &Write, place: u32, value: u8) {
        let key = C::key(place, write.replica());
        let gc_epoch = write.tombstones.gc_epoch();
        let kept = if C::REPLACES { None } else { self.living(key) };
        let value = kept.map_or(value, |kept| kept.max(value));
        self.fresh.insert(key, Fresh { tag: write.tag, value: Some(value), gc_epoch });
        self.shown.put(place, value);
        raise(&mut self.seen, write.replica(), write.stamp());
        self.pending.note(key, self.fresh.len());
    }

    /// Forgets everything that this node has seen (DEL, SET).
    pub fn forget(&mut self, tombstones: Tombstones) {
        let Tombstones::Keep(gc_epoch) = tombstones else {
            *self = Overlay::default();
            return;
        };
        join(&mut self.forgotten, &self.seen);
        // A cell that an earlier deletion had not seen may be older than what that deletion forgot,
        // and `seen` may no longer cover it.
        join(&mut self.forgotten, &self.plain);
        for fresh in self.fresh.values_mut().filter(|fresh| fresh.value.is_some()) {
            raise(&mut self.forgotten, fresh.tag.replica, fresh.tag.stamp);
            (fresh.value, fresh.gc_epoch) = (None, gc_epoch);
        }
        self.shown = C::default();
        join(&mut self.wiped, &std::mem::take(&mut self.plain));
        self.pending.note_forgotten();
    }

    pub fn merge(&mut self, other: &Overlay<C>, tombstones: Tombstones) {
        let gc_epoch = tombstones.gc_epoch();
        let mut must_rebuild = is_wiped(&self.plain, &self.forgotten, &other.forgotten);
        let must_join =
            !other.plain.is_empty() && !is_wiped(&other.plain, &other.forgotten, &self.forgotten);
        let later = Later::of(&self.seen, &other.seen);
        join(&mut self.forgotten, &other.forgotten);
        join(&mut self.wiped, &other.wiped);
        join(&mut self.seen, &other.seen);
        if must_rebuild {
            self.plain = ReplicaMap::default();
        }
        let mut dead = if other.wiped.is_empty() { Vec::new() } else { self.wipe(gc_epoch) };
        for (key, theirs) in &other.fresh {
            if self.merge_fresh(*key, theirs, gc_epoch) {
                dead.push(*key);
            }
        }
        // Nothing plain is left below the dead cells, and rebuilding is faster.
        must_rebuild |= !dead.is_empty() && self.plain.is_empty();
        if must_rebuild {
            self.rebuild_shown();
        } else {
            dead.into_iter().for_each(|key| self.rebuild_cell(key));
        }
        if must_join {
            self.join_plain(other, later);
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
        let plain = &mut self.plain;
        self.fresh.retain(|_, fresh| {
            let stays = fresh.gc_epoch > upto;
            if !stays && fresh.value.is_some() {
                raise(plain, fresh.tag.replica, fresh.tag.stamp);
            }
            stays
        });
        if whole {
            let forgotten = std::mem::take(&mut self.forgotten);
            self.wiped = ReplicaMap::default();
            self.seen.retain(|replica, stamp| forgotten.get(replica).is_none_or(|f| f < stamp));
        }
    }

    /// Keeps only live fresh cells, for a state that goes to peers which have never heard of it.
    pub fn drop_tombstones(&mut self) {
        let fresh = std::mem::take(&mut self.fresh).into_iter();
        let living = fresh.filter(|(_, fresh)| fresh.value.is_some());
        *self = Overlay::default();
        living.for_each(|(key, fresh)| self.add_fresh(key, fresh));
    }

    /// A hash that changes whenever more is forgotten; 0 if nothing is. Fresh cells are left out.
    pub fn tombstones_hash(&self) -> u64 {
        if self.forgotten.is_empty() && self.has_value() {
            return 0;
        }
        let mut hasher = Xxh3Default::new();
        hasher.update(&[u8::from(self.has_value())]);
        hash_stamps(&mut hasher, self.forgotten.iter().chain(self.wiped.iter()));
        hasher.digest().max(1)
    }

    /// A hash of the live cells, the same whether they are plain or fresh.
    pub fn digest(&self) -> u64 {
        let mut hasher = Xxh3Default::new();
        hasher.update(&self.shown.digest().to_le_bytes());
        hash_stamps(&mut hasher, self.live_stamps());
        hasher.digest()
    }

    pub fn max_stamp(&self) -> Stamp {
        let maps = [&self.seen, &self.plain, &self.forgotten];
        let stamps = maps.into_iter().flat_map(|map| map.iter().map(|(_, stamp)| *stamp));
        stamps.chain(self.fresh.values().map(|fresh| fresh.tag.stamp)).max().unwrap_or_default()
    }

    /// The latest tag of all cells that this node has seen.
    pub fn max_tag(&self) -> Tag {
        let tags = self.seen.iter().map(|(replica, stamp)| Tag::new(*stamp, replica));
        tags.max().unwrap_or(Tag::NEVER)
    }

    /// Heap bytes, including this struct.
    pub fn heap_bytes(&self) -> usize {
        let maps = [&self.seen, &self.plain, &self.forgotten, &self.wiped];
        size_of::<Overlay<C>>()
            + self.shown.heap_bytes()
            + self.fresh.len() * size_of::<(C::Key, Fresh)>()
            + self.pending.heap_bytes()
            + maps.into_iter().map(ReplicaMap::heap_bytes).sum::<usize>()
    }

    /// The latest stamp of each writer's cells, unless a deletion has forgotten it.
    fn live_stamps(&self) -> impl Iterator<Item = (Replica, &Stamp)> {
        let is_live = |replica, stamp| !is_within(&self.forgotten, Tag::new(stamp, replica));
        self.seen.iter().filter(move |(replica, stamp)| is_live(*replica, **stamp))
    }

    fn living(&self, key: C::Key) -> Option<u8> {
        self.fresh.get(&key).and_then(|fresh| fresh.value)
    }

    /// Forgets the fresh cells that were plain where they were forgotten. Returns those that were
    /// live.
    fn wipe(&mut self, gc_epoch: GcEpoch) -> Vec<C::Key> {
        let mut dead = Vec::new();
        for (key, fresh) in &mut self.fresh {
            if fresh.value.is_some() && is_within(&self.wiped, fresh.tag) {
                (fresh.value, fresh.gc_epoch) = (None, gc_epoch);
                dead.push(*key);
            }
        }
        dead
    }

    /// Merges a fresh cell of another state. Returns true if a visible value has to be rebuilt,
    /// because it was forgotten or has become lower.
    fn merge_fresh(&mut self, key: C::Key, theirs: &Fresh, gc_epoch: GcEpoch) -> bool {
        let value = theirs.value.filter(|_| !is_within(&self.wiped, theirs.tag));
        let theirs = &Fresh { value, ..*theirs };
        let mine = self.fresh.get(&key);
        let is_news = mine.is_none_or(|mine| {
            theirs.tag > mine.tag || (theirs.tag == mine.tag && theirs.value < mine.value)
        });
        if !is_news {
            return false;
        }
        let before = self.living(key);
        raise(&mut self.seen, theirs.tag.replica, theirs.tag.stamp);
        self.fresh.insert(key, Fresh { gc_epoch, ..*theirs });
        if let Some(value) = theirs.value {
            self.shown.put(C::place(key), value);
        }
        // A later value of one writer is lower only if the earlier one was forgotten in between.
        let is_less = theirs.value.is_none() || (!C::REPLACES && theirs.value < before);
        before.is_some() && is_less
    }

    /// Rebuilds the visible cells from the fresh ones alone.
    fn rebuild_shown(&mut self) {
        self.shown = C::default();
        for (key, fresh) in &self.fresh {
            if let Some(value) = fresh.value {
                self.shown.put(C::place(*key), value);
            }
        }
    }

    /// Rebuilds one visible cell from its fresh values.
    fn rebuild_cell(&mut self, key: C::Key) {
        let place = C::place(key);
        self.shown.clear(place);
        for (_, fresh) in self.fresh.range(keys_of::<C>(place)) {
            if let Some(value) = fresh.value {
                self.shown.put(place, value);
            }
        }
    }

    /// Merges the plain cells of another state. They come mixed with its fresh ones, so the fresh
    /// cells of this state are applied again on top.
    fn join_plain(&mut self, other: &Overlay<C>, later: Option<Later>) {
        self.shown.join(&other.shown, later);
        join(&mut self.plain, &other.plain);
        if C::REPLACES {
            let keys: Vec<C::Key> = self.fresh.keys().copied().collect();
            keys.into_iter().for_each(|key| self.rebuild_cell(key));
        }
    }
}

/// Compares the replicated state. What was sent of it makes no difference.
impl<C: Cells> PartialEq for Overlay<C> {
    fn eq(&self, other: &Self) -> bool {
        self.shown == other.shown
            && self.fresh == other.fresh
            && self.plain == other.plain
            && self.seen == other.seen
            && self.forgotten == other.forgotten
            && self.wiped == other.wiped
    }
}

impl PartialEq for Fresh {
    fn eq(&self, other: &Fresh) -> bool {
        (self.tag, self.value) == (other.tag, other.value)
    }
}

impl<C: Cells> Eq for Overlay<C> {}

/// The keys that a cell can have, over all possible writers.
fn keys_of<C: Cells>(place: u32) -> RangeInclusive<C::Key> {
    const LAST: Replica = Replica { node: u32::MAX, epoch: u32::MAX };
    C::key(place, Replica::NOBODY)..=C::key(place, LAST)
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

/// Whether a deletion that has forgotten `theirs` removes the `plain` cells of a state that has
/// itself `forgotten` so much. It removes all of them or none: a deletion that is new to the state
/// had seen them all, and one that is not new has already had its effect.
fn is_wiped(
    plain: &ReplicaMap<Stamp>,
    forgotten: &ReplicaMap<Stamp>,
    theirs: &ReplicaMap<Stamp>,
) -> bool {
    !plain.is_empty() && covers(theirs, plain) && !covers(forgotten, theirs)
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
