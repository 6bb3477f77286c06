//! Where the dot ranges of this node begin after its start.
//!
//! A crash may have lost some of the node's dots although later ones are known here. So its first
//! range starts at its latest known dot, not at the stamp up to which all dots were seen. A small
//! collection is searched for that dot. A large one records the latest dots while it is loaded and
//! merged into, since a search would hold up the first write.

use super::member::Member;
use super::tracking::DeltaTracking;
use super::{Collection, Series, Value};
use crate::ReplicaMap;
use headcount_base::{Replica, Stamp};

/// The highest number of members and tombstones that the first change searches.
const SEARCHED_MAX: usize = 512;

impl<V: Value> Collection<V> {
    /// Starts the dot ranges of `me` before its first change since this process started.
    pub(super) fn begin_dot_range(&mut self, me: Replica) {
        if let Some(tracking) = self.tracking.as_mut().filter(|it| it.is_first_change_by(me)) {
            let dots = tracking.latest_dots.take().map_or_else(|| self.latest_dots(), |it| *it);
            let own = dots.iter().filter(|(writer, _)| me.has_written_as(*writer));
            let latest = own.fold(Stamp::NEVER, |latest, (_, stamp)| latest.max(*stamp));
            self.tracking.iter_mut().for_each(|tracking| tracking.begin_dot_range(me, latest));
        }
    }

    /// Starts to record the latest dots if a merge of this many members may make the collection
    /// large before its first change.
    pub(super) fn begin_latest_dots(&mut self, members: usize) {
        let is_due =
            |it: &DeltaTracking| it.drained.replica == Replica::NOBODY && it.latest_dots.is_none();
        if self.tracking.as_deref().is_some_and(is_due)
            && self.len() + self.tombstones.len() + members > SEARCHED_MAX
        {
            self.tracking.get_or_insert_default().latest_dots = Some(Box::new(self.latest_dots()));
        }
    }

    /// Records the dots of a member that is being merged.
    pub(super) fn note_latest_dots(&mut self, member: &Member<V>) {
        if let Some(DeltaTracking { latest_dots: Some(latest), .. }) = self.tracking.as_deref_mut()
        {
            member.dots().iter().for_each(|dot| latest.raise(dot.replica, dot.stamp));
        }
    }

    fn latest_dots(&self) -> ReplicaMap<Stamp> {
        let mut latest = ReplicaMap::default();
        for member in self.members.iter() {
            member.for_each_tag(|tag| latest.raise(tag.replica, tag.stamp));
        }
        let in_series = self.series.iter().map(|(_, member)| member);
        for member in in_series.chain(self.tombstones.values().map(|it| it.member)) {
            member.dots().iter().for_each(|dot| latest.raise(dot.replica, dot.stamp));
        }
        latest
    }
}
