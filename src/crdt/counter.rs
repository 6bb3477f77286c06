//! Strings and counters: a base register, and each replica's increments on top of it.
//!
//! DEL resets the base that its node has seen, and writes no new base. An empty base with a new tag
//! would win over a concurrent SET that the DEL has never seen.

mod live_parts;
mod overlays;
mod restored;
mod retired;
mod wire;

use super::canonical::hash_tag;
use super::{
    CounterCell, FloatCell, LocalContribution, LocalFloat, Overlays, Register, ReplicaMap,
};
use headcount_base::decimal::Decimal;
use headcount_base::{Replica, Stamp, Tag};
use xxhash_rust::xxh3::Xxh3Default;

/// A string or counter: a last-writer-wins register as the *base*, a [`CounterCell`] and a
/// [`FloatCell`] for each replica, and [`Overlays`] of bits or HyperLogLog registers.
///
/// The value is the base plus the sum of all cells, with the overlays on top. SET writes the base
/// and resets every cell that it has observed. DEL resets the base as well.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counter {
    /// The stamp at which the key last became a string. If several types are live, it decides which
    /// one is visible.
    created: Stamp,
    base: Register,
    cells: ReplicaMap<CounterCell>,
    floats: ReplicaMap<FloatCell>,
    /// The bits and registers over the string. Few keys have any.
    overlays: Option<Box<Overlays>>,
}

impl Counter {
    /// Creates a counter without a base and with the cell of one replica.
    pub fn counted(replica: Replica, cell: CounterCell) -> Counter {
        Counter::merged(cell.opened(), [(replica, cell)].into_iter())
    }

    /// Creates a counter without a base and with the cells of several replicas.
    pub fn merged(created: Stamp, cells: impl Iterator<Item = (Replica, CounterCell)>) -> Counter {
        let mut counter = Counter::summed(created, None, cells.size_hint().0);
        cells.for_each(|(replica, cell)| counter.put_cell(replica, cell));
        counter
    }

    /// Creates the counter that replaces an unchanged string with this stamp in a delta.
    pub fn omitted(created: Stamp) -> Counter {
        Counter { created, ..Counter::default() }
    }

    /// Leaves out the string, if the counter has nothing else.
    pub(super) fn omit_string(&mut self) {
        let has_cells = !self.cells.is_empty() || self.has_floats() || self.overlays.is_some();
        if self.base.is_live() && !has_cells {
            *self = Counter::omitted(self.created);
        }
    }

    /// Creates a counter with an optional base, and room for this many cells.
    pub(super) fn summed(created: Stamp, base: Option<(Tag, &[u8])>, cells: usize) -> Counter {
        let base = base.map(|(tag, string)| Register::written(tag, Some(string.into())));
        let mut counter = Counter { created, base: base.unwrap_or_default(), ..Counter::default() };
        counter.cells.reserve(cells);
        counter
    }

    /// Creates a counter whose only state is a base that was written with `tag` and then reset.
    pub(super) fn with_reset_base(tag: Tag) -> Counter {
        let base = Register::written(tag, None);
        Counter { created: tag.stamp, base, ..Counter::default() }
    }

    /// Creates a counter whose only state is a tombstone that removes nothing: that of a base which
    /// was written before all others. It has no stamp of creation, which would outlast it.
    pub(super) fn with_empty_tombstone() -> Counter {
        let base = Register::written(Tag { stamp: Stamp(1), ..Tag::NEVER }, None);
        Counter { base, ..Counter::default() }
    }

    /// The stamp at which the key last became a string.
    pub fn created(&self) -> Stamp {
        self.created
    }

    pub fn base(&self) -> &Register {
        &self.base
    }

    pub fn cell(&self, replica: Replica) -> Option<&CounterCell> {
        self.cells.get(replica)
    }

    /// The integer cells of all replicas.
    pub fn cells(&self) -> impl ExactSizeIterator<Item = (Replica, &CounterCell)> {
        self.cells.iter()
    }

    pub(crate) fn float(&self, replica: Replica) -> Option<&FloatCell> {
        self.floats.get(replica)
    }

    /// The float cells of all replicas.
    pub fn floats(&self) -> impl ExactSizeIterator<Item = (Replica, &FloatCell)> {
        self.floats.iter()
    }

    /// Whether the counter has float cells, including reset ones that are not collected yet.
    pub fn has_floats(&self) -> bool {
        !self.floats.is_empty()
    }

    /// Whether the counter has a visible value.
    pub fn has_value(&self) -> bool {
        self.base.is_live() || self.is_counted() || self.is_overlaid()
    }

    /// Adds `by` to the integer cell of the replica of `tag`.
    pub fn add(&mut self, tag: Tag, by: i128) {
        self.note_creation(tag.stamp);
        let cell = self.cells.get_or_insert_with(tag.replica, || CounterCell::new(tag.stamp));
        if cell.is_reset() {
            *cell = CounterCell::new(tag.stamp);
        }
        cell.add(by);
    }

