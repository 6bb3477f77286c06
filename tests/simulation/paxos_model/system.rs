//! The model: a state with three processes, their disks, the network and a few clients, and all its
//! possible next steps.

use crate::paxos_model::order::{Seen, is_possible};
use headcount_base::Name;
use headcount_paxos::configuration::{Configuration, VoterSet};
use headcount_paxos::message::VoterRecord;
use headcount_paxos::operation::{Operation, Reply, Request};
use headcount_paxos::settings::{Now, PaxosSettings, TokenLimits};
use headcount_paxos::tokens::Token;
use headcount_paxos::{Engine, NodeId, OperationId, Outcome, ProcessId, RecordBatch, wire};
use stateright::{Model, Property};
use std::collections::{BTreeSet, VecDeque};

const NODES: usize = 3;
const KEY: &[u8] = b"exact:k";
/// Duration of one step of time. It is longer than the interval for resending messages, and shorter
/// than a lease.
const PASS_MS: u64 = 60;

/// An operation that a client may send.
#[derive(Clone, Debug)]
pub struct ClientOperation {
    pub node: usize,
    pub operation: Operation,
    /// Index of an operation that must have ended before this one is sent.
    pub after: Option<usize>,
    /// The idempotency token. Attempts with the same token count as one operation.
    pub token: Option<&'static str>,
}

