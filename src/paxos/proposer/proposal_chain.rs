//! The states of one key that a proposer has proposed with its current ballot, each built on the
//! one before (rules 6 and 7 in docs/design/paxos.md).
//!
//! An operation remembers all of its attempts, not only the last. Suppose that attempt 1 reaches
//! one of three voters. The next ballot reads the other two, finds attempt 1 absent, and proposes
//! attempt 2, which reaches nobody. Another process then reads the first voter, and adopts attempt
//! 1 after all. At the next ballot attempt 2 is absent, and the operation would run twice if
//! attempt 1 had been forgotten.
//!
//! After a change of voters, an attempt from before the change counts as absent only if the key's
//! current generation is older than the attempt (`Lineage::began_before`). New voters do not know
//! the old floors, so the generation in which the attempt succeeded may have been collected.

use super::queue::PendingOperation;
use crate::configuration::Configuration;
use crate::message::AcceptEntry;
use crate::operation::Reply;
use crate::register::{Fate, Lineage, State, StateChange, StateDelta};
use crate::settings::{Now, PaxosSettings};
use crate::shared::{Outcome, SharedState};
use crate::{NodeId, Version, rules, times};
use headcount_base::{Name, assert_rule, is_planted};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

/// A proposed state that is not chosen yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Proposal {
    seq: u64,
    begun_us: u64,
    /// Operations to answer once the state is chosen, with their replies.
    operations: Vec<(PendingOperation, Reply)>,
    /// The proposed state, which only a planted defect needs.
    state: Option<Arc<State>>,
}

/// What a proposer knows about one key at its current ballot: the last state that it has proposed,
/// and the proposals that are not chosen yet.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct ProposalChain {
    /// Version of `state`.
    version: Version,
    state: Arc<State>,
    proposals: VecDeque<Proposal>,
    /// For each voter, the highest `seq` of this ballot that it has acknowledged.
    acked: BTreeMap<NodeId, u64>,
    /// For each voter, the highest `seq` whose whole state was sent because the voter asked for it.
    sent_whole: BTreeMap<NodeId, u64>,
    /// Operations proposed with earlier ballots that the recovered state already includes. They are
    /// answered once a state built on it is chosen.
    recovered: Vec<(PendingOperation, Reply)>,
    /// Whether a voter called the last state stale, so that it must be proposed again with a new
    /// `seq`.
    must_repeat: bool,
    /// Whether a proposal of this ballot was chosen. The recovered state alone may not be chosen.
    has_chosen: bool,
    pub(super) sent_ms: u64,
    /// The last chosen state, if a planted defect builds on it.
    chosen: Option<Arc<State>>,
}

impl ProposalChain {
    /// Starts from the state that a read quorum returned. If the key is absent, `floor` is the
    /// highest version that may have been collected.
    pub(super) fn new(held: Option<(Version, Arc<State>)>, floor: Version) -> ProposalChain {
        let absent = || {
            let lineage = Lineage::after(floor);
            (Version::NONE, Arc::new(State { lineage, ..State::default() }))
        };
        let (version, state) = held.unwrap_or_else(absent);
        ProposalChain {
            version,
            chosen: is_planted!(BuildsOnChosen).then(|| state.clone()),
            state,
            proposals: VecDeque::new(),
            acked: BTreeMap::new(),
            sent_whole: BTreeMap::new(),
            recovered: Vec::new(),
            must_repeat: false,
            has_chosen: false,
            sent_ms: 0,
        }
    }

    /// The last proposed state, if it is known to be chosen.
    pub(super) fn chosen(&self) -> Option<&Arc<State>> {
        (self.has_chosen && !self.is_busy()).then_some(&self.state)
    }

    pub(super) fn in_flight(&self) -> usize {
        self.proposals.len()
    }

    pub(super) fn is_busy(&self) -> bool {
        !self.proposals.is_empty() || self.must_propose()
    }

    pub(super) fn must_propose(&self) -> bool {
        self.must_repeat || !self.recovered.is_empty()
    }

    /// Decides about operations that were in flight when an earlier ballot was lost (rule 7). If
    /// the recovered state includes an attempt, the operation gets that attempt's reply. If no
    /// attempt can have taken effect, the operation is tried again.
    pub(super) fn resolve_attempts(
        &mut self,
        waiting: &mut VecDeque<PendingOperation>,
        shared: &mut SharedState,
    ) {
        for pending in std::mem::take(waiting) {
            let fate = |attempt| match self.state.lineage.fate(self.version, attempt) {
                // New voters may not know that an earlier generation of the key was collected, so
                // absence proves nothing here.
                Fate::Absent
                    if pending.voters_changed
                        && !self.state.lineage.began_before(self.version, attempt) =>
                {
                    Fate::Unknown
                }
                fate => fate,
            };
            let mut fates = pending.attempts.iter().map(|(attempt, reply)| (fate(*attempt), reply));
            assert_rule!(
                "rule 7",
                fates.clone().filter(|(fate, _)| *fate == Fate::Included).count() <= 1,
                "{pending:?} has taken effect twice"
            );
            let included = fates.clone().find(|(fate, _)| *fate == Fate::Included);
            if let Some((_, reply)) = included {
                let reply = reply.clone();
                self.recovered.push((pending, reply));
            } else if fates.any(|(fate, _)| fate == Fate::Unknown) {
                shared.end(pending.id, Outcome::Unknown);
            } else {
                shared.counts.retries += u64::from(!pending.attempts.is_empty());
                waiting.push_back(pending);
            }
        }
    }

