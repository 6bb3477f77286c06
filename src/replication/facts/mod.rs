//! What the parts of the engine may read besides their own state.

#[cfg(test)]
mod fixture;
mod moves;

#[cfg(test)]
pub(crate) use fixture::Fixture;
pub(crate) use moves::MoveView;

use crate::batch_logs::{BatchLogs, Cluster};
use crate::caller::Now;
use crate::effects::Effects;
use crate::groups::Moves;
use crate::identity::ReplicaIdentity;
use crate::members::MembershipView;
use crate::peers::{PeerEffect, PeerState, PeerTable};
use crate::quorum::Barrier;
use crate::settings::ReplicationSettings;
use crate::ticks::Ticks;
use crate::versions::{VersionReports, Versions};
use crate::wire::Tunnel;
use crate::wire::handshake::TunnelRequest;
use headcount_base::{NodeId, Replica};

/// Shared references to the state of this node and its peers, for the duration of one call.
#[derive(Clone, Copy)]
pub(crate) struct Facts<'a> {
    pub(crate) identity: &'a ReplicaIdentity,
    pub(crate) view: &'a MembershipView,
    pub(crate) peers: &'a PeerTable,
    pub(crate) logs: &'a BatchLogs,
    pub(crate) ticks: &'a Ticks,
    pub(crate) moves: &'a Moves,
    /// Whether this node has caught up, and serves clients.
    pub(crate) is_serving: bool,
    /// Whether this node is leaving the cluster, or is about to give up its data.
    pub(crate) is_departing: bool,
}

impl<'a> Facts<'a> {
    pub(crate) fn settings(self) -> &'a ReplicationSettings {
        self.identity.settings()
    }

    /// The replica as which this node writes.
    pub(crate) fn me(self) -> Replica {
        self.identity.replica()
    }

    pub(crate) fn versions(self) -> &'a Versions {
        &self.logs.versions
    }

    fn cluster(self) -> Cluster<'a> {
        Cluster { identity: self.identity, view: self.view, peers: self.peers }
    }

    /// The members' version reports, together with this node's own versions.
    pub(crate) fn reports(self) -> VersionReports<'a> {
        self.cluster().reports(self.versions())
    }

    /// What the move protocol reads.
    pub(crate) fn for_moves(self) -> MoveView<'a> {
        MoveView::new(self.cluster(), self.logs)
    }

    /// The other members of this node's group, by node id.
    pub(crate) fn group(self) -> impl Iterator<Item = (NodeId, &'a PeerState)> {
        let group = self.peers.iter().filter(move |(node, _)| self.view.is_in_my_group(**node));
        group.map(|(node, peer)| (*node, peer))
    }

    /// The other members of this node's group.
    pub(crate) fn group_peers(self) -> impl Iterator<Item = &'a PeerState> {
        self.group().map(|(_, peer)| peer)
    }

    /// Whether an anti-entropy round is in progress or due.
    pub(crate) fn has_rounds(self) -> bool {
        self.peers.has_rounds(self.is_serving)
    }

    /// How long a peer has been silent while this node was running.
    pub(crate) fn silence_ms(self, peer: &PeerState, now: Now) -> u64 {
        self.ticks.silence_ms(peer.away_ms(now), now)
    }

    /// The number of this node's last batch up to which a peer lacks nothing, at least in memory. A
    /// batch that has no keys for the peer's group counts as received.
    pub(crate) fn lacks_none_upto(self, node: NodeId, peer: &PeerState) -> u64 {
        self.logs.lacks_none_upto(self.cluster(), node, peer)
    }

    /// Describes this node's tunnel to `target` through `relay`.
    pub(crate) fn tunnel(self, target: NodeId, relay: NodeId) -> Option<Tunnel> {
        let (origin, boot_nonce) = (self.settings().node, self.identity.boot_id().nonce);
        self.peers.tunnel(TunnelRequest { origin, boot_nonce, target }, relay)
    }

    /// The number of the last batch of a peer's current batch log that this node has without a gap
    /// before it.
    pub(crate) fn held(self, peer: &PeerState) -> u64 {
        peer.replica().map_or(0, |batch_log| self.versions().held(batch_log))
    }

    /// Whether this node has all the data that a peer had when the two connected. One of these must
    /// be true:
    ///
    /// - This node has finished an anti-entropy round with the peer.
    /// - The peer had no data.
    /// - This node has all batches that the peer's first version report named, and has had an
    ///   earlier round with that peer. While there is only one group, an earlier round with any
    ///   peer that serves clients is enough.
    pub(crate) fn has_data_of(self, peer: &PeerState) -> bool {
        // With several groups, keys also arrive with moved slots, and no version vector shows
        // those.
        let is_one_round_enough = || {
            self.moves.division().is_none()
                && self.group_peers().any(|it| it.is_loaded() && it.sync.is_acquainted())
        };
        peer.is_compared()
            || peer.was_empty()
            || peer.is_covered_by(self.versions().holds())
                && (peer.sync.is_acquainted() || is_one_round_enough())
    }

    /// Whether this node has the `data` that the peer `node` has named in a vote or a probe.
    /// Returns false while the peer is not connected. If batches do not bring the data in time,
    /// this adds the request for an anti-entropy round to `effects`.
    pub(crate) fn has_fetched(
        self,
        (node, data): (NodeId, &mut Barrier),
        effects: &mut Effects,
        now: Now,
    ) -> bool {
        let Some(peer) = self.peers.get(&node).filter(|peer| peer.is_up()) else { return false };
        let is_passed = data.is_passed(self.versions().holds(), peer.sync.compared_ms());
        if !is_passed && !peer.sync.is_pulling() && data.take_round(now.mono_ms) {
            effects.push(PeerEffect::Compare(node, now));
        }
        is_passed
    }
}
