//! Metrics about the members of a cluster and their groups. The metrics that end with `_info` carry
//! names as labels, so that rules can join them to the other metrics.

use super::label;
use super::table::{self, GROUP_ROWS, PEER_ROWS};
use super::text::Exposition;
use headcount_command::server::info::{InfoReport, InfoValue};

/// Writes the metrics. A server without a `cluster-port` has no samples of them.
pub(crate) fn write(text: &mut Exposition, info: &InfoReport) {
    write_region(text, info);
    write_peers(text, info);
    write_groups(text, info, &label(info.get("group")));
}

fn write_region(text: &mut Exposition, info: &InfoReport) {
    text.family(&table::NODE_REGION);
    let [region, zone] = ["region", "availability_zone"].map(|field| label(info.get(field)));
    if !region.is_empty() {
        text.sample(&table::NODE_REGION, &[&region, &zone], 1.0);
    }
}

fn write_peers(text: &mut Exposition, info: &InfoReport) {
    let labels = |peer: &InfoValue| ["node", "addr", "group"].map(|it| label(peer.part(it)));
    let peers: Vec<_> = info.family("peer").map(|(_, peer)| (peer, labels(peer))).collect();
    text.family(&table::PEER_INFO);
    for (_, [node, address, group]) in &peers {
        text.sample(&table::PEER_INFO, &[node, address, group], 1.0);
    }
    text.family(&table::PEER_REGION);
    for (peer, [node, address, _]) in &peers {
        let region = label(peer.part("region"));
        if !region.is_empty() {
            text.sample(&table::PEER_REGION, &[node, address, &region], 1.0);
        }
    }
    text.family(&table::PEER_TUNNELLED);
    for (peer, [node, address, _]) in &peers {
        let has_relay = !label(peer.part("relay")).is_empty();
        text.sample(&table::PEER_TUNNELLED, &[node, address], u8::from(has_relay).into());
    }
    for row in PEER_ROWS.iter().filter(|row| row.is_copied()) {
        text.family(row);
        for (peer, [node, address, _]) in &peers {
            if let Some(number) = row.number(peer.part(row.field)) {
                text.sample(row, &[node, address], number);
            }
        }
    }
}

fn write_groups(text: &mut Exposition, info: &InfoReport, own_group: &str) {
    let groups: Vec<_> = info.family("group").map(|(_, it)| (it, label(it.part("name")))).collect();
    for row in GROUP_ROWS.iter().filter(|row| row.is_copied()) {
        text.family(row);
        for (value, group) in &groups {
            if let Some(number) = row.number(value.part(row.field)) {
                text.sample(row, &[group], number);
            }
        }
    }
    text.family(&table::GROUP_REACHABLE);
    for (_, group) in &groups {
        let is_reached_member = |(_, peer): &(&str, &InfoValue)| {
            let is_set = |it| matches!(peer.part(it), Some(InfoValue::Flag { is_set: true, .. }));
            label(peer.part("group")) == *group && is_set("link") && is_set("health")
        };
        let reached = info.family("peer").filter(is_reached_member).count();
        let reached = reached + usize::from(group == own_group);
        text.sample(&table::GROUP_REACHABLE, &[group], reached as f64);
    }
    text.family(&table::GROUP_DATA_LOST);
    let Some(InfoValue::List(lost)) = info.get("data_lost_in") else { return };
    for (_, group) in &groups {
        text.sample(&table::GROUP_DATA_LOST, &[group], u8::from(lost.contains(group)).into());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_command::server::info::group_value;
    use headcount_replication::GroupStatus;

    fn samples(info: &InfoReport) -> Vec<String> {
        let mut text = Exposition::default();
        write(&mut text, info);
        text.finish().lines().filter(|line| !line.starts_with('#')).map(str::to_owned).collect()
    }

    #[test]
    fn a_group_counts_the_nodes_that_are_reached() {
        let peer = |node: &'static str,
                    address: &'static str,
                    group: &'static str,
                    [is_alive, is_up]: [bool; 2]| {
            InfoValue::Parts(vec![
                ("node", node.into()),
                ("addr", address.into()),
                ("health", InfoValue::Flag { is_set: is_alive, word: "" }),
                ("link", InfoValue::Flag { is_set: is_up, word: "" }),
                ("group", group.into()),
            ])
        };
        let group = |name, slots, arriving| {
            group_value(&GroupStatus { name, nodes: 2, slots, arriving, ranges: Vec::new() })
        };
        let mut info = InfoReport::default();
        info.field("group", "main");
        info.field("data_lost_in", InfoValue::List(vec!["a".to_owned(), "b".to_owned()]));
        info.field("groups", 2);
        info.field("peer0", peer("02", "b:1", "main", [true, true]));
        info.field("peer1", peer("03", "c:1", "b", [true, false]));
        info.field("peer2", peer("04", "d:1", "b", [false, true]));
        info.field("group0", group("main", 16384, 0));
        info.field("group1", group("b", 0, 7));
        let samples = samples(&info);
        for expected in [
            r#"headcount_peer_info{peer="03",address="c:1",group="b"} 1"#,
            r#"headcount_peer_connected{peer="03",address="c:1"} 0"#,
            r#"headcount_group_nodes{group="b"} 2"#,
            r#"headcount_group_nodes_reachable{group="main"} 2"#,
            r#"headcount_group_nodes_reachable{group="b"} 0"#,
            r#"headcount_group_slots{group="main"} 16384"#,
            r#"headcount_group_slots_arriving{group="b"} 7"#,
            r#"headcount_group_data_lost{group="main"} 0"#,
            r#"headcount_group_data_lost{group="b"} 1"#,
        ] {
            assert!(samples.iter().any(|sample| sample == expected), "{expected}: {samples:#?}");
        }
    }

    #[test]
    fn regions_and_tunnels_have_series_of_their_own() {
        let peer = |node: &'static str, region: &'static str, relay: &'static str| {
            InfoValue::Parts(vec![
                ("node", node.into()),
                ("addr", "a:1".into()),
                ("region", region.into()),
                ("round_trip_ms", 80.into()),
                ("relay", relay.into()),
            ])
        };
        let mut info = InfoReport::default();
        info.field("availability_zone", "eu-1a");
        info.field("region", "eu");
        info.field("peer0", peer("02", "us", "03"));
        info.field("peer1", peer("03", "", ""));
        let mut samples = samples(&info);
        samples.retain(|sample| !sample.starts_with("headcount_peer_info"));
        assert_eq!(
            samples,
            [
                r#"headcount_node_region_info{region="eu",zone="eu-1a"} 1"#,
                r#"headcount_peer_region_info{peer="02",address="a:1",region="us"} 1"#,
                r#"headcount_peer_tunnelled{peer="02",address="a:1"} 1"#,
                r#"headcount_peer_tunnelled{peer="03",address="a:1"} 0"#,
                r#"headcount_peer_round_trip_seconds{peer="02",address="a:1"} 0.08"#,
                r#"headcount_peer_round_trip_seconds{peer="03",address="a:1"} 0.08"#,
            ]
        );
    }

    #[test]
    fn a_server_without_a_cluster_has_no_group() {
        assert_eq!(samples(&InfoReport::default()), [""; 0]);
    }
}
