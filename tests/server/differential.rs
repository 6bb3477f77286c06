//! Random commands on keys of all types, sent to Headcount on each topology and to redis-server.
//!
//! A seed gives a session: `generate` or `streams` chooses the commands, and `steps` divides them
//! among clients and pipelines. `history` runs the steps on Headcount and records the replies.
//! `checks` derives from these what Redis has to execute and reply, and `oracle` asks Redis.
//! The data at the end must be equal, too. On a difference the test prints the seed and the
//! shortest session found that still shows it. CONTRIBUTING.md lists the variables.

mod checks;
mod contents;
pub mod generate;
mod history;
mod notifications;
mod oracle;
mod replies;
mod sorted_sets;
mod steps;
mod streams;

use headcount_needs::needs;
use std::cell::RefCell;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::thread;
use std::time::{Duration, Instant};

use crate::shrinking;
use crate::support::Server;
use crate::topology::moves::{Mover, Moving};
use crate::topology::{Cluster, NEAR, Topology, exceptions};
use history::{Clients, History};
use notifications::Listener;
use oracle::Oracle;
use steps::Step;

pub type Command = Vec<Vec<u8>>;

/// Number of commands in a session, which starts with empty databases. Longer sessions reach more
/// states, but take longer to shrink.
const COMMANDS_PER_SESSION: usize = 500;
/// Number of commands in all sessions on a topology, by default. They meet each kind of fault.
const COMMANDS: u64 = 10_000;
/// The time after which a failed session is reported as short as it has become.
const SHRINKING_TIME: Duration = Duration::from_secs(30);

#[needs("redis-server")]
#[test]
fn on_one_node() {
    compare(Topology::OneNode);
}

#[needs("redis-server")]
#[test]
fn on_three_nodes() {
    compare(Topology::ThreeNodes);
}

#[needs("redis-server")]
#[test]
fn through_another_group() {
    compare(Topology::TwoGroups);
}

#[needs("redis-server")]
#[test]
fn while_slots_move() {
    compare(Topology::MovingSlots);
}

#[needs("redis-server")]
#[test]
fn while_the_far_node_fails() {
    compare(Topology::FailingNode);
}

#[needs("redis-server")]
#[test]
fn behind_one_address() {
    compare(Topology::OneAddress);
}

#[needs("redis-server")]
#[test]
fn behind_one_address_with_groups() {
    compare(Topology::OneAddressWithGroups);
}

/// Runs the sessions in lanes, each of which has servers of its own.
fn compare(topology: Topology) {
    let count = from_env("HEADCOUNT_DIFFERENTIAL_COMMANDS").unwrap_or(COMMANDS);
    let first_seed = from_env("HEADCOUNT_DIFFERENTIAL_SEED").unwrap_or_else(rand::random);
    let sessions = count.div_ceil(COMMANDS_PER_SESSION as u64);
    let next = AtomicU64::new(0);
    let run_lane = || {
        let mut lane = Lane::start(topology);
        let mut tally = history::Tally::default();
        let numbers = std::iter::repeat_with(|| next.fetch_add(1, Relaxed));
        for number in numbers.take_while(|number| *number < sessions) {
            let seed = first_seed.wrapping_add(number);
            let steps = steps::session(topology, seed, COMMANDS_PER_SESSION);
            match lane.run(&steps) {
                Ok(history) => tally.add(&history),
                Err(seen) => {
                    next.store(sessions, Relaxed);
                    let seed = format!("{topology:?}, HEADCOUNT_DIFFERENTIAL_SEED={seed}");
                    println!("{seed}, first seen:\n{}", last_lines(&seen));
                    panic!("{seed}:\n{}", lane.shrink(steps, seen));
                }
            }
        }
        let moves = lane.moving.take().map_or(0, Moving::stop);
        println!("{topology:?} from seed {first_seed}: {tally:?}, {moves} moves");
    };
    thread::scope(|scope| {
        for _ in 0..from_env("HEADCOUNT_DIFFERENTIAL_LANES").unwrap_or(1) {
            scope.spawn(run_lane);
        }
    });
}

pub fn from_env(name: &str) -> Option<u64> {
    let value = std::env::var(name).ok()?;
    Some(value.parse().unwrap_or_else(|_| panic!("{name}={value} is not a number")))
}

fn last_lines(report: &str) -> String {
    let lines: Vec<&str> = report.lines().collect();
    lines[lines.len().saturating_sub(40)..].join("\n")
}

/// The nodes of a topology, and the redis-server with which they are compared.
struct Lane {
    /// The moves have to stop before the nodes do, so this field comes first.
    moving: Option<Moving>,
    clients: Clients,
    oracle: Oracle,
    /// The keyspace notifications of Headcount and of Redis, where they can be compared.
    listeners: Option<[Listener; 2]>,
    cluster: Cluster,
}

impl Lane {
    fn start(topology: Topology) -> Lane {
        let redis = Server::redis(&[]);
        let cluster = Cluster::start(topology);
        if matches!(topology, Topology::FailingNode | Topology::OneAddressWithGroups) {
            Mover::new(&cluster).give(&steps::slot_of(steps::NEAR_TAG), NEAR);
        }
        let moving = (topology == Topology::MovingSlots)
            .then(|| Mover::new(&cluster).repeat(steps::moves()));
        let listeners = (!exceptions::has_kind(topology, "keyspace notifications")).then(|| {
            [&cluster.nodes[NEAR], &redis].map(|it| Listener::new(it, topology.has_groups()))
        });
        let (clients, oracle) = (Clients::new(&cluster), Oracle::new(redis));
        Lane { moving, clients, oracle, listeners, cluster }
    }

    /// Runs a session on both sides. The error is the history up to the first difference.
    fn run(&mut self, steps: &[Step]) -> Result<History, String> {
        self.listeners.iter_mut().flatten().for_each(|listener| drop(listener.heard()));
        let history = self.clients.run(&mut self.cluster, steps);
        if let Err(difference) = self.oracle.verify(self.cluster.topology, &history) {
            return Err(format!("{}{}", history.print(difference.event), difference.text));
        }
        match self.listeners.as_mut().map(|both| both.each_mut().map(Listener::heard)) {
            Some([ours, theirs]) if ours != theirs => Err(format!(
                "{}redis told:     {theirs}\nheadcount told: {ours}",
                history.print(usize::MAX)
            )),
            _ => Ok(history),
        }
    }

    /// Removes steps for as long as a difference remains, and returns the last report.
    fn shrink(&mut self, steps: Vec<Step>, report: String) -> String {
        let (lane, start) = (RefCell::new(self), Instant::now());
        let fails = |steps: &[Step]| {
            let has_time = start.elapsed() < SHRINKING_TIME;
            has_time.then(|| lane.borrow_mut().run(steps).err()).flatten()
        };
        shrinking::fewer(steps, report, fails).1
    }
}
