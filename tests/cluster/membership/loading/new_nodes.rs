//! A new node is not ready before it has joined its cluster, and serves no client while it is
//! refused.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::process::Command;
use std::time::Duration;

use rustix::process::Signal;

use super::{LOADING, call, first_answer};
use crate::support::certificates::Authority;
use crate::support::{Server, eventually, free_port, program};

const NODE_TIMEOUT: Duration = Duration::from_millis(500);
const SECRET: [&str; 2] = ["--cluster-secret", "the secret of this cluster"];
const TYPO: [&str; 2] = ["--cluster-secret", "the secret of this clutser"];

struct Node {
    server: Server,
    http_port: u16,
}

impl Node {
    /// Starts a node that keeps its data on disk. `peers` are the cluster ports of its peers.
    fn start(cluster_port: u16, peers: &[u16], more: &[&str]) -> Node {
        let (http_port, timeout_ms) = (free_port(), NODE_TIMEOUT.as_millis());
        let mut flags = format!(
            "--cluster-port {cluster_port} --http-port {http_port} --appendonly yes \
             --cluster-node-timeout {timeout_ms} --logfile log"
        );
        flags.extend(peers.iter().map(|port| format!(" --cluster-peer localhost:{port}")));
        let flags: Vec<&str> = flags.split(' ').chain(more.iter().copied()).collect();
        Node { server: Server::headcount(&flags), http_port }
    }

    fn restart(&mut self) {
        self.server.send_signal(Signal::TERM);
        self.server.start_again();
    }

    fn call(&self, command: &str) -> String {
        call(&mut self.server.connect_early(), command)
    }

    fn first_answer(&self, command: &str) -> String {
        self.server.connect();
        first_answer(&mut self.server.connect_early(), command)
    }

    /// Returns the status code of `/ready`, and the exit code of `headcount ping`.
    fn probes(&self) -> (String, Option<i32>) {
        let mut http = TcpStream::connect((Ipv4Addr::LOCALHOST, self.http_port)).expect("HTTP");
        let mut response = String::new();
        http.write_all(b"GET /ready HTTP/1.0\r\nHost: localhost\r\n\r\n").expect("a request");
        http.read_to_string(&mut response).expect("a response");
        let port = self.server.port.to_string();
        let ping = Command::new(program()).args(["ping", "--port", &port]).output().expect("ping");
        (response.split(' ').nth(1).expect("a status").to_owned(), ping.status.code())
    }

    fn await_ready(&self) {
        eventually("the node is ready", || self.probes() == ("200".to_owned(), Some(0)));
    }

    fn assert_unready(&self) {
        assert_eq!(self.probes(), ("503".to_owned(), Some(3)));
    }
}

/// Asserts that each node says its reason, and still does after the time for which it would wait.
fn assert_refused(nodes: &[(&Node, &str)]) {
    let says = |node: &Node, reason: &str| {
        let reply = node.call("GET views");
        reply.starts_with(LOADING) && reply.contains("cannot join with") && reply.contains(reason)
    };
    for (node, reason) in nodes {
        eventually(reason, || says(node, reason));
    }
    std::thread::sleep(2 * NODE_TIMEOUT);
    for (node, reason) in nodes {
        assert!(says(node, reason), "{reason}: {}", node.call("GET views"));
        node.assert_unready();
    }
}

#[test]
fn nodes_that_are_refused_stay_loading_and_say_why() {
    let (authority, other) = (Authority::new(), Authority::new());
    let with_tls = |port, peers: &[u16], authority: &Authority| {
        let flags = authority.flags();
        let flags = flags.iter().map(String::as_str).chain(["--tls-cluster", "yes"]);
        Node::start(port, peers, &flags.chain(SECRET).collect::<Vec<_>>())
    };
    let [plain, secure] = [free_port(), free_port()];
    let _established = (Node::start(plain, &[], &SECRET), with_tls(secure, &[], &authority));
    let databases = [&SECRET[..], &["--databases", "3"]].concat();
    assert_refused(&[
        (&Node::start(free_port(), &[plain], &databases), "`databases` must be the same"),
        (&Node::start(free_port(), &[secure], &SECRET), "different values of tls-cluster"),
        (&with_tls(free_port(), &[plain], &authority), "the TLS handshake failed"),
        (&with_tls(free_port(), &[secure], &other), "certificate"),
    ]);
}

