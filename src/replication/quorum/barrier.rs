//! Tells when this node has all that a peer had at some moment.

use crate::wire::{VersionVector, vector};
use headcount_base::MonoMs;

/// The time that batches have to bring what is missing, before a round is asked for.
const FIRST_ROUND_MS: u64 = 10;
/// The time after which a round is asked for again, because it may have been interrupted.
const NEXT_ROUND_MS: u64 = 500;

/// Data that a peer has named.
#[derive(Debug, Default)]
pub(crate) struct Barrier {
    may: VersionVector,
    /// Until when the peer may have had data that no batch number describes.
    unnumbered_ms: Option<MonoMs>,
    /// When the peer's message arrived, and when a round is due.
    since_ms: MonoMs,
    round_ms: MonoMs,
}

impl Barrier {
    pub(crate) fn new(mut may: VersionVector, now_ms: MonoMs) -> Barrier {
        may.settle(&[]);
        Barrier { may, unnumbered_ms: None, since_ms: now_ms, round_ms: now_ms + FIRST_ROUND_MS }
    }

    /// Makes the barrier also wait for a round that has begun after `since_ms`.
    pub(crate) fn with_round(self, since_ms: MonoMs) -> Barrier {
        // An earlier time is that of a round which has been requested.
        let round_ms = if since_ms < self.since_ms { self.round_ms } else { since_ms };
        Barrier { unnumbered_ms: Some(since_ms), round_ms, ..self }
    }

    /// Stops waiting for that round, because batch numbers now describe all that is missing.
    pub(crate) fn drop_round(&mut self) {
        self.unnumbered_ms = None;
    }

    pub(crate) fn add(&mut self, may: &VersionVector, now_ms: MonoMs) {
        vector::join(&mut self.may, may);
        self.since_ms = now_ms;
    }

    /// Whether a node that `holds` these batches has the data. Its last complete round with the
    /// peer began at `compared_ms`. Only a round shows that if a batch log has a gap.
    pub(crate) fn is_passed(&self, holds: &VersionVector, compared_ms: Option<MonoMs>) -> bool {
        compared_ms > Some(self.since_ms)
            || self.unnumbered_ms.is_none_or(|it| compared_ms > Some(it))
                && vector::covers(holds, &self.may)
    }

    /// Whether to ask for a round now.
    pub(crate) fn take_round(&mut self, now_ms: MonoMs) -> bool {
        let is_due = now_ms >= self.round_ms;
        if is_due {
            self.round_ms = now_ms + NEXT_ROUND_MS;
        }
        is_due
    }
}
