//! Machines and their network in virtual time.

use super::commands::PREFIX;
use super::machine::{Machine, State};
use crate::life::network::Connection;
use crate::life::process::address_of;
use headcount_base::{MonoMs, NodeId, key_slot};
use headcount_config::Config;
use headcount_replication::message::{
    ControlMessage, KIND_BATCH, KIND_CONTROL, KIND_STATES, is_of_round,
};
use headcount_replication::{Arrival, PeerRefusal};
use headcount_replication::{ConnectionId, Packet, PeerFrame, QuorumMessage, Roster, SlotPhase};
use headcount_testkit::engines::Node;
use headcount_testkit::random::Random;
use std::collections::BTreeMap;

/// The time after which a dial without an answer is given up.
const CONNECT_TIMEOUT_MS: u64 = 1_000;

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

pub struct World {
    pub now_ms: u64,
    /// The number of commands that were executed.
    pub executions: u64,
    pub machines: Vec<Machine>,
    pub random: Random,
    pub config: Config,
    /// Each connection draws a delay up to this one.
    pub delay_max_ms: u64,
    /// The frames that concern the primary, while they are traced.
    pub trace: Option<Vec<String>>,
    /// Whether the messages of anti-entropy are lost.
    pub drops_rounds: bool,
    ways: BTreeMap<(usize, usize), Way>,
    connections: BTreeMap<ConnectionId, Connection>,
    /// Connections that one machine has closed, and another has not heard of that.
    half_closed: Vec<(ConnectionId, usize, usize)>,
    /// Dials without an answer: when they end, who dials, and the address.
    dials: Vec<(u64, usize, String)>,
    last_connection_id: ConnectionId,
}

impl World {
    pub fn new(seed: u64, config: Config) -> World {
        let (machines, ways, connections, half_closed, dials) = Default::default();
        let (random, now_ms, delay_max_ms, last_connection_id) = (Random::new(seed, 1), 0, 1, 0);
        World {
            now_ms,
            executions: 0,
            machines,
            random,
            config,
            delay_max_ms,
            trace: None,
            drops_rounds: false,
            ways,
            connections,
            half_closed,
            dials,
            last_connection_id,
        }
    }

    /// Adds a machine. Its node id is its index plus one.
    pub fn add(&mut self, group: &str) -> usize {
        self.machines.push(Machine::new(
            self.machines.len() as u32 + 1,
            group,
            self.config.clone(),
        ));
        self.machines.len() - 1
    }

    pub fn start(&mut self, at: usize) {
        let seeds: Vec<u32> = self.machines.iter().take(3).map(|machine| machine.id).collect();
        self.machines[at].start(&seeds, self.random.next() as u32, self.now_ms);
    }

    pub fn kill(&mut self, at: usize) {
        self.close_all(at, |_| true);
        self.dials.retain(|(_, from, _)| *from != at);
        self.machines[at].node = None;
    }

    /// Whether a machine still runs this boot.
    pub fn runs(&self, (at, boot): (usize, u32)) -> bool {
        self.machines[at].node.is_some() && self.machines[at].boots == boot
    }

    /// The group to which a running machine sends requests for the primary's keys.
    pub fn group_of_keys(&self, at: usize) -> String {
        let Node { engine, .. } = self.machines[at].node.as_ref().expect("a node");
        engine.membership.slot_map().assignment(key_slot(PREFIX.as_bytes())).owner().to_owned()
    }

    /// Whether a machine knows that the primary's keys are changing hands.
    pub fn is_handing_over(&self, at: usize) -> bool {
        let Node { engine, .. } = self.machines[at].node.as_ref().expect("a node");
        engine.membership.slot_map().assignment(key_slot(PREFIX.as_bytes())).phase()
            == SlotPhase::HandingOver
    }

    pub fn roster(&self, at: usize) -> Option<&Roster> {
        self.machines[at].node.as_ref().map(|node| node.engine.leadership.roster())
    }

    /// The machine that another takes for the primary of its group.
    pub fn primary_at(&self, at: usize) -> Option<usize> {
        self.roster(at)?.primary_of(&self.machines[at].group).map(|id| id.get() as usize - 1)
    }

    pub fn way(&self, one: usize, other: usize) -> Way {
        self.ways.get(&(one.min(other), one.max(other))).copied().unwrap_or_default()
    }

