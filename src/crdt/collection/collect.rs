//! Garbage collection of member tombstones that are causally stable: every node has confirmed them
//! (see docs/design/replication.md).

use super::member::Member;
use super::{Collection, Series, Value};
use crate::{GcEpoch, ReplicaMap};

impl<V: Value> Collection<V> {
    /// Forgets what is still live in the tombstones up to the GC epoch `upto`, before
    /// [`Collection::collect`] drops them. Returns whether peers have to receive the change.
    ///
    /// An expired member keeps its value until then. A node that dropped the member with its value
    /// and wrote to it anew could not tell its peers which part of the old value to forget. Sets do
    /// not need this for expired members, which have no value. But if a member was removed while
    /// another node changed its deadline, the dot of that change is live, and older releases would
    /// keep the member because of it. And an earlier dot that would last longer counts again on a
    /// peer that still has it, if a DEL here covers only the later one.
    pub fn forget_expired(&mut self, upto: GcEpoch, now: GcEpoch) -> bool {
        let has_live_part = |member: &Member<V>| match V::COUNTS {
            true => member.is_live(),
            false => member.has_only_deadlines() || member.hides_longer_dot(),
        };
        let mut count = 0;
        for (name, tombstone) in &mut self.tombstones {
            if tombstone.gc_epoch <= upto && has_live_part(&tombstone.member) {
                tombstone.member.remove();
                tombstone.gc_epoch = now;
                count += 1;
                if let Some(tracking) = &mut self.tracking {
                    tracking.note(name, usize::MAX);
                }
            }
        }
        count > 0
    }

    /// Drops the tombstones of members up to the GC epoch `upto` and, if the `whole` key is
    /// confirmed, everything that is forgotten. Sound only once nothing can bring the members back.
    pub fn collect(&mut self, upto: GcEpoch, whole: bool) {
        self.tombstones.retain(|_, tombstone| tombstone.gc_epoch > upto);
        if !whole {
            return;
        }
        self.reset_vector = ReplicaMap::default();
        if self.has_reset_parts() {
            self.members.edit_partly_reset(Member::collect);
            for name in self.series.partly_reset() {
                if let Some(mut member) = self.series.get(&name) {
                    member.collect();
                    self.series.put(&name, member);
                }
            }
        }
        if let Some(tracking) = &mut self.tracking {
            tracking.clear_reset_parts();
        }
    }
}
