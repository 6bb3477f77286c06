//! Subscriptions to channels by glob patterns (PSUBSCRIBE).

use super::message::Encoded;
use super::{Subscribers, deliver};
use crate::ClientHandle;
use headcount_base::glob;
use headcount_config::BufferLimit;
use indexmap::IndexMap;
use parking_lot::RwLock;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Patterns with their subscribers.
#[derive(Default)]
pub(crate) struct Patterns {
    pub(super) by_pattern: RwLock<IndexMap<Arc<[u8]>, Subscribers, foldhash::quality::RandomState>>,
    count: AtomicUsize,
}

impl Patterns {
    pub(crate) fn add(&self, pattern: &Arc<[u8]>, client: &Arc<ClientHandle>) {
        let mut patterns = self.by_pattern.write();
        patterns.entry(pattern.clone()).or_default().insert(client.id, client.clone());
        self.count.store(patterns.len(), Relaxed);
    }

    /// Removes a subscriber from a pattern, and the pattern if it was the last one.
    pub(crate) fn remove(&self, pattern: &[u8], id: u64) {
        let mut patterns = self.by_pattern.write();
        let Some(subscribers) = patterns.get_mut(pattern) else { return };
        subscribers.swap_remove(&id);
        if subscribers.is_empty() {
            patterns.swap_remove(pattern);
            self.count.store(patterns.len(), Relaxed);
        }
    }

    /// Number of patterns that have subscribers.
    pub(crate) fn len(&self) -> usize {
        self.count.load(Relaxed)
    }

    pub(crate) fn names(&self) -> Vec<Arc<[u8]>> {
        self.by_pattern.read().keys().cloned().collect()
    }

    pub(crate) fn subscribers(&self, pattern: &[u8]) -> usize {
        self.by_pattern.read().get(pattern).map_or(0, Subscribers::len)
    }

    /// The number of messages that [`Patterns::publish`] would send.
    pub(crate) fn receivers(&self, channel: &[u8]) -> usize {
        let patterns = self.by_pattern.read();
        let matching =
            patterns.iter().filter(|(pattern, _)| glob::matches(pattern, channel, false));
        matching.map(|(_, subscribers)| subscribers.len()).sum()
    }

    /// Sends a message to clients with a pattern that matches `channel`, and returns the number of
    /// messages. As in Redis, a client with several matching patterns receives it several times.
    pub(crate) fn publish(&self, channel: &[u8], payload: &[u8], limit: BufferLimit) -> usize {
        if self.len() == 0 {
            return 0;
        }
        let patterns = self.by_pattern.read();
        let matching =
            patterns.iter().filter(|(pattern, _)| glob::matches(pattern, channel, false));
        matching
            .map(|(pattern, subscribers)| {
                deliver(subscribers, &mut Encoded::of_pattern(pattern, channel, payload), limit)
            })
            .sum()
    }
}