    pub fn set_way(&mut self, one: usize, other: usize, way: Way) {
        if one != other {
            self.ways.insert((one.min(other), one.max(other)), way);
        }
        if way == Way::Reset {
            self.close_all(one, |peer| peer == other);
        }
    }

    pub fn heal(&mut self) {
        self.ways.clear();
    }

    fn close_all(&mut self, at: usize, is_meant: impl Fn(usize) -> bool) {
        let is_closed =
            |it: &Connection| it.from == at && is_meant(it.to) || it.to == at && is_meant(it.from);
        let connection_ids = self
            .connections
            .iter()
            .filter(|(_, it)| is_closed(it))
            .map(|(connection_id, _)| *connection_id);
        connection_ids
            .collect::<Vec<_>>()
            .into_iter()
            .for_each(|connection_id| self.close(at, connection_id));
    }

    fn close(&mut self, by: usize, connection_id: ConnectionId) {
        self.machines[by].closed.push(connection_id);
        if let Some(Connection { from, to, .. }) = self.connections.remove(&connection_id) {
            self.half_closed.push((connection_id, by, from + to - by));
        }
    }

    fn due_ms(&self, at: usize) -> u64 {
        let machine = &self.machines[at];
        let end_ms = match (&machine.node, machine.state) {
            (None, _) | (_, State::Frozen) => return u64::MAX,
            (_, State::Busy) => return (self.now_ms + 1).next_multiple_of(250),
            (_, State::StopsAt(end_ms)) => end_ms,
            (_, State::Running) => u64::MAX,
        };
        let incoming = self.connections.values().filter(|it| it.to == at);
        let arrival_ms =
            |it: &Connection| it.next_arrival_ms().filter(|_| self.way(it.from, at) == Way::Open);
        let dials = self.dials.iter().filter(|(_, from, _)| *from == at).map(|(at_ms, ..)| *at_ms);
        incoming.filter_map(arrival_ms).chain(dials).fold(machine.due_ms().min(end_ms), u64::min)
    }

    /// Advances to the next event, but not beyond `until_ms`.
    pub fn step(&mut self, until_ms: u64) {
        for (connection_id, by, other) in std::mem::take(&mut self.half_closed) {
            match self.way(by, other) {
                Way::Silent => self.half_closed.push((connection_id, by, other)),
                Way::Open | Way::Reset => self.machines[other].closed.push(connection_id),
            }
        }
        let due_ms: Vec<u64> = (0..self.machines.len()).map(|at| self.due_ms(at)).collect();
        let now_ms = due_ms.iter().copied().fold(until_ms, u64::min).max(self.now_ms + 1);
        self.now_ms = now_ms;
        (0..due_ms.len()).filter(|at| due_ms[*at] <= now_ms).for_each(|at| self.run(at));
    }

    fn run(&mut self, at: usize) {
        let now_ms = self.now_ms;
        let state = self.machines[at].state;
        match state {
            State::Busy => return self.send_keepalives(at),
            State::StopsAt(end_ms) if end_ms <= now_ms && self.machines[at].may_stop(now_ms) => {
                self.machines[at]
                    .node
                    .iter_mut()
                    .for_each(|node| node.engine.membership.close_epoch(&node.engine.logs));
                self.machines[at].sync(now_ms);
                return self.kill(at);
            }
            _ => self.receive(at),
        }
        self.machines[at].tick(now_ms).into_iter().for_each(|address| self.dial(at, address));
        let now = self.machines[at].now(now_ms);
        let Some(Node { engine, .. }) = self.machines[at].awake() else { return };
        for (.., address) in self.dials.extract_if(.., |it| it.1 == at && it.0 <= now_ms) {
            engine.refused(&address, Some(PeerRefusal::NotReady), now);
        }
        for (connection_id, connection) in
            self.connections.iter_mut().filter(|(_, it)| it.from == at)
        {
            while let Some(frame) = engine.next_frame(*connection_id) {
                let bytes = connection.encode([&frame]);
                connection.send(&bytes, now_ms);
            }
        }
        engine
            .peers
            .take_closings()
            .into_iter()
            .for_each(|(connection_id, _)| self.close(at, connection_id));
    }

