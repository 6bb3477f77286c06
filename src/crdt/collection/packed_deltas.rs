//! The deltas and the digest of a packed collection.

use super::dots::Dot;
use super::layout::packed::{REMOVALS, REWRITTEN};
use super::layout::record::PackedRecord;
use super::renewal::UnsentResets;
use super::tracking::{self, DotRange};
use super::wire::{CollectionHead, encode_member};
use super::{Collection, Member, Packed, Value};
use crate::wire::Encoder;
use headcount_base::{Replica, Tag};
use smallvec::SmallVec;

impl<V: Value> Packed<V> {
    /// The sum of the digests of all members. It is 0 on a node that drops tombstones.
    pub(crate) fn digest(&self) -> u64 {
        if !self.is_tracked() {
            return 0;
        }
        self.members()
            .fold(0, |sum, (name, member)| sum.wrapping_add(tracking::digest_of(&name, &member)))
    }

    /// Takes the delta for the batch log of `me`, as [`Collection::take_delta`] does. Returns
    /// `None` if the header has no room for that replica.
    #[must_use]
    pub(crate) fn take_delta(&mut self, me: Replica) -> Option<Collection<V>> {
        if !self.is_tracked() {
            let whole = self.to_collection();
            self.lower_flags(REWRITTEN | REMOVALS);
            return Some(whole);
        }
        self.begin_dot_range(me)?;
        let part = self.to_collection().take_delta(me);
        self.finish_delta();
        Some(part)
    }

    /// Prepares [`Packed::encode_delta`]. Returns false if the delta has to be taken by
    /// [`Packed::take_delta`].
    pub(crate) fn begin_delta(&mut self, me: Replica) -> bool {
        self.is_tracked() && self.begin_dot_range(me).is_some()
    }

    /// Makes the next delta the whole collection, because no peer has received any of it.
    pub(crate) fn mark_all_unsent(&mut self) {
        self.raise_flags(REWRITTEN);
    }

    /// Encodes what [`Packed::take_delta`] would return, without building it. The caller has to
    /// call [`Packed::finish_delta`] afterwards.
    pub(crate) fn encode_delta(&self, out: &mut Encoder) {
        self.encode_parts(out, self.is_rewritten(), |_, _| None);
    }

    /// As [`Packed::encode_delta`]. `part_of` may return what is sent of a member of a type that
    /// does not pack its names. With `is_all`, this encodes the whole collection.
    pub(super) fn encode_parts(
        &self,
        out: &mut Encoder,
        is_all: bool,
        part_of: impl Fn(PackedRecord<'_>, &DotRange) -> Option<Member<V>>,
    ) {
        let (mut header, drained) = (None, self.drained());
        let changed: SmallVec<_, 4> = self.changed(drained, is_all).collect();
        let tracking = if is_all { self.tracking() } else { None };
        let seen = tracking.as_ref().map(|tracking| &tracking.seen);
        let (dot_range, counts) = ((!is_all).then(|| self.dot_range()), self.tombstone_counts());
        let removed = if is_all { counts.all } else { counts.unsent };
        let vector = (!V::COUNTS && self.has_resets()).then(|| self.reset_vector());
        let (reset_vector, members) = (vector.as_ref(), changed.len() + removed);
        CollectionHead { created: self.created(), reset_vector, seen, dot_range, members }
            .encode(out);
        for record in changed {
            if let Some(part) = dot_range.and_then(|range| part_of(record, &range)) {
                encode_member(out, record.name(), &part);
                continue;
            }
            let header = header.get_or_insert_with(|| self.header());
            let member: Member<V> = record.member(header);
            let renewal = dot_range.and_then(|range| range.renewal_of(&member, UnsentResets::NONE));
            encode_member(out, &record.full_name::<V>(header), renewal.as_ref().unwrap_or(&member));
        }
        if removed > 0 {
            for record in self.tombstones().take(removed) {
                encode_member(out, record.name(), &self.removed_member(record));
            }
        }
    }

    /// Marks all changes so far as sent.
    pub(crate) fn finish_delta(&mut self) {
        let by = self.drained_by();
        self.put_drained(by, self.seen(by).max(self.drained().stamp));
        self.lower_flags(REWRITTEN | REMOVALS);
        self.mark_tombstones_sent();
        self.put_only_changed(None);
    }

    /// Whether the next delta would be empty.
    pub(crate) fn reports_nothing(&self) -> bool {
        let dot_range = self.dot_range();
        let has_removals = || self.tombstone_counts().unsent > 0 || self.reset_tags().len() > 0;
        self.is_tracked()
            && !self.is_rewritten()
            && dot_range.since == dot_range.upto
            && !(self.has_resets() && has_removals())
    }

    /// The range of dots that the next delta covers.
    fn dot_range(&self) -> DotRange {
        let drained = self.drained();
        let seen = self.seen(self.drained_by());
        // `drained` exceeds `seen` if a crash has lost earlier dots but not the latest one.
        DotRange { replica: drained.replica, since: drained.stamp, upto: seen.max(drained.stamp) }
    }
}

/// Whether the member has a live dot that this node has written after the last delta was taken.
pub(super) fn is_changed<V: Value>(member: &Member<V>, drained: Tag) -> bool {
    let is_new =
        |dot: &Dot| dot.stamp > drained.stamp && drained.replica.has_written_as(dot.replica);
    member.dots().iter().filter(|dot| dot.is_live()).any(is_new)
}
