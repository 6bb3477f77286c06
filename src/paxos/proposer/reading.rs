//! Reads without a ballot, which depose no proposer (rule 8 of docs/design/paxos.md).
//!
//! In two cases a write-back can never succeed, so the read takes a ballot:
//!
//! - Voter A alone stores (b, 9) of one key, and voter B has collected (b, 10) of another key in
//!   the range. B answers (b, 9) with `Stale` forever.
//! - A proposer has prepared a higher ballot at B and C and has crashed, while only A stores (b,
//!   9). Every read would find that state, write it back, and be refused by B and C.

use super::queue::PendingOperation;
use crate::configuration::Configuration;
use crate::message::{AcceptEntry, AcceptVerdict, RequestId, StoredState};
use crate::register::{State, StateChange};
use crate::{Ballot, NodeId, Version, rules};
use headcount_base::{Name, assert_rule, is_planted};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum number of times that a read starts again after a refused write-back. After that it takes
/// a ballot. The voters refuse because they have promised a higher ballot, and if its process has
/// ended, they would refuse forever.
const REFUSALS_MAX: u32 = 2;

/// One round for all reads of a key that were waiting when it started.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct ReadRound {
    /// The first request of the round. Replies to earlier requests may predate these reads.
    pub(super) since: RequestId,
    pub(super) operations: Vec<PendingOperation>,
    pub(super) sent_ms: u64,
    answers: BTreeMap<NodeId, StoredState>,
    seen: Option<Seen>,
    refusals: u32,
}

/// The state with the highest version in a read quorum, and the voters known to store it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Seen {
    version: Version,
    state: Arc<State>,
    holders: BTreeSet<NodeId>,
}

/// The result of a step of a read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ReadStep {
    Waiting,
    /// A write quorum stores this state.
    Answer(Arc<State>),
    /// The state must be written back to the voters that lack it.
    WriteBack,
    /// The state cannot be written back and a new ballot is needed: a voter stores a later state,
    /// or has collected a later version in the range.
    NeedsBallot,
}

impl ReadRound {
    pub(super) fn new(
        since: RequestId,
        operations: Vec<PendingOperation>,
        sent_ms: u64,
    ) -> ReadRound {
        ReadRound { since, operations, sent_ms, answers: BTreeMap::new(), seen: None, refusals: 0 }
    }

    pub(super) fn is_answered_by(&self, request: RequestId) -> bool {
        request.start == self.since.start && request.count >= self.since.count
    }

    /// Handles the state that a voter returned.
    pub(super) fn answer(
        &mut self,
        from: NodeId,
        held: StoredState,
        configuration: &Configuration,
    ) -> ReadStep {
        if let Some(seen) = &mut self.seen {
            // A later state of the same ballot was built on this one, so its voter counts as a
            // holder too.
            if let Some((version, _)) = held
                && version.ballot == seen.version.ballot
                && version.seq >= seen.version.seq
            {
                seen.holders.insert(from);
            }
            return self.progress(configuration, ReadStep::Waiting);
        }
        self.answers.insert(from, held);
        if !configuration.can_read(|voter| self.answers.contains_key(&voter)) {
            return ReadStep::Waiting;
        }
        assert_rule!(
            "rule 8",
            rules::meets_every_write(configuration, |voter| self.answers.contains_key(&voter)),
            "the read may have missed a chosen state"
        );
        let held = self.answers.values().flatten();
        let Some((version, state)) = held.max_by_key(|(version, _)| *version).cloned() else {
            return ReadStep::Answer(Arc::default());
        };
        let holds = |held: &StoredState| held.as_ref().is_some_and(|(held, _)| *held == version);
        let holders = self.answers.iter().filter(|(_, held)| holds(held));
        let holders = holders.map(|(node, _)| *node).collect();
        self.seen = Some(Seen { version, state, holders });
        self.progress(configuration, ReadStep::WriteBack)
    }

    /// Handles a voter's verdict on the write-back.
    pub(super) fn verdict(
        &mut self,
        from: NodeId,
        version: Version,
        verdict: AcceptVerdict,
        configuration: &Configuration,
    ) -> ReadStep {
        let Some(seen) = self.seen.as_mut().filter(|seen| seen.version == version) else {
            return ReadStep::Waiting;
        };
        match verdict {
            AcceptVerdict::Ack => {
                seen.holders.insert(from);
                self.progress(configuration, ReadStep::Waiting)
            }
            AcceptVerdict::Stale => ReadStep::NeedsBallot,
            AcceptVerdict::NeedFull => ReadStep::Waiting,
        }
    }

    fn progress(&self, configuration: &Configuration, otherwise: ReadStep) -> ReadStep {
        let Some(seen) = &self.seen else { return ReadStep::Waiting };
        if configuration.can_write(|voter| seen.holders.contains(&voter))
            || is_planted!(ReadWithoutWriteBack)
        {
            assert_rule!(
                "rule 8",
                rules::meets_every_read(configuration, |voter| seen.holders.contains(&voter)),
                "a later read may miss the state that this one returns"
            );
            ReadStep::Answer(seen.state.clone())
        } else {
            otherwise
        }
    }

    /// Returns the accept to repeat and the voters not known to store the state, if there is a
    /// state to write back.
    pub(super) fn write_back(
        &self,
        key: &Name,
        configuration: &Configuration,
    ) -> Option<(Ballot, AcceptEntry, Vec<NodeId>)> {
        let seen = self.seen.as_ref()?;
        let change = StateChange::Whole(seen.state.clone());
        let entry = AcceptEntry { key: key.clone(), seq: seen.version.seq, change };
        let mut missing = configuration.voters();
        missing.retain(|voter| !seen.holders.contains(voter));
        Some((seen.version.ballot, entry, missing.into_iter().collect()))
    }

    /// Whether the round writes back a state of this ballot.
    pub(super) fn writes_back(&self, ballot: Ballot) -> bool {
        self.seen.as_ref().is_some_and(|seen| seen.version.ballot == ballot)
    }

    /// Starts the round again after a refused write-back, because a later state may be on its way.
    /// Returns false after too many refusals.
    pub(super) fn restart(&mut self, since: RequestId, sent_ms: u64) -> bool {
        let operations = std::mem::take(&mut self.operations);
        let refusals = self.refusals + 1;
        *self = ReadRound { refusals, ..ReadRound::new(since, operations, sent_ms) };
        refusals <= REFUSALS_MAX
    }
}
