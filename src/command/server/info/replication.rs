//! The section of INFO on replication: Redis's fields, then the state of each peer.

use super::report::{InfoReport, InfoValue};
use crate::Call;
use crate::shared::cluster_members::ranges_text;
use crate::shared::role::ReportedRole;
use headcount_base::NodeId;
use headcount_node::{Node, reported_primary};
use headcount_replication::{GroupStatus, Health, PeerStatus, Standoff, Status};
use headcount_store::ClaimKind;
use std::sync::atomic::Ordering::Relaxed;

/// Writes the section.
pub(crate) fn replication(call: &Call<'_, '_>, report: &mut InfoReport) {
    let node = call.node;
    write_role(node, report);
    report.field("master_failover_state", "no-failover");
    report.field("master_replid", node.run_id.clone());
    report.field("master_replid2", "0".repeat(40));
    report.field("master_repl_offset", 0);
    report.field("second_repl_offset", -1);
    report.constant(
        0,
        &[
            "repl_backlog_active",
            "repl_backlog_size",
            "repl_backlog_first_byte_offset",
            "repl_backlog_histlen",
        ],
    );
    if let Some(cluster) = &node.cluster {
        let status = match call.keys.is_of_script() {
            true => cluster.status_without_keys(),
            false => cluster.status(&node.keyspace),
        };
        write(&status, node.config().cluster_clocks.warning_ms.into(), report);
        write_primary(&status, node.config().needs_primary(), report);
        report.field("leaving", status.is_leaving);
        report.field("isolated", node.is_isolated());
        if let Some(catch_up) = node.catch_up() {
            report.field("catch_up_percent", u64::from(catch_up.percent));
            catch_up.left_s.inspect(|left_s| report.field("catch_up_seconds_left", *left_s));
        }
        let claims = &node.keyspace.claims;
        report.field("pop_conflicts", claims.conflicts(ClaimKind::Pop));
        report.field("set_nx_conflicts", claims.conflicts(ClaimKind::SetNx));
        report.field("stream_id_conflicts", claims.conflicts(ClaimKind::StreamId));
        report.field("delivery_conflicts", claims.conflicts(ClaimKind::Delivery));
        report.field("script_conflicts", claims.conflicts(ClaimKind::Overwrite));
        report.field("count_conflicts", claims.conflicts(ClaimKind::Count));
        report.field("cross_slot_commands", cluster.cross_slot.to_text());
        let posts = &cluster.posts;
        report.field("pubsub_sent_to_peers", posts.sent.load(Relaxed));
        report.field("pubsub_dropped_for_peers", posts.dropped.load(Relaxed));
        report.field("pubsub_received_from_peers", posts.received.load(Relaxed));
    }
}

fn write_role(node: &Node, report: &mut InfoReport) {
    let config = node.config();
    match ReportedRole::of(node, config.port == 0) {
        ReportedRole::Master { replicas } => {
            report.field("role", "master");
            report.field("connected_slaves", replicas.len());
            for (number, replica) in replicas.into_iter().enumerate() {
                let parts = vec![
                    ("ip", replica.host.into()),
                    ("port", replica.port.into()),
                    ("state", "online".into()),
                    ("offset", 0.into()),
                    ("lag", replica.lag_s.into()),
                ];
                report.field(format!("slave{number}"), InfoValue::Parts(parts));
            }
        }
        ReportedRole::Replica { primary } => {
            let last_io_s = if primary.is_linked { i128::from(primary.last_contact_s) } else { -1 };
            report.field("role", "slave");
            report.field("master_host", primary.host);
            report.field("master_port", primary.port);
            report.field("master_link_status", InfoValue::flag(primary.is_linked, ["up", "down"]));
            report.field("master_last_io_seconds_ago", last_io_s);
            report.field("master_sync_in_progress", node.catch_up().is_some());
            report.constant(0, &["slave_read_repl_offset", "slave_repl_offset"]);
            report.field("slave_priority", config.one_address.rules.priority);
            report.field("slave_read_only", 0);
            report.field("replica_announced", 1);
            report.field("connected_slaves", 0);
        }
    }
}

