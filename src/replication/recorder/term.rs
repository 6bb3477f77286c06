//! A term is the time for which a node is the recorder, under one set of rules and one slot map.
//! All of its state can be rebuilt from the store, so the next term begins without any.

use super::auditor::Auditor;
use super::backlog::{Backlog, Noted};
use super::facts::{RecorderEffect, RecorderFacts};
use super::poll::{BatchId, Fetches, Obstacle, Poll};
use super::relay::Relay;
use crate::wire::PollAnswer;
use crate::wire::batch::DbKey;
use headcount_base::{MonoMs, NodeId};
use headcount_config::RecordingRules;
use headcount_store::{KeyRef, RecordedKeys, SurveyFinding};

/// Interval at which the recorder looks for changes, and begins a poll if there are any.
const POLL_EVERY_MS: u64 = 50;
/// A poll announces only if it begins within this time after another one has succeeded (E8).
const FOLLOWS_MS: u64 = 2 * POLL_EVERY_MS;

#[derive(Debug)]
pub(super) struct Term {
    rules: RecordingRules,
    slot_map_hash: u64,
    /// Since when some slots have waited for the last writes of their old group.
    undelivered_ms: Option<MonoMs>,
    backlog: Backlog,
    pub(super) relay: Relay,
    pub(super) auditor: Auditor,
    /// The poll in progress, with the members that it may announce.
    poll: Option<(Poll, Noted)>,
    /// Whether that poll only catches up, for another one that follows at once.
    is_preliminary: bool,
    /// When the last poll succeeded.
    succeeded_ms: Option<MonoMs>,
    fetches: Fetches,
    /// When the next poll may begin.
    next_poll_ms: MonoMs,
    /// Whether the poll in progress only waits for batches, whose arrival causes no tick.
    awaits_batches: bool,
    /// Since when no poll could succeed (monotonic ms), and why.
    stuck: Option<(MonoMs, String)>,
    /// Whether changes or findings were dropped, so that everything has to be compared again.
    pub(super) has_missed_keys: bool,
}

impl Term {
    pub(super) fn new(keys: &RecordedKeys<'_>, facts: &RecorderFacts<'_>) -> Term {
        Term {
            rules: keys.rules.clone(),
            slot_map_hash: facts.slot_map.hash(),
            undelivered_ms: facts.awaited_node().map(|_| facts.now.mono_ms),
            backlog: Backlog::default(),
            relay: Relay::default(),
            auditor: Auditor::default(),
            poll: None,
            is_preliminary: false,
            succeeded_ms: None,
            fetches: Fetches::new(),
            next_poll_ms: MonoMs::ZERO,
            awaits_batches: false,
            stuck: None,
            has_missed_keys: false,
        }
    }

    /// Whether the rules and the slots are still those with which the term began.
    pub(super) fn is_current(&self, keys: &RecordedKeys<'_>, facts: &RecorderFacts<'_>) -> bool {
        self.rules == *keys.rules
            && self.slot_map_hash == facts.slot_map.hash()
            && self.undelivered_ms.is_some() == facts.awaited_node().is_some()
    }

    pub(super) fn is_stuck(&self) -> bool {
        self.stuck.is_some()
    }

    /// Since when events have waited (monotonic ms), and why.
    pub(super) fn wait(&self, facts: &RecorderFacts<'_>) -> Option<(MonoMs, String)> {
        let describe = |(ms, group)| (ms, format!("group {group} takes no events for its feed"));
        let describe_move = |(ms, node)| {
            (ms, format!("node {node:08x} is away, and may still write to slots that have moved"))
        };
        let for_move = || self.undelivered_ms.zip(facts.awaited_node()).map(describe_move);
        self.stuck.clone().or_else(|| self.relay.oldest().map(describe)).or_else(for_move)
    }

    pub(super) fn has_room_for_survey(&self) -> bool {
        self.backlog.has_room_for_survey()
    }

    pub(super) fn take_finding(
        &mut self,
        key: DbKey,
        finding: SurveyFinding,
        keys: &RecordedKeys<'_>,
    ) {
        match finding {
            SurveyFinding::Members | SurveyFinding::Seen => self.backlog.compare_all(key),
            SurveyFinding::Size => _ = self.backlog.peaks.push(key),
            SurveyFinding::Overdue => _ = self.backlog.overdue_streams.push(key),
            SurveyFinding::History => _ = self.backlog.histories.push(key),
            SurveyFinding::Outbox => self.relay.note_outbox(key, keys),
        }
    }

    pub(super) fn note_answer(&mut self, node: NodeId, answer: PollAnswer) {
        if let Some((poll, _)) = &mut self.poll {
            poll.note_answer(node, answer);
        }
    }

    pub(super) fn note_drained(&mut self, last_batch: BatchId) {
        if let Some((poll, _)) = &mut self.poll {
            poll.last_batch.get_or_insert(last_batch);
        }
    }

