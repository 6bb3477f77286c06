//! Sends and receives the releases of slots that move between groups under `primary-quorum` (Q6).
//!
//! Two groups must never serve a slot at the same time. A *release* tells a node of the new group
//! that the old group has stopped for good, and that the sender has all writes that were answered.
//!
//! A slot map goes ahead of a vote. So each later primary of the old group knows the map, and
//! releases the slots again. A majority of each group is thus enough to go on. If no release
//! arrives for a third of `cluster-node-timeout`, the new group serves all but decisions, which it
//! refuses after six times the timeout.
//!
//! Fetching after a release takes an anti-entropy round, which is slow for a large database. The
//! primary's batches are enough if they have all that it has answered since the slots were copied.
//! So a release names the view of that copy, unless the primary has since begun a tenure, merged
//! another node's write to these keys, or seen a change of the slots that groups keep. A receiver
//! that has copied under the same view, and has seen no such change either, needs no round.

use super::Leadership;
use super::probes::stamp_above;
use crate::caller::Now;
use crate::effects::{Effect, Effects};
use crate::facts::Facts;
use crate::peers::PeerEffect;
use crate::wire::{Packet, QuorumMessage, ReleasedBatches};
use headcount_base::{NodeId, UnixMs};
use headcount_store::Keyspace;

impl Leadership {
    /// Sends the releases that are due, and repeats them with each heartbeat. Two kinds of node
    /// send them:
    ///
    /// - The primary of the old group releases the slots to the new group, once a majority has
    ///   stored the slot map that hands them over.
    /// - A node of the new group that has fetched the slots releases them to the rest of its group.
    pub(crate) fn send_releases(&mut self, keyspace: &Keyspace, facts: Facts, now: Now) -> Effects {
        let mut effects = Effects::default();
        let Some(hand_over) = facts.moves.one_way() else { return effects };
        let (slot_map, settings) = (facts.view.slot_map(), facts.settings());
        let gives = slot_map.hand_overs().any(|(from, _)| from == settings.group);
        let mut is_released = false;
        if let Some(tenure) = self.quorum.majority_tenure_mut().filter(|_| gives) {
            if tenure.store_slot_map(slot_map.hash(), facts.logs.progress.ticket()) {
                keyspace.await_commands();
            }
            is_released = tenure.is_slot_map_stored();
        }
        let (has_fetched, heartbeat) =
            (hand_over.has_fetched(), now.mono_ms.get() / settings.heartbeat_ms());
        let state = (slot_map.hash(), is_released, has_fetched, heartbeat);
        if self.quorum.last_releases.replace(state) == Some(state) {
            return effects;
        }
        let release = |to: &str| QuorumMessage::Release {
            slot_map: slot_map.hash(),
            ceiling_ms: keyspace.last_stamp().time(),
            batches: (facts.moves.copy.view().filter(|_| to != settings.group))
                .map(|copied_in| ReleasedBatches { copied_in, seq: facts.logs.last_batch() }),
        };
        for (node, _) in facts.peers.iter().filter(|(_, peer)| peer.candidacy().is_some()) {
            let group = slot_map.group_of(*node);
            let is_due = |(from, to)| {
                to == group
                    && (is_released && from == settings.group
                        || has_fetched && to == settings.group)
            };
            if slot_map.hand_overs().any(is_due) {
                effects
                    .push(PeerEffect::SendIfRoom(*node, Packet::Quorum(release(group)).to_frame()));
            }
        }
        effects
    }

    pub(super) fn receive_release(
        &mut self,
        keyspace: &Keyspace,
        (node, ceiling_ms, batches): (NodeId, UnixMs, Option<ReleasedBatches>),
        facts: Facts,
        now: Now,
    ) -> Effects {
        if facts.moves.one_way().is_none_or(|it| it.has_fetched()) {
            return Effects::default();
        }
        let mut effects = self.observe(keyspace, stamp_above(ceiling_ms, keyspace, now));
        effects.push(Effect::SlotsReleased { node, batches, now });
        effects
    }
}
