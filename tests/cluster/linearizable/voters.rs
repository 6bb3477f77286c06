//! Nodes that vote, with data folders that outlive their processes.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use redis::Connection;
use rustix::process::Signal;
use tempfile::TempDir;

use crate::clients::{ask, try_ask};
use crate::nodes::Cluster;
use crate::support::{eventually, patience};

pub struct Voters {
    pub cluster: Cluster,
    folders: Vec<TempDir>,
    addresses: String,
}

impl Voters {
    /// Starts `count` voters and waits until each of them answers.
    pub fn start(count: usize, flags: &[&str]) -> Voters {
        let durable = ["--appendonly", "yes", "--linearizable-prefix", "exact:"];
        let cluster = Cluster::planned(&[&durable[..], flags].concat());
        let addresses: Vec<String> =
            (0..count).map(|node| cluster.network.address(node).to_string()).collect();
        let folders = (0..count).map(|_| TempDir::new().expect("a folder")).collect();
        let mut voters = Voters { cluster, folders, addresses: addresses.join(" ") };
        (0..count).for_each(|node| voters.run(node));
        voters.cluster.wait_for_links();
        for node in 0..count {
            eventually("the voters have met", || {
                try_ask::<Option<i64>>(&mut voters.connect(node), "GET exact:none") == Ok(None)
            });
        }
        voters
    }

    /// Starts a node with the data in its folder. Its flags name the first voters.
    pub fn run(&mut self, node: usize) {
        self.run_with(node, &[]);
    }

    /// As [`Voters::run`], with more flags.
    pub fn run_with(&mut self, node: usize, more: &[&str]) {
        self.folders
            .resize_with(self.folders.len().max(node + 1), || TempDir::new().expect("a folder"));
        let folder = self.folders[node].path().display().to_string();
        let peers = self.addresses.clone();
        let flags = ["--dir", &folder, "--cluster-peer", &peers, "--linearizable-voters", &peers];
        self.cluster.run_with(node, &[&flags, more].concat());
    }

    /// Returns the folder of a node's log of linearizable keys.
    pub fn log_of(&self, node: usize) -> PathBuf {
        self.folders[node].path().join("linearizable")
    }

    /// Gives a stopped node another folder.
    pub fn move_to(&mut self, node: usize, folder: TempDir) {
        self.folders[node] = folder;
    }

    /// Replaces the folder of a stopped node by an empty one.
    pub fn wipe(&mut self, node: usize) {
        self.folders[node] = TempDir::new().expect("a folder");
    }

    pub fn connect(&self, node: usize) -> Connection {
        self.cluster.connect(node)
    }

    /// Sends a command until the reply is a number, also after unknown outcomes.
    pub fn until_done(&self, node: usize, command: &str) -> i64 {
        let begun = Instant::now();
        loop {
            match try_ask(&mut self.connect(node), command) {
                Ok(number) => return number,
                Err(error) if begun.elapsed() > patience() => panic!("{command}: {error}"),
                Err(_) => {}
            }
        }
    }

    pub fn incr_until_done(&self, node: usize, key: &str) -> i64 {
        self.until_done(node, &format!("INCR {key}"))
    }

    /// Returns a field of INFO linearizable.
    pub fn info(&self, node: usize, field: &str) -> String {
        let info = self.info_all(node);
        let mut lines = info.lines().filter_map(|line| line.split_once(':'));
        let found = lines.find(|(name, _)| *name == field);
        found.unwrap_or_else(|| panic!("no {field} in {info}")).1.to_owned()
    }

    pub fn info_all(&self, node: usize) -> String {
        ask(&mut self.connect(node), "INFO linearizable")
    }

    /// Increments the key and returns the node that is its proposer.
    pub fn owner_of(&self, key: &str) -> usize {
        ask::<i64>(&mut self.connect(0), &format!("INCR {key}"));
        let owned = |node: &usize| self.info(*node, "linearizable_ranges_owned") != "0";
        let mut owner = None;
        eventually("somebody owns it", || {
            owner = self.cluster.running().find(owned);
            owner.is_some()
        });
        owner.expect("an owner")
    }

    /// Stops the process of a node for a time, like a long pause of its machine.
    pub fn pause(&self, node: usize, duration: Duration) {
        self.cluster.server(node).send_signal(Signal::STOP);
        std::thread::sleep(duration);
        self.cluster.server(node).send_signal(Signal::CONT);
    }
}
