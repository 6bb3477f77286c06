//! The simulated cluster: nodes, network and virtual time. Events are processed one after the other
//! in the order of time.

use super::allowances::{Allowance, Tolerance};
use super::delivery::Deliveries;
use super::keys::KeyId;
use super::network::{Network, Side};
use super::node::Node;
use super::oracle::{EventId, History};
use super::plan::{Action, Fault, Hardware, NodeIndex, Plan, Step};
use super::survival::Survival;
use headcount_replication::{ConnectionId, DrainProgress, Now, PeerFrame};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use xxhash_rust::xxh3::Xxh3Default;

/// Number of machines in the runs of a profile.
pub const NODES_MAX: usize = 5;
/// Interval at which a node reclaims expired keys. It is longer than in the server because each
/// pass looks at all shards.
const EXPIRE_EVERY_MS: u64 = 700;
const EXPIRE_BUDGET: usize = 1_000;

/// Something that happens at a moment of virtual time.
#[derive(Clone, Debug)]
pub enum Event {
    Step(usize),
    /// The timers of a node's engine are due.
    Wake(NodeIndex),
    /// A connection attempt reaches the acceptor. `Answer` is the moment at which the reply reaches
    /// the dialler.
    Knock(ConnectionId),
    Answer(ConnectionId),
    Arrive(ConnectionId),
    /// A node that was busy goes on with the frames that have arrived.
    Read(ConnectionId),
    /// One side of a connection learns that the other side has closed it.
    HangUp(ConnectionId, Side),
    /// A process finishes a write to its disk.
    Written(usize),
    /// The timer of a process's log is due.
    Sync(usize),
    /// A primary asks its followers to confirm its writes.
    Probe(NodeIndex),
    /// A process that shuts down sees whether it can end.
    ShutDown(usize),
    /// All nodes sleep through the rest of [`Hardware::second_ms`].
    Sleep,
    /// A process continues its snapshot.
    Save(usize),
    /// The process of a node that has left the cluster ends.
    Left(NodeIndex),
    /// The process of a node that left the cluster to be restarted ends.
    Stopped(NodeIndex),
    Start(NodeIndex),
}

/// One boot of a node's process, and what became of it.
pub struct Boot {
    pub node: NodeIndex,
    /// Number of the data set that the process has. A node that restarts without its data begins
    /// another one.
    pub memory: usize,
    pub progress: Arc<DrainProgress>,
    /// For each process that has connected to this one, the length of the history at that time.
    pub met: BTreeMap<usize, EventId>,
    /// Once the process has ended: the last of its drains that its node still has.
    pub kept_drain: Option<u64>,
    /// Once the process has ended: the last drain that its disk may have, and the length of the
    /// history when it last sent data. Its events after both are lost.
    pub lost_after: Option<(u64, EventId)>,
    /// Whether the process has written to one key of the pair alone.
    pub has_touched_pair: bool,
    /// For how long the current write to the disk has been repeated.
    pub retried_ms: u64,
    /// The longest such time of any write.
    pub retried_max_ms: u64,
}

/// What became of a node's data set, which begins with an empty start.
#[derive(Clone, Debug, Default)]
pub struct MemoryFate {
    pub is_lost: bool,
    /// The length of the history when data last left the node, in a frame that has arrived or in a
    /// copy of its disk. Nobody else can have the node's later events.
    pub shared_until: EventId,
}

pub struct World {
    pub plan: Rc<Plan>,
    pub now_ms: u64,
    queue: BTreeMap<(u64, u64), Event>,
    events: u64,
    pub nodes: Vec<Node>,
    pub network: Network,
    /// Whether the nodes open tunnels, as servers do. Without tunnels a cut link stays broken,
    /// which is harder for replication. Unless a test sets this, only nodes in regions open them.
    pub has_tunnels: bool,
    pub history: History,
    pub boots: Vec<Boot>,
    pub memories: Vec<MemoryFate>,
    pub survival: Survival,
    pub deliveries: Deliveries,
    pub tolerance: Tolerance,
    /// Hash of all network traffic and its timing. Two runs of one plan have the same hash.
    pub trail: Xxh3Default,
    pub log: Option<Vec<String>>,
    /// The last state of each key at each node that was written to the log.
    pub known: BTreeMap<(NodeIndex, KeyId), String>,
    /// The latest time that any node's wall clock has shown.
    latest_ms: u64,
    /// A violated guarantee that was found where no error can be returned.
    pub broken: Option<String>,
    /// Whether a documented exception lets the keys of the pair differ until all nodes agree on
    /// them.
    pub is_pair_split: bool,
    /// The size of the tokens of ONCE in a run that makes thousands, by which frames may be longer.
    pub token_bytes: usize,
    pub statistics: Statistics,
    /// Chooses frames that are lost on arrival, although their connection stays open.
    pub drops: fn(&PeerFrame) -> bool,
    /// The frames that have arrived, each with its sender and its receiver, while they are traced.
    pub trace: Option<Vec<(NodeIndex, NodeIndex, PeerFrame)>>,
}

