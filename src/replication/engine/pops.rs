//! Takes back the elements of blocking pops whose replies were missed (Q7).

use super::ReplicationEngine;
use crate::caller::Now;
use crate::quorum::Barrier;
use crate::roster::RosterEntry;
use crate::slot_map::SlotPhase;
use headcount_base::key_slot;
use headcount_store::{Keyspace, PoppedElement};

impl ReplicationEngine {
    /// Lets this node stop marking removals once it has the pops of all its group's `peers`.
    pub(super) fn end_doubt(&mut self, peers: &[&RosterEntry]) {
        let Some(tenure) = self.quorum.tenure.as_mut().filter(|it| !it.has_fetched_all) else {
            return;
        };
        let is_fetched = |it: &&RosterEntry| {
            let compared_ms = self.peers.get(&it.node).and_then(|peer| peer.sync.compared_ms());
            let is_passed = |data: &Barrier| data.is_passed(self.versions.holds(), compared_ms);
            tenure.has_vote_of(it.node) && tenure.data_of(it.node).is_some_and(is_passed)
        };
        // The pops of a removed node can still arrive through others, and it does not vote.
        let is_none_removed = self.view.count_known() == self.view.members().count();
        tenure.has_fetched_all =
            tenure.is_established() && is_none_removed && peers.iter().all(is_fetched);
    }

    /// Deletes the records of these tickets, and returns their elements with the last one popped
    /// first. The caller returns them to their keys once a majority has confirmed the deletion.
    /// Does nothing, and returns `None`, unless this node serves under `primary-quorum`. No script
    /// may run.
    pub fn reclaim_pops(
        &self,
        keyspace: &Keyspace,
        tickets: &[u64],
        now: Now,
    ) -> Option<Vec<PoppedElement>> {
        self.quorum.tenure.as_ref().filter(|_| self.primary_role().serves(now.mono_ms))?;
        // Another group does not know which elements are in doubt here, and so marks none.
        let has_stayed = |element: &PoppedElement| {
            let assignment = self.view.slot_map().assignment(key_slot(&element.key));
            assignment.owner() == self.settings().group
                && (assignment.phase() == SlotPhase::Copying
                    || assignment.requested().0 <= element.popped)
        };
        let reclaim = |ticket: &u64| keyspace.reclaim_pop(*ticket, has_stayed, now.wall_ms.get());
        let mut elements: Vec<PoppedElement> = tickets.iter().flat_map(reclaim).collect();
        elements.sort_by_key(|element| element.popped);
        elements.reverse();
        Some(elements)
    }
}