    /// Adds increments that the store has accumulated outside of the counter to the live cell of a
    /// replica.
    pub(crate) fn count(&mut self, replica: Replica, added: i128, subtracted: i128) {
        if let Some(cell) = self.cells.get_mut(replica) {
            cell.add(added);
            cell.add(-subtracted);
        }
    }

    pub fn put_cell(&mut self, replica: Replica, cell: CounterCell) {
        let opened = cell.opened();
        *self.cells.get_or_insert_with(replica, || CounterCell::new(opened)) = cell;
    }

    /// Adds `by` to the float cell of the replica of `tag`.
    pub fn add_decimal(&mut self, tag: Tag, by: &Decimal) {
        self.note_creation(tag.stamp);
        let cell = self.floats.get_or_insert_with(tag.replica, || FloatCell::new(tag.stamp));
        if cell.is_reset() {
            *cell = FloatCell::new(tag.stamp);
        }
        cell.add(by);
    }

    /// Writes a new base and resets all increments that this node has seen (SET).
    pub fn write(&mut self, tag: Tag, value: &[u8]) {
        self.created = self.created.max(tag.stamp);
        self.reset_cells();
        self.base.write(tag, value.into());
    }

    /// Makes the base an update of the string with this origin (see [`Register`]).
    pub fn set_origin(&mut self, origin: Tag) {
        self.base.set_origin(origin);
    }

    /// Changes the writer of the base from `from` to `to`. No other node may have received the base
    /// yet.
    pub(super) fn attribute_base(&mut self, from: Replica, to: Replica) {
        if self.base.is_live() && self.base.tag().replica == from {
            self.base.attribute_to(to);
        }
    }

    /// Resets the base and all increments that this node has seen (DEL).
    /// [`Counter::reset_with_overlays`] resets the overlays too.
    pub fn reset(&mut self) {
        self.base.reset();
        self.reset_cells();
    }

    /// Runs DEL with the planted defect `DelWritesBase`, which writes the base instead of resetting
    /// it.
    pub(super) fn write_nothing(&mut self, tag: Tag) {
        self.base.write_nothing(tag);
    }

    /// Merges the base and the cells. [`Counter::merge_with_overlays`] merges the overlays too.
    pub fn merge(&mut self, other: &Counter) {
        self.created = self.created.max(other.created);
        self.base.merge(&other.base);
        self.cells.merge_with(&other.cells, CounterCell::merge);
        self.floats.merge_with(&other.floats, FloatCell::merge);
        if self.is_folded() {
            self.reset_void_proposals();
        }
    }

    /// Whether a fold has written any cell.
    #[inline]
    fn is_folded(&self) -> bool {
        self.cells.has_folds() || self.floats.has_folds()
    }

    /// Drops a reset base and the cells that are entirely reset. The caller must know that the
    /// reset is causally stable. [`Counter::collect_with_overlays`] collects the overlays too.
    pub(crate) fn collect(&mut self) {
        self.cells.retain(|_, cell| !cell.is_reset());
        self.floats.retain(|_, cell| !cell.is_reset());
        self.base.collect();
    }

    /// Whether [`Counter::collect_with_overlays`] could drop anything, including the tags of
    /// unstable overlay cells.
    pub fn has_tombstones(&self) -> bool {
        self.has_reset() || self.has_unstable_cells()
    }

    fn has_reset(&self) -> bool {
        self.base.tombstone() != Register::default()
            || self.cells.iter().any(|(_, cell)| cell.is_reset())
            || self.floats.iter().any(|(_, cell)| cell.is_reset())
            || self.overlays.as_ref().is_some_and(|overlays| overlays.tombstones_hash() != 0)
    }

    /// A hash of the reset parts that [`Counter::collect`] could drop. It is 0 if there are none.
    pub(super) fn tombstones_hash(&self) -> u64 {
        if !self.has_reset() {
            return 0;
        }
        let mut hasher = Xxh3Default::new();
        let mut note = |tag: Tag, sum: u128| {
            hash_tag(&mut hasher, tag);
            hasher.update(&sum.to_le_bytes());
        };
        note(self.base.tombstone().tag(), 0);
        for (replica, cell) in self.cells.iter().filter(|(_, cell)| cell.is_reset()) {
            note(Tag::new(cell.opened(), replica), cell.added().wrapping_add(cell.subtracted()));
        }
        for (replica, cell) in self.floats.iter().filter(|(_, cell)| cell.is_reset()) {
            note(Tag::new(cell.opened(), replica), u128::from(cell.sums()[0].0));
        }
        let overlays = self.overlays.as_ref().map_or(0, |overlays| overlays.tombstones_hash());
        note(Tag::NEVER, u128::from(overlays));
        hasher.digest().max(1)
    }

