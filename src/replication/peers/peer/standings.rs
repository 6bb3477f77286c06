//! What this node and a peer have told each other about the role of the primary.

use super::PeerState;
use crate::caller::{ConnectionId, Now};
use crate::quorum::Barrier;
use crate::wire::{Packet, Standing, VersionVector};

/// The last standing in each direction. One counts only while its connection is open.
#[derive(Debug, Default)]
pub(super) struct Standings {
    sent: Standing,
    sent_on: Option<ConnectionId>,
    received: Standing,
    received_on: Option<ConnectionId>,
    /// What the peer had when it sent its standing.
    data: Barrier,
}

impl PeerState {
    /// What the peer has said on its current connection.
    pub(crate) fn standing(&self) -> Option<&Standing> {
        (self.standings.received_on == self.incoming_id()).then_some(&self.standings.received)
    }

    /// Whether the peer waits to become the primary.
    pub(crate) fn bids(&self) -> bool {
        self.standings.received.bid.is_some() && self.standing().is_some()
    }

    /// Whether this node, which `holds` these batches, has all that the peer had when it sent its
    /// standing.
    pub(crate) fn is_caught_up_with(&self, holds: &VersionVector) -> bool {
        self.standings.data.is_passed(holds, self.sync.compared_ms())
    }

    /// Records the peer's standing. Returns true if it has become the primary since its last one.
    pub(crate) fn note_standing(&mut self, new: Standing, may: VersionVector, now: Now) -> bool {
        let (connection, known) = (self.incoming_id(), &mut self.standings);
        let has_served = new.last_served > known.received.last_served;
        (known.received, known.received_on) = (new, connection);
        known.data = Barrier::new(may, now.mono_ms);
        has_served
    }

    /// Whether the peer can be sent this standing, and does not have it.
    pub(crate) fn lacks_standing(&self, standing: &Standing) -> bool {
        let Standings { sent, sent_on, .. } = &self.standings;
        self.has_sent_notice()
            && self.out.is_some()
            && (*sent_on != self.outgoing_id() || sent != standing)
    }

    /// Sends a standing after the batches up to `seq`.
    pub(crate) fn send_standing(&mut self, seq: u64, standing: Standing, may: &VersionVector) {
        self.send_after(seq, Packet::Standing((standing.clone(), may.clone())).to_frame());
        (self.standings.sent, self.standings.sent_on) = (standing, self.outgoing_id());
    }
}
