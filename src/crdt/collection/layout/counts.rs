//! Reads and rewrites the count of one replica in the record of a field, without unpacking the
//! counts of the others.

use super::PackedValue;
use super::body::{
    FAR_REPLICA, HAS_DEADLINE, HAS_MORE_DOTS, HAS_RESETS, REPLICA_MASK, read_stamp, stamp_varints,
};
use super::record::{LONG, PackedRecord};
use crate::PlainCell;
use crate::packed_field::PackedCells;
use headcount_base::Stamp;
use headcount_base::codec::{Reader, varint_len, write_varint};
use std::ops::Range;

/// Room for a record whose length takes one byte, with that byte.
type ShortRecord = [u8; LONG as usize];
pub(super) const ROOM: ShortRecord = [0; LONG as usize];

/// The dot and the counter cell of one replica, in a field that has no deadline and consists of
/// integer cells. Each dot has a cell; the sum of folded writers has no dot.
pub(in crate::collection) struct PackedCount {
    /// The stamp of the dot.
    pub(in crate::collection) written: Stamp,
    pub(in crate::collection) cell: PlainCell,
    /// The stamp at which the field was created.
    pub(in crate::collection) created: Stamp,
    /// Where the record has the dot's stamp, the two sums of the cell, the end of the dots, and its
    /// own end.
    stamp: Range<usize>,
    sums: Range<usize>,
    end: usize,
}

/// The varints of a count that change: those of its dot's stamp, and its two sums.
#[derive(Clone, Copy)]
pub(super) struct NewCount([[u64; 2]; 2]);

impl NewCount {
    /// Returns `None` if the stamp is the `base`, which has another encoding.
    #[inline]
    pub(super) fn of(stamp: Stamp, cell: PlainCell, base: Stamp) -> Option<NewCount> {
        (stamp != base)
            .then(|| NewCount([stamp_varints(stamp, base), [cell.added, cell.subtracted]]))
    }

    #[inline]
    fn lens(self) -> [usize; 2] {
        self.0.map(|[first, second]| varint_len(first) + varint_len(second))
    }
}

/// Writes two varints, which fill `out`.
#[inline]
fn write_pair(out: &mut [u8], [first, second]: [u64; 2]) {
    let (front, back) = out.split_at_mut(varint_len(first));
    write_varint(front, first);
    write_varint(back, second);
}

impl PackedCount {
    /// Changes the count in its record, with which `bytes` end, if that keeps its length.
    #[inline(always)]
    pub(super) fn overwrite(&self, bytes: &mut [u8], new: NewCount) -> Option<()> {
        (new.lens() == [self.stamp.len(), self.sums.len()]).then_some(())?;
        let record = bytes.len() - self.end;
        write_pair(&mut bytes[record..][self.stamp.clone()], new.0[0]);
        write_pair(&mut bytes[record..][self.sums.clone()], new.0[1]);
        Some(())
    }
}

impl PackedRecord<'_> {
    /// The count of the replica with the index `by`. Returns `None` for a field of another shape.
    #[inline(always)]
    pub(in crate::collection) fn count_of(self, by: u16, base: Stamp) -> Option<PackedCount> {
        let (body, end) = (self.body(), self.0.len());
        let (mut dots, mut own, mut writers) = (Reader::new(body.0), None, 0usize);
        let at = |dots: &Reader<'_>| end - dots.rest().len();
        loop {
            let head = dots.byte().ok().filter(|head| head & (HAS_DEADLINE | HAS_RESETS) == 0)?;
            let index = match head & REPLICA_MASK {
                FAR_REPLICA => dots.varint().ok()?,
                near => near.into(),
            };
            if index == by.into() {
                let start = at(&dots);
                own = Some((read_stamp(&mut dots, base), start..at(&dots)));
            } else {
                PackedValue::skip_stamp(&mut dots);
            }
            writers += 1;
            if head & HAS_MORE_DOTS == 0 {
                break;
            }
        }
        let mut cells = PackedCells::of(body.value_in(dots.rest()), base)?;
        (usize::from(cells.left) >= writers).then_some(())?;
        let ((written, stamp), (cell, sums), dots_end) = (own?, cells.cell_of(by)?, at(&dots));
        let sums = dots_end + sums.start..dots_end + sums.end;
        Some(PackedCount { written, cell, created: cells.created, stamp, sums, end })
    }

    /// Writes the record and its length with another stamp and other sums for a count that it has.
    /// Returns `None` if that is too long.
    pub(super) fn with_count<'o>(
        self,
        known: &PackedCount,
        new: NewCount,
        out: &'o mut ShortRecord,
    ) -> Option<&'o [u8]> {
        let [stamp_len, sums_len] = new.lens();
        let len = self.0.len() + stamp_len + sums_len - known.stamp.len() - known.sums.len();
        let out = out.get_mut(..=len)?;
        let (mut at, mut from) = (1, 0);
        for (span, pair, len) in
            [(&known.stamp, new.0[0], stamp_len), (&known.sums, new.0[1], sums_len)]
        {
            out[at..][..span.start - from].copy_from_slice(&self.0[from..span.start]);
            at += span.start - from;
            write_pair(&mut out[at..][..len], pair);
            (at, from) = (at + len, span.end);
        }
        out[at..].copy_from_slice(&self.0[from..]);
        out[0] = len as u8;
        Some(out)
    }
}