    fn send_keepalives(&mut self, from: usize) {
        let (id, stalls) = (
            self.machines[from].id,
            self.machines[from].node.as_ref().map(|it| it.engine.handles().stalls),
        );
        if stalls.is_some_and(|stalls| stalls.take_keepalive(MonoMs::new(self.now_ms))) {
            for to in 0..self.machines.len() {
                let (now, way) = (self.machines[to].now(self.now_ms), self.way(from, to));
                if let Some(node) = self.machines[to].awake().filter(|_| way == Way::Open) {
                    node.engine.peers.receive_keepalive(NodeId::new(id), now);
                }
            }
        }
    }

    fn receive(&mut self, at: usize) {
        let ways: Vec<Way> = (0..self.machines.len()).map(|from| self.way(from, at)).collect();
        let (now, mut faulty) = (self.machines[at].now(self.now_ms), Vec::new());
        let closed = std::mem::take(&mut self.machines[at].closed);
        let Some(Node { engine, keyspace }) = self.machines[at].awake() else { return };
        closed.into_iter().for_each(|connection_id| engine.closed(connection_id, now));
        for (connection_id, it) in self.connections.iter_mut() {
            if it.to != at || ways[it.from] != Way::Open || it.arrive(self.now_ms) == 0 {
                continue;
            }
            while let Some(frame) = it.reader.next_frame().expect("a valid frame") {
                if let Some(trace) = &mut self.trace {
                    trace.extend(
                        describe(&frame)
                            .map(|text| format!("n{} → n{} {text}", it.from + 1, at + 1)),
                    );
                }
                if self.drops_rounds && is_of_round(&frame) {
                    continue;
                }
                if engine.receive(keyspace, *connection_id, &frame, now).is_err() {
                    faulty.push(*connection_id);
                    break;
                }
            }
        }
        faulty.into_iter().for_each(|connection_id| self.close(at, connection_id));
    }

    /// Connects to an address. The handshake takes no time.
    fn dial(&mut self, from: usize, address: String) {
        self.last_connection_id += 1;
        let to = self.machines.iter().position(|it| address_of(it.id) == address).expect("a node");
        let connection_id = self.last_connection_id;
        let way = if self.machines[from].cannot_dial { Way::Silent } else { self.way(from, to) };
        let [now, then] = [from, to].map(|at| self.machines[at].now(self.now_ms));
        let is_vacant = way == Way::Reset || way == Way::Open && self.machines[to].node.is_none();
        if !is_vacant && (way == Way::Silent || !self.machines[to].is_awake()) {
            return self.dials.push((self.now_ms + CONNECT_TIMEOUT_MS, from, address));
        }
        let Some(greeting) = self.machines[from].awake().map(|it| it.engine.greeting()) else {
            return;
        };
        let acceptor = self.machines[to].awake().filter(|_| !is_vacant);
        let answer = acceptor.map(|it| {
            (it.engine.greeting(), it.engine.accept(connection_id, greeting, Arrival::Direct, then))
        });
        let Some(Node { engine, .. }) = self.machines[from].awake() else { return };
        match answer {
            Some((peer, Ok(resume))) => {
                let delay_ms = self.random.between(1, self.delay_max_ms);
                self.connections
                    .insert(connection_id, Connection::new(from, to, delay_ms, 100_000));
                if engine.opened(connection_id, &address, peer, resume, now).is_err() {
                    self.close(from, connection_id);
                }
            }
            Some((_, Err(refusal))) => engine.refused(&address, Some(refusal), now),
            None => {
                engine.peers.note_vacant(&address);
                engine.refused(&address, Some(PeerRefusal::NotReady), now);
            }
        }
    }
}

fn describe(frame: &PeerFrame) -> Option<&'static str> {
    let message = match frame.kind {
        KIND_BATCH => return Some("batch"),
        KIND_STATES => return Some("fetched states"),
        KIND_CONTROL => ControlMessage::read(&frame.payload)?,
        _ => return None,
    };
    let ControlMessage::Gossip(bytes) = message else { return None };
    match Packet::read(&bytes) {
        Packet::Appointment(()) => Some("appointment"),
        Packet::Quorum(QuorumMessage::Vote(_)) => Some("vote"),
        Packet::Quorum(QuorumMessage::Probe(_)) => Some("probe"),
        Packet::Quorum(QuorumMessage::Confirm { .. }) => Some("confirmation"),
        _ => None,
    }
}
