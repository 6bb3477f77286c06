//! The bookkeeping for every change of a collection: its digest, index, expiry queue and next
//! delta.

use super::location::MemberLocation;
use super::member::Member;
use super::tracking::DeltaTracking;
use super::{Collection, Index, Structured, Tombstone, Value};
use crate::Tombstones;
use headcount_base::hash::hash_name;
use headcount_base::{Replica, Stamp};

impl<V: Value> Collection<V> {
    /// Starts to track changes for peers and the log, unless tombstones are dropped.
    pub(super) fn track(&mut self, tombstones: Tombstones) {
        if tombstones == Tombstones::Drop || self.tracking.is_some() {
            return;
        }
        let mut tracking = Box::<DeltaTracking>::default();
        if !self.is_blank() {
            tracking.note_all();
        }
        self.live().for_each(|(name, member)| tracking.add_member(&name, &member));
        tracking.merge_seen(&self.reset_vector);
        self.tracking = Some(tracking);
    }

    /// Sets the stamp at which the key became this type, for a collection that was built from
    /// existing data.
    pub(crate) fn set_created(&mut self, created: Stamp) {
        self.created = created;
    }

    /// Records the scores of other replicas before this node changes their member.
    pub(super) fn note_replaced(&mut self, member: &Member<V>, me: Replica) {
        member.value.for_each_base(&mut |tag| {
            if let Some(tracking) = self.tracking.as_mut().filter(|_| tag.replica != me) {
                tracking.resets.replaced.insert(tag.stamp);
            }
        });
    }

    pub(super) fn has_reset_parts(&self) -> bool {
        self.tracking.as_ref().is_some_and(|tracking| tracking.has_reset_parts())
    }

    /// Records that this node changed a member, for the next delta.
    pub(super) fn note_change(&mut self, name: &[u8]) {
        let known = self.len() + self.tombstones.len();
        if let Some(tracking) = &mut self.tracking {
            tracking.note(name, known);
        }
    }

    /// Records that this node removed a member, for the next delta.
    pub(super) fn note_removed(&mut self, name: &[u8]) {
        self.tracking.iter_mut().for_each(|tracking| tracking.resets.has_removals = true);
        self.note_change(name);
    }

    /// Stores a live member, and adds it to the digest, the index and the expiry queue. `before` is
    /// the deadline for which the member is already queued.
    pub(super) fn put_live(
        &mut self,
        location: MemberLocation,
        name: &[u8],
        member: Member<V>,
        before: Option<u64>,
    ) {
        self.index.add_member(name, &member.value);
        self.put_indexed(location, name, member, before);
    }

    /// Like [`Collection::put_live`], for a member that is in the index already.
    pub(super) fn put_indexed(
        &mut self,
        location: MemberLocation,
        name: &[u8],
        member: Member<V>,
        before: Option<u64>,
    ) {
        if let Some(tracking) = &mut self.tracking {
            tracking.add_member(name, &member);
        }
        let after = member.deadline_ms();
        if !V::LEAVES_TOMBSTONES
            && let Some(at_ms) = after
        {
            self.index.add_deadline(at_ms);
        }
        self.fill(location, name, member);
        // The member has to be queued again only if its deadline has become earlier.
        if let Some(at_ms) = after
            && before.is_none_or(|before| at_ms < before)
        {
            self.expiry_queue.note(at_ms, hash_name(name));
            self.tidy_expiry_queue();
        }
    }

    /// Removes a member from the digest and the index, before it is changed or removed.
    pub(super) fn remove_from_index(&mut self, name: &[u8], member: &Member<V>) {
        self.index.remove_member(name, &member.value);
        self.remove_from_sums(name, member);
    }

    /// Removes a member from the digest, and its deadline from the index, before it is changed or
    /// removed.
    pub(super) fn remove_from_sums(&mut self, name: &[u8], member: &Member<V>) {
        if let Some(tracking) = &mut self.tracking {
            tracking.remove_member(name, member);
        }
        if !V::LEAVES_TOMBSTONES
            && let Some(at_ms) = member.deadline_ms()
        {
            self.index.remove_deadline(at_ms);
        }
    }

    /// Removes and returns the live member at `location`.
    pub(super) fn take_member(
        &mut self,
        location: &MemberLocation,
        name: &[u8],
    ) -> Option<Member<V>> {
        let member = self.open(location, name)?;
        self.remove_from_index(name, &member);
        self.clear(location, name);
        self.tidy_after_removal();
        Some(member)
    }

    /// Keeps a removed member as a tombstone, unless tombstones are dropped.
    pub(super) fn add_tombstone(&mut self, name: &[u8], member: Member<V>, tombstones: Tombstones) {
        if let Tombstones::Keep(gc_cycle) = tombstones
            && !member.is_blank()
        {
            self.tombstones.insert(name, &Tombstone { member, gc_cycle });
        }
    }

    /// Drops removed members from the expiry queue once it has many of them.
    pub(super) fn tidy_after_removal(&mut self) {
        match self.members.is_empty() {
            true => self.expiry_queue.clear(),
            false => self.tidy_expiry_queue(),
        }
    }

    pub(super) fn tidy_expiry_queue(&mut self) {
        if self.expiry_queue.is_overgrown(self.members.len()) {
            self.rebuild_expiry_queue();
        }
    }

    pub(super) fn rebuild_expiry_queue(&mut self) {
        let living = self.members.iter();
        self.expiry_queue.rebuild(
            living.filter_map(|member| Some((member.deadline_ms()?, hash_name(member.name())))),
        );
    }
}
