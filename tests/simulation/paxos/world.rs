//! A simulated cluster of protocol cores: processes, their disks and the network in virtual time.

use crate::paxos::random::Random;
use headcount_paxos::change::VoterChange;
use headcount_paxos::configuration::{Configuration, VoterSet};
use headcount_paxos::message::{Message, VoterRecord};
use headcount_paxos::settings::{Now, PaxosSettings};
use headcount_paxos::wire;
use headcount_paxos::{Engine, NodeId, OperationId, Outcome, ProcessId, RecordBatch};
use std::collections::{BTreeMap, VecDeque};

/// What a schedule is drawn from. Probabilities are in thousandths.
#[derive(Clone, Copy, Debug)]
pub struct Profile {
    pub voters: u64,
    pub read: usize,
    pub write: usize,
    pub lost: u64,
    pub doubled: u64,
    /// Maximum delay of most messages.
    pub delay_ms: u64,
    /// Maximum duration of a write to disk.
    pub disk_ms: u64,
    /// Probability per millisecond that a process crashes and loses its unsynced records.
    pub crashes: u64,
    /// Maximum time until a crashed process restarts.
    pub pause_ms: u64,
    /// Probability per millisecond that a node is cut off for a while.
    pub cuts: u64,
    /// Whether clients use all nodes equally, and not mostly the same one.
    pub rivalry: bool,
    pub tokens: bool,
    pub clients: u64,
    pub deletes: bool,
    /// Duration of leases. With 0 there are none.
    pub lease_ms: u64,
    /// Number of nodes that do not vote at first.
    pub spares: u64,
    /// Probability per millisecond that an operator requests other voters.
    pub changes: u64,
    /// Whether one node loses its disk during the run.
    pub wipes: bool,
}

struct Node {
    id: NodeId,
    engine: Option<Engine>,
    starts: u64,
    durable: Vec<VoterRecord>,
    /// Batches that are being written, with the time at which each is durable.
    writing: VecDeque<(u64, RecordBatch, Vec<VoterRecord>)>,
    cut_until_ms: u64,
    starts_at_ms: u64,
}

/// Difference between the id of a node that has lost its disk and its new one.
const NEXT_LIFE: u64 = 100;

/// Index of the node that has this id, or had it before its disk was lost.
fn place(id: NodeId) -> usize {
    (id.0 % NEXT_LIFE) as usize
}

pub struct World {
    pub profile: Profile,
    pub random: Random,
    pub now_ms: u64,
    nodes: Vec<Node>,
    /// Messages in transit, in the order of their arrival.
    network: BTreeMap<(u64, u64), (NodeId, NodeId, Message)>,
    sent: u64,
    /// The outcomes of operations since they were last taken.
    pub outcomes: Vec<(OperationId, Outcome)>,
    /// Whether all faults are over.
    pub calm: bool,
    is_wiped: bool,
    /// The node that has lost its disk in this step.
    wiped: Option<usize>,
}

const SETTINGS: PaxosSettings = PaxosSettings {
    tokens: headcount_paxos::settings::TokenLimits { max: 1000, age_ms: 1_000_000 },
    operations_max: 1000,
    pipeline_max: 4,
    batch_max: 8,
    // No registers are cached, so that they are read again under the same ballot.
    cached_keys_max: 0,
    resend_ms: 30,
    backoff_min_ms: 4,
    backoff_max_ms: 200,
    collect_after_ms: 100,
    lease_ms: 0,
    lease_drift_permille: 10,
};

impl World {
    pub fn new(profile: Profile, seed: u64) -> World {
        let nodes = (0..profile.voters + profile.spares).map(|id| Node {
            id: NodeId(id),
            engine: None,
            starts: 0,
            durable: Vec::new(),
            writing: VecDeque::new(),
            cut_until_ms: 0,
            starts_at_ms: 0,
        });
        World {
            profile,
            random: Random::new(seed),
            now_ms: 1,
            nodes: nodes.collect(),
            network: BTreeMap::new(),
            sent: 0,
            outcomes: Vec::new(),
            calm: false,
            is_wiped: false,
            wiped: None,
        }
    }

