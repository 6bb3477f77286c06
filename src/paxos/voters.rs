//! The engine's part in changes of voters (rule 12): it proposes a change, hands over to the new
//! voters, and adopts the next configuration.

use super::change::{self, ChangeError, ChangeStep, Proposing, VoterChange};
use super::configuration::Configuration;
use super::handover::Handover;
use super::message::{Part, VoterRecord};
use super::operation::{Operation, Request};
use super::proposer::PendingOperation;
use super::settings::Now;
use super::shared::{OperationId, Outcome};
use super::{Engine, NodeId, Range, rules};
use headcount_base::{Name, assert_rule};
use std::collections::BTreeMap;

/// Maximum number of keys that this process copies at a time for other voters, which request the
/// rest again.
const COPIES_MAX: usize = 2048;
/// Timeout of a copy, and of a read of the register of voters.
const TIMEOUT_MS: u64 = 1000;

/// What a process knows about changes of voters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Voters {
    handover: Handover,
    /// Copies in progress, each with the voter that requested it.
    copies: BTreeMap<OperationId, (NodeId, Name)>,
    proposing: Option<(OperationId, Proposing)>,
    /// Result of the last change proposed by this process.
    ended: Option<Result<(), ChangeError>>,
}

impl Engine {
    /// Proposes a change of voters, which must be decided by `deadline_ms`.
    /// [`change_ended`](Engine::change_ended) reports the result.
    ///
    /// # Errors
    /// The change does not fit the current voters, or another change is in progress.
    pub fn change(&mut self, change: &VoterChange, deadline_ms: u64) -> Result<(), ChangeError> {
        let is_proposing = |(_, it): &(_, Proposing)| it.next.is_some();
        if self.voters.proposing.as_ref().is_some_and(is_proposing) {
            return Err(ChangeError::InProgress);
        }
        let next = self.shared.configuration.changed(change)?;
        self.voters.ended = None;
        self.propose(Some(next), deadline_ms);
        Ok(())
    }

    /// Returns the result of the last proposed change, once it is known. A change that was decided
    /// is in force when the configuration is stable again.
    pub fn change_ended(&mut self) -> Option<Result<(), ChangeError>> {
        self.voters.ended.take()
    }

    /// Adopts the configuration of another node if it is later than the own one.
    pub(crate) fn learn(&mut self, configuration: Configuration, now: Now) {
        let own = &self.shared.configuration;
        if configuration.cluster == own.cluster && configuration.number > own.number {
            self.shared.outbox.record(VoterRecord::Configuration(configuration.clone()));
            self.adopt(configuration, now.elapsed_ms);
        }
    }

    /// Switches to another configuration. Everything in progress starts over, because the promises,
    /// leases and replies so far came from other voters, or from a time when the old voters could
    /// still decide alone.
    pub(super) fn adopt(&mut self, configuration: Configuration, elapsed_ms: u64) {
        assert_rule!(
            "rule 12",
            rules::may_follow(&self.shared.configuration, &configuration),
            "{configuration:?} follows {:?}",
            self.shared.configuration
        );
        let me = self.shared.node();
        self.acceptor.vote_since(configuration.members.get(&me).map_or(0, |member| member.since));
        let Voters { proposing, mut ended, .. } = std::mem::take(&mut self.voters);
        if let Some(next) = proposing.and_then(|(_, proposing)| proposing.next) {
            let is_it = next == configuration;
            ended = Some(if is_it { Ok(()) } else { Err(ChangeError::InProgress) });
        }
        self.voters.ended = ended;
        if !configuration.is_stable() {
            let is_old_voter = configuration.current.voters().contains(&me);
            self.voters.handover = Handover::new(elapsed_ms, is_old_voter);
        }
        self.shared.configuration = configuration;
        self.shared.outbox.discard_unsent();
        for (range, proposer) in &mut self.proposers {
            proposer.reset();
            if proposer.is_ready() {
                self.ready.insert(*range);
            }
        }
    }

    /// Adopts a configuration decided here and sends it to the voters of both configurations.
    fn announce(&mut self, configuration: Configuration, now: Now) {
        let mut recipients = self.shared.configuration.voters();
        recipients.extend(configuration.voters());
        recipients.remove(&self.shared.node());
        self.learn(configuration, now);
        for node in recipients {
            let news = Part::Configuration(self.shared.configuration.clone());
            self.shared.outbox.send_when_durable(node, news);
        }
    }

