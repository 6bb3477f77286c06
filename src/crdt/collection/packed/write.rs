//! In-place writes to a packed collection, and its deltas.

use super::super::member::Member;
use super::super::tracking::DotRange;
use super::super::wire::{CollectionHead, encode_member};
use super::super::{Collection, MemberDeadline, MemberRemoval, Value};
use super::body::PackedHeader;
use super::record::{self, PackedRecord};
use super::{FLAGS, LOGGED, MEMBERS, ONE_REMOVAL, Packed, REMOVALS, REWRITTEN, is_changed};
use crate::collection::renewal::UnsentResets;
use crate::wire::Encoder;
use crate::{LocalContribution, Tombstones, Write};
use headcount_base::{Replica, Stamp, Tag};
use smallvec::SmallVec;
use std::cmp::Ordering;
use std::ops::Range;

/// The capacity with which a record is begun. It suffices for a counter of three replicas.
pub(super) const RECORD_CAPACITY: usize = 128;

impl<V: Value> Packed<V> {
    /// Whether the write can be tried in place. [`Packed::change`] may still find that the member
    /// cannot be packed.
    pub(crate) fn takes(&self, write: &Write) -> bool {
        let tracks = write.tombstones != Tombstones::Drop;
        self.block.is_empty() || self.is_tracked() == tracks && self.len() < V::PACKED_MAX
    }

    /// Adds a member or changes its value, for a write that [`Packed::takes`] has accepted. Returns
    /// true if the member is new. If the member cannot be packed, the error is the changed value,
    /// and the members are unchanged.
    pub(crate) fn change(
        &mut self,
        write: &Write,
        name: &[u8],
        deadline: MemberDeadline,
        edit: impl FnOnce(&mut V),
    ) -> Result<bool, V> {
        let me = self.begin_write(write);
        let writer = deadline.writer::<V>(write);
        if writer != write.replica() {
            // If the header has no room for the replica, packing the member fails below.
            let _ = self.index_of(writer);
        }
        let (header, drained) = (self.header(), self.drained());
        let (span, known) = match self.locate(name) {
            Ok((span, record)) => (Ok(span), Some(record)),
            Err(span) => (Err(span), None),
        };
        let mut member: Member<V> = known.map(|record| record.member(&header)).unwrap_or_default();
        let present = known.map(|_| member.expiry());
        let baseline = known.filter(|_| V::COUNTS && self.needs_baselines()).and_then(|record| {
            let has_own = || member.value.own(write.replica()) != LocalContribution::default();
            let is_needed = || !is_changed(&member, drained) && has_own();
            record.body().baseline().or_else(|| is_needed().then(|| record.body().value()))
        });
        edit(&mut member.value);
        if write.tombstones == Tombstones::Drop {
            member.value.collect();
        }
        member.put_write(write, deadline, present.unwrap_or_default(), present.is_none());

        let mut changed = Vec::with_capacity(RECORD_CAPACITY);
        let is_packed = record::append(&mut changed, name, &member, baseline, &header).is_some();
        let (Some(me), true) = (me, is_packed) else { return Err(member.value) };
        self.put_record(span, &changed);
        self.note_written(me, write.stamp(), member.deadline_ms());
        Ok(present.is_none())
    }

    /// Prepares the header for a write, and returns the index of its replica. Returns `None` if the
    /// header has no room for it.
    pub(super) fn begin_write(&mut self, write: &Write) -> Option<usize> {
        if self.is_empty() {
            let created = self.created().max(write.stamp());
            *self = Packed::new(created, write.tombstones != Tombstones::Drop);
        }
        self.begin_dot_range(write.replica())
    }

    /// Records a write of the replica with the index `me`.
    pub(super) fn note_written(&mut self, me: usize, stamp: Stamp, deadline_ms: Option<u64>) {
        self.note_deadline(deadline_ms);
        if self.is_tracked() {
            self.put_seen(me, self.seen(me).max(stamp));
        }
    }

    /// Whether the next delta needs the baselines of the members that this node increments.
    pub(super) fn needs_baselines(&self) -> bool {
        self.is_tracked() && self.byte_at(FLAGS) & LOGGED == 0
    }

