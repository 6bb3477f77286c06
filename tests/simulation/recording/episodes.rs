//! The faults of a run, and its loop.

use super::checks::Checks;
use super::clients::{COUNTER, CROWD, Clients, FEED, ROOMS};
use crate::random::Random;
use crate::simulator::allowances::Usage;
use crate::simulator::plan::{Fault, NodeIndex, Plan, Setting};
use crate::simulator::profile::Profile;
use crate::simulator::runner::fix_hash_seed;
use crate::simulator::world::World;
use headcount_base::key_slot;
use headcount_config::Config;
use headcount_replication::SlotPhase;

/// Interval at which clients act and events are checked.
pub const STEP_MS: u64 = 10;
const EPISODES: usize = 3;
/// The longest time after a fault until everything is right.
pub const SETTLE_MS: u64 = 30_000;

/// What happens to one node, which is mostly a recorder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    Nothing,
    /// The run has two groups, and slots move in each episode.
    Move,
    Isolate,
    /// The node is cut off with a peak that nobody else has, and the others note a lower one.
    IsolateAtPeak,
    CutLink,
    Pause,
    /// A node of the second group is paused while slots are handed over to it.
    PauseInHandOver,
    /// The groups are cut apart as soon as a node of the second one has heard of a hand-over.
    SplitInHandOver,
    /// A node of the first group dies in a hand-over, and is down for longer than events may wait.
    AwayInHandOver,
    Clock,
    Kill,
    /// The node comes back with events that nobody else has, and is not the recorder any more.
    IsolateAndRestart,
    Wipe,
    /// The node is cut off with a peak and with counts that nobody else has, and loses its disk.
    WipeAtPeak,
    /// The node is cut off and removed, and joins again empty.
    Remove,
}

struct Run {
    world: World,
    random: Random,
    config: Config,
    clients: Clients,
    checks: Checks,
}

/// Plays a seed. An error describes a broken promise.
pub fn play(seed: u64, troubles: &[Trouble]) -> Result<Usage, String> {
    fix_hash_seed();
    let mut random = Random::new(seed, 48);
    let moves = [
        Trouble::Move,
        Trouble::PauseInHandOver,
        Trouble::SplitInHandOver,
        Trouble::AwayInHandOver,
    ];
    let has_groups = troubles.iter().any(|it| moves.contains(it));
    let setting = setting(seed, &mut random, has_groups);
    let (plan, mut config) = (Plan { seed, setting, steps: Vec::new() }, Config::default());
    config.apply("events-prefix", &["room:"]).expect("a prefix");
    config.apply("history-prefix", &[COUNTER, CROWD]).expect("prefixes");
    let (world, clients) = (World::new(&plan, false), Clients::new(seed));
    let mut run = Run { world, random, config, clients, checks: Checks::new(troubles) };
    run.world.run_until(6_000)?;
    (0..EPISODES).try_for_each(|_| {
        let trouble = run.random.pick(troubles);
        let outcome = run.episode(trouble, has_groups);
        outcome.map_err(|why| format!("{trouble:?}, {} ms: {why}", run.world.now_ms))
    })?;
    run.checks
        .has_seen_leaves()
        .then(|| run.world.tolerance.usage(0))
        .ok_or_else(|| "nobody has left".to_owned())
}

/// The nodes and the network of a seed.
pub fn setting(seed: u64, random: &mut Random, has_groups: bool) -> Setting {
    Setting {
        nodes: if has_groups { 5 } else { random.pick(&[3, 3, 4, 5]) },
        groups: (0..5).map(|node| usize::from(has_groups && node >= 3)).collect(),
        skew_ms: vec![0; 5],
        delay_ms: (1, random.pick(&[5, 20, 60])),
        tick_ms: 20,
        buffer_bytes: 100_000,
        window_bytes: random.pick(&[5_000, 1_000_000]),
        durable: true,
        snapshots_only: false,
        syncs_before_sending: false,
        ..Profile::ALL.plan(seed).setting
    }
}

/// Does what the server does beside the engine: applies the directives, expires keys and syncs.
pub fn run_timers(world: &mut World, config: &Config) {
    for node in 0..world.plan.setting.nodes {
        let process = world.nodes[node].process.as_ref().filter(|_| !world.is_paused(node));
        let Some(keyspace) = process.map(|it| &it.keyspace) else { continue };
        if keyspace.recording.rules().is_none() {
            keyspace.recording.configure(config);
        }
        keyspace.expirer().expire(world.now(node).wall_ms.get(), usize::MAX);
        if world.now_ms % 1_000 == 200 * node as u64 {
            world.persist(node);
        }
    }
}

