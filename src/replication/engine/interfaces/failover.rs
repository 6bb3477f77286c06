//! Takes the directives, commands and events that decide which node is the primary.

use crate::caller::Now;
use crate::engine::ReplicationEngine;
use crate::quorum::{Follower, Tenure};
use crate::roster::NoSuccessor;
use crate::settings::PrimarySettings;
use crate::slot_map::SlotPhase;
use crate::wire::{Packet, QuorumMessage};
use headcount_base::{NodeId, key_slot};
use headcount_store::{Keyspace, PoppedElement};

/// Changes this node's [`Roles`](crate::Roles), and acts in them.
pub struct Failover<'e> {
    engine: &'e mut ReplicationEngine,
}

impl ReplicationEngine {
    /// Borrows the engine to change the primary, or to act as one.
    #[inline]
    pub fn failover(&mut self) -> Failover<'_> {
        Failover { engine: self }
    }
}

impl Failover<'_> {
    /// Applies the directives that concern the primary.
    pub fn configure_primary(&mut self, settings: PrimarySettings) {
        let engine = &mut *self.engine;
        if settings.priority != engine.roles.settings.priority {
            engine.roles.election.end_appointment();
        }
        (engine.roles.succession.is_wanted, engine.gate.is_patient) =
            (settings.is_wanted, settings.is_wanted);
        (engine.roles.settings, engine.roles.review.is_due) = (settings, true);
        engine.merger.quorum_prefixes =
            engine.needs_quorum().then(|| engine.roles.settings.prefixes.clone());
    }

    /// Says whether this node refuses writes because of its disk.
    pub fn set_disk_failing(&mut self, is_failing: bool) {
        let engine = &mut *self.engine;
        engine.roles.review.is_due |= engine.roles.review.is_disk_failing != is_failing;
        engine.roles.review.is_disk_failing = is_failing;
    }

    /// Records that a dial was refused, or closed without an answer: the node's process has ended.
    pub fn note_vacant(&mut self, address: &str, now: Now) {
        if self.engine.peers.note_vacant(address) {
            self.engine.review_soon(now);
        }
    }

    /// Asks the primary of a group to hand over to the node `to`, or to the best other one.
    ///
    /// # Errors
    /// No such node can take the role.
    pub fn fail_over(
        &mut self,
        group: &str,
        to: Option<NodeId>,
        now: Now,
    ) -> Result<(), NoSuccessor> {
        let engine = &mut *self.engine;
        match engine.peers.get_mut(&engine.roles.roster.successor(group, to)?) {
            Some(peer) => peer.send(Packet::Appointment(()).to_frame()),
            None => engine.accept_appointment(now),
        }
        Ok(())
    }

    /// Makes the connected nodes of this group its only voters, and this node their primary.
    pub fn take_over(&mut self, keyspace: &Keyspace, now: Now) {
        let engine = &mut *self.engine;
        let group = engine.roles.roster.of_group(&engine.identity.settings().group);
        let mut voters: Vec<NodeId> = group.filter(|it| it.is_online()).map(|it| it.node).collect();
        voters.sort_unstable();
        engine.abandon_tenure(keyspace);
        engine.roles.quorum.voters.force(voters);
        engine.accept_appointment(now);
    }

    /// Does what [`Confirmations::request`](crate::service::Confirmations::request) has asked for,
    /// and returns the peers that were probed. The batches for the others can wait for the next
    /// tick. No script may run.
    pub fn probe(&mut self, keyspace: &Keyspace, now: Now) -> Vec<NodeId> {
        let has_probed = self.engine.advance_tenure(keyspace, now);
        self.engine
            .roles
            .quorum
            .tenure
            .iter()
            .filter(|_| has_probed)
            .flat_map(Tenure::last_probed)
            .collect()
    }

    /// Tells the primary that this node is about to end. It should stay as long as it
    /// [`has_vote`](crate::Roles::has_vote), so that no reply is left in doubt (Q8).
    pub fn stop_voting(&mut self, now: Now) {
        let engine = &mut *self.engine;
        if !std::mem::replace(&mut engine.roles.quorum.is_stopping, true)
            && let Some(Follower { primary, vote, .. }) = engine.roles.quorum.follower
            && let Some(peer) = engine.peers.get_mut(&primary)
        {
            let packet = Packet::Quorum(QuorumMessage::Stopping { vote });
            peer.send_after(engine.outbound.batch_log().last(), packet.to_frame());
            engine.review_soon(now);
        }
    }

    /// Takes back the elements of blocking pops whose replies were missed (Q7).
    ///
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
        let engine = &*self.engine;
        engine
            .roles
            .quorum
            .tenure
            .as_ref()
            .filter(|_| engine.roles.primary_role().serves(now.mono_ms))?;
        // Another group does not know which elements are in doubt here, and so marks none.
        let has_stayed = |element: &PoppedElement| {
            let assignment = engine.view.slot_map().assignment(key_slot(&element.key));
            assignment.owner() == engine.settings().group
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
