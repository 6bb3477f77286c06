//! Nodes of a cluster that take snapshots and keep no log. After a crash a node has an older state.
//! It must not bring back deleted data, nor count in an epoch of which the others have more.

use crate::durability::nodes::{is_up, number};
use crate::durability::server::DurableServer;
use crate::support::{eventually, free_port};
use headcount_client::{Client, Reply};
use rustix::process::Signal;
use std::time::Duration;

fn nodes() -> Vec<DurableServer> {
    let ports: Vec<String> = (0..3).map(|_| free_port().to_string()).collect();
    let node = |at: usize| {
        let (peer, id) = (format!("127.0.0.1:{}", ports[(at + 1) % 3]), (at + 1).to_string());
        let mut flags = vec!["--appendonly", "no", "--save", "3600 1000000"];
        flags.extend(["--cluster-port", &ports[at], "--cluster-peer", &peer]);
        flags.extend(["--cluster-node-id", &id, "--cluster-node-timeout", "1000"]);
        DurableServer::new(&flags)
    };
    let mut nodes: Vec<DurableServer> = (0..3).map(node).collect();
    nodes.iter_mut().for_each(DurableServer::spawn);
    nodes.iter().for_each(|node| eventually("it answers", || is_up(node)));
    eventually("all have met", || confirmed(&nodes[0], &["INCR", "met"]));
    nodes
}

/// Runs a command, and returns whether both other nodes have its effects.
fn confirmed(node: &DurableServer, command: &[&str]) -> bool {
    let mut client: Client = node.connect();
    client.call(command).expect("a reply");
    client.call(&["WAIT", "2", "1000"]).expect("WAIT") == Reply::Integer(2)
}

fn all_agree(nodes: &[DurableServer]) {
    eventually("all show the same", || {
        let digests = nodes.iter().map(|node| node.ask(&["DEBUG", "DIGEST"]));
        let digests: Vec<String> = digests.collect();
        digests.iter().all(|digest| *digest == digests[0])
    });
}

#[test]
fn a_crash_brings_nothing_back_and_loses_no_confirmed_count() {
    let mut nodes = nodes();
    for round in 1..=3 {
        let node = round % 3;
        assert!(confirmed(&nodes[node], &["INCRBY", "gone", "7"]));
        assert!(confirmed(&nodes[node], &["SADD", "members", "a", "b"]));
        nodes.iter().for_each(|node| assert_eq!(node.ask(&["SAVE"]), "OK"));
        // All these writes come after the node's last snapshot.
        assert!(confirmed(&nodes[node], &["INCRBY", "k", "10"]));
        assert!(confirmed(&nodes[(node + 1) % 3], &["DEL", "gone", "members"]));
        // The others save the deletion, and would soon drop its tombstone if they did not have to
        // wait for this node.
        assert_eq!(nodes[(node + 1) % 3].ask(&["SAVE"]), "OK");
        assert_eq!(nodes[(node + 2) % 3].ask(&["SAVE"]), "OK");
        std::thread::sleep(Duration::from_millis(2_500));
        nodes[node].signal(Signal::KILL);
        nodes[node].start();
        // The node has asked its peers before it answers.
        assert_eq!(nodes[node].ask(&["GET", "k"]), format!("\"{}\"", 11 * round - 1));
        nodes[node].ask(&["INCR", "k"]);
        all_agree(&nodes);
        for node in &nodes {
            assert_eq!(node.ask(&["EXISTS", "gone", "members"]), "(integer) 0", "round {round}");
            assert_eq!(number(&node.ask(&["INCRBY", "k", "0"])), 11 * round as u64);
        }
    }
}

#[test]
fn a_regular_stop_loses_nothing() {
    let mut nodes = nodes();
    for round in 1..=3 {
        nodes.iter().for_each(|node| drop(node.ask(&["INCR", "k"])));
        nodes.iter_mut().for_each(|node| assert!(node.signal(Signal::TERM).success()));
        nodes.iter_mut().for_each(DurableServer::spawn);
        nodes.iter().for_each(|node| eventually("it answers", || is_up(node)));
        eventually("all is there", || {
            nodes.iter().all(|node| number(&node.ask(&["INCRBY", "k", "0"])) == 3 * round)
        });
    }
}