    /// Returns only the reset parts of the counter.
    pub(crate) fn only_tombstones(&self) -> Counter {
        let overlays = self.overlays.as_ref().map(|overlays| overlays.only_tombstones());
        let overlays = overlays.filter(|part| !part.is_blank()).map(Box::new);
        let mut part = Counter { base: self.base.tombstone(), overlays, ..Counter::default() };
        // A cell that was opened by an increment of 0 resets nothing, but it replaces the replica's
        // earlier cell.
        for (replica, cell) in self.cells.iter() {
            if cell.has_reset() || cell.is_reset() {
                part.put_cell(replica, cell.tombstone());
            }
        }
        for (replica, cell) in self.floats.iter() {
            if cell.has_reset() || cell.is_reset() {
                part.put_float(replica, cell.tombstone());
            }
        }
        if part != Counter::default() {
            part.created = self.created;
        }
        part
    }

    /// The increments of the replica `me` alone.
    pub fn own(&self, me: Replica) -> LocalContribution {
        let float = self.floats.get(me).map(|cell| {
            let [(seq, sum), _] = cell.sums();
            Box::new(LocalFloat { opened: cell.opened(), seq, sum: sum.clone() })
        });
        let own = self.cells.get(me).map(CounterCell::contribution).unwrap_or_default();
        LocalContribution { float, ..own }
    }

    /// The part of the counter that the replicas of `node` have written or incremented, without
    /// overlays.
    pub(crate) fn written_by(&self, node: u32) -> Counter {
        self.writes_of(|replica| replica.node == node)
    }

    /// As [`Counter::written_by`], for the replicas that `is_kept` accepts.
    pub(crate) fn writes_of(&self, is_kept: impl Fn(Replica) -> bool) -> Counter {
        let mut part = Counter::default();
        if is_kept(self.base.tag().replica) {
            part.base = self.base.clone();
        }
        (part.cells, part.floats) = (self.cells.clone(), self.floats.clone());
        part.cells.retain(|replica, _| is_kept(replica));
        part.floats.retain(|replica, _| is_kept(replica));
        part.created = part.max_stamp();
        part
    }

    /// Whether a node other than `node` has written or incremented the visible value.
    pub fn has_other_writers(&self, node: u32) -> bool {
        let is_other = |replica: Replica| replica.node != node;
        self.base.get().is_some_and(|(tag, _)| is_other(tag.replica))
            || self.cells.iter().any(|(replica, cell)| is_other(replica) && !cell.is_reset())
            || self.floats.iter().any(|(replica, cell)| is_other(replica) && !cell.is_reset())
    }

    /// Whether the counter has increments of the replica `me` that `known` lacks.
    pub(crate) fn exceeds(&self, me: Replica, known: Option<&Counter>) -> bool {
        let cell = self.cells.get(me);
        let float = self.floats.get(me);
        cell.is_some_and(|cell| cell.exceeds(known.and_then(|known| known.cells.get(me))))
            || float.is_some_and(|cell| cell.exceeds(known.and_then(|known| known.floats.get(me))))
    }

    pub fn max_stamp(&self) -> Stamp {
        let cells = self.cells.iter().map(|(_, cell)| cell.opened());
        let floats = self.floats.iter().map(|(_, cell)| cell.opened());
        let overlays = self.overlays.iter().map(|overlays| overlays.max_stamp());
        let own = [self.base.tag().stamp, self.created];
        cells.chain(floats).chain(overlays).chain(own).max().unwrap_or_default()
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        let wide: usize = self.cells.iter().map(|(_, cell)| cell.heap_bytes()).sum();
        let base = self.base.get().map_or(0, |(_, value)| value.len());
        let overlays = self.overlays.as_ref().map_or(0, |overlays| overlays.heap_bytes());
        base + wide + self.cells.heap_bytes() + self.floats.heap_bytes() + overlays
    }

    pub(super) fn put_float(&mut self, replica: Replica, cell: FloatCell) {
        let opened = cell.opened();
        *self.floats.get_or_insert_with(replica, || FloatCell::new(opened)) = cell;
    }

    /// Removes and returns the float cell of a replica, unless some of it is reset.
    pub fn take_float(&mut self, replica: Replica) -> Option<LocalFloat> {
        let cell = self.floats.get(replica).filter(|cell| !cell.has_reset())?;
        let [(seq, sum), _] = cell.sums();
        let float = LocalFloat { opened: cell.opened(), seq, sum: sum.clone() };
        self.floats.retain(|other, _| other != replica);
        Some(float)
    }

    /// Puts back the float cell that [`Counter::take_float`] has returned.
    pub fn put_float_of(&mut self, replica: Replica, float: LocalFloat) {
        let sums = [(float.seq, float.sum), (0, Decimal::default())];
        self.put_float(replica, FloatCell::of(float.opened, sums));
    }

    pub(super) fn note_creation(&mut self, stamp: Stamp) {
        if !self.has_value() {
            self.created = self.created.max(stamp);
        }
    }

    fn reset_cells(&mut self) {
        self.cells.values_mut().for_each(CounterCell::reset);
        self.floats.values_mut().for_each(FloatCell::reset);
    }
}
