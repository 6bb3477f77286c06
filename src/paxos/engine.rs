//! The Paxos state machine of one process: its acceptor, if the node votes, and a proposer for each
//! range. The driver passes in messages, operations, the time and the progress of the disk, and
//! takes out messages, records and outcomes.
//!
//! The driver calls `new`, then `restore` for each record on disk, then `start`. After any later
//! call it takes the messages, records and outcomes. Messages may be lost, duplicated and
//! reordered. The engine can be used while records are being written, so accepts reach the other
//! voters before this node's own fsync has ended.
//!
//! All memory is bounded: unfinished operations, states in flight, replies that wait for the disk,
//! tokens, lineages and cached registers. `PaxosSettings` has most of the limits.
//!
//! A snapshot has a range's floor after its states, because states are restored as accepts, which
//! the floor would refuse.

use super::acceptor::{Acceptor, LeaseRequest, PrepareRequest};
use super::configuration::Configuration;
use super::lease::{self, LEASE_MAX_MS};
use super::message::{Message, Part, VoterRecord};
use super::operation::Request;
use super::outbox::RecordBatch;
use super::proposer::{PendingOperation, Promise, Proposer};
use super::register::State;
use super::settings::{Now, PaxosSettings};
use super::shared::{EngineCounts, OperationId, Outcome, SharedState};
use super::voters::Voters;
use super::{Ballot, NodeId, ProcessId, Range, Times, Version};
use headcount_base::Name;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The Paxos state machine of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Engine {
    pub(super) shared: SharedState,
    pub(super) acceptor: Acceptor,
    pub(super) proposers: BTreeMap<Range, Proposer>,
    /// Ranges whose proposers can make progress at the next flush.
    pub(super) ready: BTreeSet<Range>,
    pub(super) votes: bool,
    /// The next range to be swept for abandoned tombstones.
    swept: Range,
    pub(super) voters: Voters,
}

impl Engine {
    /// Creates the state machine of a process without restored records. `bootstrap` is in force
    /// until a later configuration is learned; if there are records to restore, it must be the
    /// first configuration among them. `seed` seeds the random backoff.
    pub fn new(
        process: ProcessId,
        bootstrap: Configuration,
        settings: PaxosSettings,
        seed: u64,
    ) -> Engine {
        let since = bootstrap.members.get(&process.node).map_or(0, |member| member.since);
        Engine {
            shared: SharedState::new(process, bootstrap, settings, seed),
            acceptor: Acceptor::new(since),
            proposers: BTreeMap::new(),
            ready: BTreeSet::new(),
            votes: true,
            swept: Range(0),
            voters: Voters::default(),
        }
    }

    /// Restores a record that an earlier process of this node made durable. The driver passes all
    /// records in the order in which they were written, before any other call. Repeated records, as
    /// in a snapshot, are harmless.
    pub fn restore(&mut self, record: VoterRecord) {
        match record {
            VoterRecord::Rounds { up_to } => self.shared.restore_rounds(up_to),
            VoterRecord::Configuration(configuration) => {
                if configuration.number > self.shared.configuration.number {
                    self.adopt(configuration, 0);
                }
            }
            record => self.acceptor.restore(record),
        }
    }

    /// Starts the process after the last restored record. As a voter it stays quiet for as long as
    /// a lease may be in force that an earlier process of this node granted.
    pub fn start(&mut self, now: Now) {
        self.acceptor.start(now.elapsed_ms);
        self.start_handover(now);
    }

    /// Returns the records for a snapshot that do not belong to a range.
    pub fn records(&self) -> Vec<VoterRecord> {
        let configuration = VoterRecord::Configuration(self.shared.configuration.clone());
        vec![self.shared.rounds_record(), configuration, self.acceptor.record()]
    }

    /// Returns the records of one range for a snapshot. Other ranges may change between two calls.
    pub fn records_of(&self, range: Range) -> impl Iterator<Item = VoterRecord> {
        self.acceptor.records_of(range)
    }

