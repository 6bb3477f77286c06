//! Tracks when the engine was last ticked, and when its housekeeping is due.

use crate::caller::Now;

/// Interval of housekeeping: collecting garbage, removing absent members, and ending stalled
/// rounds.
const HOUSEKEEPING_MS: u64 = 1_000;

/// A longer pause between two ticks means that the node was stalled. This is a third of the time
/// after which a silent connection is closed.
const LATE_MS: u64 = 500;

/// Times of ticks, on the monotonic clock.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Ticks {
    last_ms: u64,
    /// Time of the last tick that came late.
    woke_ms: u64,
    housekept_ms: u64,
}

impl Ticks {
    pub(crate) fn new(now: Now) -> Ticks {
        Ticks { last_ms: now.mono_ms, woke_ms: now.mono_ms, housekept_ms: now.mono_ms }
    }

    /// Records a tick. Returns true if it is late, which means that this node was stalled.
    pub(crate) fn begin(&mut self, now: Now) -> bool {
        let is_late = now.mono_ms.saturating_sub(self.last_ms) > LATE_MS;
        if is_late {
            self.woke_ms = now.mono_ms;
        }
        self.last_ms = now.mono_ms;
        is_late
    }

    pub(crate) fn last_ms(&self) -> u64 {
        self.last_ms
    }

    /// When this node last resumed after a stall. Messages from its peers were still unread then.
    pub(crate) fn woke_ms(&self) -> u64 {
        self.woke_ms
    }

    /// Whether housekeeping is due. If so, the next one is due an interval later.
    pub(crate) fn take_housekeeping(&mut self, now: Now) -> bool {
        let is_due = now.mono_ms >= self.housekept_ms + HOUSEKEEPING_MS;
        if is_due {
            self.put_off_housekeeping(now);
        }
        is_due
    }

    /// Postpones the next housekeeping by a whole interval.
    pub(crate) fn put_off_housekeeping(&mut self, now: Now) {
        self.housekept_ms = now.mono_ms;
    }
}
