//! CLUSTER LINKS, COUNT-FAILURE-REPORTS and REPLICAS, as Redis's tools expect them.

use super::membership::node_id;
use super::nodes::{NodeLine, lines};
use super::{ADMINISTRATION, BASE, gets_tls_ports, long_id, status};
use crate::table::{Command, Flags};
use crate::{Call, CommandError};
use headcount_base::NodeId;
use headcount_replication::Status;

pub(crate) const LINKS: Command = Command {
    name: "links",
    arity: 2,
    flags: Flags::STALE,
    since: "7.0.0",
    summary: "Lists this node's connections to its peers.",
    complexity: "O(N) for N nodes",
    tips: &["nondeterministic_output"],
    run: links,
    ..BASE
};

pub(crate) const COUNT_FAILURE_REPORTS: Command = Command {
    name: "count-failure-reports",
    arity: 3,
    flags: ADMINISTRATION,
    summary: "Replies with how many reports say that a node has failed.",
    complexity: "O(N) for N reports",
    syntax: "node-id",
    tips: &["nondeterministic_output"],
    run: count_failure_reports,
    ..BASE
};

pub(crate) const REPLICAS: Command = Command {
    name: "replicas",
    arity: 3,
    flags: ADMINISTRATION,
    since: "5.0.0",
    summary: "Lists the nodes that clients are shown as replicas of a node.",
    complexity: "O(N) for N replicas",
    syntax: "node-id",
    tips: &["nondeterministic_output"],
    run: replicas,
    ..BASE
};

pub(crate) const SLAVES: Command = Command {
    name: "slaves",
    since: "3.0.0",
    summary: "Lists the nodes that clients are shown as replicas of a node.",
    tips: &["nondeterministic_output"],
    ..REPLICAS
};

fn links(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let (status, now_ms) = (status(call)?, call.now_ms());
    let directions = status
        .peers
        .iter()
        .flat_map(|peer| [("to", peer.node, peer.out_age_ms), ("from", peer.node, peer.in_age_ms)]);
    let links: Vec<(&str, NodeId, u64)> = directions
        .filter_map(|(direction, node, age_ms)| Some((direction, node, age_ms?)))
        .collect();
    call.reply.array(links.len());
    for (direction, node, age_ms) in links {
        let (reply, id) = (&mut call.reply, long_id(node));
        reply.map(6);
        for (name, text) in [("direction", direction), ("node", &*id)] {
            reply.bulk(name.as_bytes());
            reply.bulk(text.as_bytes());
        }
        reply.bulk(b"create-time");
        reply.integer(now_ms.saturating_sub(age_ms).cast_signed());
        reply.bulk(b"events");
        reply.bulk(b"rw");
        // Unsent data is kept in the replication stream, which all peers share, not in a buffer per
        // link.
        for name in ["send-buffer-allocated", "send-buffer-used"] {
            reply.bulk(name.as_bytes());
            reply.integer(0);
        }
    }
    Ok(())
}

/// Always 0: the failure detector keeps no reports. CLUSTER NODES shows suspected nodes.
fn count_failure_reports(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    known_node(&status(call)?, &call.args[2])?;
    call.reply.integer(0);
    Ok(())
}

fn replicas(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    let status = status(call)?;
    let node = known_node(&status, &call.args[2])?;
    let lines = lines(&status, gets_tls_ports(call), call.now_ms());
    if lines.iter().all(|line| line.primary != node) {
        return Err(CommandError::fixed("ERR The specified node is not a master"));
    }
    let is_replica = |line: &&NodeLine| line.is_replica && line.primary == node;
    let replicas: Vec<_> = lines.iter().filter(is_replica).collect();
    call.reply.array(replicas.len());
    replicas.iter().for_each(|replica| call.reply.bulk(replica.text.as_bytes()));
    Ok(())
}

fn known_node(status: &Status, word: &[u8]) -> Result<NodeId, CommandError> {
    let is_known =
        |node: &NodeId| *node == status.node || status.peers.iter().any(|peer| peer.node == *node);
    node_id(word).filter(is_known).ok_or_else(|| {
        CommandError::text(format!("ERR Unknown node {}", String::from_utf8_lossy(word)))
    })
}