    /// Removes a member and leaves no tombstone; returns whether it existed.
    pub(crate) fn remove(&mut self, name: &[u8]) -> bool {
        let span = self.locate(name).ok().map(|(span, _)| span);
        span.map(|span| self.remove_record(span)).is_some()
    }

    /// Removes up to `max` expired members, and leaves no tombstones. Returns their number.
    pub(crate) fn drop_expired(
        &mut self,
        now_ms: u64,
        max: usize,
        visit: &mut dyn FnMut(&[u8]),
    ) -> usize {
        let (mut at, mut expired) = (self.records_at(), 0);
        while expired < max && at < self.block.len() {
            let (record, end) = PackedRecord::at(&self.block, at);
            if self.deadline_of(record).is_some_and(|at_ms| at_ms <= now_ms) {
                visit(record.name());
                // The removal moves the last member to this offset, so the search continues here.
                self.remove_record(at..end);
                expired += 1;
            } else {
                at = end;
            }
        }
        self.renew_expiry();
        expired
    }

    pub(super) fn remove_record(&mut self, span: Range<usize>) {
        // The last member moves into the gap, as in a table, so that scans miss no member.
        let last = if V::IS_SEQUENCE { None } else { self.records().last() };
        let (last, len) = (last.map_or(0, |record| record.len()), self.block.len());
        self.block[MEMBERS] -= 1;
        if span.end < len {
            self.block[span.start..].rotate_right(last);
        }
        let moved = if span.end < len { last } else { 0 };
        self.block.splice(span.start + moved..span.end + moved, &[]);
    }

    /// Removes a member without a tombstone, on a node whose log records such removals.
    pub(crate) fn remove_logged(&mut self, name: &[u8]) -> MemberRemoval {
        if !self.remove(name) {
            return MemberRemoval::Absent;
        }
        self.note_removal()
    }

    /// Counts a removal without a tombstone, and returns what the log has to record.
    pub(super) fn note_removal(&mut self) -> MemberRemoval {
        if self.is_rewritten() {
            return MemberRemoval::Done;
        }
        // In the log, a removal takes about as much as two members. So once a third of the members
        // are gone, it is shorter to log the whole collection again.
        let (flags, most) = (self.block[FLAGS], self.len() / 2);
        if flags & REMOVALS != REMOVALS && usize::from(flags / ONE_REMOVAL) < most {
            self.block[FLAGS] += ONE_REMOVAL;
            return MemberRemoval::Logged;
        }
        self.block[FLAGS] |= REWRITTEN;
        MemberRemoval::Rewritten
    }

    /// Takes the delta for the batch log of `me`, as [`Collection::take_delta`] does. Returns
    /// `None` if the header has no room for that replica.
    #[must_use]
    pub(crate) fn take_delta(&mut self, me: Replica) -> Option<Collection<V>> {
        if !self.is_tracked() {
            let whole = self.to_collection();
            if let Some(flags) = self.block.get_mut(FLAGS) {
                *flags &= !(REWRITTEN | REMOVALS);
            }
            return Some(whole);
        }
        self.begin_dot_range(me)?;
        let part = self.to_collection().take_delta(me);
        self.finish_delta();
        Some(part)
    }

    /// Prepares [`Packed::encode_delta`]. Returns false if the delta has to be taken by
    /// [`Packed::take_delta`].
    pub(crate) fn begin_delta(&mut self, me: Replica, has_peers: bool) -> bool {
        if !self.is_tracked() || self.begin_dot_range(me).is_none() {
            return false;
        }
        self.block[FLAGS] |= if has_peers { 0 } else { LOGGED };
        true
    }

    /// Makes the next delta the whole collection, because no peer has received any of it.
    pub(crate) fn mark_all_unsent(&mut self) {
        self.block.get_mut(FLAGS).into_iter().for_each(|flags| *flags |= REWRITTEN);
    }

    /// Encodes what [`Packed::take_delta`] would return, without building it. The caller has to
    /// call [`Packed::finish_delta`] afterwards.
    pub(crate) fn encode_delta(&self, out: &mut Encoder) {
        self.encode_parts(out, |_, _| None);
    }

