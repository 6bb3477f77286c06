//! A cluster with much data, to which clients keep writing.

use super::data::{Data, Shape};
use crate::life::clock::Clock;
use crate::life::cluster::{Conditions, SimulatedCluster};
use crate::simulator::runner::fix_hash_seed;
use headcount_testkit::life::{Cluster, Fault, NODES};
use headcount_testkit::random::Random;

/// The time between two writes.
const STEP_MS: u64 = 50;
/// The node that faults strike.
pub const VICTIM: usize = 2;

pub struct Run {
    pub cluster: SimulatedCluster,
    pub data: Data,
    pub items: u64,
    /// Clients write to the nodes below this one.
    pub writers: usize,
    /// The bytes in which the data has reached one peer.
    pub data_bytes: u64,
    pub random: Random,
}

impl Run {
    pub fn start(shape: Shape, items: u64, conditions: Conditions) -> Run {
        fix_hash_seed();
        let (data, random) = (Data::new(shape, conditions.seed), Random::new(conditions.seed, 3));
        let cluster = SimulatedCluster::start(Clock::MINUTES, conditions);
        let mut run = Run { cluster, data, items, writers: NODES, data_bytes: 0, random };
        let before = run.bytes();
        for item in 0..items {
            run.data.write(&mut run.cluster, 0, item);
            if item % (items / 100) == 0 {
                run.rest(STEP_MS);
            }
        }
        run.rest(2_000);
        run.data_bytes = (run.bytes() - before) / 2;
        run.rest(10_000);
        run
    }

    /// The bytes that all nodes have sent.
    pub fn bytes(&mut self) -> u64 {
        self.cluster.usage().expect("a simulated cluster").peer_bytes
    }

    pub fn fault(&mut self, fault: Fault) {
        self.cluster.sync(VICTIM);
        self.cluster.apply(fault, VICTIM).expect("a simulated cluster");
    }

    /// Lets time pass without writes.
    pub fn rest(&mut self, ms: u64) {
        self.cluster.wait_until(self.cluster.now_ms() + ms).expect("valid frames");
    }

    /// Makes so many changes at once: mostly to existing items, but also additions and removals.
    pub fn change(&mut self, count: u64) {
        for _ in 0..count {
            let (node, item) =
                (self.random.index(self.writers), self.random.below(self.items * 11 / 10));
            match item < self.items / 10 {
                true => self.data.remove(&mut self.cluster, node, item),
                false => self.data.write(&mut self.cluster, node, item),
            }
        }
    }

    /// Lets clients write for some time, and returns the bytes that the nodes send in it.
    pub fn work(&mut self, ms: u64) -> u64 {
        let before = self.bytes();
        for _ in 0..ms / STEP_MS {
            self.change(1);
            self.rest(STEP_MS);
        }
        self.bytes() - before
    }

    /// Lets clients write until a condition holds, and returns the time that this took.
    pub fn until(&mut self, what: &str, holds: impl Fn(&mut Run) -> bool) -> u64 {
        let began_ms = self.cluster.now_ms();
        while !holds(self) {
            assert!(self.cluster.now_ms() < began_ms + 120_000, "in vain: {what}");
            self.work(STEP_MS);
        }
        self.cluster.now_ms() - began_ms
    }

    pub fn serves(&mut self) -> bool {
        self.cluster.with_key(VICTIM, "any", |_, _| ()).is_some()
    }

    /// The time that a write takes from one node to another.
    pub fn lag_ms(&mut self, from: usize, to: usize) -> u64 {
        let name = format!("probe:{from}:{to}:{}", self.cluster.now_ms());
        self.cluster.with_key(from, &name, |keys, key| keys.add(key, 1).is_ok());
        self.until("a write arrives", |run| {
            run.cluster.with_key(to, &name, |keys, key| keys.exists(key)) == Some(Ok(true))
        })
    }

    /// Checks that all nodes show exactly what was written.
    pub fn finish(&mut self) {
        self.rest(1_000);
        for node in 0..NODES {
            assert!(
                self.data.is_on(&mut self.cluster, node, &self.data.counts),
                "the data of node {node}"
            );
        }
    }
}
