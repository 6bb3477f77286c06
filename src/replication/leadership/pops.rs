//! Recovers the elements that a blocking pop has removed, if the reply never reached the client
//! (Q7). Each such pop has a *ticket*, under which the store keeps a record of its elements.
//!
//! Three keys in the hidden database of tokens let any later primary act on a ticket:
//!
//! - The hash `pop records` has the popped elements under each ticket: database, key, position or
//!   member, the stamps of their write, their pop and its tenure, and the value with its end, or
//!   the score. A reclaimed record begins with the bytes `ff ff 7f` and the id of the primary. A
//!   record lasts until its elements are delivered or back, or for an hour.
//! - The set `pop marks` has the *proofs*. Each is a tenure's first stamp, and the fingerprint of
//!   an element that the tenure has removed or returned, or of a key that it has deleted. A proof
//!   lasts for two hours from that stamp.
//! - The set `pop tenures` has the first stamps of the tenures that have proofs, for as long.
//!
//! A proof is confirmed together with the reply that it stands for. A tenure's proofs cover the
//! elements of lists from before its first stamp, and all members of sorted sets, whose age a new
//! score would hide. After 100,000 proofs each one covers a key, and after as many keys one covers
//! all, which bounds their memory.
//!
//! A record can arrive before the removal, so a primary that finds no proof removes the element
//! itself. It then marks the record as reclaimed, and pushes the elements once a majority has
//! stored the mark, even if it is out of memory. A verdict without a record stays queued, and
//! passes to the next primary.
//!
//! If the reclaiming primary is killed or cut off, it may have pushed. The next primary therefore
//! leaves the record alone until it has fetched from every node of its group. If the reclaiming
//! primary is removed instead, the elements stay popped, because its push could still arrive
//! through others.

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
