//! Three nodes in virtual time. Only their merges may take time, and their disks never fail.

use super::clock::Clock;
use super::commands::execute;
use super::network::{BYTES_PER_MS, Connection};
use super::process::{Process, address_of, default_settings};
use headcount_base::clock::CheckedClock;
use headcount_base::{NodeId, Replica, UnixMs};
use headcount_replication::{Arrival, ConnectionId, InputFault, JournalRecord, Now, Status};
use headcount_store::{KeyRef, Keys, Keyspace, MemoryUse, Mode};
use headcount_testkit::life::{Answer, Cluster, Command, Fault, NODES, Usage};
use headcount_testkit::random::Random;
use std::collections::BTreeMap;
use std::io;
use std::mem::take;

/// The time in which new nodes have met and serve clients.
const FORMED_MS: u64 = 10_000;
/// Interval of syncs, as with `appendfsync everysec`.
const SYNC_MS: u64 = 1_000;
/// The time that a node has to send its last writes when it shuts down.
const SHUTDOWN_MS: u64 = 100;
/// The time from the end of a process to the start of the next, in a restart.
const RESTART_MS: u64 = 500;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum State {
    #[default]
    Running,
    Paused,
    StopsAt(u64),
    StartsAt(u64),
}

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
    /// The node whose disk takes nothing.
    pub stalled_disk: Option<usize>,
}

#[derive(Default)]
struct Machine {
    checked: CheckedClock,
    id: u32,
    process: Option<Process>,
    state: State,
    log: Vec<JournalRecord>,
    next_sync_ms: u64,
    /// When the latest merge ends, in microseconds.
    busy_until_us: u64,
    /// The connections that have closed since the process last ran.
    closed: Vec<ConnectionId>,
}

impl Machine {
    fn serving(&mut self) -> Option<&mut Process> {
        let process = self.process.as_mut().filter(|_| self.state == State::Running);
        process.filter(|it| it.engine().handles().readiness.is_ready())
    }

    fn awake(&mut self) -> Option<&mut Process> {
        self.process.as_mut().filter(|_| self.state != State::Paused)
    }
}

pub struct SimulatedCluster {
    clock: Clock,
    pub conditions: Conditions,
    now_ms: u64,
    machines: [Machine; NODES],
    connections: BTreeMap<ConnectionId, Connection>,
    last_connection_id: ConnectionId,
    cut_off: Option<usize>,
    /// Draws ids and epochs, which thus take as many bytes as real ones.
    random: Random,
    totals: Usage,
    pub longest_merge_ms: u64,
}

impl SimulatedCluster {
    pub fn start(clock: Clock, conditions: Conditions) -> SimulatedCluster {
        let mut random = Random::new(conditions.seed + 1, 1);
        let machine = |_| Machine { id: random.next() as u32, ..Machine::default() };
        let mut cluster = SimulatedCluster {
            clock,
            conditions,
            now_ms: 0,
            machines: std::array::from_fn(machine),
            connections: BTreeMap::new(),
            last_connection_id: 0,
            cut_off: None,
            random,
            totals: Usage::default(),
            longest_merge_ms: 0,
        };
        (0..NODES).for_each(|node| cluster.start_process(node));
        cluster.wait_until(FORMED_MS).expect("the nodes meet");
        cluster
    }

    fn now(&self, node: usize) -> Now {
        let Now { wall_ms, mono_ms, .. } = self.clock.now(self.now_ms);
        let system_ms = wall_ms.get().saturating_add_signed(self.conditions.offsets_ms[node]);
        let wall_ms = UnixMs::new(self.machines[node].checked.check(system_ms, mono_ms.get()));
        Now { wall_ms, system_ms: UnixMs::new(system_ms), mono_ms }
    }

    /// Runs a command on a key. Returns `None` if the node does not serve clients.
    pub fn with_key<R: Clone>(
        &mut self,
        node: usize,
        name: &str,
        command: impl FnOnce(&mut Keys<'_>, KeyRef<'_>) -> R,
    ) -> Option<R> {
        let (now, key) = (self.now(node), KeyRef::new(0, name.as_bytes()));
        Some(self.machines[node].serving()?.run(|_, keyspace| {
            keyspace.extend_stamp_limit(now.wall_ms.get(), || now.mono_ms.get());
            command(&mut keyspace.open(key, Mode::Exclusive, now.wall_ms.get()), key)
        }))
    }

    /// Runs a function on the store of a node that serves clients, with that node's time.
    pub fn with_keyspace<R: Clone>(
        &mut self,
        node: usize,
        run: impl FnOnce(&Keyspace, u64) -> R,
    ) -> R {
        let now = self.now(node);
        self.machines[node].serving().expect("a node that serves").run(|_, keyspace| {
            keyspace.extend_stamp_limit(now.wall_ms.get(), || now.mono_ms.get());
            run(keyspace, now.wall_ms.get())
        })
    }

