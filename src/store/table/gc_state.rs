//! The current GC cycle, and the keys that got tombstones in it. `changes::collect` explains how
//! they are collected.

use super::listed_keys::{CHUNK_KEYS, ListedKey};
use crossbeam::utils::CachePadded;
use headcount_crdt::GcCycle;
use parking_lot::Mutex;
use std::sync::atomic::Ordering::{Relaxed, SeqCst};
use std::sync::atomic::{AtomicU32, AtomicU64};

/// The time that a caller is expected to take at most from reading the clock to ending a GC cycle.
/// A tombstone from further ahead shows that the clock was set back.
const CLOSING_MAX_MS: u64 = 2_000;

/// What garbage collection keeps outside of the shards.
pub(crate) struct GcState {
    /// The GC cycle to which new tombstones belong. Every write reads it, so it shares no cache
    /// line with the fields that deletions write.
    cycle: CachePadded<AtomicU32>,
    /// The GC cycle since which missed writes are on their way, or `u32::MAX` if none are.
    awaits_writes_since: AtomicU32,
    noted: Mutex<NotedKeys>,
    /// The latest time at which a key got a tombstone, which reveals a clock that was set back.
    noted_ms: AtomicU64,
    /// The maximum of `noted_ms` over all closed GC cycles.
    ever_noted_ms: AtomicU64,
    /// When the last GC cycle was closed.
    closed_ms: AtomicU64,
    /// Number of changes that garbage collection has made and that have to be replicated.
    changes: AtomicU64,
}

/// The keys that got tombstones in the current GC cycle.
#[derive(Default)]
struct NotedKeys {
    chunks: Vec<Vec<ListedKey>>,
    /// The lock number from which the shards may have tombstones that no list names.
    unlisted_from: Option<u32>,
}

/// How a GC cycle has ended.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CycleEnd {
    pub(crate) ended_ms: u64,
    /// The latest time at which a key got a tombstone.
    pub(crate) noted_ms: u64,
    /// Whether the clock was set back during the cycle.
    pub(crate) is_set_back: bool,
}

impl Default for GcState {
    fn default() -> GcState {
        GcState {
            cycle: CachePadded::new(AtomicU32::new(1)),
            awaits_writes_since: AtomicU32::new(u32::MAX),
            noted: Mutex::default(),
            noted_ms: AtomicU64::new(0),
            ever_noted_ms: AtomicU64::new(0),
            closed_ms: AtomicU64::new(0),
            changes: AtomicU64::new(0),
        }
    }
}

impl GcState {
    #[inline]
    pub(super) fn cycle(&self) -> GcCycle {
        GcCycle(self.cycle.load(SeqCst))
    }

    /// The GC cycle since which missed writes are on their way, or else the current one.
    #[inline]
    pub(crate) fn gap_cycle(&self) -> GcCycle {
        self.cycle().min(GcCycle(self.awaits_writes_since.load(SeqCst)))
    }

    pub(crate) fn set_awaits_writes(&self, awaits_writes: bool) {
        let since = if awaits_writes { self.gap_cycle().0 } else { u32::MAX };
        self.awaits_writes_since.store(since, SeqCst);
    }

    /// Records that a key got a tombstone at a Unix time.
    #[inline]
    pub(crate) fn note_time(&self, at_ms: u64) {
        self.noted_ms.fetch_max(at_ms, Relaxed);
    }

    /// Adds a key to the list of the current GC cycle.
    #[inline]
    pub(crate) fn note_key(&self, key: ListedKey) {
        let chunks = &mut self.noted.lock().chunks;
        match chunks.last_mut().filter(|last| last.len() < CHUNK_KEYS) {
            Some(last) => last.push(key),
            None => chunks.push(vec![key]),
        }
    }

    pub(crate) fn has_noted_keys(&self) -> bool {
        !self.noted.lock().chunks.is_empty()
    }

    /// Empties the list of the current GC cycle, because the node has dropped its data.
    pub(crate) fn clear_noted_keys(&self) {
        self.noted.lock().chunks.clear();
    }

    /// Empties the list of the current GC cycle, and records that any shard may have unlisted
    /// tombstones.
    pub(crate) fn discard_list(&self) {
        *self.noted.lock() = NotedKeys { chunks: Vec::new(), unlisted_from: Some(0) };
    }

    /// The lock number from which the shards may have tombstones that no list names.
    pub(crate) fn unlisted_from(&self) -> Option<u32> {
        self.noted.lock().unlisted_from
    }

    pub(crate) fn set_unlisted_from(&self, lock: Option<u32>) {
        self.noted.lock().unlisted_from = lock;
    }

    /// Ends the current GC cycle, and returns it with its keys.
    pub(crate) fn end_cycle(&self, now_ms: u64) -> (GcCycle, Vec<Vec<ListedKey>>, CycleEnd) {
        // A tombstone that is created between these two lines carries the closed cycle but is in
        // the next list, so it is collected a little later.
        let keys = std::mem::take(&mut self.noted.lock().chunks);
        let gc_cycle = GcCycle(self.cycle.fetch_add(1, SeqCst));
        let noted_ms = self.noted_ms.swap(now_ms, Relaxed);
        self.ever_noted_ms.fetch_max(noted_ms, Relaxed);
        let is_set_back =
            self.closed_ms.swap(now_ms, Relaxed) > now_ms || noted_ms > now_ms + CLOSING_MAX_MS;
        (gc_cycle, keys, CycleEnd { ended_ms: now_ms, noted_ms, is_set_back })
    }

    /// The latest time at which a key got a tombstone in a closed GC cycle.
    pub(crate) fn ever_noted_ms(&self) -> u64 {
        self.ever_noted_ms.load(Relaxed)
    }

    /// The latest wall clock by which this node has removed data.
    pub(crate) fn purged_until_ms(&self) -> u64 {
        self.noted_ms.load(Relaxed).max(self.ever_noted_ms())
    }

    /// Counts changes that garbage collection has made and that have to be replicated.
    pub(crate) fn count_changes(&self, changes: u64) {
        self.changes.fetch_add(changes, Relaxed);
    }

    pub(crate) fn changes(&self) -> u64 {
        self.changes.load(Relaxed)
    }
}
