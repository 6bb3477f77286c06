//! Writes, sends and merges the count of one replica in a packed hash, without unpacking those of
//! the others. Each function that returns `None` has changed nothing.

use super::layout::body::{self, PackedDot};
use super::layout::counts::PackedCount;
use super::layout::packed::Found;
use super::layout::record;
use super::layout::table::{MemberRef, MemberTable};
use super::tracking::DotRange;
use super::{CountDelta, Member, Packed};
use crate::LoneCount;
use crate::packed_field::Increment;
use crate::wire::Encoder;
use crate::{Field, PlainCell, Write};
use headcount_base::{Scratch, Stamp, Tag};

impl PackedCount {
    /// The cell after merging a later count of its replica; `None` if that needs a general merge.
    fn merged(&self, stamp: Stamp, theirs: LoneCount) -> Option<PlainCell> {
        let (PlainCell { opened, added, subtracted }, cell) = (self.cell, theirs.cell);
        let (added, subtracted) = (added.max(cell.added), subtracted.max(cell.subtracted));
        let is_later = stamp > self.written && cell.opened == opened;
        (is_later && theirs.created <= self.created).then_some(PlainCell {
            opened,
            added,
            subtracted,
        })
    }

    /// The count with these sums, as it is sent. It repeats no creation that came after its cell.
    fn alone(&self, cell: PlainCell) -> LoneCount {
        LoneCount { created: self.created.min(cell.opened), cell }
    }

    /// The field with only this count, if the dot is within the range.
    fn part_in(&self, range: &DotRange) -> Option<Member<Field>> {
        let tag = Tag::new(self.written, range.replica);
        (tag.stamp > range.since).then(|| Member::of_count(tag, self.alone(self.cell)))
    }
}

impl Packed<Field> {
    /// Adds to an integer that this replica has incremented before, and returns the new value.
    pub(super) fn add_to_count(&mut self, write: &Write, name: &[u8], by: i64) -> Option<i64> {
        let me = self.known_writer(write)?;
        let Found { record, span, position } = self.locate(name).ok()?;
        let body = record.body();
        let increment = Increment::of(body.value(), me as u8, by)?;
        let dot = PackedDot { by: me as u16, stamp: write.stamp(), expiry: self.expiry_of(record) };
        let mut changed = Scratch::new();
        record::append_with::<Field, _>(&mut changed, name, |out| {
            let first = out.len();
            body.append_dots_with(out, dot, self.base())?;
            body::append_value(out, first, |out| Some(increment.append(out)))
        })?;
        let sum = increment.sum;
        self.put_record(Ok(span), &changed);
        self.note_written(me, write.stamp(), Some(position));
        Some(sum)
    }

    /// Merges a field with only a later count of the replica with the index `by`.
    #[inline]
    pub(super) fn merge_field(
        &mut self,
        name: &[u8],
        theirs: &Member<Field>,
        by: u16,
    ) -> Option<()> {
        let (Tag { stamp, .. }, count) = theirs.only_count_of(self.replica(by.into()))?;
        self.rewrite_count(name, (by, stamp), |known| known.merged(stamp, count)).map(drop)
    }

    /// Merges a delta that has a later count of its sender, and no causal gap.
    #[inline]
    pub(super) fn merge_count(&mut self, delta: &CountDelta<'_>) -> Option<()> {
        let CountDelta { created, range, name, count } = *delta;
        let (by, stamp) = (self.sender_of(range, created)?, range.upto);
        self.rewrite_count(name, (by as u16, stamp), |known| known.merged(stamp, count))?;
        self.raise_seen_at(by, stamp);
        Some(())
    }

    /// Adds to this replica's count of a field, and marks that as drained, unless other changes
    /// wait for a drain. Returns the stamp up to which changes were drained before, and the count
    /// from before.
    pub(super) fn add_and_drain(
        &mut self,
        write: &Write,
        name: &[u8],
        by: i128,
    ) -> Option<(Stamp, LoneCount)> {
        let me = self.known_index_of(write.replica()).filter(|me| *me == self.drained_by())?;
        (self.takes(write) && self.reports_nothing()).then_some(())?;
        let since = Some(self.drained().stamp).filter(|since| *since < write.stamp())?;
        let known = self.rewrite_count(name, (me as u16, write.stamp()), |it| it.cell.plus(by))?;
        self.put_seen(me, write.stamp());
        self.put_drained(me, write.stamp());
        Some((since, known.alone(known.cell)))
    }

    /// As [`Packed::encode_delta`], without the counts of other replicas.
    pub(super) fn encode_own_counts(&self, out: &mut Encoder) {
        let (by, base) = (self.drained_by() as u16, self.base());
        self.encode_parts(out, self.is_rewritten(), |record, range| {
            record.count_of(by, base)?.part_in(range)
        });
    }
}

impl MemberTable<Field> {
    /// A field with only the count of the range's replica, if its dot is within the range.
    pub(super) fn count_in(&self, name: &[u8], range: &DotRange) -> Option<Member<Field>> {
        let MemberRef::Packed(record, header) = self.get(name)? else { return None };
        record.count_of(header.index_of(range.replica)?, header.base)?.part_in(range)
    }

    /// Merges a later count into a field.
    pub(super) fn merge_count(&mut self, name: &[u8], tag: Tag, count: LoneCount) -> Option<()> {
        self.rewrite_count(name, tag, |known| known.merged(tag.stamp, count)).map(drop)
    }

    /// Adds to the count of the tag's replica, and returns the count from before.
    pub(super) fn add_to_count(&mut self, name: &[u8], tag: Tag, by: i128) -> Option<LoneCount> {
        self.rewrite_count(name, tag, |known| known.cell.plus(by)).map(|it| it.alone(it.cell))
    }
}