/// No name may end with `role`: clients and load balancers search the whole reply for `role:`.
fn write_primary(status: &Status, is_needed: bool, report: &mut InfoReport) {
    let (roster, primary) = (&status.roster, reported_primary(status, &status.group));
    let id = |node: &NodeId| format!("{node:08x}");
    report.field("is_primary", primary == Some(status.node));
    report.field("primary_node", primary.as_ref().map(id).unwrap_or_default());
    report.field("primary_needed", is_needed);
    report.field("primary_failovers", roster.failovers);
    report.field("primary_followers", roster.followers);
    report.field("primary_voters", InfoValue::List(roster.voters.iter().map(id).collect()));
    report.field("primary_lacks_quorum", roster.lacks_quorum);
}

fn write(status: &Status, clock_warning_ms: u64, report: &mut InfoReport) {
    report.field("node_id", format!("{:08x}", status.node));
    report.field("node_epoch", format!("{:08x}", status.epoch));
    report.field("node_incarnation", format!("{:016x}", status.incarnation));
    report.field("node_address", status.address.clone());
    report.field("region", status.place.region.clone());
    report.field("peers", status.peers.len());
    for (number, peer) in status.peers.iter().enumerate() {
        report.field(format!("peer{number}"), peer_value(peer));
    }
    write_groups(status, report);
    let skewed = |peer: &&PeerStatus| peer.clocks_differ_ms > clock_warning_ms;
    report.field("clocks_off", status.peers.iter().filter(skewed).count());
    let awaited = match &status.standoff {
        Some(Standoff::Awaits(nodes)) => &nodes[..],
        _ => &[],
    };
    let awaited: Vec<String> = awaited.iter().map(|node| format!("{node:08x}")).collect();
    report.field("rejoin_waits_for", awaited.join(","));
    report.field("data_age_ms", status.data_age_ms);
    report.field("view_agreed", status.view_agreed);
    report.field("stream_batches", status.stream_batches);
    report.field("window_bytes", status.window_bytes);
    report.field("keys_waiting", status.keys_waiting);
    report.field("keys_in_doubt", 0u64);
    report.field("tombstones_waiting", status.tombstones_waiting);
    report.field("garbage_bytes", status.garbage.bytes);
    report.field("garbage_bounded", u8::from(status.garbage.is_bounded));
    report.field("full_resyncs", status.full_resyncs);
    report.field("sync_rounds", status.sync_rounds);
    report.field("keys_pulled", status.keys_pulled);
    report.field("refused_stamps", status.refused_stamps);
    report.field("type_conflicts", status.type_conflicts);
}

/// Writes which group has which key slots, and what their moves wait for.
fn write_groups(status: &Status, report: &mut InfoReport) {
    let groups = status.groups();
    let mine = groups.iter().find(|group| group.name == status.group);
    report.field("group", status.group.clone());
    report.field("slots", mine.map_or(0, |group| group.slots));
    report.field("slots_down", status.groups_down().iter().map(|it| it.slots).sum::<usize>());
    report.field("slots_moving", status.slots_moving());
    report.field("moves_wait_for", status.moves_wait_for.join(", "));
    let lost = status.groups_lost().iter().map(|group| group.name.to_owned()).collect();
    report.field("data_lost_in", InfoValue::List(lost));
    report.field("groups", groups.len());
    for (number, group) in groups.iter().enumerate() {
        report.field(format!("group{number}"), group_value(group));
    }
}

/// Returns the value of a field such as `group0`.
pub fn group_value(group: &GroupStatus<'_>) -> InfoValue {
    InfoValue::Parts(vec![
        ("name", group.name.to_owned().into()),
        ("nodes", group.nodes.into()),
        ("slots", group.slots.into()),
        ("arriving", group.arriving.into()),
        ("ranges", ranges_text(&group.ranges).into()),
    ])
}

