//! The cluster as it is presented to Redis Cluster clients: one shard for each group of nodes.
//!
//! The nodes of a group all have the same keys and accept every write. But client libraries query
//! all primaries and combine the answers: they add up DBSIZE, concatenate KEYS and SCAN, and expect
//! FUNCTION LOAD to succeed on each. With several primaries for a slot they would count every key
//! several times, so one node of each group is shown as the primary and the others as its replicas.
//!
//! The primary is the one that the roster names. All nodes choose the same one, so a
//! library that refreshes its topology from another node keeps writing to the same primary, and a
//! node that returns after a failure does not take over again.

use crate::Session;
use headcount_base::NodeId;
use headcount_node::Node;
use headcount_node::clients::flag;
use headcount_replication::{ClientAddress, PeerStatus, RosterEntry, Service, Status};

/// One node of the cluster as clients see it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ClusterMember<'s> {
    pub(crate) node: NodeId,
    pub(crate) clients: &'s ClientAddress,
    /// The node's `availability-zone`; empty if it has none.
    pub(crate) zone: &'s str,
    pub(crate) state: MemberState,
}

/// Whether clients are sent to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MemberState {
    Online,
    Loading,
    Failed,
}

impl ClusterMember<'_> {
    pub(crate) fn is_online(&self) -> bool {
        self.state == MemberState::Online
    }
}

/// A group of nodes, and the keys that it has.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct ClusterShard<'s> {
    pub(crate) group: &'s str,
    /// The primary, then its replicas.
    pub(crate) members: Vec<ClusterMember<'s>>,
    /// The first and the last slot of each range.
    pub(crate) slots: Vec<(u16, u16)>,
}

/// Returns all groups, as [`Status::groups`] orders them.
pub(crate) fn shards(status: &Status, uses_tls: bool) -> Vec<ClusterShard<'_>> {
    status
        .groups()
        .into_iter()
        .map(|group| ClusterShard {
            group: group.name,
            members: members(status, uses_tls, group.name),
            slots: group.ranges,
        })
        .collect()
}

/// Returns the nodes of a group that have a port for clients with TLS, or for those without: the
/// primary, then its replicas ordered by id. If no node of this node's group is online, this one is
/// shown as the primary, because client libraries treat a cluster without a primary as an error.
pub(crate) fn members<'s>(
    status: &'s Status,
    uses_tls: bool,
    group: &str,
) -> Vec<ClusterMember<'s>> {
    let myself = ClusterMember {
        node: status.node,
        clients: &status.clients,
        zone: &status.place.zone,
        state: state(status.service),
    };
    let is_shown = |peer: &&PeerStatus| peer.group == group && peer.clients.port_for(uses_tls) != 0;
    let known = status.peers.iter().filter(is_shown).map(of_peer);
    let myself = (status.group == group).then_some(myself);
    let mut members: Vec<ClusterMember<'_>> = known.chain(myself).collect();
    let is_listed = |entry: &RosterEntry| {
        matches!(entry.service, Service::Since(_)) && members.iter().any(|it| it.node == entry.node)
    };
    let primary = status.roster.first_of(group, is_listed);
    // Clients stay with a primary that is silent, or that only this node has lost.
    members
        .iter_mut()
        .filter(|it| Some(it.node) == primary)
        .for_each(|it| it.state = MemberState::Online);
    let primary = primary.unwrap_or(status.node);
    members.sort_unstable_by_key(|member| (member.node != primary, member.node));
    members
}

/// Formats ranges of slots, as in `0-10 20-20`.
pub(crate) fn ranges_text(ranges: &[(u16, u16)]) -> String {
    let ranges = ranges.iter().map(|(first, last)| format!("{first}-{last}"));
    ranges.collect::<Vec<_>>().join(" ")
}

/// Whether a client is given the ports for TLS. As in Redis, it gets those by which it has
/// connected itself. On a Unix socket, it gets the ports that there are.
pub(crate) fn has_tls_ports(node: &Node, session: &Session) -> bool {
    session.client.has(flag::TLS) || node.config().port == 0
}

/// Where a client reaches the keys of a group, for MOVED: the port for clients of its primary.
/// `None` if that does not answer.
pub(crate) fn client_address_of(node: &Node, session: &Session, group: &str) -> Option<String> {
    let status = node.cluster.as_ref()?.status_without_keys();
    let uses_tls = has_tls_ports(node, session);
    let primary = members(&status, uses_tls, group).into_iter().next()?;
    let ClientAddress { host, .. } = primary.clients;
    let is_known = primary.is_online() && !host.is_empty() && !host.contains(char::is_whitespace);
    is_known.then(|| format!("{host}:{}", primary.clients.port_for(uses_tls)))
}

/// The `cluster-port` of a group's primary, or of this node for its own group.
pub(crate) fn address_of(status: &Status, group: &str) -> Option<String> {
    if group == status.group {
        return Some(status.address.clone());
    }
    let node = status.roster.first_of(group, RosterEntry::is_online)?;
    status.peers.iter().find(|peer| peer.node == node).map(|peer| peer.address.clone())
}

pub(crate) fn of_peer(peer: &PeerStatus) -> ClusterMember<'_> {
    ClusterMember {
        node: peer.node,
        clients: &peer.clients,
        zone: &peer.place.zone,
        state: if peer.is_reached() { state(peer.service) } else { MemberState::Failed },
    }
}

