//! The role that INFO, ROLE and HELLO report. Every node is a master without replicas, unless
//! `report-replica-role` is set.
//!
//! Peers are not listed as replicas by default, because client libraries would then try to read
//! from them.

use super::cluster_members::of_peer;
use headcount_node::{Node, reported_primary};
use headcount_replication::{PeerStatus, Status};

/// A node's role in the terms of Redis.
pub(crate) enum ReportedRole {
    Master { replicas: Vec<RolePeer> },
    Replica { primary: RolePeer },
}

/// The primary or a replica of this node, with its address for clients.
pub(crate) struct RolePeer {
    pub(crate) host: String,
    pub(crate) port: u16,
    /// Whether both nodes serve clients, and are connected.
    pub(crate) is_linked: bool,
    pub(crate) last_contact_s: u64,
    pub(crate) lag_s: u64,
}

impl ReportedRole {
    pub(crate) fn of(node: &Node, uses_tls: bool) -> ReportedRole {
        let is_reported = node.config().one_address.report_replica_role;
        let Some(cluster) = node.cluster.as_ref().filter(|_| is_reported) else {
            return ReportedRole::Master { replicas: Vec::new() };
        };
        let Some(status) = cluster.try_status() else {
            return ReportedRole::Replica { primary: RolePeer::unknown() };
        };
        let describe = |peer: &PeerStatus| RolePeer {
            host: peer.clients.host.clone(),
            port: peer.clients.port_for(uses_tls),
            is_linked: of_peer(peer).is_online() && !node.is_loading(),
            last_contact_s: peer.last_contact_ms.unwrap_or(0) / 1000,
            lag_s: peer.lag_ms / 1000,
        };
        let Status { group, peers, .. } = &status;
        let mut peers = peers.iter().filter(|peer| peer.group == *group);
        match reported_primary(&status, group) {
            Some(primary) if primary == status.node => {
                let replicas = peers.map(describe).filter(|peer| peer.is_linked).collect();
                ReportedRole::Master { replicas }
            }
            primary => {
                let primary = peers.find(|peer| Some(peer.node) == primary);
                ReportedRole::Replica { primary: primary.map_or_else(RolePeer::unknown, describe) }
            }
        }
    }
}

impl RolePeer {
    /// Returns the placeholder for a primary that is not known.
    fn unknown() -> RolePeer {
        RolePeer { host: "?".to_owned(), port: 0, is_linked: false, last_contact_s: 0, lag_s: 0 }
    }
}
