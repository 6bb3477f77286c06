//! The recorder writes the joins, leaves and peaks of a node group's keys, once in the cluster.
//!
//! Events come from comparing a key with the hash of its members' last events. The recorder notes
//! the members that differ, and asks its group in a *poll*. Once a majority has agreed, and it has
//! all writes that its peers had, it announces those that still differ. docs/design/recording.md
//! has the rules E1 to E9.
//!
//! This is a state machine without I/O or clocks. The replication engine runs it on a node that may
//! have peers, and a timer of the server on any other.
//!
//! All lists are bounded. If one overflows, the recorder compares the whole key, or all keys. A
//! long command can block the recorder between writing events and sending them. But a busy node
//! stays connected by its keepalives, so by E4 no other node writes those events again.
//!
//! Paxos for each event would need voters and a log, and workers would still see repeats. A
//! majority of the whole cluster would not help, because other groups have none of the heartbeats.
//!
//! A comparison does not show in which order members have joined or left. The events of different
//! members that one poll announces can therefore be in any order.

mod audit;
mod auditor;
mod backlog;
mod election;
mod facts;
mod horizon;
mod key_queue;
mod poll;
mod relay;
mod survey;
mod term;
#[cfg(test)]
mod tests;

pub(crate) use facts::{GroupPeer, RecorderEffect, RecorderFacts};

use crate::caller::Now;
use crate::groups::SlotMap;
use crate::roster::Roster;
use crate::wire::{Fitness, RecorderMessage, Service, VersionVector};
use election::Election;
use headcount_base::{FIRST_GROUP, MonoMs, NodeId, UnixMs, is_planted};
use headcount_store::{Allowance, Keyspace, RecordedKeys};
use horizon::Restores;
use poll::{BatchId, Obstacle};
use survey::Survey;
use term::Term;

/// One node's part in recording.
#[derive(Debug, Default)]
pub struct EventRecorder {
    election: Election,
    survey: Survey,
    restores: Restores,
    /// `Some` while this node is the recorder.
    term: Option<Term>,
    /// The number of the last step. It follows the wall clock, so that no boot repeats one.
    step: u64,
    /// What the memory limit allowed events at the last step.
    allowance: Allowance,
    /// Since when this node has reached no recorder.
    vacant_since_ms: Option<MonoMs>,
    due_ms: Option<MonoMs>,
}

impl EventRecorder {
    /// When the next step is due (monotonic ms), if that is sooner than within half a second.
    pub fn due_ms(&self) -> Option<MonoMs> {
        self.due_ms
    }

    /// Whether steps do nothing, because no key is recorded.
    pub fn is_idle(&self, keyspace: &Keyspace) -> bool {
        keyspace.recording.rules().is_none()
            && !self.election.is_candidate()
            && self.vacant_since_ms.or(self.due_ms).is_none()
    }

    /// Takes a step on a node that cannot have peers. The caller blocks scripts.
    pub fn advance_alone(&mut self, keyspace: &Keyspace, now: Now) {
        let facts = RecorderFacts {
            node: NodeId::default(),
            service: Service::Since(0),
            group: FIRST_GROUP,
            peers: Vec::new(),
            roster: &Roster::by_seniority(
                [(NodeId::default(), FIRST_GROUP, Service::Since(0))].into_iter(),
            ),
            slot_map: &SlotMap::default(),
            undelivered_slots: None,
            old_groups: Vec::new(),
            joined_ms: None,
            holds: &VersionVector::new(),
            hold: None,
            clock_slack_ms: 0,
            silent_ms: 0,
            now,
        };
        self.advance(keyspace, &facts);
    }

    /// Takes a step. The caller blocks scripts.
    pub(crate) fn advance(
        &mut self,
        keyspace: &Keyspace,
        facts: &RecorderFacts<'_>,
    ) -> Vec<RecorderEffect> {
        let (mut effects, now_ms) = (Vec::new(), facts.now.mono_ms);
        let keys = recorded_keys(keyspace, facts);
        let own = keys.map_or(Fitness::Unfit, |keys| {
            self.election.fitness(facts, UnixMs::new(keys.purged_until_ms()))
        });
        self.election.stand(own, facts, &mut effects);
        let choice = self.election.choice(facts);
        let is_vacant = keys.is_some() && choice.is_none();
        self.vacant_since_ms = is_vacant.then(|| self.vacant_since_ms.unwrap_or(now_ms));
        self.follow_choice(keyspace, keys.filter(|_| choice == Some(facts.node)), facts);
        self.due_ms = keys.and_then(|keys| self.work(&keys, facts, &mut effects));
        let vacancy = || Some((self.vacant_since_ms?, Obstacle::NoMajority.describe()));
        let wait = self.term.as_ref().map_or_else(vacancy, |term| term.wait(facts));
        let mut status = keyspace.recording.status.lock();
        status.wait = wait.map(|(since_ms, reason)| (now_ms.since(since_ms), reason));
        status.is_recorder = self.term.is_some();
        effects
    }

