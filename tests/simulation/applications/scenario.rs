//! A cluster, its one fault, and the users who act on it in the order of time.

use super::counted;
use crate::life::clock::Clock;
use crate::life::cluster::{Conditions, SimulatedCluster};
use crate::simulator::runner::fix_hash_seed;
use crate::simulator::world::brief;
use headcount_testkit::life::{Cluster, Command, Fault, NODES, Reply};
use headcount_testkit::random::Random;
use std::collections::BTreeMap;
use std::ops::Range;

/// Users begin nothing new after this time.
pub const END_MS: u64 = 40_000;
/// The time after `END_MS` by which all short-lived keys have expired.
const REST_MS: u64 = 12_000;
/// The time that nodes get to reconnect and catch up after a fault.
const RECOVERY_MS: u64 = 4_000;
/// The time in which a write reaches all nodes, plus what their clocks differ.
pub const SLACK_MS: u64 = 120;
const HOUR_MS: i64 = 3_600_000;

/// A client of the cluster.
pub trait User {
    /// Acts, and returns when to act next. An error describes a wrong reply.
    fn act(&mut self, scenario: &mut Scenario) -> Result<Option<u64>, String>;

    /// Checks what a node shows when all users have rested for a while.
    fn audit(&self, scenario: &mut Scenario, node: usize) -> Result<(), String>;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Trouble {
    None,
    /// A node is away from the first of these until the second.
    Away(Fault, Fault),
    /// A machine's clock is ahead by so many milliseconds.
    Clock(i64),
}

pub struct Scenario {
    pub cluster: SimulatedCluster,
    pub random: Random,
    trouble: Trouble,
    troubled: usize,
    during_ms: Range<u64>,
    /// The commands and replies of each key.
    transcripts: BTreeMap<String, Vec<String>>,
    /// Whether transcripts have the state after each command, as when one seed is run.
    shows_states: bool,
}

impl Scenario {
    pub fn new(seed: u64) -> Scenario {
        fix_hash_seed();
        let mut random = Random::new(seed, 68);
        let (delay_ms, skew_ms) = (random.pick(&[0, 4, 20]), random.pick(&[0, 3, 50]));
        let conditions = Conditions {
            seed,
            delays_ms: [[0; NODES]; NODES].map(|row| row.map(|_| random.between(0, delay_ms))),
            offsets_ms: [0; NODES].map(|_| random.between(0, skew_ms) as i64),
            ..Conditions::default()
        };
        let ahead_ms = random.pick(&[2 * HOUR_MS, -2 * HOUR_MS, 3_000, -3_000]);
        let trouble = random.pick(&[
            Trouble::None,
            Trouble::Away(Fault::Cut, Fault::Heal),
            Trouble::Away(Fault::Cut, Fault::Heal),
            Trouble::Away(Fault::Pause, Fault::Resume),
            Trouble::Away(Fault::Kill, Fault::Start),
            Trouble::Clock(ahead_ms),
        ]);
        let cluster = SimulatedCluster::start(Clock::MINUTES, conditions);
        let from_ms = cluster.now_ms() + random.between(1_000, 8_000);
        let (troubled, during_ms) =
            (random.index(NODES), from_ms..from_ms + random.between(100, 16_000));
        let (transcripts, shows_states) =
            (BTreeMap::new(), std::env::var_os("HEADCOUNT_SEED").is_some());
        Scenario { cluster, random, trouble, troubled, during_ms, transcripts, shows_states }
    }

    pub fn run(&mut self, users: &mut [Box<dyn User>]) -> Result<(), String> {
        self.play(users).map_err(|error| {
            let Scenario { trouble, troubled, during_ms, cluster, .. } = self;
            format!(
                "{error}\n{trouble:?} on node {troubled} in {during_ms:?}, {:?}",
                cluster.conditions
            )
        })
    }

