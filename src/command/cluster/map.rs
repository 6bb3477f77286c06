//! CLUSTER SLOTS and CLUSTER SHARDS, which client libraries use to locate keys. Each group of nodes
//! is a shard; `cluster_members.rs` explains which of them is shown as its primary.
//!
//! Every node of a cluster answers CLUSTER SLOTS, even without `cluster-enabled`, so rueidis and
//! valkey-go become cluster clients. StackExchange.Redis does so too unless `CONFIG GET databases`
//! returns more than 1, which fails for a user without `@admin`. That library then uses only
//! database 0, and refuses commands on keys of several slots.

use super::{ALWAYS, BASE, gets_tls_ports, long_id, status};
use crate::shared::cluster_members::{ClusterMember, ClusterShard, MemberState, shards};
use crate::table::Command;
use crate::{Call, CommandError};

pub(crate) const SLOTS: Command = Command {
    name: "slots",
    arity: 2,
    flags: ALWAYS,
    summary: "Lists the ranges of slots, each with the nodes that serve it.",
    complexity: "O(N) for N nodes",
    tips: &["nondeterministic_output"],
    run: slots,
    ..BASE
};

pub(crate) const SHARDS: Command = Command {
    name: "shards",
    since: "7.0.0",
    summary: "Lists the shards, each with its slots and nodes.",
    complexity: "O(N) for N nodes",
    tips: &["nondeterministic_output"],
    run: reply_shards,
    ..SLOTS
};

/// Replies with the ranges of slots, each with the primary and the replicas that are online.
fn slots(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.node.single_server.note_slots_asked();
    let (status, uses_tls) = (status(call)?, gets_tls_ports(call));
    let shards = shards(&status, uses_tls);
    let ranges = shards.iter().flat_map(|shard| shard.slots.iter().map(move |it| (*it, shard)));
    // Client libraries cannot read a range without a node.
    let mut ranges: Vec<_> = ranges.filter(|(_, shard)| !shard.members.is_empty()).collect();
    ranges.sort_unstable_by_key(|(slots, _)| *slots);
    call.reply.array(ranges.len());
    for ((first, last), shard) in ranges {
        let shown = shard.members.iter().enumerate();
        let shown: Vec<_> = shown.filter(|(at, member)| *at == 0 || member.is_online()).collect();
        call.reply.array(2 + shown.len());
        call.reply.integer(first.into());
        call.reply.integer(last.into());
        for (_, member) in shown {
            call.reply.array(4);
            call.reply.bulk(member.clients.host.as_bytes());
            call.reply.integer(member.clients.port_for(uses_tls).into());
            call.reply.bulk(long_id(member.node).as_bytes());
            if member.zone.is_empty() {
                call.reply.array(0);
            } else {
                call.reply.map(1);
                write_zone(call, member);
            }
        }
    }
    Ok(())
}

fn reply_shards(call: &mut Call<'_, '_>) -> Result<(), CommandError> {
    call.node.single_server.note_slots_asked();
    let status = status(call)?;
    let shards = shards(&status, gets_tls_ports(call));
    call.reply.array(shards.len());
    for ClusterShard { members, slots, .. } in &shards {
        call.reply.map(2);
        call.reply.bulk(b"slots");
        call.reply.array(2 * slots.len());
        for (first, last) in slots {
            call.reply.integer((*first).into());
            call.reply.integer((*last).into());
        }
        call.reply.bulk(b"nodes");
        call.reply.array(members.len());
        for (at, member) in members.iter().enumerate() {
            write_member(call, member, if at == 0 { b"master" } else { b"replica" });
        }
    }
    Ok(())
}

/// Writes one node of CLUSTER SHARDS. As in Redis, the map names the ports that the node has.
fn write_member(call: &mut Call<'_, '_>, member: &ClusterMember<'_>, role: &[u8]) {
    let id = long_id(member.node);
    let ports = [("port", member.clients.port), ("tls-port", member.clients.tls_port)];
    let ports: Vec<_> = ports.into_iter().filter(|(_, port)| *port != 0).collect();
    call.reply.map(6 + ports.len() + usize::from(!member.zone.is_empty()));
    call.reply.bulk(b"id");
    call.reply.bulk(id.as_bytes());
    for (name, port) in ports {
        call.reply.bulk(name.as_bytes());
        call.reply.integer(port.into());
    }
    for name in ["ip", "endpoint"] {
        call.reply.bulk(name.as_bytes());
        call.reply.bulk(member.clients.host.as_bytes());
    }
    call.reply.bulk(b"role");
    call.reply.bulk(role);
    call.reply.bulk(b"replication-offset");
    call.reply.integer(0);
    call.reply.bulk(b"health");
    call.reply.bulk(match member.state {
        MemberState::Online => b"online",
        MemberState::Loading => b"loading",
        MemberState::Failed => b"fail",
    });
    if !member.zone.is_empty() {
        write_zone(call, member);
    }
}

/// Writes the entry of a map by which Valkey tells a node's zone.
fn write_zone(call: &mut Call<'_, '_>, member: &ClusterMember<'_>) {
    call.reply.bulk(b"availability-zone");
    call.reply.bulk(member.zone.as_bytes());
}