impl Run {
    fn episode(&mut self, trouble: Trouble, has_groups: bool) -> Result<(), String> {
        // A heartbeat on a node that the recorder cannot ask has to reach the others in time.
        let Setting { tick_ms, delay_ms, .. } = self.world.plan.setting;
        self.clients.lead_ms = if trouble == Trouble::CutLink { tick_ms + delay_ms.1 } else { 0 };
        self.clients.are_changing = true;
        self.pass(1_500)?;
        let nodes = self.world.plan.setting.nodes;
        let any = self.random.index(nodes);
        let recorder = (0..nodes).map(|it| (any + it) % nodes).find(|it| self.status(*it).0);
        let node = recorder.filter(|_| self.random.chance(750)).unwrap_or(any);
        let node = match trouble {
            Trouble::PauseInHandOver | Trouble::SplitInHandOver => 3,
            Trouble::AwayInHandOver => 2,
            _ => node,
        };
        (self.clients.avoided, self.clients.is_healed) = (Some(node), false);
        self.pass(1_000)?;
        if has_groups {
            self.move_slots();
            let wait_ms = match trouble {
                Trouble::PauseInHandOver => {
                    self.await_hand_over(node).map(|()| self.random.below(2_000))?
                }
                Trouble::AwayInHandOver | Trouble::SplitInHandOver => {
                    self.await_hand_over(node).map(|()| 0)?
                }
                _ => self.random.below(4_000),
            };
            self.pass(wait_ms)?;
        }
        // Half of the faults strike when the node has just written an event.
        let (events, until_ms) = (self.status(node).1, self.world.now_ms + 1_000);
        let is_ambush = self.random.chance(500);
        while is_ambush && self.status(node).1 == events && self.world.now_ms < until_ms {
            self.pass(STEP_MS)?;
        }
        if matches!(trouble, Trouble::IsolateAtPeak | Trouble::WipeAtPeak) {
            self.raise_peak()?;
        }
        self.strike(trouble, node)?;
        self.clients.are_changing = false;
        self.world.heal();
        self.pass(4_000)?;
        self.clients.is_healed = true;
        let until_ms = self.world.now_ms + SETTLE_MS;
        while let Err(why) =
            self.world.tolerance.judge(|| self.checks.at_rest(&self.world, &self.clients))
        {
            if self.world.now_ms > until_ms {
                return Err(why);
            }
            self.pass(370)?;
        }
        self.clients.avoided = None;
        Ok(())
    }

    /// Lets time pass until a node has heard of the latest moves, and their keys are copied.
    fn await_hand_over(&mut self, node: NodeIndex) -> Result<(), String> {
        let is_copying = |world: &World| {
            let process = world.nodes[node].process.as_ref().expect("it runs");
            process
                .engine
                .membership
                .slot_map()
                .ranges()
                .any(|it| it.assignment.phase() == SlotPhase::Copying)
        };
        let until_ms = self.world.now_ms + SETTLE_MS;
        self.pass(100)?;
        while is_copying(&self.world) && self.world.now_ms < until_ms {
            self.pass(STEP_MS)?;
        }
        Ok(())
    }

    /// Lets the crowd grow until a recorder has noted it. Later crowds are smaller.
    fn raise_peak(&mut self) -> Result<(), String> {
        let (known, until_ms) = (self.checks.highest_peak(), self.world.now_ms + 3_000);
        self.clients.crowd_min = known + 100;
        while self.checks.highest_peak() < known + 100 && self.world.now_ms < until_ms {
            self.pass(STEP_MS)?;
        }
        self.clients.crowd_min = known + 1;
        Ok(())
    }

    fn strike(&mut self, trouble: Trouble, node: NodeIndex) -> Result<(), String> {
        let nodes = self.world.plan.setting.nodes;
        let other = (node + 1 + self.random.index(nodes - 1)) % nodes;
        let (for_ms, split) =
            (self.random.pick(&[500, 1_300, 2_500, 7_000]), Fault::Split { side: 1 << node });
        let by_ms = self.random.pick(&[-6_000, 1_500, 3_500, 9_000]);
        let (first, last) = match trouble {
            Trouble::Nothing | Trouble::Move => (vec![], None),
            Trouble::Isolate | Trouble::IsolateAtPeak => (vec![split], None),
            Trouble::SplitInHandOver => (vec![Fault::Split { side: 0b11000 }], None),
            Trouble::AwayInHandOver => {
                self.world.fault(Fault::Kill { node })?;
                self.pass(4_000)?;
                self.clients.are_changing = false;
                self.pass(8_000)?;
                return Checks::are_announced(&self.world, &self.clients);
            }
            Trouble::CutLink => (
                vec![Fault::Cut { from: node, to: other }, Fault::Cut { from: other, to: node }],
                None,
            ),
            Trouble::Pause | Trouble::PauseInHandOver => {
                (vec![Fault::Pause { node, for_ms }], None)
            }
            Trouble::Clock => (vec![Fault::Jump { node, by_ms }], None),
            Trouble::Kill => (vec![Fault::Kill { node }], None),
            Trouble::IsolateAndRestart => (vec![split], Some(Fault::Stop { node })),
            Trouble::Wipe => (vec![Fault::Wipe { node }], None),
            Trouble::WipeAtPeak => (vec![split], Some(Fault::Wipe { node })),
            Trouble::Remove => (vec![split], Some(Fault::Forget { on: other, node })),
        };
        first.into_iter().try_for_each(|fault| self.world.fault(fault))?;
        self.pass(for_ms)?;
        last.map_or(Ok(()), |fault| self.world.fault(fault).and_then(|()| self.pass(500)))
    }

    fn move_slots(&mut self) {
        let now = self.world.now(0);
        let Some(process) = &mut self.world.nodes[0].process else { return };
        for name in ROOMS.into_iter().chain([FEED, COUNTER, CROWD]) {
            let slot = [key_slot(name.as_bytes())].into_iter().collect();
            let to = self.random.pick(&["main", "b"]);
            process.engine.assign_slots(&process.keyspace, &slot, to, now).expect("nothing moves");
        }
    }

    /// Whether a node is a recorder, and how many events it has written.
    fn status(&self, node: NodeIndex) -> (bool, u64) {
        let status =
            self.world.nodes[node].process.as_ref().map(|it| it.keyspace.recording.status.lock());
        status.map_or((false, 0), |status| (status.is_recorder, status.events))
    }

    fn pass(&mut self, ms: u64) -> Result<(), String> {
        for _ in 0..ms.div_ceil(STEP_MS) {
            let world = &mut self.world;
            run_timers(world, &self.config);
            self.clients.act(world);
            world.run_until(world.now_ms + STEP_MS)?;
            self.checks.after_step(world, &self.clients)?;
        }
        Ok(())
    }
}
