//! Decides when this node executes commands as the primary of its group, as a state machine without
//! I/O. docs/design/primary.md explains the rules.
//!
//! A node *follows* the reachable node that has served clients for longest. If that is the node
//! itself, it *bids* for the role. Its peers *consent* once they have stopped acting as the
//! primary, and say what data they have. The node *serves* when it has all consents and that data.

use super::primary_role::PrimaryRole;
use super::stalls::BUSY_TIMEOUTS;
use crate::wire::{Consent, Service, Standing};
use std::sync::Arc;

/// What this node knows of its group at one moment.
#[derive(Debug)]
pub(crate) struct GroupFacts {
    pub(crate) node: u32,
    pub(crate) service: Service,
    pub(crate) peers: Vec<PeerFacts>,
    /// The monotonic time.
    pub(crate) now_ms: u64,
    /// The time of silence after which nodes close their connections.
    pub(crate) silent_ms: u64,
    /// How long after a tick no peer can have found this node silent.
    pub(crate) lease_ms: u64,
    pub(crate) node_timeout_ms: u64,
}

/// What this node knows of another member of its group.
#[derive(Clone, Debug, Default)]
pub(crate) struct PeerFacts {
    pub(crate) node: u32,
    pub(crate) service: Service,
    /// Whether any connection with the peer is open.
    pub(crate) is_connected: bool,
    /// Whether requests can be forwarded to the peer.
    pub(crate) is_reached: bool,
    /// Whether the peer sends keepalives, or has just done so.
    pub(crate) is_busy: bool,
    /// Whether the peer is known to lack `Capability::Consent`.
    pub(crate) never_consents: bool,
    /// Whether this node has heard the peer since its own start.
    pub(crate) was_heard: bool,
    /// How long the peer has been silent while this node was running.
    pub(crate) silence_ms: u64,
    /// What the peer has said on its current connection.
    pub(crate) standing: Standing,
    /// Whether this node has all data that the peer had when it said so.
    pub(crate) is_caught_up_with: bool,
    /// Since when the peer's next batch is known to exist, while its batches keep arriving.
    pub(crate) backlog_since_ms: Option<u64>,
    /// Whether this node pulls from the peer in an anti-entropy round.
    pub(crate) is_pulled_from: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Role {
    /// The node is loading its data, or no directive needs a primary.
    #[default]
    None,
    Follows(u32),
    Bids {
        since_ms: u64,
    },
    Serves,
}

/// This node's side of the change of primaries.
#[derive(Debug, Default)]
pub(crate) struct Succession {
    /// Whether a directive needs a primary.
    pub(crate) is_wanted: bool,
    role: Role,
    /// The number of this node's last bid.
    bid: u64,
    /// When a bid was last seen to get the data that it waits for (monotonic ms).
    fetched_ms: u64,
    last_served: u64,
    /// Whether another node may have become the primary without this one's consent.
    has_rival: bool,
    is_in_minority: bool,
    /// Whether this node has just been stalled for so long that its peers have closed their
    /// connections.
    was_silent: bool,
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
    pub(crate) fn renew(&self, now_ms: u64, lease_ms: u64) {
        if self.published.serves(now_ms) {
            self.published.publish(now_ms + lease_ms, None);
        }
    }

