//! The questions to one peer. Only one is open at a time, and the calls that arrive meanwhile share
//! the next.

use super::Lack;
use crate::caller::ConnectionId;
use crate::quorum::Barrier;
use crate::wire::{SyncedAnswer, VersionVector, vector};
use headcount_base::{MonoMs, is_planted};

/// The pause before a peer with another membership view is asked again.
const OTHER_VIEW_MS: u64 = 20;

/// Both connections with a peer. If one is replaced, the question or its answer may be lost.
pub(crate) type ConnectionPair = [Option<ConnectionId>; 2];

/// What this node has found out about the writes of one peer.
#[derive(Debug, Default)]
pub(crate) struct Inquiry {
    /// This node has all that the peer had when the calls up to this one arrived.
    passed: u64,
    stage: Stage,
    /// The bounds that were passed. One may name batches that no node holds whole, and would
    /// otherwise take an anti-entropy round for each call.
    reached: VersionVector,
}

#[derive(Debug, Default)]
enum Stage {
    #[default]
    Idle,
    Asked {
        call: u64,
        connections: ConnectionPair,
    },
    /// The next tick examines the answer, after it has reviewed the sources.
    Answered(SyncedAnswer),
    /// The answer was given under another view. The peer is asked again at this time (monotonic
    /// ms).
    Paused(MonoMs),
    Fetching {
        call: u64,
        may: VersionVector,
        barrier: Barrier,
    },
}

impl Inquiry {
    /// The last call that need not wait for the peer.
    pub(crate) fn passed(&self) -> u64 {
        self.passed
    }

    /// Whether to ask the peer now, on behalf of the calls up to `call`.
    pub(crate) fn take_question(
        &mut self,
        call: u64,
        connections: ConnectionPair,
        now_ms: MonoMs,
    ) -> bool {
        let is_due = match &self.stage {
            Stage::Idle => self.passed < call,
            Stage::Asked { connections: used, .. } => *used != connections,
            Stage::Paused(until_ms) => now_ms >= *until_ms,
            Stage::Answered(_) | Stage::Fetching { .. } => false,
        };
        if is_due {
            self.stage = Stage::Asked { call, connections };
        }
        is_due
    }

    pub(crate) fn note_answer(&mut self, answer: SyncedAnswer) {
        if matches!(self.stage, Stage::Asked { call, .. } if call == answer.call) {
            self.stage = Stage::Answered(answer);
        }
    }

    /// Takes the answer that has arrived, if it was given under this `view`.
    pub(crate) fn take_answer(&mut self, view: u64, now_ms: MonoMs) -> Option<SyncedAnswer> {
        let Stage::Answered(answer) = &self.stage else { return None };
        let answer = Some(answer.clone()).filter(|it| it.view == view);
        self.stage = Stage::Paused(now_ms + OTHER_VIEW_MS);
        answer
    }

    /// Begins to wait for the batches that an answer names, and for an anti-entropy round that
    /// begins after `round_ms`, if there is such a time.
    pub(crate) fn fetch(&mut self, answer: SyncedAnswer, round_ms: Option<MonoMs>, now_ms: MonoMs) {
        let SyncedAnswer { call, may, .. } = answer;
        let barrier = Barrier::new(vector::beyond(&may, &self.reached), now_ms);
        let barrier = round_ms.into_iter().fold(barrier, Barrier::with_round);
        self.stage = Stage::Fetching { call, may, barrier };
    }

    /// Lets the calls of the last answer pass, if this node `has` what that names. `last` is the
    /// latest call.
    pub(crate) fn pass(&mut self, last: u64, has: impl FnOnce(&mut Barrier) -> bool) {
        if let Stage::Fetching { call, may, barrier } = &mut self.stage
            && (has(barrier) || is_planted!(SyncedWithoutFetch))
        {
            vector::join(&mut self.reached, may);
            self.passed = if is_planted!(SyncedByEarlierQuestion) { last } else { *call };
            self.stage = Stage::Idle;
        }
    }

    /// What the calls wait for, if the peer is able to answer.
    pub(crate) fn lack(&self) -> Lack {
        match self.stage {
            Stage::Idle | Stage::Asked { .. } | Stage::Answered(_) => Lack::Unanswered,
            Stage::Paused(_) => Lack::OtherView,
            Stage::Fetching { .. } => Lack::Unfetched,
        }
    }
}
