//! A peer whose host name leads elsewhere is reached at the address from which it dials.

use crate::clients::{ask, connect, tell, try_ask};
use crate::support::certificates::Authority;
use crate::support::{Server, eventually, free_port};
use rustix::process::Signal;

const SECRET: &[&str] = &["--cluster-secret", "a-long-secret-of-the-cluster"];

/// Starts a node whose name is out of date. The resolver turns `127.9` into 127.0.0.9, where no
/// node listens, without asking a name server.
fn node(port: u16, announced_port: u16, flags: &[&str]) -> Server {
    let own = format!("--cluster-port {port} --cluster-announce 127.9:{announced_port}");
    let own: Vec<&str> = own.split(' ').chain(["--logfile", "log"]).collect();
    Server::headcount(&[&own, flags].concat())
}

fn meet(server: &Server, port: u16) {
    tell(&mut connect(server), &[&format!("CLUSTER MEET 127.0.0.1 {port}")]);
}

fn has_link(server: &Server, state: &str) -> bool {
    server.info("peer0").is_some_and(|peer| peer.contains(&format!(",link={state},")))
}

fn linked_pair(flags: &[&str]) -> [Server; 2] {
    let ports = [free_port(), free_port()];
    let nodes = ports.map(|port| node(port, port, &[SECRET, flags].concat()));
    meet(&nodes[1], ports[0]);
    eventually("the nodes are linked", || nodes.iter().all(|it| has_link(it, "up")));
    nodes
}

fn await_log(server: &Server, text: &str) {
    let log = || std::fs::read_to_string(server.path("log")).expect("a log");
    eventually(text, || log().contains(text));
}

#[test]
fn commands_are_forwarded_with_tls_and_without() {
    let authority = Authority::new();
    let tls = authority.flags();
    for mode in ["no", "yes"] {
        let flags = tls.iter().map(String::as_str).chain(["--tls-cluster", mode]);
        let nodes = linked_pair(&flags.collect::<Vec<_>>());
        for (from, to) in [(0, 1), (1, 0)] {
            let set = format!("CLUSTER EACH CONFIG SET maxclients 10{to}");
            eventually("the command is forwarded", || {
                try_ask::<String>(&mut connect(&nodes[from]), &set).is_ok()
            });
            let (_, value): (String, usize) =
                ask(&mut connect(&nodes[to]), "CONFIG GET maxclients");
            assert_eq!(value, 100 + to);
        }
    }
}

#[test]
fn nodes_remember_the_addresses_through_a_restart() {
    let mut nodes = linked_pair(&["--appendonly", "yes"]);
    nodes.iter().for_each(|node| node.send_signal(Signal::TERM));
    nodes.iter_mut().for_each(Server::start_again);
    eventually("the nodes are linked again", || nodes.iter().all(|it| has_link(it, "up")));
}

#[test]
fn without_a_secret_only_the_name_is_dialled() {
    let ports = [free_port(), free_port()];
    let [first, second] = ports.map(|port| node(port, port, &[]));
    meet(&second, ports[0]);
    await_log(&first, "Cannot connect to the peer at 127.9");
    assert!(has_link(&first, "in"));
}

/// Connections through a sidecar proxy come from the node's own machine.
#[test]
fn the_name_is_dialled_on_if_the_address_leads_back_to_the_node() {
    let port = free_port();
    let first = Server::headcount(
        &[SECRET, &["--cluster-port", &port.to_string(), "--logfile", "log"]].concat(),
    );
    let second = node(free_port(), port, SECRET);
    meet(&second, port);
    await_log(&first, "Cannot connect to the peer at 127.9");
    let named = std::net::TcpListener::bind(("127.0.0.9", port)).expect("a listener");
    named.set_nonblocking(true).expect("an option");
    eventually("the name is dialled again", || named.accept().is_ok());
}
