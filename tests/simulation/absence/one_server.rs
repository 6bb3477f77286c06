//! Clients whose keys expire get the replies of one server, before, during and after absences.
//!
//! The oracle is a store without peers that runs the same commands. The clients of a name stay on
//! one side until the cluster has been whole for a while, so there is only one right reply. Members
//! of one key are used on both sides. Names are used again after they have ended.

use super::names::{Names, Request};
use crate::life::clock::Clock;
use crate::life::cluster::{Conditions, SimulatedCluster};
use crate::simulator::runner::fix_hash_seed;
use headcount_base::Replica;
use headcount_store::{ChangeHistory, KeyRef, Keyspace, Mode};
use headcount_testkit::life::{Cluster, Fault, NODES};
use headcount_testkit::random::Random;

/// The node that is away.
const ABSENT: usize = 2;
/// The time between two requests, in which a write reaches the other node of its side.
const GAP_MS: u64 = 40;

pub struct Run {
    cluster: SimulatedCluster,
    server: Keyspace,
    random: Random,
    names: Names,
    /// Selects the names that the absent node serves.
    period: usize,
    log: Vec<(String, String)>,
    pub has_fenced: bool,
}

impl Run {
    pub fn new(seed: u64) -> Run {
        fix_hash_seed();
        let mut random = Random::new(seed, 70);
        let delays_ms = std::array::from_fn(|_| std::array::from_fn(|_| random.below(15)));
        let garbage_budget_bytes = Some(random.pick(&[0, 3_000]));
        let conditions = Conditions {
            seed,
            delays_ms,
            bytes_per_ms: Some(100_000),
            garbage_budget_bytes,
            ..Conditions::default()
        };
        Run {
            cluster: SimulatedCluster::start(Clock::MINUTES, conditions),
            server: Keyspace::new(1, Replica { node: 1, epoch: 1 }, ChangeHistory::None, 0),
            random,
            names: Names::default(),
            period: 0,
            log: Vec::new(),
            has_fenced: false,
        }
    }

    pub fn finish(&mut self) -> Result<(), String> {
        for period in 0..2 {
            self.period = period;
            self.serve(500, 3_000)?;
            self.absence()?;
            while !(0..NODES).all(|node| self.reaches_all(node)) {
                self.serve(1_000, 1_000)?;
            }
            self.serve(2_000, 4_000)?;
            self.audit()?;
        }
        self.wait(40_000);
        self.audit()?;
        let left = (0..NODES).map(|node| self.cluster.tombstones_waiting(node)).sum::<usize>();
        if left == 0 { Ok(()) } else { Err(format!("{left} keys keep their tombstones")) }
    }

    fn reaches_all(&self, node: usize) -> bool {
        self.cluster.status(node).peers.iter().all(|peer| peer.is_reached())
    }

    /// Whether the other node of the side has yet to merge a write of `node`, because only `node`
    /// reaches the absent one. A batch then waits for the commands of that node which it follows.
    fn may_be_held_back(&self, node: usize) -> bool {
        let lacks_writes =
            self.cluster.status(node).peers.iter().any(|it| it.unconfirmed_deltas > 0);
        lacks_writes && self.reaches_all(node) && !self.reaches_all(1 - node)
    }

    fn absence(&mut self) -> Result<(), String> {
        let (begin, end) =
            self.random.pick(&[(Fault::Cut, Fault::Heal), (Fault::Kill, Fault::Start)]);
        self.apply(begin, ABSENT);
        for _ in 0..self.random.between(1, 3) {
            self.serve(3_000, 12_000)?;
            match self.random.below(4) {
                0 => {
                    self.apply(end, ABSENT);
                    self.serve(GAP_MS, 1_500)?;
                    self.apply(begin, ABSENT);
                }
                1 => {
                    let node = self.random.index(ABSENT + usize::from(begin == Fault::Cut));
                    self.apply(Fault::Restart, node);
                    self.wait(2_000);
                }
                _ => {}
            }
        }
        self.apply(end, ABSENT);
        self.serve(GAP_MS, GAP_MS)
    }

    fn apply(&mut self, fault: Fault, node: usize) {
        self.log.push((String::new(), format!("{}: {fault:?} {node}", self.cluster.now_ms())));
        self.cluster.sync(node);
        self.cluster.apply(fault, node).expect("the nodes run");
    }

    fn wait(&mut self, for_ms: u64) {
        self.cluster.wait_until(self.cluster.now_ms() + for_ms).expect("the nodes run");
        assert!(self.cluster.now_ms() < 400_000, "the nodes do not meet again");
    }

    fn serve(&mut self, least_ms: u64, most_ms: u64) -> Result<(), String> {
        for _ in 0..self.random.between(least_ms, most_ms) / GAP_MS {
            let request = self.names.draw(&mut self.random);
            let is_apart = (request.number + self.period).is_multiple_of(3);
            let node = if is_apart { ABSENT } else { self.random.index(ABSENT) };
            self.compare(node, &request)?;
            self.wait(GAP_MS);
            while !is_apart && self.may_be_held_back(node) {
                self.wait(GAP_MS);
            }
        }
        self.has_fenced |= self.cluster.status(0).garbage.is_bounded;
        Ok(())
    }

    fn audit(&mut self) -> Result<(), String> {
        let mut reads = self.names.reads();
        reads.try_for_each(|read| (0..NODES).try_for_each(|node| self.compare(node, &read)))
    }

    /// Runs a request on a node and on the server, unless the node serves no clients.
    fn compare(&mut self, node: usize, request: &Request) -> Result<(), String> {
        let (name, at_ms) = (request.key(), self.cluster.now_ms());
        let answer =
            self.cluster.with_key(node, &name, |keys, key| (keys.now_ms(), request.run(keys, key)));
        let Some((now_ms, reply)) = answer else { return Ok(()) };
        let key = KeyRef::new(0, name.as_bytes());
        let expected = request.run(&mut self.server.open(key, Mode::Exclusive, now_ms), key);
        let subject = request.number.to_string();
        self.log.push((subject.clone(), format!("{at_ms}: node {node}, {request:?}: {reply}")));
        if reply == expected {
            return Ok(());
        }
        let lines = self.log.iter().filter(|(of, _)| of.is_empty() || *of == subject);
        let lines: Vec<&str> = lines.map(|(_, line)| line.as_str()).collect();
        Err(format!("{name} should be {expected}\n{}", lines.join("\n")))
    }
}
