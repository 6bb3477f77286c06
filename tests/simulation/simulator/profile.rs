//! Profiles, from which plans are generated: how many nodes there are, which commands run and what
//! fails.

use super::faults::STOP_MS;
use super::generate::{Commands, Mix};
use super::groups::UNITS;
use super::plan::{Action, Command, Fault, NodeIndex, Plan, Setting, Step};
use super::room::LARGE_WINDOW_BYTES;
use crate::random::Random;

/// The ranges and weights from which a plan is drawn.
#[derive(Clone, Copy, Debug)]
pub struct Profile {
    pub nodes: (u64, u64),
    pub commands: (u64, u64),
    pub mix: Mix,
    /// Number of keys in use in each database.
    pub names: usize,
    pub ttl_max_ms: u64,
    /// Time during which clients send commands.
    pub span_ms: (u64, u64),
    /// Range of the number of faults. `trouble` has the weight of each kind.
    pub troubles: (u64, u64),
    pub trouble: Troubles,
    /// Number of runs in a thousand whose nodes have disks.
    pub durable_permille: u32,
    /// Maximum offset of a wall clock in either direction.
    pub skew_max_ms: u64,
    /// Window sizes, one of which is drawn.
    pub window_bytes: [usize; 4],
    /// Number of groups that divide the keys.
    pub groups: usize,
    /// Whether the nodes are in up to three regions, and links stay cut for long enough to tunnel.
    pub has_regions: bool,
}

/// The relative weight of each kind of fault.
#[derive(Clone, Copy, Debug, Default)]
pub struct Troubles {
    pub cut: u32,
    pub split: u32,
    pub reset: u32,
    pub slow: u32,
    pub loss: u32,
    pub mangle: u32,
    pub crash: u32,
    pub halt: u32,
    /// A disk is replaced by an earlier copy of itself.
    pub back: u32,
    pub join: u32,
    pub leave: u32,
    pub abandon: u32,
    pub forget: u32,
    /// A node is partitioned for so long that the others remove it.
    pub away: u32,
    pub jump: u32,
    /// A clock jumps by up to ten seconds, more than the checks of deadlines tolerate.
    pub leap: u32,
    /// A clock is an hour ahead for a while, which is further than stamps may be.
    pub hour: u32,
    /// A node is shut down and restarted right after a key was written on one node and deleted on
    /// another.
    pub roll: u32,
    /// A process is paused.
    pub pause: u32,
    /// Keys are moved to another group.
    pub assign: u32,
    /// Nodes are down or cut off for long enough that garbage is collected without them.
    pub absent: u32,
}

impl Troubles {
    /// The weights in the order in which [`Drawn::trouble`] numbers the faults.
    fn weights(&self) -> [u32; 21] {
        [
            self.cut,
            self.split,
            self.reset,
            self.slow,
            self.loss,
            self.mangle,
            self.crash,
            self.halt,
            self.join,
            self.leave,
            self.abandon,
            self.forget,
            self.away,
            self.jump,
            self.leap,
            self.back,
            self.hour,
            self.roll,
            self.pause,
            self.assign,
            self.absent,
        ]
    }

    /// Faults of the network.
    pub const NETWORK: Troubles = Troubles {
        cut: 6,
        split: 6,
        reset: 4,
        slow: 3,
        loss: 2,
        mangle: 2,
        crash: 0,
        halt: 0,
        back: 0,
        join: 0,
        leave: 0,
        abandon: 0,
        forget: 0,
        away: 0,
        jump: 0,
        leap: 0,
        hour: 0,
        roll: 0,
        pause: 0,
        assign: 0,
        absent: 0,
    };

    /// Faults of the network and of machines, and actions of operators.
    pub const ALL: Troubles = Troubles {
        crash: 4,
        halt: 4,
        join: 3,
        leave: 1,
        abandon: 1,
        forget: 1,
        away: 2,
        jump: 3,
        ..Troubles::NETWORK
    };
}

impl Profile {
    /// All kinds of commands, with the usual faults.
    pub const ALL: Profile = Profile {
        nodes: (3, 4),
        commands: (20, 80),
        mix: Mix::ALL,
        names: 4,
        ttl_max_ms: 1_500,
        span_ms: (1_000, 5_000),
        troubles: (0, 5),
        trouble: Troubles::ALL,
        durable_permille: 400,
        skew_max_ms: 300,
        window_bytes: [0, 500, LARGE_WINDOW_BYTES, LARGE_WINDOW_BYTES],
        groups: 1,
        has_regions: false,
    };

