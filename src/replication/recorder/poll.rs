//! A poll: the recorder asks its group, and may write once it has all that the others had.

use super::facts::{GroupPeer, RecorderEffect, RecorderFacts};
use crate::caller::Now;
use crate::wire::{PollAnswer, RecorderMessage, VersionVector, vector};
use headcount_base::{MonoMs, NodeId, Replica, is_planted};
use headcount_store::Confirmation;
use std::collections::BTreeMap;

/// The time after which a poll is void (E6).
const POLL_MAX_MS: u64 = 1_000;
/// The shortest time between two anti-entropy rounds for the recorder, which scan all keys.
const FETCH_MS: u64 = 300;

/// A batch log, and the number of a batch in it.
pub(super) type BatchId = (Replica, u64);

#[derive(Debug)]
pub(super) struct Poll {
    number: u64,
    begun: Now,
    /// The batch that completes this node's writes from before the poll, once a peer was asked.
    pub(super) last_batch: Option<BatchId>,
    /// The peers that were asked, with their answers.
    answers: BTreeMap<NodeId, Option<PollAnswer>>,
}

/// Why a poll has not succeeded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Obstacle {
    /// A connected node has not answered.
    Silent(NodeId),
    /// A node has writes that the recorder lacks.
    Ahead(NodeId),
    NoMajority,
    Restore,
}

impl Poll {
    pub(super) fn new(number: u64, begun: Now) -> Poll {
        Poll { number, begun, last_batch: None, answers: BTreeMap::new() }
    }

    pub(super) fn is_void(&self, now: Now) -> bool {
        now.mono_ms > self.begun.mono_ms + POLL_MAX_MS
    }

    pub(super) fn note_answer(&mut self, node: NodeId, answer: PollAnswer) {
        if answer.poll == self.number {
            self.answers.insert(node, Some(answer));
        }
    }

    /// Whether more than half of the group has this node's batches up to this one, or else all
    /// peers that have said yes. A peer lacks those that left the window before they were sent.
    pub(super) fn confirms(&self, (batch_log, seq): BatchId, facts: &RecorderFacts<'_>) -> bool {
        let agreed = || self.answers.values().flatten().filter(|answer| answer.is_yes);
        let holders = agreed().filter(|it| it.holds.get(&batch_log).copied().unwrap_or(0) >= seq);
        holders.count() >= agreed().count().min(facts.peers.len().div_ceil(2))
    }

    /// Which nodes have what this one had written before the poll, once that has succeeded.
    pub(super) fn confirmation(&self, facts: &RecorderFacts<'_>) -> Confirmation {
        let has_answered = |peer: &GroupPeer| matches!(self.answers.get(&peer.node), Some(Some(_)));
        match self.last_batch.is_none_or(|batch| self.confirms(batch, facts)) {
            false => Confirmation::Minority,
            true if facts.peers.iter().all(has_answered) => Confirmation::NobodyAway,
            true => Confirmation::Majority,
        }
    }

    /// Asks the connected peers that were not asked yet, and checks the rules E3, E4, E7.
    pub(super) fn advance(
        &mut self,
        facts: &RecorderFacts<'_>,
        fetches: &mut Fetches,
        effects: &mut Vec<RecorderEffect>,
    ) -> Result<(), Obstacle> {
        for peer in facts.asked() {
            self.answers.entry(peer.node).or_insert_with(|| {
                effects
                    .push(RecorderEffect::Send(peer.node, RecorderMessage::Question(self.number)));
                None
            });
        }
        let answer_of = |peer: &GroupPeer| self.answers.get(&peer.node)?.as_ref();
        let is_yes = |it: &PollAnswer| it.is_yes && facts.agrees(it.wall_ms, self.begun.wall_ms);
        let has_majority = facts.is_majority(|peer| answer_of(peer).is_some_and(is_yes));
        if let Some(silent) = facts.asked().find(|peer| answer_of(peer).is_none())
            && !(has_majority && is_planted!(PollEndsAtMajority))
        {
            return Err(Obstacle::Silent(silent.node));
        }
        if !has_majority {
            return Err(Obstacle::NoMajority);
        }
        if self.answers.values().flatten().any(|answer| answer.is_restoring) {
            return Err(Obstacle::Restore);
        }
        let mut answers = facts.writers().filter_map(|peer| Some((peer, answer_of(peer)?)));
        let ahead = answers.find(|(peer, answer)| {
            let fetch = fetches.entry(peer.node).or_default();
            !is_planted!(PollEndsWithoutFetch) && !fetch.catch_up(peer, answer, facts, effects)
        });
        ahead.map_or(Ok(()), |(peer, _)| Err(Obstacle::Ahead(peer.node)))
    }
}

/// What the recorder has fetched from each peer.
pub(super) type Fetches = BTreeMap<NodeId, Fetch>;

/// An upper bound may name batches that no node holds whole. It counts as reached once the recorder
/// has compared itself with the peer.
#[derive(Debug, Default)]
pub(super) struct Fetch {
    reached: VersionVector,
    /// The bound for which a comparison is awaited, and since when (monotonic ms).
    awaited: Option<(VersionVector, MonoMs)>,
    /// The earliest time of the next request.
    next_ms: MonoMs,
}

impl Fetch {
    /// Whether this node has all that an answer names. Fetches what will not arrive by itself.
    fn catch_up(
        &mut self,
        peer: &GroupPeer,
        answer: &PollAnswer,
        facts: &RecorderFacts<'_>,
        effects: &mut Vec<RecorderEffect>,
    ) -> bool {
        if let Some((may, _)) = self.awaited.take_if(|(_, ms)| peer.compared_ms > Some(*ms)) {
            self.reached = may;
        }
        let mut needed = vector::beyond(&answer.may, &self.reached);
        // A comparison with another group does not raise what this node holds.
        if facts.is_in_group(peer.node) {
            vector::join(&mut needed, &answer.holds);
        }
        needed.retain(|batch_log, seq| *seq > facts.holds.get(batch_log).copied().unwrap_or(0));
        let arrives = |batch_log| facts.asked().any(|it| it.replica.as_ref() == Some(batch_log));
        let now_ms = facts.now.mono_ms;
        if now_ms >= self.next_ms && !needed.keys().all(arrives) {
            self.awaited.get_or_insert_with(|| (answer.may.clone(), now_ms));
            self.next_ms = now_ms + FETCH_MS;
            effects.push(RecorderEffect::Fetch(peer.node));
        }
        needed.is_empty()
    }
}

impl Obstacle {
    /// Describes the obstacle for `/problems`.
    pub(super) fn describe(self) -> String {
        match self {
            Obstacle::Silent(node) => {
                format!("node {node:08x} does not answer within a second")
            }
            Obstacle::Ahead(node) => {
                format!("the writes that node {node:08x} has do not arrive within a second")
            }
            Obstacle::Restore => "keys are being restored".to_owned(),
            Obstacle::NoMajority => {
                "this node reaches no majority of its group with clocks that agree".to_owned()
            }
        }
    }
}
