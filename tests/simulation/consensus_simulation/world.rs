//! The simulated cluster: nodes, network and clients in virtual time.

use crate::consensus_simulation::clients::{Attempt, Clients, KEYS};
use crate::consensus_simulation::clocks::{
    Acks, TOLERANCE_MS, deadline_of, unix_ms, with_deadline,
};
use crate::consensus_simulation::history::{Deadline, End, Event, check, check_counts};
use crate::consensus_simulation::network::{Flight, Network};
use crate::consensus_simulation::node::{
    FORWARDER, Node, Output, Process, RULES, bootstrap_config,
};
use crate::consensus_simulation::plan::{
    Asked, Do, Fault, NodeIndex, Plan, RequestedMembershipChange, Setting,
};
use crate::faulty_storage::Faults;
use crate::linearizability::Judgement;
use crate::random::Random;
use headcount_base::Name;
use headcount_paxos::configuration::Configuration;
use headcount_paxos::envelope::{Envelope, Hello};
use headcount_paxos::operation::Operation;
use headcount_paxos::router::{BatchId, PeerId};
use headcount_paxos::wire::{decode_envelope, encode_envelope};
use headcount_paxos::{Engine, NodeId, Range};
use std::collections::BTreeMap;

/// Time within which every node must answer once all faults are over.
const SERVES_WITHIN_MS: u64 = 4_000;
/// Time within which a membership change must then complete.
const SETTLES_WITHIN_MS: u64 = 8_000;

/// Statistics of a run.
#[derive(Clone, Copy, Debug, Default)]
pub struct Count {
    pub operations: usize,
    pub unknown: usize,
    pub refused: usize,
    pub undecided: usize,
    /// Number of membership changes that took effect.
    pub changes: usize,
    /// Time after the last fault until all nodes had answered.
    pub served_after_ms: u64,
}

pub struct World<'p> {
    plan: &'p Plan,
    setting: &'p Setting,
    now_ms: u64,
    nodes: Vec<Node>,
    network: Network,
    acks: Acks,
    clients: Clients,
    random: Random,
    patience_ms: u64,
    /// The offsets of the fastest and the slowest clock, with the time from which they apply.
    clocks: Vec<(u64, i64, i64)>,
    /// All configurations that any node has adopted, by cluster and number.
    configurations: BTreeMap<(u64, u64), Configuration>,
    requested_changes: u64,
    changes: usize,
    is_calm: bool,
    /// The log of events, if one is wanted.
    log: Option<&'p mut Vec<String>>,
}

