//! Overlays: *overlay cells* that lie over a string and merge one by one. They are the bits of a
//! bitmap ([`BitOverlay`]) or the registers of a HyperLogLog ([`RegisterOverlay`]).
//!
//! A newly written cell is *unstable*: it has a tag, by which the later of two writes wins. (A
//! register keeps the latest rank of each writer, and the highest one is visible.) Tags take far
//! more memory than bits, so a cell drops its tag and becomes *stable* once all nodes are known to
//! have it. DEL and SET reset unstable cells one by one, and all stable cells together. The
//! deleting node has seen all stable cells, because they became stable only after it had confirmed
//! them. Rule R6 in docs/design/replication.md has the argument.
//!
//! A deletion that is new to this node covers all its stable cells. A member that has not collected
//! a deletion may send it again, and that repetition must not remove what was written since. So a
//! merge removes the stable cells only if both of these hold:
//!
//! - The deletion covers all stamps in `stable`. If this node has collected the deletion, at least
//!   one stable cell was written since, and is not covered.
//! - The deletion reaches beyond this node's `reset_vector`, or has the tombstone of a cell whose
//!   stamp is in `stable`. After a causal gap, the deleting node may have lacked a cell that is
//!   earlier than what it has reset of that writer. Such a cell must survive a repetition, but not
//!   the next deletion, which may have the same vector.
//!
//! Each writer needs its own stamps, because the clocks of two writers do not say which one had
//! seen the other's write. Separate stable cells for each writer would take the memory that stable
//! cells save.

mod bits;
mod cells;
mod delta;
mod overlays;
mod plane;
mod registers;
mod unstable;
mod wire;
mod written;

pub(crate) use bits::Bitmap;
pub use overlays::CellKind;
pub(crate) use overlays::Overlays;
pub(crate) use plane::PAGE_BYTES;
pub(crate) use registers::{Raised, RegisterRanks};
pub(crate) use written::WrittenCells;

use super::canonical::hash_tag;
use super::{GcCycle, ReplicaMap, Tombstones, Write};
use cells::{Later, OverlayCells};
use delta::UnsentChanges;
use headcount_base::{Replica, Scratch, Stamp, Tag, assert_rule, is_planted};
use std::sync::OnceLock;
use unstable::{UnstableCell, UnstableCells};
use xxhash_rust::xxh3::{Xxh3Default, xxh3_64};

/// Bits over a string.
pub(crate) type BitOverlay = Overlay<Bitmap>;
/// Registers of a HyperLogLog.
pub(crate) type RegisterOverlay = Overlay<RegisterRanks>;

/// Bits or registers over a string. The module documentation explains unstable and stable cells.
#[derive(Clone, Debug)]
pub struct Overlay<C: OverlayCells> {
    /// The unstable and stable cells together, as users see them. Without stable cells they follow
    /// from the unstable ones, and a delta builds them only if they are read.
    visible: OnceLock<C>,
    unstable: UnstableCells<C>,
    /// For each writer, the latest stamp of its stable cells.
    stable: ReplicaMap<Stamp>,
    /// For each writer, the latest stamp of all its cells that this node has seen.
    seen: ReplicaMap<Stamp>,
    /// For each writer, the stamp up to which DEL and SET have reset its cells. The stable cells
    /// are dropped once this vector covers all their stamps.
    reset_vector: ReplicaMap<Stamp>,
    /// For each writer, the latest stamp of its cells that were stable when they were reset. Other
    /// nodes may still hold these cells as unstable, and reset all of them up to this stamp. The
    /// reset has observed them all, because a cell becomes stable only after all earlier writes
    /// have arrived.
    stable_reset: ReplicaMap<Stamp>,
    unsent_changes: UnsentChanges<C::Key>,
}

impl<C: OverlayCells> Default for Overlay<C> {
    fn default() -> Self {
        let (visible, unstable, unsent_changes) = Default::default();
        let [stable, seen, reset_vector, stable_reset] = Default::default();
        Overlay { visible, unstable, stable, seen, reset_vector, stable_reset, unsent_changes }
    }
}

impl<C: OverlayCells> Overlay<C> {
    pub(crate) fn visible(&self) -> &C {
        self.visible.get_or_init(|| {
            let mut visible = C::default();
            show(&self.unstable, &mut visible);
            visible
        })
    }

    /// The visible cells, and the unstable ones that they show.
    fn cells_mut(&mut self) -> (&mut C, &mut UnstableCells<C>) {
        self.visible();
        let Some(visible) = self.visible.get_mut() else { unreachable!("it was just built") };
        (visible, &mut self.unstable)
    }

