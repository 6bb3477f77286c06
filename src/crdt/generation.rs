//! One generation of a key: what was written to it between two expiries.

use super::{
    Collection, Collections, Counter, DeadlineRegister, Due, GcCycle, Kind, Set, Tombstones, Value,
    Write,
};
use headcount_base::{Stamp, Tag};

/// A generation of a key: a deadline, and a state for each type.
///
/// The deadline applies to everything in the generation, including increments from nodes that had
/// not received the deadline. Whatever is written after the deadline belongs to another
/// generation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Generation {
    pub(super) id: Tag,
    pub(super) deadline: DeadlineRegister,
    pub(super) counter: Counter,
    pub(super) collections: Collections,
}

impl Generation {
    pub(crate) fn new(id: Tag) -> Generation {
        let (deadline, counter) = (DeadlineRegister::default(), Counter::default());
        Generation { id, deadline, counter, collections: Collections::default() }
    }

    /// The tag of the deadline at which the previous generation expired, or `Tag::NEVER` for the
    /// first.
    pub fn id(&self) -> Tag {
        self.id
    }

    pub fn deadline(&self) -> &DeadlineRegister {
        &self.deadline
    }

    pub fn counter(&self) -> &Counter {
        &self.counter
    }

    pub fn collections(&self) -> &Collections {
        &self.collections
    }

    pub fn set(&self) -> Option<&Set> {
        self.members()
    }

    /// The collection whose values are of type `V`, if there is one.
    pub fn members<V: Value>(&self) -> Option<&Collection<V>> {
        self.collections.get()
    }

    pub fn is_past(&self, now_ms: u64) -> bool {
        self.deadline.is_past(now_ms)
    }

    /// Whether the generation is part of a delta and contains no update.
    pub fn reports_nothing(&self) -> bool {
        self.deadline == DeadlineRegister::default()
            && self.counter == Counter::default()
            && self.collections.each().all(|(_, members)| members.reports_nothing())
    }

    pub(super) fn has_only_deadline(&self) -> bool {
        self.counter == Counter::default() && self.collections == Collections::default()
    }

    /// The stamp of the string that this generation of a delta leaves out
    /// ([`Key::omit_strings`](crate::Key::omit_strings)).
    pub fn omitted_string(&self) -> Option<Stamp> {
        let created = self.counter.created();
        let is_omitted = created != Stamp::NEVER
            && self.counter == Counter::omitted(created)
            && self.collections == Collections::default();
        is_omitted.then_some(created)
    }

    /// The live types, each with the stamp at which the key last became that type.
    pub(super) fn live_types(&self) -> impl Iterator<Item = (Stamp, Kind)> {
        let string = self.counter.has_value().then(|| (self.counter.created(), Kind::String));
        let live_types = self.collections.each().filter(|(_, members)| !members.is_empty());
        string.into_iter().chain(live_types.map(|(kind, members)| (members.created(), kind)))
    }

    /// Resets everything that this node has seen, in every type.
    pub(super) fn reset(&mut self, tombstones: Tombstones) {
        self.counter.reset_with_overlays(tombstones);
        self.collections.each_mut().for_each(|members| members.reset(tombstones));
    }

    /// Like [`Generation::reset`], in a short time even if there are many members.
    pub(super) fn delete(&mut self, write: &Write) {
        self.collections.each_mut().for_each(|members| members.reset_if_large(write));
        self.reset(write.tombstones);
    }

    /// Merges the state of another replica. Returns false if it is a delta with a causal gap.
    pub(super) fn merge(&mut self, other: &Generation, tombstones: Tombstones) -> bool {
        self.deadline.merge(&other.deadline);
        self.counter.merge_with_overlays(&other.counter, tombstones);
        self.collections.merge(&other.collections, tombstones)
    }

    /// Whether a DEL would change anything. Expired members count, because they may be renewed.
    pub fn is_deletable(&self) -> bool {
        self.has_value()
            || self.collections.each().any(|(_, members)| members.has_live_tombstones())
    }

    pub(super) fn has_value(&self) -> bool {
        self.counter.has_value() || self.collections.each().any(|(_, members)| !members.is_empty())
    }

    /// Whether [`Generation::collect`] could drop anything, or the whole generation is empty and
    /// can be dropped.
    pub(super) fn has_tombstones(&self, now_ms: u64) -> bool {
        self.counter.has_tombstones()
            || self
                .collections
                .each()
                .any(|(_, members)| members.has_tombstones() || members.is_blank())
            || !(self.has_value() || self.expires_later(now_ms))
    }

    /// Whether the generation has a deadline in the future.
    pub(super) fn expires_later(&self, now_ms: u64) -> bool {
        self.deadline.at_ms().is_some_and(|at_ms| at_ms > now_ms)
    }

    /// A hash that changes whenever more is reset. It is 0 if the generation is live and nothing
    /// is reset. Tombstones of members are left out.
    pub(super) fn tombstones_hash(&self) -> u64 {
        let marks = self
            .collections
            .each()
            .map(|(kind, members)| members.tombstones_hash().rotate_left(kind as u32));
        let mark = marks.fold(self.counter.tombstones_hash(), |all, mark| all ^ mark);
        if self.has_value() { mark } else { mark | 1 }
    }

    /// Drops the tombstones of members and makes overlay cells stable, as far as they are due.
    /// If the `whole` key is causally stable, also drops everything that is reset, and returns
    /// false if nothing is left.
    pub(super) fn collect(&mut self, due: Due, whole: bool) -> bool {
        self.collections.each_mut().for_each(|members| members.collect(due, whole));
        self.counter.collect_with_overlays(due, whole);
        !whole || self.has_anything()
    }

    /// Drops everything that is reset or removed, but leaves overlay cells unstable. Returns false
    /// if nothing is left.
    pub(super) fn drop_tombstones(&mut self) -> bool {
        let upto = GcCycle(u32::MAX);
        self.collections.each_mut().for_each(|members| members.collect(upto.into(), true));
        self.counter.drop_tombstones();
        self.has_anything()
    }

    fn has_anything(&mut self) -> bool {
        self.collections.drop_blank();
        self.counter.has_value() || self.collections != Collections::default()
    }

    pub(super) fn max_stamp(&self) -> Stamp {
        let members = self.collections.each().map(|(_, members)| members.max_stamp()).max();
        let own = self.id.stamp.max(self.deadline.tag().stamp);
        own.max(self.counter.max_stamp()).max(members.unwrap_or_default())
    }
}
