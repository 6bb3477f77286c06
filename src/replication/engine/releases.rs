//! Sends and receives the releases of slots that change hands under `primary-quorum` (Q6).

use super::ReplicationEngine;
use super::quorum::latest_fence_ms;
use crate::caller::Now;
use crate::wire::{Packet, QuorumMessage, ReleasedBatches};
use headcount_base::{NodeId, Stamp, UnixMs};
use headcount_store::Keyspace;

impl ReplicationEngine {
    /// Tells the nodes that get slots if they may fetch them from this one, and repeats that with
    /// each heartbeat.
    pub(super) fn send_releases(&mut self, keyspace: &Keyspace, now: Now) {
        let copied_in = self.moves.copy.view();
        let Some(hand_over) = self.moves.one_way() else { return };
        let (slot_map, settings) = (self.view.slot_map(), self.identity.settings());
        let gives = slot_map.hand_overs().any(|(from, _)| from == settings.group);
        let mut is_released = false;
        if let Some(tenure) = self.roles.quorum.tenure.as_mut().filter(|_| gives) {
            if tenure.store_slot_map(slot_map.hash(), self.progress.ticket()) {
                keyspace.await_commands();
            }
            is_released = tenure.is_slot_map_stored();
        }
        let has_fetched = hand_over.has_fetched();
        let state = (
            slot_map.hash(),
            is_released,
            has_fetched,
            now.mono_ms.get() / settings.heartbeat_ms(),
        );
        if self.roles.quorum.last_releases.replace(state) == Some(state) {
            return;
        }
        let seq = self.outbound.batch_log().last();
        let release = |to: &str| QuorumMessage::Release {
            slot_map: slot_map.hash(),
            fence_ms: keyspace.last_stamp().time(),
            batches: copied_in
                .filter(|_| to != settings.group)
                .map(|copied_in| ReleasedBatches { copied_in, seq }),
        };
        for (node, peer) in self.peers.iter_mut().filter(|(_, peer)| peer.candidacy().is_some()) {
            let is_due = |(from, to)| {
                to == slot_map.group_of(*node)
                    && (is_released && from == settings.group
                        || has_fetched && to == settings.group)
            };
            if slot_map.hand_overs().any(is_due) {
                peer.send_if_room(Packet::Quorum(release(slot_map.group_of(*node))).to_frame());
            }
        }
    }

    pub(super) fn receive_release(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
        fence_ms: UnixMs,
        batches: Option<ReleasedBatches>,
        now: Now,
    ) {
        if let Some(hand_over) = self.moves.one_way().filter(|it| !it.has_fetched()) {
            hand_over.note_release(node, batches, now);
            let stamp = Stamp::at(fence_ms.min(latest_fence_ms(keyspace, now)) + 1);
            self.keep_below_ceiling(keyspace, stamp);
            keyspace.observe(stamp);
            self.ticks.wake_now(now);
        }
    }
}
