//! Tracks up to what time this node has all that a peer has written.
//!
//! Each heartbeat names its sender's last batch, and overtakes the batches that wait. It also
//! echoes this node's clock, which tells when it was sent, however long it has been queued and
//! whatever the peer's clock shows.

use crate::caller::Now;
use crate::timeline::Timeline;
use crate::wire::message::Ack;
use headcount_base::{MonoMs, UnixMs};

/// How far a peer's batch log had come at which times (monotonic ms).
#[derive(Debug, Default)]
pub(crate) struct Freshness {
    written: Timeline,
    /// This node has everything that the peer wrote before this time.
    complete_ms: Option<MonoMs>,
    /// The last batch that had arrived when the peer's current boot was first heard.
    first_delivered: Option<u64>,
}

impl Freshness {
    /// Handles a heartbeat, which says that the peer had `written` so many batches. This node has
    /// all of them up to `held`, and the last that it got is `delivered`.
    pub(crate) fn note(&mut self, ack: &Ack, written: u64, [delivered, held]: [u64; 2], now: Now) {
        let echoed_ms =
            Some(ack.echo_wall_ms).filter(|ms| *ms != UnixMs::ZERO).unwrap_or(now.system_ms);
        let trip_ms = now.system_ms.since(echoed_ms.saturating_add(ack.echo_age_ms));
        let latest_ms = self.written.last().map_or(MonoMs::ZERO, |(_, at_ms)| at_ms);
        self.written.push(written, now.mono_ms.saturating_sub(trip_ms).max(latest_ms));
        self.first_delivered.get_or_insert(delivered);
        self.complete_ms = self.complete_ms(held);
        self.written.drop_before(held);
    }

    /// Records that this node has got, in another way, all that the peer wrote before a time.
    pub(crate) fn note_complete(&mut self, at_ms: MonoMs) {
        self.complete_ms = self.complete_ms.max(Some(at_ms));
    }

    /// Records that the peer writes another batch log.
    pub(crate) fn note_restart(&mut self) {
        *self = Freshness { complete_ms: self.complete_ms, ..Freshness::default() };
    }

    /// The time before which a node that has the batches up to `held` lacks nothing.
    pub(crate) fn complete_ms(&self, held: u64) -> Option<MonoMs> {
        self.complete_ms.max(self.written.upto(held))
    }

    /// Since when the batch after `held` is known to exist; `None` if it is not.
    pub(crate) fn awaited_since_ms(&self, held: u64) -> Option<MonoMs> {
        self.written.after(held)
    }

    /// The number of batches that have arrived since the peer was first heard, and of all that had
    /// to.
    pub(crate) fn progress(&self, delivered: u64) -> (u64, u64) {
        let first = self.first_delivered.unwrap_or(delivered).min(delivered);
        let last = self.written.last().map_or(0, |(seq, _)| seq).max(delivered);
        (delivered - first, last - first)
    }
}
