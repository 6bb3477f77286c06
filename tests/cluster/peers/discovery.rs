//! Real nodes that find each other or fail to, and that leave.

use crate::membership::old_copies::copy;
use crate::support::{ALL_LOCAL, Server, eventually, free_port, show};
use headcount_client::Client;
use rustix::process::Signal;
use std::time::Duration;

/// Starts a node that knows these peers, with its log in the file `log`.
fn node(cluster_port: u16, peers: &[String], more: &[&str]) -> Server {
    let port = cluster_port.to_string();
    let mut flags = vec!["--cluster-port", &port, "--logfile", "log", "--loglevel", "debug"];
    for peer in peers {
        flags.extend(["--cluster-peer", peer]);
    }
    flags.extend(more);
    Server::headcount(&flags)
}

fn log(server: &Server) -> String {
    std::fs::read_to_string(server.path("log")).expect("a log")
}

fn call(server: &Server, words: &[&str]) -> String {
    show(&server.connect().call(words))
}

/// Returns the number of peers to which the node has both connections.
fn peers_up(server: &Server) -> usize {
    let mut client: Client = server.connect();
    let info = crate::support::print::text(&client.call(&["INFO", "replication"]).expect("INFO"));
    info.lines().filter(|line| line.starts_with("peer") && line.contains(",link=up,")).count()
}

fn wait_for_links(servers: &[&Server]) {
    for server in servers {
        eventually("all peers are up", || peers_up(server) == servers.len() - 1);
    }
}

#[test]
fn one_address_is_enough_to_find_all() {
    let ports = [free_port(), free_port(), free_port()];
    let first = format!("127.0.0.1:{}", ports[0]);
    let nodes =
        ports.map(|port| node(port, std::slice::from_ref(&first), &["--cluster-secret", "s"]));
    wait_for_links(&nodes.each_ref());
    for server in &nodes {
        call(server, &["INCR", "key"]);
    }
    for server in &nodes {
        eventually("all counts are there", || call(server, &["GET", "key"]) == "\"3\"");
        // The first node was told to dial itself, which must not cause a warning.
        let is_trouble = |line: &str| line.contains("warning") && line.contains("this node itself");
        assert!(!log(server).lines().any(is_trouble));
    }
}

#[test]
fn a_node_known_by_several_names_and_addresses_is_one_node() {
    let ports = [free_port(), free_port()];
    let names: Vec<_> = ports
        .iter()
        .flat_map(|port| ["localhost", "127.0.0.1"].map(|host| format!("{host}:{port}")))
        .collect();
    let nodes = ports.map(|port| node(port, &names, &[]));
    wait_for_links(&nodes.each_ref());
    for server in &nodes {
        assert_eq!(server.info("peers").as_deref(), Some("1"));
        call(server, &["INCR", "key"]);
    }
    for server in &nodes {
        eventually("all counts are there", || call(server, &["GET", "key"]) == "\"2\"");
    }
}

#[test]
fn nodes_with_different_secrets_stay_apart_and_both_say_why() {
    let ports = [free_port(), free_port()];
    let first = node(ports[0], &[], &["--cluster-secret", "one"]);
    let peers = [format!("127.0.0.1:{}", ports[0])];
    let second = node(ports[1], &peers, &["--cluster-secret", "other"]);
    let reason = "the nodes have different values of cluster-secret";
    for server in [&first, &second] {
        eventually("the log says why", || log(server).contains(reason));
        assert_eq!(server.info("peers").as_deref(), Some("0"));
    }
    call(&first, &["INCR", "key"]);
    // The secret can be changed at run time, and the next attempt to connect succeeds.
    let set = second.connect_early().call(&["CONFIG", "SET", "cluster-secret", "one"]);
    assert_eq!(show(&set), "OK");
    wait_for_links(&[&first, &second]);
    call(&second, &["INCR", "key"]);
    eventually("all counts are there", || call(&first, &["GET", "key"]) == "\"2\"");
}

#[test]
fn a_node_that_leaves_has_handed_over_what_it_was_told() {
    let ports = [free_port(), free_port()];
    let staying = node(ports[0], &[], &[]);
    let leaving = node(ports[1], &[format!("127.0.0.1:{}", ports[0])], &[]);
    wait_for_links(&[&staying, &leaving]);
    let mut client = leaving.connect();
    for _ in 0..1000 {
        client.call(&["INCR", "key"]).expect("a reply");
    }
    // The node is stopped at once, when its last acknowledged writes may not even be drained.
    assert!(leaving.signal(Signal::TERM).success());
    eventually("its counts are there", || call(&staying, &["GET", "key"]) == "\"1000\"");
    eventually("it is known to have left", || log(&staying).contains("has left the cluster"));
}

#[test]
fn a_node_that_was_killed_finds_its_way_back() {
    let ports = [free_port(), free_port()];
    let staying = node(ports[0], &[], &[]);
    let peers = [format!("127.0.0.1:{}", ports[0])];
    let folder = tempfile::TempDir::new().expect("a folder");
    let dir = ["--dir", folder.path().to_str().expect("UTF-8")];
    let killed = node(ports[1], &peers, &dir);
    wait_for_links(&[&staying, &killed]);
    call(&killed, &["INCR", "key"]);
    eventually("its count is there", || call(&staying, &["GET", "key"]) == "\"1\"");
    killed.signal(Signal::KILL);
    call(&staying, &["INCR", "key"]);
    let back = node(ports[1], &peers, &dir);
    wait_for_links(&[&staying, &back]);
    call(&back, &["INCR", "key"]);
    for server in [&staying, &back] {
        eventually("all counts are there", || call(server, &["GET", "key"]) == "\"3\"");
    }
}

