//! Returns the clients to the old groups if a hand-over is interrupted after the new groups have
//! answered. Commands wait until the old groups have those writes.

use super::move_facts::MoveFacts;
use super::moves::{MoveEffect, SETTLING_TIMEOUTS};
use crate::caller::Now;
use headcount_base::MonoMs;

/// The wait for the writes that the new groups have made.
#[derive(Debug, Default)]
pub(super) struct HandBack {
    /// When the wait began.
    since_ms: Option<MonoMs>,
    /// This node's last batch at that time.
    pub(super) last_batch: u64,
}

impl HandBack {
    /// Begins or continues the wait, and returns whether it is over. Members that are away or have
    /// just started are not waited for.
    pub(super) fn advance(
        &mut self,
        facts: &impl MoveFacts,
        now: Now,
        effects: &mut Vec<MoveEffect>,
    ) -> bool {
        let Some(since_ms) = self.since_ms else {
            self.since_ms = Some(now.mono_ms);
            effects.push(MoveEffect::Drain);
            return false;
        };
        // A write takes up to a tick to get into a batch.
        let drained_ms = since_ms + facts.settings().tick_ms;
        let mut awaited = facts.others().filter(|it| facts.is_up(*it) && !facts.is_copying(*it));
        awaited
            .all(|it| facts.has_batch(it, self.last_batch) && facts.has_writes_of(it, drained_ms))
            || now.mono_ms >= since_ms + facts.settings().node_timeout_ms * SETTLING_TIMEOUTS
    }
}
