//! When a peer was last heard, and whether it counts as alive in the roster.

use super::PeerState;
use crate::caller::{ConnectionId, Now};
use crate::peers::SilenceLimits;
use crate::peers::connection::{IncomingConnection, OutgoingConnection};
use crate::wire::{Candidacy, Claim, Contact, Service};
use headcount_base::MonoMs;

impl PeerState {
    /// How long the peer has been silent.
    pub(crate) fn away_ms(&self, now: Now) -> u64 {
        now.mono_ms.since(self.last_sign_ms())
    }

    /// Whether the peer is up and, if it is far, was heard within the time for which a near one may
    /// be silent. `silence_ms` tells how much of an absence this node has witnessed.
    pub(crate) fn is_responsive(
        &self,
        limits: SilenceLimits,
        silence_ms: impl Fn(u64) -> u64,
        now: Now,
    ) -> bool {
        self.is_up() && (!self.is_far() || silence_ms(self.away_ms(now)) <= limits.near_ms)
    }

    pub(crate) fn note_keepalive(&mut self, now: Now) {
        self.keepalive_ms = Some(now.mono_ms);
    }

    /// When the peer gave its last sign of life or, if it never did, when it became known.
    pub(super) fn last_sign_ms(&self) -> MonoMs {
        self.heard_ms.max(self.keepalive_ms).unwrap_or(self.known_ms)
    }

    /// When the peer was last heard (monotonic ms).
    pub(crate) fn heard_ms(&self) -> Option<MonoMs> {
        self.heard_ms
    }

    /// When a batch, or a part of a large frame, last arrived on the current connection.
    pub(crate) fn data_ms(&self) -> Option<MonoMs> {
        self.incoming.as_ref()?.data_ms
    }

    /// The peer's candidacy, without the time that changes in each notice.
    pub(crate) fn candidacy(&self) -> Option<Candidacy> {
        self.candidacy.map(|it| Candidacy { served_ms: 0, ..it })
    }

    /// Records a notice's candidacy. The primary of a majority counts as alive as soon as it is
    /// heard: a second primary would otherwise hand out the jobs that arrive from the first.
    pub(super) fn note_candidacy(&mut self, candidacy: Option<Candidacy>) {
        let choice = candidacy.and_then(|it| it.choice).zip(self.replica);
        if choice
            .is_some_and(|(it, peer)| it.node == peer.node_id() && it.claim == Claim::OfMajority)
        {
            self.reached_ms = self.heard_ms;
        }
        self.candidacy = candidacy;
    }

    /// Returns the contact with the peer, which `is_responsive` or not. `is_overdue` judges the
    /// length of a silence. A peer that is lost does not come back by a stall of this node.
    pub(in crate::peers) fn review_contact(
        &mut self,
        is_responsive: bool,
        is_overdue: impl Fn(u64) -> bool,
        now: Now,
    ) -> Contact {
        if is_responsive {
            self.reached_ms = Some(self.last_sign_ms());
            return Contact::Connected;
        }
        let busy_ms = self.keepalive_ms.unwrap_or(MonoMs::ZERO);
        let is_awaited = |at_ms: &MonoMs| !is_overdue(now.mono_ms.since(busy_ms.max(*at_ms)));
        self.reached_ms =
            self.reached_ms.filter(is_awaited).filter(|_| self.service() != Service::Ending);
        if self.reached_ms.is_some() { Contact::Silent } else { Contact::Lost }
    }

    /// Records that nothing listens at the peer's address. Returns whether it counted as alive.
    pub(crate) fn note_vacant(&mut self) -> bool {
        self.out.is_none() && self.reached_ms.take().is_some()
    }

    /// Whether this node's connection to the peer has this id, and has been open for some time.
    pub(crate) fn has_used(&self, connection: ConnectionId, for_ms: u64, now: Now) -> bool {
        self.out.as_ref().is_some_and(|it| {
            it.connection() == connection && it.since_ms() + for_ms <= now.mono_ms
        })
    }

    /// The earliest time at which [`PeerState::take_silent`] can return a connection.
    pub(crate) fn silent_at_ms(&self, limits: SilenceLimits, woke_ms: MonoMs) -> MonoMs {
        let out = self.out.iter().map(OutgoingConnection::since_ms);
        let since_ms = out.chain(self.incoming.iter().map(IncomingConnection::since_ms)).min();
        since_ms.map_or(MonoMs::NEVER, |it| {
            it.max(self.last_sign_ms()).max(woke_ms) + limits.of(self) + 1
        })
    }

    /// Detaches and returns the connections on which the peer was silent for longer than its
    /// limit. Time before `woke_ms`, when this node itself was stalled, does not count.
    pub(crate) fn take_silent(
        &mut self,
        limits: SilenceLimits,
        woke_ms: MonoMs,
        now: Now,
    ) -> Vec<ConnectionId> {
        let (heard_ms, silent_ms) = (self.last_sign_ms().max(woke_ms), limits.of(self));
        let is_silent = |since_ms: MonoMs| now.mono_ms.since(heard_ms.max(since_ms)) > silent_ms;
        let out = self.out.take_if(|out| is_silent(out.since_ms()));
        let incoming = self.incoming.take_if(|incoming| is_silent(incoming.since_ms()));
        let connections: Vec<ConnectionId> = out
            .map(|out| out.connection())
            .into_iter()
            .chain(incoming.map(|old| old.connection()))
            .collect();
        if !connections.is_empty() {
            self.sync.interrupt();
        }
        connections
    }
}