/// What all nodes of a run have done so far.
#[derive(Clone, Copy, Default)]
pub struct Statistics {
    /// The payload of the records that processes have logged which have ended since.
    pub ended_log_bytes: u64,
    pub handshakes: u64,
    pub tunnels_asked: u64,
    pub longest_merge_ms: u64,
}

impl World {
    pub fn new(plan: &Plan, is_logging: bool) -> World {
        let nodes =
            (0..plan.setting.groups.len()).map(|index| Node::new(index, &plan.setting)).collect();
        let mut world = World {
            plan: Rc::new(plan.clone()),
            now_ms: 0,
            queue: BTreeMap::new(),
            events: 0,
            nodes,
            network: Network::new(plan.seed, &plan.setting),
            has_tunnels: !plan.setting.regions.is_empty(),
            history: History::default(),
            boots: Vec::new(),
            memories: Vec::new(),
            survival: Survival::default(),
            deliveries: Deliveries::default(),
            tolerance: Tolerance::default(),
            trail: Xxh3Default::new(),
            log: is_logging.then(Vec::new),
            known: BTreeMap::new(),
            latest_ms: 0,
            broken: None,
            is_pair_split: false,
            token_bytes: 0,
            statistics: Statistics::default(),
            drops: |_| false,
            trace: None,
        };
        if world.hardware().is_some_and(|it| it.second_ms > 1_000) {
            world.at(1_000, Event::Sleep);
        }
        for (node, &start_ms) in plan.setting.start_ms[..plan.setting.nodes].iter().enumerate() {
            match start_ms {
                0 => world.start(node),
                at_ms => world.at(at_ms, Event::Start(node)),
            }
        }
        for (index, step) in plan.steps.iter().enumerate() {
            world.at(step.at_ms, Event::Step(index));
        }
        world
    }

    pub fn hardware(&self) -> Option<Hardware> {
        self.plan.setting.hardware
    }

    /// Whether the oracle watches the nodes. On [`Hardware`], clients judge by their replies alone.
    pub fn is_watched(&self) -> bool {
        self.hardware().is_none()
    }

    pub fn at(&mut self, at_ms: u64, event: Event) {
        self.events += 1;
        self.queue.insert((at_ms.max(self.now_ms), self.events), event);
    }

    pub fn note(&mut self, text: impl FnOnce() -> String) {
        if let Some(log) = &mut self.log {
            log.push(format!("{:>7} ms: {}", self.now_ms, text()));
        }
    }

    /// Processes all events up to `until_ms`. An error describes a violated guarantee.
    pub fn run_until(&mut self, until_ms: u64) -> Result<(), String> {
        loop {
            (0..self.nodes.len()).for_each(|index| self.plan_wake(index));
            let Some(entry) = self.queue.first_entry().filter(|it| it.key().0 <= until_ms) else {
                break;
            };
            let ((at_ms, _), event) = entry.remove_entry();
            self.now_ms = at_ms;
            let clocks = self.nodes.iter().map(|node| node.system_ms(at_ms));
            self.latest_ms = clocks.fold(self.latest_ms, u64::max);
            if let Some(node) = self.paused_node_of(&event) {
                self.postpone(node, event);
                continue;
            }
            let happened = self.happen(event);
            self.note_changes();
            let broken = self.broken.take().map_or(Ok(()), Err);
            happened.and(broken).map_err(|error| format!("at {at_ms} ms: {error}"))?;
        }
        self.now_ms = until_ms;
        Ok(())
    }