    /// Submits an operation. Nothing is sent before [`flush`](Engine::flush), so operations that
    /// arrive until then share a round. [`take_outcomes`](Engine::take_outcomes) returns its
    /// outcome, at the latest after the first [`tick`](Engine::tick) at or after `deadline_ms` (in
    /// terms of [`Now::elapsed_ms`]).
    pub fn submit(&mut self, id: OperationId, key: Name, request: Request, deadline_ms: u64) {
        self.shared.pending += 1;
        if self.shared.pending > self.shared.settings.operations_max {
            return self.shared.end(id, Outcome::NoQuorum);
        }
        self.enqueue(key, PendingOperation::new(id, request, deadline_ms));
    }

    pub(super) fn enqueue(&mut self, key: Name, pending: PendingOperation) {
        let range = Range::of(&key);
        self.proposer(range).submit(key, pending);
        self.ready.insert(range);
    }

    /// Ranges with operations that wait for this node to get a ballot.
    pub fn ranges_without_ballot(&self) -> Vec<Range> {
        let waits =
            |(range, proposer): (&Range, &Proposer)| proposer.waits_for_ballot().then_some(*range);
        self.proposers.iter().filter_map(waits).collect()
    }

    /// Takes back the operations of a range that waits for a ballot, so that they can be forwarded
    /// to another node. Operations that were ever proposed stay. The operations of one key are
    /// returned together or not at all, to keep their order, and only if `may_go` allows it for all
    /// of them.
    pub fn withdraw(
        &mut self,
        range: Range,
        may_go: impl Fn(OperationId) -> bool,
    ) -> Vec<(OperationId, Name, Request)> {
        let proposer =
            self.proposers.get_mut(&range).filter(|proposer| proposer.waits_for_ballot());
        let withdrawn = proposer.map(|proposer| proposer.withdraw(may_go)).unwrap_or_default();
        self.shared.pending = self.shared.pending.saturating_sub(withdrawn.len());
        withdrawn
    }

    /// Handles a message of another process. Replies are generated at once; new proposals and reads
    /// wait for the next flush.
    pub fn handle(&mut self, from: NodeId, message: Message, now: Now) {
        let own = self.shared.configuration.number;
        if message.configuration < own {
            let newer = Part::Configuration(self.shared.configuration.clone());
            return self.shared.outbox.send_when_durable(from, newer);
        }
        if message.configuration > own {
            // The sender replies to an outdated configuration with its newer one.
            let older = Part::Configuration(self.shared.configuration.clone());
            self.shared.outbox.send_when_durable(from, older);
        }
        for part in message.parts {
            let is_news = matches!(part, Part::Configuration(_));
            if is_news || message.configuration == self.shared.configuration.number {
                self.handle_part(from, part, now);
            }
        }
        self.deliver_to_self(now);
    }

    /// Reports that all records up to `position` are durable.
    pub fn persisted(&mut self, position: RecordBatch, now: Now) {
        self.shared.outbox.persisted(position);
        self.deliver_to_self(now);
    }

    /// Proposes and reads for all waiting operations, with one message to each voter. The driver
    /// calls this when it has nothing else to do, so that operations that arrive during a round
    /// share the next one.
    pub fn flush(&mut self, now: Now) {
        for range in std::mem::take(&mut self.ready) {
            if let Some(proposer) = self.proposers.get_mut(&range) {
                proposer.advance(&mut self.shared, now);
                if proposer.is_ready() {
                    self.ready.insert(range);
                }
            }
        }
        self.deliver_to_self(now);
    }

    /// Ends operations whose deadline has passed and resends unanswered requests. The driver calls
    /// this every few milliseconds.
    pub fn tick(&mut self, now: Now) {
        for (range, proposer) in &mut self.proposers {
            proposer.tick(&mut self.shared, now);
            if proposer.is_ready() {
                self.ready.insert(*range);
            }
        }
        self.sweep(now);
        self.hand_over(now);
        self.deliver_to_self(now);
    }

    /// Stops voting until the next start. The driver calls this after a failed write or fsync, when
    /// the contents of the disk are uncertain.
    pub(crate) fn stop_voting(&mut self) {
        self.votes = false;
    }

