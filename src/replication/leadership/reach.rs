//! Decides when this node stops waiting for a primary (D6). The node is then *unserved*: it runs
//! updates itself, and answers reads from the data that it has.
//!
//! Two kinds of request need more care. A read after WATCH is a decision while the node has no read
//! lease, because EXEC could commit what was computed from old data. An update that the node has
//! run as the primary is answered without a confirmation, but after a decision the connection is
//! closed instead.
//!
//! A node that has lost only its link to the primary asks for a tunnel, through which all rules
//! hold. Forwarding to a peer that still reaches the primary would not do: the waits of D2 and D5
//! would concern that peer's copy, so a count and an update of one connection could miss each
//! other.

use super::Leadership;
use crate::caller::Now;
use crate::facts::Facts;
use crate::peers::PeerState;
use headcount_base::MonoMs;

/// A node is unserved after this long without a primary. A failover after a kill takes less, and a
/// read lease has ended by then. With the delay of a tick, an update waits for at most two seconds.
const UNSERVED_MS: u64 = 1_800;
/// A primary is silent after it has missed two heartbeats.
const SILENT_MS: u64 = 1_000;

impl Leadership {
    /// Publishes whether this node is unserved. A node that knows that it has no majority is
    /// unserved at once.
    pub(super) fn review_reach(&mut self, facts: Facts, now: Now) {
        // A node that was stalled, or has run a long script, has not read its messages meanwhile.
        let stalled_ms = facts.ticks.woke_ms().max(self.review.script_ms);
        self.served_ms = self.served_ms.max(stalled_ms).max(self.last_served_ms(facts, now));
        let is_overdue = now.mono_ms >= self.served_ms + UNSERVED_MS;
        let heard_ms = self.role.followed().and_then(|node| facts.peers.get(&node)?.heard_ms());
        self.role.set_primary_silent(heard_ms.is_none_or(|it| now.mono_ms.since(it) >= SILENT_MS));
        self.role.set_unserved(is_overdue || self.role.lacks_quorum());
    }

    /// When this node becomes unserved unless it hears from a primary.
    pub(super) fn unserved_ms(&self) -> MonoMs {
        if self.role.is_unserved() { MonoMs::NEVER } else { self.served_ms + UNSERVED_MS }
    }

    /// The last sign that a primary works, besides the arrival of a probe.
    fn last_served_ms(&self, facts: Facts, now: Now) -> MonoMs {
        let followed = self.role.followed().and_then(|node| facts.peers.get(&node));
        match (self.quorum.majority_tenure(), followed) {
            _ if !facts.is_serving || !self.settings.is_wanted => now.mono_ms,
            (Some(tenure), _) if tenure.confirmed() > 0 => tenure.confirmed_ms(),
            (None, _) if self.role.is_held() => now.mono_ms,
            (_, Some(peer)) if peer.is_up() => self.last_sign_of(peer).unwrap_or_default(),
            _ => MonoMs::ZERO,
        }
    }

    /// A probe may be queued behind a long backlog, so batches and a new connection count, too. A
    /// heartbeat does not, because a primary also sends those while a script holds up all updates.
    fn last_sign_of(&self, primary: &PeerState) -> Option<MonoMs> {
        match self.sends_probes() {
            true => primary.data_ms().max(primary.connected_since_ms()),
            false => primary.heard_ms(),
        }
    }
}
