//! Metrics about the members of a cluster and their groups. The metrics that end with `_info` carry
//! names as labels, so that rules can join them to the other metrics.

use super::table::{Kind, PEER_METRICS};
use super::text::Exposition;
use headcount_resp::info_text::{field, numbered, part};

/// Writes the metrics. A server without a `cluster-port` has no samples of them.
pub fn write(text: &mut Exposition, info: &str) {
    let own_group = field(info, "group");
    let name = "headcount_node_info";
    text.family(name, Kind::Gauge, "The id, the address and the group of this node.");
    if !own_group.is_empty() {
        let (node, address) = (field(info, "node_id"), field(info, "node_address"));
        text.sample(name, &[("node_id", node), ("address", address), ("group", own_group)], 1.0);
    }
    write_peers(text, info);
    write_groups(text, info);
}

fn write_peers(text: &mut Exposition, info: &str) {
    let name = "headcount_peer_info";
    text.family(name, Kind::Gauge, "The group of the peer.");
    for peer in numbered(info, "peer") {
        let (node, address, group) = (part(peer, "node"), part(peer, "addr"), part(peer, "group"));
        text.sample(name, &[("peer", node), ("address", address), ("group", group)], 1.0);
    }
    for metric in PEER_METRICS {
        text.family(metric.name, metric.kind, metric.help);
        for peer in numbered(info, "peer") {
            let labels = [("peer", part(peer, "node")), ("address", part(peer, "addr"))];
            if let Some(number) = metric.number(part(peer, metric.field)) {
                text.sample(metric.name, &labels, number);
            }
        }
    }
}

fn write_groups(text: &mut Exposition, info: &str) {
    for (name, source, help) in [
        ("headcount_group_nodes", "nodes", "Members of each group."),
        ("headcount_group_slots", "slots", "Key slots that each group has."),
        ("headcount_group_slots_arriving", "arriving", "Key slots that are moving to each group."),
    ] {
        text.family(name, Kind::Gauge, help);
        for group in numbered(info, "group") {
            if let Ok(number) = part(group, source).parse() {
                text.sample(name, &[("group", part(group, "name"))], number);
            }
        }
    }
    let name = "headcount_group_nodes_reachable";
    text.family(name, Kind::Gauge, "Members of each group that this node reaches, itself too.");
    let is_reached = |peer: &&str| part(peer, "link") == "up" && part(peer, "health") == "alive";
    for group in numbered(info, "group").map(|group| part(group, "name")) {
        let members = numbered(info, "peer").filter(|peer| part(peer, "group") == group);
        let count = members.filter(is_reached).count() + usize::from(group == field(info, "group"));
        text.sample(name, &[("group", group)], count as f64);
    }
    let name = "headcount_group_data_lost";
    text.family(name, Kind::Gauge, "1 when the group has started again without its data.");
    for group in numbered(info, "group").map(|group| part(group, "name")) {
        let is_lost = field(info, "data_lost_in").split(',').any(|lost| lost == group);
        text.sample(name, &[("group", group)], f64::from(u8::from(is_lost)));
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
            "node_id:01\r\nnode_address:a:1\r\ngroup:main\r\ndata_lost_in:a,b\r\ngroups:2\r\n\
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
            r#"headcount_group_data_lost{group="main"} 0"#,
            r#"headcount_group_data_lost{group="b"} 1"#,
        ] {
            assert!(samples.iter().any(|sample| sample == expected), "{expected}: {samples:#?}");
        }
    }

    #[test]
    fn a_server_without_a_cluster_has_no_group() {
        assert_eq!(samples("role:master\r\nconnected_slaves:0\r\n"), [""; 0]);
    }
}