    /// Processes the events of the next millisecond that has any, but none after `until_ms`.
    pub fn step(&mut self, until_ms: u64) -> Result<(), String> {
        (0..self.nodes.len()).for_each(|index| self.plan_wake(index));
        let next_ms = self.queue.first_key_value().map_or(until_ms, |((at_ms, _), _)| *at_ms);
        self.run_until(next_ms.min(until_ms).max(self.now_ms + 1))
    }

    /// Adds a machine that does not run yet, and returns its index.
    pub fn add_node(&mut self) -> NodeIndex {
        self.nodes.push(Node::new(self.nodes.len(), &self.plan.setting));
        self.nodes.len() - 1
    }

    /// Returns the node that an event concerns, if its process is paused or busy.
    fn paused_node_of(&self, event: &Event) -> Option<NodeIndex> {
        let connection = |connection_id: &ConnectionId| self.network.connections.get(connection_id);
        let node = match event {
            Event::Step(index) => match self.plan.steps[*index].action {
                Action::Command(node, _)
                | Action::Fault(Fault::Persist { node } | Fault::Save { node }) => node,
                Action::Fault(_) => return None,
            },
            Event::Wake(node) | Event::Probe(node) | Event::Left(node) | Event::Stopped(node) => {
                *node
            }
            Event::Start(_) | Event::Sleep => return None,
            Event::Knock(connection_id)
            | Event::Arrive(connection_id)
            | Event::Read(connection_id) => connection(connection_id)?.acceptor,
            Event::Answer(connection_id) => connection(connection_id)?.dialler,
            Event::HangUp(connection_id, side) => connection(connection_id)?.node(*side),
            Event::Written(process)
            | Event::Sync(process)
            | Event::Save(process)
            | Event::ShutDown(process) => self.boots[*process].node,
        };
        (self.is_paused(node) || self.now_ms < self.nodes[node].busy_until_us / 1_000)
            .then_some(node)
    }

    pub fn is_paused(&self, node: NodeIndex) -> bool {
        self.nodes[node].process.is_some() && self.now_ms < self.nodes[node].paused_until_ms
    }

    /// Lets an event happen when its node goes on. Clients do not wait for that.
    fn postpone(&mut self, node: NodeIndex, event: Event) {
        let Node { paused_until_ms, busy_until_us, .. } = self.nodes[node];
        let until_ms = paused_until_ms.max(busy_until_us / 1_000);
        if let (Event::Knock(connection_id), u64::MAX) = (&event, until_ms) {
            return self.wait(*connection_id, event);
        }
        if let (Event::Wake(_), Some(process)) = (&event, &mut self.nodes[node].process) {
            process.wake_ms = until_ms;
        }
        if !matches!(event, Event::Step(_)) {
            self.at(until_ms, event);
        }
    }

    /// Suspends a process until [`World::resume`].
    pub fn freeze(&mut self, node: NodeIndex) {
        self.nodes[node].paused_until_ms = u64::MAX;
    }

    pub fn resume(&mut self, node: NodeIndex) {
        self.nodes[node].paused_until_ms = 0;
        for event in self.queue.split_off(&(u64::MAX, 0)).into_values() {
            self.at(self.now_ms, event);
        }
    }

    /// Lets time pass on all clocks while nothing runs, as if all machines were suspended.
    pub fn sleep(&mut self, for_ms: u64) {
        self.nodes.iter_mut().for_each(|node| node.slept_ms += for_ms);
    }

    fn happen(&mut self, event: Event) -> Result<(), String> {
        match event {
            Event::Step(index) => {
                let plan = self.plan.clone();
                match &plan.steps[index].action {
                    Action::Command(node, command) => return self.command(*node, command),
                    Action::Fault(fault) => return self.fault(*fault),
                }
            }
            Event::Wake(node) => self.wake(node),
            Event::Knock(connection_id) => self.knock(connection_id),
            Event::Answer(connection_id) => self.answer(connection_id),
            Event::Arrive(connection_id) => return self.arrive(connection_id),
            Event::HangUp(connection_id, side) => self.hang_up(connection_id, side),
            Event::Read(connection_id) => return self.read_on(connection_id, &[]),
            Event::Written(process) => self.written(process),
            Event::Sync(process) => self.sync_on_timer(process),
            Event::Probe(node) => self.probe(node),
            Event::ShutDown(process) => return self.go_on_shutting_down(process),
            Event::Sleep => {
                self.sleep(self.hardware().map_or(0, |it| it.second_ms - 1_000));
                self.at(self.now_ms + 1_000, Event::Sleep);
            }
            Event::Save(process) => self.go_on_saving(process),
            Event::Left(node) => return self.left(node),
            Event::Stopped(node) => return self.stopped(node),
            Event::Start(node) => self.start(node),
        }
        Ok(())
    }

