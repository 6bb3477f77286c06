//! Hash fields that several replicas only increment, as those of a history. One replica's count is
//! written, sent and merged without unpacking those of the others.
//!
//! Each function that returns `None` has changed nothing. The caller then takes the general way,
//! which has the same result.

use super::dots::{Dot, DotState, Dots};
use super::member::Member;
use super::{Collection, CollectionDelta, Compact, Expiry};
use crate::wire::Encoder;
use crate::{Field, PlainCell, Write};
use headcount_base::Tag;

impl Member<Field> {
    /// A field that only one replica has incremented, the last time with this tag.
    pub(super) fn of_count(tag: Tag, cell: PlainCell) -> Member<Field> {
        let dot = Dot::new(tag.replica, tag.stamp, DotState::Live(Expiry::NONE));
        Member::new(Dots::from_buf([dot]), Field::of_cell(tag.replica, cell))
    }
}

impl Compact<Field> {
    /// Encodes the next delta. Where a field has nothing but integer counts, those of other
    /// replicas are left out: peers get them from their writers.
    pub(crate) fn encode_own_counts(&self, out: &mut Encoder) {
        match self {
            Compact::Packed(packed) => packed.encode_own_counts(out),
            Compact::Full(full) => {
                full.encode_parts(out, |name, range| full.members.count_in(name, range));
            }
        }
    }

    /// Merges a delta with one later count of its sender, in a field that has an earlier one.
    pub fn merge_count(&mut self, delta: &CollectionDelta<'_, Field>) -> Option<()> {
        let ([(name, theirs)], Some(range)) = (&*delta.members, delta.dot_range) else {
            return None;
        };
        let ([dot], Some(cell)) = (theirs.dots(), theirs.value.only_cell_of(range.replica)) else {
            return None;
        };
        let is_count = dot.replica == range.replica && dot.state() == DotState::Live(Expiry::NONE);
        (is_count && delta.reset_vector.is_empty() && delta.seen.is_empty()).then_some(())?;
        match self {
            Compact::Packed(packed) if delta.created <= packed.created() => {
                packed.merge_count(name, range, (dot.stamp, cell))
            }
            Compact::Full(full)
                if delta.created <= full.created && full.reset_vector.is_empty() =>
            {
                let Collection { members, tracking, .. } = &mut **full;
                let tracking = tracking.as_mut().filter(|it| !it.has_gap())?;
                (tracking.seen(range.replica) >= range.since).then_some(())?;
                members.merge_count(name, (dot.tag(), cell), Some(tracking.running_digest()?))?;
                tracking.raise_seen(range.replica, range.upto);
                full.note_latest_dots(theirs);
                Some(())
            }
            _ => None,
        }
    }

    /// Adds to a field that this replica has incremented before. Unlike [`Compact::count`], this
    /// returns no sum.
    pub fn add_to_count(&mut self, write: &Write, name: &[u8], by: i128) -> Option<()> {
        let Compact::Full(full) = self else {
            return self.count(write, name, by.try_into().ok()?).map(drop);
        };
        let (Collection { members, tracking, .. }, me) = (&mut **full, write.replica());
        let tracking = tracking.as_mut().filter(|it| !it.is_first_change_by(me))?;
        let before = members.add_to_count(name, (write.tag, by), tracking.running_digest())?;
        if !tracking.is_latest_baseline(name) {
            tracking.note_baseline(name, before.to_cell().contribution());
        }
        tracking.raise_seen(me, write.stamp());
        full.note_change(name);
        Some(())
    }
}
