//! Three nodes of the simulated world with the shipped settings, as the cluster of a workload.

use super::clock::Clock;
use super::commands::execute;
use crate::simulator::node::DiskState;
use crate::simulator::plan::{self, Hardware, Plan, Setting};
use crate::simulator::world::{Event, World};
use headcount_base::NodeId;
use headcount_replication::Status;
use headcount_store::{KeyRef, Keys, Keyspace, SlotSet};
use headcount_testkit::life::{Answer, Cluster, Command, Fault, NODES, Usage};
use headcount_testkit::random::Random;
use std::io;

/// The time in which new nodes have met and serve clients.
const FORMED_MS: u64 = 10_000;
/// The time that a node has to send its last writes when it shuts down.
const SHUTDOWN_MS: u64 = 100;
/// The time from the end of a process to the start of the next, in a restart.
const RESTART_MS: u64 = 500;
/// 4 Mbit/s, so that catching up takes seconds although there is little data.
const BYTES_PER_MS: u64 = 500;

/// What differs between the runs of one workload.
#[derive(Clone, Copy, Debug, Default)]
pub struct Conditions {
    pub seed: u64,
    /// What a message from one node to another takes beyond a millisecond.
    pub delays_ms: [[u64; NODES]; NODES],
    /// How far the clock of each machine is ahead.
    pub offsets_ms: [i64; NODES],
    /// The bandwidth of each connection, unless it is the usual one.
    pub bytes_per_ms: Option<u64>,
    /// How long a node does nothing else for each kilobyte of a frame that it receives.
    pub merge_us_per_kb: u64,
    /// `cluster-window`, unless it is the default.
    pub window_bytes: Option<usize>,
    /// The same for `cluster-garbage-budget`, `node-forget-after` and `maxmemory`.
    pub garbage_budget_bytes: Option<u64>,
    pub forget_after_ms: Option<u64>,
    pub max_bytes: Option<u64>,
    /// Whether the third node is in a group of its own.
    pub has_other_group: bool,
}

impl Conditions {
    fn setting(&self, clock: Clock) -> Setting {
        let hardware = Hardware {
            bytes_per_ms: self.bytes_per_ms.unwrap_or(BYTES_PER_MS),
            merge_us_per_kb: self.merge_us_per_kb,
            second_ms: clock.second_ms,
            ..Hardware::default()
        };
        let directives = format!("maxmemory {}", self.max_bytes.unwrap_or(0));
        let shipped = Setting::shipped(NODES, &directives, hardware);
        Setting {
            groups: vec![0, 0, usize::from(self.has_other_group)],
            skew_ms: self.offsets_ms.into(),
            window_bytes: self.window_bytes.unwrap_or(shipped.window_bytes),
            garbage_budget_bytes: self.garbage_budget_bytes.unwrap_or(shipped.garbage_budget_bytes),
            forget_after_ms: self.forget_after_ms.unwrap_or(shipped.forget_after_ms),
            ..shipped
        }
    }
}

pub struct SimulatedCluster {
    pub world: World,
    clock: Clock,
    /// Draws ids, which thus take as many bytes as real ones.
    random: Random,
}

impl SimulatedCluster {
    pub fn start(clock: Clock, conditions: Conditions) -> SimulatedCluster {
        let plan = Plan::fixed(conditions.setting(clock), conditions.seed, &[]);
        let (mut world, mut random) = (World::new(&plan, false), Random::new(plan.seed + 1, 1));
        for (from, node) in world.nodes.iter_mut().enumerate() {
            (node.id, node.seeds) = (random.next() as u32, vec![if from == 0 { 2 } else { 0 }]);
            let ways = (0..NODES).map(|to| ((from, to), conditions.delays_ms[from][to]));
            world.network.ways_ms.extend(ways);
        }
        (0..NODES).for_each(|node| world.start(node));
        world.pass(FORMED_MS);
        SimulatedCluster { world, clock, random }
    }

    /// Runs a command on a key. Returns `None` if the node does not serve clients.
    pub fn with_key<R>(
        &mut self,
        node: usize,
        name: &str,
        command: impl FnOnce(&mut Keys<'_>, KeyRef<'_>) -> R,
    ) -> Option<R> {
        self.world.serves(node).then(|| self.world.with_key(node, name, command))
    }

    /// Runs a function on the store of a node that serves clients, with that node's time.
    pub fn with_keyspace<R>(&mut self, node: usize, run: impl FnOnce(&Keyspace, u64) -> R) -> R {
        assert!(self.world.serves(node), "node {node} serves no clients");
        self.world.with_keyspace(node, run)
    }

