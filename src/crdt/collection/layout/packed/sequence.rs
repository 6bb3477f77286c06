//! Packed sequences, whose members are addressed by index.

use super::super::Unpacker;
use super::super::body::{PackedDot, PackedHeader};
use super::super::record::{self, PackedRecord};
use super::{MEMBERS, Packed};
use crate::collection::{Member, Ordered, Value};
use crate::position;
use headcount_base::{Name, Replica, Scratch, SlimBytes, Stamp, Tag};
use smallvec::SmallVec;
use std::cmp::Ordering;
use std::marker::PhantomData;
use std::ops::Range;

impl<V: Value> Ordered for Packed<V> {
    fn count(&self) -> usize {
        self.len()
    }

    fn name_at(&self, index: usize) -> Option<Name> {
        self.records().nth(index).map(|record| self.name_of(record))
    }
}

impl<V: Value> Packed<V> {
    /// The whole block, for a caller that prefetches it.
    #[inline]
    pub(in crate::collection) fn block(&self) -> &[u8] {
        &self.block
    }

    /// The tag of the latest dot in a record.
    #[inline]
    pub(in crate::collection) fn tag_of(&self, record: PackedRecord<'_>) -> Tag {
        match record.body().only_dot(self.base()) {
            Some(dot) => Tag::new(dot.stamp, self.replica(dot.by.into())),
            None => record.body().latest(&self.header()),
        }
    }

    /// The full name of a record.
    #[inline]
    pub(in crate::collection) fn name_of(&self, record: PackedRecord<'_>) -> Name {
        position::restore(record.name(), self.tag_of(record))
    }

    /// Compares the full name of a record with another.
    #[inline]
    pub(super) fn compare(&self, record: PackedRecord<'_>, name: &[u8]) -> Ordering {
        position::compare(record.name(), self.tag_of(record), name)
    }

    /// The member in a record that [`Packed::put_at`] has written.
    pub(in crate::collection) fn plain_member(&self, record: PackedRecord<'_>) -> Member<V> {
        let (latest, header) = (self.tag_of(record), &PackedHeader::default());
        Member::written(
            latest,
            V::unpack(&Unpacker { value: record.body().value(), latest, header }),
        )
    }

    /// The index of the member with this name, or else the index at which it belongs. The names at
    /// the ends are compared first.
    pub(in crate::collection) fn search(&self, name: &[u8]) -> Result<usize, usize> {
        let mut records = self.records();
        let order = |record: &PackedRecord<'_>| self.compare(*record, name);
        match records.next().as_ref().map(order) {
            Some(Ordering::Less) => {}
            Some(Ordering::Equal) => return Ok(0),
            Some(Ordering::Greater) | None => return Err(0),
        }
        let mut inner = SmallVec::<_, 64>::new();
        records.for_each(|record| inner.push(record));
        match inner.pop().as_ref().map(order) {
            Some(Ordering::Less) | None => Err(self.len()),
            Some(Ordering::Equal) => Ok(self.len() - 1),
            Some(Ordering::Greater) => {
                inner.binary_search_by(order).map(|at| at + 1).map_err(|at| at + 1)
            }
        }
    }

    /// As [`Packed::search`], but compares only the names around the index `near`. Returns `None`
    /// if these do not tell.
    pub(in crate::collection) fn search_near(
        &self,
        name: &[u8],
        near: usize,
    ) -> Option<Result<usize, usize>> {
        let first = near.saturating_sub(1);
        let mut records = self.records().skip(first);
        (first..=near + 1).find_map(|at| match records.next().map(|it| self.compare(it, name)) {
            Some(Ordering::Less) => None,
            Some(Ordering::Equal) => Some(Some(Ok(at))),
            // The name belongs here only if the record before is known to be lower.
            Some(Ordering::Greater) | None => Some((at > first || at == 0).then_some(Err(at))),
        })?
    }

    /// The packed value of the member at an index.
    pub fn value_at(&self, index: usize) -> Option<&[u8]> {
        self.records().nth(index).map(|record| record.body().value().bytes)
    }

