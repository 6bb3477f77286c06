//! Three nodes on network links of their own, which are taken down and up, and delay and lose
//! packets.

pub mod lan;

use headcount_needs::needs;
use std::time::Duration;

use redis::Connection;

use crate::agreement::agree;
use crate::clients::{ask, connect_to, tell};
use crate::support::{Kind, Launch, Server, eventually, program};
use lan::{Lan, address};

const NODES: usize = 3;
const CLUSTER_PORT: u16 = 7000;

/// A node in its network namespace. Clients use a Unix socket, which works across namespaces.
struct Node(Server);

impl Node {
    fn start(lan: &Lan, node: usize) -> Node {
        let (bind, port) = (address(node), CLUSTER_PORT.to_string());
        let (first, id) = (format!("{}:{port}", address(0)), format!("{:x}", node + 1));
        let launch = Launch::with_command(Kind::Headcount, lan.command(node, &program()))
            .flags(["--dir", ".", "--unixsocket", "socket", "--enable-debug-command", "yes"])
            .flags(["--bind", &bind, "--cluster-port", &port, "--cluster-peer", &first])
            .flags(["--cluster-node-id", &id, "--cluster-secret", "secret", "--logfile", "log"]);
        let node = Node(launch.port(0).spawn().expect("a node"));
        let socket = node.0.path("socket");
        eventually("it listens", || std::os::unix::net::UnixStream::connect(&socket).is_ok());
        node
    }

    fn connect(&self) -> Connection {
        connect_to(&format!("redis+unix://{}", self.0.path("socket").display()))
    }
}

/// The nodes and their network. The nodes are dropped first.
struct Cluster {
    nodes: Vec<Node>,
    lan: Lan,
}

impl Cluster {
    /// Starts connected nodes.
    fn start() -> Cluster {
        let lan = Lan::new(NODES).expect("network namespaces");
        let cluster =
            Cluster { nodes: (0..NODES).map(|node| Node::start(&lan, node)).collect(), lan };
        for mut client in cluster.clients() {
            eventually("the nodes hear each other", || {
                ask::<String>(&mut client, "INFO replication").matches(",link=up,").count()
                    == NODES - 1
            });
        }
        cluster
    }

    fn clients(&self) -> Vec<Connection> {
        self.nodes.iter().map(Node::connect).collect()
    }

    /// Increments a counter on each node, each by its own decimal digit.
    fn count(&self) -> i64 {
        for (client, one) in self.clients().iter_mut().zip([1, 100, 10_000]) {
            tell(client, &[&format!("INCRBY views {one}"), &format!("SADD online n{one}")]);
        }
        10_101
    }

    fn views(&self) -> Vec<i64> {
        self.clients().iter_mut().map(|client| ask(client, "GET views")).collect()
    }

    fn portrait(&self) -> String {
        let infos =
            self.clients().into_iter().map(|mut client| ask(&mut client, "INFO replication"));
        infos.collect::<Vec<String>>().join("\n")
    }

    /// Waits until all nodes have the same data.
    fn converge(&self) {
        agree(&mut self.clients(), || self.portrait());
    }
}

/// Three short cuts, which TCP survives, and one that breaks its connections.
const CUTS_MS: [u64; 4] = [300, 1_000, 2_500, 8_000];

#[needs("root")]
#[test]
fn counts_add_up_after_links_were_down() {
    let cluster = Cluster::start();
    let mut expected = 0;
    for (number, cut_ms) in CUTS_MS.into_iter().enumerate() {
        let node = number % NODES;
        cluster.lan.set_link(node, false);
        expected += cluster.count();
        std::thread::sleep(Duration::from_millis(cut_ms));
        expected += cluster.count();
        assert!(cluster.views().iter().all(|views| *views < expected));
        cluster.lan.set_link(node, true);
        cluster.converge();
        assert_eq!(cluster.views(), [expected; NODES], "a cut of {cut_ms} ms");
    }
}

#[needs("root")]
#[test]
fn counts_add_up_after_two_did_not_hear_each_other() {
    let cluster = Cluster::start();
    let mut expected = 0;
    for cut_ms in CUTS_MS {
        cluster.lan.set_isolated(&[0, 1], true);
        expected += cluster.count();
        std::thread::sleep(Duration::from_millis(cut_ms));
        expected += cluster.count();
        cluster.lan.set_isolated(&[0, 1], false);
        cluster.converge();
        assert_eq!(cluster.views(), [expected; NODES], "a cut of {cut_ms} ms");
    }
}

#[needs("netem", "root")]
#[test]
fn counts_add_up_where_packets_are_late_and_lost() {
    let cluster = Cluster::start();
    cluster.lan.impair("delay 30ms 20ms loss 5%").expect("a kernel with netem");
    let mut expected = 0;
    for cut_ms in [0, 1_000] {
        cluster.lan.set_link(0, cut_ms == 0);
        for _ in 0..50 {
            expected += cluster.count();
            std::thread::sleep(Duration::from_millis(cut_ms / 50 + 5));
        }
        cluster.lan.set_link(0, true);
        cluster.converge();
        assert_eq!(cluster.views(), [expected; NODES]);
    }
}
