//! Collection of tombstones (rule 10). A proposer has every voter first mark a tombstone and then
//! drop it. A quorum is not enough: a voter that missed the tombstone would bring the deleted value
//! back.
//!
//! So a voter that is away delays collection, and nothing is collected while the voters change. If
//! a proposer ends before it has finished, `Engine::sweep` takes up the tombstones that it has
//! left.

use super::configuration::Configuration;
use super::register::State;
use super::settings::TokenLimits;
use super::{NodeId, Version};
use headcount_base::is_planted;
use std::collections::BTreeSet;

/// A step of the collection of a tombstone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CollectionStep {
    /// Every voter stores the tombstone, so reads may treat the key as absent without writing the
    /// tombstone back.
    Mark,
    /// Every voter has marked the tombstone, so it can be removed.
    Drop,
}

/// Progress in collecting the tombstone of one key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Collecting {
    pub(super) version: Version,
    pub(super) step: CollectionStep,
    done: BTreeSet<NodeId>,
    requested_ms: Option<u64>,
}

impl Collecting {
    pub(super) fn new(version: Version) -> Collecting {
        Collecting {
            version,
            step: CollectionStep::Mark,
            done: BTreeSet::new(),
            requested_ms: None,
        }
    }

    /// Records that a voter has done `step`. Returns true once every voter has dropped the
    /// tombstone.
    pub(super) fn note_done(
        &mut self,
        from: NodeId,
        step: CollectionStep,
        configuration: &Configuration,
    ) -> bool {
        if step == self.step {
            self.done.insert(from);
        }
        if !all(configuration, |voter| self.done.contains(&voter)) {
            return false;
        }
        self.done.clear();
        self.requested_ms = None;
        let is_last = self.step == CollectionStep::Drop;
        self.step = CollectionStep::Drop;
        is_last
    }

    /// Returns the voters to send the current step to, at most once per `resend_ms`.
    pub(super) fn next_recipients(
        &mut self,
        configuration: &Configuration,
        resend_ms: u64,
        elapsed_ms: u64,
    ) -> Vec<NodeId> {
        if self.requested_ms.is_some_and(|requested_ms| elapsed_ms < requested_ms + resend_ms) {
            return Vec::new();
        }
        self.requested_ms = Some(elapsed_ms);
        configuration.voters().into_iter().filter(|voter| !self.done.contains(voter)).collect()
    }
}

/// Whether `has` holds for every voter, and no change of voters is in progress.
pub(super) fn all(configuration: &Configuration, has: impl Fn(NodeId) -> bool) -> bool {
    if is_planted!(QuorumCollects) {
        return configuration.can_write(has);
    }
    configuration.is_stable() && configuration.voters().into_iter().all(has)
}

/// Whether a state is a tombstone whose tokens have all expired.
pub(super) fn is_collectable(state: &State, limits: &TokenLimits, unix_ms: u64) -> bool {
    state.value.is_none() && !state.tokens.any_live(limits, unix_ms)
}
