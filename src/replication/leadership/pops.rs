//! Recovers the elements that a blocking pop has removed, if the reply never reached the client
//! (Q7). Each such pop has a *ticket*, under which the store keeps a record of its elements.

use super::Leadership;
use crate::caller::Now;
use crate::slot_map::{SlotMap, SlotPhase};
use headcount_base::key_slot;
use headcount_store::{Keyspace, PoppedElement};

impl Leadership {
    /// Deletes the records of the pops with these tickets, and returns their elements, the last one
    /// popped first. The caller pushes the elements back to their keys once a majority has
    /// confirmed the deletion of the records.
    ///
    /// Unless this node serves as the primary, this does nothing and returns `None`. No script may
    /// run.
    pub fn reclaim_pops(
        &self,
        keyspace: &Keyspace,
        tickets: &[u64],
        slot_map: &SlotMap,
        now: Now,
    ) -> Option<Vec<PoppedElement>> {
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
        let reclaim =
            |ticket: &u64| keyspace.pop_records().reclaim(*ticket, has_stayed, now.wall_ms.get());
        let mut elements: Vec<PoppedElement> = tickets.iter().flat_map(reclaim).collect();
        elements.sort_by_key(|element| element.popped);
        elements.reverse();
        Some(elements)
    }
}
