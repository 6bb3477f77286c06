//! Decides when this node executes commands as the primary of its group, as a state machine without
//! I/O. docs/design/primary.md explains the rules.
//!
//! A node *follows* the one that it has chosen from the roster. If that is the node itself, it
//! *bids* for the role. Its peers *consent* once they have stopped acting as the primary, and say
//! what data they have. The node *serves* when it has all consents and that data.

use super::primary_role::PrimaryRole;
use super::stalls::BUSY_TIMEOUTS;
use crate::wire::{Consent, Service, Standing};
use headcount_base::{MonoMs, NodeId};
use std::sync::Arc;

/// What this node knows of its group at one moment.
#[derive(Debug)]
pub(crate) struct GroupFacts {
    pub(crate) node: NodeId,
    /// The node that this one has chosen, and the node to which it sends requests for that one.
    pub(crate) route: Option<(NodeId, NodeId)>,
    /// Whether this node asks for votes instead of consents (`primary-quorum`).
    pub(crate) has_tenure: bool,
    pub(crate) peers: Vec<PeerFacts>,
    /// The monotonic time.
    pub(crate) now_ms: MonoMs,
    /// The time of silence after which nodes close their connections.
    pub(crate) silent_ms: u64,
    /// The time of silence after which a primary is replaced.
    pub(crate) failover_ms: u64,
    /// How long after a tick no peer can have replaced this node.
    pub(crate) lease_ms: u64,
    pub(crate) node_timeout_ms: u64,
}

/// What this node knows of another member of its group.
#[derive(Clone, Debug, Default)]
pub(crate) struct PeerFacts {
    pub(crate) node: NodeId,
    pub(crate) service: Service,
    /// Whether any connection with the peer is open.
    pub(crate) is_connected: bool,
    /// Whether the peer sends keepalives, or has just done so.
    pub(crate) is_busy: bool,
    /// Whether this node has heard the peer since its own start.
    pub(crate) was_heard: bool,
    /// How long the peer has been silent while this node was running.
    pub(crate) silence_ms: u64,
    /// What the peer has said on its current connection.
    pub(crate) standing: Standing,
    /// Whether this node has all data that the peer had when it said so.
    pub(crate) is_caught_up_with: bool,
    /// Since when the peer's next batch is known to exist, while its batches keep arriving.
    pub(crate) backlog_since_ms: Option<MonoMs>,
    /// Whether this node pulls from the peer in an anti-entropy round.
    pub(crate) is_pulled_from: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Role {
    /// The node is loading its data, or no directive needs a primary.
    #[default]
    None,
    Follows(NodeId),
    Bids {
        since_ms: MonoMs,
    },
    Serves,
    /// The lease is that of a tenure.
    HasTenure,
}

/// This node's side of the change of primaries.
#[derive(Debug, Default)]
pub(crate) struct Succession {
    /// Whether a directive needs a primary.
    pub(crate) is_wanted: bool,
    role: Role,
    /// The number of this node's last bid.
    bid: u64,
    /// When a bid was last seen to get the data that it waits for.
    fetched_ms: MonoMs,
    last_served: u64,
    /// Whether another node may have become the primary without this one's consent.
    has_rival: bool,
    published: Arc<PrimaryRole>,
}

impl Succession {
    /// A handle by which other threads learn this node's role.
    pub(crate) fn published(&self) -> &Arc<PrimaryRole> {
        &self.published
    }

    /// Whether this node has no role, and needs none.
    pub(crate) fn is_idle(&self) -> bool {
        !self.is_wanted && self.role == Role::None
    }

    pub(crate) fn is_bidding(&self) -> bool {
        matches!(self.role, Role::Bids { .. })
    }

    /// Records that a peer has been the primary since this node last heard from it.
    pub(crate) fn note_rival(&mut self) {
        self.has_rival = true;
    }

    /// Extends a lease that has not ended. Unlike a change of the role, this is safe beside a
    /// script.
    pub(crate) fn renew(&self, now_ms: MonoMs, lease_ms: u64) {
        if self.role == Role::Serves && self.published.serves(now_ms) {
            self.published.publish(now_ms + lease_ms, None);
        }
    }

