//! Packed collections whose members are ordered by score, and then by name.
//!
//! The position of a record is its rank, so the block needs no index. A reader finds the records by
//! their lengths, and decodes only those that a binary search visits or that it returns.

use super::super::record::{PackedRecord, part_at};
use super::{MEMBERS_MAX, Packed};
use crate::collection::Value;
use std::cmp::Ordering;
use std::ops::Range;

/// Where each record of a block begins, and where the last one ends. The offsets fit into 16 bits,
/// because no type with scores packs long members.
struct RecordOffsets([u16; MEMBERS_MAX + 1]);

impl RecordOffsets {
    #[inline]
    fn of(block: &[u8], first: usize, len: usize) -> RecordOffsets {
        let (mut offsets, mut at) = ([first as u16; MEMBERS_MAX + 1], first);
        for next in &mut offsets[1..=len] {
            at = part_at(block, at).end;
            *next = at as u16;
        }
        RecordOffsets(offsets)
    }

    /// The bytes of the records at these positions.
    #[inline]
    fn span(&self, positions: Range<usize>) -> Range<usize> {
        self.0[positions.start].into()..self.0[positions.end].into()
    }
}

/// The score and the name of the record at an offset. No score is NaN, so these pairs are totally
/// ordered; 0 and -0 are equal, as in Redis.
#[inline]
fn ranked<V: Value>(block: &[u8], at: u16) -> (f64, &[u8]) {
    let record = PackedRecord::at(block, at.into()).0;
    (V::SCORE_OF.map_or(0.0, |score_of| score_of(record.body().value())), record.name())
}

impl<V: Value> Packed<V> {
    /// Whether the position of each member is its rank.
    pub(in crate::collection) const IS_RANKED: bool = V::SCORE_OF.is_some();

    /// The rank and the score of a member.
    pub(crate) fn rank(&self, name: &[u8]) -> Option<(usize, f64)> {
        let found = self.locate(name).ok()?;
        Some((found.position, V::SCORE_OF?(found.record.body().value())))
    }

    /// The number of members for which `is_before` is true. Those must come before all others.
    pub(crate) fn partition_point(&self, is_before: impl Fn(f64, &[u8]) -> bool) -> usize {
        self.offsets(self.len()).0[..self.len()].partition_point(|at| {
            let (score, name) = ranked::<V>(&self.block, *at);
            is_before(score, name)
        })
    }

    /// The members at these ranks, with their scores. Ranks past the end are ignored.
    pub(crate) fn range(
        &self,
        ranks: Range<usize>,
    ) -> impl DoubleEndedIterator<Item = (&[u8], f64)> + ExactSizeIterator {
        let ranks = ranks.start..ranks.end.min(self.len());
        let offsets = self.offsets(if ranks.is_empty() { 0 } else { ranks.end });
        ranks.map(move |rank| {
            let (score, name) = ranked::<V>(&self.block, offsets.0[rank]);
            (name, score)
        })
    }

    /// Moves the record at the position `from` to its rank, and returns that rank. All other
    /// records must be in order.
    pub(super) fn move_to_rank(&mut self, from: usize) -> usize {
        let offsets = self.offsets(self.len());
        let moved = ranked::<V>(&self.block, offsets.0[from]);
        let is_before = |at: &u16| ranked::<V>(&self.block, *at) < moved;
        let (earlier, later) = (&offsets.0[..from], &offsets.0[from + 1..self.len()]);
        let len = offsets.span(from..from + 1).len();
        let to = if earlier.last().is_some_and(|at| !is_before(at)) {
            let to = earlier.partition_point(is_before);
            self.block[offsets.span(to..from + 1)].rotate_right(len);
            to
        } else if later.first().is_some_and(is_before) {
            let to = from + later.partition_point(is_before);
            self.block[offsets.span(from..to + 1)].rotate_left(len);
            to
        } else {
            return from;
        };
        self.put_only_changed(self.only_changed().map(|changed| match changed {
            _ if changed == from => to,
            _ if (to..from).contains(&changed) => changed + 1,
            _ if (from..=to).contains(&changed) => changed - 1,
            _ => changed,
        }));
        to
    }

    /// Returns these `len` records in the order of their ranks, unless they are in that order.
    pub(super) fn sorted(records: &[u8], len: usize) -> Option<Vec<u8>> {
        let offsets = RecordOffsets::of(records, 0, len);
        if offsets.0[..len].iter().map(|at| ranked::<V>(records, *at)).is_sorted() {
            return None;
        }
        let mut order: Vec<_> =
            (0..len).map(|at| (ranked::<V>(records, offsets.0[at]), at)).collect();
        order.sort_unstable_by(|one, other| one.partial_cmp(other).unwrap_or(Ordering::Equal));
        let mut sorted = Vec::with_capacity(records.len());
        for (_, at) in order {
            sorted.extend_from_slice(&records[offsets.span(at..at + 1)]);
        }
        Some(sorted)
    }

    /// The offsets of the first `len` records.
    #[inline]
    fn offsets(&self, len: usize) -> RecordOffsets {
        RecordOffsets::of(&self.block, self.records_at(), len)
    }
}
