//! Freeing large values on a background thread, so that the command that removed them does not
//! wait.

use super::shard::Shard;
use crate::forms::Entry;
use crossbeam::queue::ArrayQueue;
use std::sync::atomic::{AtomicU64, Ordering};

/// Data that was removed from the keyspace and only has to be freed.
#[expect(dead_code, reason = "held to be dropped")]
pub(crate) enum Garbage {
    Shard(Box<Shard>),
    Entry(Entry),
}

/// Maximum number of removals that wait to be freed. Beyond it, the removing thread frees its
/// values itself.
const WAITING_MAX: usize = 256;

/// Removed data that waits for [`DeferredFrees::free_all`].
pub struct DeferredFrees {
    waiting: ArrayQueue<Vec<Garbage>>,
    freed: AtomicU64,
}

impl Default for DeferredFrees {
    fn default() -> DeferredFrees {
        DeferredFrees { waiting: ArrayQueue::new(WAITING_MAX), freed: AtomicU64::default() }
    }
}

impl DeferredFrees {
    /// Queues removed data, or frees it at once if the queue is full.
    pub(crate) fn take(&self, garbage: Vec<Garbage>) {
        if !garbage.is_empty() {
            drop(self.waiting.push(garbage));
        }
    }

    /// Number of removals by UNLINK and asynchronous flushes that wait to be freed.
    pub fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// Number of queued removals that were freed since the start or [`DeferredFrees::reset`].
    pub fn freed(&self) -> u64 {
        self.freed.load(Ordering::Relaxed)
    }

    /// Resets the number of freed removals (CONFIG RESETSTAT).
    pub fn reset(&self) {
        self.freed.store(0, Ordering::Relaxed);
    }

    /// Frees all queued data. This may take long, so only a background thread should call it.
    pub fn free_all(&self) {
        while let Some(garbage) = self.waiting.pop() {
            drop(garbage);
            self.freed.fetch_add(1, Ordering::Relaxed);
        }
    }
}
