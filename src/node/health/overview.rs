//! The whole cluster at one moment, as `INFO health` and `headcount status --json` report it.
//!
//! A statistic is `None` if it is unknown: its node does not answer, or does not report it.

use super::away::state_of;
use super::facts::Facts;
use super::moves::Move;
use super::problem::{Problems, Verdict};
use super::regions::{RegionLink, RegionOverview};
use super::tunnels::Tunnel;
use crate::reported_primary;
use headcount_base::{FIRST_GROUP, KEY_SLOTS, NodeId, UnixMs};
use headcount_replication::{ClientAddress, PeerStatus, Place, Status};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The problems, nodes, groups and moves of a cluster. A server without peers is one node in one
/// group.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Overview {
    #[serde(flatten)]
    pub problems: Problems,
    /// The clock of the queried node, in Unix milliseconds.
    pub time_ms: UnixMs,
    pub totals: ClusterTotals,
    pub groups: Vec<GroupOverview>,
    /// The nodes, in the order of their groups, and then of their addresses.
    pub nodes: Vec<NodeOverview>,
    pub moves: Vec<Move>,
    /// The prefixes of the queried node, by their directives.
    pub prefixes: BTreeMap<String, Vec<String>>,
    /// The regions, by name. JSON leaves out this list and the next two if they are empty.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub regions: Vec<RegionOverview>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub region_links: Vec<RegionLink>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tunnels: Vec<Tunnel>,
}

/// The sums over the groups and nodes whose statistics are known.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ClusterTotals {
    pub nodes: u64,
    pub nodes_up: u64,
    /// The keys of all groups. Each key counts once, however many nodes hold it.
    pub keys: u64,
    /// Whether `keys` includes every group.
    pub has_all_groups: bool,
    pub memory_bytes: u64,
    pub commands_per_second: u64,
    pub(crate) clients: u64,
    /// Whether the sums of memory, commands and clients include every node.
    pub has_all_nodes: bool,
}

/// A group of nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct GroupOverview {
    pub name: String,
    pub state: GroupState,
    pub slots: u64,
    /// The keys for which the group answers.
    pub keys: Option<u64>,
    /// The time of the latest scheduled backup of any node of the group; 0 if there is none.
    pub last_backup_ms: Option<UnixMs>,
    /// The changes of the primary that the queried node has seen since its start. It knows them
    /// for its own group, and reports them if a directive gives the primary a role.
    pub failovers: Option<u64>,
}

/// Whether a group serves its keys, and how safely.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum GroupState {
    Ok,
    /// The group neither has slots nor gets any.
    NoSlots,
    /// The group has only one node.
    SingleCopy,
    /// Some nodes of the group are not up.
    Degraded,
    /// The group's nodes have started empty, and no backup was restored since.
    DataLost,
    /// No node of the group can be reached.
    Down,
    /// A state of a later release.
    #[serde(other)]
    Unknown,
}

/// The state and the statistics of a node.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct NodeOverview {
    /// The id in eight hexadecimal digits; `None` without a `cluster-port`.
    pub id: Option<String>,
    pub group: String,
    /// The node's labels. JSON leaves out those that it lacks, or that are not known yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Whether this is the queried node.
    pub is_self: bool,
    /// Whether the node is the primary of its group, if a directive gives that a role.
    pub is_primary: bool,
    /// Whether the node writes the events and peaks of its group.
    pub is_recorder: bool,
    /// Where clients reach the node without TLS, and with it.
    pub address: Option<String>,
    pub tls_address: Option<String>,
    /// The address at which peers reach the node.
    pub cluster_address: Option<String>,
    pub state: NodeState,
    /// Time since the queried node last heard from this node.
    pub last_contact_ms: Option<u64>,
    /// All keys that the node holds, including the copies of a move.
    pub keys: Option<u64>,
    pub memory_bytes: Option<u64>,
    /// The node's `maxmemory`; 0 for no limit.
    pub memory_max_bytes: Option<u64>,
    pub commands_per_second: Option<u64>,
    pub clients: Option<u64>,
    /// Age of the oldest write of a peer that the node has not confirmed.
    pub lag_ms: Option<u64>,
    /// Age of the oldest write that the node may lack, by its own account; 0 below two seconds.
    pub data_age_ms: Option<u64>,
    /// How far a loading node has come with fetching data, and how long the rest may take.
    pub loading_percent: Option<u8>,
    pub loading_seconds_left: Option<u64>,
    /// The node's clock minus that of the queried node.
    pub clock_offset_ms: Option<i64>,
    pub version: Option<String>,
    /// The time of the node's last scheduled backup; 0 if there is none.
    pub last_backup_ms: Option<UnixMs>,
}