impl<'p> World<'p> {
    pub fn new(plan: &'p Plan, log: Option<&'p mut Vec<String>>) -> World<'p> {
        let setting = &plan.setting;
        let node = |index| Node::new(index, setting, plan.random(100 + index as u64));
        let mut world = World {
            plan,
            setting,
            now_ms: 0,
            nodes: (0..setting.nodes()).map(node).collect(),
            network: Network::new(setting, plan.random(1)),
            acks: Acks::new(setting, plan.random(5)),
            clients: Clients::default(),
            random: plan.random(2),
            patience_ms: setting.patience_ms,
            clocks: Vec::new(),
            configurations: BTreeMap::new(),
            requested_changes: 0,
            changes: 0,
            is_calm: false,
            log,
        };
        world.note_clocks();
        world
    }

    /// Runs the plan to its end and checks the result. An error describes a violated guarantee.
    pub fn run(mut self) -> Result<Count, String> {
        for step in &self.plan.steps {
            while self.now_ms < step.at_ms {
                self.step()?;
            }
            match &step.what {
                Do::Ask { node, stays, asked } => {
                    let (now_ms, asked) = (self.now_ms, asked.iter().cloned());
                    let asked = asked.map(|it| with_deadline(it, &self.nodes[*node], now_ms));
                    let attempts = self.clients.begin(asked.collect(), now_ms);
                    self.ask(*node, *stays, attempts);
                }
                Do::MembershipChange { node, requested } => self.change(*node, *requested),
                Do::Fault(fault) => {
                    self.note(|| format!("{fault:?}"));
                    self.fault(*fault);
                }
            }
        }
        let served_after_ms = self.calm()?;
        self.settle()?;
        let undecided = self.check()?;
        Ok(Count {
            undecided,
            operations: self.clients.histories.iter().map(Vec::len).sum(),
            changes: self.changes,
            unknown: self.clients.unknown,
            refused: self.clients.refused,
            served_after_ms,
        })
    }

    /// Ends all faults and checks that every node soon answers. Returns how long that took.
    fn calm(&mut self) -> Result<u64, String> {
        self.is_calm = true;
        self.network.repair();
        for node in &mut self.nodes {
            (node.disk_faults, node.paused_until_ms) = (None, 0);
            node.storage.set_faults(Faults::default());
            node.starts_at_ms = node.starts_at_ms.min(self.now_ms);
        }
        self.patience_ms = SERVES_WITHIN_MS;
        let began_ms = self.now_ms;
        self.step()?;
        // The operations have tokens, so that clients retry those that are lost on their way to a
        // node that is just starting.
        let probe = |key, operation| Asked { key, operation, has_token: true, lives_ms: None };
        let before: Vec<usize> = self.clients.histories.iter().map(Vec::len).collect();
        for node in 0..self.nodes.len() {
            let gets = (1..self.setting.keys).map(|key| probe(key, Operation::Get));
            let asked = gets.chain([probe(0, Operation::Add { by: 1 })]).collect();
            let attempts = self.clients.begin(asked, self.now_ms);
            self.ask(node, false, attempts);
        }
        while self.clients.are_waiting() {
            if self.now_ms > began_ms + 2 * SERVES_WITHIN_MS {
                return Err("operations do not end although nothing is wrong".to_owned());
            }
            self.step()?;
        }
        for (history, before) in self.clients.histories.iter().zip(before) {
            let is_served = |end: &End| matches!(end, End::Answered { .. });
            if let Some(event) = history[before..].iter().find(|event| !is_served(&event.end)) {
                return Err(format!("with all calm for {SERVES_WITHIN_MS} ms: {event:?}"));
            }
        }
        Ok(self.now_ms - began_ms)
    }

    /// Waits until all membership changes are complete and all nodes have adopted the last
    /// configuration.
    fn settle(&mut self) -> Result<(), String> {
        let until_ms = self.now_ms + SETTLES_WITHIN_MS;
        while !self.is_settled() {
            if self.now_ms > until_ms {
                return Err("a change of voters does not end although nothing is wrong".to_owned());
            }
            self.step()?;
        }
        Ok(())
    }

    fn is_settled(&self) -> bool {
        let mut settled =
            self.nodes.iter().map(|it| it.process.as_ref().and_then(Process::settled));
        let first = settled.next().flatten();
        first.is_some() && settled.all(|other| other == first)
    }

    /// Checks all histories. Returns how many are too long to be decided.
    fn check(&self) -> Result<usize, String> {
        let mut undecided = 0;
        for (name, history) in KEYS.iter().zip(&self.clients.histories) {
            let log = || history.iter().map(|event| format!("{event:?}\n")).collect::<String>();
            if *name == KEYS[0] {
                check_counts(history).map_err(|wrong| format!("{name}: {wrong}\n{}", log()))?;
            }
            match check(history, &self.deadlines(history)) {
                Judgement::Linearizable => {}
                Judgement::Undecided => undecided += 1,
                Judgement::Violated(wrong) => return Err(format!("{name}: {wrong}\n{}", log())),
            }
        }
        Ok(undecided)
    }

    /// Finds when the deadlines of a key pass. If clocks are checked, this must be when clients
    /// want it, with a tolerance.
    fn deadlines(&self, history: &[Event]) -> Vec<Deadline> {
        let all =
            history.iter().filter_map(|it| Some((deadline_of(&it.operation)?, it.expires_at_ms)));
        let all: BTreeMap<u64, Option<u64>> = all.collect();
        let come = all.into_iter().filter_map(|(at_ms, expires_at_ms)| {
            let Some(expires_at_ms) = expires_at_ms.filter(|_| self.setting.clocks_are_checked)
            else {
                return self.deadline(at_ms);
            };
            let last_ms = expires_at_ms + TOLERANCE_MS;
            Some(Deadline {
                at_ms,
                first_ms: expires_at_ms.saturating_sub(TOLERANCE_MS),
                last_ms: (last_ms <= self.now_ms).then_some(last_ms),
            })
        });
        come.collect()
    }

    /// Finds when the nodes' clocks reach a time, or `None` if no clock does.
    fn deadline(&self, at_ms: u64) -> Option<Deadline> {
        let (mut first_ms, mut last_ms) = (None, 0);
        for (index, (from_ms, fastest, slowest)) in self.clocks.iter().enumerate() {
            let until_ms = self.clocks.get(index + 1).map_or(self.now_ms + 1, |next| next.0);
            let reaches = |offset_ms| from_ms + at_ms.saturating_sub(unix_ms(*from_ms, offset_ms));
            if reaches(*fastest) < until_ms {
                first_ms = first_ms.or(Some(reaches(*fastest)));
            }
            if reaches(*slowest) > *from_ms {
                last_ms = reaches(*slowest).min(until_ms);
            }
        }
        let last_ms = (last_ms <= self.now_ms).then_some(last_ms);
        first_ms.map(|first_ms| Deadline {
            at_ms,
            // Times are rounded, so the interval is a little wider.
            first_ms: first_ms.saturating_sub(2),
            last_ms: last_ms.map(|last_ms| last_ms.max(first_ms) + 2),
        })
    }

    fn note(&mut self, what: impl FnOnce() -> String) {
        if let Some(log) = &mut self.log {
            log.push(format!("{:>6} ms  {}", self.now_ms, what()));
        }
    }

    fn note_clocks(&mut self) {
        let offsets = self.nodes.iter().map(|node| node.clock.offset_ms(self.now_ms));
        let (fastest, slowest) = (offsets.clone().max().unwrap_or(0), offsets.min().unwrap_or(0));
        if self.clocks.last().is_none_or(|(_, first, last)| (*first, *last) != (fastest, slowest)) {
            self.clocks.push((self.now_ms, fastest, slowest));
        }
    }

    fn ask(&mut self, node: NodeIndex, stays: bool, attempts: Vec<Attempt>) {
        let (id, requests) = self.clients.ask(node, stays, attempts);
        self.note(|| format!("{node} is asked {id}: {requests:?}"));
        // Clients have different timeouts. Operations of several clients may wait together in a
        // node.
        let patience_ms = self.patience_ms / if self.is_calm { 1 } else { 1 + id % 3 };
        let Some(process) = &mut self.nodes[node].process else {
            // No process runs on the node.
            return self.clients.lose(node);
        };
        if !stays {
            return process.requests.push((id, requests, patience_ms));
        }
        let hello = Hello {
            node: NodeId(1),
            start: 1,
            address: Name::from_slice(b"stranger"),
            rules: RULES,
            bootstrap_config: bootstrap_config(self.setting).hash(),
            configuration: None,
        };
        let forward = Envelope::Forward { id, hops: 2, patience_ms, requests };
        for envelope in [Envelope::Hello(hello), forward] {
            process.envelopes.push((FORWARDER, encode_envelope(&envelope)));
        }
    }

    fn change(&mut self, node: NodeIndex, requested: RequestedMembershipChange) {
        self.requested_changes += 1;
        let batch = BatchId(self.requested_changes);
        self.note(|| format!("{node} is asked for other voters, {batch:?}: {requested:?}"));
        let (RequestedMembershipChange::Add(named) | RequestedMembershipChange::Remove(named)) =
            requested;
        let lost = self.nodes[named].wiped_id;
        if let Some(process) = &mut self.nodes[node].process {
            process.change(batch, requested, lost, self.patience_ms);
        }
    }

    /// Checks that no two nodes have adopted different configurations with the same number. Of
    /// concurrent changes only one may be decided.
    fn note_voters(&mut self, index: NodeIndex) -> Result<(), String> {
        let engine = self.nodes[index].process.as_ref().and_then(|it| it.router.engine());
        let Some(own) = engine.map(Engine::configuration) else { return Ok(()) };
        let known = self.configurations.entry((own.cluster, own.number));
        match known.or_insert_with(|| own.clone()) {
            known if known == own => Ok(()),
            known => Err(format!("node {index} goes by {own:?}, another one by {known:?}")),
        }
    }

    fn step(&mut self) -> Result<(), String> {
        self.now_ms += 1;
        while let Some(Flight { from, to, envelope }) = self.network.arrive(self.now_ms) {
            self.note(|| format!("{from} to {to}: {:?}", decode_envelope(&envelope)));
            if let Some(process) = &mut self.nodes[to].process {
                process.envelopes.push((PeerId(from as u32), envelope));
            }
        }
        self.acks.step(&mut self.nodes, &self.network.cuts, self.now_ms);
        self.note_clocks();
        let mut leased = 0;
        for index in 0..self.nodes.len() {
            self.nodes[index].leased = false;
            self.nodes[index].start(self.setting, self.now_ms)?;
            let outputs = self.nodes[index].turn(self.setting, self.now_ms)?;
            self.deliver(index, outputs);
            let outputs = self.nodes[index].take_outputs(self.now_ms);
            self.deliver(index, outputs);
            self.note_voters(index)?;
            leased += usize::from(self.nodes[index].leased);
            self.end_failed(index);
        }
        if leased > 1 && self.setting.keys < KEYS.len() {
            return Err("two nodes answered under leases at the same time".to_owned());
        }
        self.ask_again();
        Ok(())
    }

    /// Ends a process whose disk has stopped. One that cannot write its log is restarted after a
    /// while, as an operator would do.
    fn end_failed(&mut self, index: NodeIndex) {
        let Some(process) = &self.nodes[index].process else { return };
        let is_stopped = self.nodes[index].storage.is_stopped();
        let restarts =
            process.has_failed && self.random.chance(if self.is_calm { 1_000 } else { 3 });
        if is_stopped || restarts {
            let (with_machine, for_ms) = (self.random.chance(500), self.random.between(1, 300));
            self.end(index, with_machine, if self.is_calm { 0 } else { for_ms });
        }
    }

    fn end(&mut self, index: NodeIndex, with_machine: bool, for_ms: u64) {
        self.note(|| format!("{index} ends for {for_ms} ms"));
        self.nodes[index].end(with_machine, self.now_ms + for_ms);
        self.clients.lose(index);
    }

    fn deliver(&mut self, from: NodeIndex, outputs: Vec<Output>) {
        for output in outputs {
            match output {
                Output::Reply { ticket, outcomes } => {
                    self.note(|| format!("{from} answers {ticket:?}: {outcomes:?}"));
                    self.clients.replied(from, ticket, outcomes, self.now_ms);
                }
                Output::RequestedMembershipChange { batch, ended } => {
                    self.note(|| format!("{from} answers {batch:?}: {ended:?}"));
                    self.changes += usize::from(ended.is_ok());
                }
                Output::Envelope { to: Some(to), envelope } => {
                    self.network.send(from, to.0 as usize, &envelope, self.now_ms);
                }
                Output::Envelope { to: None, envelope } => {
                    let others = (0..self.nodes.len()).filter(|to| *to != from);
                    others.for_each(|to| self.network.send(from, to, &envelope, self.now_ms));
                }
            }
        }
    }

    fn ask_again(&mut self) {
        let (now, later) = std::mem::take(&mut self.clients.again)
            .into_iter()
            .partition(|_| self.random.chance(100));
        self.clients.again = later;
        let now: Vec<Attempt> = now;
        for attempt in now {
            let node = self.random.index(self.nodes.len());
            self.ask(node, false, vec![attempt]);
        }
    }

    fn fault(&mut self, fault: Fault) {
        let now_ms = self.now_ms;
        match fault {
            Fault::Cut { from, to } => drop(self.network.cuts.insert((from, to))),
            Fault::Isolate { node } => {
                for other in (0..self.nodes.len()).filter(|other| *other != node) {
                    self.network.cuts.extend([(node, other), (other, node)]);
                }
            }
            Fault::Heal => self.network.cuts.clear(),
            Fault::End { node, changes: 0, with_machine, for_ms } => {
                self.end(node, with_machine, for_ms);
            }
            Fault::End { node, changes, .. } => {
                let fuse = Some(changes);
                self.nodes[node].storage.set_faults(Faults { fuse, ..Faults::default() });
            }
            Fault::EndOwner { for_ms } => {
                if let Some(proposer) = self.proposer() {
                    self.end(proposer, true, for_ms);
                }
            }
            Fault::Disk { node, fail_permille, room_bytes, for_ms } => {
                let node = &mut self.nodes[node];
                let capacity_bytes = room_bytes.map(|room| node.storage.used_bytes() + room);
                let faults = Faults {
                    sync_permille: fail_permille,
                    change_permille: fail_permille / 4,
                    capacity_bytes,
                    fuse: None,
                };
                node.disk_faults = Some((faults, now_ms + for_ms));
                node.storage.set_faults(faults);
            }
            Fault::Pause { node, for_ms } => self.nodes[node].paused_until_ms = now_ms + for_ms,
            Fault::Jump { node, by_ms } => self.nodes[node].clock.wall_offset_ms += by_ms,
            Fault::Wipe { node, for_ms, is_early } => {
                // Before all nodes know a configuration, others may wait forever for the voter that
                // is lost.
                if is_early || self.nodes.iter().all(|node| node.has_configuration) {
                    self.nodes[node].wipe(now_ms + for_ms);
                    self.clients.lose(node);
                }
            }
        }
    }

    /// Finds a node that considers itself the proposer for the first key.
    fn proposer(&self) -> Option<NodeIndex> {
        let range = Range::of(KEYS[0].as_bytes());
        self.nodes.iter().position(|node| {
            let process = node.process.as_ref();
            process.is_some_and(|it| it.router.proposer(range) == Some(NodeId(it.store.voter.node)))
        })
    }
}
