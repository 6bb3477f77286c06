//! Three nodes that are killed in turn while clients count.

use crate::durability::kills::kills;
use crate::durability::server::DurableServer;
use crate::support::{eventually, free_port, patience};
use headcount_client::{Client, Reply};
use headcount_needs::needs;
use rustix::process::Signal;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

pub fn nodes(appendfsync: &str) -> Vec<DurableServer> {
    let ports: Vec<String> = (0..3).map(|_| free_port().to_string()).collect();
    let node = |at: usize| {
        let peer = format!("127.0.0.1:{}", ports[(at + 1) % 3]);
        let id = format!("{}", at + 1);
        DurableServer::new(&[
            "--appendfsync",
            appendfsync,
            "--cluster-port",
            &ports[at],
            "--cluster-peer",
            &peer,
            "--cluster-node-id",
            &id,
            "--enable-debug-command",
            "yes",
            "--cluster-node-timeout",
            "1000",
        ])
    };
    (0..3).map(node).collect()
}

fn count(client: &mut Client) -> bool {
    matches!(client.call(&["INCR", "k"]), Ok(Reply::Integer(_)))
}

#[test]
fn counts_are_exact_after_kills_with_always() {
    counts_are_exact_after_kills("always");
}

#[test]
fn counts_are_exact_after_kills_with_everysec() {
    counts_are_exact_after_kills("everysec");
}

/// The nodes are killed in turn, and after each turn all at once.
fn counts_are_exact_after_kills(appendfsync: &str) {
    let mut nodes = nodes(appendfsync);
    nodes.iter_mut().for_each(DurableServer::spawn);
    let addresses: Vec<_> = nodes.iter().map(DurableServer::address).collect();
    nodes.iter().for_each(|node| eventually("it answers", || is_up(node)));
    let (acknowledged, asked) = (AtomicU64::new(0), AtomicU64::new(0));
    let is_over = AtomicBool::new(false);
    std::thread::scope(|scope| {
        for address in addresses {
            let (acknowledged, asked, is_over) = (&acknowledged, &asked, &is_over);
            scope.spawn(move || {
                while !is_over.load(Ordering::Relaxed) {
                    let Ok(mut client) = Client::connect(address) else {
                        std::thread::sleep(Duration::from_millis(10));
                        continue;
                    };
                    let _ = client.set_timeout(Some(patience()));
                    while !is_over.load(Ordering::Relaxed) {
                        asked.fetch_add(1, Ordering::Relaxed);
                        if !count(&mut client) {
                            break;
                        }
                        acknowledged.fetch_add(1, Ordering::Relaxed);
                    }
                }
            });
        }
        for killed in [0..1, 1..2, 2..3, 0..3].into_iter().cycle().take(kills()) {
            std::thread::sleep(Duration::from_millis(150));
            let killed = &mut nodes[killed];
            for node in killed.iter_mut() {
                node.signal(Signal::KILL);
            }
            std::thread::sleep(Duration::from_millis(50));
            killed.iter_mut().for_each(DurableServer::spawn);
            killed.iter().for_each(|node| eventually("it answers", || is_up(node)));
        }
        is_over.store(true, Ordering::Relaxed);
    });
    let (acknowledged, asked) = (acknowledged.into_inner(), asked.into_inner());
    assert!(acknowledged > 100, "{acknowledged} of {asked} were acknowledged only");
    eventually("all show the same", || {
        let digests: Vec<String> =
            nodes.iter().map(|node| node.ask(&["DEBUG", "DIGEST"])).collect();
        digests.iter().all(|digest| *digest == digests[0])
    });
    let shown: Vec<u64> =
        nodes.iter().map(|node| number(&node.ask(&["INCRBY", "k", "0"]))).collect();
    assert!(shown.iter().all(|count| *count == shown[0]), "{shown:?}");
    assert!(
        shown[0] >= acknowledged && shown[0] <= asked,
        "{acknowledged} <= {shown:?} <= {asked}"
    );
}

pub fn is_up(node: &DurableServer) -> bool {
    let ping = Client::connect(node.address()).and_then(|mut client| client.call(&["PING"]));
    matches!(ping, Ok(Reply::Simple(_)))
}

pub fn number(shown: &str) -> u64 {
    shown.replace("(integer) ", "").parse().expect("a number")
}

/// Starts three nodes, and returns them with a client of the first one, once all have met.
fn connected(appendfsync: &str) -> (Vec<DurableServer>, Client) {
    let mut nodes = nodes(appendfsync);
    nodes.iter_mut().for_each(DurableServer::spawn);
    nodes.iter().for_each(|node| eventually("it answers", || is_up(node)));
    let mut client = nodes[0].connect();
    eventually("all have met", || {
        client.call(&["INCR", "k"]).expect("INCR");
        client.call(&["WAIT", "2", "100"]).expect("WAIT") == Reply::Integer(2)
    });
    (nodes, client)
}

/// Increments a counter, and returns what WAITAOF says of this node's disk and of both peers'
/// disks.
fn count_and_wait(client: &mut Client, timeout_ms: u128) -> Reply {
    assert!(count(client));
    client.call(&["WAITAOF", "1", "2", &timeout_ms.to_string()]).expect("WAITAOF")
}

fn on_disks(peers: i64) -> Reply {
    Reply::Array(vec![Reply::Integer(1), Reply::Integer(peers)])
}

/// With `no`, a node syncs only every 30 seconds by itself.
#[test]
fn a_waiting_client_brings_the_syncs_of_all_nodes_forward() {
    let (_nodes, mut client) = connected("no");
    for _ in 0..20 {
        assert_eq!(count_and_wait(&mut client, patience().as_millis().min(25_000)), on_disks(2));
    }
}

#[needs("linux")]
#[test]
fn what_peers_have_in_memory_and_what_on_disk_are_told_apart() {
    let (nodes, mut client) = connected("everysec");
    nodes[2].limit_files(Some(0));
    assert!(count(&mut client));
    assert_eq!(client.call(&["WAIT", "2", "0"]).expect("WAIT"), Reply::Integer(2));
    assert_eq!(client.call(&["WAITAOF", "1", "1", "0"]).expect("WAITAOF"), on_disks(1));
    assert_eq!(client.call(&["WAITAOF", "1", "2", "1500"]).expect("WAITAOF"), on_disks(1));
    nodes[2].limit_files(None);
    assert_eq!(count_and_wait(&mut client, 0), on_disks(2));
}
