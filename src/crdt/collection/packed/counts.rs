//! Reads and rewrites the count of one replica in the record of a field, without unpacking the
//! counts of the others.

use super::super::Expiry;
use super::super::member::Member;
use super::super::tracking::DotRange;
use super::Packed;
use super::body::{PackedDot, stamp_varints};
use super::record::{LONG, PackedRecord};
use crate::packed_field::PackedCells;
use crate::wire::Encoder;
use crate::{Field, PlainCell, Write};
use headcount_base::codec::{varint_len, write_varint};
use headcount_base::{Stamp, Tag};
use std::ops::Range;

/// Room for a record whose length takes one byte, with that byte.
type ShortRecord = [u8; LONG as usize];
pub(super) const ROOM: ShortRecord = [0; LONG as usize];

/// The dot and the counter cell of one replica, in a field that has no deadline and consists of an
/// integer cell for each of its dots.
pub(super) struct PackedCount {
    pub(super) dot: PackedDot,
    pub(super) cell: PlainCell,
    /// Where the record has the dot's stamp, the two sums of the cell, and the end of the dots.
    stamp: Range<usize>,
    sums: Range<usize>,
    dots_end: usize,
}

impl PackedRecord<'_> {
    /// The count of the replica with the index `by`. Returns `None` for a field of another shape,
    /// and for a cell that was opened after the field's creation: alone it would read as a later
    /// creation.
    #[inline]
    pub(super) fn count_of(self, by: u16, base: Stamp) -> Option<PackedCount> {
        let (body, len) = (self.body(), self.0.len());
        let (mut dots, mut own, mut writers) = (body.dots(base), None, 0usize);
        let mut dots_end = len - dots.bytes_left();
        while let Some(dot) = dots.next() {
            let start = std::mem::replace(&mut dots_end, len - dots.bytes_left());
            (dot.expiry == Expiry::NONE).then_some(())?;
            own = own.or((dot.by == by).then(|| (dot, start + dot.head_len()..dots_end)));
            writers += 1;
        }
        let mut cells = PackedCells::of(body.value_after(&dots), base)?;
        (usize::from(cells.left) == writers).then_some(())?;
        let ((dot, stamp), (_, cell, sums)) = (own?, cells.find(|(index, ..)| *index == by)?);
        let value_at = dots_end + usize::from(body.has_baseline());
        let sums = value_at + sums.start..value_at + sums.end;
        (cell.opened <= cells.created).then_some(PackedCount { dot, cell, stamp, sums, dots_end })
    }

    /// Writes the record and its length with another stamp and other sums for a count that it has.
    /// Returns `None` if that is too long.
    #[inline]
    pub(super) fn with_count<'o>(
        self,
        known: &PackedCount,
        (stamp, cell): (Stamp, PlainCell),
        base: Stamp,
        out: &'o mut ShortRecord,
    ) -> Option<&'o [u8]> {
        let stamp = (stamp != base).then(|| stamp_varints(stamp, base))?;
        let sums = [cell.added, cell.subtracted];
        let [stamp_len, sums_len] = [stamp, sums].map(|[a, b]| varint_len(a) + varint_len(b));
        let len = self.0.len() + stamp_len + sums_len - known.stamp.len() - known.sums.len();
        let out = out.get_mut(..=len)?;
        let (mut at, mut from) = (1, 0);
        for (span, numbers) in [(&known.stamp, stamp), (&known.sums, sums)] {
            out[at..][..span.start - from].copy_from_slice(&self.0[from..span.start]);
            (at, from) = (at + span.start - from, span.end);
            for number in numbers {
                write_varint(&mut out[at..][..varint_len(number)], number);
                at += varint_len(number);
            }
        }
        out[at..].copy_from_slice(&self.0[from..]);
        out[0] = len as u8;
        if self.body().has_baseline() {
            let value_len = &mut out[1 + known.dots_end + stamp_len - known.stamp.len()];
            let changed = usize::from(*value_len) + sums_len - known.sums.len();
            *value_len = u8::try_from(changed).ok().filter(|len| *len < 0x80)?;
        }
        Some(out)
    }
}

impl PackedCount {
    /// The cell after merging a later count of its replica; `None` if that needs a general merge.
    pub(super) fn merged(&self, stamp: Stamp, theirs: PlainCell) -> Option<PlainCell> {
        let PlainCell { opened, added, subtracted } = self.cell;
        let (added, subtracted) = (added.max(theirs.added), subtracted.max(theirs.subtracted));
        (stamp > self.dot.stamp && theirs.opened == opened).then_some(PlainCell {
            opened,
            added,
            subtracted,
        })
    }

    /// The field with only this count, if the dot is within the range.
    pub(super) fn part_in(&self, range: &DotRange) -> Option<Member<Field>> {
        let tag = Tag::new(self.dot.stamp, range.replica);
        (tag.stamp > range.since).then(|| Member::of_count(tag, self.cell))
    }
}

impl Packed<Field> {
    /// Merges a delta with one later count of the range's replica. Returns `None`, and changes
    /// nothing, if that needs a general merge.
    pub(in super::super) fn merge_count(
        &mut self,
        name: &[u8],
        range: DotRange,
        (stamp, cell): (Stamp, PlainCell),
    ) -> Option<()> {
        let by = self.known_index_of(range.replica).filter(|by| *by != self.drained_by())?;
        (self.is_tracked() && self.seen(by) >= range.since).then_some(())?;
        let ((span, record), base) = (self.locate(name).ok()?, self.created());
        let (known, mut room) = (record.count_of(by as u16, base)?, ROOM);
        let merged = (stamp, known.merged(stamp, cell)?);
        let changed = record.with_count(&known, merged, base, &mut room)?;
        self.put_record(Ok(span), changed);
        self.raise_seen(range.replica, range.upto)
    }

    /// Adds to this replica's count of a field, and marks that as drained. Returns the stamp up to
    /// which changes were drained before, and the cell from before. Returns `None`, and changes
    /// nothing, if other changes wait for a drain or the field has another shape.
    pub(in super::super) fn add_and_drain(
        &mut self,
        write: &Write,
        name: &[u8],
        by: i128,
    ) -> Option<(Stamp, PlainCell)> {
        let me = self.known_index_of(write.replica()).filter(|me| *me == self.drained_by())?;
        (self.takes(write) && self.reports_nothing()).then_some(())?;
        let ((span, record), base) = (self.locate(name).ok()?, self.created());
        let (known, mut room) = (record.count_of(me as u16, base)?, ROOM);
        let (since, added) = (self.drained().stamp, (write.stamp(), known.cell.plus(by)?));
        let changed = record.with_count(&known, added, base, &mut room)?;
        self.put_record(Ok(span), changed);
        self.put_seen(me, write.stamp());
        self.put_drained(me, write.stamp());
        Some((since, known.cell))
    }

    /// As [`Packed::encode_delta`], without the counts of other replicas.
    pub(in super::super) fn encode_own_counts(&self, out: &mut Encoder) {
        let (by, base) = (self.drained_by() as u16, self.created());
        self.encode_parts(out, |record, range| record.count_of(by, base)?.part_in(range));
    }
}
