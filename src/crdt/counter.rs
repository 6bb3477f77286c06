//! Strings and counters: a base register, and what each replica has counted on top of it.

mod overlays;
mod undelivered;
mod wire;

use super::{FloatSlot, LocalContribution, LocalFloat, Overlays, Register, ReplicaMap, Slot};
use headcount_base::decimal::Decimal;
use headcount_base::{Replica, Stamp, Tag};
use xxhash_rust::xxh3::Xxh3Default;

/// A last-writer-wins register as the base, per replica a [`Slot`] of integers and a [`FloatSlot`],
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
    slots: ReplicaMap<Slot>,
    floats: ReplicaMap<FloatSlot>,
    /// Bits and registers over the text; few keys have any.
    overlays: Option<Box<Overlays>>,
}

impl Counter {
    /// A counter without a base, on which one replica has counted.
    pub fn counted(replica: Replica, slot: Slot) -> Counter {
        let mut counter = Counter { created: slot.opened(), ..Counter::default() };
        counter.slots.get_or_insert_with(replica, || slot);
        counter
    }

    /// A counter without a base, on which several replicas have counted.
    pub fn merged(created: Stamp, slots: impl Iterator<Item = (Replica, Slot)>) -> Counter {
        let mut counter = Counter { created, ..Counter::default() };
        slots.for_each(|(replica, slot)| counter.put_slot(replica, slot));
        counter
    }

    /// A counter with a base, if any, and no slots yet.
    pub(super) fn summed(created: Stamp, base: Option<(Tag, &[u8])>) -> Counter {
        let base = base.map(|(tag, text)| Register::written(tag, Some(text.into())));
        Counter { created, base: base.unwrap_or_default(), ..Counter::default() }
    }