    /// Whether any cell is visible.
    #[inline]
    pub(crate) fn has_value(&self) -> bool {
        match self.visible.get() {
            Some(visible) => !visible.is_empty(),
            None => self.has_unstable() && self.unstable.values().any(|it| it.value.is_some()),
        }
    }

    /// Prefetches what a read or a write of one cell needs.
    pub(crate) fn load(&self) {
        self.visible.get().into_iter().for_each(C::load);
        self.seen.load();
    }

    /// Whether the overlay equals the default.
    fn is_unused(&self) -> bool {
        self.unstable.is_empty() && self.stamps().iter().all(|stamps| stamps.is_empty())
    }

    /// Whether the overlay holds nothing, not even tombstones.
    pub(crate) fn is_blank(&self) -> bool {
        !self.has_value() && self.unstable.is_empty() && self.reset_vector.is_empty()
    }

    /// Whether any cell is unstable.
    pub(crate) fn has_unstable(&self) -> bool {
        !self.unstable.is_empty()
    }

    /// Whether a cell is reset here that may be stable, and so still visible, on another node. A
    /// node that has just joined can make such resets.
    pub(crate) fn has_late_resets(&self) -> bool {
        self.unstable.values().any(|it| it.value.is_none() && self.stable.includes(it.tag))
    }

    /// The replicas that have written the visible cells, possibly with duplicates. Stable cells do
    /// not record their writers, so a replica is included even if others have overwritten all its
    /// cells.
    pub(crate) fn writers(&self) -> impl Iterator<Item = Replica> {
        let all = self.live_stamps().chain(self.stable.tags()).map(|tag| tag.replica);
        all.filter(|_| self.has_value())
    }

    /// Writes a cell. The tag must be later than all tags in the overlay.
    pub(crate) fn put(&mut self, write: &Write, position: u64, value: C::Value) {
        let (tag, gc_cycle) = (write.tag, write.tombstones.gc_cycle());
        let key = C::key(position, tag.replica);
        let (visible, unstable) = self.cells_mut();
        visible.put(position, &value);
        let cell = unstable.get_or_insert_with(key, || UnstableCell { tag, value: None, gc_cycle });
        let kept = cell.value.take().filter(|kept| !C::REPLACES && C::is_below(&value, kept));
        *cell = UnstableCell { tag, value: kept.or(Some(value)), gc_cycle };
        self.seen.raise(write.replica(), write.stamp());
        self.unsent_changes.note(key, self.unstable.len());
    }

    /// Resets everything that this node has seen (DEL, SET).
    pub(crate) fn reset(&mut self, tombstones: Tombstones) {
        let Tombstones::Keep(gc_cycle) = tombstones else {
            *self = Overlay::default();
            return;
        };
        self.reset_vector.join(&self.seen);
        // A cell that an earlier reset had not observed may be older than that reset's stamp, which
        // `seen` may have dropped since.
        self.reset_vector.join(&self.stable);
        for (_, unstable) in self.unstable.iter_mut().filter(|(_, it)| it.value.is_some()) {
            self.reset_vector.raise(unstable.tag.replica, unstable.tag.stamp);
            (unstable.value, unstable.gc_cycle) = (None, gc_cycle);
        }
        self.visible = C::default().into();
        self.stable_reset.join(&std::mem::take(&mut self.stable));
        self.unsent_changes.note_reset();
    }

    pub(crate) fn merge(&mut self, other: &Overlay<C>, tombstones: Tombstones) {
        if other.is_unused() {
            return;
        }
        let gc_cycle = tombstones.gc_cycle();
        let must_rebuild = self.is_stable_reset_by(other);
        let must_join = !other.stable.is_empty() && !other.is_stable_reset_by(self);
        let later = must_join.then(|| Later::of(&self.seen, &other.seen)).flatten();
        self.reset_vector.join(&other.reset_vector);
        self.stable_reset.join(&other.stable_reset);
        self.seen.join(&other.seen);
        if must_rebuild {
            self.stable = ReplicaMap::default();
        }
        let mut dead = if other.stable_reset.is_empty() {
            Vec::new()
        } else {
            self.apply_stable_reset(gc_cycle)
        };
        for (key, theirs) in other.unstable.sorted(|_| true) {
            dead.extend(self.merge_unstable(key, theirs, gc_cycle).map(|value| (key, value)));
        }
        self.hide(&dead, must_rebuild);
        if must_join {
            self.join_stable(other, later);
        }
    }

    /// Removes the `dead` values from the visible cells, or all stable ones if `must_rebuild`.
    fn hide(&mut self, dead: &[(C::Key, C::Value)], mut must_rebuild: bool) {
        // Without stable cells, rebuilding all visible cells at once is correct and faster.
        must_rebuild |= !dead.is_empty() && self.stable.is_empty();
        let (visible, unstable) = self.cells_mut();
        if must_rebuild {
            *visible = C::default();
        } else {
            let positions = dead.iter().flat_map(|(key, it)| C::positions(C::position(*key), it));
            positions.for_each(|position| visible.clear(position));
        }
        if must_rebuild || !dead.is_empty() {
            show(unstable, visible);
        }
    }