    pub fn plan(&self, seed: u64) -> Plan {
        let mut random = Random::new(seed, 1);
        let setting = self.setting(seed, &mut random);
        let span_ms = random.between(self.span_ms.0, self.span_ms.1);
        let mut steps = Vec::new();
        let commands = Commands::new(&mut random, self.mix, self.names, self.ttl_max_ms);
        for _ in 0..random.between(self.commands.0, self.commands.1) {
            let at_ms = 200 + random.below(span_ms);
            let node = random.index(setting.nodes + 1);
            steps.push(Step { at_ms, action: Action::Command(node, commands.draw(&mut random)) });
        }
        let mut drawn = Drawn {
            random,
            setting,
            span_ms,
            steps,
            groups: self.groups,
            joined: 0,
            crashes: 0,
            has_removed: false,
        };
        for _ in 0..drawn.random.between(self.troubles.0, self.troubles.1) {
            drawn.trouble(&self.trouble);
        }
        if drawn.setting.durable {
            drawn.persist_often();
        }
        let Drawn { setting, mut steps, .. } = drawn;
        steps.sort_by_key(|step| step.at_ms);
        Plan { seed, setting, steps }
    }

    fn setting(&self, seed: u64, random: &mut Random) -> Setting {
        let skew = |random: &mut Random| {
            random.between(0, 2 * self.skew_max_ms) as i64 - self.skew_max_ms as i64
        };
        let slow = random.chance(200);
        let mut starts = Random::new(seed, 3);
        let mut start_ms = || if seed.is_multiple_of(2) { 0 } else { starts.below(1_000) };
        let mut places = Random::new(seed, 4);
        let labelled = if self.has_regions { super::world::NODES_MAX } else { 0 };
        Setting {
            regions: (0..labelled).map(|_| places.below(3)).collect(),
            far_ms: places.between(5, 120),
            nodes: random.between(self.nodes.0, self.nodes.1) as usize,
            groups: (0..super::world::NODES_MAX).map(|node| node % self.groups).collect(),
            skew_ms: (0..super::world::NODES_MAX).map(|_| skew(random)).collect(),
            start_ms: (0..super::world::NODES_MAX).map(|_| start_ms()).collect(),
            delay_ms: if slow { (5, 150) } else { (1, 20) },
            buffer_bytes: random.pick(&[300, 4_000, 100_000]),
            durable: random.chance(self.durable_permille),
            snapshots_only: seed % 4 == 3,
            has_redo: false,
            syncs_before_sending: seed % 4 != 3 && seed % 3 == 1,
            tick_ms: random.pick(&[20, 50, 100]),
            // With 500 ms a snapshot takes longer than it takes to collect tombstones.
            snapshot_step_ms: [40, 500][seed as usize % 2],
            window_bytes: random.pick(&self.window_bytes),
            garbage_budget_bytes: if self.trouble.absent > 0 { 0 } else { u64::MAX },
            has_tiny_pages: seed % 5 < 3,
            unsent_kept_ms: 0,
            sync_interval_ms: random.pick(&[500, 2_000, 5_000]),
            forget_after_ms: 600_000,
            max_stamp_ahead_ms: 60_000,
            node_timeout_ms: random.pick(&[1_000, 3_000]),
            settle_ms: self.ttl_max_ms + 2 * self.skew_max_ms + 1_000,
            directives: if seed % 8 == 5 { "cluster-fold-writers no" } else { "" }.to_owned(),
            hardware: None,
        }
    }
}

/// A plan that is being generated.
struct Drawn {
    random: Random,
    setting: Setting,
    span_ms: u64,
    steps: Vec<Step>,
    /// Number of groups.
    groups: usize,
    joined: usize,
    crashes: u32,
    /// Whether an operator has made a node remove another one.
    has_removed: bool,
}

/// Maximum number of times that nodes of one run lose their data. After more losses there would be
/// nothing left to check.
const CRASHES_MAX: u32 = 2;
/// Time after which a silent node is removed, in plans where that happens.
const FORGET_AFTER_MS: u64 = 4_000;
const HOUR_MS: i64 = 3_600_000;