/// Returns the value of a field such as `peer0`.
pub fn peer_value(peer: &PeerStatus) -> InfoValue {
    InfoValue::Parts(vec![
        ("node", format!("{:08x}", peer.node).into()),
        ("addr", peer.address.clone().into()),
        ("health", health(peer.health)),
        ("link", link(peer)),
        ("last_contact_ms", peer.last_contact_ms.map_or(InfoValue::Missing("never"), Into::into)),
        ("unconfirmed_batches", peer.unconfirmed_batches.into()),
        ("unconfirmed_deltas", peer.unconfirmed_deltas.into()),
        ("lag_ms", peer.lag_ms.into()),
        ("clock_offset_ms", peer.clock_offset_ms.map_or(InfoValue::Missing("unknown"), Into::into)),
        ("bytes_in", peer.bytes_in.into()),
        ("bytes_out", peer.bytes_out.into()),
        ("syncing", peer.syncing.into()),
        ("group", peer.group.clone().into()),
        ("data_age_ms", peer.data_age_ms.into()),
        ("region", peer.place.region.clone().into()),
        ("round_trip_ms", peer.round_trip_ms.map_or(InfoValue::Missing("unknown"), Into::into)),
        ("relay", peer.relay.map(|node| format!("{node:08x}")).unwrap_or_default().into()),
    ])
}

fn health(health: Health) -> InfoValue {
    let word = match health {
        Health::Alive => "alive",
        Health::Suspect => "suspect",
        Health::Down => "down",
    };
    InfoValue::Flag { is_set: health == Health::Alive, word }
}

/// Returns which of the two connections are up: the one from the peer (`in`) and the one to it
/// (`out`). The flag is set if both are.
fn link(peer: &PeerStatus) -> InfoValue {
    let word = match (peer.in_up(), peer.out_up()) {
        (true, true) => "up",
        (true, false) => "in",
        (false, true) => "out",
        (false, false) => "down",
    };
    InfoValue::Flag { is_set: peer.in_up() && peer.out_up(), word }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_replication::{ClientAddress, Place, Service};

    fn peer(node: u32) -> PeerStatus {
        PeerStatus {
            group: "main".to_owned(),
            node: NodeId::new(node),
            address: "b:7000".to_owned(),
            health: Health::Alive,
            clients: ClientAddress::default(),
            service: Service::Since(1),
            out_age_ms: Some(1),
            in_age_ms: Some(1),
            last_contact_ms: Some(12),
            unconfirmed_batches: 1,
            unconfirmed_deltas: 20,
            lag_ms: 3,
            data_age_ms: 6,
            clock_offset_ms: Some(-501),
            clocks_differ_ms: 501,
            stamps_refused: false,
            place: Default::default(),
            round_trip_ms: None,
            relay: None,
            bytes_in: 4,
            bytes_out: 5,
            syncing: true,
        }
    }

    #[test]
    fn a_peer_is_a_line() {
        assert_eq!(
            peer_value(&peer(0xb)).to_string(),
            "node=0000000b,addr=b:7000,health=alive,link=up,last_contact_ms=12,\
             unconfirmed_batches=1,unconfirmed_deltas=20,lag_ms=3,clock_offset_ms=-501,bytes_in=4,\
             bytes_out=5,syncing=1,group=main,data_age_ms=6,region=,round_trip_ms=unknown,relay="
        );
        let place = Place { region: "eu".to_owned(), zone: "eu-1a".to_owned() };
        let relay = Some(NodeId::new(0xc));
        let far = peer_value(&PeerStatus { place, round_trip_ms: Some(80), relay, ..peer(1) });
        assert!(far.to_string().ends_with(",region=eu,round_trip_ms=80,relay=0000000c"), "{far}");
        let met = PeerStatus {
            health: Health::Suspect,
            in_age_ms: None,
            last_contact_ms: None,
            clock_offset_ms: None,
            clocks_differ_ms: 0,
            ..peer(1)
        };
        let line = peer_value(&met).to_string();
        for part in
            ["health=suspect,link=out,", "last_contact_ms=never,", "clock_offset_ms=unknown,"]
        {
            assert!(line.contains(part), "{part} in {line}");
        }
    }

    #[test]
    fn clocks_are_off_beyond_the_warning() {
        let status = Status { peers: vec![peer(1), peer(2)], ..Status::default() };
        for (warning_ms, off) in [(500, "clocks_off:2\r\n"), (501, "clocks_off:0\r\n")] {
            let mut report = InfoReport::default();
            write(&status, warning_ms, &mut report);
            assert!(report.to_string().contains(off), "{off} in {report}");
            assert!(report.to_string().contains("peers:2\r\npeer0:node=00000001,"));
        }
    }
}
