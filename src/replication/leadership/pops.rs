//! Takes back the elements of blocking pops whose replies were missed (Q7).

use super::Leadership;
use crate::caller::Now;
use crate::slot_map::{SlotMap, SlotPhase};
use headcount_base::key_slot;
use headcount_store::{Keyspace, PoppedElement};

impl Leadership {
    /// Deletes the records of the pops with these tickets, and returns their elements with the last
    /// one popped first. The caller returns them to their keys once a majority has confirmed the
    /// deletion. Does nothing, and returns `None`, unless this node serves under `primary-quorum`.
    /// No script may run.
    pub fn reclaim_pops(
        &self,
        keyspace: &Keyspace,
        tickets: &[u64],
        slot_map: &SlotMap,
        now: Now,
    ) -> Option<Vec<PoppedElement>> {
        self.quorum.majority_tenure().filter(|_| self.role.serves(now.mono_ms))?;
        let group = &self.roster.entries.first()?.group;
        // Another group does not know which elements are in doubt here, and so records none that it
        // removes.
        let has_stayed = |element: &PoppedElement| {
            let assignment = slot_map.assignment(key_slot(&element.key));
            assignment.owner() == group
                && (assignment.phase() == SlotPhase::Copying
                    || assignment.requested().0 <= element.popped)
        };
        let reclaim =
            |ticket: &u64| keyspace.pop_records().reclaim(*ticket, has_stayed, now.wall_ms.get());
        let mut elements: Vec<PoppedElement> = tickets.iter().flat_map(reclaim).collect();
        elements.sort_by_key(|element| element.popped);
        elements.reverse();
        Some(elements)
    }
}
