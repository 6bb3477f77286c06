//! Merging the state or a delta of another replica into a collection.

use super::layout::table::LOADED_AT_ONCE;
use super::location::NameRef;
use super::member::Member;
use super::wire::CollectionHead;
use super::{Collection, Index, Structured, Value};
use crate::{GcCycle, Tombstones};
use std::borrow::Cow;

impl<V: Value> Collection<V> {
    /// Merges the state of another replica, or a delta. Returns false if the delta has a causal
    /// gap: an earlier delta was missed, and the whole collection must be pulled.
    pub fn merge(&mut self, other: &Collection<V>, tombstones: Tombstones) -> bool {
        self.merge_parts(&other.head(), || other.known(), &[], tombstones)
    }

    /// Merges a state that is given as its head and its members. Those that are also `listed` are
    /// prefetched.
    pub(super) fn merge_parts<'m, M>(
        &mut self,
        head: &CollectionHead<'_>,
        members: impl Fn() -> M,
        listed: &[(&[u8], Member<V>)],
        tombstones: Tombstones,
    ) -> bool
    where
        M: Iterator<Item = (NameRef<'m>, Cow<'m, Member<V>>)>,
    {
        self.track(tombstones);
        let gc_cycle = tombstones.gc_cycle();
        self.created = self.created.max(head.created);
        if let Some(theirs) = head.reset_vector.filter(|theirs| !self.reset_vector.covers(theirs)) {
            self.reset_vector.join(theirs);
            self.apply_raised_vector(gc_cycle);
        }
        self.begin_latest_dots(head.members);
        V::merge_members(self, |all| {
            let mut ahead = listed.chunks(LOADED_AT_ONCE);
            for (at, (name, theirs)) in members().enumerate() {
                if let Some(next) = (at % LOADED_AT_ONCE == 0).then(|| ahead.next()).flatten() {
                    all.members.load_members(next.iter().map(|(name, _)| *name));
                }
                all.merge_member(&name, &theirs, gc_cycle);
            }
        });
        self.tidy_expiry_queue();
        let is_contiguous = self.tracking.as_mut().is_none_or(|mine| mine.merge_context(head));
        if V::RECORDS_GAPS {
            self.note_gaps(head.dot_range, members().map(|(_, member)| member), gc_cycle);
        }
        is_contiguous
    }

    /// Discards the order in which merges have added the members.
    pub(crate) fn clear_arrival_order(&mut self) {
        self.index.clear_arrival_order();
    }

    pub(super) fn merge_member(&mut self, name: &[u8], theirs: &Member<V>, gc_cycle: GcCycle) {
        self.note_latest_dots(theirs);
        match V::COUNTS && !self.reset_vector.is_empty() {
            true => self.merge_after_reset(name, theirs, gc_cycle),
            false
                if const { size_of::<V>() == 0 } && self.merge_renewal(name, theirs).is_some() => {}
            false if self.merge_into_series(name, theirs) => {}
            false => self.merge_states(name, theirs, gc_cycle),
        }
    }

    #[inline]
    pub(super) fn merge_states(&mut self, name: &[u8], theirs: &Member<V>, gc_cycle: GcCycle) {
        let mut is_forwarded = false;
        self.upsert(name, (gc_cycle, false), |all, mine, _| {
            is_forwarded = mine.merge_and_check(theirs);
            mine.apply_reset_vector(&all.reset_vector);
        });
        if is_forwarded {
            self.note_change(name);
        }
    }

    /// Whether the next delta may have members that a merge has left to be forwarded.
    pub fn needs_forwarding(&self) -> bool {
        (!V::LEAVES_TOMBSTONES || V::COUNTS && !self.reset_vector.is_empty())
            && self.tracking.as_ref().is_some_and(|it| !it.unsent.is_empty())
    }

    /// Changes a member if it is live, and drops the dots that the reset vector covers.
    pub(super) fn edit_live(
        &mut self,
        name: &[u8],
        gc_cycle: GcCycle,
        edit: impl FnOnce(&mut Member<V>),
    ) {
        if self.contains(name) {
            self.upsert(name, (gc_cycle, false), |all, member, _| {
                edit(member);
                member.apply_reset_vector(&all.reset_vector);
            });
        }
    }
}
