//! Runs the steps of a session on Headcount, and records what its clients see.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::time::{Duration, Instant};

use headcount_client::{Client, Reply};

use super::replies::{cursor_position, pages, typed};
use super::steps::{CLIENTS, Step};
use super::{Command, contents};
use crate::support::{patience, print};
use crate::topology::faults::{Effect, Fault};
use crate::topology::keys::name;
use crate::topology::{Cluster, NEAR, Topology, ask, has_code};

/// The index of the client that reads all data, after those that send the random commands.
pub const READER: usize = CLIENTS;

pub struct History {
    pub start: Instant,
    pub events: Vec<Event>,
}

pub enum Event {
    Exchange(Exchange),
    /// The reader has read these keys of a database. Redis must have no others.
    Keys {
        db: &'static str,
        names: BTreeSet<Vec<u8>>,
    },
    Fault(Fault),
    FaultEnded,
    Recovered,
    /// Something went wrong that needs no comparison with Redis.
    Failure(String),
}

pub struct Exchange {
    pub client: usize,
    pub command: Command,
    pub reply: Reply,
    pub is_pipelined: bool,
}

impl History {
    /// Prints the events up to the one with index `last`. A `|` marks commands of a pipeline.
    pub fn print(&self, last: usize) -> String {
        let mut out = String::new();
        for (at, event) in self.events.iter().enumerate().take_while(|(at, _)| *at <= last) {
            match event {
                Event::Exchange(exchange) if exchange.client == READER && at != last => Ok(()),
                Event::Exchange(Exchange { client, command, reply, is_pipelined }) => {
                    let prompt = if *is_pipelined { '|' } else { '>' };
                    let reply = print::redis_cli(reply).replace('\n', " ");
                    writeln!(out, "{client}{prompt} {}  ->  {reply:.150}", typed(command))
                }
                Event::Fault(fault) => writeln!(out, "(the far node: {fault:?})"),
                Event::FaultEnded => writeln!(out, "(the far node runs again)"),
                Event::Recovered => writeln!(out, "(the far node answers again)"),
                Event::Keys { .. } | Event::Failure(_) => Ok(()),
            }
            .expect("a String");
        }
        out
    }
}

/// Counts replies, so that the output shows what a run has covered.
#[derive(Debug, Default)]
pub struct Tally {
    commands: usize,
    transactions: usize,
    cross_slot: usize,
    faults: usize,
    not_done: usize,
    unknown: usize,
}

impl Tally {
    pub fn add(&mut self, history: &History) {
        for event in &history.events {
            self.faults += usize::from(matches!(event, Event::Fault(_)));
            if let Event::Exchange(Exchange { client: ..READER, command, reply, .. }) = event {
                self.commands += 1;
                let has_run = matches!(reply, Reply::Array(_)) && name(command) == "EXEC";
                self.transactions += usize::from(has_run);
                self.cross_slot += usize::from(has_code(reply, "CROSSSLOT"));
                self.not_done += usize::from(Effect::of(reply) == Some(Effect::None));
                self.unknown += usize::from(Effect::of(reply) == Some(Effect::Unknown));
            }
        }
    }
}

/// The connections to Headcount. They outlive the sessions, so that state that leaks shows.
pub struct Clients {
    /// The clients of the steps, then the reader.
    clients: Vec<Client>,
    /// A connection to each node, to ask for the names of its keys.
    nodes: Vec<Client>,
}

impl Clients {
    pub fn new(cluster: &Cluster) -> Clients {
        let node_of = |client: usize| match cluster.topology {
            Topology::ThreeNodes | Topology::OneAddress | Topology::OneAddressWithGroups => {
                &cluster.nodes[client % cluster.nodes.len()]
            }
            _ => &cluster.nodes[NEAR],
        };
        let clients = (0..=READER).map(|client| node_of(client).connect()).collect();
        Clients { clients, nodes: connect_to_all(cluster) }
    }

    pub fn run(&mut self, cluster: &mut Cluster, steps: &[Step]) -> History {
        let start = Instant::now();
        reset(&mut self.clients);
        let mut run = Run {
            connections: self,
            cluster,
            client: 0,
            is_in_multi: false,
            pipeline: Vec::new(),
            planned_fault: None,
            fault: None,
            needs_recovery: false,
            events: Vec::new(),
        };
        steps.iter().for_each(|step| run.step(step));
        run.step(&Step::Recover);
        let events = run.events;
        if events.iter().any(|event| matches!(event, Event::Failure(_))) {
            *self = Clients::new(cluster);
        }
        History { start, events }
    }
}

fn connect_to_all(cluster: &Cluster) -> Vec<Client> {
    cluster.nodes.iter().map(|node| node.connect()).collect()
}

/// Resets all connections, and empties the databases through the first.
pub fn reset(clients: &mut [Client]) {
    for (index, client) in clients.iter_mut().enumerate() {
        ask(client, &["RESET"]);
        ask(client, &["HELLO", if index % 2 == 0 { "2" } else { "3" }]);
    }
    ask(&mut clients[0], &["FLUSHALL"]);
}

