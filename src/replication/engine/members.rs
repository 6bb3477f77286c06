//! Admits and removes members, and closes the connections of those that are silent.

use super::ReplicationEngine;
use crate::caller::Now;
use crate::peers::{PeerState, QueuedKind, SilenceLimits};
use crate::wire::message::ControlMessage;
use crate::wire::{MemberState, Packet, ViewEntry};
use headcount_base::NodeId;

/// Minimum time of silence, several heartbeats long, after which a connection is closed. If a third
/// of `cluster-node-timeout` is longer, that applies.
const SILENT_MS_MIN: u64 = 1_500;

/// Connections.
impl ReplicationEngine {
    /// Closes the connections of silent peers, because a connection across a network partition
    /// reports no error. A new connection succeeds as soon as the network is back.
    pub(super) fn close_silent_connections(&mut self, now: Now) {
        self.peers.review_ways(self.ticks.woke_ms(), now);
        self.peers.close_silent(self.silence_limits(), self.ticks.woke_ms(), now);
    }

    pub(super) fn silence_limits(&self) -> SilenceLimits {
        let near_ms = self.silent_ms();
        SilenceLimits { near_ms, far_ms: near_ms.max(self.settings().node_timeout_ms) }
    }

    /// The time of silence after which a peer counts as silent, and the connections of one in the
    /// same region are closed.
    pub(super) fn silent_ms(&self) -> u64 {
        SILENT_MS_MIN.max(self.settings().node_timeout_ms / 3)
    }
}

/// Members.
impl ReplicationEngine {
    pub(super) fn other_members(&self) -> impl Iterator<Item = (NodeId, &PeerState)> {
        let members = self.peers.iter().filter(|(node, _)| self.view.is_member(**node));
        members.map(|(node, peer)| (*node, peer))
    }

    /// Sends the packets of the failure detector and admits the members that it has discovered.
    pub(super) fn follow_detector(&mut self, now: Now) {
        let (packets, came) = self.detector.take();
        for (node, packet) in packets {
            if let Some(peer) = self.peers.get_mut(&node) {
                peer.send_if_room(Packet::Detector(&packet).to_frame());
            }
        }
        for id in came {
            self.admit(&ViewEntry::member(id.node, id.incarnation, &id.address), now);
        }
    }

    /// Merges a node's entry into the membership view, and sends the view to all peers if that
    /// changed it.
    pub(super) fn admit(&mut self, entry: &ViewEntry, now: Now) {
        self.admit_all(std::slice::from_ref(entry), now);
    }

    /// As [`ReplicationEngine::admit`], for several entries.
    pub(super) fn admit_all(&mut self, entries: &[ViewEntry], now: Now) {
        if entries.iter().filter(|entry| self.merge_entry(entry, now)).count() > 0 {
            self.send_view();
        }
    }

    /// Returns whether the view has changed.
    fn merge_entry(&mut self, entry: &ViewEntry, now: Now) -> bool {
        let node = entry.node;
        if node == self.settings().node {
            return self.view.raise_removed(node, entry.removed);
        }
        let before = self.view.get(node).cloned();
        if !self.view.merge(entry) {
            return false;
        }
        self.ticks.wake_soon();
        self.check_side(now);

        if let Some(before) = before.as_ref().filter(|it| it.is_member()) {
            self.note_changed_member(node, before.incarnation);
        }
        let Some(after) = self.view.get(node) else { return false };
        self.peers.follow(before.as_ref(), after, self.outbound.batch_log().sent(), now);
        // A former member may have more of this node's open epochs, and will not be asked.
        if !after.is_member() || after.removed > before.map_or(0, |before| before.removed) {
            self.identity.abandon_open_epochs();
        }
        true
    }

    /// Ends the membership of a node that has left or is being removed. Returns false if it was not
    /// a member.
    pub(super) fn remove_member(&mut self, node: NodeId, state: MemberState, why: &str) -> bool {
        let incarnation = self.view.get(node).map_or(0, |entry| entry.incarnation);
        let is_removed = self.view.set_state(node, state);
        if is_removed {
            self.note_changed_member(node, incarnation);
            self.identity.abandon_open_epochs();
            self.peers.remove(node, why);
            self.ticks.wake_soon();
            self.send_view();
        }
        is_removed
    }

    fn send_view(&mut self) {
        self.stalls.set_addresses(self.view.others().map(|entry| entry.address.clone()).collect());
        let frame = ControlMessage::View(self.view.entries().to_vec()).to_frame();
        self.peers.send_latest_to_all(QueuedKind::View, &frame);
    }
}