/// What may happen in the model, and how often.
#[derive(Clone, Debug)]
pub struct Scenario {
    pub changes: Vec<ClientOperation>,
    /// Number of crashes, which lose unsynced records.
    pub crashes: u32,
    /// Number of messages that may be delivered twice.
    pub doubled: u32,
    /// Number of steps of time.
    pub passes: u32,
    pub lease_ms: u64,
    /// Whether writing to disk is a separate step. Otherwise records are durable at once.
    pub slow_disk: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Node {
    engine: Engine,
    starts: u64,
    durable: Vec<VoterRecord>,
    writing: VecDeque<(RecordBatch, Vec<VoterRecord>)>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Sent {
    Not,
    Waits { after: u32 },
    Ended { after: u32, outcome: Outcome },
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct System {
    nodes: Vec<Node>,
    /// Messages in transit. A message that is never delivered is lost.
    network: BTreeSet<(NodeId, NodeId, Vec<u8>)>,
    sent: Vec<Sent>,
    now_ms: u64,
    crashes: u32,
    doubled: u32,
    passes: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    Send(usize),
    Deliver { message: (NodeId, NodeId, Vec<u8>), again: bool },
    Persist(usize),
    Crash(usize),
    Pass,
}

impl Scenario {
    fn settings(&self) -> PaxosSettings {
        PaxosSettings {
            tokens: TokenLimits { max: 4, age_ms: 1_000_000 },
            pipeline_max: 2,
            resend_ms: 50,
            backoff_min_ms: 1,
            backoff_max_ms: 1,
            collect_after_ms: 1_000_000,
            lease_ms: self.lease_ms,
            ..PaxosSettings::default()
        }
    }

    fn process(&self, node: usize, starts: u64, durable: &[VoterRecord], now: Now) -> Engine {
        let voters = (0..NODES as u64).map(NodeId).collect();
        let set = VoterSet::majorities(voters).expect("voters");
        let process = ProcessId { node: NodeId(node as u64), start: starts };
        let mut engine = Engine::new(process, Configuration::first(set), self.settings(), 1);
        durable.iter().cloned().for_each(|record| engine.restore(record));
        engine.start(now);
        engine
    }
}

impl System {
    fn now(&self) -> Now {
        Now { unix_ms: self.now_ms, elapsed_ms: self.now_ms, elapsed_us: 0 }
    }

    /// Carries out what a process asks for, until it asks for nothing more.
    fn settle(&mut self, node: usize, slow_disk: bool) {
        let now = self.now();
        loop {
            let engine = &mut self.nodes[node].engine;
            engine.flush(now);
            let (messages, written) = (engine.take_messages(), engine.take_records());
            let outcomes = engine.take_outcomes();
            if messages.is_empty() && written.is_none() && outcomes.is_empty() {
                return;
            }
            for (to, message) in messages {
                let bytes = wire::encode_message(&message);
                self.network.insert((NodeId(node as u64), to, bytes));
            }
            self.nodes[node].writing.extend(written);
            outcomes.into_iter().for_each(|(id, outcome)| self.end(id.0 as usize, outcome));
            if !slow_disk {
                self.persist(node);
            }
        }
    }

    fn persist(&mut self, node: usize) {
        let now = self.now();
        let node = &mut self.nodes[node];
        for (position, records) in std::mem::take(&mut node.writing) {
            node.durable.extend(records);
            node.engine.persisted(position, now);
        }
    }

    fn end(&mut self, change: usize, outcome: Outcome) {
        if let Sent::Waits { after } = self.sent[change] {
            self.sent[change] = Sent::Ended { after, outcome };
        }
    }

    fn ended(&self) -> u32 {
        let is_ended = |sent: &Sent| u32::from(matches!(sent, Sent::Ended { .. }));
        self.sent.iter().enumerate().fold(0, |bits, (at, sent)| bits | is_ended(sent) << at)
    }

    fn send(&mut self, at: usize, change: &ClientOperation) {
        self.sent[at] = Sent::Waits { after: self.ended() };
        let name = |name: &&str| Token { name: name.as_bytes().into(), command_hash: 1 };
        let token = change.token.as_ref().map(name);
        let request = Request { operation: change.operation.clone(), token };
        let deadline_ms = self.now_ms + 4 * PASS_MS;
        let (id, key) = (OperationId(at as u64), Name::from_slice(KEY));
        self.nodes[change.node].engine.submit(id, key, request, deadline_ms);
    }

    fn crash(&mut self, node: usize, scenario: &Scenario) {
        let now = self.now();
        let state = &mut self.nodes[node];
        state.writing.clear();
        state.starts += 1;
        state.engine = scenario.process(node, state.starts, &state.durable, now);
        for (at, change) in
            scenario.changes.iter().enumerate().filter(|(_, change)| change.node == node)
        {
            if change.node == node {
                self.end(at, Outcome::Unknown);
            }
        }
    }

    /// The operations as clients saw them. Attempts with one token are merged.
    fn seen(&self, scenario: &Scenario) -> Vec<Seen> {
        let mut seen: Vec<Option<Seen>> = Vec::new();
        for (change, sent) in scenario.changes.iter().zip(&self.sent) {
            let (after, reply) = match sent {
                Sent::Not | Sent::Ended { outcome: Outcome::NoQuorum, .. } => {
                    seen.push(None);
                    continue;
                }
                Sent::Ended { after, outcome: Outcome::Done(reply) } => {
                    (*after, Some(reply.clone()))
                }
                Sent::Waits { after } | Sent::Ended { after, .. } => (*after, None),
            };
            seen.push(Some(Seen { operation: change.operation.clone(), reply, after }));
        }
        join_attempts(scenario, &mut seen);
        // Bit masks refer to operations by index, so missing ones are replaced by reads with
        // unknown outcome.
        let nothing = Seen { operation: Operation::Exists, reply: None, after: 0 };
        seen.into_iter().map(|seen| seen.unwrap_or_else(|| nothing.clone())).collect()
    }

    fn replies(&self) -> impl Iterator<Item = &Reply> {
        self.sent.iter().filter_map(|sent| match sent {
            Sent::Ended { outcome: Outcome::Done(reply), .. } => Some(reply),
            _ => None,
        })
    }
}

/// Merges later attempts with a token into the first. The outcome is known if that of any attempt
/// is.
fn join_attempts(scenario: &Scenario, seen: &mut [Option<Seen>]) {
    for later in 1..seen.len() {
        let token = scenario.changes[later].token;
        let same = |at: &usize| token.is_some() && scenario.changes[*at].token == token;
        let Some(first) = (0..later).find(same) else { continue };
        let Some(attempt) = seen[later].take() else { continue };
        match &mut seen[first] {
            // The merged operation was sent when the earlier attempt was.
            Some(first) => {
                first.after &= attempt.after;
                first.reply = first.reply.take().or(attempt.reply);
            }
            none => *none = Some(attempt),
        }
        for other in seen.iter_mut().flatten().filter(|other| other.after & 1 << later != 0) {
            other.after |= 1 << first;
        }
        if let Some(joined) = &mut seen[first] {
            joined.after &= !(1 << first | 1 << later);
        }
    }
}

impl Model for Scenario {
    type State = System;
    type Action = Action;

    fn init_states(&self) -> Vec<System> {
        let now = Now { unix_ms: 1000, elapsed_ms: 1000, elapsed_us: 0 };
        let node = |node| Node {
            engine: self.process(node, 1, &[], now),
            starts: 1,
            durable: Vec::new(),
            writing: VecDeque::new(),
        };
        vec![System {
            nodes: (0..NODES).map(node).collect(),
            network: BTreeSet::new(),
            sent: vec![Sent::Not; self.changes.len()],
            now_ms: now.elapsed_ms,
            crashes: self.crashes,
            doubled: self.doubled,
            passes: self.passes,
        }]
    }

    fn actions(&self, state: &System, actions: &mut Vec<Action>) {
        for (at, change) in self.changes.iter().enumerate() {
            let is_next = change.after.is_none_or(|before| state.ended() & (1 << before) != 0);
            if state.sent[at] == Sent::Not && is_next {
                actions.push(Action::Send(at));
            }
        }
        for message in &state.network {
            actions.push(Action::Deliver { message: message.clone(), again: false });
            if state.doubled > 0 {
                actions.push(Action::Deliver { message: message.clone(), again: true });
            }
        }
        for node in 0..NODES {
            if !state.nodes[node].writing.is_empty() {
                actions.push(Action::Persist(node));
            }
            if state.crashes > 0 {
                actions.push(Action::Crash(node));
            }
        }
        if state.passes > 0 {
            actions.push(Action::Pass);
        }
    }

    fn next_state(&self, last: &System, action: Action) -> Option<System> {
        let mut state = last.clone();
        let node = match action {
            Action::Send(at) => {
                state.send(at, &self.changes[at]);
                self.changes[at].node
            }
            Action::Deliver { message, again } => {
                if again {
                    state.doubled -= 1;
                } else {
                    state.network.remove(&message);
                }
                let (from, to, bytes) = message;
                let message = wire::decode_message(&bytes).expect("a message");
                let (to, now) = (to.0 as usize, state.now());
                state.nodes[to].engine.handle(from, message, now);
                to
            }
            Action::Persist(node) => {
                state.persist(node);
                node
            }
            Action::Crash(node) => {
                state.crashes -= 1;
                state.crash(node, self);
                node
            }
            Action::Pass => {
                state.passes -= 1;
                state.now_ms += PASS_MS;
                let now = state.now();
                state.nodes.iter_mut().for_each(|node| node.engine.tick(now));
                (1..NODES).for_each(|node| state.settle(node, self.slow_disk));
                0
            }
        };
        state.settle(node, self.slow_disk);
        (state != *last).then_some(state)
    }

    fn properties(&self) -> Vec<Property<Scenario>> {
        vec![
            Property::always(
                "what clients saw is possible",
                |scenario: &Scenario, state: &System| is_possible(&state.seen(scenario)),
            ),
            Property::always("a version names one state", |_, state: &System| {
                let held: Vec<_> =
                    state.nodes.iter().filter_map(|node| node.engine.held(KEY)).collect();
                let agree = |a: usize, b: usize| held[a].0 != held[b].0 || held[a].1 == held[b].1;
                (0..held.len()).all(|a| (0..a).all(|b| agree(a, b)))
            }),
            Property::sometimes("all is answered", |_, state: &System| {
                state.replies().count() == state.sent.len()
            }),
        ]
    }
}
