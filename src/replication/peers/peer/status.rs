//! What INFO and CLUSTER NODES report of a peer.

use super::PeerState;
use crate::caller::Now;
use crate::outbound::Unconfirmed;
use crate::peers::connection::{IncomingConnection, OutgoingConnection};
use crate::status::{Health, PeerStatus};
use crate::wire::Service;
use headcount_base::{MonoMs, NodeId};

impl PeerState {
    /// Whether the peer serves clients, as far as is known.
    pub(crate) fn service(&self) -> Service {
        self.service.unwrap_or_default()
    }

    /// The time since the peer was last heard; `None` if it never was.
    pub(crate) fn silence_ms(&self, now: Now) -> Option<u64> {
        age_ms(self.heard_ms, now)
    }

    /// The time since this node has known of the peer.
    pub(crate) fn known_for_ms(&self, now: Now) -> u64 {
        now.mono_ms.since(self.known_ms)
    }

    /// Whether the peer has last reported a connection from a node.
    pub(crate) fn reaches(&self, node: NodeId) -> bool {
        self.version_report().is_some_and(|it| it.report.met.iter().any(|(met, _)| *met == node))
    }

    /// Whether a keepalive has arrived in the last `period_ms`.
    pub(crate) fn has_sent_keepalive(&self, period_ms: u64, now: Now) -> bool {
        age_ms(self.keepalive_ms, now).is_some_and(|age_ms| age_ms <= period_ms)
    }

    pub(crate) fn status(
        &self,
        (node, group): (NodeId, String),
        health: Health,
        (unconfirmed, data_age_ms): (Unconfirmed, u64),
        now: Now,
    ) -> PeerStatus {
        PeerStatus {
            node,
            group,
            address: self.address.clone(),
            health,
            clients: self.clients.clone(),
            service: self.service(),
            out_age_ms: age_ms(self.out.as_ref().map(OutgoingConnection::since_ms), now),
            in_age_ms: age_ms(self.incoming.as_ref().map(IncomingConnection::since_ms), now),
            last_contact_ms: self.silence_ms(now),
            unconfirmed_batches: unconfirmed.batches,
            unconfirmed_deltas: unconfirmed.deltas,
            lag_ms: age_ms(unconfirmed.since_ms, now).unwrap_or(0),
            data_age_ms,
            clock_offset_ms: self.clock.offset.offset_ms(),
            clocks_differ_ms: self.clock.offset.surely_off_ms().unwrap_or(0),
            stamps_refused: self.clock.is_refused(),
            bytes_in: self.bytes_in,
            bytes_out: self.bytes_out,
            syncing: self.sync.is_pulling(),
            place: self.place.clone(),
            round_trip_ms: self.clock.offset.round_trip_ms(),
            relay: self.relay(),
        }
    }
}

/// The time since a moment on the monotonic clock.
fn age_ms(at_ms: Option<MonoMs>, now: Now) -> Option<u64> {
    at_ms.map(|at_ms| now.mono_ms.since(at_ms))
}