    /// Takes the role that follows from the facts, and publishes it.
    pub(crate) fn advance(&mut self, facts: &GroupFacts) {
        let (before, now_ms) = (self.role, facts.now_ms);
        let is_in_doubt = std::mem::take(&mut self.has_rival) || !self.published.serves(now_ms);
        self.role = match (facts.oldest().filter(|_| self.is_wanted), before) {
            (None, _) => Role::None,
            (Some(oldest), _) if oldest != facts.node => Role::Follows(oldest),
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
            && self.may_serve(facts, now_ms.saturating_sub(since_ms))
        {
            tracing::info!("This node is the primary of its group");
            (self.role, self.last_served) = (Role::Serves, self.bid);
        }
        match self.role {
            Role::Serves => self.published.publish(now_ms + facts.lease_ms, None),
            Role::Follows(_) if self.role == before => {}
            Role::Follows(node) => {
                tracing::info!("Node {node:08x} is the primary of this node's group");
                self.published.publish(0, Some(node));
            }
            Role::None | Role::Bids { .. } => self.published.publish(0, None),
        }
    }

    /// Records that this node was stalled for longer than a lease, so that the consents so far may
    /// be outdated. `was_silent` means that its peers have closed their connections meanwhile.
    pub(crate) fn note_stall(&mut self, was_silent: bool) {
        self.was_silent |= was_silent && self.is_wanted;
        if self.is_bidding() {
            self.role = Role::None;
        }
    }

    /// Whether this node has just lost most of its group, and so has to rank after all others.
    /// Connections come back one by one. If it kept its rank, some peers would then follow it while
    /// the others still follow its successor.
    pub(crate) fn loses_rank(&mut self, facts: &GroupFacts) -> bool {
        let running = facts.peers.iter().filter(|peer| peer.service != Service::Ending);
        let reached = running.clone().filter(|peer| peer.is_reached).count();
        let is_in_minority = self.is_wanted && 2 * (reached + 1) < running.count() + 1;
        let was_in_minority = std::mem::replace(&mut self.is_in_minority, is_in_minority);
        let loses = std::mem::take(&mut self.was_silent) || is_in_minority && !was_in_minority;
        self.has_rival |= loses;
        loses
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
    fn is_fetching(&self, facts: &GroupFacts, since_ms: u64) -> bool {
        facts.peers.iter().any(|peer| match self.consent_in(&peer.standing) {
            Some(_) => !peer.is_caught_up_with && facts.peers.iter().any(|it| it.is_pulled_from),
            None => peer.backlog_since_ms.is_some_and(|at_ms| at_ms <= since_ms),
        })
    }

    /// Whether a bid that was made `age_ms` ago has to wait for no peer any more.
    fn may_serve(&self, facts: &GroupFacts, age_ms: u64) -> bool {
        let consents = || facts.peers.iter().filter_map(|peer| self.consent_in(&peer.standing));
        let has_majority = 2 * (consents().count() + 1) > facts.peers.len() + 1;
        let is_awaited = |peer: &&PeerFacts| match self.consent_in(&peer.standing) {
            Some(_) => !peer.is_caught_up_with,
            None if peer.is_connected && peer.never_consents => peer.service == Service::Ending,
            None if peer.is_connected || peer.is_busy => true,
            // The peer may be the primary, and about to connect again.
            None if consents().any(|consent| consent.connected.contains(&peer.node)) => {
                age_ms < facts.silent_ms
            }
            // After a start, the peer's connection or keepalives may still be on their way.
            None if has_majority && peer.was_heard || peer.service == Service::Ending => false,
            None => peer.silence_ms < facts.silent_ms,
        };
        let Some(PeerFacts { node, .. }) = facts.peers.iter().find(is_awaited) else { return true };
        let is_any_busy = facts.peers.iter().filter(is_awaited).any(|peer| peer.is_busy);
        let timeouts = if is_any_busy { BUSY_TIMEOUTS } else { 1 };
        let waited_ms = age_ms.min(facts.now_ms.saturating_sub(self.fetched_ms));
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

impl GroupFacts {
    /// A time since which a node would have served clients for less long than all peers, whatever
    /// their clocks say.
    pub(crate) fn last_rank_ms(&self, wall_ms: u64) -> u64 {
        let after = |peer: &PeerFacts| match peer.service {
            Service::Since(since_ms) => since_ms.saturating_add(1),
            Service::Loading | Service::Ending => 0,
        };
        self.peers.iter().map(after).fold(wall_ms, u64::max)
    }

    /// The reachable node that has served clients for longest. A node that shuts down chooses
    /// itself only if there is no other.
    fn oldest(&self) -> Option<u32> {
        let reached = self.peers.iter().filter(|peer| peer.is_reached);
        let all = reached.map(|peer| (peer.service, peer.node)).chain([(self.service, self.node)]);
        let ranked = all.filter_map(|(service, node)| match service {
            Service::Since(since_ms) => Some((since_ms, node)),
            Service::Ending if node == self.node => Some((u64::MAX, node)),
            Service::Ending | Service::Loading => None,
        });
        ranked.min().map(|(_, node)| node)
    }
}

#[cfg(test)]
mod tests;