    fn now(&self) -> Now {
        Now {
            unix_ms: 1_000_000 + self.now_ms,
            elapsed_ms: self.now_ms,
            elapsed_us: self.now_ms * 1000,
        }
    }

    /// The engine of a node, if its process is running.
    pub fn engine(&mut self, node: usize) -> Option<&mut Engine> {
        self.nodes[node].engine.as_mut()
    }

    pub fn runs(&self, node: usize) -> bool {
        self.nodes[node].engine.is_some()
    }

    pub fn nodes(&self) -> usize {
        self.nodes.len()
    }

    /// Advances time by one millisecond. Returns the nodes that crashed.
    pub fn step(&mut self) -> Vec<usize> {
        self.now_ms += 1;
        let crashed = self.trouble();
        self.deliver();
        for node in 0..self.nodes.len() {
            self.start(node);
            self.sync(node);
            self.run(node);
        }
        crashed
    }

    /// The latest configuration that any process has adopted.
    pub fn configuration(&self) -> Option<&Configuration> {
        let engines = self.nodes.iter().filter_map(|node| node.engine.as_ref());
        engines.map(Engine::configuration).max_by_key(|configuration| configuration.number)
    }

    /// Requests a change of voters at a random node. At least three voters remain, because one of
    /// them may have lost its disk.
    fn change_voters(&mut self) {
        if self.calm || !self.random.permille(self.profile.changes) {
            return;
        }
        let asked = self.random.below(self.nodes.len() as u64) as usize;
        let ids: Vec<NodeId> = self.nodes.iter().map(|node| node.id).collect();
        let Some(engine) = &mut self.nodes[asked].engine else { return };
        let voters: Vec<_> = engine.configuration().voters().into_iter().collect();
        let others: Vec<_> = ids.iter().filter(|id| !voters.contains(id)).collect();
        let pick = |random: &mut Random, count: usize| random.below(count as u64) as usize;
        let lost = voters.iter().find(|id| !ids.contains(id));
        let (adds, removes) = match (lost, self.random.below(3)) {
            (Some(_), _) | (None, 0) => (true, true),
            (None, 1) => (true, false),
            (None, _) => (false, voters.len() > 3),
        };
        let add = others.get(pick(&mut self.random, others.len())).filter(|_| adds);
        let remove = voters[pick(&mut self.random, voters.len())];
        let remove = (removes && (add.is_some() || !adds)).then(|| *lost.unwrap_or(&remove));
        let add = add.map(|id| (**id, Default::default()));
        // The request may be refused, for example while another change is in progress.
        let _ = engine.change(&VoterChange { add, remove }, self.now_ms + 300);
    }

    /// Makes one node lose its disk and return with a new id.
    fn wipe(&mut self) {
        if self.calm || !self.profile.wipes || self.is_wiped || !self.random.permille(3) {
            return;
        }
        self.is_wiped = true;
        let lost = self.random.below(self.nodes.len() as u64) as usize;
        let node = &mut self.nodes[lost];
        (node.engine, node.starts) = (None, 0);
        node.id.0 += NEXT_LIFE;
        node.durable.clear();
        node.writing.clear();
        self.wiped = Some(lost);
    }

    fn trouble(&mut self) -> Vec<usize> {
        self.change_voters();
        self.wipe();
        let mut crashed: Vec<usize> = self.wiped.take().into_iter().collect();
        for node in 0..self.nodes.len() {
            if !self.calm
                && self.nodes[node].engine.is_some()
                && self.random.permille(self.profile.crashes)
            {
                let pause_ms = 1 + self.random.below(self.profile.pause_ms);
                let node_state = &mut self.nodes[node];
                node_state.engine = None;
                node_state.writing.clear();
                node_state.starts_at_ms = self.now_ms + pause_ms;
                crashed.push(node);
            }
            if !self.calm && self.random.permille(self.profile.cuts) {
                self.nodes[node].cut_until_ms = self.now_ms + self.random.below(150);
            }
        }
        crashed
    }

