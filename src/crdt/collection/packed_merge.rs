//! Merges a delta into a packed collection, in place.

use super::packed_conversion::creator_of;
use super::packed_deltas::is_changed;
use super::packed_upsert::Stored;
use super::tracking::DotRange;
use super::{CollectionDelta, Member, Packed, Structured, Value};
use crate::{GcCycle, ReplicaMap};
use headcount_base::{Name, Replica, Stamp};

impl<V: Value> Packed<V> {
    /// Merges a delta as [`Collection::merge`](super::Collection::merge) does, on a node
    /// that keeps tombstones, and sets `has_changed` if that changes a member. Returns `None` if
    /// the result needs the full form. Some members may have been merged by then, which does no
    /// harm: merging them again changes nothing.
    pub(crate) fn merge(
        &mut self,
        delta: &CollectionDelta<'_, V>,
        gc_cycle: GcCycle,
        has_changed: &mut bool,
    ) -> Option<()> {
        let takes_vector = delta.reset_vector.is_empty() || V::IS_MAP && !V::COUNTS;
        // The full form records the causal gaps of a stream, and the order of arrival.
        if V::RECORDS_GAPS || !takes_vector || delta.len() > V::PACKED_MAX {
            return None;
        }
        if self.has_no_header() {
            *self = Packed::new(delta.created, true);
        }
        let seen = |replica| self.known_index_of(replica).map_or(Stamp::NEVER, |at| self.seen(at));
        let has_gap = delta.dot_range.is_some_and(|range| seen(range.replica) < range.since);
        (!has_gap && self.is_tracked()).then_some(())?;
        self.merge_creation(delta, has_changed)?;
        let mut vector = if V::COUNTS { ReplicaMap::default() } else { self.reset_vector() };
        if !vector.covers(&delta.reset_vector) {
            vector.join(&delta.reset_vector);
            self.apply_reset_vector((&vector, gc_cycle), has_changed)?;
        }
        for (name, theirs) in &delta.members {
            *has_changed |= self.merge_member(name, theirs, (&vector, gc_cycle))?;
        }
        let context = delta.reset_vector.iter().chain(delta.seen.iter());
        for (replica, upto) in context.filter(|(by, _)| !by.is_for_deadlines()) {
            self.raise_seen(replica, *upto)?;
        }
        delta.dot_range.map_or(Some(()), |range| self.raise_seen(range.replica, range.upto))
    }

    /// Merges the creation stamp. Returns `None` if nodes have created the collection concurrently,
    /// and packing it again gives shorter records.
    #[inline]
    fn merge_creation(
        &mut self,
        delta: &CollectionDelta<'_, V>,
        has_changed: &mut bool,
    ) -> Option<()> {
        let (created, members) = (self.created(), || delta.members.iter().map(|(_, it)| it));
        if delta.created > created {
            let follows_deletion = self.has_resets()
                || delta.dot_range.is_some_and(|range| range.since > Stamp::NEVER)
                || !delta.reset_vector.is_empty()
                || members().any(Member::packs_resets);
            (V::IS_MAP && follows_deletion).then(|| self.put_created(delta.created))?;
            *has_changed = true;
        } else if !self.has_resets()
            && let Some(creator) = members().find_map(|it| creator_of(it, created))
        {
            (self.index_of(creator)? == 0).then_some(())?;
        }
        Some(())
    }

    /// Removes all dots that the raised reset vector of a set covers, and stores the vector.
    fn apply_reset_vector(
        &mut self,
        (vector, gc_cycle): (&ReplicaMap<Stamp>, GcCycle),
        has_changed: &mut bool,
    ) -> Option<()> {
        if self.is_covered_by(vector) {
            *has_changed |= !self.is_empty();
            self.clear();
        } else {
            let names = self.iter().chain(self.tombstones().map(|it| it.name()));
            for name in names.map(Name::from_slice).collect::<Vec<_>>() {
                *has_changed |= self.merge_member(&name, &Member::default(), (vector, gc_cycle))?;
            }
        }
        // This comes last, because the full form applies only a vector that is new to it.
        self.put_reset_vector(vector)
    }

    /// Merges a member, and returns whether the live members have changed. Returns `None`, and
    /// leaves the members as they are, if the result cannot be packed.
    fn merge_member(
        &mut self,
        name: &[u8],
        theirs: &Member<V>,
        (reset_vector, gc_cycle): (&ReplicaMap<Stamp>, GcCycle),
    ) -> Option<bool> {
        let (drained, has_deadlines) = (self.drained(), self.has_deadlines());
        let upserted = self.upsert(name, gc_cycle, |member, before| {
            let is_unsent =
                before == Stored::Removed { is_unsent: true } || is_changed(member, drained);
            // Packing the collection again frees the header's expiry time if no member needs it.
            let may_persist = has_deadlines
                && theirs.has_live_dot()
                && theirs.deadline_ms().is_none()
                && member.deadline_ms().is_some();
            // Only the full form can send a member that this node has not written.
            (!may_persist && !member.merge_and_check(theirs)).then_some(())?;
            member.drop_covered_dots(reset_vector);
            if member.is_live() {
                // Only a later live dot of this node tells that a record is unsent.
                return (is_changed(member, drained) == is_unsent).then_some(Stored::Live);
            }
            V::IS_MAP.then(|| match member.is_blank() {
                true => Stored::Nothing,
                false => Stored::Removed { is_unsent },
            })
        });
        upserted.ok().map(|position| position.is_some())
    }

    /// Merges a delta without a causal gap whose members `merge` can change in their records. It
    /// gets each one with the index of the sender. Returns `None`, as [`Packed::merge`] does, if it
    /// cannot.
    #[inline(always)]
    pub(super) fn merge_records(
        &mut self,
        delta: &CollectionDelta<'_, V>,
        has_changed: &mut bool,
        mut merge: impl FnMut(&mut Self, &[u8], &Member<V>, u16) -> Option<()>,
    ) -> Option<()> {
        let range = delta.only_range()?;
        let by = self.sender_of(range, delta.created)?;
        for (name, theirs) in &delta.members {
            merge(self, name, theirs, by as u16)?;
            *has_changed = true;
        }
        self.raise_seen_at(by, range.upto);
        Some(())
    }

    /// The index of the sender of a delta that has no causal gap, and no later creation stamp.
    #[inline(always)]
    pub(super) fn sender_of(&self, range: DotRange, created: Stamp) -> Option<usize> {
        let by = self.known_index_of(range.replica).filter(|by| *by != self.drained_by())?;
        (created <= self.created() && self.is_tracked() && self.seen(by) >= range.since)
            .then_some(by)
    }

    /// Adds the dots of a replica up to a stamp to the causal context. Returns `None` if the header
    /// has no room for the replica.
    pub(super) fn raise_seen(&mut self, replica: Replica, upto: Stamp) -> Option<()> {
        if upto > Stamp::NEVER {
            let index = self.index_of(replica)?;
            self.raise_seen_at(index, upto);
        }
        Some(())
    }

    /// As [`Packed::raise_seen`], for the replica with this index.
    pub(super) fn raise_seen_at(&mut self, index: usize, upto: Stamp) {
        let before = self.seen(index);
        self.put_seen(index, upto.max(before));
        // A stamp from before the base has made all stamps absolute.
        if before < self.base() && before > Stamp::NEVER && upto >= self.base() {
            self.resize_stamps(1);
        }
    }
}