    /// Inserts a member that was written with `tag`. Returns false if it cannot be packed.
    pub(in crate::collection) fn put_at(
        &mut self,
        tag: Tag,
        index: usize,
        name: &[u8],
        bytes: &[u8],
    ) -> bool {
        let Some(record) = self.record_for(tag, name, bytes) else { return false };
        let next = (index < self.len()).then(|| self.span_of(index)).flatten();
        self.put_record(Err(next.map_or(self.block.len(), |span| span.start)), &record);
        true
    }

    /// The record of a member that was written with `tag`, whose replica is added to the header.
    /// Returns `None` if the member cannot be packed.
    pub(in crate::collection) fn record_for(
        &mut self,
        tag: Tag,
        name: &[u8],
        bytes: &[u8],
    ) -> Option<Scratch> {
        let by = self.index_of(tag.replica)?;
        let mut short = Scratch::new();
        position::shorten(name, tag, &mut short);
        let dot = PackedDot { by: by as u16, stamp: tag.stamp, expiry: crate::Expiry::NONE };
        self.simple_record(&short, dot, bytes)
    }

    /// The record of a member with a single dot and a value of kind 0; `None` if it is too long.
    /// `name` is already shortened by [`position::shorten`].
    fn simple_record(&self, name: &[u8], dot: PackedDot, bytes: &[u8]) -> Option<Scratch> {
        let mut record = Scratch::new();
        record::append_with::<V, _>(&mut record, name, |out| {
            dot.append_only(out, self.base());
            out.extend_from_slice(bytes);
            Some(())
        })?;
        Some(record)
    }

    /// Moves the members from `index` on into a new block, which starts with a copy of the header.
    pub(in crate::collection) fn split_off(&mut self, index: usize) -> Packed<V> {
        let Some(span) = self.span_of(index) else { return Packed::default() };
        let mut right = self.block[..self.records_at()].to_vec();
        right.extend_from_slice(&self.block[span.start..]);
        right[MEMBERS] -= index as u8;
        self.block.splice(span.start..self.block.len(), &[]);
        self.block[MEMBERS] = index as u8;
        Packed { block: SlimBytes::new(right.into()), values: PhantomData }
    }

    /// Replaces the members at these indexes by a record, or by nothing, within the block. Only its
    /// first `used` bytes are in use, and the record must fit. Returns their new number.
    pub(in crate::collection) fn splice_within(
        &mut self,
        indexes: Range<usize>,
        record: Option<&[u8]>,
        used: usize,
    ) -> usize {
        let (mut span, mut removed) = (used..used, 0);
        if indexes.start < self.len() {
            let mut records = self.records();
            records.by_ref().take(indexes.start).for_each(drop);
            span.start = records.at;
            removed = records.by_ref().take(indexes.len()).count();
            span.end = records.at;
        }
        self.block[MEMBERS] = (self.len() - removed + usize::from(record.is_some())) as u8;
        let record = record.unwrap_or_default();
        let end = span.start + record.len();
        self.block.copy_within(span.end..used, end);
        self.block[span.start..end].copy_from_slice(record);
        end + used - span.end
    }

    /// Adds or removes unused bytes at the end of the block. Only [`Packed::splice_within`] may
    /// change the records of a block that has any.
    pub(in crate::collection) fn resize_block(&mut self, len: usize) {
        let mut bytes = std::mem::take(&mut self.block).into_box().into_vec();
        bytes.reserve_exact(len.saturating_sub(bytes.len()));
        bytes.resize(len, 0);
        self.block = SlimBytes::new(bytes.into());
    }

    /// The latest stamp that `me` has written.
    pub(in crate::collection) fn latest_of(&self, me: Replica) -> Stamp {
        let own = self.indexes_of(me);
        let dots = self.records().flat_map(|record| record.body().dots(self.base()));
        dots.filter(|dot| own & 1 << dot.by != 0).map(|dot| dot.stamp).max().unwrap_or_default()
    }

    /// The byte range of the record at `index` in the block.
    pub(in crate::collection) fn span_of(&self, index: usize) -> Option<Range<usize>> {
        let mut records = self.records();
        let before: usize = records.by_ref().take(index).map(|record| record.len()).sum();
        let start = self.records_at() + before;
        records.next().map(|record| start..start + record.len())
    }
}
