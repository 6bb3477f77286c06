//! Tells a busy node from a frozen one.
//!
//! A long command, or the replication of a huge value, stalls the engine and so its heartbeats.
//! Another thread then sends *keepalives* in their place, which a frozen process cannot do.
//!
//! Keepalives keep the node's other connections open, and make tenures wait for it. They do not
//! extend its own lease, because they may not have arrived.
//!
//! A busy node reads nothing, so `TCP_USER_TIMEOUT` has to outlast the longest stall. The price is
//! that it takes so long to notice if the network silently drops one connection, while the others
//! to that node work.
//!
//! A process that gets no CPU time sends no keepalives either. Its peers cannot tell it from a
//! frozen one, so a pause of somewhat less than `cluster-node-timeout` can already cause a
//! failover.

use headcount_base::MonoMs;
use parking_lot::Mutex;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

/// The time after a missed tick at which keepalives begin, and the time between two of them.
pub const KEEPALIVE_MS: u64 = 250;
/// A node that is busy for this many times `cluster-node-timeout` counts as frozen.
pub const BUSY_TIMEOUTS: u64 = 6;

/// What the engine and the thread for keepalives know of each other. Times are monotonic.
#[derive(Debug, Default)]
pub struct Stalls {
    /// When the next tick is due.
    due_ms: AtomicU64,
    /// When keepalives end if that tick has not come.
    end_ms: AtomicU64,
    /// The longest pause between keepalives that peers are sure to accept.
    pause_max_ms: AtomicU64,
    last_keepalive_ms: AtomicU64,
    addresses: Mutex<Vec<String>>,
}

impl Stalls {
    /// The addresses of the other members. The engine is locked during a stall.
    pub fn addresses(&self) -> Vec<String> {
        self.addresses.lock().clone()
    }

    pub(crate) fn set_addresses(&self, addresses: Vec<String>) {
        *self.addresses.lock() = addresses;
    }

    pub(crate) fn expect_tick(&self, due_ms: MonoMs, lease_ms: u64, node_timeout_ms: u64) {
        self.due_ms.store(due_ms.get(), Relaxed);
        self.end_ms.store((due_ms + BUSY_TIMEOUTS * node_timeout_ms).get(), Relaxed);
        self.pause_max_ms.store(lease_ms, Relaxed);
    }

    pub(crate) fn last_keepalive_ms(&self) -> MonoMs {
        load(&self.last_keepalive_ms)
    }

    /// Whether keepalives have to be sent now. They do not resume after the caller itself was
    /// stalled, because the peers may have replaced this node meanwhile.
    pub fn take_keepalive(&self, now_ms: MonoMs) -> bool {
        let due_ms = load(&self.due_ms);
        let latest_ms = due_ms.max(self.last_keepalive_ms()) + self.pause_max_ms.load(Relaxed);
        let end_ms = latest_ms.min(load(&self.end_ms));
        let is_due = (due_ms + KEEPALIVE_MS..end_ms).contains(&now_ms);
        if is_due {
            self.last_keepalive_ms.store(now_ms.get(), Relaxed);
        }
        is_due
    }

    /// When to call [`Stalls::take_keepalive`] next.
    pub fn next_check_ms(&self, now_ms: MonoMs) -> MonoMs {
        let first_ms = load(&self.due_ms) + KEEPALIVE_MS;
        if now_ms < first_ms { first_ms } else { now_ms + KEEPALIVE_MS }
    }
}

fn load(time: &AtomicU64) -> MonoMs {
    MonoMs::new(time.load(Relaxed))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ops::Range;

    /// The first and the last keepalive if the tick that is due after a second never comes.
    fn keepalives_ms(frozen_ms: Range<u64>) -> Option<(u64, u64)> {
        let stalls = Stalls::default();
        stalls.expect_tick(MonoMs::new(1000), 1100, 5000);
        let checks =
            std::iter::successors(Some(MonoMs::ZERO), |now_ms| Some(stalls.next_check_ms(*now_ms)));
        let checks = checks.take(200).filter(|now_ms| !frozen_ms.contains(&now_ms.get()));
        let sent: Vec<MonoMs> = checks.filter(|now_ms| stalls.take_keepalive(*now_ms)).collect();
        Some((sent.first()?.get(), stalls.last_keepalive_ms().get()))
    }

    #[test]
    fn keepalives_end_after_a_freeze_or_a_very_long_stall() {
        assert_eq!(keepalives_ms(0..0), Some((1250, 30_750)));
        assert_eq!(keepalives_ms(3000..3500), Some((1250, 30_750)));
        assert_eq!(keepalives_ms(3000..4000), Some((1250, 2750)));
        assert_eq!(keepalives_ms(900..2500), None);
    }
}