#[test]
fn new_nodes_that_admit_each_other_wait_for_the_cluster_that_refuses_them() {
    let ports = [free_port(), free_port(), free_port()];
    let established = Node::start(ports[0], &[], &SECRET);
    assert_eq!(established.first_answer("INCRBY views 7"), "(integer) 7");
    let mut new = [1, 2].map(|at| Node::start(ports[at], &ports, &TYPO));
    eventually("the two have met", || new[0].server.info("peers").as_deref() == Some("1"));
    new[0].restart();
    assert_refused(&new.each_ref().map(|node| (node, "different values of cluster-secret")));
    // A node that has stopped answering still has the data.
    established.server.send_signal(Signal::STOP);
    new.iter_mut().for_each(Node::restart);
    std::thread::sleep(Duration::from_secs(3));
    assert_refused(&new.each_ref().map(|node| (node, "different values of cluster-secret")));
    established.server.send_signal(Signal::CONT);
    for node in &new {
        // On a busy machine, the fetch may not even begin within the short timeout.
        assert_eq!(node.call("CONFIG SET cluster-node-timeout 5000"), "OK");
        let set = ["CONFIG", "SET", "cluster-secret", SECRET[1]];
        node.server.connect_early().call(&set).expect("a reply");
        assert_eq!(node.first_answer("GET views"), "\"7\"");
        node.await_ready();
    }
}

#[test]
fn a_peer_that_stops_while_it_is_loading_does_not_end_the_wait_for_the_data() {
    // The node with the data would be at the first port, where nothing answers.
    let ports = [free_port(), free_port(), free_port()];
    let patient = ["--cluster-node-timeout", "600000"];
    let [stopping, staying] = [1, 2].map(|at| Node::start(ports[at], &ports, &patient));
    let has_peers = |node: &Node, count| node.server.info("peers").as_deref() == Some(count);
    eventually("the two have met", || has_peers(&stopping, "1") && has_peers(&staying, "1"));
    std::thread::sleep(NODE_TIMEOUT);
    stopping.server.send_signal(Signal::TERM);
    assert!(stopping.server.end().success());
    std::thread::sleep(NODE_TIMEOUT);
    let reply = staying.call("GET views");
    assert!(reply.starts_with(LOADING), "{reply}");
}

#[test]
fn a_node_that_has_reached_nobody_counts_but_is_not_ready() {
    let ports = [free_port(), free_port()];
    let mut new = Node::start(ports[0], &ports, &SECRET);
    for count in ["(integer) 1", "(integer) 2"] {
        assert_eq!(new.first_answer("INCR views"), count);
        new.assert_unready();
        new.restart();
    }
    new.server.connect();
    let other = Node::start(ports[1], &[], &TYPO);
    assert_refused(&[(&new, "different values of cluster-secret")]);
    let set = |secret| other.server.connect().call(&["CONFIG", "SET", "cluster-secret", secret]);
    set(SECRET[1]).expect("a reply");
    new.await_ready();

    // Once the node has joined, neither a refusal nor a restart keeps it from counting.
    eventually("the node has joined", || !new.server.path("join-unfinished").exists());
    set(TYPO[1]).expect("a reply");
    new.restart();
    assert_eq!(new.first_answer("INCR views"), "(integer) 3");
    new.await_ready();
}

#[test]
fn a_brand_new_cluster_becomes_ready() {
    let ports = [free_port(), free_port(), free_port(), free_port()];
    let without_peers = Node::start(free_port(), &[], &[]);
    let own_peer = Node::start(ports[3], &ports[3..], &[]);
    let [first, second] = [0, 1].map(|at| Node::start(ports[at], &ports[..3], &[]));
    [without_peers, own_peer, first, second].iter().for_each(Node::await_ready);
}
