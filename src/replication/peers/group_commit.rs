//! Group commit: clients that wait for peers at the same time share batches and writes.
//!
//! While a near peer has yet to answer a request for an acknowledgement, further batches and
//! requests for that peer are *deferred*. They leave when the answer arrives, or together with any
//! other frame, such as this node's answer to the peer's own request. So two busy nodes take turns,
//! and each write carries both a batch and an acknowledgement. A lone client is never deferred.
//!
//! Deferring makes a tick due, and a tick defers nothing. So a peer that stalls holds frames up for
//! `tick_ms` at most.

use super::{PeerState, PeerTable};
use headcount_base::NodeId;

impl PeerTable {
    /// Returns whether the frames that wait for a peer are deferred. The caller then has to send
    /// them after the next frame from that peer, or after the next tick.
    pub fn defer_frames(&mut self, node: NodeId) -> bool {
        let defers = self.get(&node).is_some_and(PeerState::can_defer);
        self.wants_tick |= defers;
        defers
    }

    /// Returns whether the drain for waiting clients is deferred, because no peer would be sent its
    /// batch now.
    pub(crate) fn defer_drain(&mut self) -> bool {
        let connected = self.values().filter(|peer| peer.outgoing_id().is_some());
        let all = connected.map(PeerState::can_defer).reduce(|all, can| all && can);
        let defers = !self.is_ticking && all == Some(true);
        self.wants_tick |= defers;
        defers
    }
}
