//! The simulated cluster: nodes, network and virtual time. Events are processed one after the other
//! in the order of time.

use super::allowances::{Allowance, Tolerance};
use super::clients::Client;
use super::delivery::Deliveries;
use super::keys::{KeyId, is_typed, key_of, show};
use super::network::{Network, Side};
use super::node::Node;
use super::oracle::{
    Author, DeadlineWrite, EventId, FirstIncarnation, History, IncarnationId, Origin, WriteId,
};
use super::plan::{Action, Command, Fault, NodeIndex, Plan, Step};
use super::reading::state;
use super::room::LARGE_WINDOW_BYTES;
use super::survival::Survival;
use super::types::visible_value;
use headcount_base::{NodeId, Tag};
use headcount_crdt::Key;
use headcount_replication::{ConnectionId, Copies, DrainProgress, Now};
use std::collections::BTreeMap;
use std::sync::Arc;
use xxhash_rust::xxh3::Xxh3Default;

/// Maximum number of nodes in a run.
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
    /// One side of a connection learns that the other side has closed it.
    HangUp(ConnectionId, Side),
    /// A process finishes a write to its disk.
    Written(usize),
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
    /// Length of the history when the process started. The process has earlier events
    /// only from its disk or from other nodes.
    pub first_event: EventId,
    /// For each process that has connected to this one, the length of the history at that time.
    pub met: BTreeMap<usize, EventId>,
    /// Once the process has ended: the last of its drains that its node still has.
    pub kept_drain: Option<u64>,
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
}

pub struct World<'p> {
    pub plan: &'p Plan,
    pub now_ms: u64,
    queue: BTreeMap<(u64, u64), Event>,
    events: u64,
    pub nodes: Vec<Node>,
    pub network: Network,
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
    known: BTreeMap<(NodeIndex, KeyId), String>,
    /// The latest time that any node's wall clock has shown.
    latest_ms: u64,
    /// A violated guarantee that was found where no error can be returned.
    pub broken: Option<String>,
    /// Whether a documented exception lets the keys of the pair differ until all nodes agree on
    /// them.
    pub is_pair_split: bool,
    /// The size of the tokens of ONCE in a run that makes thousands, by which frames may be longer.
    pub token_bytes: usize,
}

