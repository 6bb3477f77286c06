//! Notices that a connection will take long to send the batches that wait for it.
//!
//! Only such a backlog is worth skipping. Batches are better than a round in every other way: they
//! arrive in the order of the writes, and nobody has to scan anything.
//!
//! A backlog is skipped if it would take over two seconds, a round would cost less than half, and
//! it has no multi-key commands. Sockets take only 128 kB that they cannot send, so the backlog
//! stays where it can be measured.

use crate::caller::Now;
use crate::outbound::BatchLog;
use headcount_base::MonoMs;

/// The interval at which the backlog is measured.
const INTERVAL_MS: u64 = 400;
/// A backlog is long if it has this size, and will last for this time.
const LONG_BYTES: u64 = 512 << 10;
const LONG_MS: u64 = 2_000;

/// The last measurement of a backlog.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Backlog {
    at_ms: MonoMs,
    next_seq: u64,
    bytes: u64,
}

impl Backlog {
    /// Measures the batches from `next_seq` on, if that is due, and returns whether they are a long
    /// backlog. The speed of a connection that has sent nothing is not known.
    pub(super) fn is_long(&mut self, batch_log: &BatchLog, next_seq: u64, now: Now) -> bool {
        if now.mono_ms < self.at_ms + INTERVAL_MS {
            return false;
        }
        let bytes = batch_log.sent_bytes_from(next_seq);
        let before = std::mem::replace(self, Backlog { at_ms: now.mono_ms, next_seq, bytes });
        bytes.min(before.bytes) >= LONG_BYTES
            && next_seq > before.next_seq
            && bytes * (now.mono_ms - before.at_ms) > before.bytes.saturating_sub(bytes) * LONG_MS
    }
}
