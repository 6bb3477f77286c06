//! Finds, writes and removes the records of a packed collection.

#[cfg(doc)]
use super::super::body::RecordBody;
use super::super::body::{PackedDot, PackedHeader};
use super::super::record::{self, PackedRecord, PackedRecords};
use super::{BLOCK_BYTES_MAX, MEMBERS, Packed, SPARE};
use crate::collection::{Member, Structured, Value};
use headcount_base::{Scratch, Tag};
use std::cmp::Ordering;
use std::ops::Range;

/// The maximum number of spare bytes. They are room for stamps and sums whose length
/// varies, so that a busy collection stays in its allocation.
const SPARE_MAX: usize = 16;

/// The record of a member, its byte range in the block, and its position among the records.
pub(in crate::collection) struct Found<'a> {
    pub(in crate::collection) record: PackedRecord<'a>,
    pub(in crate::collection) span: Range<usize>,
    pub(in crate::collection) position: usize,
}

impl<V: Value> Packed<V> {
    /// Stores a member in place of the record in the byte range `Ok(span)`, which has this
    /// `position`, or else as a new record. `header` is that of the block. Returns the member's
    /// position if its record has changed. The outer `None` means that the member cannot be packed,
    /// and that the records are unchanged.
    #[inline]
    pub(in crate::collection) fn put_member(
        &mut self,
        (mut span, position): (Result<Range<usize>, usize>, usize),
        (name, member): (&[u8], &Member<V>),
        header: &mut PackedHeader,
    ) -> Option<Option<usize>> {
        (span.is_ok() || self.len() < V::PACKED_MAX).then_some(())?;
        if member.dots().iter().any(|dot| header.index_of(dot.replica).is_none()) {
            // If the header has no room for a replica, packing the member fails below.
            let _ = self.add_replicas_of(member);
            (*header, span) = (self.header(), self.locate(name).map(|it| it.span));
        }
        let mut record = Scratch::new();
        record::append(&mut record, name, member, header)?;
        if span.as_ref().is_ok_and(|span| self.block[span.clone()] == **record) {
            return Some(None);
        }
        (!V::IS_SEQUENCE || self.block.len() + record.len() <= BLOCK_BYTES_MAX).then_some(())?;
        self.put_record(span, &record);
        self.note_deadline(member.deadline_ms());
        Some(Some(if Self::IS_RANKED { self.move_to_rank(position) } else { position }))
    }

    /// Removes a member and leaves no tombstone; returns whether it existed.
    pub(crate) fn remove(&mut self, name: &[u8]) -> bool {
        let span = self.locate(name).ok().map(|it| it.span);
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
        while expired < max && at < self.end() {
            let (record, end) = PackedRecord::at(&self.block, at);
            if self.deadline_of(record).is_some_and(|at_ms| at_ms <= now_ms) {
                visit(record.name());
                // The removal moves a later member to this offset, so the search continues here.
                self.remove_record(at..end);
                expired += 1;
            } else {
                at = end;
            }
        }
        self.renew_expiry();
        expired
    }

    pub(in crate::collection) fn remove_record(&mut self, span: Range<usize>) {
        // Unless the order matters, the last member moves into the gap, so that scans miss none.
        let last = if V::IS_SEQUENCE || Self::IS_RANKED { None } else { self.records().last() };
        let (last, len) = (last.map_or(0, |record| record.len()), self.end());
        self.block[MEMBERS] -= 1;
        self.put_only_changed(None);
        if span.end < len {
            self.block[span.start..len].rotate_right(last);
        }
        let moved = if span.end < len { last } else { 0 };
        self.block.splice(span.start + moved..span.end + moved, &[]);
    }

