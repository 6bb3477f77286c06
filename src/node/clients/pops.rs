//! The forwarded blocking pops that may have to be undone, as all serving threads share them.

use headcount_replication::forwarding::PopLedger;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// The node's [`PopLedger`]. Its lock is the last in the lock order.
#[derive(Default)]
pub struct ForwardedPops {
    ledger: Mutex<PopLedger>,
    /// Notified (all waiters) when the ledger is no longer empty.
    filled: Notify,
}

impl ForwardedPops {
    /// Reads or changes the ledger.
    pub fn with<R>(&self, act: impl FnOnce(&mut PopLedger) -> R) -> R {
        let mut ledger = self.ledger.lock();
        let was_empty = ledger.is_empty();
        let result = act(&mut ledger);
        if was_empty && !ledger.is_empty() {
            self.filled.notify_waiters();
        }
        result
    }

    /// Waits until the ledger has anything.
    pub async fn filled(&self) {
        let filled = self.filled.notified();
        if self.with(|ledger| ledger.is_empty()) {
            filled.await;
        }
    }
}
