//! Takes each step of garbage collection at once, as an engine does in several ticks.

use headcount_crdt::GcCycle;
use headcount_store::{CollectionStep, ConfirmedGarbage, ExpiredKey, Keyspace, ListedKey};

pub trait Collecting {
    /// Returns false if expiry is paused.
    fn expire_all(&self, now_ms: u64) -> bool;

    fn close_gc_cycle(&self, now_ms: u64) -> (GcCycle, Vec<ListedKey>);

    /// Returns the keys with expired generations.
    fn collect(
        &self,
        keys: &[ListedKey],
        upto: GcCycle,
        passed_ms: u64,
        now_ms: u64,
    ) -> Vec<ExpiredKey>;

    fn mark_listed(&self, keys: &[ListedKey], gc_cycle: GcCycle, now_ms: u64);
}

impl Collecting for Keyspace {
    fn expire_all(&self, now_ms: u64) -> bool {
        self.expirer().expire_step(now_ms, usize::MAX).is_some()
    }

    fn close_gc_cycle(&self, now_ms: u64) -> (GcCycle, Vec<ListedKey>) {
        let (mut ended, mut keys) = (self.collector().end_gc_cycle(now_ms), Vec::new());
        while self.collector().list_next(&mut ended, &mut keys) {}
        keys.dedup();
        (ended.gc_cycle, keys)
    }

    fn collect(
        &self,
        keys: &[ListedKey],
        upto: GcCycle,
        passed_ms: u64,
        now_ms: u64,
    ) -> Vec<ExpiredKey> {
        let confirmed = ConfirmedGarbage { upto, passed_ms, side: None };
        let mut step = CollectionStep { budget: usize::MAX, ..CollectionStep::default() };
        for listings in keys.chunk_by(ListedKey::is_same_key) {
            self.collector().collect_listed(listings, &confirmed, &mut step, now_ms);
        }
        self.collector().expired_keys(keys, None)
    }

    fn mark_listed(&self, keys: &[ListedKey], gc_cycle: GcCycle, now_ms: u64) {
        self.collector().mark_stable(&self.collector().expired_keys(keys, None), gc_cycle, now_ms);
    }
}
