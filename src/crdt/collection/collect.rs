//! Garbage collection of the tombstones of members, once they are causally stable (see
//! docs/design/replication.md).

use super::member::Member;
use super::{Collection, Series, Tombstone, Value};
use crate::{Due, GcCycle, Postponed, ReplicaMap};
use headcount_base::Name;

impl<V: Value> Collection<V> {
    /// Resets what is still live in the due tombstones, so that [`Collection::collect`] can drop
    /// them later.
    ///
    /// An expired member keeps its value until this call. If a node dropped the value and then
    /// wrote to the member again, it could not tell its peers which part of the old value to reset.
    /// A field keeps a live dot if its value has lost to a concurrent one that was then removed.
    /// The next write would revive that dot only on the nodes that still have it.
    ///
    /// Members of sets have no value, but need the call in two cases. If a member was removed while
    /// another node changed its deadline, the dot of that change is still live, and is removed
    /// here. And if an earlier dot has a later deadline, it would take
    /// effect again on a peer that still has it, once a DEL here covers only the later dot.
    ///
    /// A member whose deadline is after `passed_ms` may still be live on another node. It moves to
    /// the GC cycle `now` as it is, and so does an offer that a new member may still take.
    pub(crate) fn reset_expired(&mut self, due: Due, now: GcCycle, passed_ms: u64) -> Postponed {
        let has_live_part = |member: &Member<V>| match V::COUNTS {
            true => member.latest().is_some() || member.expiry().is_stamped(),
            false => member.has_only_deadlines() || member.hides_longer_dot(),
        };
        let waits = |it: &Member<V>| it.expires_after(passed_ms) || it.has_offer_for(passed_ms);
        let due = self.tombstones.due(due).map(|it| (it.name(), it.decode().member));
        let later = due.filter(|(_, member)| waits(member) || has_live_part(member));
        let later: Vec<_> = later.map(|(name, member)| (Name::from_slice(name), member)).collect();
        let mut postponed = Postponed::Nothing;
        for (name, mut member) in later {
            postponed = postponed.max(Postponed::Unchanged);
            if !waits(&member) {
                member.remove();
                postponed = Postponed::Reset;
                if let Some(tracking) = &mut self.tracking {
                    tracking.resets.has_removals = true;
                    tracking.note(&name, usize::MAX);
                }
            }
            self.tombstones.insert(&name, &Tombstone { member, gc_cycle: now });
        }
        postponed
    }

    /// Drops the tombstones of those members that are due. If the `whole` key is causally
    /// stable, also drops the reset vector and the reset parts of live members. The caller must
    /// know that no node can bring the members back.
    pub fn collect(&mut self, due: impl Into<Due>, whole: bool) {
        self.tombstones.drop_due(due.into());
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
