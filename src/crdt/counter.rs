//! Strings and counters: a base register, and what each replica has counted on top of it.

mod overlays;
mod undelivered;
mod wire;

use super::{
    CounterCell, FloatSlot, LocalContribution, LocalFloat, Overlays, Register, ReplicaMap,
};
use headcount_base::decimal::Decimal;
use headcount_base::{Replica, Stamp, Tag};
use xxhash_rust::xxh3::Xxh3Default;

/// A last-writer-wins register as the base, per replica a [`CounterCell`] of integers and a [`FloatSlot`],
/// and [`Overlays`] of bits or HyperLogLog registers.
///
/// The value is the base plus the sum of all slots, with the overlays on top. SET writes the base
/// and forgets every slot that it saw; DEL forgets the base and every slot that it saw.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counter {
    /// Stamp at which the key last became a string. Decides which type is visible if several are
    /// live.
    created: Stamp,
    base: Register,
    cells: ReplicaMap<CounterCell>,
    floats: ReplicaMap<FloatSlot>,
    /// Bits and registers over the text; few keys have any.
    overlays: Option<Box<Overlays>>,
}

impl Counter {
    /// A counter without a base, on which one replica has counted.
    pub fn counted(replica: Replica, cell: CounterCell) -> Counter {
        let mut counter = Counter { created: cell.opened(), ..Counter::default() };
        counter.cells.get_or_insert_with(replica, || cell);
        counter
    }

    /// A counter without a base, on which several replicas have counted.
    pub fn merged(created: Stamp, cells: impl Iterator<Item = (Replica, CounterCell)>) -> Counter {
        let mut counter = Counter { created, ..Counter::default() };
        cells.for_each(|(replica, cell)| counter.put_slot(replica, cell));
        counter
    }

    /// A counter with a base, if any, and no slots yet.
    pub(super) fn summed(created: Stamp, base: Option<(Tag, &[u8])>) -> Counter {
        let base = base.map(|(tag, string)| Register::written(tag, Some(string.into())));
        Counter { created, base: base.unwrap_or_default(), ..Counter::default() }
    }

    /// A counter that holds only a forgotten base, which was written when the counter was created.
    pub(super) fn reset(tag: Tag) -> Counter {
        let base = Register::written(tag, None);
        Counter { created: tag.stamp, base, ..Counter::default() }
    }

    /// Stamp at which the key last became a string.
    pub fn created(&self) -> Stamp {
        self.created
    }

    pub fn base(&self) -> &Register {
        &self.base
    }

    pub fn cell(&self, replica: Replica) -> Option<&CounterCell> {
        self.cells.get(replica)
    }

    /// The integer slots of all replicas.
    pub fn cells(&self) -> impl ExactSizeIterator<Item = (Replica, &CounterCell)> {
        self.cells.iter()
    }

    pub fn float(&self, replica: Replica) -> Option<&FloatSlot> {
        self.floats.get(replica)
    }

    /// The float slots of all replicas.
    pub fn floats(&self) -> impl ExactSizeIterator<Item = (Replica, &FloatSlot)> {
        self.floats.iter()
    }

    /// Whether there are float slots, including forgotten ones that are not collected yet.
    pub fn has_floats(&self) -> bool {
        !self.floats.is_empty()
    }

    /// Whether the counter has a visible value.
    pub fn has_value(&self) -> bool {
        self.base.is_live()
            || self.cells.iter().any(|(_, cell)| !cell.is_reset())
            || self.floats.iter().any(|(_, cell)| !cell.is_reset())
            || self.is_overlaid()
    }

    /// Counts `by` for the replica of `tag`.
    pub fn add(&mut self, tag: Tag, by: i128) {
        self.note_creation(tag.stamp);
        let cell = self.cells.get_or_insert_with(tag.replica, || CounterCell::new(tag.stamp));
        if cell.is_reset() {
            *cell = CounterCell::new(tag.stamp);
        }
        cell.add(by);
    }

