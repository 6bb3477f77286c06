//! Publishes which writes of this node each peer has confirmed, for WAIT and WAITAOF.

use super::{BatchLogs, Cluster};
use crate::outbound::BatchAudience;
use crate::peers::{Distance, PeerState};
use crate::progress::Confirmed;
use headcount_base::NodeId;

impl BatchLogs {
    /// Publishes what each peer has confirmed.
    pub(crate) fn publish_confirmed(&self, cluster: Cluster<'_>) {
        let confirmed =
            cluster.peers.iter().map(|(node, it)| self.confirmed_by(cluster, *node, it));
        self.progress.set_confirmed(confirmed.collect());
    }

    /// Publishes what one peer has confirmed.
    pub(crate) fn publish_confirmed_by(&self, cluster: Cluster<'_>, node: NodeId) {
        let confirmed = cluster.peers.get(&node).map(|peer| self.confirmed_by(cluster, node, peer));
        if !confirmed.is_some_and(|confirmed| self.progress.update_confirmed(confirmed)) {
            self.publish_confirmed(cluster);
        }
    }

    fn confirmed_by(&self, cluster: Cluster<'_>, node: NodeId, peer: &PeerState) -> Confirmed {
        let drain_of = |seq: u64| self.outbound.batch_log().drain_of(seq);
        // A peer that has sent no version report yet has confirmed nothing.
        let (has, keeps) = match peer.version_report() {
            Some(_) => (
                drain_of(self.lacks_none_upto(cluster, node, peer)),
                drain_of(peer.holds(cluster.identity.replica())),
            ),
            None => (0, 0),
        };
        Confirmed {
            node,
            counts: cluster.view.is_in_my_group(node) && peer.is_connected(),
            far_region: if let Distance::Far(region) = peer.distance { Some(region) } else { None },
            has,
            keeps,
        }
    }

    /// The number of this node's last batch up to which a peer lacks nothing, at least in memory. A
    /// batch that has no keys for the peer's group counts as received.
    pub(crate) fn lacks_none_upto(
        &self,
        cluster: Cluster<'_>,
        node: NodeId,
        peer: &PeerState,
    ) -> u64 {
        let reader = BatchAudience::of(cluster.view.is_in_my_group(node));
        self.outbound.batch_log().empty_until(peer.has(cluster.identity.replica()), reader)
    }
}