    /// The replicated state of a key, if the node serves clients and has one.
    pub fn state(&mut self, node: usize, name: &str) -> Option<headcount_crdt::Key> {
        self.machines[node].serving()?.run(|_, keyspace| keyspace.states().get(0, name.as_bytes()))
    }

    pub fn status(&self, node: usize) -> Status {
        let process = self.machines[node].process.as_ref().expect("a running node");
        process.engine().status(self.now(node))
    }

    pub fn tombstones_waiting(&mut self, node: usize) -> usize {
        self.machines[node]
            .awake()
            .expect("a running node")
            .run(|_, it| it.collector().tombstones_waiting())
    }

    /// The memory of a node that counts towards `maxmemory`.
    pub fn counted_bytes(&self, node: usize) -> u64 {
        self.machines[node].process.as_ref().map_or(0, Process::counted_bytes)
    }

    fn start_process(&mut self, node: usize) {
        let seeds = [address_of(self.machines[if node == 0 { 2 } else { 0 }].id)];
        let (now, machine) = (self.now(node), &mut self.machines[node]);
        let replica = Replica { node: machine.id, epoch: self.random.next() as u32 };
        let (mut settings, given) = (default_settings(replica, &seeds), self.conditions);
        settings.window_bytes = given.window_bytes.unwrap_or(settings.window_bytes);
        settings.garbage_budget_bytes =
            given.garbage_budget_bytes.unwrap_or(settings.garbage_budget_bytes);
        settings.forget_after_ms = given.forget_after_ms.unwrap_or(settings.forget_after_ms);
        if given.has_other_group && node == 2 {
            settings.group = "other".to_owned();
        }
        machine.process = Some(Process::start(&settings, &machine.log, now));
        machine.state = State::Running;
        machine.closed.clear();
        self.sync(node);
    }

    fn end_process(&mut self, node: usize) {
        self.disconnect(node);
        self.machines[node].checked = CheckedClock::new();
        self.machines[node].process.take().expect("a running node").end();
    }

    fn disconnect(&mut self, node: usize) {
        let connection_ids =
            self.connections.iter().filter(|(_, it)| it.from == node || it.to == node);
        let connection_ids: Vec<ConnectionId> =
            connection_ids.map(|(connection_id, _)| *connection_id).collect();
        connection_ids.into_iter().for_each(|connection_id| self.close(connection_id));
    }

    fn close(&mut self, connection_id: ConnectionId) {
        if let Some(Connection { from, to, .. }) = self.connections.remove(&connection_id) {
            self.machines[from].closed.push(connection_id);
            self.machines[to].closed.push(connection_id);
        }
    }

    pub fn sync(&mut self, node: usize) {
        let (now, machine) = (self.now(node), &mut self.machines[node]);
        let process = machine.awake().filter(|_| self.conditions.stalled_disk != Some(node));
        let records = process.map(|process| process.sync(now)).unwrap_or_default();
        self.totals.disk_bytes += records.iter().map(|it| it.payload.len() as u64).sum::<u64>();
        machine.log.extend(records);
        machine.next_sync_ms = self.now_ms + SYNC_MS;
    }

    /// Returns when a node has something to do next.
    fn due_ms(&self, node: usize) -> u64 {
        let machine = &self.machines[node];
        match (&machine.process, machine.state) {
            (_, State::StartsAt(at_ms)) => at_ms,
            (None, _) | (_, State::Paused) => u64::MAX,
            _ if machine.busy_until_us / 1_000 > self.now_ms => machine.busy_until_us / 1_000,
            (_, State::StopsAt(_)) => self.now_ms,
            _ if !machine.closed.is_empty() => self.now_ms,
            (Some(process), State::Running) => {
                let incoming = self.connections.values().filter(|it| it.to == node);
                let own_ms = self.clock.reaches_ms(process.due_ms()).min(machine.next_sync_ms);
                incoming.filter_map(Connection::next_arrival_ms).fold(own_ms, u64::min)
            }
        }
    }

    /// Does what the threads of a server would do now.
    fn run_node(&mut self, node: usize) -> io::Result<()> {
        match self.machines[node].state {
            State::StopsAt(at_ms) if at_ms <= self.now_ms => {
                self.machines[node]
                    .awake()
                    .expect("a node")
                    .run(|engine, _| engine.membership.close_epoch(&engine.logs));
                self.sync(node);
                self.end_process(node);
                self.machines[node].state = State::StartsAt(at_ms + RESTART_MS);
            }
            State::StartsAt(at_ms) if at_ms <= self.now_ms => self.start_process(node),
            _ => {}
        }
        self.receive(node)?;
        self.tick(node);
        let machine = &mut self.machines[node];
        let is_sync_due = machine.next_sync_ms <= self.now_ms;
        if machine.awake().is_some_and(|process| is_sync_due || process.engine().wants_sync()) {
            self.sync(node);
        }
        self.send(node);
        Ok(())
    }

