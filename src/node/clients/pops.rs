//! The verdicts on blocking pops, as all serving threads share them.

use headcount_replication::forwarding::VerdictQueue;
use parking_lot::Mutex;
use tokio::sync::Notify;

/// The node's [`VerdictQueue`]. Its lock is the last in the lock order.
#[derive(Default)]
pub struct PopVerdicts {
    queue: Mutex<VerdictQueue>,
    /// Notified (all waiters) when the queue is no longer empty.
    filled: Notify,
}

impl PopVerdicts {
    /// Reads or changes the queue.
    pub fn with<R>(&self, act: impl FnOnce(&mut VerdictQueue) -> R) -> R {
        let mut queue = self.queue.lock();
        let was_empty = queue.is_empty();
        let result = act(&mut queue);
        if was_empty && !queue.is_empty() {
            self.filled.notify_waiters();
        }
        result
    }

    /// Waits until the queue has anything.
    pub async fn filled(&self) {
        let filled = self.filled.notified();
        if self.with(|queue| queue.is_empty()) {
            filled.await;
        }
    }
}
