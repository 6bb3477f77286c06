//! Merges a delta into a packed collection, in place.

use super::packed_conversion::creator_of;
use super::packed_deltas::is_changed;
use super::tracking::DotRange;
use super::{CollectionDelta, Member, Packed, Structured, Value};
use headcount_base::{Replica, Stamp};

impl<V: Value> Packed<V> {
    /// Merges a delta as [`Collection::merge`](super::Collection::merge) does, on a node
    /// that keeps tombstones, and sets `has_changed` if that changes a member. Returns `None` if
    /// the result needs the full form. Some members may have been merged by then, which does no
    /// harm: merging them again changes nothing.
    pub(crate) fn merge(
        &mut self,
        delta: &CollectionDelta<'_, V>,
        has_changed: &mut bool,
    ) -> Option<()> {
        // The full form records the causal gaps of a stream, and the order of arrival.
        if V::RECORDS_GAPS || !delta.reset_vector.is_empty() || delta.len() > V::PACKED_MAX {
            return None;
        }
        if self.has_no_header() {
            *self = Packed::new(delta.created, true);
        }
        let seen = |replica| self.known_index_of(replica).map_or(Stamp::NEVER, |at| self.seen(at));
        let has_gap = delta.dot_range.is_some_and(|range| seen(range.replica) < range.since);
        // The stamps in the records are relative to the creation stamp.
        if has_gap || !self.is_tracked() || delta.created > self.created() {
            return None;
        }
        let created = self.created();
        if let Some(creator) = delta.members.iter().find_map(|(_, it)| creator_of(it, created))
            && self.index_of(creator)? != 0
        {
            return None;
        }
        for (name, theirs) in &delta.members {
            *has_changed |= self.merge_member(name, theirs)?;
        }
        for (replica, upto) in delta.seen.iter().filter(|(by, _)| !by.is_for_deadlines()) {
            self.raise_seen(replica, *upto)?;
        }
        delta.dot_range.map_or(Some(()), |range| self.raise_seen(range.replica, range.upto))
    }

    /// Merges a member, and returns whether it has changed. Returns `None`, and leaves the members
    /// as they are, if the result cannot be packed.
    fn merge_member(&mut self, name: &[u8], theirs: &Member<V>) -> Option<bool> {
        let (drained, has_deadlines) = (self.drained(), self.has_deadlines());
        let upserted = self.upsert(name, |member, _| {
            // A later dot of this node would be taken for an unsent change.
            let is_ahead = is_changed(theirs, drained) && !is_changed(member, drained);
            // Packing the collection again frees the header's expiry time if no member needs it.
            let may_persist =
                has_deadlines && theirs.deadline_ms().is_none() && member.deadline_ms().is_some();
            // Only the full form can send a member that this node has not written.
            let stays = !is_ahead && !may_persist && !member.merge_and_check(theirs);
            (stays && member.is_live()).then_some(())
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
        // A stamp from before the creation has made all stamps absolute.
        if before < self.created() && before > Stamp::NEVER && upto >= self.created() {
            self.resize_stamps(1);
        }
    }
}