/// The state of a session that is running.
struct Run<'a> {
    connections: &'a mut Clients,
    cluster: &'a mut Cluster,
    client: usize,
    is_in_multi: bool,
    pipeline: Vec<Command>,
    /// The fault that begins with the next pipeline.
    planned_fault: Option<(Fault, Duration)>,
    /// The fault that has begun and not ended.
    fault: Option<Fault>,
    needs_recovery: bool,
    events: Vec<Event>,
}

impl Run<'_> {
    fn step(&mut self, step: &Step) {
        if let Step::Command(command) = step {
            return self.add(command);
        }
        self.send();
        match step {
            Step::Client(_) if self.is_in_multi => {}
            Step::Client(client) => {
                self.wait_for_peers();
                self.client = *client;
            }
            Step::Fault(fault, delay) => self.planned_fault = Some((*fault, *delay)),
            Step::EndFault => self.end_fault(),
            Step::Recover => self.recover(),
            Step::Command(_) | Step::Send => {}
        }
    }

    fn add(&mut self, command: &Command) {
        match (name(command).as_str(), cursor_position(command)) {
            ("MULTI", _) => self.is_in_multi = true,
            ("EXEC" | "DISCARD", _) => self.is_in_multi = false,
            (_, Some(cursor_at)) if !self.is_in_multi => {
                self.send();
                let reply = pages(&mut self.connections.clients[self.client], command, cursor_at);
                let (client, command) = (self.client, command.clone());
                let exchange = Exchange { client, command, reply, is_pipelined: false };
                return self.events.push(Event::Exchange(exchange));
            }
            _ => {}
        }
        self.pipeline.push(command.clone());
    }

    fn send(&mut self) {
        let commands = std::mem::take(&mut self.pipeline);
        if !commands.is_empty() {
            self.exchange(self.client, commands);
        }
    }

    /// Sends a pipeline, and records and returns the replies.
    fn exchange(&mut self, client: usize, commands: Vec<Command>) -> Vec<Reply> {
        // After a connection has failed, each further request might wait for its timeout.
        if matches!(self.events.last(), Some(Event::Failure(_))) {
            return Vec::new();
        }
        let fault = self.planned_fault.take();
        if let Some((fault, _)) = fault {
            self.cluster.before_requests(fault);
            self.events.push(Event::Fault(fault));
            (self.fault, self.needs_recovery) = (Some(fault), true);
        }
        let connection = &mut self.connections.clients[client];
        let sent = connection.send(&commands.iter().map(Vec::as_slice).collect::<Vec<_>>());
        if let Some((fault, delay)) = fault {
            std::thread::sleep(delay);
            self.cluster.during_requests(fault);
        }
        let (is_pipelined, mut replies) = (commands.len() > 1, Vec::new());
        for command in commands {
            match connection.receive() {
                Ok(reply) => {
                    replies.push(reply.clone());
                    let exchange = Exchange { client, command, reply, is_pipelined };
                    self.events.push(Event::Exchange(exchange));
                }
                Err(error) => {
                    let text = format!("no reply to {}: {error} (sent: {sent:?})", typed(&command));
                    self.events.push(Event::Failure(text));
                    break;
                }
            }
        }
        replies
    }

    /// Waits until the other nodes of the group have what the present client has written.
    fn wait_for_peers(&mut self) {
        if self.cluster.topology == Topology::ThreeNodes {
            let timeout_ms = (patience() / 2).as_millis().to_string();
            let reply = self.connections.clients[self.client].call(&["WAIT", "2", &timeout_ms]);
            if !matches!(reply, Ok(Reply::Integer(2))) {
                self.events.push(Event::Failure(format!("WAIT 2 has returned {reply:?}")));
            }
        }
    }

    fn end_fault(&mut self) {
        self.planned_fault = None;
        if let Some(fault) = self.fault.take() {
            self.cluster.end_fault(fault);
            self.events.push(Event::FaultEnded);
        }
    }

    fn recover(&mut self) {
        self.end_fault();
        if std::mem::take(&mut self.needs_recovery) {
            self.cluster.wait_for_far_node();
            self.connections.nodes = connect_to_all(self.cluster);
            self.events.push(Event::Recovered);
        }
        if self.is_in_multi && self.cluster.topology == Topology::ThreeNodes {
            self.add(&vec![b"DISCARD".to_vec()]);
            self.send();
        }
        self.wait_for_peers();
        contents::DATABASES.into_iter().for_each(|db| self.read_database(db));
    }

    fn read_database(&mut self, db: &'static str) {
        // A key that moves while the nodes are asked is on one of them the first or second time.
        let rounds = if self.cluster.topology == Topology::MovingSlots { 2 } else { 1 };
        let mut names = BTreeSet::new();
        for _ in 0..rounds {
            names.extend(self.connections.nodes.iter_mut().flat_map(|it| contents::names(it, db)));
        }
        let select = vec![b"SELECT".to_vec(), db.into()];
        let types = names.iter().map(|name| contents::type_of(name));
        let types = self.exchange(READER, std::iter::once(select).chain(types).collect());
        let reads = names.iter().zip(types.iter().skip(1));
        self.exchange(READER, reads.flat_map(|(name, kind)| contents::reads(name, kind)).collect());
        if !matches!(self.events.last(), Some(Event::Failure(_))) {
            self.events.push(Event::Keys { db, names });
        }
    }
}