    /// Returns the messages produced since the last call, at most one for each node. Everything
    /// that they reflect is already durable.
    pub fn take_messages(&mut self) -> Vec<(NodeId, Message)> {
        let configuration = self.shared.configuration.number;
        let sent = self.shared.outbox.take().into_iter();
        sent.map(|(to, parts)| (to, Message { configuration, parts })).collect()
    }

    /// Returns the records produced since the last call. The driver writes them in order, makes
    /// them durable, and then calls [`persisted`](Engine::persisted) with their position.
    pub fn take_records(&mut self) -> Option<(RecordBatch, Vec<VoterRecord>)> {
        self.shared.outbox.take_records()
    }

    /// Returns the operations that have ended since the last call.
    pub fn take_outcomes(&mut self) -> Vec<(OperationId, Outcome)> {
        std::mem::take(&mut self.shared.outcomes)
    }

    pub fn configuration(&self) -> &Configuration {
        &self.shared.configuration
    }

    pub fn counts(&self) -> EngineCounts {
        self.shared.counts
    }

    /// Latencies of quorums since the start.
    pub fn times(&self) -> Times {
        self.shared.times
    }

    /// Number of ranges for which this node holds a lease, and for which it has granted one.
    pub fn leases(&self, now: Now) -> (usize, usize) {
        let configuration = &self.shared.configuration;
        let holds = |proposer: &&Proposer| proposer.holds_lease(configuration, now.elapsed_ms);
        let held = self.proposers.values().filter(holds).count();
        (held, self.acceptor.leases(now.elapsed_ms))
    }

    /// Number of tokens in the registers that this node stores as a voter.
    pub fn tokens(&self) -> usize {
        self.acceptor.tokens()
    }

    /// Number of operations that have not ended.
    pub fn pending(&self) -> usize {
        self.shared.pending
    }

    /// Whether no work depends on the passing of time.
    pub(crate) fn is_idle(&self) -> bool {
        self.shared.pending == 0
            && self.shared.configuration.is_stable()
            && self.ready.is_empty()
            && self.proposers.values().all(Proposer::is_idle)
            && self.acceptor.tombstones() == 0
    }

    /// Number of registers that this node stores as a voter, tombstones included.
    pub fn registers(&self) -> usize {
        self.acceptor.len()
    }

    /// Number of stored tombstones, which wait to be collected.
    pub fn tombstones(&self) -> usize {
        self.acceptor.tombstones()
    }

    /// The highest ballot known for a range, or [`Ballot::NONE`]. Its node is the one to forward
    /// operations to.
    pub fn ballot(&self, range: Range) -> Ballot {
        let own = self.proposers.get(&range).and_then(Proposer::ballot);
        self.acceptor.promise(range).max(own.unwrap_or_default())
    }

    /// A voter through which the range's leaseholder can be reached. The voter has refused this
    /// node's ballot and renewed the other lease since, which shows that it reaches the
    /// leaseholder.
    pub fn lease_detour(&self, range: Range) -> Option<NodeId> {
        self.proposers.get(&range).and_then(Proposer::lease_detour)
    }

    /// The version and state that this voter stores for a key, whether chosen or not.
    pub fn held(&self, key: &[u8]) -> Option<&(Version, Arc<State>)> {
        self.acceptor.held(key)
    }

    /// Resumes the collection of abandoned tombstones, one range per call. Their proposer has ended
    /// or lost its ballot. The node with the latest promise starts first; the others wait ten times
    /// as long.
    fn sweep(&mut self, now: Now) {
        let range = self.swept;
        self.swept = Range(range.0.wrapping_add(1));
        if range == Range(0) {
            self.look_for_change(now);
        }
        let is_last = self.acceptor.promise(range).process.node == self.shared.node();
        let delay_ms = self.shared.settings.collect_after_ms * if is_last { 1 } else { 10 };
        let before_ms = now.unix_ms.saturating_sub(delay_ms);
        let limits = self.shared.settings.tokens;
        for key in self.acceptor.abandoned_tombstones(range, &limits, now.unix_ms, before_ms) {
            self.proposer(range).sweep(&key);
            self.ready.insert(range);
        }
    }

