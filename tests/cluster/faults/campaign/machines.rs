//! Nodes on machines of their own, as far as a test can imitate them: each has its own link, disk
//! and clock.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::Duration;

use headcount_client::Reply;
use rustix::process::Signal;
use tempfile::TempDir;

use super::profile::Profile;
use super::schedule::{Abilities, End};
use super::session::{Answer, Session, Writer};
use super::timeline::Timeline;
use crate::faults::namespaces::lan::{Lan, address};
use crate::support::{Kind, Launch, Server, faketime, patience, program, wait_until};

const CLUSTER_PORT: u16 = 7000;

/// A node that may be running, and what outlives its process.
struct Machine {
    server: Option<Server>,
    folder: TempDir,
}

impl Machine {
    fn signal(&self, signal: Signal) {
        if let Some(server) = &self.server {
            server.send_signal(signal);
        }
    }
}

/// All nodes of a round. They are dropped before their network.
pub struct Machines {
    machines: Vec<Machine>,
    pub lan: Lan,
    pub timeline: Timeline,
    /// Whether a crash may take acknowledged writes that no other node has.
    pub crashes_lose: bool,
    pub is_linearizable: bool,
    flags: Vec<String>,
    abilities: Abilities,
    /// The library that gives each process its own clock.
    faketime: Option<PathBuf>,
}

impl Machines {
    /// Starts the nodes and waits until they know each other.
    ///
    /// # Errors
    ///
    /// Says why no network can be created for them.
    pub fn start(profile: &Profile) -> Result<Machines, String> {
        let lan = Lan::new(profile.nodes)?;
        let one_way_cuts = lan.prepare_one_way_cuts();
        if let Err(why) = &one_way_cuts {
            println!("  no links are cut, only hosts: {why}");
        }
        let faketime = if profile.has_right_clocks() { None } else { faketime() };
        if faketime.is_none() && !profile.has_right_clocks() {
            println!("  no clocks jump: there is no libfaketime");
        }
        let addresses: Vec<String> = (0..profile.nodes).map(cluster_address).collect();
        let machine = |_| Machine { folder: TempDir::new().expect("a folder"), server: None };
        let mut machines = Machines {
            machines: (0..profile.nodes).map(machine).collect(),
            lan,
            timeline: Timeline::start(),
            crashes_lose: profile.crashes_lose(),
            is_linearizable: profile.is_linearizable(),
            flags: profile.flags(&addresses),
            abilities: Abilities { one_way_cuts: one_way_cuts.is_ok(), clocks: faketime.is_some() },
            faketime,
        };
        for node in 0..profile.nodes {
            machines.set_clock(node, 0);
            machines.run(node);
        }
        machines.meet();
        Ok(machines)
    }

    fn meet(&self) {
        for node in 0..self.count() {
            self.serves(node).expect("a node that starts");
            let mut session = self.session(node, patience());
            let links = self.count() - 1;
            wait_until("the nodes hear each other", || {
                info(&mut session, "replication").matches(",link=up,").count() == links
            })
            .expect("a cluster");
            if self.is_linearizable {
                wait_until("the voters have met", || {
                    session.tell("GET exact:none") == Answer::Reply(Reply::Null)
                })
                .expect("voters");
            }
        }
    }

    pub fn abilities(&self) -> Abilities {
        self.abilities
    }

    pub fn count(&self) -> usize {
        self.machines.len()
    }

