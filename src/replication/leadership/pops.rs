//! Recovers the elements that a blocking pop has removed, if the reply never reached the client
//! (Q7). Each such pop has a *ticket*, under which the store keeps a record of its elements.

use super::Leadership;
use crate::caller::Now;
use crate::slot_map::{SlotMap, SlotPhase};
use headcount_base::key_slot;
use headcount_store::{Keyspace, PoppedElement, ReclaimedPop};

impl Leadership {
    /// Reclaims the pops with these tickets, except those that an earlier primary may have
    /// returned. The caller waits for a majority, and then calls `PopRecords::return_popped`.
    ///
    /// Unless this node serves as the primary, this does nothing and returns `None`. No script may
    /// run.
    pub fn reclaim_pops(
        &self,
        keyspace: &Keyspace,
        tickets: &[u64],
        slot_map: &SlotMap,
        now: Now,
    ) -> Option<Vec<ReclaimedPop>> {
        self.role.serves(now.mono_ms).then_some(())?;
        let group = &self.roster.entries.first()?.group;
        // An element is put back only if its slot has stayed with this group since the pop. Another
        // group does not record which elements it removes, so it may have handed this one out.
        let has_stayed = |element: &PoppedElement| {
            let assignment = slot_map.assignment(key_slot(&element.key));
            assignment.owner() == group
                && (assignment.phase() == SlotPhase::Copying
                    || assignment.requested().0 <= element.popped)
        };
        // The writes of a removed node can still arrive through others.
        let has_members = self.quorum.tenure.as_ref().is_some_and(|it| it.has_fetched_members);
        let has_all_of = |node| has_members && self.roster.member(node).is_some();
        let reclaim = |ticket: &u64| {
            keyspace.pop_records().reclaim(*ticket, has_stayed, has_all_of, now.wall_ms.get())
        };
        Some(tickets.iter().filter_map(reclaim).collect())
    }
}