    fn play(&mut self, users: &mut [Box<dyn User>]) -> Result<(), String> {
        let mut next_ms = vec![Some(self.now_ms()); users.len()];
        while let Some((at_ms, user)) =
            (0..users.len()).filter_map(|it| Some((next_ms[it]?, it))).min()
        {
            self.wait_until(at_ms).map_err(|error| error.to_string())?;
            next_ms[user] = users[user].act(self)?;
        }
        self.wait_until(END_MS + REST_MS).map_err(|error| error.to_string())?;
        users.iter().try_for_each(|user| (0..NODES).try_for_each(|node| user.audit(self, node)))
    }

    fn wait_until(&mut self, until_ms: u64) -> std::io::Result<()> {
        for (at_ms, begins) in [(self.during_ms.start, true), (self.during_ms.end, false)] {
            if !(self.now_ms() + 1..=until_ms).contains(&at_ms) {
                continue;
            }
            self.cluster.wait_until(at_ms)?;
            match self.trouble {
                Trouble::None => {}
                Trouble::Away(first, second) => {
                    // No design could make up for an acknowledged EXPIRE that a crash has lost.
                    self.cluster.sync(self.troubled);
                    self.cluster.apply(if begins { first } else { second }, self.troubled)?;
                }
                Trouble::Clock(ms) => {
                    self.cluster.conditions.offsets_ms[self.troubled] +=
                        if begins { ms } else { -ms };
                }
            }
        }
        self.cluster.wait_until(until_ms)
    }

    pub fn now_ms(&self) -> u64 {
        self.cluster.now_ms()
    }

    /// Whether some node may lack the writes of another at any time from `since_ms` until now. A
    /// wrong clock is no reason for that.
    pub fn was_divided(&self, since_ms: u64) -> bool {
        matches!(self.trouble, Trouble::Away(..))
            && self.now_ms() + SLACK_MS >= self.during_ms.start
            && since_ms <= self.during_ms.end + RECOVERY_MS
    }

    /// Whether one of these nodes may not get the present writes of the other for a while.
    pub fn are_apart(&self, one: usize, other: usize) -> bool {
        (one == self.troubled) != (other == self.troubled) && self.was_divided(self.now_ms())
    }

    /// Whether a node goes away at about this time.
    pub fn begins_fault(&self, at_ms: u64) -> bool {
        self.was_divided(at_ms) && at_ms.abs_diff(self.during_ms.start) <= SLACK_MS
    }

    /// A node that is never away.
    pub fn steady_node(&mut self) -> usize {
        (self.troubled + 1 + self.random.index(NODES - 1)) % NODES
    }

    /// Runs a command on a node or, if that is unavailable, on the next. Returns the node that has
    /// answered. The command's time to live is in milliseconds.
    pub fn call(&mut self, node: usize, name: &str, command: Command<'_>) -> (usize, Reply) {
        let Some(reply) = self.cluster.with_key(node, counted::key_of(name), |keys, key| {
            counted::run(keys, key, name, command)
        }) else {
            return self.call((node + 1) % NODES, name, command);
        };
        let reply = reply.expect("a key of the right type");
        let mut line = format!("{} on {node}: {command:?} = {reply:?}", self.now_ms());
        if self.shows_states {
            line.extend(
                self.cluster
                    .state(node, counted::key_of(name))
                    .map(|it| format!("\n    {}", brief(&it))),
            );
        }
        self.transcripts.entry(name.to_owned()).or_default().push(line);
        (node, reply)
    }

    pub fn demand_expired(&mut self, node: usize, name: &str) -> Result<(), String> {
        let (_, reply) = self.call(node, name, Command::Ttl);
        self.demand(reply == Reply::NO_KEY, name, "never expires")
    }

    /// Fails with the commands of a key unless a demand `holds`.
    pub fn demand(&self, holds: bool, name: &str, otherwise: &str) -> Result<(), String> {
        match holds {
            true => Ok(()),
            false => Err(format!("{name} {otherwise}\n{}", self.transcripts[name].join("\n"))),
        }
    }
}
