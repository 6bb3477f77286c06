//! Hash fields that several replicas only increment. One replica's count is written, sent and
//! merged without unpacking those of the others.
//!
//! If a function returns `None`, the caller takes the general way, which has the same result.

use super::member::Member;
use super::tracking::DotRange;
use super::{Collection, CollectionDelta, Compact, CountDelta, Packed};
use crate::wire::Encoder;
use crate::{Field, LoneCount, Write};
use headcount_base::{Replica, Tag, prefetch};

/// A hash with a busy field and more fields than this is not packed, because each batch would read
/// all of them several times.
pub(super) const BUSY_PACKED_MAX: usize = 16;

impl Member<Field> {
    /// A field that only one replica has incremented, the last time with this tag.
    pub(super) fn of_count(tag: Tag, count: LoneCount) -> Member<Field> {
        Member::written(tag, Field::of_count(tag.replica, count))
    }

    /// The tag and the count of a field that only this replica has incremented.
    #[inline]
    pub(super) fn only_count_of(&self, writer: Replica) -> Option<(Tag, LoneCount)> {
        self.only_tag().filter(|tag| tag.replica == writer).zip(self.value.only_count_of(writer))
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

    /// Prefetches what a hash that is not packed points to, except for its fields.
    #[inline]
    pub fn load_context(&self) {
        if let Compact::Full(full) = self {
            full.tracking.as_deref().into_iter().for_each(prefetch);
            full.members.load();
        }
    }

    /// Prefetches the busy field, if there is one, and then also the field with the `other` hash.
    /// [`Compact::load_context`] has loaded what leads to them.
    #[inline]
    pub fn load_busy(&self, other: Option<u64>) {
        if let Compact::Full(full) = self
            && let Some(tracking) = &full.tracking
            && let Some(busy) = tracking.busy()
        {
            tracking.seen.load();
            [busy].into_iter().chain(other).for_each(|hash| full.members.load_block(hash));
        }
    }

    /// Merges a delta that has only later counts of its sender, in fields that have earlier ones.
    /// Returns `None` if that needs a general merge, which may find some of them merged already.
    pub fn merge_counts(
        &mut self,
        delta: &CollectionDelta<'_, Field>,
        has_changed: &mut bool,
    ) -> Option<()> {
        let Compact::Packed(packed) = self else { return None };
        packed.merge_records(delta, has_changed, Packed::merge_field)
    }

    /// Merges one such count, or changes nothing. `is_busy` says that one field will get most of
    /// the next counts, as the minute of a history does. Such a hash loses the order of its fields.
    pub fn merge_count(&mut self, delta: &CountDelta<'_>, is_busy: bool) -> Option<()> {
        let full = match self {
            Compact::Packed(packed) => {
                packed.merge_count(delta)?;
                if is_busy {
                    self.unpack_if_long();
                }
                return Some(());
            }
            Compact::Full(full) => full,
        };
        let CountDelta { created, range, name, count } = *delta;
        (is_busy && created <= full.created && full.reset_vector.is_empty()).then_some(())?;
        let Collection { members, tracking, .. } = &mut **full;
        let tracking = tracking.as_mut().filter(|it| !it.has_gap())?;
        (tracking.seen(range.replica) >= range.since).then_some(())?;
        tracking.make_busy(members, name)?;
        members.merge_count(name, delta.tag(), count)?;
        tracking.raise_seen(range.replica, range.upto);
        tracking.latest_dots.iter_mut().for_each(|latest| latest.raise(range.replica, range.upto));
        Some(())
    }

    /// Unpacks a hash in which a count has been rewritten, unless it has few fields.
    #[inline]
    fn unpack_if_long(&mut self) {
        if matches!(self, Compact::Packed(packed) if packed.len() > BUSY_PACKED_MAX) {
            self.full_mut();
        }
    }

    /// Does what [`Compact::add_to_count`] and the next drain would do, in a hash that has no other
    /// changes to report, and has reported none that are as late as the write. Returns the delta.
    pub fn add_and_drain<'n>(
        &mut self,
        write: &Write,
        name: &'n [u8],
        by: i128,
    ) -> Option<CountDelta<'n>> {
        let (created, since, before) = match self {
            Compact::Packed(packed) => {
                let (since, before) = packed.add_and_drain(write, name, by)?;
                (packed.created(), since, before)
            }
            Compact::Full(full) if !full.sends_reset_vector() => {
                let (Collection { members, tracking, .. }, me) = (&mut **full, write.replica());
                let tracking = tracking.as_mut().filter(|it| !it.is_first_change_by(me))?;
                let DotRange { since, upto, .. } = tracking.next_dot_range();
                (tracking.has_no_changes() && since == upto && since < write.stamp())
                    .then_some(())?;
                tracking.make_busy(members, name)?;
                let before = members.add_to_count(name, write.tag, by)?;
                tracking.raise_seen(me, write.stamp());
                tracking.drained = write.tag;
                (full.created, since, before)
            }
            Compact::Full(_) => return None,
        };
        self.unpack_if_long();
        let range = DotRange { replica: write.replica(), since, upto: write.stamp() };
        // The cell has just been raised by that, so it cannot overflow.
        let count = LoneCount { cell: before.cell.plus(by).unwrap_or(before.cell), ..before };
        Some(CountDelta { created, range, name, count })
    }

    /// Runs HINCRBY in place on an integer that this replica has incremented before, and returns
    /// the new value. Returns `None` for any other field, or if the value would be out of range.
    pub fn count(&mut self, write: &Write, name: &[u8], by: i64) -> Option<i64> {
        let Compact::Packed(packed) = self else { return None };
        packed.add_to_count(write, name, by)
    }

    /// Adds to a field that this replica has incremented before. Unlike [`Compact::count`], this
    /// returns no sum.
    pub fn add_to_count(&mut self, write: &Write, name: &[u8], by: i128) -> Option<()> {
        let Compact::Full(full) = self else {
            self.count(write, name, by.try_into().ok()?)?;
            self.unpack_if_long();
            return Some(());
        };
        let (Collection { members, tracking, .. }, me) = (&mut **full, write.replica());
        let tracking = tracking.as_mut().filter(|it| !it.is_first_change_by(me))?;
        tracking.make_busy(members, name)?;
        members.add_to_count(name, write.tag, by)?;
        tracking.raise_seen(me, write.stamp());
        full.note_change(name);
        Some(())
    }
}
