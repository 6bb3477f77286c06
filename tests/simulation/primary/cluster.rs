//! The machines of the simulated world, with what their servers keep for forwarded requests.

use super::commands::PREFIX;
use crate::simulator::plan::{Fault, Hardware, Plan, Setting};
use crate::simulator::runner::fix_hash_seed;
use crate::simulator::world::World;
use headcount_base::{NodeId, key_slot};
use headcount_replication::forwarding::VerdictQueue;
use headcount_replication::{PrimaryRole, ReplicationEngine, Roster, SlotPhase};
use headcount_testkit::random::Random;
use std::ops::{Deref, DerefMut};

/// The time that a sync of the disk takes.
const SYNC_MS: u64 = 3;
/// The interval at which a busy process sends keepalives.
const KEEPALIVE_MS: u64 = 250;

/// What the network does with the packets between two machines.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Way {
    #[default]
    Open,
    /// Packets are dropped. TCP delivers them later, unless their connection is closed by then.
    Silent,
    /// Connections are reset, so each machine takes the other's process for dead.
    Reset,
}

/// A forwarding link from one machine to another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Link {
    from: usize,
    to: usize,
    /// The machine that carries the link's tunnel, and its boot.
    relay: Option<(usize, u32)>,
}

impl Link {
    /// The same link as its replies pass it.
    pub fn reversed(self) -> Link {
        Link { from: self.to, to: self.from, ..self }
    }
}

/// What a server keeps beside its engine.
#[derive(Default)]
pub struct Server {
    pub boots: u32,
    /// Whether the process is frozen except for its keepalives.
    pub is_busy: bool,
    pub pops: VerdictQueue,
}

pub struct Cluster {
    world: World,
    pub servers: Vec<Server>,
    /// The number of commands that were executed.
    pub executions: u64,
    pub random: Random,
    /// Each message draws a delay up to this one.
    pub delay_max_ms: u64,
}

impl Deref for Cluster {
    type Target = World;

    fn deref(&self) -> &World {
        &self.world
    }
}

impl DerefMut for Cluster {
    fn deref_mut(&mut self) -> &mut World {
        &mut self.world
    }
}

impl Cluster {
    pub fn new(seed: u64, directives: &str, delay_max_ms: u64) -> Cluster {
        fix_hash_seed();
        let hardware = Hardware { write_ms: SYNC_MS, counts_memory: false, ..Hardware::default() };
        let setting =
            Setting { delay_ms: (1, delay_max_ms), ..Setting::shipped(0, directives, hardware) };
        let mut world = World::new(&Plan::fixed(setting, seed, &[]), false);
        world.has_tunnels = true;
        let random = Random::new(seed, 1);
        Cluster { world, servers: Vec::new(), executions: 0, random, delay_max_ms }
    }

    /// Adds a machine that knows the first three. Its node id is its index plus one.
    pub fn add(&mut self, group: &'static str) -> usize {
        let at = self.world.add_node();
        self.nodes[at].group = group;
        self.servers.push(Server::default());
        for node in &mut self.world.nodes {
            node.seeds = (0..=at.min(2)).filter(|seed| *seed != node.index).collect();
        }
        at
    }

    pub fn start(&mut self, at: usize) {
        self.servers[at] = Server { boots: self.servers[at].boots + 1, ..Server::default() };
        self.world.start(at);
    }

    pub fn kill(&mut self, at: usize) {
        self.servers[at].is_busy = false;
        self.world.end(at, true).expect("a process ends");
    }

    /// Whether a machine still runs this boot.
    pub fn runs(&self, (at, boot): (usize, u32)) -> bool {
        self.nodes[at].process.is_some() && self.servers[at].boots == boot
    }

    pub fn is_awake(&self, at: usize) -> bool {
        self.awake(at).is_some()
    }

    pub fn engine(&self, at: usize) -> Option<&ReplicationEngine> {
        self.nodes[at].process.as_ref().map(|process| &process.engine)
    }

    pub fn role(&self, at: usize) -> Option<&PrimaryRole> {
        self.engine(at).map(|engine| &**engine.leadership.primary_role())
    }

