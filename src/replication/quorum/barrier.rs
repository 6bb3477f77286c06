//! Tells when this node has all that a peer had at some moment.

use crate::wire::{VersionVector, vector};
use headcount_base::{MonoMs, Replica};

/// For this long a barrier waits for batches to bring the missing data. Then it asks for an
/// anti-entropy round.
const FIRST_ROUND_MS: u64 = 10;
/// The time after which a round is asked for again, because it may have been interrupted.
const NEXT_ROUND_MS: u64 = 500;

/// The data that a peer had at some moment, for which this node waits. The barrier is *passed* once
/// this node has all of that data.
#[derive(Debug, Default)]
pub(crate) struct Barrier {
    may: VersionVector,
    /// If set, the peer had data at this time that no batch number describes. Only a round that
    /// began later brings that data.
    unnumbered_ms: Option<MonoMs>,
    /// When the peer's message arrived, which named the data.
    since_ms: MonoMs,
    /// When to ask for the next anti-entropy round.
    round_ms: MonoMs,
}

impl Barrier {
    pub(crate) fn new(mut may: VersionVector, now_ms: MonoMs) -> Barrier {
        may.settle(&[]);
        Barrier { may, unnumbered_ms: None, since_ms: now_ms, round_ms: now_ms + FIRST_ROUND_MS }
    }

    /// Makes the barrier also wait for a round that has begun after `since_ms`.
    pub(crate) fn with_round(self, since_ms: MonoMs) -> Barrier {
        // If `since_ms` is from before the barrier, a round has been requested for it already.
        // Otherwise a round is due at once.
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

    /// Whether this node has the peer's data. `holds` names this node's batches, and `compared_ms`
    /// is when its last complete round with the peer began.
    ///
    /// A round that began after the peer's message is always enough. Batches are enough if `holds`
    /// covers them all, which a gap in a batch log prevents.
    pub(crate) fn is_passed(&self, holds: &VersionVector, compared_ms: Option<MonoMs>) -> bool {
        compared_ms > Some(self.since_ms)
            || self.unnumbered_ms.is_none_or(|it| compared_ms > Some(it))
                && vector::covers(holds, &self.may)
    }

    /// Whether all that this node lacks is in batch logs for which `is_on_its_way` is true, and has
    /// not been missing for long. A round would then only bring what is about to arrive anyway.
    pub(crate) fn awaits_batches(
        &self,
        holds: &VersionVector,
        is_on_its_way: impl Fn(Replica) -> bool,
        now_ms: MonoMs,
    ) -> bool {
        now_ms < self.round_ms + NEXT_ROUND_MS
            && self.may.exceeding(holds).all(|(batch_log, _)| is_on_its_way(batch_log))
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
