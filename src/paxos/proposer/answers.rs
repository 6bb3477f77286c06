//! How a proposer handles the replies of voters.

use super::Proposer;
use super::lease_detour::LeaseDetour;
use super::proposal_chain::ProposalChain;
use super::queue::{KeyQueue, RegisterKnowledge};
use super::reading::ReadStep;
use crate::lease::Lease;
use crate::message::{AcceptVerdict, Part, RequestId, StoredState};
use crate::register::State;
use crate::settings::Now;
use crate::shared::{Outcome, SharedState};
use crate::times;
use crate::{Ballot, NodeId, Version};
use headcount_base::Name;

/// A voter's promise of a ballot.
pub(crate) struct Promise {
    pub(crate) ballot: Ballot,
    /// The request that the voter replies to.
    pub(crate) request: RequestId,
    /// Highest version among the tombstones that the voter has collected in the range.
    pub(crate) floor: Version,
    /// The states that the voter stores for the requested keys.
    pub(crate) held: Vec<(Name, StoredState)>,
}

impl Proposer {
    /// Handles a voter's promise of the ballot, with the states that the voter stores.
    pub(crate) fn promised(
        &mut self,
        from: NodeId,
        promise: Promise,
        shared: &mut SharedState,
        now: Now,
    ) {
        let Promise { ballot, request, floor, held } = promise;
        if self.ballot != Some(ballot) {
            return;
        }
        for (key, held) in held {
            let Some(queue) = self.queues.get_mut(&key) else { continue };
            let RegisterKnowledge::Recovering(recovery) = &mut queue.register else { continue };
            if !recovery.is_answered_by(request) {
                continue;
            }
            let found = recovery.answer(from, floor, held, &shared.configuration);
            if let Some((held, floor)) = found {
                times::note(&mut shared.times.prepare, recovery.begun_us, now);
                // An absent key has no tombstone to sweep.
                queue.swept &= held.is_some();
                let mut chain = ProposalChain::new(held, floor);
                chain.resolve_attempts(&mut queue.waiting, shared);
                queue.register = RegisterKnowledge::Known(chain);
                self.lease_detour = LeaseDetour::default();
                self.ready.insert(key);
            }
        }
    }

    /// Handles a voter's verdicts on an accept, which either proposed a state with the own ballot
    /// or wrote back the state that a read had found.
    pub(crate) fn accepted(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        verdicts: Vec<(Name, u64, AcceptVerdict)>,
        shared: &mut SharedState,
        now: Now,
    ) {
        let mut whole = Vec::new();
        for (key, seq, verdict) in verdicts {
            let Some(queue) = self.queues.get_mut(&key) else { continue };
            if let Some(round) = &mut queue.reading {
                let version = Version { ballot, seq };
                let progress = round.verdict(from, version, verdict, &shared.configuration);
                if queue.read_on(progress, &key, shared, now) {
                    self.ready.insert(key.clone());
                }
            }
            let RegisterKnowledge::Known(chain) = &mut queue.register else { continue };
            if self.ballot != Some(ballot) {
                continue;
            }
            match verdict {
                AcceptVerdict::Ack if chain.ack(from, seq, shared, now) => {
                    self.refusals = 0;
                    self.note_tombstone(&key);
                    self.ready.insert(key);
                }
                AcceptVerdict::Ack => {}
                AcceptVerdict::Stale => {
                    chain.refused(seq);
                    self.ready.insert(key);
                }
                AcceptVerdict::NeedFull => whole.extend(chain.whole_for(from, &key)),
            }
        }
        if !whole.is_empty() {
            shared.outbox.send(from, Part::Accept { range: self.range, ballot, entries: whole });
        }
    }

    /// Handles a voter's grant of the lease requested at `sent_ms`.
    pub(crate) fn leased(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        sent_ms: u64,
        shared: &SharedState,
    ) {
        if self.ballot == Some(ballot) {
            self.lease.granted(from, sent_ms, &shared.settings);
        }
    }

    /// Handles the states that a voter returned for a read.
    pub(crate) fn values(
        &mut self,
        from: NodeId,
        request: RequestId,
        held: Vec<(Name, StoredState)>,
        shared: &mut SharedState,
        now: Now,
    ) {
        for (key, held) in held {
            let Some(queue) = self.queues.get_mut(&key) else { continue };
            let Some(round) = &mut queue.reading else { continue };
            if !round.is_answered_by(request) {
                continue;
            }
            let progress = round.answer(from, held, &shared.configuration);
            if queue.read_on(progress, &key, shared, now) {
                self.ready.insert(key);
            }
        }
    }

    /// Handles a voter's refusal of `ballot`. Only a higher promise deposes this proposer. A voter
    /// that must wait, for a lease or after its start, counts as one that has not answered.
    pub(crate) fn refused(
        &mut self,
        from: NodeId,
        ballot: Ballot,
        promise: Ballot,
        wait_ms: u64,
        shared: &mut SharedState,
        now: Now,
    ) {
        // A refusal by this node's own acceptor, or in favour of its own ballot, shows no detour.
        if wait_ms > 0 && ![from, promise.process.node].contains(&shared.node()) {
            self.lease_detour.refused(from, wait_ms, now.elapsed_ms);
        }
        if promise <= ballot {
            return;
        }
        if self.ballot == Some(ballot) {
            self.depose(shared, now);
        }
        self.read_again(ballot, shared, now);
    }

