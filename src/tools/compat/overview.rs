//! Serves `headcount status` if the named node has no `INFO health`, as up to 4b6f60f8.

use crate::cli::{Login, ServerAddress};
use crate::remote::{self, RemoteError, ask, call};
use headcount_base::{FIRST_GROUP, KEY_SLOTS, UnixMs};
use headcount_client::{Client, Reply};
use headcount_node::health::{
    ClusterTotals, GroupOverview, GroupState, NodeOverview, NodeState, Overview, Problem, Problems,
    Severity,
};
use headcount_resp::info_text::{field, fields, numbered};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Time after which no further node is tried.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(3);

/// Returns the overview of an upgraded node. If none answers, it returns what INFO and CLUSTER
/// NODES of the named node tell.
pub(crate) fn overview(client: &mut Client, login: &Login) -> Result<Overview, RemoteError> {
    let partial = ask_partial(client)?;
    Ok(ask_upgraded(login, &partial).unwrap_or(partial))
}

/// Returns the overview of a node in `partial` that has `INFO health` and accepts the login.
fn ask_upgraded(login: &Login, partial: &Overview) -> Option<Overview> {
    let begun = Instant::now();
    let others = partial.nodes.iter().filter(|node| !node.is_self && node.state == NodeState::Up);
    let mut others: Vec<&NodeOverview> = others.collect();
    // A node that has just frozen is still up, and would use up the time.
    others.sort_by_key(|node| node.last_contact_ms);
    others.into_iter().take_while(|_| begun.elapsed() < SEARCH_TIMEOUT).find_map(|node| {
        let (host, port) = node.address.as_ref()?.rsplit_once(':')?;
        let (host, port) = (host.trim_matches(['[', ']']).to_owned(), port.parse().ok()?);
        let login = Login { target: ServerAddress::Tcp { host, port }, ..login.clone() };
        remote::overview(&mut remote::connect_for_info(&login).ok()?).ok()?
    })
}

/// Asks a node that has no `INFO health`. The result cannot show that all is well, so it always
/// contains a problem. Fails if the connection broke, or INFO is refused.
fn ask_partial(client: &mut Client) -> Result<Overview, RemoteError> {
    let text = |reply| match reply {
        Reply::Bulk(text) | Reply::Verbatim(text) => String::from_utf8_lossy(&text).into_owned(),
        _ => String::new(),
    };
    let info = text(call(client, &[b"INFO"])?);
    Ok(parse(&info, &text(ask(client, &[b"CLUSTER", b"NODES"])?)))
}

pub(crate) fn parse(info: &str, cluster_nodes: &str) -> Overview {
    let mut nodes: Vec<NodeOverview> =
        std::iter::once(of_self(info)).chain(numbered(info, "peer").map(of_peer)).collect();
    for node in &mut nodes {
        node.address = node.id.as_ref().and_then(|id| client_address(cluster_nodes, id));
    }
    let group = |name: &str, slots| GroupOverview {
        failovers: None,
        name: name.to_owned(),
        state: GroupState::of(name, slots > 0, &nodes),
        slots,
        keys: nodes.iter().find(|node| node.group == name).and_then(|node| node.keys),
        last_backup_ms: None,
    };
    let listed = numbered(info, "group").filter_map(|line| {
        let parts: BTreeMap<&str, &str> = fields(line).collect();
        Some(group(parts.get("name")?, parts.get("slots")?.parse().ok()?))
    });
    let mut groups: Vec<GroupOverview> = listed.collect();
    if groups.is_empty() {
        groups.push(group(FIRST_GROUP, KEY_SLOTS as u64));
    }
    let time_ms = UnixMs::new(field(info, "server_time_usec").parse::<u64>().unwrap_or(0) / 1000);
    let title = "The node that was asked runs an earlier release, which does not list its problems";
    let problem = Problem::new(Severity::Warning, "earlier-release", title)
        .effect("It knows neither the statistics of the other nodes nor the progress of moves.")
        .advice("Ask an upgraded node by its own address, or GET /problems on an http-port.")
        .docs("operate/upgrading.md#monitoring")
        .since(time_ms);
    let mut problems = Problems::default();
    problems.replace(vec![problem], time_ms);
    Overview {
        problems,
        time_ms,
        totals: ClusterTotals::of(&groups, &nodes),
        groups,
        nodes,
        moves: Vec::new(),
        prefixes: Default::default(),
        regions: Vec::new(),
        region_links: Vec::new(),
        tunnels: Vec::new(),
    }
}

fn of_self(info: &str) -> NodeOverview {
    let text = |name| Some(field(info, name).to_owned()).filter(|text| !text.is_empty());
    let number = |name| field(info, name).parse::<u64>().ok();
    let keys = numbered(info, "db").flat_map(fields).filter(|(name, _)| *name == "keys");
    NodeOverview {
        id: text("node_id"),
        group: text("group").unwrap_or_else(|| FIRST_GROUP.to_owned()),
        is_self: true,
        cluster_address: text("node_address"),
        state: if number("loading") == Some(1) { NodeState::Loading } else { NodeState::Up },
        keys: Some(keys.filter_map(|(_, keys)| keys.parse::<u64>().ok()).sum()),
        memory_bytes: number("used_memory"),
        memory_max_bytes: number("maxmemory"),
        commands_per_second: number("instantaneous_ops_per_sec"),
        clients: number("connected_clients"),
        version: text("headcount_version"),
        last_backup_ms: number("headcount_last_backup_time").map(UnixMs::from_seconds),
        ..NodeOverview::default()
    }
}

fn of_peer(line: &str) -> NodeOverview {
    let parts: BTreeMap<&str, &str> = fields(line).collect();
    let text = |name| parts.get(name).map(|text| (*text).to_owned());
    let number = |name| parts.get(name).and_then(|text| text.parse().ok());
    let is_up = parts.get("health") == Some(&"alive") && parts.get("link") == Some(&"up");
    NodeOverview {
        id: text("node"),
        group: text("group").unwrap_or_else(|| FIRST_GROUP.to_owned()),
        cluster_address: text("addr"),
        state: if is_up { NodeState::Up } else { NodeState::Down },
        last_contact_ms: number("last_contact_ms"),
        lag_ms: number("lag_ms").filter(|_| is_up),
        ..NodeOverview::default()
    }
}

/// Finds a node's address in the reply of CLUSTER NODES, whose ids end with the short ones.
fn client_address(cluster_nodes: &str, id: &str) -> Option<String> {
    cluster_nodes.lines().find_map(|line| {
        let (long_id, rest) = line.split_once(' ')?;
        Some(rest.split_once('@').filter(|_| long_id.ends_with(id))?.0.to_owned())
    })
}
