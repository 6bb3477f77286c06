//! Carries envelopes of the consensus protocol between this node's consensus thread and its peers.

use super::shared::{PeerConnection, PeerContext};
use super::wire::ConnectionError;
use headcount_base::NodeId;
use headcount_node::Consensus;
use headcount_paxos::router::PeerId;
use headcount_replication::EncodedFrame;
use headcount_replication::message::KIND_ENVELOPES;
use std::future::pending;

/// Completes when envelopes wait to be sent. Never completes on a node without linearizable keys.
pub(crate) async fn waiting(consensus: Option<&Consensus>) {
    match consensus {
        Some(consensus) => consensus.queued.notified().await,
        None => pending().await,
    }
}

/// Passes waiting envelopes to the peers' connections. Envelopes for peers without a connection are
/// dropped; the protocol tolerates lost messages.
pub(crate) fn send(shared: &PeerContext) {
    let Some(consensus) = &shared.node.consensus else { return };
    let waiting = consensus.take_outgoing();
    let connections = shared.engine(|engine, _| engine.peers.outgoing_ids().collect::<Vec<_>>());
    for outgoing in waiting {
        let frame = EncodedFrame::new(KIND_ENVELOPES, outgoing.envelope);
        let is_meant = |peer: NodeId| outgoing.to.is_none_or(|to| to == PeerId(peer.get()));
        for (_, connection) in connections.iter().filter(|(peer, _)| is_meant(*peer)) {
            shared.post(*connection, &frame);
        }
    }
}

/// Handles a frame of envelopes from a peer.
pub(crate) fn receive(connection: &PeerConnection, payload: &[u8]) -> Result<(), ConnectionError> {
    connection.shared.engine(|engine, now| engine.peers.heard(connection.id, now))?;
    deliver(connection, payload);
    Ok(())
}

/// Passes envelopes to the consensus thread.
pub(crate) fn deliver(connection: &PeerConnection, payload: &[u8]) {
    if let Some(consensus) = &connection.shared.node.consensus {
        consensus.receive(PeerId(connection.peer.get()), payload.to_vec());
    }
}