    fn receive(&mut self, node: usize) -> io::Result<()> {
        let (now, closed) = (self.now(node), take(&mut self.machines[node].closed));
        let mut busy_until_us = self.machines[node].busy_until_us.max(1_000 * self.now_ms);
        let Some(process) = self.machines[node].awake() else { return Ok(()) };
        process.run(|engine, _| {
            closed.iter().for_each(|connection_id| engine.closed(*connection_id, now))
        });
        let mut blocked_senders = Vec::new();
        for (connection_id, connection) in
            self.connections.iter_mut().filter(|(_, it)| it.to == node)
        {
            blocked_senders.extend((!connection.has_room()).then_some(connection.from));
            if !take(&mut connection.has_unread) {
                let bytes @ 1.. = connection.arrive(self.now_ms) as u64 else { continue };
                process.run(|engine, _| engine.peers.transferred(*connection_id, bytes, now));
            }
            while let Some(frame) = connection.reader.next_frame().map_err(io::Error::other)? {
                let received = process
                    .run(|engine, keyspace| engine.receive(keyspace, *connection_id, &frame, now));
                // The engine has asked to close a connection that it calls superseded.
                if received != Err(InputFault::Superseded) {
                    received.map_err(io::Error::other)?;
                }
                let took_us = frame.payload.len() as u64 * self.conditions.merge_us_per_kb / 1_000;
                self.longest_merge_ms = self.longest_merge_ms.max(took_us / 1_000);
                busy_until_us += took_us;
                if busy_until_us / 1_000 > self.now_ms {
                    connection.has_unread = true;
                    break;
                }
            }
        }
        self.machines[node].busy_until_us = busy_until_us;
        blocked_senders.into_iter().for_each(|sender| self.send(sender));
        Ok(())
    }

    fn tick(&mut self, node: usize) {
        let now = self.now(node);
        let Some(process) = self.machines[node].awake() else { return };
        let is_due = process.due_ms() <= now.mono_ms.get();
        let memory = self
            .conditions
            .max_bytes
            .map(|max_bytes| MemoryUse { used_bytes: process.counted_bytes(), max_bytes });
        let (dials, closings) = process.run(|engine, keyspace| {
            keyspace.memory.set(memory);
            let dials = is_due.then(|| {
                engine.tick(keyspace, now);
                keyspace.deferred_frees.free_all();
                engine.dials(now)
            });
            (dials, engine.peers.take_closings())
        });
        if is_due {
            let (median, slack_ms) = process.run(|engine, _| {
                (engine.peers.median_clock(now), engine.settings().clock_slack_ms())
            });
            self.machines[node].checked.follow(median, slack_ms, now.mono_ms.get());
        }
        closings.into_iter().for_each(|(connection_id, _)| self.close(connection_id));
        dials.iter().flatten().for_each(|dial| self.dial(node, &dial.address));
    }

    /// Connects to an address. The handshake takes no time.
    fn dial(&mut self, from: usize, address: &str) {
        self.last_connection_id += 1;
        let (now, connection_id) = (self.now(from), self.last_connection_id);
        let Some(dialler) = self.machines[from].awake() else { return };
        let greeting = dialler.run(|engine, _| engine.greeting());
        let to = self.machines.iter().position(|machine| address_of(machine.id) == address);
        let to = to.filter(|to| self.cut_off.is_none_or(|node| node != from && node != *to));
        let then = self.now(to.unwrap_or(from));
        let answer = to.and_then(|to| self.machines[to].awake()).map(|acceptor| {
            acceptor.run(|engine, _| {
                (
                    engine.greeting(),
                    engine.accept(connection_id, greeting.clone(), Arrival::Direct, then),
                )
            })
        });
        if let (Some(to), Some((_, Ok(_)))) = (to, &answer) {
            let Conditions { delays_ms, bytes_per_ms, .. } = self.conditions;
            let rate = bytes_per_ms.unwrap_or(BYTES_PER_MS);
            self.connections
                .insert(connection_id, Connection::new(from, to, 1 + delays_ms[from][to], rate));
        }
        let Some(dialler) = self.machines[from].awake() else { return };
        let is_open = dialler.run(|engine, _| match answer.clone() {
            Some((peer, Ok(resume))) => {
                engine.opened(connection_id, address, peer, resume, now).is_ok()
            }
            other => {
                engine.refused(address, other.and_then(|(_, it)| it.err()), now);
                false
            }
        });
        if !is_open {
            self.close(connection_id);
        }
    }