    /// Adds to the live slot of a replica what the store has counted for it beside the key.
    pub fn count(&mut self, replica: Replica, added: i128, subtracted: i128) {
        if let Some(cell) = self.cells.get_mut(replica) {
            cell.add(added);
            cell.add(-subtracted);
        }
    }

    pub fn put_slot(&mut self, replica: Replica, cell: CounterCell) {
        let opened = cell.opened();
        *self.cells.get_or_insert_with(replica, || CounterCell::new(opened)) = cell;
    }

    /// Counts a decimal for the replica of `tag`.
    pub fn add_decimal(&mut self, tag: Tag, by: &Decimal) {
        self.note_creation(tag.stamp);
        let cell = self.floats.get_or_insert_with(tag.replica, || FloatSlot::new(tag.stamp));
        if cell.is_reset() {
            *cell = FloatSlot::new(tag.stamp);
        }
        cell.add(by);
    }

    /// Writes a new base and forgets all counts that this node has seen (SET).
    pub fn write(&mut self, tag: Tag, value: &[u8]) {
        self.created = self.created.max(tag.stamp);
        self.reset_cells();
        self.base.write(tag, value.into());
    }

    /// Attributes the text of `from` to another writer, if no other node has it yet.
    pub(super) fn attribute_base(&mut self, from: Replica, to: Replica) {
        if self.base.is_live() && self.base.tag().replica == from {
            self.base.attribute_to(to);
        }
    }

    /// Forgets everything that this node has seen (DEL) except overlays, which
    /// [`Counter::reset_with_overlays`] includes.
    pub fn reset(&mut self) {
        self.base.reset();
        self.reset_cells();
    }

    /// DEL with the planted defect `DelWritesBase`: writes the base instead of forgetting it.
    #[cfg(debug_assertions)]
    pub(super) fn write_nothing(&mut self, tag: Tag) {
        self.base.write_nothing(tag);
    }

    /// Merges everything except overlays, which [`Counter::merge_with_overlays`] includes.
    pub fn merge(&mut self, other: &Counter) {
        self.created = self.created.max(other.created);
        self.base.merge(&other.base);
        self.cells.merge_with(&other.cells, CounterCell::merge);
        self.floats.merge_with(&other.floats, FloatSlot::merge);
    }

    /// Drops what is entirely forgotten except overlays, which [`Counter::collect_with_overlays`]
    /// includes. Sound only once nothing can bring it back.
    pub fn collect(&mut self) {
        self.cells.retain(|_, cell| !cell.is_reset());
        self.floats.retain(|_, cell| !cell.is_reset());
        self.base.collect();
    }

    /// Whether [`Counter::collect_with_overlays`] could drop anything, including the tags of fresh
    /// cells.
    pub fn has_tombstones(&self) -> bool {
        self.has_reset() || self.has_unstable_cells()
    }

    fn has_reset(&self) -> bool {
        self.base.tombstone() != Register::default()
            || self.cells.iter().any(|(_, cell)| cell.is_reset())
            || self.floats.iter().any(|(_, cell)| cell.is_reset())
            || self.overlays.as_ref().is_some_and(|overlays| overlays.tombstones_hash() != 0)
    }