impl Drawn {
    fn trouble(&mut self, troubles: &Troubles) {
        let (node, other) = self.two_nodes();
        let from_ms = 100 + self.random.below(self.span_ms);
        let to_ms = from_ms + self.random.between(50, 2_000);
        match self.random.weighted(&troubles.weights()) {
            0 => self.cut(node, other, from_ms, to_ms),
            1 => self.split(from_ms, to_ms),
            2 => self.fault(from_ms, Fault::Reset { a: node, b: other }),
            3 => self.slow(node, other, from_ms, to_ms),
            4 => {
                let permille = self.random.between(20, 300) as u32;
                self.fault(from_ms, Fault::Loss { permille });
                self.fault(to_ms, Fault::Loss { permille: 0 });
            }
            5 => {
                let permille = self.random.between(5, 100) as u32;
                self.fault(from_ms, Fault::Reorder { permille });
                self.fault(to_ms, Fault::Reorder { permille: 0 });
            }
            6 => self.crash(node, from_ms, to_ms),
            7 => {
                self.fault(from_ms, Fault::Kill { node });
                self.fault(to_ms, Fault::Start { node });
            }
            8 => self.join(from_ms),
            9 => self.lose(from_ms, Fault::Leave { node }),
            10 => self.lose(from_ms, Fault::Abandon { node }),
            11 => self.forget(other, node, from_ms),
            12 => self.away(node, from_ms),
            13 => self.jump(node, from_ms, 200),
            14 => self.jump(node, from_ms, 10_000),
            15 => self.go_back(node, from_ms, to_ms),
            16 => {
                self.fault(from_ms, Fault::Jump { node, by_ms: HOUR_MS });
                self.fault(to_ms, Fault::Jump { node, by_ms: -HOUR_MS });
            }
            17 => self.roll(node, other, from_ms),
            18 => {
                let for_ms = self.random.between(100, 5_000);
                self.fault(from_ms, Fault::Pause { node, for_ms });
            }
            20 => self.absent(node, other, from_ms / 2),
            _ => {
                let units = self.random.between(1, (1 << UNITS) - 1) as u32;
                let to = self.random.index(self.groups);
                self.fault(from_ms, Fault::Assign { on: node, units, to });
            }
        }
    }

    fn fault(&mut self, at_ms: u64, fault: Fault) {
        self.steps.push(Step { at_ms, action: Action::Fault(fault) });
    }

    fn two_nodes(&mut self) -> (NodeIndex, NodeIndex) {
        let nodes = self.setting.nodes;
        let node = self.random.index(nodes);
        (node, (node + 1 + self.random.index(nodes - 1)) % nodes)
    }

    fn cut(&mut self, from: NodeIndex, to: NodeIndex, from_ms: u64, to_ms: u64) {
        self.fault(from_ms, Fault::Cut { from, to });
        if self.random.chance(500) {
            self.fault(from_ms, Fault::Cut { from: to, to: from });
        }
        let more_ms =
            if self.setting.regions.is_empty() { 0 } else { 2 * (to_ms - from_ms) + 1_000 };
        self.fault(to_ms + more_ms, Fault::Heal);
    }

    fn split(&mut self, from_ms: u64, to_ms: u64) {
        let side = self.random.between(1, (1 << self.setting.nodes) - 2) as u8;
        self.fault(from_ms, Fault::Split { side });
        self.fault(to_ms, Fault::Heal);
    }

    fn slow(&mut self, from: NodeIndex, to: NodeIndex, from_ms: u64, to_ms: u64) {
        let bytes_per_ms = Some(self.random.between(1, 20));
        self.fault(from_ms, Fault::Slow { from, to, bytes_per_ms });
        self.fault(to_ms, Fault::Slow { from, to, bytes_per_ms: None });
    }

    fn crash(&mut self, node: NodeIndex, from_ms: u64, to_ms: u64) {
        if self.crashes < CRASHES_MAX {
            self.crashes += 1;
            self.fault(from_ms, Fault::Wipe { node });
            self.fault(to_ms, Fault::Start { node });
        }
    }

    /// Replaces the disk of a node by an earlier copy. The node may have been restarted between the
    /// two moments.
    fn go_back(&mut self, node: NodeIndex, from_ms: u64, to_ms: u64) {
        if self.crashes < CRASHES_MAX {
            self.crashes += 1;
            let copied_ms = self.random.between(100, from_ms);
            self.fault(copied_ms, Fault::CopyDisk { node });
            self.fault(from_ms, Fault::RestoreDisk { node });
            self.fault(to_ms, Fault::Start { node });
        }
    }