    /// Begins or ends a term. `keys` is `Some` if this node has chosen itself.
    fn follow_choice(
        &mut self,
        keyspace: &Keyspace,
        keys: Option<RecordedKeys<'_>>,
        facts: &RecorderFacts<'_>,
    ) {
        let is_unchanged = match (&self.term, &keys) {
            (Some(term), Some(keys)) => term.is_current(keys, facts),
            (term, keys) => term.is_none() && keys.is_none(),
        };
        if !is_unchanged {
            self.term = keys.map(|keys| Term::new(&keys, facts));
            keyspace.recording.note_changes(keys.is_some());
            if !is_planted!(EventsNotComparedAtFirst) {
                self.survey.compare_everything();
            }
        }
    }

    /// Advances the survey and the term, and returns when the next step is due.
    fn work(
        &mut self,
        keys: &RecordedKeys<'_>,
        facts: &RecorderFacts<'_>,
        effects: &mut Vec<RecorderEffect>,
    ) -> Option<MonoMs> {
        let (recording, now) = (&keys.keyspace.recording, facts.now);
        // Joins that had no room are not listed anywhere.
        let least = self.allowance.min(recording.events_allowance());
        self.term.iter_mut().for_each(|term| term.advance_comparisons(keys));
        self.survey.advance(keys, facts, self.term.as_mut());
        let has_more_room = recording.events_allowance() > least;
        self.restores.tell(keys, facts, effects);
        if let Some(term) = &mut self.term {
            self.step = (self.step + 1).max(now.wall_ms.get() << 10);
            term.auditor.follow(self.restores.horizon(facts), self.step, keys, facts);
            let hold = recording.status.lock().hold.map(str::to_owned);
            let restore =
                || recording.is_restoring(now.wall_ms.get()).then(|| Obstacle::Restore.describe());
            match hold.or_else(restore).or_else(|| facts.hold.clone()) {
                Some(reason) => term.fail(reason, now.mono_ms),
                None => term.advance(self.step, keys, facts, effects),
            }
            term.auditor.ask(facts, effects);
            if has_more_room || !term.is_stuck() && std::mem::take(&mut term.has_missed_keys) {
                self.survey.compare_everything();
            }
        }
        self.allowance = recording.events_allowance();
        match self.survey.can_advance(self.term.as_ref()) {
            true => Some(now.mono_ms),
            false => self.term.as_ref().map(|term| term.due_ms(now.mono_ms)),
        }
    }

    /// Records this node's last batch, which the questions of the last step follow.
    pub(crate) fn note_drained(&mut self, last_batch: BatchId) {
        self.term.iter_mut().for_each(|term| term.note_drained(last_batch));
    }

    /// Whether this node says yes to another one's poll (E3). Its own poll is void then (E6).
    pub(crate) fn vote(&mut self, node: NodeId, facts: &RecorderFacts<'_>) -> bool {
        self.term.iter_mut().filter(|_| facts.is_in_group(node)).for_each(Term::give_up_poll);
        self.election.choice(facts) == Some(node) && facts.service != Service::Loading
    }

    /// Handles any message but a question. The caller blocks scripts.
    pub(crate) fn receive(
        &mut self,
        keyspace: &Keyspace,
        node: NodeId,
        message: RecorderMessage,
        facts: &RecorderFacts<'_>,
    ) {
        let current = self.term.as_mut().zip(recorded_keys(keyspace, facts));
        match (message, current.filter(|(term, keys)| term.is_current(keys, facts))) {
            (RecorderMessage::Fitness(fitness), _) => {
                self.election.note_fitness(node, fitness, facts.now.mono_ms);
            }
            (RecorderMessage::Answer(answer), Some((term, _))) => term.note_answer(node, answer),
            (RecorderMessage::Parcel(parcel), Some((term, keys))) => {
                term.relay.receive_parcel(node, parcel, &keys, facts);
            }
            (RecorderMessage::Receipt(number), Some((term, keys))) => {
                term.relay.receive_receipt(facts.slot_map.group_of(node), number, &keys);
            }
            (RecorderMessage::Restored(ended_ms), _) => _ = self.restores.note(node, ended_ms),
            (RecorderMessage::FeedQuery(query), Some((term, keys))) => {
                term.auditor.receive_query(node, query, &keys, facts);
            }
            (RecorderMessage::FeedPage(page), Some((term, _))) => term.auditor.receive_page(page),
            _ => {}
        }
    }
}

/// Returns the access to the keys, if any are recorded and the node serves clients.
fn recorded_keys<'k>(
    keyspace: &'k Keyspace,
    facts: &RecorderFacts<'_>,
) -> Option<RecordedKeys<'k>> {
    let rules =
        keyspace.recording.rules().filter(|_| matches!(facts.service, Service::Since(_)))?;
    Some(RecordedKeys { keyspace, rules, now_ms: facts.now.wall_ms.get() })
}