/// Whether a node works, as the queried node sees it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeState {
    Up,
    Loading,
    /// The node is connected, but its heartbeats are overdue.
    Silent,
    /// The node runs, but a connection between it and the queried node is missing.
    Unreachable,
    /// The node has announced its shutdown.
    Stopped,
    Down,
    /// A state of a later release.
    #[default]
    #[serde(other)]
    Unknown,
}

impl Overview {
    pub(super) fn of(facts: &Facts, problems: Problems) -> Overview {
        let peers = facts.cluster.iter().flat_map(|status| &status.peers);
        let mut nodes: Vec<NodeOverview> =
            peers.map(|peer| of_peer(facts, peer)).chain([of_self(facts)]).collect();
        let groups = groups(facts, &nodes);
        nodes.sort_by_cached_key(|node| {
            let address = node.address.clone().or_else(|| node.tls_address.clone());
            // Sorting by length first puts 10.0.0.9 before 10.0.0.10.
            let length = address.as_ref().map(String::len);
            (groups.iter().position(|group| group.name == node.group), length, address)
        });
        let totals = ClusterTotals::of(&groups, &nodes);
        let regions = RegionOverview::all(&nodes);
        Overview {
            region_links: RegionLink::all(facts, &regions),
            regions,
            tunnels: Tunnel::all(facts),
            problems,
            time_ms: facts.now_ms,
            totals,
            groups,
            nodes,
            moves: facts.moves.clone(),
            prefixes: facts.config.prefixes().map(|(name, all)| (name.to_owned(), all)).collect(),
        }
    }

    /// Whether there are no problems but hints, and all nodes are up. A node that has just failed
    /// is not a problem yet, because its connections may come back at once.
    pub fn is_well(&self) -> bool {
        self.problems.status == Verdict::Ok && self.totals.nodes_up == self.totals.nodes
    }
}

/// The status of the cluster, if it matters to clients which node is the primary.
fn with_primary(facts: &Facts) -> Option<&Status> {
    let matters = facts.config.needs_primary() || facts.config.one_address.report_replica_role;
    facts.cluster.as_ref().filter(|_| matters)
}

fn is_primary(facts: &Facts, node: NodeId, group: &str) -> bool {
    with_primary(facts).is_some_and(|status| reported_primary(status, group) == Some(node))
}

/// Describes a node by what it has reported. The last report of a node that does not answer still
/// tells its version and its last backup.
fn reported(
    facts: &Facts,
    node: NodeId,
    state: NodeState,
    clients: &ClientAddress,
    place: &Place,
) -> NodeOverview {
    let answers = matches!(state, NodeState::Up | NodeState::Loading);
    let (report, details) =
        (facts.reports.get(&node).filter(|_| answers), facts.details.get(&node));
    let catch_up = report.and_then(|it| it.catch_up).filter(|_| state == NodeState::Loading);
    let address = |port: u16| match &clients.host {
        host if port == 0 || host.is_empty() => None,
        host if host.contains(':') => Some(format!("[{host}]:{port}")),
        host => Some(format!("{host}:{port}")),
    };
    let label = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
    NodeOverview {
        region: label(&place.region),
        zone: label(&place.zone),
        id: facts.cluster.is_some().then(|| format!("{node:08x}")),
        group: FIRST_GROUP.to_owned(),
        address: address(clients.port),
        tls_address: address(clients.tls_port),
        state,
        is_recorder: report.is_some_and(|it| it.is_recorder),
        keys: report.and(details).map(|it| it.keys.held),
        memory_bytes: report.map(|it| it.memory_bytes),
        memory_max_bytes: report.map(|it| it.memory_max_bytes),
        commands_per_second: report.map(|it| it.commands_per_second),
        data_age_ms: report.and_then(|it| it.data_age_ms),
        loading_percent: catch_up.map(|it| it.percent),
        loading_seconds_left: catch_up.and_then(|it| it.left_s),
        clients: report.map(|it| it.clients),
        version: details.map(|it| it.version.clone()),
        last_backup_ms: details.map(|it| UnixMs::from_seconds(it.last_backup_s)),
        ..NodeOverview::default()
    }
}