    /// Has a client increment a key on one node, another client delete it on a second node, and a
    /// third node restart shortly afterwards.
    fn roll(&mut self, node: NodeIndex, other: NodeIndex, from_ms: u64) {
        if !self.setting.durable && self.crashes == CRASHES_MAX {
            return;
        }
        self.crashes += u32::from(!self.setting.durable);
        let third = (0..self.setting.nodes).find(|third| ![node, other].contains(third));
        let key_id = self.random.index(2);
        let deleted_ms = from_ms + self.random.between(50, 400);
        let stopped_ms = deleted_ms + self.random.below(500);
        let started_ms = stopped_ms + STOP_MS + 1 + self.random.below(1_000);
        let count = Command::Count { key_id, down: false };
        let on = third.unwrap_or(node);
        self.steps.push(Step { at_ms: from_ms, action: Action::Command(node, count) });
        self.steps.push(Step {
            at_ms: deleted_ms,
            action: Action::Command(on, Command::Delete { key_id }),
        });
        self.fault(stopped_ms, Fault::Stop { node: other });
        self.fault(started_ms, Fault::Start { node: other });
    }

    /// Takes a node away for good.
    fn lose(&mut self, at_ms: u64, fault: Fault) {
        if self.crashes < CRASHES_MAX {
            self.crashes += 1;
            self.fault(at_ms, fault);
        }
    }

    fn join(&mut self, at_ms: u64) {
        let node = self.setting.nodes + self.joined;
        if node < super::world::NODES_MAX {
            self.joined += 1;
            self.fault(at_ms, Fault::Start { node });
        }
    }

    /// Makes a node remove another one, at most once in a plan and never where nodes are removed
    /// automatically. If two sides remove each other, what only one of them had is lost, and
    /// operators are warned of that.
    fn forget(&mut self, on: NodeIndex, node: NodeIndex, at_ms: u64) {
        if !self.has_removed && self.setting.forget_after_ms != FORGET_AFTER_MS {
            self.has_removed = true;
            self.fault(at_ms, Fault::Forget { on, node });
        }
    }

    fn away(&mut self, node: NodeIndex, from_ms: u64) {
        if self.has_removed {
            return;
        }
        self.setting.forget_after_ms = FORGET_AFTER_MS;
        let away_ms = FORGET_AFTER_MS + self.random.between(1_000, 4_000);
        // Sometimes a new node joins on the partitioned side, so that the others do not hear of it.
        let joiner = self.setting.nodes + self.joined;
        let joins = joiner < super::world::NODES_MAX && self.random.chance(300);
        let side = if joins { 1 << node | 1 << joiner } else { 1 << node };
        self.fault(from_ms, Fault::Split { side });
        if joins {
            let later_ms = self.random.between(100, 1_000);
            self.join(from_ms + later_ms);
        }
        self.fault(from_ms + away_ms, Fault::Heal);
    }

    fn absent(&mut self, node: NodeIndex, other: NodeIndex, from_ms: u64) {
        let to_ms = from_ms + self.random.between(5_000, 16_000);
        let side = 1 << node | u8::from(self.random.chance(300)) << other;
        let (begin, end) = match self.setting.durable && self.random.chance(400) {
            true => (Fault::Kill { node }, Fault::Start { node }),
            false => (Fault::Split { side }, Fault::Heal),
        };
        // The last writes before the absence may reach only some of the others.
        if self.random.chance(500) {
            self.cut(node, other, from_ms.saturating_sub(1_000), to_ms);
        }
        self.fault(from_ms, begin);
        // The node may be back for a moment, perhaps on only some of its links.
        if self.random.chance(400) {
            let back_ms = self.random.between(from_ms, to_ms);
            let gone_ms = (back_ms + self.random.between(100, 1_500)).min(to_ms - 1);
            self.fault(back_ms, end);
            if self.random.chance(500) {
                self.cut(node, other, back_ms, to_ms);
            }
            self.fault(gone_ms, begin);
        }
        self.fault(to_ms, end);
    }

    fn jump(&mut self, node: NodeIndex, at_ms: u64, most_ms: u64) {
        let by_ms = self.random.between(0, 2 * most_ms) as i64 - most_ms as i64;
        self.fault(at_ms, Fault::Jump { node, by_ms });
    }

    fn persist_often(&mut self) {
        let mut at_ms = 300;
        while at_ms < self.span_ms + 3_000 {
            let node = self.random.index(super::world::NODES_MAX);
            let is_saved = self.random.chance(200);
            self.fault(
                at_ms,
                if is_saved { Fault::Save { node } } else { Fault::Persist { node } },
            );
            at_ms += self.random.between(50, 500);
        }
    }
}