    /// Makes the cells up to the GC cycle `upto` stable, which all nodes must have. If the `whole`
    /// key is causally stable, also drops the reset vectors.
    pub(crate) fn collect(&mut self, upto: GcCycle, whole: bool) {
        // Only the visible cells keep those that become stable.
        self.visible();
        let stable = &mut self.stable;
        self.unstable.retain(|unstable| {
            let stays = unstable.gc_cycle > upto && !is_planted!(PlainTooEarly);
            assert_rule!("R6", stays || unstable.gc_cycle <= upto, "an unconfirmed cell is stable");
            if !stays && unstable.value.is_some() {
                stable.raise(unstable.tag.replica, unstable.tag.stamp);
            }
            stays
        });
        // A reset cell that has arrived again would look live to peers without the vector.
        let needs_vector =
            |it: &UnstableCell<_>| it.value.is_none() && self.reset_vector.includes(it.tag);
        if whole && !self.unstable.values().any(needs_vector) {
            let reset_vector = std::mem::take(&mut self.reset_vector);
            self.stable_reset = ReplicaMap::default();
            self.seen.retain(|replica, stamp| reset_vector.get(replica).is_none_or(|f| f < stamp));
        }
    }

    /// Keeps only the live unstable cells, for a state of which no peer has received anything yet.
    pub(crate) fn drop_tombstones(&mut self) {
        let unstable = std::mem::take(self).unstable;
        let living = unstable.sorted(|unstable| unstable.value.is_some());
        living.into_iter().for_each(|(key, unstable)| self.add_unstable(key, unstable.clone()));
    }

    /// A hash that changes whenever more is reset, and is 0 if nothing is. Unstable cells are left
    /// out.
    pub(crate) fn tombstones_hash(&self) -> u64 {
        if self.reset_vector.is_empty() && self.has_value() || self.is_unused() {
            return 0;
        }
        let mut hasher = Xxh3Default::new();
        hasher.update(&[u8::from(self.has_value())]);
        let resets = self.reset_vector.tags().chain(self.stable_reset.tags());
        resets.for_each(|tag| hash_tag(&mut hasher, tag));
        hasher.digest().max(1)
    }

    /// A hash of the live cells, which does not depend on whether they are stable.
    pub fn digest(&self) -> u64 {
        let mut bytes = Scratch::new();
        bytes.extend_from_slice(&self.visible().digest().to_le_bytes());
        for Tag { stamp, replica } in self.live_stamps() {
            bytes.extend_from_slice(&replica.node.to_le_bytes());
            bytes.extend_from_slice(&replica.epoch.to_le_bytes());
            bytes.extend_from_slice(&stamp.0.to_le_bytes());
        }
        xxh3_64(&bytes)
    }

    pub(crate) fn max_stamp(&self) -> Stamp {
        let vectors = [&self.seen, &self.stable, &self.reset_vector].map(ReplicaMap::max_stamp);
        self.unstable.values().map(|it| it.tag.stamp).chain(vectors).max().unwrap_or_default()
    }

    /// The latest tag of all cells that this node has seen.
    pub(crate) fn max_tag(&self) -> Tag {
        self.seen.tags().max().unwrap_or(Tag::NEVER)
    }

    /// The heap bytes, including the struct itself.
    pub(crate) fn heap_bytes(&self) -> usize {
        size_of::<Overlay<C>>()
            + self.visible.get().map_or(0, C::heap_bytes)
            + self.unstable_bytes()
            + self.unsent_changes.heap_bytes()
            + self.stamps().into_iter().map(ReplicaMap::heap_bytes).sum::<usize>()
    }

    pub(crate) fn unstable_bytes(&self) -> usize {
        let values =
            self.unstable.wide().filter_map(|(_, it)| it.value.as_ref().map(C::value_bytes));
        self.unstable.len() * size_of::<(C::Key, UnstableCell<C::Value>)>() + values.sum::<usize>()
    }

    /// The latest stamp of each writer's cells, unless the reset vector covers it.
    fn live_stamps(&self) -> impl Iterator<Item = Tag> {
        self.seen.tags().filter(|tag| !self.reset_vector.includes(*tag))
    }