    fn start(&mut self, node: usize) {
        if self.nodes[node].engine.is_some() || self.now_ms < self.nodes[node].starts_at_ms {
            return;
        }
        let ids = (0..self.profile.voters).map(NodeId).collect();
        let set = VoterSet::new(ids, self.profile.read, self.profile.write).expect("quorums");
        let seed = self.random.next();
        let state = &mut self.nodes[node];
        state.starts += 1;
        let process = ProcessId { node: state.id, start: state.starts };
        let settings = PaxosSettings { lease_ms: self.profile.lease_ms, ..SETTINGS };
        let mut engine = Engine::new(process, Configuration::first(set), settings, seed);
        state.durable.iter().cloned().for_each(|record| engine.restore(record));
        engine.start(Now { elapsed_ms: self.now_ms, ..Now::default() });
        state.engine = Some(engine);
    }

    fn sync(&mut self, node: usize) {
        let now = self.now();
        let state = &mut self.nodes[node];
        while state.writing.front().is_some_and(|(at_ms, ..)| *at_ms <= now.elapsed_ms) {
            let Some((_, position, records)) = state.writing.pop_front() else { break };
            state.durable.extend(records);
            if let Some(engine) = &mut state.engine {
                engine.persisted(position, now);
            }
        }
    }

    fn run(&mut self, node: usize) {
        let now = self.now();
        let (ticks, flushes) = (now.elapsed_ms.is_multiple_of(5), self.random.permille(700));
        let Some(engine) = &mut self.nodes[node].engine else { return };
        if ticks {
            engine.tick(now);
        }
        if flushes {
            engine.flush(now);
        }
        self.take_output(node);
    }

    fn take_output(&mut self, node: usize) {
        let id = self.nodes[node].id;
        let Some(engine) = &mut self.nodes[node].engine else { return };
        let (messages, written) = (engine.take_messages(), engine.take_records());
        self.outcomes.append(&mut engine.take_outcomes());
        messages.into_iter().for_each(|(to, message)| self.send(id, to, message));
        if let Some((position, records)) = written {
            for record in &records {
                let bytes = wire::encode_record(record);
                assert_eq!(wire::decode_record(&bytes).as_ref(), Ok(record));
            }
            let mut at_ms = self.now_ms + self.random.below(self.profile.disk_ms + 1);
            let writing = &mut self.nodes[node].writing;
            at_ms = at_ms.max(writing.back().map_or(0, |(last_ms, ..)| *last_ms));
            writing.push_back((at_ms, position, records));
        }
    }

    fn send(&mut self, from: NodeId, to: NodeId, message: Message) {
        let bytes = wire::encode_message(&message);
        assert_eq!(wire::decode_message(&bytes).as_ref(), Ok(&message));
        let copies = 1 + u64::from(!self.calm && self.random.permille(self.profile.doubled));
        for _ in 0..copies {
            if !self.calm && self.random.permille(self.profile.lost) {
                continue;
            }
            // Most messages are fast, and a few are very late.
            let slowest = if self.random.permille(50) { 8 } else { 1 };
            let at_ms = self.now_ms + 1 + self.random.below(self.profile.delay_ms * slowest);
            self.sent += 1;
            self.network.insert((at_ms, self.sent), (from, to, message.clone()));
        }
    }

    fn deliver(&mut self) {
        let now = self.now();
        while let Some(next) = self.network.first_entry() {
            if next.key().0 > self.now_ms {
                break;
            }
            let (from, to, message) = next.remove();
            let is_cut =
                |node: NodeId| !self.calm && self.nodes[place(node)].cut_until_ms > self.now_ms;
            if is_cut(from) || is_cut(to) {
                continue;
            }
            let node = &mut self.nodes[place(to)];
            if let Some(engine) = node.engine.as_mut().filter(|_| node.id == to) {
                engine.handle(from, message, now);
            }
        }
    }
}
