//! The proposer of one range (rules 6 to 8 of docs/design/paxos.md). It takes a ballot, recovers
//! each register that is used, and then proposes one state after another without a new prepare
//! phase.

mod answers;
mod lease_detour;
mod proposal_chain;
mod queue;
mod reading;
mod recovery;
mod timers;
mod tombstones;

use super::collection::Collecting;
use super::configuration::Configuration;
use super::lease::Lease;
use super::message::{AcceptEntry, Part, RequestId};
use super::operation::Request;
use super::settings::Now;
use super::shared::{OperationId, SharedState};
use super::{Ballot, RANGES, Range, Version};
pub(super) use answers::Promise;
use headcount_base::Name;
use lease_detour::LeaseDetour;
pub(super) use queue::PendingOperation;
use queue::{KeyQueue, KeyStep, RegisterKnowledge};
use reading::ReadRound;
use recovery::Recovery;
use std::collections::{BTreeMap, BTreeSet};

/// Executes operations on the keys of one range.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Proposer {
    range: Range,
    /// The current ballot, whether prepared or not; `None` before the first one and after a
    /// refusal.
    ballot: Option<Ballot>,
    /// `seq` of the last state proposed with the ballot, across all keys.
    seq: u64,
    queues: BTreeMap<Name, KeyQueue>,
    /// Keys for which the next flush may make progress.
    ready: BTreeSet<Name>,
    /// Keys with unfinished operations.
    busy: BTreeSet<Name>,
    /// Number of ballots refused since a state was last chosen.
    refusals: u32,
    /// End of the backoff before the next ballot.
    not_before_ms: u64,
    /// Tombstones that are being collected.
    collecting: BTreeMap<Name, Collecting>,
    /// Abandoned tombstones that must be chosen again before they can be collected.
    sweeping: BTreeSet<Name>,
    /// The lease of the current ballot.
    lease: Lease,
    /// A detour to another leaseholder while its lease blocks this proposer.
    lease_detour: LeaseDetour,
    /// When the proposer last had something to do.
    used_ms: u64,
}

/// The requests of one flush to all voters, with one part of each kind for all keys together.
#[derive(Default)]
struct FlushRequests {
    read: Option<RequestId>,
    read_keys: Vec<Name>,
    recover: Option<RequestId>,
    recover_keys: Vec<Name>,
    entries: Vec<AcceptEntry>,
}

impl Proposer {
    pub(super) fn new(range: Range) -> Proposer {
        Proposer {
            range,
            ballot: None,
            seq: 0,
            queues: BTreeMap::new(),
            ready: BTreeSet::new(),
            busy: BTreeSet::new(),
            refusals: 0,
            not_before_ms: 0,
            collecting: BTreeMap::new(),
            sweeping: BTreeSet::new(),
            lease: Lease::default(),
            lease_detour: LeaseDetour::default(),
            used_ms: 0,
        }
    }

    /// The ballot, if this process is the range's proposer. A ballot that is not prepared yet does
    /// not count: another lease may block it for as long as that lease is renewed.
    pub(super) fn ballot(&self) -> Option<Ballot> {
        self.ballot.filter(|_| self.seq > 0)
    }

    /// See [`Engine::lease_detour`](super::Engine::lease_detour).
    pub(super) fn lease_detour(&self) -> Option<super::NodeId> {
        self.lease_detour.through().filter(|_| self.ballot().is_none())
    }

    /// Whether the proposer may answer reads without asking the voters.
    pub(super) fn holds_lease(&self, configuration: &Configuration, elapsed_ms: u64) -> bool {
        self.lease.is_held(configuration, elapsed_ms)
    }

    pub(super) fn is_ready(&self) -> bool {
        !self.ready.is_empty()
    }

    /// Whether no work depends on the passing of time.
    pub(super) fn is_idle(&self) -> bool {
        self.busy.is_empty() && self.collecting.is_empty()
    }

    pub(super) fn submit(&mut self, key: Name, pending: PendingOperation) {
        self.queues.entry(key.clone()).or_default().waiting.push_back(pending);
        self.ready.insert(key.clone());
        self.busy.insert(key);
    }

    pub(super) fn waits_for_ballot(&self) -> bool {
        !self.busy.is_empty() && self.ballot().is_none()
    }

    /// See [`Engine::withdraw`](super::Engine::withdraw).
    pub(super) fn withdraw(
        &mut self,
        may_go: impl Fn(OperationId) -> bool,
    ) -> Vec<(OperationId, Name, Request)> {
        let mut withdrawn = Vec::new();
        for key in &self.busy {
            let operations = self.queues.get_mut(key).map(|queue| queue.withdraw(&may_go));
            let named = |pending: PendingOperation| (pending.id, key.clone(), pending.request);
            withdrawn.extend(operations.into_iter().flatten().map(named));
        }
        withdrawn
    }

