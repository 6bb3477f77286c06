//! Statistics of the store.

use super::key_counts::KeyCounts;
use super::keyspace::Keyspace;
use super::shard::Shard;
use crate::forms::NEVER_EXPIRES;
use std::sync::atomic::{AtomicU64, Ordering};

/// Number of keys from which the average time to live is estimated, in all and of one shard.
const SAMPLE_KEYS: u64 = 1_000;
const SAMPLE_KEYS_OF_SHARD: usize = 8;
/// How long that estimate is used. Redis renews its own as often.
const SAMPLE_LIFETIME_MS: u64 = 100;

/// Lets a function look at the shard with a lock number.
type WithShard<'a> = &'a dyn Fn(u32, &mut dyn FnMut(&Shard));

/// The last estimate of the average time to live in a database.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct SampledTtl {
    at_ms: u64,
    average_ms: u64,
}

/// Counts of the keys and members that expiry and eviction have removed.
#[derive(Debug, Default)]
pub(crate) struct RemovalCounts {
    pub(crate) expired_keys: AtomicU64,
    pub(crate) expired_members: AtomicU64,
    pub(crate) evicted_keys: AtomicU64,
}

impl RemovalCounts {
    pub(crate) fn add(counter: &AtomicU64, by: usize) {
        if by > 0 {
            counter.fetch_add(by as u64, Ordering::Relaxed);
        }
    }

    pub(crate) fn reset(&self) {
        for counter in [&self.expired_keys, &self.expired_members, &self.evicted_keys] {
            counter.store(0, Ordering::Relaxed);
        }
    }
}

/// Statistics of the keyspace for INFO.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyspaceStats {
    /// The databases that hold keys.
    pub databases: Vec<DatabaseStats>,
    pub expired_keys: u64,
    pub expired_members: u64,
    pub evicted_keys: u64,
}

/// Statistics of one database for INFO keyspace.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DatabaseStats {
    pub db: u16,
    pub keys: usize,
    pub with_deadline: usize,
    /// Average over a sample of the keys with a deadline.
    pub average_ttl_ms: u64,
}

impl Keyspace {
    /// Statistics for INFO. The caller must hold no shard.
    pub fn stats(&self, now_ms: u64) -> KeyspaceStats {
        let with_shard: WithShard<'_> = &|lock, look| look(&self.shard(lock).read());
        self.stats_by(now_ms, |db| self.key_counts(db), with_shard)
    }

    /// As [`Keyspace::stats`], for a caller that may hold shards.
    pub(crate) fn stats_by(
        &self,
        now_ms: u64,
        count: impl Fn(u16) -> KeyCounts,
        with_shard: WithShard<'_>,
    ) -> KeyspaceStats {
        let of_database = |db| {
            let KeyCounts { visible: keys, with_deadline, .. } = count(db);
            let average_ttl_ms =
                if with_deadline == 0 { 0 } else { self.average_ttl_ms(db, now_ms, with_shard) };
            (keys > 0).then_some(DatabaseStats { db, keys, with_deadline, average_ttl_ms })
        };
        let load = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        let in_use = (0..self.databases()).filter(|db| self.is_in_use(*db));
        KeyspaceStats {
            databases: in_use.filter_map(of_database).collect(),
            expired_keys: load(&self.counts.expired_keys),
            expired_members: load(&self.counts.expired_members),
            evicted_keys: load(&self.counts.evicted_keys),
        }
    }

    fn average_ttl_ms(&self, db: u16, now_ms: u64, with_shard: WithShard<'_>) -> u64 {
        let Some(database) = self.database(db.into()) else { return 0 };
        let last = *database.sampled_ttl.lock();
        if last.average_ms > 0 && now_ms.abs_diff(last.at_ms) < SAMPLE_LIFETIME_MS {
            return last.average_ms;
        }
        let (mut sampled, mut sum_ms) = (0, 0_u64);
        // `Keyspace::shards_to_count` gives the reason for the order.
        for lock in self.locks_of(db).rev() {
            with_shard(lock, &mut |shard| {
                let deadlines = shard.iter_visible().map(|entry| entry.expires_at_ms());
                let wanted = shard.with_deadline().min(SAMPLE_KEYS_OF_SHARD);
                for at_ms in deadlines.filter(|at_ms| *at_ms != NEVER_EXPIRES).take(wanted) {
                    sampled += 1;
                    sum_ms = sum_ms.saturating_add(at_ms.saturating_sub(now_ms));
                }
            });
            if sampled >= SAMPLE_KEYS {
                break;
            }
        }
        let average_ms = sum_ms.checked_div(sampled).unwrap_or_default();
        *database.sampled_ttl.lock() = SampledTtl { at_ms: now_ms, average_ms };
        average_ms
    }
}
