//! The handover from the old voters to the new ones while a configuration is joint (rule 12).
//!
//! When a voter of the old set adopts the joint configuration, it requests a *copy* of every state
//! that it stores: a proposer proposes the state again, and quorums of both sets accept it. Any
//! read quorum of the old set contains a voter for each state that was chosen before. So once a
//! read quorum has finished, the new set has everything. Once a write quorum has finished too, the
//! old set has no quorum left that is unaware of the change, and all earlier leases have expired.
//!
//! It would not be enough to wait for N − min(R, W) + 1 voters. With R = W = N that is one voter,
//! and leases that the others have granted might still be in force.

use super::acceptor::Acceptor;
use super::configuration::Configuration;
use super::message::Part;
use super::{NodeId, Range};
use headcount_base::{Name, is_planted};
use std::collections::BTreeSet;

/// Maximum number of keys in a copy request.
const KEYS_PER_REQUEST_MAX: usize = 256;
/// Number of unanswered requests to a proposer after which the voter also copies keys itself.
const PROPOSER_TRIES_MAX: u32 = 5;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Handover {
    /// The time at which this process adopted the configuration, or started.
    pub(super) since_ms: u64,
    /// The range being copied; `None` when this voter has finished.
    range: Option<Range>,
    /// The last key taken from that range.
    after: Option<Name>,
    /// Keys of that range whose copies are not confirmed yet.
    copying: BTreeSet<Name>,
    /// The time of the latest copy request.
    requested_ms: Option<u64>,
    /// Number of requests for the current keys.
    tries: u32,
    /// Proposers that have not answered.
    silent: BTreeSet<NodeId>,
    /// The time at which this voter last reported the end of its handover.
    reported_ms: Option<u64>,
    /// Voters that have reported the end of their handover.
    finished: BTreeSet<NodeId>,
}

impl Handover {
    /// Starts a handover. Only a voter of the old set (`is_old_voter`) has states to hand over.
    pub(super) fn new(since_ms: u64, is_old_voter: bool) -> Handover {
        let range = (is_old_voter && !is_planted!(HandoverSkipped)).then_some(Range(0));
        Handover { since_ms, range, ..Handover::default() }
    }

    /// Returns the next copy request and its recipient. The recipient is normally the range's
    /// proposer: while that node has a lease, no other node can get a state chosen.
    pub(super) fn next_request(
        &mut self,
        acceptor: &Acceptor,
        me: NodeId,
        resend_ms: u64,
        elapsed_ms: u64,
    ) -> Option<(NodeId, Part)> {
        self.take_keys(acceptor);
        let range = self.range?;
        if self.requested_ms.is_some_and(|requested_ms| elapsed_ms < requested_ms + resend_ms) {
            return None;
        }
        self.requested_ms = Some(elapsed_ms);
        self.tries += 1;
        let proposer = acceptor.promise(range).process.node;
        if self.tries > PROPOSER_TRIES_MAX {
            self.silent.insert(proposer);
        }
        // The voter alternates between itself and the proposer, which may still be alive.
        let is_own_turn = self.silent.contains(&proposer) && !self.tries.is_multiple_of(2);
        let recipient = if is_own_turn { me } else { proposer };
        Some((recipient, Part::Copy { range, keys: self.copying.iter().cloned().collect() }))
    }

    /// Takes the next keys once all previous ones are copied.
    fn take_keys(&mut self, acceptor: &Acceptor) {
        while let Some(range) = self.range.filter(|_| self.copying.is_empty()) {
            self.copying = acceptor.keys_after(range, self.after.as_ref(), KEYS_PER_REQUEST_MAX);
            self.after = self.copying.last().cloned();
            (self.requested_ms, self.tries) = (None, 0);
            if self.copying.is_empty() {
                self.range = range.0.checked_add(1).map(Range);
            }
        }
    }

    /// Notes that a proposer has copied these keys.
    pub(super) fn copied(&mut self, range: Range, keys: &[Name]) {
        if self.range == Some(range) {
            keys.iter().for_each(|key| {
                self.copying.remove(key);
            });
        }
    }

    /// Whether to report now that this voter has finished. It has not finished before `lease_ms`,
    /// the longest lease it ever granted, has passed since the joint configuration was adopted.
    pub(super) fn begin_report(&mut self, lease_ms: u64, resend_ms: u64, elapsed_ms: u64) -> bool {
        let has_finished = self.range.is_none() && elapsed_ms > self.since_ms + lease_ms;
        let is_due =
            self.reported_ms.is_none_or(|reported_ms| reported_ms + resend_ms <= elapsed_ms);
        if has_finished && is_due {
            self.reported_ms = Some(elapsed_ms);
        }
        has_finished && is_due
    }

    /// Notes that a voter has finished its handover. Returns whether the voters that have finished
    /// are enough to leave the joint configuration.
    pub(super) fn note_finished(&mut self, from: NodeId, configuration: &Configuration) -> bool {
        self.finished.insert(from);
        let has_finished = |voter| self.finished.contains(&voter);
        configuration.can_read(has_finished) && configuration.can_write(has_finished)
    }
}