    /// Makes progress on all ready keys, with one message to each voter.
    pub(super) fn advance(&mut self, shared: &mut SharedState, now: Now) {
        let mut turn = FlushRequests::default();
        if !self.ready.is_empty() {
            self.used_ms = now.elapsed_ms;
        }
        for key in std::mem::take(&mut self.ready) {
            self.step(key, &mut turn, shared, now);
        }
        let FlushRequests { read, read_keys, recover, recover_keys, entries } = turn;
        let range = self.range;
        if let Some(request) = read {
            shared.send_to_voters(&Part::Read { range, request, keys: read_keys });
        }
        let Some(ballot) = self.ballot else { return };
        if let Some(request) = recover {
            // The reserved rounds must be durable before a ballot with one of them is used.
            let part = Part::Prepare { range, ballot, request, keys: recover_keys };
            shared.send_to_voters_when_durable(&part);
        }
        if !entries.is_empty() {
            shared.send_to_voters(&Part::Accept { range, ballot, entries });
        }
        self.renew(shared, now);
        self.evict_idle(shared);
    }

    fn step(&mut self, key: Name, turn: &mut FlushRequests, shared: &mut SharedState, now: Now) {
        let Some(queue) = self.queues.get_mut(&key) else { return };
        let is_leased = self.lease.is_held(&shared.configuration, now.elapsed_ms);
        if is_leased {
            queue.answer_leased(shared, now);
        }
        match queue.next_step(shared.settings.pipeline_max, is_leased) {
            KeyStep::Nothing => {}
            KeyStep::Read => {
                let request = *turn.read.get_or_insert_with(|| shared.next_request());
                let operations = std::mem::take(&mut queue.waiting).into();
                queue.reading = Some(ReadRound::new(request, operations, now.elapsed_ms));
                turn.read_keys.push(key);
            }
            KeyStep::Recover => {
                if !take_ballot(&mut self.ballot, &mut self.seq, self.not_before_ms, shared, now) {
                    self.ready.insert(key);
                    return;
                }
                let request = *turn.recover.get_or_insert_with(|| shared.next_request());
                queue.register = RegisterKnowledge::Recovering(Recovery::new(request, now));
                turn.recover_keys.push(key);
            }
            KeyStep::Propose => {
                let (Some(ballot), RegisterKnowledge::Known(chain)) =
                    (self.ballot, &mut queue.register)
                else {
                    return;
                };
                self.seq += 1;
                let version = Version { ballot, seq: self.seq };
                turn.entries.push(chain.propose(&key, version, &mut queue.waiting, shared, now));
                queue.reads_need_ballot = false;
                queue.swept = false;
                if !queue.waiting.is_empty() {
                    self.ready.insert(key);
                }
            }
        }
    }

    /// Requests the lease, or its renewal, while the range is in use and the ballot is prepared.
    pub(super) fn renew(&mut self, shared: &mut SharedState, now: Now) {
        let (settings, elapsed_ms) = (shared.settings, now.elapsed_ms);
        let Some(ballot) = self.ballot.filter(|_| self.seq > 0 && settings.lease_ms > 0) else {
            return;
        };
        if elapsed_ms < self.used_ms + settings.lease_ms
            && self.lease.begin_renewal(&settings, elapsed_ms)
        {
            let (range, sent_ms, term_ms) = (self.range, elapsed_ms, settings.lease_ms);
            shared.send_to_voters(&Part::Lease { range, ballot, sent_ms, term_ms });
        }
    }

    /// Limits the number of idle registers whose last state is cached.
    fn evict_idle(&mut self, shared: &SharedState) {
        let needed = self.busy.len() + self.collecting.len();
        if self.queues.len() > shared.settings.cached_keys_max / RANGES + needed {
            let collecting = &self.collecting;
            self.queues.retain(|key, queue| queue.is_pending() || collecting.contains_key(key));
        }
    }
}

/// Takes a new ballot if there is none. Returns false during the backoff.
fn take_ballot(
    ballot: &mut Option<Ballot>,
    seq: &mut u64,
    not_before_ms: u64,
    shared: &mut SharedState,
    now: Now,
) -> bool {
    if ballot.is_none() && now.elapsed_ms >= not_before_ms {
        *ballot = Some(shared.next_ballot());
        *seq = 0;
    }
    ballot.is_some()
}
