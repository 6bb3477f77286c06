//! Hands out the frames to send on open connections, and records the peers' signs of life.

use crate::caller::{ConnectionId, InputFault, Now};
use crate::engine::ReplicationEngine;
use crate::engine::disk::{last_sendable, may_send_to};
use crate::identity::ReplicaIdentity;
use crate::journal::Journal;
use crate::members::MembershipView;
use crate::outbound::BatchAudience;
use crate::outbound::Outbound;
use crate::peers::{HeldFrames, PeerState, PeerTable};
use crate::wire::{EncodedFrame, HealthReport, Packet};
use headcount_base::NodeId;
use headcount_store::Keyspace;
use std::collections::BTreeSet;

/// The parts of the engine that serve open connections. They change neither keys nor members.
pub struct Traffic<'e> {
    peers: &'e mut PeerTable,
    outbound: &'e mut Outbound,
    view: &'e MembershipView,
    identity: &'e ReplicaIdentity,
    journal: Option<&'e Journal>,
    holding: &'e BTreeSet<NodeId>,
}

impl ReplicationEngine {
    /// Borrows the parts that serve open connections.
    #[inline]
    pub fn traffic(&mut self) -> Traffic<'_> {
        let ReplicationEngine { peers, outbound, view, identity, journal, holding, .. } = self;
        Traffic { peers, outbound, view, identity, journal: journal.as_ref(), holding }
    }
}

impl Traffic<'_> {
    /// Returns the next frame to write to a connection that this node dialled.
    pub fn next_frame(&mut self, connection: ConnectionId) -> Option<EncodedFrame> {
        let (node, _) = self
            .peers
            .of_connection(connection)
            .filter(|(_, it)| it.outgoing_id() == Some(connection))?;
        if !may_send_to(self.journal, node) {
            return None;
        }
        let (reader, me) =
            (BatchAudience::of(self.view.is_in_my_group(node)), self.identity.replica());
        let last = last_sendable(self.journal, self.identity);
        let peer = self.peers.get_mut(&node)?;
        let frame = peer.next_frame((self.outbound.batch_log(), reader), me, last);
        self.outbound.note_sent(peer.last_sent());
        frame
    }

    /// Whether the frames for a peer are to be written in bundles.
    pub fn takes_bundles(&self, node: NodeId) -> bool {
        self.peers.get(&node).is_some_and(PeerState::takes_bundles)
    }

    /// Lets the batches for a peer go without waiting for their bundle, because a frame that
    /// bypasses the engine is about to be sent. A published message may announce these writes.
    pub fn hurry(&mut self, node: NodeId) {
        let last = self.outbound.batch_log().last();
        self.peers.get_mut(&node).into_iter().for_each(|peer| peer.hurry(last));
    }

    /// Iterates over the connections for which [`Traffic::next_frame`] may have a frame.
    pub fn connections_with_frames(&self) -> impl Iterator<Item = ConnectionId> {
        self.peers.iter().filter_map(|(node, peer)| self.connection_with_frames(*node, peer))
    }

    /// Like [`Traffic::connections_with_frames`], for the connection to one peer.
    pub fn connection_with_frames_to(&self, node: NodeId) -> Option<ConnectionId> {
        self.connection_with_frames(node, self.peers.get(&node)?)
    }

    /// The connections on which this node sends, each with the node id of its peer.
    pub fn outgoing_connections(&self) -> Vec<(NodeId, ConnectionId)> {
        self.peers.outgoing_ids().collect()
    }

    /// Returns the connections to close, each with the reason for the log.
    pub fn take_closings(&mut self) -> Vec<(ConnectionId, String)> {
        self.peers.take_closings()
    }

    /// Counts bytes that were sent or received on a connection. Received bytes are a sign of life,
    /// even while a large frame is still incomplete.
    pub fn transferred(&mut self, connection: ConnectionId, bytes: u64, now: Now) {
        self.peers.transferred(connection, bytes, now);
    }

    /// Counts a frame that bypasses the engine as a sign of life.
    ///
    /// # Errors
    /// The connection was superseded.
    pub fn heard(&mut self, connection: ConnectionId, now: Now) -> Result<(), InputFault> {
        self.peers.heard(connection, false, now).map(drop).ok_or(InputFault::Superseded)
    }

    /// Whether so many frames of a connection are held that no more may be read from it. The caller
    /// has to report the peer as [`heard`](Traffic::heard) meanwhile.
    pub fn is_held_up(&self, connection: ConnectionId) -> bool {
        let peer = self.peers.of_connection(connection).filter(|_| !self.holding.is_empty());
        peer.and_then(|(_, peer)| peer.held()).is_some_and(HeldFrames::is_full)
    }

    /// Records that a peer is alive, although it is too busy to send heartbeats.
    pub fn receive_keepalive(&mut self, node: NodeId, now: Now) {
        if let Some(peer) = self.peers.get_mut(&node) {
            peer.note_keepalive(now);
        }
    }

    /// Sends this node's health report to all connected peers.
    pub fn send_health_report(&mut self, health_report: &HealthReport) {
        self.peers.send_to_all(&Packet::HealthReport(Box::new(health_report.clone())).to_frame());
    }

    /// Sends the fingerprints of this node's new claims to the connected nodes of its group, and
    /// those of all its claims on each new connection.
    pub fn send_claims(&mut self, keyspace: &Keyspace) {
        let frame =
            |claims: Vec<u64>| (!claims.is_empty()).then(|| Packet::Claims(claims).to_frame());
        let unsent = frame(keyspace.claims.take_unsent());
        for entry in self.view.others().filter(|entry| self.view.is_in_my_group(entry.node)) {
            if let Some(peer) = self.peers.get_mut(&entry.node) {
                peer.send_claims(unsent.as_ref(), || frame(keyspace.claims.fingerprints()));
            }
        }
    }

    fn connection_with_frames(&self, node: NodeId, peer: &PeerState) -> Option<ConnectionId> {
        peer.connection_with_frames(
            self.outbound.batch_log(),
            BatchAudience::of(self.view.is_in_my_group(node)),
        )
    }
}
