//! Merges a delta into a packed collection, in place.

use super::super::member::Member;
use super::super::{CollectionDelta, Value};
use super::write::RECORD_CAPACITY;
use super::{BLOCK_BYTES_MAX, Packed, creator_of, is_changed, record};
use headcount_base::{Replica, Stamp};

impl<V: Value> Packed<V> {
    /// Merges a delta as [`Collection::merge`](super::super::Collection::merge) does, on a node
    /// that keeps tombstones, and sets `has_changed` if that changes a member. Returns `None` if
    /// the result needs the full form. Some members may have been merged by then, which does no
    /// harm: merging them again changes nothing.
    pub(crate) fn merge(
        &mut self,
        delta: &CollectionDelta<'_, V>,
        has_changed: &mut bool,
    ) -> Option<()> {
        // The full form records the causal gaps of a stream, and the order of arrival.
        if V::IS_STREAM || !delta.reset_vector.is_empty() || delta.len() > V::PACKED_MAX {
            return None;
        }
        if self.block.is_empty() {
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
        let mut header = self.header();
        if theirs.dots().iter().any(|dot| header.index_of(dot.replica).is_none()) {
            self.add_replicas_of(theirs)?;
            header = self.header();
        }
        let (span, known) = match self.locate(name) {
            Ok((span, record)) => (Ok(span), Some(record)),
            Err(at) if self.len() < V::PACKED_MAX => (Err(at), None),
            Err(_) => return None,
        };
        let mut member: Member<V> = known.map(|record| record.member(&header)).unwrap_or_default();
        // A later dot of this node would be taken for an unsent change.
        if is_changed(theirs, self.drained()) && !is_changed(&member, self.drained()) {
            return None;
        }
        // Packing the collection again frees the header's expiry time if no member needs it.
        if self.has_deadlines() && theirs.deadline_ms().is_none() && member.deadline_ms().is_some()
        {
            return None;
        }
        // Only the full form can send a member that this node has not written.
        if member.merge_and_check(theirs) {
            return None;
        }
        let baseline = known.and_then(|record| record.body().baseline());
        let mut merged = Vec::with_capacity(RECORD_CAPACITY);
        record::append(&mut merged, name, &member, baseline, &header)?;
        if span.as_ref().is_ok_and(|span| self.block[span.clone()] == *merged) {
            return Some(false);
        }
        if !member.is_live() || V::IS_SEQUENCE && self.block.len() + merged.len() > BLOCK_BYTES_MAX
        {
            return None;
        }
        self.put_record(span, &merged);
        self.note_deadline(member.deadline_ms());
        Some(true)
    }

    /// Adds the dots of a replica up to a stamp to the causal context. Returns `None` if the header
    /// has no room for the replica.
    pub(super) fn raise_seen(&mut self, replica: Replica, upto: Stamp) -> Option<()> {
        if upto > Stamp::NEVER {
            let index = self.index_of(replica)?;
            let before = self.seen(index);
            self.put_seen(index, upto.max(before));
            // A stamp from before the creation has made all stamps absolute.
            if before < self.created() && before > Stamp::NEVER && upto >= self.created() {
                self.resize_stamps(1);
            }
        }
        Some(())
    }
}
