//! What the parts of the engine may ask of the peers' connections.

use super::PeerTable;
use crate::caller::Now;
use crate::wire::EncodedFrame;
use headcount_base::NodeId;

/// A change of the [`PeerTable`]. A frame for a peer without a connection is dropped.
#[derive(Debug)]
pub(crate) enum PeerEffect {
    /// Sends a frame ahead of the batches that wait.
    Send(NodeId, EncodedFrame),
    /// Sends a frame unless the connection's queue is full.
    SendIfRoom(NodeId, EncodedFrame),
    /// Sends a frame after all batches that this node has closed so far.
    SendAfterBatches(NodeId, EncodedFrame),
    SendToAll(EncodedFrame),
    /// Requests an anti-entropy round with a peer, which begins after this time.
    Compare(NodeId, Now),
    /// Requests a round with each peer. If there is a time, the rounds begin after it.
    CompareWithAll(Option<Now>),
    /// Requests a round with each peer of this node's group.
    CompareWithGroup,
    /// Sends a peer none of this node's batches so far. The peer fetches their keys in a round.
    WithholdBatches(NodeId),
    /// Dials a node that is not in the membership view, at this address.
    Dial(NodeId, String),
    /// Closes the connections with a peer. The text is the reason for the log.
    HangUp(NodeId, String),
}

impl PeerTable {
    /// Carries out an effect. `last` is this node's last batch.
    pub(crate) fn apply(
        &mut self,
        effect: PeerEffect,
        last: u64,
        is_in_my_group: impl Fn(NodeId) -> bool,
    ) {
        match effect {
            PeerEffect::Send(node, frame) => self.with(node, |peer| peer.send(frame)),
            PeerEffect::SendIfRoom(node, frame) => self.with(node, |peer| peer.send_if_room(frame)),
            PeerEffect::SendAfterBatches(node, frame) => {
                self.with(node, |peer| peer.send_after(last, frame));
            }
            PeerEffect::SendToAll(frame) => self.send_to_all(&frame),
            PeerEffect::Compare(node, now) => self.compare_after(node, now),
            PeerEffect::CompareWithAll(Some(now)) => self.compare_with_all_after(now),
            PeerEffect::CompareWithAll(None) => self.compare_with_all(),
            PeerEffect::CompareWithGroup => {
                let group = self.iter_mut().filter(|(node, _)| is_in_my_group(**node));
                group.for_each(|(_, peer)| peer.sync.request_round());
            }
            PeerEffect::WithholdBatches(node) => self.with(node, |peer| peer.note_joined(last)),
            PeerEffect::Dial(node, address) => self.dial_too(&address, node),
            PeerEffect::HangUp(node, why) => self.hang_up(node, &why),
        }
    }
}