    /// The replicated state of a key, if the node serves clients and has one.
    pub fn state(&mut self, node: usize, name: &str) -> Option<headcount_crdt::Key> {
        let process = self.world.serves(node).then(|| self.world.process(node))?;
        process.keyspace.states().get(0, name.as_bytes())
    }

    pub fn status(&self, node: usize) -> Status {
        self.world.status(node)
    }

    pub fn tombstones_waiting(&mut self, node: usize) -> usize {
        self.world.process(node).keyspace.collector().tombstones_waiting()
    }

    /// The memory of a node that counts towards `maxmemory`.
    pub fn counted_bytes(&self, node: usize) -> u64 {
        self.world.nodes[node].process.as_ref().map_or(0, |process| process.counted_bytes())
    }

    pub fn sync(&mut self, node: usize) {
        if !self.world.is_paused(node) {
            self.world.sync(node);
        }
    }

    /// Has the disk of this node take nothing, and all others work.
    pub fn stall_disk(&mut self, stalled: Option<usize>) {
        for node in &mut self.world.nodes {
            let is_stalled = stalled == Some(node.index);
            node.disk_state = if is_stalled { DiskState::Stalled } else { DiskState::Sound };
        }
    }

    /// Runs CLUSTER FORGET for a node on another one.
    pub fn forget(&mut self, node: usize) {
        let lost = NodeId::new(self.world.nodes[node].id);
        let forgets = |on| self.world.operate(on, |engine, _, _| engine.forget(lost));
        assert!((0..NODES).filter_map(forgets).any(|it| it), "the node was a member");
    }

    /// Has a node begin to move all key slots to a group.
    pub fn assign_all_slots(&mut self, node: usize, group: &str) {
        let slots = SlotSet::default().others();
        let assigned = self.world.operate(node, |engine, keyspace, now| {
            engine.assign_slots(keyspace, &slots, group, now)
        });
        assigned.expect("a running node").expect("no move");
    }

    /// Starts a new machine, with another address, in place of one that is not running.
    pub fn start_empty(&mut self, node: usize) {
        self.world.replace(node, self.random.next() as u32);
    }
}

impl Cluster for SimulatedCluster {
    fn now_ms(&self) -> u64 {
        self.world.now_ms
    }

    fn wait_until(&mut self, at_ms: u64) -> io::Result<()> {
        self.world.run_until(at_ms.max(self.world.now_ms)).map_err(io::Error::other)
    }

    fn primary(&self) -> Option<usize> {
        None
    }

    fn call(&mut self, node: usize, commands: &[(&str, Command<'_>)]) -> io::Result<Answer> {
        if !self.world.serves(node) {
            return Ok(Answer::Unavailable);
        }
        let replies = commands.iter().map(|(name, command)| {
            let second_ms = self.clock.second_ms;
            self.world.with_key(node, name, |keys, key| execute(keys, key, *command, second_ms))
        });
        let replies: Result<Vec<_>, _> = replies.collect();
        self.world.wake_if_due(node);
        Ok(replies.map_or_else(|error| Answer::Error(format!("{error:?}")), Answer::Replies))
    }

    fn apply(&mut self, fault: Fault, node: usize) -> io::Result<()> {
        let world = &mut self.world;
        match fault {
            Fault::Pause => world.freeze(node),
            Fault::Resume => world.resume(node),
            Fault::Kill => world.end(node, true).map_err(io::Error::other)?,
            Fault::Start => world.start(node),
            Fault::Cut => {
                for b in (0..NODES).filter(|other| *other != node) {
                    world.fault(plan::Fault::Reject { a: node, b }).map_err(io::Error::other)?;
                }
            }
            Fault::Heal => world.network.heal(),
            Fault::Restart => {
                world.begin_shutdown(node, SHUTDOWN_MS);
                world.at(world.now_ms + SHUTDOWN_MS + RESTART_MS, Event::Start(node));
            }
            Fault::Replace => {
                self.forget(node);
                self.start_empty(node);
            }
        }
        Ok(())
    }

    fn usage(&mut self) -> io::Result<Usage> {
        let mut usage = Usage {
            peer_bytes: self.world.network.traffic.values().map(|it| it.bytes as u64).sum(),
            disk_bytes: self.world.statistics.ended_log_bytes,
            ..Usage::default()
        };
        for process in self.world.nodes.iter().filter_map(|node| node.process.as_ref()) {
            usage.disk_bytes += process.log.as_ref().map_or(0, |log| log.taken_bytes);
            usage.allocated_bytes = usage.allocated_bytes.max(process.account.bytes());
            usage.peak_bytes = usage.peak_bytes.max(process.account.take_peak_bytes());
        }
        Ok(usage)
    }
}