    /// A counter that holds only a forgotten base, which was written when the counter was created.
    pub(super) fn forgotten(tag: Tag) -> Counter {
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

    pub fn slot(&self, replica: Replica) -> Option<&Slot> {
        self.slots.get(replica)
    }

    /// The integer slots of all replicas.
    pub fn slots(&self) -> impl ExactSizeIterator<Item = (Replica, &Slot)> {
        self.slots.iter()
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
            || self.slots.iter().any(|(_, slot)| !slot.is_forgotten())
            || self.floats.iter().any(|(_, slot)| !slot.is_forgotten())
            || self.is_overlaid()
    }

    /// Counts `by` for the replica of `tag`.
    pub fn add(&mut self, tag: Tag, by: i128) {
        self.note_creation(tag.stamp);
        let slot = self.slots.get_or_insert_with(tag.replica, || Slot::new(tag.stamp));
        if slot.is_forgotten() {
            *slot = Slot::new(tag.stamp);
        }
        slot.add(by);
    }

    /// Adds to the live slot of a replica what the store has counted for it beside the key.
    pub fn count(&mut self, replica: Replica, added: i128, subtracted: i128) {
        if let Some(slot) = self.slots.get_mut(replica) {
            slot.add(added);
            slot.add(-subtracted);
        }
    }

    pub fn put_slot(&mut self, replica: Replica, slot: Slot) {
        let opened = slot.opened();
        *self.slots.get_or_insert_with(replica, || Slot::new(opened)) = slot;
    }

    /// Counts a decimal for the replica of `tag`.
    pub fn add_decimal(&mut self, tag: Tag, by: &Decimal) {
        self.note_creation(tag.stamp);
        let slot = self.floats.get_or_insert_with(tag.replica, || FloatSlot::new(tag.stamp));
        if slot.is_forgotten() {
            *slot = FloatSlot::new(tag.stamp);
        }
        slot.add(by);
    }

    /// Writes a new base and forgets all counts that this node has seen (SET).
    pub fn write(&mut self, tag: Tag, value: &[u8]) {
        self.created = self.created.max(tag.stamp);
        self.forget_slots();
        self.base.write(tag, value.into());
    }

    /// Attributes the text of `from` to another writer, if no other node has it yet.
    pub(super) fn attribute_text(&mut self, from: Replica, to: Replica) {
        if self.base.is_live() && self.base.tag().replica == from {
            self.base.attribute_to(to);
        }
    }

    /// Forgets everything that this node has seen (DEL) except overlays, which
    /// [`Counter::forget_with_cells`] includes.
    pub fn forget(&mut self) {
        self.base.forget();
        self.forget_slots();
    }

    /// DEL with the planted defect `DelWritesBase`: writes the base instead of forgetting it.
    #[cfg(debug_assertions)]
    pub(super) fn write_nothing(&mut self, tag: Tag) {
        self.base.write_nothing(tag);
    }

    /// Merges everything except overlays, which [`Counter::merge_with_cells`] includes.
    pub fn merge(&mut self, other: &Counter) {
        self.created = self.created.max(other.created);
        self.base.merge(&other.base);
        self.slots.merge_with(&other.slots, Slot::merge);
        self.floats.merge_with(&other.floats, FloatSlot::merge);
    }

    /// Drops what is entirely forgotten except overlays, which [`Counter::collect_with_cells`]
    /// includes. Sound only once nothing can bring it back.
    pub fn collect(&mut self) {
        self.slots.retain(|_, slot| !slot.is_forgotten());
        self.floats.retain(|_, slot| !slot.is_forgotten());
        self.base.collect();
    }

    /// Whether [`Counter::collect_with_cells`] could drop anything, including the tags of fresh
    /// cells.
    pub fn has_tombstones(&self) -> bool {
        self.has_forgotten() || self.has_fresh_cells()
    }

    fn has_forgotten(&self) -> bool {
        self.base.tombstone() != Register::default()
            || self.slots.iter().any(|(_, slot)| slot.is_forgotten())
            || self.floats.iter().any(|(_, slot)| slot.is_forgotten())
            || self.overlays.as_ref().is_some_and(|overlays| overlays.tombstones_hash() != 0)
    }

    /// A hash that changes whenever more of what [`Counter::collect`] could drop is forgotten; 0 if
    /// nothing is.
    pub(super) fn tombstones_hash(&self) -> u64 {
        if !self.has_forgotten() {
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
        for (replica, slot) in self.slots.iter().filter(|(_, slot)| slot.is_forgotten()) {
            note(Tag::new(slot.opened(), replica), slot.added().wrapping_add(slot.subtracted()));
        }
        for (replica, slot) in self.floats.iter().filter(|(_, slot)| slot.is_forgotten()) {
            note(Tag::new(slot.opened(), replica), u128::from(slot.sums()[0].0));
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
        for (replica, slot) in self.slots.iter() {
            if slot.has_forgotten() || slot.is_forgotten() {
                part.put_slot(replica, slot.tombstone());
            }
        }
        for (replica, slot) in self.floats.iter() {
            if slot.has_forgotten() || slot.is_forgotten() {
                part.put_float(replica, slot.tombstone());
            }
        }
        if part != Counter::default() {
            part.created = self.created;
        }
        part
    }

    /// What the replica `me` alone has counted.
    pub fn own(&self, me: Replica) -> LocalContribution {
        let float = self.floats.get(me).map(|slot| {
            let [(seq, sum), _] = slot.sums();
            Box::new(LocalFloat { opened: slot.opened(), seq, sum: sum.clone() })
        });
        let own = LocalContribution { float, ..LocalContribution::default() };
        match self.slots.get(me) {
            Some(slot) => LocalContribution {
                opened: slot.opened(),
                added: slot.added(),
                subtracted: slot.subtracted(),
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
        for (replica, slot) in self.slots.iter().filter(|(replica, _)| replica.node == node) {
            part.put_slot(replica, slot.clone());
        }
        for (replica, slot) in self.floats.iter().filter(|(replica, _)| replica.node == node) {
            part.put_float(replica, slot.clone());
        }
        part.created = part.max_stamp();
        part
    }

    /// Whether the visible value has a part that another node than this one has written.
    pub fn has_other_writers(&self, node: u32) -> bool {
        let is_other = |replica: Replica| replica.node != node;
        self.base.get().is_some_and(|(tag, _)| is_other(tag.replica))
            || self.slots.iter().any(|(replica, slot)| is_other(replica) && !slot.is_forgotten())
            || self.floats.iter().any(|(replica, slot)| is_other(replica) && !slot.is_forgotten())
    }

    /// Whether the counter has counts of the replica `me` that `known` lacks.
    pub fn exceeds(&self, me: Replica, known: Option<&Counter>) -> bool {
        let slot = self.slots.get(me);
        let float = self.floats.get(me);
        slot.is_some_and(|slot| slot.exceeds(known.and_then(|known| known.slots.get(me))))
            || float.is_some_and(|slot| slot.exceeds(known.and_then(|known| known.floats.get(me))))
    }

    pub fn max_stamp(&self) -> Stamp {
        let slots = self.slots.iter().map(|(_, slot)| slot.opened());
        let floats = self.floats.iter().map(|(_, slot)| slot.opened());
        let overlays = self.overlays.iter().map(|overlays| overlays.max_stamp());
        let own = [self.base.tag().stamp, self.created];
        slots.chain(floats).chain(overlays).chain(own).max().unwrap_or_default()
    }

    pub fn heap_bytes(&self) -> usize {
        let wide: usize = self.slots.iter().map(|(_, slot)| slot.heap_bytes()).sum();
        let base = self.base.get().map_or(0, |(_, value)| value.len());
        let overlays = self.overlays.as_ref().map_or(0, |overlays| overlays.heap_bytes());
        base + wide + self.slots.heap_bytes() + self.floats.heap_bytes() + overlays
    }

    pub(super) fn put_float(&mut self, replica: Replica, slot: FloatSlot) {
        let opened = slot.opened();
        *self.floats.get_or_insert_with(replica, || FloatSlot::new(opened)) = slot;
    }

    /// Takes out the float slot of a replica, unless something of the slot is forgotten.
    pub fn take_float(&mut self, replica: Replica) -> Option<LocalFloat> {
        let slot = self.floats.get(replica).filter(|slot| !slot.has_forgotten())?;
        let [(seq, sum), _] = slot.sums();
        let float = LocalFloat { opened: slot.opened(), seq, sum: sum.clone() };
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

    fn forget_slots(&mut self) {
        self.slots.values_mut().for_each(Slot::forget);
        self.floats.values_mut().for_each(FloatSlot::forget);
    }
}
