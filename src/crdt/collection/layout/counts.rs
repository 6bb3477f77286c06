//! Reads and rewrites the count of one replica in the record of a field, without unpacking the
//! counts of the others.

use super::body::{PackedDot, stamp_varints};
use super::record::{LONG, PackedRecord};
use crate::packed_field::PackedCells;
use crate::{Expiry, PlainCell};
use headcount_base::Stamp;
use headcount_base::codec::{varint_len, write_varint};
use std::ops::Range;

/// Room for a record whose length takes one byte, with that byte.
type ShortRecord = [u8; LONG as usize];
pub(in crate::collection) const ROOM: ShortRecord = [0; LONG as usize];

/// The dot and the counter cell of one replica, in a field that has no deadline and consists of
/// integer cells. Each dot has a cell; the sum of folded writers has no dot.
pub(in crate::collection) struct PackedCount {
    pub(in crate::collection) dot: PackedDot,
    pub(in crate::collection) cell: PlainCell,
    /// The stamp at which the field was created.
    pub(in crate::collection) created: Stamp,
    /// Where the record has the dot's stamp, the two sums of the cell, and the end of the dots.
    stamp: Range<usize>,
    sums: Range<usize>,
    dots_end: usize,
}

impl PackedRecord<'_> {
    /// The count of the replica with the index `by`. Returns `None` for a field of another shape.
    #[inline]
    pub(in crate::collection) fn count_of(self, by: u16, base: Stamp) -> Option<PackedCount> {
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
        (usize::from(cells.left) >= writers).then_some(())?;
        let ((dot, stamp), (_, cell, sums)) = (own?, cells.find(|(index, ..)| *index == by)?);
        let value_at = dots_end + usize::from(body.has_baseline());
        let sums = value_at + sums.start..value_at + sums.end;
        Some(PackedCount { dot, cell, created: cells.created, stamp, sums, dots_end })
    }

    /// Writes the record and its length with another stamp and other sums for a count that it has.
    /// Returns `None` if that is too long.
    #[inline]
    pub(in crate::collection) fn with_count<'o>(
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
