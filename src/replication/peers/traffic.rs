//! Records what happens on open connections, and sends the packets that need no decision.

use super::{PeerState, PeerTable, QueuedKind};
use crate::caller::{ConnectionId, InputFault, Now};
use crate::wire::{HealthReport, Packet, RecorderMessage};
use headcount_base::NodeId;
use headcount_store::Keyspace;
use std::collections::BTreeMap;

impl PeerTable {
    /// Whether the frames for a peer are to be written in bundles.
    pub fn takes_bundles(&self, node: NodeId) -> bool {
        self.get(&node).is_some_and(PeerState::takes_bundles)
    }

    /// Lets the batches up to `seq` go to a peer without waiting for their bundle, because a frame
    /// that bypasses the engine is about to be sent. A published message may announce these writes.
    pub fn hurry(&mut self, node: NodeId, seq: u64) {
        self.with(node, |peer| peer.hurry(seq));
    }

    /// Returns the connections to close, each with the reason for the log.
    pub fn take_closings(&mut self) -> Vec<(ConnectionId, String)> {
        std::mem::take(&mut self.closings)
    }

    /// Counts bytes that were sent or received on a connection. Received bytes are a sign of life,
    /// even while a large frame is still incomplete.
    pub fn transferred(&mut self, connection: ConnectionId, bytes: u64, now: Now) {
        if let Some((_, peer)) = self.of_connection_mut(connection) {
            peer.transferred(connection, bytes, now);
        }
    }

    /// Counts a frame that bypasses the engine as a sign of life.
    ///
    /// # Errors
    /// The connection was superseded.
    pub fn heard(&mut self, connection: ConnectionId, now: Now) -> Result<(), InputFault> {
        self.note_frame(connection, false, now).map(drop).ok_or(InputFault::Superseded)
    }

    /// Records that a peer is alive, although it is too busy to send heartbeats.
    pub fn receive_keepalive(&mut self, node: NodeId, now: Now) {
        self.with(node, |peer| peer.note_keepalive(now));
    }

    /// For each peer, the milliseconds since it was last heard.
    pub fn heard_ms(&self, now: Now) -> Vec<(NodeId, Option<u64>)> {
        self.iter().map(|(node, peer)| (*node, peer.silence_ms(now))).collect()
    }

    /// The number of other members.
    pub fn count(&self) -> usize {
        self.of_nodes.len()
    }

    /// Sends this node's health report to all connected peers.
    pub fn send_health_report(&mut self, health_report: &HealthReport) {
        self.send_to_all(&Packet::HealthReport(Box::new(health_report.clone())).to_frame());
    }

    /// The peers' recent health reports, by node id.
    pub fn health_reports(&self, now: Now) -> BTreeMap<NodeId, HealthReport> {
        let health_report =
            |(node, peer): (&NodeId, &PeerState)| Some((*node, peer.health_report(now)?.clone()));
        self.iter().filter_map(health_report).collect()
    }

    /// Asks all peers to sync their logs once they have this node's batches up to `last`.
    pub(crate) fn request_syncs(&mut self, last: u64) {
        self.send_to_all_after(last, &Packet::DiskRequest(()).to_frame());
    }

    /// Sends a message to a peer's recorder. A poll follows this node's batches up to `last`. Of
    /// the large messages, only the latest stays queued.
    pub(crate) fn send_to_recorder(&mut self, node: NodeId, message: RecorderMessage, last: u64) {
        let Some(peer) = self.get_mut(&node) else { return };
        let frame = |message| Packet::Recorder(message).to_frame();
        match message {
            RecorderMessage::Question(_) | RecorderMessage::Answer(_) => {
                peer.send_after(last, frame(message));
            }
            RecorderMessage::Parcel(_) => peer.send_latest(QueuedKind::Parcel, frame(message)),
            RecorderMessage::FeedPage(_) => peer.send_latest(QueuedKind::FeedPage, frame(message)),
            _ => peer.send_if_room(frame(message)),
        }
    }

    /// Sends the fingerprints of this node's new claims to the connected nodes of its group, and
    /// those of all its claims on each new connection.
    pub(crate) fn send_claims(
        &mut self,
        keyspace: &Keyspace,
        is_in_my_group: impl Fn(NodeId) -> bool,
    ) {
        let frame =
            |claims: Vec<u64>| (!claims.is_empty()).then(|| Packet::Claims(claims).to_frame());
        let unsent = frame(keyspace.claims.take_unsent());
        for (_, peer) in self.iter_mut().filter(|(node, _)| is_in_my_group(**node)) {
            peer.send_claims(unsent.as_ref(), || frame(keyspace.claims.fingerprints()));
        }
    }
}