    pub fn now(&self, node: NodeIndex) -> Now {
        self.nodes[node].now(self.now_ms)
    }

    /// Runs the timers of a node, unless its wake-up was rescheduled.
    fn wake(&mut self, index: NodeIndex) {
        let (now_ms, now) = (self.now_ms, self.now(index));
        let (is_watched, node) = (self.is_watched(), &mut self.nodes[index]);
        let lags = node.lags();
        let Some(process) = node.process.as_mut().filter(|it| it.wake_ms == now_ms) else { return };
        process.wake_ms = u64::MAX;
        if lags {
            return;
        }
        let charge = process.account.charge();
        // The server's timers reclaim expired keys in the same way.
        let is_due = now_ms >= process.expired_ms + EXPIRE_EVERY_MS;
        if is_due {
            process.expired_ms = now_ms;
            process.keyspace.expirer().expire(now.wall_ms.get(), EXPIRE_BUDGET);
            process.keyspace.tokens().measure(now.wall_ms.get());
        }
        match is_watched {
            true => process.engine.tick(&process.keyspace, now),
            false => process.tick_as_server(node.config.maxmemory_bytes, now),
        }
        drop(charge);
        self.dial_all(index);
        if is_watched {
            if is_due {
                self.look_for_unmet_nodes(index);
                self.look_for_folded_additions(index);
                self.look_for_fence(index);
            }
            self.check_stamps(index);
        }
        self.follow_up(index);
    }

    /// Runs the timers of a node at once if they are due, as after a command of a client.
    pub fn wake_if_due(&mut self, index: NodeIndex) {
        let now_ms = self.now_ms;
        if self.due_ms(index, now_ms).is_some_and(|due_ms| due_ms <= now_ms) {
            self.nodes[index].process.iter_mut().for_each(|process| process.wake_ms = now_ms);
            self.wake(index);
        }
    }

    /// Checks that no stamp is ahead of all clocks, since such a write would win over later ones.
    /// Plans with clock jumps are exempt: after a clock has gone back, this cannot be guaranteed.
    fn check_stamps(&mut self, index: NodeIndex) {
        let Some(process) = &self.nodes[index].process else { return };
        let last_ms = process.keyspace.last_stamp().ms();
        let jumps = |step: &Step| matches!(step.action, Action::Fault(Fault::Jump { .. }));
        match last_ms.saturating_sub(self.latest_ms) {
            0 => {}
            _ if self.plan.steps.iter().any(jumps) => {
                self.tolerance.count_once(Allowance::StampAhead)
            }
            ms => self.broken = Some(format!("node {index} stamps {ms} ms ahead of all clocks")),
        }
    }

    /// Schedules a wake-up of a node if its engine asks for one before the next. In most runs the
    /// node takes up to `tick_ms` to notice a write, so that faults meet undrained writes.
    fn plan_wake(&mut self, index: NodeIndex) {
        let is_prompt = self.plan.seed % 5 == 4 || !self.is_watched();
        let step_ms = if is_prompt { 1 } else { self.plan.setting.tick_ms };
        let noticed_ms = (self.now_ms + 1).next_multiple_of(step_ms);
        let Some(due_ms) = self.due_ms(index, noticed_ms) else { return };
        let wake_ms = due_ms.max(self.now_ms + 1).max(self.nodes[index].busy_until_us / 1_000);
        if let Some(process) = self.nodes[index].process.as_mut().filter(|it| wake_ms < it.wake_ms)
        {
            process.wake_ms = wake_ms;
            self.at(wake_ms, Event::Wake(index));
        }
    }

    /// When the engine of a node wants its next tick, if it notices writes at `noticed_ms`.
    fn due_ms(&self, index: NodeIndex, noticed_ms: u64) -> Option<u64> {
        let (node, process) = (&self.nodes[index], self.awake(index)?);
        let wake_ms = node.virtual_ms(process.engine.next_wake_ms().get());
        let drain_ms = || noticed_ms.max(node.virtual_ms(process.engine.ticks.drain_ms().get()));
        Some(if process.keyspace.has_dirty() { wake_ms.min(drain_ms()) } else { wake_ms })
    }
}