    /// Ends the poll in progress without writing.
    pub(super) fn give_up_poll(&mut self) {
        if let Some((_, noted)) = self.poll.take() {
            self.backlog.put_back(noted);
        }
    }

    /// Gives up the poll in progress, and pauses before the next one.
    pub(super) fn fail(&mut self, reason: String, now_ms: MonoMs) {
        self.give_up_poll();
        self.next_poll_ms = now_ms + POLL_EVERY_MS;
        self.stuck = Some((self.stuck.take().map_or(now_ms, |(since_ms, _)| since_ms), reason));
    }

    /// When the next step is due, unless a message arrives (monotonic ms).
    pub(super) fn due_ms(&self, now_ms: MonoMs) -> MonoMs {
        match self.poll {
            _ if self.backlog.can_compare() && !self.is_stuck() => now_ms,
            Some(_) if self.awaits_batches => now_ms,
            Some(_) => now_ms + POLL_EVERY_MS,
            None => self.poll_due_ms(),
        }
    }

    fn poll_due_ms(&self) -> MonoMs {
        let is_urgent =
            self.backlog.fills_poll() || self.relay.is_awaited() || self.auditor.is_awaited();
        if is_urgent && !self.is_stuck() { MonoMs::ZERO } else { self.next_poll_ms }
    }

    /// Takes a step. A poll that begins in it gets this `number`, which no other has had.
    pub(super) fn advance(
        &mut self,
        number: u64,
        keys: &RecordedKeys<'_>,
        facts: &RecorderFacts<'_>,
        effects: &mut Vec<RecorderEffect>,
    ) {
        let now = facts.now;
        if self.poll.is_none() && now.mono_ms >= self.poll_due_ms() {
            self.begin_poll(number, keys, facts);
        }
        if let Some((poll, _)) = &mut self.poll {
            let outcome = poll.advance(facts, &mut self.fetches, effects);
            self.awaits_batches = matches!(outcome, Err(Obstacle::Ahead(_)));
            match (outcome, poll.is_void(now)) {
                (Ok(()), false) if self.is_preliminary => {
                    self.give_up_poll();
                    (self.succeeded_ms, self.next_poll_ms) = (Some(now.mono_ms), MonoMs::ZERO);
                    self.advance(number, keys, facts, effects);
                }
                (Ok(()), false) => self.write(keys, facts, effects),
                (Ok(()), true) => self.fail("this node is too slow".to_owned(), now.mono_ms),
                (Err(obstacle @ (Obstacle::NoMajority | Obstacle::Restore)), _)
                | (Err(obstacle), true) => {
                    self.fail(obstacle.describe(), now.mono_ms);
                }
                (Err(_), false) => {}
            }
        }
    }

    /// Compares some members. This has to come first in a step, before changes are taken: another
    /// thread may have seen a key expire that is still there by this step's clock.
    pub(super) fn advance_comparisons(&mut self, keys: &RecordedKeys<'_>) {
        self.backlog.advance_comparisons(keys);
    }

    fn begin_poll(&mut self, number: u64, keys: &RecordedKeys<'_>, facts: &RecorderFacts<'_>) {
        let now = facts.now;
        self.next_poll_ms = now.mono_ms + POLL_EVERY_MS;
        self.has_missed_keys |= self.backlog.take_changes(keys, facts);
        let noted = self.backlog.note_differences(keys);
        let follows = self.succeeded_ms.is_some_and(|ms| now.mono_ms <= ms + FOLLOWS_MS);
        self.is_preliminary = !follows && !noted.is_empty() && facts.asked().next().is_some();
        self.relay.pack(number, keys, facts);
        let has_work = self.backlog.needs_poll() || self.auditor.needs_poll();
        if !noted.is_empty() || has_work || self.relay.needs_poll(now.mono_ms) {
            self.poll = Some((Poll::new(number, now), noted));
        } else {
            self.stuck = None;
        }
    }

    /// Writes what a successful poll allows.
    fn write(
        &mut self,
        keys: &RecordedKeys<'_>,
        facts: &RecorderFacts<'_>,
        effects: &mut Vec<RecorderEffect>,
    ) {
        (self.stuck, self.succeeded_ms) = (None, Some(facts.now.mono_ms));
        let Some((poll, noted)) = self.poll.take() else { return };
        for (key, differences) in noted {
            let feed = facts.writable_feed(&key.1, keys.rules);
            if keys.announce(KeyRef::new(key.0, &key.1), &differences, feed.as_deref()) {
                self.relay.note_outbox(key, keys);
            }
        }
        self.backlog.write_peaks_and_trim(keys, poll.confirmation(facts));
        self.relay.advance(&poll, keys, facts, effects);
        self.auditor.advance(keys, facts, &mut self.relay, effects);
        if self.backlog.needs_poll() {
            self.next_poll_ms = MonoMs::ZERO;
        }
    }
}
