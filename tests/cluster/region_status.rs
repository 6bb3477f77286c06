//! Clients learn the zone of each node, and operators see the regions from any node.

use std::collections::HashMap;
use std::time::Duration;

use redis::Value;
use serde_json::json;

use crate::clients::{ask, tell};
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::{eventually, free_port};
use crate::tools::overview::{await_overview, await_problem, get, node_of, status};

/// Starts a node for each line of further flags.
fn start(shared: &[&str], nodes: &[&str]) -> Cluster {
    let mut cluster = Cluster::planned(shared);
    for (node, flags) in nodes.iter().enumerate() {
        let flags = format!("--cluster-peer {} {flags}", cluster.network.address(0));
        cluster.run_with(node, &Vec::from_iter(flags.split_whitespace()));
    }
    cluster.wait_for_links();
    cluster
}

fn has_no_region_problem(overview: &serde_json::Value) -> bool {
    let mut problems = overview["problems"].as_array().expect("problems").iter();
    problems.all(|problem| !problem["kind"].to_string().contains("region"))
}

fn strings(words: &[&str]) -> Vec<Value> {
    words.iter().map(|word| Value::BulkString(word.as_bytes().to_vec())).collect()
}

/// Returns the item of nested arrays at these indexes, which has to be an array too.
fn array_at<'v>(value: &'v Value, path: &[usize]) -> &'v [Value] {
    let top = value.as_sequence().expect("an array");
    path.iter().fold(top, |items, at| items[*at].as_sequence().expect("an array"))
}

// The expected replies are those of Valkey 9.1.
#[test]
fn clients_are_told_the_zones_of_the_nodes_that_have_one() {
    let cluster = start(&[], &["--availability-zone eu-1a --cluster-region eu", ""]);
    let zone = strings(&["availability-zone", "eu-1a"]);
    for (node, own) in [(0, "eu-1a"), (1, "")] {
        let client = &mut cluster.connect(node);
        let info: String = ask(client, "INFO server");
        assert!(info.contains(&format!("\r\navailability_zone:{own}\r\n")), "{info}");
        let hello: Vec<Value> = ask(client, "HELLO 2");
        let expected = if own.is_empty() { vec![] } else { strings(&["availability_zone", own]) };
        assert_eq!(hello[14..], expected);
        // Either node may be the primary, which is listed first.
        eventually("both nodes are listed, and one has a zone", || {
            let slots: Value = ask(client, "CLUSTER SLOTS");
            let nodes = array_at(&slots, &[0])[2..].iter();
            let found: Vec<_> = nodes.map(|it| array_at(it, &[3])).collect();
            found.len() == 2 && found.concat() == zone
        });
        let shards: Value = ask(client, "CLUSTER SHARDS");
        let mut nodes = [0, 1].map(|at| array_at(&shards, &[0, 3, at]));
        nodes.sort_by_key(|fields| fields.len());
        assert_eq!((nodes[0].len(), &nodes[1][14..]), (14, &zone[..]));
        assert_eq!(nodes[1][..2], strings(&["id", &format!("{:040}", 1)]));
    }
    await_problem(&cluster, 0, "region-missing", "(00000002)");
    tell(&mut cluster.connect(1), &["CONFIG SET availability-zone us-1a"]);
    eventually("the zone serves as the region", || cluster.peer(0, 1).contains(",region=us-1a,"));
    await_overview(&cluster, 0, "the hint has ended", has_no_region_problem);
}

#[test]
fn any_node_shows_the_links_between_all_regions() {
    let http_port = free_port();
    let first = format!("--cluster-region asia --availability-zone a1 --http-port {http_port}");
    let cluster = start(&[], &[&first, "--cluster-region eu", "--cluster-region us"]);
    cluster.between(&[1], &[2], Way::Slow(Duration::from_millis(40)));
    // Node 0 is not a part of these two links, the fourth and the sixth.
    let overview = await_overview(&cluster, 0, "the slow link is measured", |it| {
        [3, 5].map(|at| &it["region_links"][at]).iter().all(|link| {
            link["round_trip_ms"].as_u64() >= Some(78)
                && link["bytes_per_second"].as_u64() > Some(0)
        })
    });
    let links = overview["region_links"].as_array().expect("links").iter();
    let pairs: Vec<_> = links.map(|link| json!([link["from"], link["to"]])).collect();
    assert_eq!(
        (pairs.len(), &pairs[3], &pairs[5]),
        (6, &json!(["eu", "us"]), &json!(["us", "eu"]))
    );
    assert_eq!(overview["regions"][1], json!({ "name": "eu", "nodes": ["00000002"] }));
    assert_eq!(node_of(&overview, 0)["zone"], "a1");
    eventually("the screen shows the regions", || {
        let (_, screen) = status(&cluster, 2, &[]);
        let parts = ["3 nodes in 3 regions: ", "00000002  eu ", "\nasia -> eu "];
        parts.iter().all(|part| screen.contains(part))
    });
    let info: redis::InfoDict = ask(&mut cluster.connect(1), "INFO replication");
    assert_eq!(info.get::<String>("region").as_deref(), Some("eu"));
    let line = cluster.peer(1, 2);
    let peer: HashMap<_, _> = line.split(',').filter_map(|part| part.split_once('=')).collect();
    assert_eq!((peer["region"], peer["relay"]), ("us", ""));
    assert!(get(http_port, "/overview").contains(r#"{"name":"us","nodes":["00000003"]}"#));
    let metrics = get(http_port, "/metrics");
    assert!(metrics.contains(r#"headcount_node_region_info{region="asia",zone="a1"} 1"#));
    assert!(metrics.contains(r#"headcount_peer_round_trip_seconds{peer="00000002","#));
}

#[test]
fn a_group_or_a_majority_in_one_region_is_a_problem() {
    let eu = "--cluster-region eu";
    let nodes = [eu, eu, eu, "--cluster-region asia --cluster-group b"];
    let cluster = start(&["--primary-prefix", "lock:", "--primary-quorum", "yes"], &nodes);
    await_problem(&cluster, 3, "group-in-one-region", "group 'main' are in region 'eu'");
    tell(&mut cluster.connect(2), &["CONFIG SET cluster-region us"]);
    await_problem(&cluster, 3, "majority-in-one-region", "2 of 3 voters, and region 'eu' has 2");
    tell(&mut cluster.connect(1), &["CONFIG SET cluster-region asia"]);
    await_overview(&cluster, 3, "no problem is left", has_no_region_problem);
}
