//! In-place writes to a packed collection, and its deltas.

use super::super::dots::{Dot, DotState};
use super::super::member::Member;
use super::super::tracking::{DeltaTracking, DotRange};
use super::super::wire::{CollectionHead, encode_member};
use super::super::{Collection, MemberDeadline, MemberRemoval, Value};
use super::record::{self, PackedHeader, PackedRecord, PackedRecords};
use super::{
    DEADLINES, FLAGS, LOGGED, MEMBERS, ONE_REMOVAL, Packed, REMOVALS, REWRITTEN, is_changed,
};
use crate::wire::Encoder;
use crate::{LocalContribution, Tombstones, Write};
use headcount_base::{Name, Replica, Stamp};
use smallvec::SmallVec;
use std::cmp::Ordering;
use std::ops::Range;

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
        if self.is_empty() {
            let created = self.created().max(write.stamp());
            *self = Packed::new(created, write.tombstones != Tombstones::Drop);
        }
        let me = self.begin_dot_range(write.replica());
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
        let present = known.map(|_| member.deadline_ms());
        let baseline = known.and_then(|record| {
            let needs_one = V::COUNTS && self.needs_baselines() && {
                let own = || member.value.own(write.replica());
                record.has_baseline()
                    || !is_changed(&member, drained) && own() != LocalContribution::default()
            };
            needs_one.then(|| record.next_baseline(&header))
        });
        edit(&mut member.value);
        if write.tombstones == Tombstones::Drop {
            member.value.collect();
        }
        let deadline = deadline.after(present);
        member.put(Dot::new(writer, write.stamp(), DotState::Live(deadline)));

        let mut changed = Vec::with_capacity(64 + name.len());
        let is_packed = record::append(&mut changed, name, &member, baseline, &header).is_some();
        let (Some(me), true) = (me, is_packed) else { return Err(member.value) };
        self.put_record(span, &changed);
        self.note_written(me, write.stamp(), deadline.is_some());
        Ok(present.is_none())
    }

    /// Records a write of the replica with the index `me`.
    pub(super) fn note_written(&mut self, me: usize, stamp: Stamp, has_deadline: bool) {
        if has_deadline {
            self.block[FLAGS] |= DEADLINES;
        }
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
    pub(crate) fn drop_expired(&mut self, now_ms: u64, max: usize) -> usize {
        let (mut at, mut expired) = (self.records_at(), 0);
        while expired < max {
            let rest = PackedRecords::new(self.block.get(at..).unwrap_or_default(), self.len());
            let mut rest = rest.map(|record| {
                let begin = at;
                at += record.len();
                (begin, record)
            });
            let is_past = |record: &PackedRecord<'_>| {
                self.deadline_of(*record).is_some_and(|at_ms| at_ms <= now_ms)
            };
            let Some((begin, record)) = rest.find(|(_, record)| is_past(record)) else { break };
            let span = begin..begin + record.len();
            self.remove_record(span);
            // The removal has moved the last member to this offset, so the search continues here.
            (at, expired) = (begin, expired + 1);
        }
        expired
    }

    pub(super) fn remove_record(&mut self, span: Range<usize>) {
        // The last member moves into the gap, as in a table, so that scans miss no member.
        let last = if V::IS_SEQUENCE { None } else { self.records().last() };
        let last = last.map_or(0, |record| record.len());
        self.block[MEMBERS] -= 1;
        self.edit_block(|block| {
            if V::IS_SEQUENCE {
                return drop(block.drain(span));
            }
            let (len, last_at) = (block.len() - span.len(), block.len() - last);
            if span.end <= last_at {
                let moved: SmallVec<[u8; 64]> = SmallVec::from_slice(&block[last_at..]);
                block.copy_within(span.end..last_at, span.start + last);
                block[span.start..][..last].copy_from_slice(&moved);
            }
            block.truncate(len);
        });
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
            self.block
                .get_mut(FLAGS)
                .into_iter()
                .for_each(|flags| *flags &= !(REWRITTEN | REMOVALS));
            return Some(whole);
        }
        self.begin_dot_range(me)?;
        if self.is_rewritten() {
            let part = self.to_collection().take_delta(me);
            self.finish_delta();
            return Some(part);
        }
        let header = self.header();
        let mut tracking = DeltaTracking::default();
        tracking.dot_range = Some(self.dot_range());
        let baselines = self.baselines();
        tracking.baselines = baselines.map(|(name, own)| (Name::from_slice(name), own)).collect();
        tracking.baselines.sort_by(|(one, _), (other, _)| one.cmp(other));
        let mut part = Collection { created: self.created(), ..Collection::default() };
        for record in self.changed() {
            part.put(&record.full_name::<V>(&header), record.member(&header));
        }
        part.tracking = Some(Box::new(tracking));
        self.finish_delta();
        Some(part)
    }

    /// Prepares [`Packed::encode_delta`] for a log whose node has no peers. Returns false if the
    /// delta has to be taken by [`Packed::take_delta`].
    pub(crate) fn begin_delta(&mut self, me: Replica) -> bool {
        if !self.is_tracked() || self.begin_dot_range(me).is_none() {
            return false;
        }
        self.block[FLAGS] |= LOGGED;
        true
    }

    /// Makes the next delta the whole collection, because no peer has received any of it.
    pub(crate) fn mark_all_unsent(&mut self) {
        self.block.get_mut(FLAGS).into_iter().for_each(|flags| *flags |= REWRITTEN);
    }

    /// Encodes what [`Packed::take_delta`] would return, without building it. The caller has to
    /// call [`Packed::finish_delta`] afterwards.
    pub(crate) fn encode_delta(&self, out: &mut Encoder) {
        let header = self.header();
        if self.is_rewritten() {
            let mut tracking = DeltaTracking::default();
            self.replicas().for_each(|(replica, seen)| tracking.raise_seen(replica, seen));
            let (created, seen, members) = (self.created(), Some(&tracking.seen), self.len());
            CollectionHead { created, seen, members, ..CollectionHead::default() }.encode(out);
            for record in self.records() {
                encode_member::<V>(out, &record.full_name::<V>(&header), &record.member(&header));
            }
            return;
        }
        let changed: SmallVec<[PackedRecord<'_>; 16]> = self.changed().collect();
        let (created, dot_range, members) = (self.created(), Some(self.dot_range()), changed.len());
        CollectionHead { created, dot_range, members, ..CollectionHead::default() }.encode(out);
        for record in changed {
            encode_member::<V>(out, &record.full_name::<V>(&header), &record.member(&header));
        }
    }

    /// Marks all changes so far as sent.
    pub(crate) fn finish_delta(&mut self) {
        let upto = self.dot_range().upto;
        self.put_drained(self.drained_by(), upto);
        self.block[FLAGS] &= !(REWRITTEN | REMOVALS);
        if V::COUNTS && self.records().any(|record| record.has_baseline()) {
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

    /// The members that were changed after the last delta was taken.
    fn changed(&self) -> impl Iterator<Item = PackedRecord<'_>> {
        let (base, drained) = (self.created(), self.drained());
        let own = self.indexes_of(drained.replica);
        self.records().filter(move |record| record.is_written_after(drained.stamp, own, base))
    }

    fn drop_baselines(&mut self) {
        let header = self.header();
        let mut records = Vec::with_capacity(self.block.len() - self.records_at());
        for record in self.records() {
            let member: Member<V> = record.member(&header);
            // Packing cannot fail, because the record only gets shorter without its baseline.
            let _ = record::append(&mut records, record.name(), &member, None, &header);
        }
        let at = self.records_at();
        self.edit_block(|block| block.truncate(at));
        self.edit_block(|block| {
            block.reserve_exact(records.len());
            block.extend_from_slice(&records);
        });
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
        let mut at = self.records_at();
        for record in self.records() {
            let order = match V::IS_SEQUENCE {
                true => (*record.full_name::<V>(&header)).cmp(name),
                false if record.name() == name => Ordering::Equal,
                false => Ordering::Less,
            };
            match order {
                Ordering::Less => at += record.len(),
                Ordering::Equal => return Ok((at..at + record.len(), record)),
                Ordering::Greater => return Err(at),
            }
        }
        Err(at)
    }

    /// Overwrites the record in the byte range `Ok(span)`, or inserts a record at the offset
    /// `Err(at)`.
    pub(super) fn put_record(&mut self, span: Result<Range<usize>, usize>, record: &[u8]) {
        match span {
            Ok(span) if span.len() == record.len() => {
                self.block[span].copy_from_slice(record);
            }
            Ok(span) => self.edit_block(|block| {
                let (before, end) = (block.len(), span.start + record.len());
                let len = before - span.len() + record.len();
                if len > before {
                    block.reserve_exact(len - before);
                    block.resize(len, 0);
                }
                block.copy_within(span.end..before, end);
                block[span.start..end].copy_from_slice(record);
                block.truncate(len);
            }),
            Err(at) => {
                self.edit_block(|block| {
                    let len = block.len();
                    block.reserve_exact(record.len());
                    block.extend_from_slice(record);
                    if at < len {
                        block.copy_within(at..len, at + record.len());
                        block[at..at + record.len()].copy_from_slice(record);
                    }
                });
                self.block[MEMBERS] += 1;
            }
        }
    }
}