fn of_self(facts: &Facts) -> NodeOverview {
    let state = if facts.is_loading { NodeState::Loading } else { NodeState::Up };
    let Some(Status { node, group, address, clients, place, .. }) = &facts.cluster else {
        return NodeOverview {
            is_self: true,
            ..reported(
                facts,
                NodeId::default(),
                state,
                &ClientAddress::default(),
                &Place::default(),
            )
        };
    };
    NodeOverview {
        is_self: true,
        group: group.clone(),
        is_primary: is_primary(facts, *node, group),
        cluster_address: Some(address.clone()),
        lag_ms: Some(facts.lag_ms(*node)),
        ..reported(facts, *node, state, clients, place)
    }
}

fn of_peer(facts: &Facts, peer: &PeerStatus) -> NodeOverview {
    let state = state_of(facts, peer);
    let is_connected = matches!(state, NodeState::Up | NodeState::Loading | NodeState::Silent);
    NodeOverview {
        group: peer.group.clone(),
        is_primary: is_primary(facts, peer.node, &peer.group),
        cluster_address: Some(peer.address.clone()),
        last_contact_ms: peer.last_contact_ms,
        lag_ms: is_connected.then(|| facts.lag_ms(peer.node)),
        clock_offset_ms: peer.clock_offset_ms,
        ..reported(facts, peer.node, state, &peer.clients, &peer.place)
    }
}

fn groups(facts: &Facts, nodes: &[NodeOverview]) -> Vec<GroupOverview> {
    let overview_of = |name: &str, slots: usize, state| {
        let members = || nodes.iter().filter(|node| node.group == name);
        let owned = members().filter(|node| node.state == NodeState::Up && node.keys.is_some());
        let owned = owned.filter_map(|node| {
            let id = node.id.as_ref().map_or(Some(0), |id| u32::from_str_radix(id, 16).ok())?;
            Some(facts.details.get(&NodeId::new(id))?.keys.owned)
        });
        GroupOverview {
            name: name.to_owned(),
            state,
            slots: slots as u64,
            failovers: with_primary(facts)
                .filter(|it| it.group == name)
                .map(|it| it.roster.failovers),
            keys: if slots == 0 { Some(0) } else { owned.max() },
            last_backup_ms: match members().filter_map(|node| node.last_backup_ms).max() {
                Some(UnixMs::ZERO) if members().any(|node| node.last_backup_ms.is_none()) => None,
                latest => latest,
            },
        }
    };
    let Some(status) = &facts.cluster else {
        return vec![overview_of(FIRST_GROUP, KEY_SLOTS, GroupState::Ok)];
    };
    let lost = status.groups_lost();
    let groups = status.groups().into_iter().map(|group| {
        let state = match lost.contains(&group) {
            true => GroupState::DataLost,
            false => GroupState::of(group.name, group.slots + group.arriving > 0, nodes),
        };
        overview_of(group.name, group.slots, state)
    });
    groups.collect()
}

impl GroupState {
    /// Derives the state of a group from the nodes of the cluster. `has_slots` includes slots that
    /// are arriving.
    pub fn of(group: &str, has_slots: bool, nodes: &[NodeOverview]) -> GroupState {
        let members = nodes.iter().filter(|node| node.group == group);
        let states: Vec<NodeState> = members.map(|node| node.state).collect();
        let is_gone = |state: &NodeState| {
            matches!(state, NodeState::Down | NodeState::Stopped | NodeState::Unreachable)
        };
        match states.len() {
            _ if !has_slots => GroupState::NoSlots,
            _ if states.iter().all(is_gone) => GroupState::Down,
            _ if states.iter().any(|state| *state != NodeState::Up) => GroupState::Degraded,
            1 => GroupState::SingleCopy,
            _ => GroupState::Ok,
        }
    }
}

impl ClusterTotals {
    /// Adds up what is known of the groups and nodes.
    pub fn of(groups: &[GroupOverview], nodes: &[NodeOverview]) -> ClusterTotals {
        let sum = |of: fn(&NodeOverview) -> Option<u64>| {
            nodes.iter().filter_map(of).fold(0, u64::saturating_add)
        };
        ClusterTotals {
            nodes: nodes.len() as u64,
            nodes_up: sum(|node| Some((node.state == NodeState::Up).into())),
            keys: groups.iter().filter_map(|group| group.keys).fold(0, u64::saturating_add),
            has_all_groups: groups.iter().all(|group| group.keys.is_some()),
            memory_bytes: sum(|node| node.memory_bytes),
            commands_per_second: sum(|node| node.commands_per_second),
            clients: sum(|node| node.clients),
            has_all_nodes: nodes.iter().all(|node| node.memory_bytes.is_some()),
        }
    }
}
