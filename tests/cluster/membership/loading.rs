//! A node that starts without data replies `-LOADING` until it has fetched the data from another
//! node, or until it is clear that no node can be reached.

mod new_nodes;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use headcount_client::Client;

use crate::clients::{ask, tell};
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::topology::shown_ports;
use crate::support::{Server, eventually, show};

const LOADING: &str = "(error) LOADING Headcount is loading the dataset from its peers";

fn call(client: &mut Client, command: &str) -> String {
    show(&client.call(&command.split(' ').collect::<Vec<_>>()))
}

/// Returns the first reply that is not `-LOADING`.
fn first_answer(client: &mut Client, command: &str) -> String {
    let mut answer = LOADING.to_owned();
    eventually("it answers", || {
        answer = call(client, command);
        !answer.starts_with(LOADING)
    });
    answer
}

/// Starts a node that cannot reach any other yet.
fn run_cut_off(cluster: &mut Cluster, node: usize, timeout_ms: &str) -> Client {
    let first = cluster.network.address(0).to_string();
    cluster.between(&[node], &[0], Way::Reset);
    let flags = ["--cluster-peer", &first, "--cluster-node-timeout", timeout_ms];
    cluster.run_with(node, &flags);
    cluster.server(node).connect_early()
}

#[test]
fn a_node_that_joins_never_shows_an_empty_count() {
    let mut cluster = Cluster::start(1);
    let client = &mut cluster.connect(0);
    let mut pipeline = redis::pipe();
    for key in 0..20_000 {
        pipeline.cmd("INCR").arg(format!("views:{key}"));
    }
    pipeline.query::<redis::Value>(client).expect("replies");
    tell(client, &["INCRBY views 7", "SADD online ann"]);
    let mut joining = run_cut_off(&mut cluster, 1, "60000");
    for command in ["PING", "GET views", "INCR views", "SCARD online", "DBSIZE", "FLUSHALL"] {
        assert_eq!(call(&mut joining, command), LOADING, "{command}");
    }
    assert_eq!(call(&mut joining, "SELECT 0"), "OK", "what needs no data is answered");
    let loading = || cluster.server(1).info("loading").expect("a field");
    assert_eq!(loading(), "1");
    let ports = [0, 1].map(|node| cluster.server(node).port);
    assert_eq!(shown_ports(cluster.server(1)), ports[1..], "it knows nobody else yet");
    let shards = call(&mut joining, "CLUSTER SHARDS");
    assert!(shards.contains("\"loading\""), "{shards}");
    cluster.heal();
    eventually("cluster clients are sent there", || shown_ports(cluster.server(0)) == ports);
    assert_eq!(call(&mut joining, "PING"), "PONG", "only when it answers");
    let views = first_answer(&mut joining, "GET views");
    assert_eq!(views, "\"7\"");
    let answers = ["DBSIZE", "GET views:19999", "SCARD online", "INCR views"];
    let answers = answers.map(|command| call(&mut joining, command));
    assert_eq!(answers, ["(integer) 20002", "\"1\"", "(integer) 1", "(integer) 8"]);
    assert_eq!(loading(), "0");
    cluster.converge();
    assert_eq!(ask::<i64>(&mut cluster.connect(0), "GET views"), 8);
}

/// The failure detector alone would take 20 seconds. The stopped node does not leave the cluster,
/// because it will come back.
#[test]
fn cluster_clients_are_not_sent_to_a_node_that_has_stopped() {
    let mut cluster = Cluster::with(3, &["--cluster-node-timeout", "60000", "--appendonly", "yes"]);
    // The nodes are listed in the order in which they began to answer clients.
    let shown = |server: &Server| BTreeSet::from_iter(shown_ports(server));
    let mut ports = BTreeSet::from([0, 1, 2].map(|node| cluster.server(node).port));
    for stopped in 0..2 {
        let last = cluster.server(2);
        eventually("the nodes that run are shown", || shown(last) == ports);
        ports.remove(&cluster.server(stopped).port);
        cluster.stop(stopped);
        let last = cluster.server(2);
        eventually("it is shown no more", || shown(last) == ports);
        assert_eq!(cluster.peers(2).len(), 2, "it is still a member");
    }
}

#[test]
fn a_node_that_reaches_nobody_answers_after_a_while() {
    let begun = Instant::now();
    let mut cluster = Cluster::planned(&[]);
    let mut alone = run_cut_off(&mut cluster, 1, "1000");
    assert_eq!(first_answer(&mut alone, "INCR views"), "(integer) 1");
    assert!(begun.elapsed() >= Duration::from_secs(1));
    // The counts that the node made alone are kept.
    cluster.run(0);
    tell(&mut cluster.connect(0), &["INCRBY views 10"]);
    cluster.heal().converge();
    assert_eq!(ask::<i64>(&mut cluster.connect(0), "GET views"), 11);
}

#[test]
fn a_node_without_peers_answers_at_once() {
    let mut cluster = Cluster::planned(&["--cluster-node-timeout", "60000"]);
    cluster.run_with(0, &[]);
    assert_eq!(call(&mut cluster.server(0).connect_early(), "INCR views"), "(integer) 1");
}