    /// The record of a member. If the member is absent, returns the offset at which it belongs.
    #[inline]
    pub(in crate::collection) fn locate(&self, name: &[u8]) -> Result<Found<'_>, usize> {
        let (block, mut at) = (&*self.block, self.records_at());
        for position in 0..self.len() {
            let (record, end) = PackedRecord::at(block, at);
            let order = match V::IS_SEQUENCE {
                true => self.compare(record, name),
                false if record.is_named(name) => Ordering::Equal,
                false => Ordering::Less,
            };
            match order {
                Ordering::Less => at = end,
                Ordering::Equal => return Ok(Found { record, span: at..end, position }),
                Ordering::Greater => break,
            }
        }
        Err(at)
    }

    /// Gives a member the dot `new` in place of that of its replica, by [`RecordBody::renew`].
    /// Returns the member's position, or `None` if nothing has changed. The deadline must not be
    /// earlier than [`Packed::next_expiry_ms`].
    #[inline(always)]
    pub(in crate::collection) fn replace_dot(
        &mut self,
        name: &[u8],
        new: PackedDot,
        mut check: impl FnMut(&Self, u16, &[u8], bool) -> Option<()>,
    ) -> Option<usize> {
        (self.next_expiry_ms()? <= new.expiry.at_ms?).then_some(())?;
        let (Found { span, position, .. }, mut dot) = (self.locate(name).ok()?, Scratch::new());
        let check = |by, stamp: &[u8], is_last| check(self, by, stamp, is_last);
        let (len, old) =
            record::renew(&self.block, span.start, &mut dot, (new, self.base()), check)?;
        self.block[span.start] = len;
        self.put_record(Ok(old), &dot);
        Some(position)
    }

    /// Replaces all records by these `len` ones. The caller has to record their deadlines.
    pub(in crate::collection) fn fill(&mut self, records: &[u8], len: usize) {
        let all = self.records_at()..self.block.len();
        match Self::IS_RANKED.then(|| Self::sorted(records, len)).flatten() {
            Some(sorted) => self.block.splice(all, &sorted),
            None => self.block.splice(all, records),
        }
        self.block[MEMBERS] = len as u8;
        self.lower_flags(SPARE);
        self.put_only_changed(None);
    }

    /// Overwrites the record in the byte range `Ok(span)`, or inserts a record at the offset
    /// `Err(at)`.
    pub(in crate::collection) fn put_record(
        &mut self,
        span: Result<Range<usize>, usize>,
        record: &[u8],
    ) {
        self.block[MEMBERS] += u8::from(span.is_err());
        self.splice(span.unwrap_or_else(|at| at..at), record);
    }

    /// Replaces a range of the block, and uses or leaves spare bytes if it can.
    pub(super) fn splice(&mut self, span: Range<usize>, bytes: &[u8]) {
        if span.len() == bytes.len() {
            return self.block[span].copy_from_slice(bytes);
        }
        let (end, size) = (self.end(), self.block.len());
        let spare = size.checked_sub(end + bytes.len() - span.len());
        let most = if self.is_tracked() && !V::IS_SEQUENCE { SPARE_MAX } else { 0 };
        self.lower_flags(SPARE);
        let Some(spare) = spare.filter(|spare| *spare <= most) else {
            self.block.splice(end..size, &[]);
            return self.block.splice(span, bytes);
        };
        self.block.copy_within(span.end..end, span.start + bytes.len());
        self.block[span.start..][..bytes.len()].copy_from_slice(bytes);
        if spare > 0 {
            self.raise_flags(SPARE);
            self.block[size - 1] = spare as u8;
        }
    }

    /// The offset after the last record.
    #[inline]
    fn end(&self) -> usize {
        let spare = self.block.last().filter(|_| self.flags() & SPARE != 0);
        self.block.len() - spare.map_or(0, |spare| usize::from(*spare))
    }

    /// The records that may have changed since the last delta.
    #[inline]
    pub(in crate::collection) fn maybe_changed(&self) -> PackedRecords<'_> {
        let mut records = self.records();
        if let Some(position) = self.only_changed() {
            records.by_ref().take(position).for_each(drop);
            records.left = records.left.min(1);
        }
        records
    }

    /// The records that the replica of `drained` has written after its stamp, or all if `is_all`.
    pub(in crate::collection) fn changed(
        &self,
        drained: Tag,
        is_all: bool,
    ) -> impl Iterator<Item = PackedRecord<'_>> {
        let is_sure = is_all || self.only_changed().is_some();
        let (base, own) = (self.base(), if is_sure { 0 } else { self.indexes_of(drained.replica) });
        let records = if is_all { self.records() } else { self.maybe_changed() };
        records.filter(move |it| is_sure || it.body().is_written_after(drained.stamp, own, base))
    }
}
