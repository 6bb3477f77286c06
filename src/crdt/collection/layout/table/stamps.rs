//! Finds the members of a table that a reset vector does not cover, without reading all of them.
//!
//! A large table knows the first and the last stamp of each writer, and each of its blocks knows
//! when it was last written. These bounds stay when members are removed.

use super::block::TIMES;
use super::{Member, MemberRef, MemberTable};
use crate::{ReplicaMap, Value};
use headcount_base::{Stamp, Tag};
use std::ops::Range;

/// A smaller table has no bounds, because reading it takes no time.
const BOUNDED_MIN: usize = 1_024;

#[derive(Clone, Debug, Default)]
pub(super) struct StampBounds {
    /// The first and the last stamp of each writer.
    writers: ReplicaMap<(Stamp, Stamp)>,
    /// The last of all stamps, whose time is that of the table.
    latest: Stamp,
}

/// The time of a stamp in units of about a second.
pub(super) fn time_of(stamp: Stamp) -> u64 {
    stamp.ms() >> 10
}

impl StampBounds {
    #[inline]
    pub(super) fn load(&self) {
        self.writers.load();
    }

    fn extend<V: Value>(&mut self, member: &Member<V>) {
        member.deletable_dots().for_each(|tag| self.include(tag));
    }

    #[inline]
    pub(super) fn include(&mut self, Tag { stamp, replica }: Tag) {
        let (first, last) = self.writers.get_or_insert_with(replica, || (stamp, stamp));
        (*first, *last) = (stamp.min(*first), stamp.max(*last));
        self.latest = self.latest.max(stamp);
    }

    /// The times of the dots that `vector` may not cover.
    fn beyond(&self, vector: &ReplicaMap<Stamp>) -> Range<u64> {
        let starts = self.writers.iter().filter_map(|(writer, (first, last))| {
            let covered = vector.get(writer).copied().unwrap_or_default();
            (*last > covered).then(|| time_of(covered.max(*first)))
        });
        starts.min().map_or(0..0, |start| start..time_of(self.latest) + 1)
    }
}

impl<V: Value> MemberTable<V> {
    /// Records the stamps of a member that is about to be stored in a block.
    #[inline]
    pub(super) fn note_stamps(&mut self, block: usize, member: &Member<V>) {
        if self.bounds.is_none() && self.len >= BOUNDED_MIN {
            self.begin_bounds();
        }
        self.bounds.iter_mut().for_each(|bounds| bounds.extend(member));
        self.note_written(block);
    }

    /// Records the tag of a dot that has replaced another one in a block.
    #[inline]
    pub(super) fn note_tag(&mut self, block: usize, tag: Tag) {
        self.bounds.iter_mut().for_each(|bounds| bounds.include(tag));
        self.note_written(block);
    }

    pub(super) fn note_written(&mut self, block: usize) {
        if let Some(bounds) = &self.bounds {
            self.blocks[block].set_written(time_of(bounds.latest));
        }
    }

    #[cold]
    fn begin_bounds(&mut self) {
        let bounds = self.bounds.insert(Box::default());
        for block in self.blocks.iter_mut() {
            block.iter(&self.header).for_each(|it| bounds.extend(&it.member()));
            block.set_written(time_of(bounds.latest));
        }
    }

    /// Returns false only if `vector` covers no dot in the table.
    pub(crate) fn may_have_covered(&self, vector: &ReplicaMap<Stamp>) -> bool {
        self.bounds.as_ref().is_none_or(|bounds| {
            bounds.writers.iter().any(|(writer, (first, _))| vector.get(writer) >= Some(first))
        })
    }

    /// The members that `vector` does not cover.
    pub(crate) fn uncovered(
        &self,
        vector: &ReplicaMap<Stamp>,
    ) -> impl Iterator<Item = MemberRef<'_, V>> {
        let Range { start, end } = self.bounds.as_ref().map_or(0..TIMES, |it| it.beyond(vector));
        let blocks = self
            .blocks
            .iter()
            .filter(move |it| it.written().wrapping_sub(start) % TIMES < end - start);
        blocks.flat_map(|it| it.iter(&self.header)).filter(|it| !it.member().is_covered_by(vector))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{MemberDeadline, Set, Tombstones, Write};
    use headcount_base::Replica;

    #[test]
    fn no_uncovered_member_is_missed_after_hours_of_splits_and_joins() {
        let [early, late] = [1, 2].map(|node| Replica { node, epoch: 1 });
        let (mut set, stamp) = (Set::default(), |second: u64| Stamp::at_ms(1_000 * (second + 1)));
        for at in 100..10_000u64 {
            let tag = if at % 2 == 0 {
                Tag::new(stamp(at), early)
            } else {
                Tag::new(stamp(at - 99), late)
            };
            set.change(
                &Write::new(0, tag, Tombstones::Drop),
                &at.to_le_bytes(),
                MemberDeadline::Keep,
                |()| {},
            );
        }
        for removed in [0, 8_000u64] {
            (0..removed).for_each(|at| _ = set.remove(&at.to_le_bytes(), Tombstones::Drop));
            for at in [0, 5_000, 8_000, 9_890, 9_997, 10_000] {
                let vector = [(early, stamp(at)), (late, stamp(at))].into_iter().collect();
                let all = set.members.iter().filter(|it| !it.member().is_covered_by(&vector));
                assert_eq!(set.members.uncovered(&vector).count(), all.count(), "{removed} {at}");
            }
        }
    }
}
