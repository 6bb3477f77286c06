//! The arrangements of nodes on which the transcripts and the random commands run.
//!
//! With groups, clients are connected to the *near* node, and the *far* node has the keys.
//! `topology/exceptions.txt` lists what cannot hold on a topology.
//!
//! Three clients send the random commands, in RESP2 and RESP3, alone and in pipelines, with
//! transactions and several databases. After each session of commands, and after each fault, all
//! data is compared as well. Topologies 1, 6 and 7 also compare keyspace notifications. Topology 8
//! runs only the transcripts.
//!
//! Redis gets only the commands that Headcount has executed. So a command that has an effect
//! despite `CLUSTERDOWN`, `UNAVAILABLE` or `CROSSSLOT` shows as a difference. For writes that end
//! with `UNKNOWN`, the test looks for a choice of them with which Redis gives all other replies and
//! has the same data. Outside a fault, `CLUSTERDOWN`, `UNAVAILABLE` and `UNKNOWN` fail the test.
//!
//! ```text
//! cargo test --test server -- differential:: transcripts::   # a sample on each topology
//! .ci/soak topologies                                        # many more, and all transcripts
//! ```

pub mod exceptions;
pub mod faults;
pub mod keys;
pub mod moves;

use headcount_client::{Client, Reply};

use crate::support::{ALL_LOCAL, Server, eventually, free_port, print};

/// The index of the node to which clients are connected.
pub const NEAR: usize = 0;
/// The index of the node of the other group.
pub const FAR: usize = 1;
/// The `cluster-node-timeout` while no node is frozen. A busy machine does not reach it.
const LONG_TIMEOUT_MS: &str = "20000";

/// The numbers are those in `exceptions.txt` and docs/design/testing.md.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Topology {
    OneNode = 1,
    /// Three nodes on which all keys are local. Clients change between them, and use WAIT before
    /// they do.
    ThreeNodes = 2,
    /// Two groups. The near node has none of the keys.
    TwoGroups = 3,
    /// Two groups, between which slots move back and forth.
    MovingSlots = 4,
    /// Two groups, of which the far node is killed, frozen or restarted.
    FailingNode = 5,
    /// Three nodes with `primary-prefix *`. Each connection goes to any of them, and nothing waits
    /// for replication.
    OneAddress = 6,
    /// The same with two groups of two nodes.
    OneAddressWithGroups = 7,
    /// Three nodes with the default settings. Each connection goes to any of them, and only counts
    /// are followed by WAIT.
    Default = 8,
}

impl Topology {
    pub fn has_groups(self) -> bool {
        !matches!(
            self,
            Topology::OneNode | Topology::ThreeNodes | Topology::OneAddress | Topology::Default
        )
    }

    pub fn has_one_address(self) -> bool {
        matches!(self, Topology::OneAddress | Topology::OneAddressWithGroups | Topology::Default)
    }
}

/// The running nodes of a topology.
pub struct Cluster {
    pub topology: Topology,
    pub nodes: Vec<Server>,
}

impl Cluster {
    /// Starts the nodes and waits until they are connected. With groups, the far node has all
    /// slots.
    pub fn start(topology: Topology) -> Cluster {
        // The log is on by default, so most users have one.
        let logged = ["--appendonly", "yes"];
        let as_one = ["--primary-prefix", "*"];
        let local = |more: &[&'static str]| [&ALL_LOCAL, more].concat();
        let nodes = match topology {
            Topology::Default => start_nodes(&[&[], &logged, &[]]),
            Topology::OneAddress => {
                start_nodes(&[&as_one, &[&as_one[..], &logged].concat(), &as_one])
            }
            Topology::OneAddressWithGroups => {
                let near = [&as_one[..], &["--cluster-group", "near"]].concat();
                start_nodes(&[&near, &as_one, &near, &as_one])
            }
            Topology::OneNode => vec![Server::headcount(&logged)],
            Topology::ThreeNodes => start_nodes(&[&ALL_LOCAL, &local(&logged), &ALL_LOCAL]),
            Topology::TwoGroups | Topology::MovingSlots => {
                start_nodes(&[&local(&["--cluster-group", "near"]), &ALL_LOCAL])
            }
            // With one thread, a node that thaws executes old requests before it answers new ones.
            Topology::FailingNode => start_nodes(&[
                &local(&["--cluster-group", "near"]),
                &local(&["--appendonly", "yes", "--appendfsync", "always", "--io-threads", "1"]),
            ]),
        };
        let cluster = Cluster { topology, nodes };
        if topology != Topology::OneNode {
            cluster.wait_for_links();
        }
        cluster
    }

    /// The index of the node that has started first, and so is the primary of the group `main`.
    pub fn primary(&self) -> usize {
        self.nodes.len() - 1
    }

    /// Waits until all nodes answer clients, are connected, and agree on the members.
    fn wait_for_links(&self) {
        let _report = ReportOnPanic(&self.nodes);
        for node in &self.nodes {
            let mut client = node.connect();
            eventually("the nodes are connected to each other", || {
                let info = print::text(&ask(&mut client, &["INFO", "replication"]));
                info.matches("health=alive,link=up").count() == self.nodes.len() - 1
                    && info.contains("view_agreed:1")
            });
        }
        if self.topology.has_one_address() {
            let mut clients: Vec<Client> = self.nodes.iter().map(Server::connect).collect();
            for client in &mut clients {
                eventually("each node sees the clients of all", || {
                    print::text(&ask(client, &["CLIENT", "LIST"])).lines().count()
                        == self.nodes.len()
                });
            }
        }
    }
}

/// Prints what the nodes know of each other if the test fails while this value lives.
struct ReportOnPanic<'a>(&'a [Server]);

impl Drop for ReportOnPanic<'_> {
    fn drop(&mut self) {
        for node in self.0.iter().filter(|_| std::thread::panicking()) {
            let fields = ["node_id", "view_agreed", "peer0", "peer1"];
            println!("{:?}", fields.map(|field| (field, node.info(field))));
        }
    }
}

const SECRET: &str = "only the nodes have it";

/// Starts a node for each list of flags. The last one starts first, and the others join it.
fn start_nodes(flags_of_nodes: &[&[&str]]) -> Vec<Server> {
    let ports: Vec<String> = flags_of_nodes.iter().map(|_| free_port().to_string()).collect();
    let peer = format!("127.0.0.1:{}", ports.last().expect("a node"));
    let start = |(flags, port): (&&[&str], &String)| {
        let common = ["--cluster-port", port, "--cluster-peer", &peer];
        // Some transcripts set a password, which needs a secret.
        let others = ["--cluster-node-timeout", LONG_TIMEOUT_MS, "--cluster-secret", SECRET];
        let peers = if peer.ends_with(port) { &common[..2] } else { &common };
        Server::headcount(&[peers, &others, flags].concat())
    };
    let mut nodes: Vec<Server> = flags_of_nodes.iter().zip(&ports).rev().map(start).collect();
    nodes.reverse();
    nodes
}

/// Sends a command that a test needs for its own purposes, and that must not fail.
pub fn ask(client: &mut Client, command: &[&str]) -> Reply {
    match client.call(command) {
        Ok(Reply::Error(text)) => panic!("{command:?}: {}", String::from_utf8_lossy(&text)),
        Ok(reply) => reply,
        Err(error) => panic!("{command:?}: {error}"),
    }
}

/// Whether a reply is an error with this code.
pub fn has_code(reply: &Reply, code: &str) -> bool {
    matches!(reply, Reply::Error(text) if text.starts_with(code.as_bytes()))
}
