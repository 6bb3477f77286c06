//! The cluster as it is presented to Sentinel clients: one primary, its replicas, and Sentinels.

use crate::shared::cluster_members::{ClusterMember, shards};
use headcount_node::Node;
use headcount_replication::Status;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

/// The priority that is shown for a node that the roster does not list.
const DEFAULT_PRIORITY: u32 = 100;

/// A node, with the address at which one kind of client reaches it.
pub(super) struct Instance {
    /// The node's id in 40 hexadecimal digits.
    pub(super) id: String,
    pub(super) host: String,
    pub(super) port: u16,
    pub(super) is_online: bool,
    /// `replica-priority`.
    pub(super) priority: u32,
}

impl Instance {
    pub(super) fn address(&self) -> (String, u16) {
        (self.host.clone(), self.port)
    }
}

/// All nodes, by the roles in which they are shown.
pub(super) struct Instances {
    pub(super) primary: Instance,
    /// The other nodes of the primary's group, if their ROLE is that of a replica. Predis checks
    /// that, and reads from the primary if there is no replica.
    pub(super) replicas: Vec<Instance>,
    /// All nodes but this one.
    pub(super) sentinels: Vec<Instance>,
}

impl Instances {
    /// The primary is that of the first group that has one online, since all nodes order the groups
    /// alike. If no node is online, or this one refuses all keys, it is shown as a primary that is
    /// down.
    pub(super) fn of_cluster(node: &Node, status: &Status, uses_tls: bool) -> Instances {
        let priority = |node| status.roster.member(node).map_or(DEFAULT_PRIORITY, |it| it.priority);
        let instance = |member: &ClusterMember<'_>| Instance {
            id: format!("{:040x}", member.node),
            host: member.clients.host.clone(),
            port: member.clients.port_for(uses_tls),
            is_online: member.is_online(),
            priority: priority(member.node),
        };
        let myself = || Instance {
            id: format!("{:040x}", status.node),
            host: status.clients.host.clone(),
            port: status.clients.port_for(uses_tls),
            is_online: false,
            priority: priority(status.node),
        };
        let shards = shards(status, uses_tls);
        let mut groups = shards.iter().filter_map(|shard| shard.members.split_first());
        let chosen = groups.find(|(primary, _)| primary.is_online() && !node.refuses_all_keys());
        let offered = chosen.filter(|_| node.config().one_address.report_replica_role);
        let all = shards.iter().flat_map(|shard| &shard.members);
        Instances {
            primary: chosen.map_or_else(myself, |(primary, _)| instance(primary)),
            replicas: offered.into_iter().flat_map(|(_, others)| others).map(instance).collect(),
            sentinels: all.filter(|member| member.node != status.node).map(instance).collect(),
        }
    }

    /// A node without a cluster is the primary. Unless it announces another address, it names the
    /// one to which the client has connected, `laddr`.
    pub(super) fn alone(node: &Node, laddr: &str, uses_tls: bool) -> Instances {
        let config = node.config();
        let announce = &config.cluster_announce;
        let local = laddr.parse::<SocketAddr>().map(|address| address.ip().to_canonical());
        let local = local.unwrap_or(IpAddr::V4(Ipv4Addr::LOCALHOST));
        let ports: &[u16] = match (uses_tls, config.port) {
            (false, port) => &[announce.port, port],
            (true, 0) => &[announce.tls_port, announce.port, config.tls.port],
            (true, _) => &[announce.tls_port, config.tls.port],
        };
        let primary = Instance {
            id: node.run_id.clone(),
            host: announce.host.clone().unwrap_or_else(|| local.to_string()),
            port: ports.iter().copied().find(|port| *port != 0).unwrap_or(0),
            is_online: true,
            priority: DEFAULT_PRIORITY,
        };
        Instances { primary, replicas: Vec::new(), sentinels: Vec::new() }
    }
}

/// Returns the name that Sentinel gives a replica: its address, with brackets for IPv6.
pub(super) fn replica_name(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}
