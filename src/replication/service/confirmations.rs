//! Tells connections, without the engine's lock, whether a majority has what their replies show.

use parking_lot::Mutex;
use std::ops::RangeInclusive;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::SeqCst;

/// What became of commands that this node has executed as the primary.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QuorumOutcome {
    /// The replies may be sent.
    Confirmed,
    /// The replies must never be sent. The commands may or may not take effect.
    Unknown,
}

/// The outcomes of this node's drains as the primary.
#[derive(Debug, Default)]
pub struct Confirmations {
    /// All drains up to this one have an outcome.
    decided: AtomicU64,
    /// The last drain that no majority has confirmed.
    last_unknown: AtomicU64,
    /// The last run of confirmed drains before that one. Earlier ones count as unknown.
    earlier: Mutex<Option<RangeInclusive<u64>>>,
    /// The number of connections that have begun to wait since the last probe.
    waiting: AtomicU64,
    /// How many of them may wait before the next one has to wake the engine.
    unnoticed_max: AtomicU64,
}

impl Confirmations {
    /// Asks for the outcome of all commands so far. Returns whether the engine has to probe.
    pub fn request(&self) -> bool {
        self.waiting.fetch_add(1, SeqCst) == self.unnoticed_max.load(SeqCst)
    }

    /// Whether so many connections wait that the engine has to probe, and it has yet to do so.
    pub fn is_probe_wanted(&self) -> bool {
        self.waiting() > self.unnoticed_max.load(SeqCst)
    }

    /// Returns the outcome of some commands, if they have one. `tickets` begins with a ticket from
    /// before the first of them released its keys, and ends with one from after the last.
    pub fn outcome(&self, tickets: &RangeInclusive<u64>) -> Option<QuorumOutcome> {
        let is_decided = *tickets.end() <= self.decided.load(SeqCst);
        if *tickets.start() > self.last_unknown.load(SeqCst) {
            return is_decided.then_some(QuorumOutcome::Confirmed);
        }
        match &*self.earlier.lock() {
            Some(run) if run.contains(tickets.start()) && run.contains(tickets.end()) => {
                Some(QuorumOutcome::Confirmed)
            }
            _ => Some(QuorumOutcome::Unknown),
        }
    }

    /// The last drain that has an outcome.
    pub fn decided(&self) -> u64 {
        self.decided.load(SeqCst)
    }

    pub(crate) fn waiting(&self) -> u64 {
        self.waiting.load(SeqCst)
    }

    /// Has to precede the drain that answers the requests so far. Returns their number.
    pub(crate) fn take_requests(&self) -> u64 {
        self.waiting.swap(0, SeqCst)
    }

    /// Asks to be woken when so many connections wait. The caller has to check afterwards whether
    /// they do already, or plan a tick.
    pub(crate) fn wake_at_count(&self, count: u64) {
        self.unnoticed_max.store(count.saturating_sub(1), SeqCst);
    }

    pub(crate) fn confirm(&self, drain: u64) {
        self.decided.fetch_max(drain, SeqCst);
    }

    /// Gives up on the drains up to this one that have no outcome yet.
    pub(crate) fn abandon(&self, drain: u64) {
        *self.earlier.lock() = Some(self.last_unknown.load(SeqCst) + 1..=self.decided.load(SeqCst));
        self.last_unknown.store(drain, SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use super::QuorumOutcome::{Confirmed, Unknown};
    use super::*;

    #[test]
    fn a_later_tenure_does_not_confirm_the_commands_of_a_lost_one() {
        let drains = Confirmations::default();
        drains.confirm(3);
        drains.abandon(5);
        drains.confirm(8);
        let outcomes = [2..=3, 3..=4, 5..=7, 6..=8, 8..=9].map(|it| drains.outcome(&it));
        assert_eq!(
            outcomes,
            [Some(Confirmed), Some(Unknown), Some(Unknown), Some(Confirmed), None]
        );
    }
}
