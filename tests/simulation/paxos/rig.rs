//! A test rig for one process, in which the test plays all its peers.

use headcount_base::Name;
use headcount_paxos::configuration::{Configuration, VoterSet};
use headcount_paxos::message::{Message, Part, VoterRecord};
use headcount_paxos::operation::{Operation, Request};
use headcount_paxos::settings::{Now, PaxosSettings, TokenLimits};
use headcount_paxos::{
    Ballot, Engine, NodeId, OperationId, Outcome, ProcessId, Range, RecordBatch,
};

pub const ME: NodeId = NodeId(1);
pub const A: NodeId = NodeId(2);
pub const B: NodeId = NodeId(3);

pub struct Rig {
    pub engine: Engine,
    pub now: Now,
    pub sent: Vec<(NodeId, Part)>,
    pub records: Vec<VoterRecord>,
    pub outcomes: Vec<(u64, Outcome)>,
    /// Whether records are durable as soon as they are written.
    pub is_durable: bool,
    position: RecordBatch,
    settings: PaxosSettings,
    first: Configuration,
}

/// Settings without leases, so that the process sends only what a test causes.
pub const UNLEASED: PaxosSettings = PaxosSettings {
    tokens: TokenLimits { max: 1000, age_ms: 600_000 },
    operations_max: 1000,
    pipeline_max: 4,
    batch_max: 1024,
    cached_keys_max: 100_000,
    resend_ms: 100,
    backoff_min_ms: 4,
    backoff_max_ms: 500,
    collect_after_ms: 2000,
    lease_ms: 0,
    lease_drift_permille: 10,
};

pub fn key() -> Name {
    Name::from_slice(b"exact:k")
}

pub fn range() -> Range {
    Range::of(b"exact:k")
}

pub fn ballot(round: u64, node: NodeId) -> Ballot {
    Ballot { round, process: ProcessId { node, start: 1 } }
}

pub fn configuration(ids: &[u64], read: usize, write: usize) -> Configuration {
    let voters = ids.iter().map(|id| NodeId(*id)).collect();
    Configuration::first(VoterSet::new(voters, read, write).expect("quorums"))
}

impl Rig {
    /// Node 1 of the voters 1, 2 and 3, with majorities as quorums.
    pub fn new() -> Rig {
        Rig::with(configuration(&[1, 2, 3], 2, 2), UNLEASED)
    }

    pub fn with(configuration: Configuration, settings: PaxosSettings) -> Rig {
        let process = ProcessId { node: ME, start: 1 };
        Rig {
            engine: Engine::new(process, configuration.clone(), settings, 7),
            now: Now { unix_ms: 1_000_000, elapsed_ms: 1000, elapsed_us: 1_000_000 },
            sent: Vec::new(),
            records: Vec::new(),
            outcomes: Vec::new(),
            is_durable: true,
            position: RecordBatch(0),
            settings,
            first: configuration,
        }
    }

    /// Restarts the node with its records.
    pub fn restart(self) -> Rig {
        let process = ProcessId { node: ME, start: 2 };
        let configuration = self.first;
        let settings = self.settings;
        let mut rig = Rig::with(configuration.clone(), settings);
        rig.now = self.now;
        rig.engine = Engine::new(process, configuration, settings, 7);
        self.records.into_iter().for_each(|record| rig.engine.restore(record));
        rig.engine.start(rig.now);
        rig
    }

    pub fn submit(&mut self, id: u64, operation: Operation) {
        self.submit_request(id, Request { operation, token: None });
    }

    pub fn submit_request(&mut self, id: u64, request: Request) {
        let deadline_ms = self.now.elapsed_ms + 1000;
        self.engine.submit(OperationId(id), key(), request, deadline_ms);
        self.engine.flush(self.now);
        self.take();
    }

    pub fn handle(&mut self, from: NodeId, part: Part) {
        let configuration = self.engine.configuration().number;
        self.engine.handle(from, Message { configuration, parts: vec![part] }, self.now);
        self.engine.flush(self.now);
        self.take();
    }

    /// Delivers the same message from A and from B.
    pub fn handle_both(&mut self, part: &Part) {
        self.handle(A, part.clone());
        self.handle(B, part.clone());
    }

    /// Lets time pass, with a tick every 5 ms.
    pub fn pass(&mut self, ms: u64) {
        for _ in 0..ms / 5 {
            self.now.elapsed_ms += 5;
            self.now.elapsed_us += 5000;
            self.now.unix_ms += 5;
            self.engine.tick(self.now);
            self.engine.flush(self.now);
            self.take();
        }
    }

    pub fn take(&mut self) {
        loop {
            let (messages, written) = (self.engine.take_messages(), self.engine.take_records());
            let outcomes = self.engine.take_outcomes();
            if messages.is_empty() && written.is_none() && outcomes.is_empty() {
                return;
            }
            for (to, message) in messages {
                self.sent.extend(message.parts.into_iter().map(|part| (to, part)));
            }
            if let Some((position, records)) = written {
                self.records.extend(records);
                self.position = position;
                if self.is_durable {
                    self.persist();
                }
            }
            self.outcomes.extend(outcomes.into_iter().map(|(id, outcome)| (id.0, outcome)));
        }
    }

    /// Makes all records durable.
    pub fn persist(&mut self) {
        self.engine.persisted(self.position, self.now);
        self.engine.flush(self.now);
        if !self.is_durable {
            self.take();
        }
    }

    /// Takes the messages that were sent to one node since the last call.
    pub fn said_to(&mut self, node: NodeId) -> Vec<Part> {
        let (said, rest) =
            std::mem::take(&mut self.sent).into_iter().partition(|(to, _)| *to == node);
        self.sent = rest;
        let said: Vec<(NodeId, Part)> = said;
        said.into_iter().map(|(_, part)| part).collect()
    }

    pub fn ended(&mut self) -> Vec<(u64, Outcome)> {
        std::mem::take(&mut self.outcomes)
    }
}
