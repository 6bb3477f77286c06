//! Deletes members by the *reset vector*, in a time that does not depend on their number. The
//! vector has one stamp for each writer, and covers that writer's dots up to the stamp. The members
//! that it does not cover move to a new table, and the deleting node sends a tombstone for each.
//!
//! In a set or list the vector replaces the tombstones. In a hash or sorted set it only abbreviates
//! them: each node deletes the members whose writes it covers, and keeps their tombstones. A member
//! with a concurrent write needs its tombstone from a node that has it.
//!
//! The vector does not say what was counted. So in a hash or sorted set, a node deletes only the
//! members whose writes the vector covers entirely, also if they arrive later. That equals a
//! concurrent DEL which has seen no more than the real one. A node that merges a concurrent write
//! into such a tombstone forwards the result. The deleting node does so at the latest, because by
//! R3 it gets all concurrent writes before it collects. Until then the writer still shows the
//! member's old value.

use super::deleted_table::DeletedTable;
use super::dots::Dot;
use super::layout::packed::MEMBERS_MAX;
use super::member::Member;
use super::tombstone_map::TakenBlocks;
use super::{Collection, Series, Structured, Value};
use crate::{GcCycle, ReplicaMap, Tombstones, Write};
use headcount_base::{Name, Stamp, Tag};

/// A collection with up to this many members is deleted member by member.
const ONE_BY_ONE_MAX: usize = 10_000;

impl<V: Value> Collection<V> {
    /// Prepares [`Collection::reset`] if that would take long.
    pub(super) fn reset_if_large(&mut self, write: &Write) {
        let is_allowed = !V::COUNTS || V::LEAVES_TOMBSTONES && write.stamps_deadlines;
        if self.members.len() > ONE_BY_ONE_MAX && is_allowed && !V::Series::EXISTS {
            self.reset_by_vector(write.tombstones);
        }
    }

    /// Deletes the live members whose dots are within the causal context, unless that leaves many.
    /// [`Collection::reset`] has to follow.
    pub fn reset_by_vector(&mut self, tombstones: Tombstones) {
        self.track(tombstones);
        let (Some(tracking), Tombstones::Keep(gc_cycle)) = (&self.tracking, tombstones) else {
            return;
        };
        let (mut vector, deadlines) = (tracking.seen.clone(), tracking.seen_deadlines());
        if self.members.may_have_covered(&deadlines) {
            vector.join(&deadlines);
        }
        vector.join(&self.reset_vector);
        if self.delete_table(&vector, gc_cycle) {
            self.reset_vector = vector;
            self.tracking.iter_mut().for_each(|tracking| tracking.resets.has_vector = V::COUNTS);
        }
    }

    /// Removes all dots that the reset vector covers.
    pub(super) fn apply_reset_vector(&mut self, gc_cycle: GcCycle) {
        let vector = self.reset_vector.clone();
        if self.series.drop_covered(&mut self.index, &vector) {
            self.tracking.iter_mut().for_each(|tracking| tracking.clear_digest());
        }
        if self.series.may_have_covered(&vector)
            || !self.members.is_empty() && self.members.may_have_covered(&vector)
        {
            if !V::Series::EXISTS && (!V::COUNTS || self.len() > MEMBERS_MAX) {
                self.delete_table(&vector, gc_cycle);
            }
            let is_touched = |it: &Member<V>| it.deletable_dots().any(|tag| vector.includes(tag));
            let touched = self.live().filter(|(_, member)| is_touched(member));
            for name in touched.map(|(name, _)| Name::from_slice(&name)).collect::<Vec<_>>() {
                self.edit_live(&name, gc_cycle, |_| {});
            }
        }
        if self.live().next().is_none() {
            // As after a local DEL, a new stream of the same name must not inherit the order of
            // arrival.
            self.index = V::Index::default();
        }
        for (name, mut tombstone) in self.tombstones.take_blocks(TakenBlocks::All) {
            match tombstone.member.apply_reset_vector(&vector) {
                true => self.add_member_or_tombstone(&name, tombstone.member, gc_cycle),
                false => self.tombstones.insert(&name, &tombstone),
            }
        }
    }

    /// Moves the members that `vector` does not cover to a new table, and deletes the old one.
    /// Returns false, and changes nothing, if they are the majority.
    fn delete_table(&mut self, vector: &ReplicaMap<Stamp>, gc_cycle: GcCycle) -> bool {
        if self.members.uncovered(vector).nth(self.len() / 2).is_some() {
            return false;
        }
        let mut table = std::mem::take(&mut self.members);
        let id = self.next_expiry_ms().is_none().then(|| vector.max_stamp());
        self.expiry_queue.clear();
        self.index = V::Index::default();
        self.tracking.iter_mut().for_each(|tracking| tracking.clear_sums());
        for survivor in table.uncovered(vector) {
            let member = survivor.member().into_owned();
            self.add_member_or_tombstone(survivor.name(), member, gc_cycle);
        }
        if V::COUNTS {
            self.members.iter().for_each(|survivor| table.remove_in_place(survivor.name()));
            self.tombstones.add_table(DeletedTable::new(table, gc_cycle, id));
        }
        true
    }

    /// Merges a member of a hash or sorted set that has a reset vector. The result is forwarded if
    /// `theirs` has a write that did not know of the deletion.
    #[cold]
    pub(super) fn merge_after_reset(&mut self, name: &[u8], theirs: &Member<V>, gc_cycle: GcCycle) {
        let mut theirs = theirs.clone();
        theirs.apply_reset_vector(&self.reset_vector);
        let is_deleted = |dot: &Dot| !dot.is_write() && self.reset_vector.includes(dot.tag());
        let before = theirs.latest().and_then(|_| self.find(name)).map(|it| it.into_owned());
        let before = before.filter(|it| it.dots().iter().any(is_deleted));
        self.merge_states(name, &theirs, gc_cycle);
        if let Some(before) = before
            && self.find(name).is_some_and(|after| *after != before && *after != theirs)
        {
            self.note_removed(name);
        }
    }

    /// Whether the next delta needs the reset vector. Nodes that all write to a hash would keep
    /// returning it to each other, so only its author sends it.
    pub(super) fn sends_reset_vector(&self) -> bool {
        !V::COUNTS || self.tracking.as_ref().is_none_or(|tracking| tracking.resets.has_vector)
    }
}

impl<V: Value> Member<V> {
    /// The dots on which a reset vector acts.
    pub(super) fn deletable_dots(&self) -> impl Iterator<Item = Tag> {
        self.dots().iter().filter(|dot| !V::COUNTS || dot.is_write()).map(Dot::tag)
    }

    pub(super) fn is_covered_by(&self, vector: &ReplicaMap<Stamp>) -> bool {
        self.deletable_dots().all(|tag| vector.includes(tag))
    }

    /// Removes what a reset vector covers, and returns whether there was anything.
    #[inline]
    pub(super) fn apply_reset_vector(&mut self, vector: &ReplicaMap<Stamp>) -> bool {
        if !V::COUNTS {
            let before = self.dots().len();
            self.drop_covered_dots(vector);
            return self.dots().len() < before;
        }
        let is_deleted =
            !vector.is_empty() && self.latest().is_some() && self.is_covered_by(vector);
        if is_deleted {
            self.delete();
        }
        is_deleted
    }
}