    /// The group to which a running machine sends requests for the primary's keys.
    pub fn group_of_keys(&self, at: usize) -> String {
        let engine = &self.process(at).engine;
        engine.membership.slot_map().assignment(key_slot(PREFIX.as_bytes())).owner().to_owned()
    }

    /// Whether a machine knows that the primary's keys are changing hands.
    pub fn is_handing_over(&self, at: usize) -> bool {
        let engine = &self.process(at).engine;
        engine.membership.slot_map().assignment(key_slot(PREFIX.as_bytes())).phase()
            == SlotPhase::HandingOver
    }

    pub fn roster(&self, at: usize) -> Option<&Roster> {
        self.engine(at).map(|engine| engine.leadership.roster())
    }

    /// The machine that another takes for the primary of its group.
    pub fn primary_at(&self, at: usize) -> Option<usize> {
        self.roster(at)?.primary_of(self.group_of(at)).map(|id| id.get() as usize - 1)
    }

    /// Whether a machine runs a primary that executes commands now.
    pub fn serves_as_primary(&self, at: usize) -> bool {
        self.role(at).is_some_and(|role| role.serves(self.now(at).mono_ms))
    }

    pub fn way(&self, one: usize, other: usize) -> Way {
        match (self.network.is_cut(one, other), self.network.is_rejected(one, other)) {
            (true, _) => Way::Silent,
            (_, true) => Way::Reset,
            _ => Way::Open,
        }
    }

    /// The link that a machine opens now. It takes the relay of that machine's connection.
    pub fn link(&self, from: usize, to: usize) -> Link {
        let member = self.roster(from).and_then(|it| it.member(NodeId::new(to as u32 + 1)));
        let relay = member.and_then(|it| it.tunnel.as_ref()).map(|it| it.relay.get() as usize - 1);
        Link { from, to, relay: relay.map(|at| (at, self.servers[at].boots)) }
    }

    pub fn way_of(&self, Link { from, to, relay }: Link) -> Way {
        let Some((at, boot)) = relay else { return self.way(from, to) };
        match self.way(from, at) {
            Way::Open if !self.runs((at, boot)) => Way::Reset,
            Way::Open if !self.is_awake(at) => Way::Silent,
            Way::Open => self.way(at, to),
            way => way,
        }
    }

    pub fn set_way(&mut self, a: usize, b: usize, way: Way) {
        self.network.mend(a, b);
        match way {
            Way::Silent if a != b => {
                self.network.cut(a, b);
                self.network.cut(b, a);
            }
            Way::Reset if a != b => self.fault(Fault::Reject { a, b }).expect("a link breaks"),
            _ => {}
        }
    }

    /// Draws the time that a request or reply takes on a link.
    pub fn delay_ms(&mut self, Link { from, to, relay }: Link) -> u64 {
        let mut leg_ms = |from: usize, to: usize| {
            self.random.between(1, self.delay_max_ms)
                + self.network.ways_ms.get(&(from, to)).unwrap_or(&0)
        };
        match relay {
            Some((at, _)) => leg_ms(from, at) + leg_ms(at, to),
            None => leg_ms(from, to),
        }
    }

    /// Advances to the next event, but not beyond `until_ms`.
    pub fn step(&mut self, until_ms: u64) {
        let keepalive_ms = (self.now_ms + 1).next_multiple_of(KEEPALIVE_MS);
        self.world.step(until_ms.min(keepalive_ms)).unwrap_or_else(|error| panic!("{error}"));
        for at in 0..self.servers.len() {
            if self.servers[at].is_busy && self.now_ms == keepalive_ms {
                self.send_keepalives(at);
            }
        }
    }

    fn send_keepalives(&mut self, from: usize) {
        if self.process(from).engine.handles().stalls.take_keepalive(self.now(from).mono_ms) {
            let id = NodeId::new(self.nodes[from].id);
            for to in 0..self.nodes.len() {
                if self.way(from, to) == Way::Open {
                    self.operate(to, |engine, _, now| engine.peers.receive_keepalive(id, now));
                }
            }
        }
    }
}