    fn proposer(&mut self, range: Range) -> &mut Proposer {
        self.proposers.entry(range).or_insert_with(|| Proposer::new(range))
    }

    /// Delivers messages between this node's own proposers and acceptor until none are left.
    fn deliver_to_self(&mut self, now: Now) {
        let me = self.shared.node();
        loop {
            while let Some(part) = self.shared.outbox.take_to_self() {
                self.handle_part(me, part, now);
            }
            let ended = std::mem::take(&mut self.shared.own_outcomes);
            if ended.is_empty() {
                return;
            }
            ended.into_iter().for_each(|(id, outcome)| self.handle_own_outcome(id, outcome, now));
        }
    }

    fn handle_part(&mut self, from: NodeId, part: Part, now: Now) {
        match part {
            Part::Prepare { .. }
            | Part::Read { .. }
            | Part::Accept { .. }
            | Part::Lease { .. }
            | Part::Collect { .. } => self.handle_acceptor_part(from, part, now),
            Part::Promised { range, .. }
            | Part::Values { range, .. }
            | Part::Accepted { range, .. }
            | Part::Leased { range, .. }
            | Part::Collected { range, .. }
            | Part::Nack { range, .. } => self.handle_proposer_part(from, range, part, now),
            Part::Configuration(_) | Part::Copy { .. } | Part::Copied { .. } | Part::HandedOver => {
                self.handle_voters_part(from, part, now)
            }
        }
    }

    /// Handles a request to this node's acceptor.
    fn handle_acceptor_part(&mut self, from: NodeId, part: Part, now: Now) {
        if !self.votes || !self.shared.configuration.is_voter(self.shared.node()) {
            return;
        }
        let (outbox, elapsed_ms) = (&mut self.shared.outbox, now.elapsed_ms);
        match part {
            Part::Prepare { range, ballot, request, keys } => {
                let prepare = PrepareRequest { range, ballot, request, keys };
                self.acceptor.prepare(from, prepare, elapsed_ms, outbox);
                self.shared.note_ballot(ballot);
            }
            Part::Read { range, request, keys } => {
                self.acceptor.read(from, range, request, keys, outbox);
            }
            Part::Accept { range, ballot, entries } => {
                self.acceptor.accept(from, range, ballot, entries, elapsed_ms, outbox);
            }
            Part::Collect { range, step, keys } => {
                self.acceptor.collect(from, range, step, keys, outbox);
            }
            Part::Lease { range, ballot, sent_ms, term_ms } if term_ms <= LEASE_MAX_MS => {
                let term_ms = lease::voters_term_ms(term_ms, &self.shared.settings);
                let lease = LeaseRequest { range, ballot, sent_ms, term_ms };
                self.acceptor.lease(from, lease, elapsed_ms, outbox);
            }
            _ => {}
        }
    }

    /// Handles a voter's reply to one of this node's proposers.
    fn handle_proposer_part(&mut self, from: NodeId, range: Range, part: Part, now: Now) {
        let Some(proposer) = self.proposers.get_mut(&range) else { return };
        let shared = &mut self.shared;
        match part {
            Part::Promised { ballot, request, floor, held, .. } => {
                let promise = Promise { ballot, request, floor, held };
                proposer.promised(from, promise, shared, now);
            }
            Part::Values { request, held, .. } => proposer.values(from, request, held, shared, now),
            Part::Accepted { ballot, verdicts, .. } => {
                proposer.accepted(from, ballot, verdicts, shared, now);
            }
            Part::Leased { ballot, sent_ms, .. } => proposer.leased(from, ballot, sent_ms, shared),
            Part::Collected { step, keys, .. } => proposer.collected(from, step, keys, shared),
            Part::Nack { ballot, promise, wait_ms, .. } => {
                shared.note_ballot(promise);
                proposer.refused(from, ballot, promise, wait_ms, shared, now);
            }
            _ => {}
        }
        if proposer.is_ready() {
            self.ready.insert(range);
        }
    }
}