/// The node keeps sending heartbeats and the writes of its other clients. What it receives waits
/// for the end of the script.
#[test]
fn a_node_whose_script_runs_on_stays_in_touch() {
    let ports = [free_port(), free_port()];
    let soon = ["--cluster-node-timeout", "1500", "--busy-reply-threshold", "0"];
    let soon = [&soon[..], &ALL_LOCAL].concat();
    let watching = node(ports[0], &[], &soon);
    let busy = node(ports[1], &[format!("127.0.0.1:{}", ports[0])], &soon);
    wait_for_links(&[&watching, &busy]);
    let (mut client, mut script) = (busy.connect(), busy.connect());
    // In one database, the two keys could share a shard.
    assert_eq!(show(&script.call(&["SELECT", "1"])), "OK");
    let endless = "redis.call('get', 'held') while true do end";
    script.send(&[&["EVAL", endless, "0"]]).expect("sent");
    // Together the rounds take longer than a node may be silent.
    for count in 1..=8 {
        client.call(&["INCR", "key"]).expect("a reply");
        call(&watching, &["INCR", "key"]);
        let sum = format!("\"{}\"", count * 2);
        eventually("it is told of", || call(&watching, &["GET", "key"]) == sum);
        std::thread::sleep(Duration::from_millis(500));
    }
    assert_eq!(show(&client.call(&["SCRIPT", "KILL"])), "OK");
    eventually("what came meanwhile is there", || call(&busy, &["GET", "key"]) == "\"16\"");
    for server in [&watching, &busy] {
        assert!(!log(server).contains("disconnected"), "{}", log(server));
    }
}

#[test]
fn a_copy_of_a_node_is_kept_out_and_all_say_why() {
    let ports = [(); 3].map(|()| free_port());
    let folders = [(); 4].map(|()| tempfile::TempDir::new().expect("a folder"));
    let start = |port: u16, folder: usize, peer: Option<usize>| {
        let dir = folders[folder].path().to_str().expect("UTF-8");
        let peers: Vec<String> =
            peer.map(|at| format!("127.0.0.1:{}", ports[at])).into_iter().collect();
        node(port, &peers, &["--dir", dir, "--appendonly", "yes", "--appendfsync", "always"])
    };
    let (original, other) = (start(ports[0], 0, None), start(ports[1], 1, Some(0)));
    wait_for_links(&[&original, &other]);
    call(&original, &["INCR", "key"]);
    eventually("its count is there", || call(&other, &["GET", "key"]) == "\"1\"");
    copy(folders[0].path(), folders[2].path());
    let clone = start(ports[2], 2, Some(1));
    let reason = "another running node has the same id";
    let tells = |folder: usize| {
        let log = std::fs::read_to_string(folders[folder].path().join("log")).expect("a log");
        log.lines().any(|it| it.contains(" error ") && it.contains(reason))
    };
    for folder in [1, 2] {
        eventually("the log says why", || tells(folder));
    }
    assert_eq!([&original, &other, &clone].map(peers_up), [1, 1, 0]);
    let met = call(&clone, &["CLUSTER", "MEET", "127.0.0.1", &ports[0].to_string()]);
    assert!(met.starts_with("(error) ERR Cannot meet 127.0.0.1:") && met.contains(reason), "{met}");
    eventually("the original says why", || tells(0));
    call(&original, &["INCR", "key"]);
    eventually("nothing has changed", || call(&other, &["GET", "key"]) == "\"2\"");
    // This is what the error message advises: start with an empty directory.
    assert!(clone.signal(Signal::TERM).success());
    let fresh = start(ports[2], 3, Some(1));
    wait_for_links(&[&original, &other, &fresh]);
    assert_eq!(call(&fresh, &["GET", "key"]), "\"2\"");
}

#[test]
fn meeting_waits_for_the_answer() {
    let ports = [free_port(), free_port()];
    let [one, other] = ports.map(|port| node(port, &[], &["--cluster-secret", "one"]));
    let meet = |port: u16| call(&one, &["CLUSTER", "MEET", "127.0.0.1", &port.to_string()]);
    assert_eq!(call(&other, &["CONFIG", "SET", "cluster-secret", "other"]), "OK");
    let refused = meet(ports[1]);
    assert!(refused.starts_with("(error) ERR Cannot meet 127.0.0.1:"), "{refused}");
    assert!(refused.contains("the nodes have different values of cluster-secret"), "{refused}");
    // The port for clients does not answer peers.
    let refused = meet(other.port);
    assert!(refused.contains("is this its port for clients"), "{refused}");
    assert_eq!(meet(free_port()), "OK", "it may be there later");
    assert_eq!(call(&other, &["CONFIG", "SET", "cluster-secret", "one"]), "OK");
    assert_eq!(meet(ports[1]), "OK");
    wait_for_links(&[&one, &other]);
    assert_eq!([meet(ports[1]), meet(ports[0])], ["OK", "OK"], "already, and itself");
}
