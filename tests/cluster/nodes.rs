//! Nodes that know each other, with a network between them that a test can cut.

use std::fmt::Write;

use redis::Connection;
use rustix::process::Signal;

use crate::agreement::agree;
use crate::clients::{ask, connect};
use crate::proxy::{Network, Way, source};
use crate::support::{ALL_LOCAL, Server, eventually, free_port};

/// Maximum number of nodes.
const NODES: usize = 5;

/// Nodes by their numbers. Each may be running or not.
pub struct Cluster {
    nodes: [Option<Server>; NODES],
    pub network: Network,
    /// The program that the next nodes run.
    pub program: String,
    flags: Vec<String>,
    /// Whether the nodes of this build get [`ALL_LOCAL`] before their other flags.
    is_local: bool,
}

impl Cluster {
    /// Starts `count` connected nodes, on which all keys are local.
    pub fn start(count: usize) -> Cluster {
        Cluster::with(count, &[])
    }

    /// Like [`Cluster::start`], with further flags.
    pub fn with(count: usize, flags: &[&str]) -> Cluster {
        let mut cluster = Cluster::planned(flags);
        (0..count).for_each(|node| cluster.run(node));
        cluster.wait_for_links();
        cluster
    }

    /// Prepares a cluster on which all keys are local, without starting any node.
    pub fn planned(flags: &[&str]) -> Cluster {
        Cluster { is_local: true, ..Cluster::by_default(flags) }
    }

    /// Prepares a cluster that has the default settings, except for these flags.
    pub fn by_default(flags: &[&str]) -> Cluster {
        let flags = flags.iter().map(|flag| (*flag).to_owned()).collect();
        Cluster {
            network: Network::new(NODES),
            program: crate::support::program(),
            flags,
            is_local: false,
            nodes: [const { None }; NODES],
        }
    }

    /// Starts a node that is configured with the address of node 0.
    pub fn run(&mut self, node: usize) {
        let first = self.network.address(0).to_string();
        self.run_with(node, &["--cluster-peer", &first]);
    }

    /// Starts a node with these flags instead of the address of node 0.
    pub fn run_with(&mut self, node: usize, more: &[&str]) {
        let announced = self.network.address(node).to_string();
        let (id, source) = (format!("{:x}", node + 1), source(node).to_string());
        let mut flags = vec!["--cluster-announce", &announced, "--cluster-node-id", &id];
        flags.extend(["--bind-source-addr", &source, "--logfile", "log"]);
        if self.is_local && self.program == crate::support::program() {
            flags.extend(ALL_LOCAL);
        }
        flags.extend(self.flags.iter().map(String::as_str));
        flags.extend(more);
        let port = free_port();
        let text = port.to_string();
        let all = [&["--cluster-port", &text], &flags[..]].concat();
        let server = Server::headcount_from(&self.program, &all);
        self.network.lead_to(node, port);
        self.nodes[node] = Some(server);
    }

    /// Kills a node.
    pub fn kill(&mut self, node: usize) {
        self.end(node, Signal::KILL);
    }

    /// Shuts a node down regularly.
    pub fn stop(&mut self, node: usize) {
        self.end(node, Signal::TERM);
    }

    /// Shuts a node down regularly, and starts it again with its files.
    pub fn restart(&mut self, node: usize) {
        self.restart_unconnected(node);
        self.wait_for_links();
    }

    /// As [`Cluster::restart`], without waiting for the node's links.
    pub fn restart_unconnected(&mut self, node: usize) {
        let server = self.nodes[node].as_mut().expect("a node that runs");
        server.send_signal(Signal::TERM);
        server.start_again();
    }

    /// Starts a node that a signal has ended again, with its ports and files.
    pub fn start_again(&mut self, node: usize) {
        self.nodes[node].as_mut().expect("a node that has run").start_again();
    }

    fn end(&mut self, node: usize, signal: Signal) {
        self.nodes[node].take().expect("a node that runs").signal(signal);
        self.network.lead_to(node, 0);
    }

    pub fn server(&self, node: usize) -> &Server {
        self.nodes[node].as_ref().expect("a node that runs")
    }

    pub fn connect(&self, node: usize) -> Connection {
        connect(self.server(node))
    }

    /// Returns the numbers of the running nodes.
    pub fn running(&self) -> impl Iterator<Item = usize> {
        (0..NODES).filter(|node| self.nodes[*node].is_some())
    }

    /// Returns the log of a node.
    pub fn log(&self, node: usize) -> String {
        std::fs::read_to_string(self.server(node).path("log")).expect("a log")
    }

    /// Sets the state of both directions between two groups of nodes.
    pub fn between(&self, these: &[usize], those: &[usize], way: Way) {
        for (this, that) in these.iter().flat_map(|this| those.iter().map(move |that| (this, that)))
        {
            self.network.set(*this, *that, way);
            self.network.set(*that, *this, way);
        }
    }

    /// Keeps the connections of a node, and closes those that it dials from now on. So it neither
    /// gets a tunnel nor carries one.
    pub fn refuse_dials_of(&self, node: usize) {
        let others = self.running().filter(|other| *other != node);
        others.for_each(|other| self.network.set(node, other, Way::NoNew));
    }

    /// Opens all directions.
    pub fn heal(&self) -> &Cluster {
        self.network.open();
        self
    }

    /// Waits until all running nodes are connected to each other in both directions.
    pub fn wait_for_links(&self) {
        let others = self.running().count() - 1;
        for node in self.running() {
            eventually("the nodes are connected to each other", || {
                self.peers(node).iter().filter(|peer| peer.contains(",link=up,")).count() == others
            });
        }
    }

    /// Returns the lines about peers in a node's INFO.
    pub fn peers(&self, node: usize) -> Vec<String> {
        let info: String = ask(&mut self.connect(node), "INFO replication");
        let is_peer = |line: &&str| line.starts_with("peer") && line.contains(":node=");
        info.lines().filter(is_peer).map(str::to_owned).collect()
    }

    /// Returns the line about one peer in a node's INFO.
    pub fn peer(&self, node: usize, of: usize) -> String {
        let id = format!(":node={:08x},", of + 1);
        let mut peers = self.peers(node).into_iter();
        peers.find(|peer| peer.contains(&id)).unwrap_or_default()
    }

    /// Waits until all nodes have the same data.
    pub fn converge(&self) {
        agree(&mut self.clients(), || self.portrait());
    }

    /// Connects to each running node.
    fn clients(&self) -> Vec<Connection> {
        self.running().map(|node| self.connect(node)).collect()
    }

    /// Describes the nodes, to help to understand a failure.
    fn portrait(&self) -> String {
        let mut portrait = String::new();
        for node in self.running() {
            let info: String = ask(&mut self.connect(node), "INFO replication");
            writeln!(portrait, "node {node}\n{info}{}", self.log(node)).expect("a String");
        }
        portrait
    }
}