    /// Gives up the ballot (rule 7): discards everything known about the range, and backs off
    /// before the next ballot.
    fn depose(&mut self, shared: &mut SharedState, now: Now) {
        shared.counts.conflicts += 1;
        self.ballot = None;
        self.lease = Lease::default();
        self.collecting.clear();
        self.not_before_ms = now.elapsed_ms + shared.backoff_ms(self.refusals);
        self.refusals = self.refusals.saturating_add(1);
        self.queues.retain(|_, queue| {
            queue.discard_state();
            queue.is_pending()
        });
        self.ready = self.busy.clone();
    }

    /// Starts over after a change of voters: earlier promises, leases and replies no longer count.
    pub(crate) fn reset(&mut self) {
        self.ballot = None;
        self.lease = Lease::default();
        self.collecting.clear();
        self.queues.retain(|_, queue| {
            queue.reset();
            queue.is_pending()
        });
        self.ready = self.busy.clone();
    }

    /// Repeats the reads whose write-back was refused because of a higher ballot.
    fn read_again(&mut self, ballot: Ballot, shared: &mut SharedState, now: Now) {
        let mut keys = Vec::new();
        let request = shared.next_request();
        for key in &self.busy {
            let Some(queue) = self.queues.get_mut(key) else { continue };
            let Some(round) = queue.reading.as_mut().filter(|round| round.writes_back(ballot))
            else {
                continue;
            };
            shared.counts.write_backs_refused += 1;
            if round.restart(request, now.elapsed_ms) {
                keys.push(key.clone());
            } else {
                queue.read_with_ballot();
                self.ready.insert(key.clone());
            }
        }
        if !keys.is_empty() {
            shared.send_to_voters(&Part::Read { range: self.range, request, keys });
        }
    }
}

impl KeyQueue {
    /// Continues a read. Returns true when it has ended and the key's other operations can proceed.
    fn read_on(
        &mut self,
        progress: ReadStep,
        key: &Name,
        shared: &mut SharedState,
        now: Now,
    ) -> bool {
        match progress {
            ReadStep::Waiting => false,
            ReadStep::Answer(state) => {
                self.answer_reads(&state, shared, now);
                true
            }
            ReadStep::WriteBack => {
                shared.counts.write_backs += 1;
                self.write_back(key, shared);
                false
            }
            ReadStep::NeedsBallot => {
                shared.counts.write_backs_refused += 1;
                self.read_with_ballot();
                true
            }
        }
    }

    /// Answers the waiting reads from a chosen state. If its value has expired, a tombstone must be
    /// chosen before any client is told.
    fn answer_reads(&mut self, state: &State, shared: &mut SharedState, now: Now) {
        if state.is_overdue(now.unix_ms) {
            return self.read_with_ballot();
        }
        let Some(round) = self.reading.take() else { return };
        let mut state = state.clone();
        for pending in round.operations {
            let limits = &shared.settings.tokens;
            let reply = pending.request.apply(&mut state, now.unix_ms, limits);
            shared.end(pending.id, Outcome::Done(reply));
        }
    }

    /// Under a lease, answers operations that change nothing from the last proposed state, provided
    /// that it is chosen.
    pub(super) fn answer_leased(&mut self, shared: &mut SharedState, now: Now) {
        let RegisterKnowledge::Known(chain) = &self.register else { return };
        let Some(chosen) = chain.chosen().filter(|_| self.reading.is_none()) else { return };
        let limits = shared.settings.tokens;
        let is_overdue = chosen.is_overdue(now.unix_ms);
        while let Some(pending) = self.waiting.front().filter(|_| !is_overdue) {
            if !pending.attempts.is_empty() || pending.request.operation.writes() {
                return;
            }
            let mut state = (**chosen).clone();
            let reply = pending.request.apply(&mut state, now.unix_ms, &limits);
            if state != **chosen {
                return;
            }
            shared.end(pending.id, Outcome::Done(reply));
            shared.counts.leased += 1;
            self.waiting.pop_front();
        }
    }

    fn read_with_ballot(&mut self) {
        self.reads_need_ballot = true;
        if let Some(round) = self.reading.take() {
            self.requeue(round.operations);
        }
    }

    /// Writes the state that a read found back to all voters that are not known to store it. The
    /// accept is repeated verbatim, so it deposes no proposer.
    pub(super) fn write_back(&self, key: &Name, shared: &mut SharedState) {
        let Some(round) = &self.reading else { return };
        let Some((ballot, entry, voters)) = round.write_back(key, &shared.configuration) else {
            return;
        };
        for voter in voters {
            let entries = vec![entry.clone()];
            let range = crate::Range::of(key);
            shared.outbox.send(voter, Part::Accept { range, ballot, entries });
        }
    }
}
