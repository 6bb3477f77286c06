//! Metrics about the members of a cluster and their groups. The metrics that end with `_info` carry
//! names as labels, so that rules can join them to the other metrics.

use super::table::{Kind, PEER_METRICS};
use super::text::Exposition;
use crate::resp::info_text::{field, fields, numbered};
use std::collections::HashMap;

/// The parts of a line of INFO such as `peer0` or `group0`.
struct Line<'i>(HashMap<&'i str, &'i str>);

impl<'i> Line<'i> {
    fn all(info: &'i str, name: &'static str) -> Vec<Line<'i>> {
        numbered(info, name).map(|line| Line(fields(line).collect())).collect()
    }

    /// Returns the value of a part, which is empty if the line lacks it.
    fn part(&self, name: &str) -> &'i str {
        self.0.get(name).copied().unwrap_or_default()
    }
}

/// Writes the metrics. A server without a `cluster-port` has no samples of them.
pub fn write(text: &mut Exposition, info: &str) {
    let (peers, own_group) = (Line::all(info, "peer"), field(info, "group"));
    let name = "headcount_node_info";
    text.family(name, Kind::Gauge, "The id, the address and the group of this node.");
    if !own_group.is_empty() {
        let (node, address) = (field(info, "node_id"), field(info, "node_address"));
        text.sample(name, &[("node_id", node), ("address", address), ("group", own_group)], 1.0);
    }
    write_peers(text, &peers);
    write_groups(text, &Line::all(info, "group"), &peers, own_group);
}

fn write_peers(text: &mut Exposition, peers: &[Line<'_>]) {
    let name = "headcount_peer_info";
    text.family(name, Kind::Gauge, "The group of the peer.");
    for peer in peers {
        let (node, address, group) = (peer.part("node"), peer.part("addr"), peer.part("group"));
        text.sample(name, &[("peer", node), ("address", address), ("group", group)], 1.0);
    }
    for metric in PEER_METRICS {
        text.family(metric.name, metric.kind, metric.help);
        for peer in peers {
            let labels = [("peer", peer.part("node")), ("address", peer.part("addr"))];
            if let Some(number) = metric.number(peer.part(metric.field)) {
                text.sample(metric.name, &labels, number);
            }
        }
    }
}

fn write_groups(text: &mut Exposition, groups: &[Line<'_>], peers: &[Line<'_>], own_group: &str) {
    for (name, part, help) in [
        ("headcount_group_nodes", "nodes", "Members of each group."),
        ("headcount_group_slots", "slots", "Key slots that each group has."),
        ("headcount_group_slots_arriving", "arriving", "Key slots that are moving to each group."),
    ] {
        text.family(name, Kind::Gauge, help);
        for group in groups {
            if let Ok(number) = group.part(part).parse() {
                text.sample(name, &[("group", group.part("name"))], number);
            }
        }
    }
    let name = "headcount_group_nodes_reachable";
    text.family(name, Kind::Gauge, "Members of each group that this node reaches, itself too.");
    let is_reached = |peer: &&Line<'_>| peer.part("link") == "up" && peer.part("health") == "alive";
    for group in groups.iter().map(|group| group.part("name")) {
        let reached = peers.iter().filter(is_reached).filter(|peer| peer.part("group") == group);
        let count = reached.count() + usize::from(group == own_group);
        text.sample(name, &[("group", group)], count as f64);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn samples(info: &str) -> Vec<String> {
        let mut text = Exposition::default();
        write(&mut text, info);
        text.finish().lines().filter(|line| !line.starts_with('#')).map(str::to_owned).collect()
    }

    #[test]
    fn a_group_counts_the_nodes_that_are_reached() {
        let samples = samples(
            "node_id:01\r\nnode_address:a:1\r\ngroup:main\r\ngroups:2\r\n\
             peer0:node=02,addr=b:1,health=alive,link=up,group=main\r\n\
             peer1:node=03,addr=c:1,health=alive,link=down,group=b\r\n\
             peer2:node=04,addr=d:1,health=suspect,link=up,group=b\r\n\
             group0:name=main,nodes=2,slots=16384,arriving=0,ranges=0-16383\r\n\
             group1:name=b,nodes=2,slots=0,arriving=7,ranges=\r\n",
        );
        for expected in [
            r#"headcount_node_info{node_id="01",address="a:1",group="main"} 1"#,
            r#"headcount_peer_info{peer="03",address="c:1",group="b"} 1"#,
            r#"headcount_peer_connected{peer="03",address="c:1"} 0"#,
            r#"headcount_group_nodes{group="b"} 2"#,
            r#"headcount_group_nodes_reachable{group="main"} 2"#,
            r#"headcount_group_nodes_reachable{group="b"} 0"#,
            r#"headcount_group_slots{group="main"} 16384"#,
            r#"headcount_group_slots_arriving{group="b"} 7"#,
        ] {
            assert!(samples.iter().any(|sample| sample == expected), "{expected}: {samples:#?}");
        }
    }

    #[test]
    fn a_server_without_a_cluster_has_no_group() {
        assert_eq!(samples("role:master\r\nconnected_slaves:0\r\n"), [""; 0]);
    }
}
