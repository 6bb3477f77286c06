//! The operations that wait for one key, and what the proposer knows about its register.

use super::proposal_chain::ProposalChain;
use super::reading::ReadRound;
use super::recovery::Recovery;
use crate::Version;
use crate::operation::{Reply, Request};
use crate::shared::{OperationId, Outcome, SharedState};
use std::collections::VecDeque;

/// An operation that was proposed this many times without being chosen ends as
/// [`Outcome::Unknown`].
const ATTEMPTS_MAX: usize = 16;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct PendingOperation {
    pub(crate) id: OperationId,
    pub(crate) request: Request,
    /// Deadline in terms of [`Now::elapsed_ms`](crate::settings::Now).
    pub(crate) deadline_ms: u64,
    /// The versions in which the operation was proposed, each with the reply it would have had. At
    /// most one of them is ever chosen. Reads have no attempts, because they can simply run again.
    pub(crate) attempts: Vec<(Version, Reply)>,
    /// Whether the voters have changed since the first attempt.
    pub(crate) voters_changed: bool,
}

impl PendingOperation {
    pub(crate) fn new(id: OperationId, request: Request, deadline_ms: u64) -> PendingOperation {
        PendingOperation { id, request, deadline_ms, attempts: Vec::new(), voters_changed: false }
    }

    /// The outcome at the deadline. `NoQuorum` promises that the operation will never take effect,
    /// so it is only correct if no accept was ever sent, not even to this node's own acceptor.
    fn give_up(&self) -> Outcome {
        if self.attempts.is_empty() { Outcome::NoQuorum } else { Outcome::Unknown }
    }

    pub(super) fn may_be_tried(&self) -> bool {
        self.attempts.len() < ATTEMPTS_MAX
    }
}

/// What the proposer knows about a register at its current ballot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum RegisterKnowledge {
    #[default]
    Unknown,
    Recovering(Recovery),
    Known(ProposalChain),
}

/// The next step for a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KeyStep {
    Nothing,
    /// Ask the voters for the state without a ballot.
    Read,
    /// Prepare the ballot and ask the voters for the state.
    Recover,
    Propose,
}

/// The operations on one key, which are answered in order of arrival.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct KeyQueue {
    pub(super) waiting: VecDeque<PendingOperation>,
    pub(super) register: RegisterKnowledge,
    pub(super) reading: Option<ReadRound>,
    /// Whether a read without a ballot has failed, so that a new state must be chosen.
    pub(super) reads_need_ballot: bool,
    /// Whether the key's tombstone must be chosen again before it can be collected.
    pub(super) swept: bool,
}

impl KeyQueue {
    pub(super) fn is_pending(&self) -> bool {
        !self.waiting.is_empty()
            || self.reading.is_some()
            || self.swept
            || matches!(&self.register, RegisterKnowledge::Known(chain) if chain.is_busy())
    }

    pub(super) fn next_step(&self, pipeline_max: usize, is_leased: bool) -> KeyStep {
        if self.reading.is_some() {
            return KeyStep::Nothing;
        }
        match &self.register {
            RegisterKnowledge::Recovering(_) => KeyStep::Nothing,
            RegisterKnowledge::Known(chain) if chain.must_propose() => KeyStep::Propose,
            RegisterKnowledge::Unknown if self.swept => KeyStep::Recover,
            RegisterKnowledge::Known(chain) if self.swept && chain.in_flight() == 0 => {
                KeyStep::Propose
            }
            _ if self.waiting.is_empty() => KeyStep::Nothing,
            RegisterKnowledge::Known(chain) if chain.in_flight() >= pipeline_max => {
                KeyStep::Nothing
            }
            // Reads under a lease wait for the proposals in flight and need no proposal of their
            // own.
            RegisterKnowledge::Known(chain)
                if chain.in_flight() > 0 && is_leased && self.only_reads() =>
            {
                KeyStep::Nothing
            }
            RegisterKnowledge::Known(chain) if chain.in_flight() > 0 => KeyStep::Propose,
            // The first proposal of a ballot makes a state chosen, from which later reads are
            // answered.
            RegisterKnowledge::Known(_) if is_leased => KeyStep::Propose,
            _ if self.can_read() => KeyStep::Read,
            RegisterKnowledge::Known(_) => KeyStep::Propose,
            RegisterKnowledge::Unknown => KeyStep::Recover,
        }
    }

    /// Whether a read without a ballot can answer all waiting operations.
    fn can_read(&self) -> bool {
        !self.reads_need_ballot && self.only_reads()
    }

    fn only_reads(&self) -> bool {
        self.waiting.iter().all(|pending| pending.request.is_read())
    }

    /// Takes back the waiting operations if the register is neither known nor being read and none
    /// of them was ever proposed. Otherwise all of them stay, to keep their order.
    pub(super) fn withdraw(
        &mut self,
        may_go: &impl Fn(OperationId) -> bool,
    ) -> VecDeque<PendingOperation> {
        let is_untouched =
            self.reading.is_none() && !matches!(self.register, RegisterKnowledge::Known(_));
        let may_go = |pending: &PendingOperation| pending.attempts.is_empty() && may_go(pending.id);
        if is_untouched && self.waiting.iter().all(may_go) {
            std::mem::take(&mut self.waiting)
        } else {
            VecDeque::new()
        }
    }

    /// Puts the operations of an unfinished read back at the front of the queue.
    pub(super) fn requeue(&mut self, operations: Vec<PendingOperation>) {
        operations.into_iter().rev().for_each(|pending| self.waiting.push_front(pending));
    }

    /// Discards what was known at a lost ballot. The operations in flight wait again.
    pub(super) fn discard_state(&mut self) {
        self.swept = false;
        if let RegisterKnowledge::Known(chain) = std::mem::take(&mut self.register) {
            self.requeue(chain.into_pending());
        }
    }

    /// Starts over after a change of voters: their earlier replies no longer count.
    pub(super) fn reset(&mut self) {
        self.discard_state();
        if let Some(round) = self.reading.take() {
            self.requeue(round.operations);
        }
        self.waiting.iter_mut().for_each(|it| it.voters_changed |= !it.attempts.is_empty());
    }

    /// Ends the operations whose deadline has passed. Returns true if that ended the read in
    /// progress, so that later operations can proceed.
    pub(super) fn expire(&mut self, elapsed_ms: u64, shared: &mut SharedState) -> bool {
        let mut is_live = |pending: &PendingOperation| {
            let is_live = elapsed_ms < pending.deadline_ms;
            if !is_live {
                shared.end(pending.id, pending.give_up());
            }
            is_live
        };
        self.waiting.retain(&mut is_live);
        if let Some(round) = &mut self.reading {
            round.operations.retain(&mut is_live);
        }
        if let RegisterKnowledge::Known(chain) = &mut self.register {
            chain.retain(&mut is_live);
        }
        self.reading.take_if(|round| round.operations.is_empty()).is_some()
    }
}