    /// Starts the process of a stopped node.
    pub fn run(&mut self, node: usize) {
        let folder = self.machines[node].folder.path();
        let (bind, port) = (address(node), CLUSTER_PORT.to_string());
        let peers = (0..self.count()).filter(|peer| *peer != node).map(cluster_address);
        let mut command = self.lan.command(node, &program());
        command
            .args(["--dir", "data"])
            // Relative paths would be inside `data`.
            .args([Path::new("--unixsocket"), &folder.join("socket")])
            .args([Path::new("--logfile"), &folder.join("log")])
            .args(["--bind", &bind, "--cluster-port", &port, "--cluster-secret", "secret"])
            .args(["--enable-debug-command", "yes"])
            .args(["--cluster-peer", &peers.collect::<Vec<_>>().join(" ")])
            .args(&self.flags);
        if let Some(library) = &self.faketime {
            command
                .env("LD_PRELOAD", library)
                .env("FAKETIME_TIMESTAMP_FILE", folder.join("clock"))
                // The library reads the clock file every two seconds.
                .envs([("FAKETIME_CACHE_DURATION", "1"), ("DONT_FAKE_MONOTONIC", "1")]);
        }
        let launch = Launch::with_command(Kind::Headcount, command).port(0).directory(folder);
        self.machines[node].server = Some(launch.spawn().expect("a node"));
    }

    /// Ends the process of a node.
    ///
    /// # Errors
    ///
    /// Says that the process did not end in time and had to be killed.
    pub fn end(&mut self, node: usize, by: End) -> Result<(), String> {
        let signal = if by == End::Killed { Signal::KILL } else { Signal::TERM };
        self.machines[node].signal(signal);
        let server = self.machines[node].server.take().expect("a node that runs");
        let ended = wait_until("it ends", || server.has_ended());
        drop(server);
        if by == End::Killed && self.crashes_lose {
            self.timeline.crashed(node);
        }
        ended.map_err(|why| format!("node {node}, {by:?}: {why}"))
    }

    /// Whether a node that should be running is running.
    pub fn runs(&self, node: usize) -> bool {
        self.machines[node].server.as_ref().is_some_and(|server| !server.has_ended())
    }

    pub fn pause(&self, node: usize) {
        self.machines[node].signal(Signal::STOP);
    }

    pub fn resume(&self, node: usize) {
        self.machines[node].signal(Signal::CONT);
    }

    /// Makes every write to a file fail until the process ends.
    pub fn fail_disk(&self, node: usize) {
        self.machines[node].server.as_ref().expect("a node that runs").limit_files(Some(0));
    }

    /// Removes everything that a stopped node has on disk.
    pub fn wipe(&self, node: usize) {
        fs::remove_dir_all(self.machines[node].folder.path().join("data")).expect("a folder");
    }

    /// Sets by how many seconds a node's clock is off.
    pub fn set_clock(&self, node: usize, by_s: i64) {
        let folder = self.machines[node].folder.path();
        // Renaming replaces the file at once, so the process never reads half of it.
        fs::write(folder.join("clock.new"), format!("{by_s:+}\n")).expect("a file");
        fs::rename(folder.join("clock.new"), folder.join("clock")).expect("a file");
    }

    /// Waits until a node answers clients.
    pub fn serves(&self, node: usize) -> Result<(), String> {
        let mut session = self.session(node, Duration::from_secs(2));
        wait_until("it answers clients", || matches!(session.tell("PING"), Answer::Reply(_)))
            .map_err(|why| format!("node {node}: {why}\n{}", self.log(node)))
    }

    pub fn session(&self, node: usize, timeout: Duration) -> Session {
        Session::new(self.machines[node].folder.path().join("socket"), timeout)
    }

    /// Returns a client for each node that records its writes.
    pub fn writers(&self) -> Vec<Writer> {
        let writer = |node| {
            let session = self.session(node, Duration::from_secs(1));
            Writer::new(node, self.count() - 1, session, self.timeline.clone())
        };
        (0..self.count()).map(writer).collect()
    }

    /// Returns the last lines of a node's log.
    pub fn log(&self, node: usize) -> String {
        let path = self.machines[node].folder.path().join("log");
        let log = fs::read_to_string(path).unwrap_or_default();
        let lines: Vec<&str> = log.lines().collect();
        lines[lines.len().saturating_sub(10)..].join("\n")
    }
}

/// Returns the address at which other nodes reach a node.
pub fn cluster_address(node: usize) -> String {
    format!("{}:{CLUSTER_PORT}", address(node))
}

pub fn info(session: &mut Session, section: &str) -> String {
    session.tell(&format!("INFO {section}")).text().flatten().unwrap_or_default()
}