    /// A hash that changes whenever more of what [`Counter::collect`] could drop is forgotten; 0 if
    /// nothing is.
    pub(super) fn tombstones_hash(&self) -> u64 {
        if !self.has_reset() {
            return 0;
        }
        let mut hasher = Xxh3Default::new();
        let mut note = |tag: Tag, sum: u128| {
            hasher.update(&tag.stamp.0.to_le_bytes());
            hasher.update(&tag.replica.node.to_le_bytes());
            hasher.update(&tag.replica.epoch.to_le_bytes());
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

    /// The forgotten parts only.
    pub fn only_tombstones(&self) -> Counter {
        let overlays = self.overlays.as_ref().map(|overlays| overlays.only_tombstones());
        let overlays = overlays.filter(|part| !part.is_blank()).map(Box::new);
        let mut part = Counter { base: self.base.tombstone(), overlays, ..Counter::default() };
        // A slot that an increment by 0 has opened forgets nothing, but replaces an earlier one.
        for (replica, cell) in self.cells.iter() {
            if cell.has_reset() || cell.is_reset() {
                part.put_slot(replica, cell.tombstone());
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

    /// What the replica `me` alone has counted.
    pub fn own(&self, me: Replica) -> LocalContribution {
        let float = self.floats.get(me).map(|cell| {
            let [(seq, sum), _] = cell.sums();
            Box::new(LocalFloat { opened: cell.opened(), seq, sum: sum.clone() })
        });
        let own = LocalContribution { float, ..LocalContribution::default() };
        match self.cells.get(me) {
            Some(cell) => LocalContribution {
                opened: cell.opened(),
                added: cell.added(),
                subtracted: cell.subtracted(),
                ..own
            },
            None => own,
        }
    }

    /// What the replicas of a node have written and counted, without overlays.
    pub fn written_by(&self, node: u32) -> Counter {
        let mut part = Counter::default();
        if self.base.tag().replica.node == node {
            part.base = self.base.clone();
        }
        for (replica, cell) in self.cells.iter().filter(|(replica, _)| replica.node == node) {
            part.put_slot(replica, cell.clone());
        }
        for (replica, cell) in self.floats.iter().filter(|(replica, _)| replica.node == node) {
            part.put_float(replica, cell.clone());
        }
        part.created = part.max_stamp();
        part
    }

    /// Whether the visible value has a part that another node than this one has written.
    pub fn has_other_writers(&self, node: u32) -> bool {
        let is_other = |replica: Replica| replica.node != node;
        self.base.get().is_some_and(|(tag, _)| is_other(tag.replica))
            || self.cells.iter().any(|(replica, cell)| is_other(replica) && !cell.is_reset())
            || self.floats.iter().any(|(replica, cell)| is_other(replica) && !cell.is_reset())
    }

    /// Whether the counter has counts of the replica `me` that `known` lacks.
    pub fn exceeds(&self, me: Replica, known: Option<&Counter>) -> bool {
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

    pub fn heap_bytes(&self) -> usize {
        let wide: usize = self.cells.iter().map(|(_, cell)| cell.heap_bytes()).sum();
        let base = self.base.get().map_or(0, |(_, value)| value.len());
        let overlays = self.overlays.as_ref().map_or(0, |overlays| overlays.heap_bytes());
        base + wide + self.cells.heap_bytes() + self.floats.heap_bytes() + overlays
    }

    pub(super) fn put_float(&mut self, replica: Replica, cell: FloatSlot) {
        let opened = cell.opened();
        *self.floats.get_or_insert_with(replica, || FloatSlot::new(opened)) = cell;
    }

    /// Takes out the float slot of a replica, unless something of the slot is forgotten.
    pub fn take_float(&mut self, replica: Replica) -> Option<LocalFloat> {
        let cell = self.floats.get(replica).filter(|cell| !cell.has_reset())?;
        let [(seq, sum), _] = cell.sums();
        let float = LocalFloat { opened: cell.opened(), seq, sum: sum.clone() };
        self.floats.retain(|other, _| other != replica);
        Some(float)
    }

    /// Puts back what [`Counter::take_float`] has taken out.
    pub fn put_float_of(&mut self, replica: Replica, float: LocalFloat) {
        let sums = [(float.seq, float.sum), (0, Decimal::default())];
        self.put_float(replica, FloatSlot::of(float.opened, sums));
    }

    pub(super) fn note_creation(&mut self, stamp: Stamp) {
        if !self.has_value() {
            self.created = self.created.max(stamp);
        }
    }

    fn reset_cells(&mut self) {
        self.cells.values_mut().for_each(CounterCell::reset);
        self.floats.values_mut().for_each(FloatSlot::reset);
    }
}