impl<'p> World<'p> {
    pub fn new(plan: &'p Plan, is_logging: bool) -> World<'p> {
        let nodes = (0..NODES_MAX).map(|index| Node::new(index, &plan.setting)).collect();
        let mut world = World {
            plan,
            now_ms: 0,
            queue: BTreeMap::new(),
            events: 0,
            nodes,
            network: Network::new(plan.seed, &plan.setting),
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
        };
        for node in 0..plan.setting.nodes {
            match plan.setting.start_ms[node] {
                0 => world.start(node),
                at_ms => world.at(at_ms, Event::Start(node)),
            }
        }
        for (index, step) in plan.steps.iter().enumerate() {
            world.at(step.at_ms, Event::Step(index));
        }
        world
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

    /// Logs the state of each key at each node whenever it has changed: briefly, or in full if
    /// `HEADCOUNT_SIMULATION_STATES` is set.
    fn note_changes(&mut self) {
        if self.log.is_none() {
            return;
        }
        let shows_states = std::env::var_os("HEADCOUNT_SIMULATION_STATES").is_some();
        for index in 0..NODES_MAX {
            for key_id in self.history.key_ids().collect::<Vec<_>>() {
                let wall_ms = self.now(index).wall_ms;
                let Some(process) = &self.nodes[index].process else { continue };
                let known = match is_typed(key_id) {
                    _ if shows_states => {
                        format!("{:?}", state(&process.keyspace, key_id, wall_ms.get()))
                    }
                    true => visible_value(&process.keyspace, key_of(key_id), wall_ms.get()),
                    false => brief(&state(&process.keyspace, key_id, wall_ms.get())),
                };
                if self.known.get(&(index, key_id)) != Some(&known) {
                    self.note(|| format!("node {index} knows of {}: {known}", show(key_id)));
                    self.known.insert((index, key_id), known);
                }
            }
        }
    }

    /// Processes all events up to `until_ms`. An error describes a violated guarantee.
    pub fn run_until(&mut self, until_ms: u64) -> Result<(), String> {
        loop {
            (0..NODES_MAX).for_each(|index| self.plan_wake(index));
            let Some(entry) = self.queue.first_entry().filter(|it| it.key().0 <= until_ms) else {
                break;
            };
            let ((at_ms, _), event) = entry.remove_entry();
            self.now_ms = at_ms;
            let clocks = (0..NODES_MAX).map(|index| self.now(index).wall_ms);
            self.latest_ms = clocks.max().unwrap_or_default().get().max(self.latest_ms);
            if let Some(node) = self.paused_node_of(&event) {
                self.postpone(node, event);
                continue;
            }
            let happened = self.happen(event).and_then(|()| self.record_amendments());
            self.note_changes();
            let broken = self.broken.take().map_or(Ok(()), Err);
            happened.and(broken).map_err(|error| format!("at {at_ms} ms: {error}"))?;
        }
        self.now_ms = until_ms;
        Ok(())
    }

    /// Returns the node that an event concerns, if its process is paused.
    fn paused_node_of(&self, event: &Event) -> Option<NodeIndex> {
        let connection = |connection_id: &ConnectionId| self.network.connections.get(connection_id);
        let node = match event {
            Event::Step(index) => match self.plan.steps[*index].action {
                Action::Command(node, _)
                | Action::Fault(Fault::Persist { node } | Fault::Save { node }) => node,
                Action::Fault(_) => return None,
            },
            Event::Wake(node) | Event::Left(node) | Event::Stopped(node) => *node,
            Event::Start(_) => return None,
            Event::Knock(connection_id) | Event::Arrive(connection_id) => {
                connection(connection_id)?.acceptor
            }
            Event::Answer(connection_id) => connection(connection_id)?.dialler,
            Event::HangUp(connection_id, side) => connection(connection_id)?.node(*side),
            Event::Written(process) | Event::Save(process) => self.boots[*process].node,
        };
        self.is_paused(node).then_some(node)
    }

    pub fn is_paused(&self, node: NodeIndex) -> bool {
        self.nodes[node].process.is_some() && self.now_ms < self.nodes[node].paused_until_ms
    }

    /// Lets an event happen when its node goes on. Clients do not wait for that.
    fn postpone(&mut self, node: NodeIndex, event: Event) {
        let until_ms = self.nodes[node].paused_until_ms;
        if let (Event::Wake(_), Some(process)) = (&event, &mut self.nodes[node].process) {
            process.wake_ms = until_ms;
        }
        if !matches!(event, Event::Step(_)) {
            self.at(until_ms, event);
        }
    }

    fn happen(&mut self, event: Event) -> Result<(), String> {
        match event {
            Event::Step(index) => {
                let plan = self.plan;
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
            Event::Written(process) => self.written(process),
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
        let Some(process) = &mut self.nodes[index].process else { return };
        if process.wake_ms != now_ms {
            return;
        }
        process.wake_ms = u64::MAX;
        // The server's timers reclaim expired keys in the same way.
        let is_due = now_ms >= process.expired_ms + EXPIRE_EVERY_MS;
        if is_due {
            process.expired_ms = now_ms;
            process.keyspace.expirer().expire(now.wall_ms.get(), EXPIRE_BUDGET);
            process.keyspace.tokens().measure(now.wall_ms.get());
        }
        process.engine.tick(&process.keyspace, now);
        self.dial_all(index);
        if is_due {
            self.look_for_unmet_nodes(index);
        }
        self.check_stamps(index);
        self.follow_up(index);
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
        let node = &self.nodes[index];
        let Some(process) = node.process.as_ref().filter(|_| !self.is_paused(index)) else {
            return;
        };
        let mut wake_ms = node.virtual_ms(process.engine.next_wake_ms().get());
        if process.keyspace.has_dirty() {
            let step_ms = if self.plan.seed % 5 == 4 { 1 } else { self.plan.setting.tick_ms };
            let noticed_ms = (self.now_ms + 1).next_multiple_of(step_ms);
            wake_ms =
                wake_ms.min(noticed_ms.max(node.virtual_ms(process.engine.ticks.drain_ms().get())));
        }
        let wake_ms = wake_ms.max(self.now_ms + 1);
        if let Some(process) = self.nodes[index].process.as_mut().filter(|it| wake_ms < it.wake_ms)
        {
            process.wake_ms = wake_ms;
            self.at(wake_ms, Event::Wake(index));
        }
    }

    fn command(&mut self, client_of: NodeIndex, command: &Command) -> Result<(), String> {
        let Some(index) = self.answers(client_of, command) else { return Ok(()) };
        let now = self.now(index);
        let now_ms = now.wall_ms;
        if let (Some(process), Command::TouchPair { .. }) = (&self.nodes[index].process, command) {
            self.boots[process.number].has_touched_pair = true;
        }
        let boots = &self.boots;
        let members = self.nodes.iter().filter(|node| !node.is_gone && node.memory != 0);
        let members: Vec<u32> = members.map(Node::id).collect();
        let Node { is_gone: is_leaving, jumped_from_ms, .. } = self.nodes[index];
        let Some(process) = self.nodes[index].process.as_mut().filter(|_| !is_leaving) else {
            return Ok(());
        };
        if !process.engine.handles().readiness.is_ready() {
            // The server refuses commands until the node is ready.
            return Ok(());
        }
        let is_alone = process.engine.status(now).peers.is_empty();
        let is_restarted =
            boots[..process.number].iter().any(|boot| boot.memory == boots[process.number].memory);
        self.is_pair_split |= is_restarted && matches!(command, Command::TouchPair { .. });
        let settings = process.engine.settings();
        let replica = settings.node.in_epoch(settings.epoch);
        let drain = process.engine.handles().progress.ticket();
        let origin = Origin { process: process.number, epoch: replica.epoch, drain };
        if let Command::Delivery { dice } = *command {
            return self.deliver(index, origin, dice);
        }
        let first_incarnation = |history: &History, key_id: KeyId| {
            first_incarnation(history, key_id, origin, now_ms.get(), boots, &members)
        };
        let delivers_in_order = self.plan.setting.window_bytes >= LARGE_WINDOW_BYTES
            && !self.survival.has_emptied_a_group;
        let mut client = Client {
            delivers_in_order,
            latest_ms: now_ms.get().max(jumped_from_ms),
            keyspace: &process.keyspace,
            history: &mut self.history,
            tolerance: &self.tolerance,
            author: Author {
                origin,
                replica,
                now_ms: now_ms.get(),
                first: FirstIncarnation::default(),
                is_alone,
            },
            first_incarnation: &first_incarnation,
            last_stamp: &mut process.last_stamp,
        };
        let (first, is_logging) = (client.history.len(), self.log.is_some());
        let done = client.run(command);
        process.write_redo(now);
        self.note_acknowledged(index);
        for id in (first..self.history.len()).filter(|_| is_logging) {
            let text = self.history.show(id);
            self.note(|| format!("node {index} acknowledges {text}"));
        }
        done
    }
}

/// Formats the state of a key on one line: the id, the deadline and the content of each
/// incarnation.
pub fn brief(key: &Key) -> String {
    let tag = |tag: Tag| format!("{}@{}", tag.stamp.0 % 100_000_000_000, tag.replica.node);
    let lives = key.incarnations().iter().map(|life| {
        let (end, counter) = (life.deadline(), life.counter());
        let base = counter.base().get().map(|(_, text)| text.escape_ascii().to_string());
        let slots = counter.cells().map(|(replica, slot)| {
            let epoch = replica.epoch % 1_000;
            format!(" {}/{epoch}:{}~{}", replica.node, slot.value(), slot.is_reset())
        });
        let floats = counter.floats().map(|(replica, slot)| {
            format!(" {}/{}:{}f", replica.node, replica.epoch % 1_000, slot.value())
        });
        let members = life.set().map(|set| {
            set.additions()
                .map(|(name, at, _)| format!(" {}={}", name.escape_ascii(), tag(at)))
                .collect::<String>()
        });
        format!(
            "[{} ends {} {:?}: base {} {base:?}{}{}{}]",
            tag(life.id()),
            tag(end.tag()),
            end.at_ms(),
            tag(counter.base().tag()),
            slots.collect::<String>(),
            floats.collect::<String>(),
            members.unwrap_or_default()
        )
    });
    lives.collect()
}

/// Finds the first incarnation of a key for a write by a node that knows of none. If that
/// incarnation has expired and all members have confirmed its deadline, it is gone for good and
/// another one begins. Without that confirmation, or if the process started or met the deadline's
/// writer later, the write may belong to either.
fn first_incarnation(
    history: &History,
    key_id: KeyId,
    author: Origin,
    now_ms: u64,
    boots: &[Boot],
    members: &[u32],
) -> FirstIncarnation {
    let reopened = history.latest_reopened(key_id, WriteId::NEVER);
    let incarnation = IncarnationId { write_id: WriteId::NEVER, reopened };
    let deadlines = history.of(key_id).flat_map(|(id, event)| {
        let deadlines = event.set_deadlines.iter().filter(|(other, _)| *other == incarnation);
        deadlines.map(|(_, deadline)| (*deadline, id, event.origin)).collect::<Vec<_>>()
    });
    let deadlines = deadlines.collect::<Vec<_>>().into_iter();
    let open = FirstIncarnation { reopened, is_loose: false };
    let has_passed = |deadline: &DeadlineWrite| deadline.at_ms.is_some_and(|at_ms| at_ms <= now_ms);
    let has_any_passed = deadlines.clone().any(|(deadline, ..)| has_passed(&deadline));
    let latest = deadlines.max_by_key(|(deadline, ..)| deadline.write_id);
    let Some((deadline, id, origin)) = latest else { return open };
    let cleared = (incarnation, deadline.write_id);
    let is_cleared =
        history.of(key_id).any(|(_, event)| event.cleared_deadlines.contains(&cleared));
    // The count alone is not enough, because it includes nodes that have left since.
    let progress = &boots[origin.process].progress;
    let is_confirmed = progress.confirmed_by(origin.drain, Copies::Nodes) + 1 >= members.len()
        && !members.iter().any(|member| progress.lacks(NodeId::new(*member), origin.drain));
    if is_cleared || !has_passed(&deadline) {
        // Members that lack the latest deadline may have dropped the incarnation by an earlier one.
        return FirstIncarnation { is_loose: has_any_passed && !is_confirmed, ..open };
    }
    let Boot { first_event, met, .. } = &boots[author.process];
    let has_met = origin.process == author.process
        || met.get(&origin.process).is_some_and(|since| *since <= id);
    match is_confirmed && *first_event <= id && has_met {
        true => FirstIncarnation { reopened: reopened + 1, is_loose: false },
        false => FirstIncarnation { reopened, is_loose: true },
    }
}