fn state(service: Service) -> MemberState {
    match service {
        Service::Loading => MemberState::Loading,
        Service::Since(_) => MemberState::Online,
        Service::Ending => MemberState::Failed,
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use headcount_replication::{Health, Roster};

    pub(crate) fn with_roster(status: Status) -> Status {
        let peers = status
            .peers
            .iter()
            .filter(|it| it.is_reached())
            .map(|it| (it.node, &*it.group, it.service));
        let roster = Roster::by_seniority(
            [(status.node, &*status.group, status.service)].into_iter().chain(peers),
        );
        Status { roster, ..status }
    }

    pub(crate) fn peer(node: u32) -> PeerStatus {
        PeerStatus {
            node: NodeId::new(node),
            group: "main".to_owned(),
            address: format!("10.0.0.{node}:7000"),
            health: Health::Alive,
            clients: ClientAddress { host: format!("10.0.0.{node}"), port: 6379, tls_port: 6390 },
            service: Service::Since(node.into()),
            out_age_ms: Some(1000),
            in_age_ms: Some(1000),
            last_contact_ms: Some(100),
            unconfirmed_batches: 0,
            unconfirmed_deltas: 0,
            lag_ms: 0,
            data_age_ms: 0,
            clock_offset_ms: None,
            clocks_differ_ms: 0,
            stamps_refused: false,
            place: Default::default(),
            round_trip_ms: None,
            relay: None,
            bytes_in: 0,
            bytes_out: 0,
            syncing: false,
        }
    }

    fn status(node: u32, service: Service, peers: Vec<PeerStatus>) -> Status {
        let clients = ClientAddress { host: "10.0.0.9".to_owned(), port: 6379, tls_port: 0 };
        with_roster(Status {
            node: NodeId::new(node),
            group: "main".to_owned(),
            clients,
            service,
            peers,
            ..Status::default()
        })
    }

    /// Returns the ids of all members, with a question mark after those that are offline.
    fn shown(status: &Status) -> String {
        let name = |member: &ClusterMember<'_>| match member.is_online() {
            true => member.node.to_string(),
            false => format!("{}?", member.node),
        };
        members(status, false, "main").iter().map(name).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn the_node_that_has_answered_for_longest_is_the_primary() {
        let since = |node, ms| PeerStatus { service: Service::Since(ms), ..peer(node) };
        assert_eq!(shown(&status(2, Service::Since(5), vec![])), "2");
        assert_eq!(shown(&status(2, Service::Since(5), vec![since(1, 7), since(3, 4)])), "3 1 2");
        assert_eq!(shown(&status(3, Service::Since(4), vec![since(1, 7), since(2, 5)])), "3 1 2");
        assert_eq!(shown(&status(2, Service::Since(5), vec![since(1, 5)])), "1 2", "by ids then");
    }

    #[test]
    fn clients_are_sent_only_to_nodes_that_answer() {
        let peers = || {
            vec![
                PeerStatus { service: Service::Loading, ..peer(1) },
                PeerStatus { service: Service::Ending, ..peer(3) },
                PeerStatus { health: Health::Suspect, ..peer(4) },
                PeerStatus { in_age_ms: None, ..peer(5) },
                PeerStatus { clients: ClientAddress::default(), ..peer(6) },
            ]
        };
        assert_eq!(shown(&status(2, Service::Since(9), peers())), "2 1? 3? 4? 5?");
        let all = peers().into_iter().chain([peer(7)]).collect();
        assert_eq!(shown(&status(2, Service::Loading, all)), "7 1? 2? 3? 4? 5?");
        assert_eq!(shown(&status(2, Service::Loading, peers())), "2? 1? 3? 4? 5?");
    }

    #[test]
    fn each_group_is_a_shard() {
        let remote = PeerStatus { group: "b".to_owned(), ..peer(1) };
        let status = status(2, Service::Since(5), vec![remote, peer(3)]);
        let shown = shards(&status, false);
        let (main, b) = (&shown[0], &shown[1]);
        assert_eq!(
            (main.group, main.members[0].node, &*main.slots),
            ("main", NodeId::new(3), &[(0, 16_383)][..])
        );
        assert_eq!((b.group, b.members[0].node, &*b.slots), ("b", NodeId::new(1), &[][..]));
        assert_eq!(address_of(&status, "b").as_deref(), Some("10.0.0.1:7000"));
        assert_eq!(address_of(&status, "c"), None);
    }

    #[test]
    fn clients_are_sent_only_to_ports_of_their_kind() {
        let with = |node, port, tls_port| {
            let clients = ClientAddress { port, tls_port, ..peer(node).clients };
            PeerStatus { clients, ..peer(node) }
        };
        let peers = vec![with(1, 0, 6390), with(3, 6379, 6390), with(4, 6379, 0)];
        let status = status(9, Service::Since(9), peers);
        let nodes = |uses_tls| -> Vec<u32> {
            members(&status, uses_tls, "main").iter().map(|member| member.node.get()).collect()
        };
        assert_eq!(nodes(false), [3, 4, 9]);
        assert_eq!(nodes(true), [1, 3, 9]);
    }
}
