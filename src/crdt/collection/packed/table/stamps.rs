//! Finds the members of a table that a reset vector does not cover, without reading all of them.
//!
//! A large table knows the first and the last stamp of each writer, and each of its blocks knows
//! when it was last written. These bounds stay when members are removed.

use super::{Member, MemberRef, MemberTable};
use crate::{ReplicaMap, Value};
use headcount_base::Stamp;

/// A smaller table has no bounds, because reading it takes no time.
const BOUNDED_MIN: usize = 1_024;

/// The first and the last stamp of each writer.
pub(super) type StampBounds = ReplicaMap<(Stamp, Stamp)>;

/// The time of a stamp in units of about a second, as a block stores it.
fn coarse(stamp: Stamp) -> u32 {
    u32::try_from(stamp.ms() >> 10).unwrap_or(u32::MAX)
}

/// Extends the bounds by a member's dots, and returns the coarse time of the latest.
fn extend<V: Value>(bounds: &mut StampBounds, member: &Member<V>) -> u32 {
    let mut latest = Stamp::NEVER;
    for tag in member.deletable_dots() {
        let (first, last) = bounds.get_or_insert_with(tag.replica, || (tag.stamp, tag.stamp));
        (*first, *last) = (tag.stamp.min(*first), tag.stamp.max(*last));
        latest = latest.max(tag.stamp);
    }
    coarse(latest)
}

impl<V: Value> MemberTable<V> {
    /// Records the stamps of a member that is about to be stored in a block.
    #[inline]
    pub(super) fn note_stamps(&mut self, block: usize, member: &Member<V>) {
        if self.bounds.is_none() && self.len >= BOUNDED_MIN {
            self.begin_bounds();
        }
        if let Some(bounds) = &mut self.bounds {
            let block = &mut self.blocks[block];
            block.written = block.written.max(extend(bounds, member));
        }
    }

    #[cold]
    fn begin_bounds(&mut self) {
        let bounds = self.bounds.insert(Box::default());
        for block in self.blocks.iter_mut() {
            let times = block.iter(&self.header).map(|it| extend(bounds, &it.member()));
            block.written = times.max().unwrap_or_default();
        }
    }

    /// Returns false only if `vector` covers no dot in the table.
    pub(crate) fn may_have_covered(&self, vector: &ReplicaMap<Stamp>) -> bool {
        self.bounds.as_ref().is_none_or(|bounds| {
            bounds.iter().any(|(writer, (first, _))| vector.get(writer) >= Some(first))
        })
    }

    /// The members that `vector` does not cover.
    pub(crate) fn uncovered(
        &self,
        vector: &ReplicaMap<Stamp>,
    ) -> impl Iterator<Item = MemberRef<'_, V>> {
        let since = self.bounds.as_ref().map_or(Some(0), |bounds| {
            let times = bounds.iter().filter_map(|(writer, (first, last))| {
                let covered = vector.get(writer).copied().unwrap_or_default();
                (*last > covered).then(|| coarse(covered.max(*first)))
            });
            times.min()
        });
        let blocks = self.blocks.iter().filter(move |it| since.is_some_and(|at| it.written >= at));
        blocks.flat_map(|it| it.iter(&self.header)).filter(|it| !it.member().is_covered_by(vector))
    }
}