    /// Whether the resets of `other` remove the stable cells of this state. They remove all or
    /// none: a reset that is new here has observed them all, and a known one has taken effect.
    fn is_stable_reset_by(&self, other: &Overlay<C>) -> bool {
        // After a causal gap, two resets can have the same vector and differ in their cells.
        let is_new = |tag: Tag| other.has_reset(tag) && !self.has_reset(tag);
        !self.stable.is_empty()
            && other.reset_vector.covers(&self.stable)
            && (!self.reset_vector.covers(&other.reset_vector) || self.stable.tags().any(is_new))
    }

    /// Whether a reset has observed the cell with this tag.
    fn has_reset(&self, tag: Tag) -> bool {
        self.stable_reset.includes(tag)
            || self.unstable.values().any(|it| it.tag == tag && it.value.is_none())
    }

    /// Resets the unstable cells that another node has reset as stable ones. Returns those that
    /// were live, with their values.
    fn apply_stable_reset(&mut self, gc_cycle: GcCycle) -> Vec<(C::Key, C::Value)> {
        let mut dead = Vec::new();
        for (key, unstable) in self.unstable.iter_mut() {
            if let Some(value) =
                unstable.value.take_if(|_| self.stable_reset.includes(unstable.tag))
            {
                unstable.gc_cycle = gc_cycle;
                dead.push((*key, value));
            }
        }
        dead
    }

    /// Merges an unstable cell of another state. Returns the cell's earlier value if that must no
    /// longer be visible, because it was reset or has become lower.
    fn merge_unstable(
        &mut self,
        key: C::Key,
        theirs: &UnstableCell<C::Value>,
        gc_cycle: GcCycle,
    ) -> Option<C::Value> {
        let tag = theirs.tag;
        let value = theirs.value.as_ref().filter(|_| !self.stable_reset.includes(tag));
        let is_less = |mine: &C::Value| value.is_none_or(|value| C::is_below(value, mine));
        let merged = || UnstableCell { tag, value: value.cloned(), gc_cycle };
        let mut is_new = false;
        let mine = self.unstable.get_or_insert_with(key, || {
            is_new = true;
            UnstableCell { tag, value: None, gc_cycle }
        });
        let is_known = tag == mine.tag && !is_new && !mine.value.as_ref().is_some_and(is_less);
        if tag < mine.tag || is_known {
            return None;
        }
        let before = std::mem::replace(mine, merged()).value;
        self.seen.raise(tag.replica, tag.stamp);
        value.into_iter().for_each(|value| self.cells_mut().0.put(C::position(key), value));
        // A later value of one writer is lower only if the earlier one was reset in between.
        before.filter(|before| value.is_none() || !C::REPLACES && is_less(before))
    }

    /// Merges the stable cells of another state. That state has them only mixed with its unstable
    /// ones, so the unstable cells of this state are applied again on top.
    fn join_stable(&mut self, other: &Overlay<C>, later: Option<Later>) {
        let (visible, unstable) = self.cells_mut();
        visible.join(other.visible(), later);
        if C::REPLACES {
            let reset = unstable.iter().filter(|(_, unstable)| unstable.value.is_none());
            reset.for_each(|(key, _)| visible.clear(C::position(*key)));
            show(unstable, visible);
        }
        self.stable.join(&other.stable);
    }
}

/// Makes the values of all unstable cells visible.
fn show<C: OverlayCells>(unstable: &UnstableCells<C>, visible: &mut C) {
    for (key, unstable) in unstable.sorted(|unstable| unstable.value.is_some()) {
        unstable.value.iter().for_each(|value| visible.put(C::position(key), value));
    }
}

impl Overlay<Bitmap> {
    /// Whether `other` has an unstable cell that this state has seen, with another result. The cell
    /// of a node that was no member wins only where the later write has lost its tag.
    pub(crate) fn is_contradicted_by(&self, other: &Overlay<Bitmap>) -> bool {
        other.unstable.iter().any(|(position, cell)| {
            self.seen.includes(cell.tag)
                && self.unstable.get(*position).is_none()
                && cell.value.is_some_and(|bit| self.visible().get(*position) == Some(!bit))
        })
    }
}

/// Compares the replicated state, and ignores which changes have been sent.
impl<C: OverlayCells> PartialEq for Overlay<C> {
    fn eq(&self, other: &Self) -> bool {
        self.seen == other.seen
            && self.stable == other.stable
            && self.reset_vector == other.reset_vector
            && self.stable_reset == other.stable_reset
            && self.unstable == other.unstable
            && (self.stable.is_empty() || self.visible() == other.visible())
    }
}

impl<C: OverlayCells> Eq for Overlay<C> {}

/// The finalizer of splitmix64, by which cells are hashed.
#[inline(always)]
fn mix(cell: u64) -> u64 {
    let mut hash = cell.wrapping_add(0x9e37_79b9_7f4a_7c15);
    hash = (hash ^ hash >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    hash = (hash ^ hash >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
    hash ^ hash >> 31
}