    /// Applies the waiting operations to the last *proposed* state and proposes the result.
    pub(super) fn propose(
        &mut self,
        key: &Name,
        version: Version,
        waiting: &mut VecDeque<PendingOperation>,
        shared: &mut SharedState,
        now: Now,
    ) -> AcceptEntry {
        let PaxosSettings { batch_max, tokens, .. } = shared.settings;
        let mut state = self.basis().clone();
        assert_rule!("rule 1", version > self.version, "{version:?} follows {:?}", self.version);
        assert_rule!("rule 6", state == *self.state, "{version:?} ignores the last proposal");
        let mut operations = std::mem::take(&mut self.recovered);
        for mut pending in waiting.drain(..batch_max.min(waiting.len())) {
            if !pending.may_be_tried() {
                shared.end(pending.id, Outcome::Unknown);
                continue;
            }
            let reply = pending.request.apply(&mut state, now.unix_ms, &tokens);
            if !pending.request.is_read() {
                pending.attempts.push((version, reply.clone()));
            }
            operations.push((pending, reply));
        }
        let change = self.change_to(&mut state, version);
        let state = match &change {
            StateChange::Whole(state) => state.clone(),
            StateChange::Since { .. } => Arc::new(state),
        };
        self.proposals.push_back(Proposal {
            seq: version.seq,
            begun_us: now.elapsed_us,
            operations,
            state: is_planted!(BuildsOnChosen).then(|| state.clone()),
        });
        (self.version, self.state, self.must_repeat) = (version, state, false);
        self.sent_ms = now.elapsed_ms;
        AcceptEntry { key: key.clone(), seq: version.seq, change }
    }

    /// The state to build on. With the last *chosen* state, the proposals in flight would be lost.
    fn basis(&self) -> &State {
        self.chosen.as_ref().unwrap_or(&self.state)
    }

    /// The first state of a ballot is sent whole, with the version that it builds on in its
    /// lineage. Later ones are sent as deltas.
    fn change_to(&self, state: &mut State, version: Version) -> StateChange {
        if self.version.ballot == version.ballot {
            let delta = Arc::new(StateDelta::between(&self.state, state));
            return StateChange::Since { base: self.version, delta };
        }
        if self.version != Version::NONE {
            state.lineage.push(self.version);
        }
        StateChange::Whole(Arc::new(state.clone()))
    }

    /// Notes that a voter stores the state `seq` or a later one of this ballot, and answers the
    /// operations of every state that is chosen now. Returns true if there was one.
    pub(super) fn ack(
        &mut self,
        from: NodeId,
        seq: u64,
        shared: &mut SharedState,
        now: Now,
    ) -> bool {
        let acked = self.acked.entry(from).or_default();
        *acked = seq.max(*acked);
        let mut any = false;
        while let Some(proposal) = self.take_chosen(&shared.configuration) {
            assert_rule!(
                "rule 6",
                rules::meets_every_read(&shared.configuration, |it| self
                    .has_acked(it, proposal.seq)),
                "a read may miss a state that counts as chosen"
            );
            any = true;
            self.has_chosen = true;
            shared.counts.rounds += 1;
            times::note(&mut shared.times.accept, proposal.begun_us, now);
            for (pending, reply) in proposal.operations {
                shared.end(pending.id, Outcome::Done(reply));
            }
            self.chosen = proposal.state;
        }
        any
    }

    fn take_chosen(&mut self, configuration: &Configuration) -> Option<Proposal> {
        let seq = self.proposals.front()?.seq;
        configuration
            .can_write(|voter| self.has_acked(voter, seq))
            .then(|| self.proposals.pop_front())?
    }

    pub(super) fn has_acked(&self, voter: NodeId, seq: u64) -> bool {
        self.acked.get(&voter).is_some_and(|acked| seq <= *acked)
    }

    /// The whole last state, for a voter that lacks the base of a delta. Returns `None` if it was
    /// sent before; the timer resends it if it was lost.
    pub(super) fn whole_for(&mut self, voter: NodeId, key: &Name) -> Option<AcceptEntry> {
        let sent = self.sent_whole.entry(voter).or_default();
        if self.version.seq <= *sent {
            return None;
        }
        *sent = self.version.seq;
        Some(self.whole(key))
    }

    pub(super) fn whole(&self, key: &Name) -> AcceptEntry {
        let change = StateChange::Whole(self.state.clone());
        AcceptEntry { key: key.clone(), seq: self.version.seq, change }
    }

    pub(super) fn version(&self) -> Version {
        self.version
    }

    pub(super) fn last_seq(&self) -> u64 {
        self.version.seq
    }

    /// Records that a voter will never store the state `seq`. If that is the last one, it is
    /// proposed again.
    pub(super) fn refused(&mut self, seq: u64) {
        self.must_repeat |= seq == self.version.seq && !self.proposals.is_empty();
    }

    pub(super) fn retain(&mut self, is_live: &mut impl FnMut(&PendingOperation) -> bool) {
        self.recovered.retain(|(pending, _)| is_live(pending));
        for proposal in &mut self.proposals {
            proposal.operations.retain(|(pending, _)| is_live(pending));
        }
    }

    /// The operations without a reply, in order of arrival.
    pub(super) fn into_pending(self) -> Vec<PendingOperation> {
        let proposed = self.proposals.into_iter().flat_map(|proposal| proposal.operations);
        proposed.chain(self.recovered).map(|(pending, _)| pending).collect()
    }
}