    /// As [`Packed::encode_delta`]. `part_of` may return what is sent of a member of a type that
    /// does not pack its names.
    pub(super) fn encode_parts(
        &self,
        out: &mut Encoder,
        part_of: impl Fn(PackedRecord<'_>, &DotRange) -> Option<Member<V>>,
    ) {
        let (mut header, is_all) = (None, self.is_rewritten());
        let changed: SmallVec<[_; 16]> = self.changed(self.drained(), is_all).collect();
        let tracking = if is_all { self.tracking() } else { None };
        let seen = tracking.as_ref().map(|tracking| &tracking.seen);
        let (dot_range, members) = ((!is_all).then(|| self.dot_range()), changed.len());
        CollectionHead { created: self.created(), reset_vector: None, seen, dot_range, members }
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
    }

    /// Marks all changes so far as sent.
    pub(crate) fn finish_delta(&mut self) {
        let upto = self.dot_range().upto;
        self.put_drained(self.drained_by(), upto);
        self.block[FLAGS] &= !(REWRITTEN | REMOVALS);
        if V::COUNTS {
            self.drop_baselines();
        }
    }

    /// Whether the next delta would be empty.
    pub(crate) fn reports_nothing(&self) -> bool {
        let dot_range = self.dot_range();
        self.is_tracked() && !self.is_rewritten() && dot_range.since == dot_range.upto
    }

    /// The range of dots that the next delta covers.
    fn dot_range(&self) -> DotRange {
        let drained = self.drained();
        let seen = self.seen(self.drained_by());
        // `drained` exceeds `seen` if a crash has lost earlier dots but not the latest one.
        DotRange { replica: drained.replica, since: drained.stamp, upto: seen.max(drained.stamp) }
    }

    /// The records that the replica of `drained` has written after its stamp, or all if `is_all`.
    pub(super) fn changed(
        &self,
        drained: Tag,
        is_all: bool,
    ) -> impl Iterator<Item = PackedRecord<'_>> {
        let (base, own) = (self.created(), self.indexes_of(drained.replica));
        self.records()
            .filter(move |it| is_all || it.body().is_written_after(drained.stamp, own, base))
    }

    fn drop_baselines(&mut self) {
        let mut at = self.records_at();
        while at < self.block.len() {
            let record = PackedRecord::at(&self.block, at).0;
            let mut len = record.len();
            if record.body().has_baseline() {
                let mut shorter = Vec::with_capacity(len);
                // Packing cannot fail, because the record only gets shorter.
                let _ = record::append_with::<V, _>(&mut shorter, record.name(), |out| {
                    record.body().append_without_baseline(out);
                    Some(())
                });
                self.block.splice(at..at + len, &shorter);
                len = shorter.len();
            }
            at += len;
        }
    }

    /// Starts the dot ranges of `me` before its first change, and returns the index of that
    /// replica. Returns `None` if the header has no room for it.
    pub(super) fn begin_dot_range(&mut self, me: Replica) -> Option<usize> {
        let index = self.index_of(me)?;
        if self.is_tracked() && self.drained_by() != index {
            let drained = self.latest_of(me).max(self.seen(index));
            self.put_drained(index, drained);
        }
        Some(index)
    }

    /// The record of a member and its byte range in the block. If the member is absent, returns the
    /// offset at which it belongs.
    pub(super) fn locate(&self, name: &[u8]) -> Result<(Range<usize>, PackedRecord<'_>), usize> {
        let header = if V::IS_SEQUENCE { self.header() } else { PackedHeader::default() };
        let (block, mut at) = (&*self.block, self.records_at());
        while at < block.len() {
            let (record, end) = PackedRecord::at(block, at);
            let order = match (V::IS_SEQUENCE, record.name()) {
                (true, _) => (*record.full_name::<V>(&header)).cmp(name),
                // Names with a common prefix mostly differ in their last byte.
                (false, known) if known.last() == name.last() && known == name => Ordering::Equal,
                (false, _) => Ordering::Less,
            };
            match order {
                Ordering::Less => at = end,
                Ordering::Equal => return Ok((at..end, record)),
                Ordering::Greater => return Err(at),
            }
        }
        Err(at)
    }

    /// Overwrites the record in the byte range `Ok(span)`, or inserts a record at the offset
    /// `Err(at)`.
    pub(super) fn put_record(&mut self, span: Result<Range<usize>, usize>, record: &[u8]) {
        self.block[MEMBERS] += u8::from(span.is_err());
        self.block.splice(span.unwrap_or_else(|at| at..at), record);
    }
}