    fn send(&mut self, node: usize) {
        let Some(process) = self.machines[node].awake() else { return };
        for (connection_id, connection) in
            self.connections.iter_mut().filter(|(_, it)| it.from == node)
        {
            while connection.has_room() {
                // The first copy of a frame allocates its reference count.
                let frame = process.run(|engine, _| {
                    engine.next_frame(*connection_id).inspect(|it| drop(it.clone()))
                });
                let Some(frame) = frame else { break };
                connection.writer.shortens = true;
                let bytes = connection.encode([&frame]);
                // The frame counts as memory of the process.
                process.run(|_, _| drop(frame));
                self.totals.peer_bytes += bytes.len() as u64;
                connection.send(&bytes, self.now_ms);
            }
        }
    }

    /// Runs CLUSTER FORGET for a node on another one.
    pub fn forget(&mut self, node: usize) {
        let lost = self.machines[node].id;
        let mut awake = self.machines.iter_mut().filter_map(Machine::awake);
        assert!(
            awake.any(|it| it.run(|engine, _| engine.forget(NodeId::new(lost)))),
            "the node was a member"
        );
    }

    /// Has a node begin to move all key slots to a group.
    pub fn assign_all_slots(&mut self, node: usize, group: &str) {
        let (now, slots) = (self.now(node), headcount_store::SlotSet::default().others());
        self.machines[node].awake().expect("a running node").run(|engine, keyspace| {
            engine.assign_slots(keyspace, &slots, group, now).expect("no move")
        });
    }

    /// Starts a new machine, with another address, in place of one that is not running.
    pub fn start_empty(&mut self, node: usize) {
        self.machines[node] = Machine { id: self.random.next() as u32, ..Machine::default() };
        self.start_process(node);
    }
}

impl Cluster for SimulatedCluster {
    fn now_ms(&self) -> u64 {
        self.now_ms
    }

    fn wait_until(&mut self, at_ms: u64) -> io::Result<()> {
        while self.now_ms < at_ms {
            let due_ms: [u64; NODES] = std::array::from_fn(|node| self.due_ms(node));
            let now_ms = due_ms.into_iter().fold(at_ms, u64::min).max(self.now_ms + 1);
            self.now_ms = now_ms;
            for node in (0..NODES).filter(|node| due_ms[*node] <= now_ms) {
                self.run_node(node)?;
            }
        }
        Ok(())
    }

    fn primary(&self) -> Option<usize> {
        None
    }

    fn call(&mut self, node: usize, commands: &[(&str, Command<'_>)]) -> io::Result<Answer> {
        if self.machines[node].serving().is_none() {
            return Ok(Answer::Unavailable);
        }
        let second_ms = self.clock.second_ms;
        let replies = commands.iter().filter_map(|(name, command)| {
            self.with_key(node, name, |keys, key| {
                execute(keys, key, *command, second_ms).map_err(|error| format!("{error:?}"))
            })
        });
        let replies: Result<Vec<_>, String> = replies.collect();
        self.run_node(node)?;
        Ok(replies.map_or_else(Answer::Error, Answer::Replies))
    }

    fn apply(&mut self, fault: Fault, node: usize) -> io::Result<()> {
        let machine = &mut self.machines[node];
        match fault {
            Fault::Pause => machine.state = State::Paused,
            Fault::Resume => machine.state = State::Running,
            Fault::Kill => self.end_process(node),
            Fault::Start => self.start_process(node),
            Fault::Cut => {
                self.cut_off = Some(node);
                self.disconnect(node);
            }
            Fault::Heal => self.cut_off = None,
            Fault::Restart => {
                machine
                    .awake()
                    .expect("a running node")
                    .run(|engine, _| engine.leadership.notices.end_service());
                machine.state = State::StopsAt(self.now_ms + SHUTDOWN_MS);
            }
            Fault::Replace => {
                self.forget(node);
                self.start_empty(node);
            }
        }
        Ok(())
    }

    fn usage(&mut self) -> io::Result<Usage> {
        let mut usage = self.totals;
        for process in self.machines.iter_mut().filter_map(|machine| machine.process.as_mut()) {
            let memory = &mut process.memory;
            usage.allocated_bytes = usage.allocated_bytes.max(memory.bytes as u64);
            usage.peak_bytes = usage.peak_bytes.max(memory.peak_bytes as u64);
            memory.peak_bytes = memory.bytes;
        }
        Ok(usage)
    }
}
