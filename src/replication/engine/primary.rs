//! Connects the change of primaries (`service::Succession`) with the other parts of the engine.

use super::ReplicationEngine;
use crate::caller::Now;
use crate::peers::PeerState;
use crate::service::{GroupFacts, PeerFacts};
use crate::wire::{Standing, VersionVector, vector};
use headcount_base::NodeId;
use headcount_store::Keyspace;

impl ReplicationEngine {
    /// Updates this node's role. `route` is that of [`GroupFacts`]. Returns the facts, unless no
    /// node needs a standing. No script may run.
    pub(super) fn advance_succession(
        &mut self,
        route: Option<(NodeId, NodeId)>,
        now: Now,
    ) -> Option<GroupFacts> {
        if self.roles.succession.is_idle() && !self.peers.values().any(PeerState::bids) {
            return None;
        }
        let facts = self.group_facts(route, now);
        self.roles.succession.advance(&facts);
        Some(facts)
    }

    /// Tells the peers what has changed for them.
    pub(super) fn send_standings(&mut self, keyspace: &Keyspace, facts: &GroupFacts, now: Now) {
        for told in &facts.peers {
            let standing = self.roles.succession.standing_for(told, facts);
            if !self.peers.get(&told.node).is_some_and(|peer| peer.lacks_standing(&standing)) {
                continue;
            }
            if standing.consent.is_some() {
                keyspace.await_commands();
                self.drain(keyspace, now);
            }
            if let Some(peer) = self.peers.get_mut(&told.node) {
                peer.send_standing(self.outbound.batch_log().last(), standing, self.versions.may());
            }
        }
    }

    pub(super) fn receive_standing(
        &mut self,
        node: NodeId,
        (standing, may): (Standing, VersionVector),
        now: Now,
    ) {
        let is_awaited = self.roles.succession.consent_in(&standing).is_some();
        let Some(peer) = self.peers.get_mut(&node) else { return };
        // Only a round brings what the peer has of a node that has failed.
        let is_ahead = is_awaited && !vector::covers(self.versions.holds(), &may);
        if peer.note_standing(standing, may, now) {
            self.roles.succession.note_rival();
        }
        if is_ahead {
            self.peers.compare_after(node, now);
        }
        self.review_soon(now);
    }

    /// How long after a tick no peer can have replaced this node.
    pub(super) fn lease_ms(&self) -> u64 {
        self.failover_ms() - self.settings().heartbeat_ms()
    }

    fn group_facts(&self, route: Option<(NodeId, NodeId)>, now: Now) -> GroupFacts {
        let facts_of = |(node, peer): (NodeId, &PeerState)| PeerFacts {
            node,
            service: peer.service(),
            is_connected: peer.is_connected(),
            is_busy: peer.has_sent_keepalive(self.silent_ms(), now),
            was_heard: peer.heard_ms().is_some(),
            silence_ms: self.ticks.silence_ms(peer.away_ms(now), now),
            standing: peer.standing().cloned().unwrap_or_default(),
            is_caught_up_with: peer.is_caught_up_with(self.versions.holds()),
            backlog_since_ms: peer
                .replica()
                .filter(|_| peer.has_sent_data(self.silent_ms(), now))
                .and_then(|it| peer.freshness.awaited_since_ms(self.versions.delivered(it))),
            is_pulled_from: peer.sync.is_pulling(),
        };
        let members = self.other_members().filter(|(node, _)| self.view.is_in_my_group(*node));
        GroupFacts {
            node: self.settings().node,
            route,
            has_tenure: self.roles.quorum.tenure.is_some(),
            failover_ms: self.failover_ms(),
            peers: members.map(facts_of).collect(),
            now_ms: now.mono_ms,
            silent_ms: self.silent_ms(),
            lease_ms: self.lease_ms(),
            node_timeout_ms: self.settings().node_timeout_ms,
        }
    }
}