    /// While the configuration is joint: has the states that this voter stores chosen again, and
    /// reports when that is done.
    pub(super) fn hand_over(&mut self, now: Now) {
        let configuration = &self.shared.configuration;
        let me = self.shared.node();
        if configuration.is_stable() || !self.votes || !configuration.is_voter(me) {
            return;
        }
        let (handover, acceptor) = (&mut self.voters.handover, &self.acceptor);
        let (resend_ms, elapsed_ms) = (self.shared.settings.resend_ms, now.elapsed_ms);
        if let Some((recipient, part)) = handover.next_request(acceptor, me, resend_ms, elapsed_ms)
        {
            self.shared.outbox.send(recipient, part);
        }
        if handover.begin_report(acceptor.longest_lease_ms(), resend_ms, elapsed_ms) {
            self.shared.send_to_voters_when_durable(&Part::HandedOver);
        }
    }

    /// Handles a message about changes of voters.
    pub(super) fn handle_voters_part(&mut self, from: NodeId, part: Part, now: Now) {
        match part {
            Part::Configuration(configuration) => self.learn(configuration, now),
            Part::Copied { range, keys } => self.voters.handover.copied(range, &keys),
            Part::Copy { keys, .. } => {
                let room = COPIES_MAX.saturating_sub(self.voters.copies.len());
                for key in keys.into_iter().take(room) {
                    let deadline_ms = now.elapsed_ms + TIMEOUT_MS;
                    let id = self.submit_own(key.clone(), Operation::Get, deadline_ms);
                    self.voters.copies.insert(id, (from, key));
                }
            }
            Part::HandedOver => {
                let configuration = &self.shared.configuration;
                if let Some(stable) = configuration.next_stable()
                    && self.voters.handover.note_finished(from, configuration)
                {
                    self.announce(stable, now);
                }
            }
            _ => {}
        }
    }

    /// Handles the outcome of an operation that the engine has submitted itself.
    pub(super) fn handle_own_outcome(&mut self, id: OperationId, outcome: Outcome, now: Now) {
        if let Some((from, key)) = self.voters.copies.remove(&id) {
            if let Outcome::Done(_) = outcome {
                let copied = Part::Copied { range: Range::of(&key), keys: vec![key] };
                self.shared.outbox.send(from, copied);
            }
            return;
        }
        let proposing = self.voters.proposing.as_mut().filter(|(current, _)| *current == id);
        let Some((_, proposing)) = proposing else { return };
        let progress = match outcome {
            Outcome::Done(reply) => proposing.answered(reply, self.shared.configuration.number),
            Outcome::NoQuorum => ChangeStep::Ended(Err(ChangeError::NoQuorum)),
            Outcome::Unknown => ChangeStep::Ended(Err(ChangeError::Unknown)),
        };
        let deadline_ms = proposing.deadline_ms;
        match progress {
            ChangeStep::Decided(configuration) => self.announce(configuration, now),
            ChangeStep::Ask(operation) => {
                let next = self.submit_own(change::register(), operation, deadline_ms);
                self.voters.proposing.iter_mut().for_each(|(current, _)| *current = next);
            }
            ChangeStep::Ended(ended) => {
                let proposed = self.voters.proposing.take().and_then(|(_, it)| it.next);
                self.voters.ended = proposed.map(|_| ended);
            }
        }
    }

    /// Continues a change that this voter has accepted in the register of voters, in case its
    /// proposer has ended.
    pub(super) fn look_for_change(&mut self, now: Now) {
        let held = self.acceptor.held(&change::register());
        let value = held.and_then(|(_, state)| state.value.as_ref());
        let is_later = value.is_some_and(|it| change::is_later(it, &self.shared.configuration));
        if is_later && self.voters.proposing.is_none() {
            self.propose(None, now.elapsed_ms + TIMEOUT_MS);
        }
    }

    /// Starts the handover at the start of the process. Leases granted before the restart may still
    /// be in force, so their term counts from now on.
    pub(super) fn start_handover(&mut self, now: Now) {
        if !self.shared.configuration.is_stable() {
            self.voters.handover.since_ms = now.elapsed_ms;
        }
    }

    fn propose(&mut self, next: Option<Configuration>, deadline_ms: u64) {
        let id = self.submit_own(change::register(), Operation::Get, deadline_ms);
        self.voters.proposing = Some((id, Proposing::new(next, deadline_ms)));
    }

    fn submit_own(&mut self, key: Name, operation: Operation, deadline_ms: u64) -> OperationId {
        let id = self.shared.next_own_operation();
        self.shared.pending += 1;
        let request = Request { operation, token: None };
        self.enqueue(key, PendingOperation::new(id, request, deadline_ms));
        id
    }
}
