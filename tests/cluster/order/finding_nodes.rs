//! What load balancers, Sentinel clients and cluster clients are told about the nodes.

use std::time::Duration;

use super::faults::cut_off;
use super::{await_voters, start};
use crate::forwarding::{assert_error, call, reply};
use crate::nodes::Cluster;
use crate::support::{eventually, free_port};
use crate::tools::overview::{await_problem, get};

const NAME_PRIMARY: &str = "SENTINEL GET-MASTER-ADDR-BY-NAME shop";

fn names_node(cluster: &Cluster, asked: usize, node: usize) -> bool {
    let port = format!("\"{}\"", cluster.server(node).address().port());
    call(&mut cluster.server(asked).connect(), NAME_PRIMARY).ends_with(&port)
}

#[test]
fn a_node_without_a_majority_is_ready_only_for_what_it_serves() {
    let (mut cluster, port) =
        (Cluster::by_default(&["--cluster-node-timeout", "2000"]), free_port());
    (0..2).for_each(|node| cluster.run(node));
    let first = cluster.network.address(0).to_string();
    cluster.run_with(2, &["--cluster-peer", &first, "--http-port", &port.to_string()]);
    await_voters(&cluster, 3);
    let is_ready = |path| get(port, path).contains(r#""status":"ready""#);
    eventually("the node is ready", || is_ready("/ready?for=decisions"));
    cut_off(&cluster, 2);
    assert_eq!(["/ready", "/ready?for=decisions"].map(is_ready), [true, false]);
    let client = &mut cluster.server(2).connect();
    assert_eq!(call(client, "CONFIG SET primary-prefix *"), "OK");
    assert!(!is_ready("/ready?for=reads"));
    assert_error(&call(client, NAME_PRIMARY), "IDONTKNOW");
}

#[test]
fn a_node_without_a_majority_names_itself_only_when_asked() {
    // With the view, a subscriber that may have missed a message is disconnected.
    let cluster = start(3, &["--cluster-node-timeout", "2000", "--single-server-view", "no"]);
    let [listener, client] = &mut [2, 2].map(|node| cluster.server(node).connect());
    assert!(names_node(&cluster, 2, 0));
    assert_eq!(call(client, "SENTINEL REPLICAS shop"), "(empty array)");
    call(listener, "SUBSCRIBE +switch-master end");
    reply(listener);
    cut_off(&cluster, 2);
    eventually("the node names itself", || names_node(&cluster, 2, 2));
    // A change of the primary is announced after a second.
    std::thread::sleep(Duration::from_secs(2));
    call(client, "PUBLISH end now");
    assert!(reply(listener).ends_with("\"now\""));
}

#[test]
fn a_former_primary_sends_its_cluster_clients_on() {
    let cluster = start(3, &["--cluster-enabled", "yes"]);
    let client = &mut cluster.server(0).connect();
    assert_eq!(call(client, "INCR a"), "(integer) 1");
    assert_eq!(call(&mut cluster.server(1).connect(), "CLUSTER FAILOVER"), "OK");
    let moved = format!("(error) MOVED 15495 {}", cluster.server(1).address());
    eventually("the client is sent on", || call(client, "INCR a") == moved);
}

#[test]
fn cluster_clients_on_nodes_with_the_view_are_a_problem() {
    let cluster = start(3, &[]);
    let client = &mut cluster.server(1).connect();
    call(client, "CLUSTER SLOTS");
    call(client, "PUBSUB NUMSUB requests");
    await_problem(&cluster, 1, "view-mismatch", "cluster-enabled yes");
}