    /// Takes the role that follows from the facts, and publishes it.
    pub(crate) fn advance(&mut self, facts: &GroupFacts) {
        let (before, now_ms) = (self.role, facts.now_ms);
        let is_in_doubt = std::mem::take(&mut self.has_rival) || !self.published.serves(now_ms);
        self.role = match (facts.route.filter(|_| self.is_wanted), before) {
            _ if facts.has_tenure => Role::HasTenure,
            (None, _) => Role::None,
            (Some((chosen, _)), _) if chosen != facts.node => Role::Follows(chosen),
            (_, Role::Bids { .. }) => before,
            (_, Role::Serves) if !is_in_doubt => before,
            _ => {
                self.bid += 1;
                Role::Bids { since_ms: now_ms }
            }
        };
        if matches!(self.role, Role::Bids { since_ms } if self.is_fetching(facts, since_ms)) {
            self.fetched_ms = now_ms;
        }
        if let Role::Bids { since_ms } = self.role
            && self.may_serve(facts, now_ms.since(since_ms))
        {
            tracing::info!("This node is the primary of its group");
            (self.role, self.last_served) = (Role::Serves, self.bid);
        }
        match self.role {
            Role::Serves => self.published.publish(now_ms + facts.lease_ms, None),
            Role::Follows(node) => {
                if self.role != before {
                    tracing::info!("Node {node:08x} is the primary of this node's group");
                }
                self.published.publish(MonoMs::ZERO, facts.route.map(|(_, next_hop)| next_hop));
            }
            Role::HasTenure if self.role == before => {}
            Role::None | Role::Bids { .. } | Role::HasTenure => {
                self.published.publish(MonoMs::ZERO, None)
            }
        }
    }

    /// Records that this node was stalled for longer than a lease, so that the consents so far may
    /// be outdated.
    pub(crate) fn note_stall(&mut self) {
        if self.is_bidding() {
            self.role = Role::None;
        }
    }

    /// What a peer has to be told. Before the caller sends a consent, it has to let the commands
    /// in progress end, and to drain their writes.
    pub(crate) fn standing_for(&self, peer: &PeerFacts, facts: &GroupFacts) -> Standing {
        let yields = matches!(self.role, Role::None | Role::Follows(_));
        let connected = facts.peers.iter().filter(|peer| peer.is_connected).map(|peer| peer.node);
        let consent = |bid| Consent { bid, connected: connected.collect() };
        Standing {
            bid: self.is_bidding().then_some(self.bid),
            last_served: self.last_served,
            consent: peer.standing.bid.filter(|_| yields).map(consent),
        }
    }

    /// A peer's consent to this node's open bid.
    pub(crate) fn consent_in<'s>(&self, standing: &'s Standing) -> Option<&'s Consent> {
        standing.consent.as_ref().filter(|it| it.bid == self.bid && self.is_bidding())
    }

    /// Whether data is arriving that a bid of this time has to wait for: the batches ahead of a
    /// consent, or what a consent has named.
    fn is_fetching(&self, facts: &GroupFacts, since_ms: MonoMs) -> bool {
        facts.peers.iter().any(|peer| match self.consent_in(&peer.standing) {
            Some(_) => !peer.is_caught_up_with && facts.peers.iter().any(|it| it.is_pulled_from),
            None => peer.backlog_since_ms.is_some_and(|at_ms| at_ms <= since_ms),
        })
    }

    /// Whether a bid that was made `age_ms` ago has to wait for no peer any more.
    fn may_serve(&self, facts: &GroupFacts, age_ms: u64) -> bool {
        let consents = || facts.peers.iter().filter_map(|peer| self.consent_in(&peer.standing));
        let has_majority = 2 * (consents().count() + 1) > facts.peers.len() + 1;
        // A node that loses several peers at once is more likely to be cut off than to be the last.
        let is_just_lost = |peer: &&PeerFacts| {
            peer.was_heard
                && !peer.is_connected
                && peer.service != Service::Ending
                && peer.silence_ms < facts.failover_ms
        };
        let has_lost_several = facts.peers.iter().filter(is_just_lost).count() > 1;
        let is_awaited = |peer: &&PeerFacts| match self.consent_in(&peer.standing) {
            Some(_) => !peer.is_caught_up_with,
            None if peer.is_connected || peer.is_busy => true,
            // The peer may be the primary, and about to connect again.
            None if consents().any(|consent| consent.connected.contains(&peer.node)) => {
                age_ms < facts.silent_ms
            }
            // After a start, the peer's connection or keepalives may still be on their way.
            None if has_majority && peer.was_heard || peer.service == Service::Ending => false,
            None if has_lost_several => peer.silence_ms < facts.failover_ms,
            None => peer.silence_ms < facts.silent_ms,
        };
        let Some(PeerFacts { node, .. }) = facts.peers.iter().find(is_awaited) else { return true };
        let is_any_busy = facts.peers.iter().filter(is_awaited).any(|peer| peer.is_busy);
        let timeouts = if is_any_busy { BUSY_TIMEOUTS } else { 1 };
        let waited_ms = age_ms.min(facts.now_ms.since(self.fetched_ms));
        let is_overdue = waited_ms >= (timeouts * facts.node_timeout_ms).max(2 * facts.silent_ms);
        if is_overdue {
            tracing::warn!(
                "Node {node:08x} has not handed over in time. Commands on keys of primary-prefix \
                 may miss its writes until these have arrived"
            );
        }
        is_overdue
    }
}

#[cfg(test)]
mod tests;
