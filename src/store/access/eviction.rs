//! Eviction when `maxmemory` is reached, approximated by sampling as in Redis.

use crate::forms::{AccessTime, Entry, NEVER_EXPIRES};
use crate::key::{KeyRef, is_hidden};
use crate::locks::WaitPolicy;
use crate::scope::{Keys, Mode};
use crate::table::CountedMemory;
use crate::table::{Candidate, Garbage, Keyspace, Pool, RemovalCounts, Shard};
use headcount_base::Replica;
use headcount_config::{Config, EventClasses, MaxmemoryPolicy, RecordingRules};
use rand::RngExt;
use rand::seq::IndexedRandom;

fn only_volatile(policy: MaxmemoryPolicy) -> bool {
    use MaxmemoryPolicy::{VolatileLfu, VolatileLru, VolatileRandom, VolatileTtl};
    matches!(policy, VolatileLru | VolatileLfu | VolatileRandom | VolatileTtl)
}

/// The eviction policy in effect. A node with peers never evicts: a deletion reaches all nodes and
/// takes memory until all have confirmed it, so evicting until there is room would evict
/// everything.
fn policy(config: &Config) -> MaxmemoryPolicy {
    match config.cluster_port {
        0 => config.maxmemory_policy.effective(),
        _ => MaxmemoryPolicy::NoEviction,
    }
}

/// Number of random shards tried for one candidate before all shards are searched.
const SHARDS_TRIED: usize = 256;
/// Maximum number of keys that one command evicts, so that other clients of its thread do not wait.
const EVICTIONS_A_STEP: usize = 64;

/// The result of [`Evictor::make_room`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Room {
    /// Memory use is within `maxmemory`, or eviction is paused.
    Enough,
    /// Memory use is above `maxmemory`, and more keys can be evicted: call again.
    Unfinished,
    /// Memory use is above `maxmemory`, and no key may be evicted.
    Exhausted,
}

/// Chooses and evicts keys.
#[derive(Clone, Copy)]
pub struct Evictor<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl Evictor<'_> {
    /// Evicts keys until memory use is within `maxmemory`, or 64 are gone. The caller holds no
    /// scope.
    ///
    /// `is_needed` means that the caller depends on the answer. Other callers, such as reads, may
    /// get the result of an earlier call in the same millisecond, because finding that nothing can
    /// be evicted means searching every shard.
    pub fn make_room(
        self,
        config: &Config,
        measure: impl Fn() -> CountedMemory,
        now_ms: u64,
        is_needed: bool,
    ) -> Room {
        let samples = config.eviction.samples as usize;
        let policy = policy(config);
        for _ in 0..EVICTIONS_A_STEP {
            let CountedMemory { bytes, is_current } = measure();
            if bytes <= config.maxmemory_bytes || self.keyspace.sweep.is_paused(now_ms) {
                return Room::Enough;
            }
            if !is_current {
                let is_exhausted = self.is_exhausted(config, bytes);
                return if is_exhausted { Room::Exhausted } else { Room::Enough };
            }
            if !is_needed && self.keyspace.eviction.has_failed_at(policy, now_ms) {
                return Room::Exhausted;
            }
            if !self.evict(policy, samples, now_ms) {
                self.keyspace.eviction.note_failure(policy, now_ms);
                return Room::Exhausted;
            }
            self.keyspace.eviction.note_success();
        }
        Room::Unfinished
    }

    /// Whether memory use is above `maxmemory`, and the last attempt to evict a key has found none.
    /// In contrast to [`Evictor::make_room`], this takes no locks, and evicts nothing.
    pub fn is_exhausted(self, config: &Config, counted_bytes: u64) -> bool {
        config.maxmemory_bytes != 0
            && counted_bytes > config.maxmemory_bytes
            && match policy(config) {
                MaxmemoryPolicy::NoEviction => true,
                policy => self.keyspace.eviction.has_failed(policy),
            }
    }

    /// Evicts one key by `policy`: the best of `samples` new candidates and of the pool of earlier
    /// ones. Returns false if no key may be evicted. The caller holds no scope.
    pub fn evict(self, policy: MaxmemoryPolicy, samples: usize, now_ms: u64) -> bool {
        if policy == MaxmemoryPolicy::NoEviction {
            return false;
        }
        let criteria = EvictionCriteria {
            policy,
            recording: self.keyspace.recording.rules(),
            me: self.keyspace.me(),
            now_ms,
            now: self.keyspace.access_clock.time(now_ms),
        };
        let candidate = {
            let mut pool = self.keyspace.eviction.pool(policy);
            self.sample(&criteria, samples, &mut pool);
            std::iter::from_fn(|| pool.take_best())
                .find(|known| self.is_still_valid(&criteria, known))
        };
        let Some(candidate) = candidate.or_else(|| self.search(&criteria)) else { return false };
        let key = KeyRef::new(candidate.db, &candidate.name);
        // A key that a script holds for too long is left for later.
        let Some(mut keys) = self.keyspace.try_open(key, Mode::Exclusive, now_ms) else {
            return true;
        };
        if evict_key(&mut keys, key) {
            keys.notify(EventClasses::EVICTED, "evicted", key);
            RemovalCounts::add(&self.keyspace.counts.evicted_keys, 1);
        }
        true
    }

    /// The databases whose keys may be evicted. Hidden databases are exempt: ONCE could run a
    /// command again if its idempotency token were evicted.
    fn databases_to_evict(self) -> Vec<u16> {
        self.keyspace.databases_in_use().into_iter().filter(|db| !is_hidden(*db)).collect()
    }

    /// Adds keys of random shards to the pool.
    fn sample(self, criteria: &EvictionCriteria, samples: usize, pool: &mut Pool) {
        let used = self.databases_to_evict();
        let mut rng = rand::rng();
        let mut found = 0;
        for _ in 0..SHARDS_TRIED {
            let Some(db) = used.choose(&mut rng) else { return };
            let shard = self
                .keyspace
                .shards_in_use(*db)
                .choose(&mut rng)
                .and_then(|shard| shard.try_read());
            let Some(shard) = shard else { continue };
            let start = rng.random::<u32>() as usize;
            let Some(seen) = criteria.candidate(&shard, start, *db) else { continue };
            pool.put(seen);
            found += 1;
            if found >= samples {
                return;
            }
        }
    }

    /// Takes one evictable key from every shard and returns the best. This is the fallback for when
    /// so few keys are evictable that random samples find none.
    fn search(self, criteria: &EvictionCriteria) -> Option<Candidate> {
        let start = rand::rng().random::<u32>() as usize;
        let of_shards = self.databases_to_evict().into_iter().flat_map(|db| {
            let shards = self.keyspace.shards_in_use(db).iter();
            let wait = WaitPolicy::UntilBusy;
            let readable =
                shards.filter_map(move |shard| shard.read_within(&self.keyspace.locks, wait));
            readable.filter_map(move |shard| criteria.candidate(&shard, start, db))
        });
        of_shards.max_by_key(|candidate| candidate.rank)
    }

    /// Whether a candidate from the pool is still evictable, and no access has lowered its rank
    /// since.
    fn is_still_valid(self, criteria: &EvictionCriteria, candidate: &Candidate) -> bool {
        let key = KeyRef::new(candidate.db, &candidate.name);
        let shard = self.keyspace.shard(self.keyspace.lock_of(key)).try_read();
        let entry = shard.as_ref().and_then(|shard| shard.find(key.hash, key.name));
        entry.is_some_and(|entry| {
            criteria.is_evictable(entry) && criteria.rank(entry) >= candidate.rank
        })
    }
}

/// The policy and the time by which a key is chosen for eviction.
struct EvictionCriteria {
    policy: MaxmemoryPolicy,
    /// Says which keys hold events and history, and so are never evicted.
    recording: Option<&'static RecordingRules>,
    me: Replica,
    now_ms: u64,
    now: AccessTime,
}

impl EvictionCriteria {
    /// The first evictable key of a shard, starting at position `start`.
    fn candidate(&self, shard: &Shard, start: usize, db: u16) -> Option<Candidate> {
        if only_volatile(self.policy) && shard.with_deadline() == 0 {
            return None;
        }
        let entry = shard.sample(start, |entry| self.is_evictable(entry))?;
        Some(Candidate { db, name: entry.name.clone(), rank: self.rank(entry) })
    }

    fn is_evictable(&self, entry: &Entry) -> bool {
        (!only_volatile(self.policy) || entry.expires_at_ms() != NEVER_EXPIRES)
            && entry.seen(self.me, self.now_ms).is_some_and(|kind| kind.rules().is_evictable)
            && !self.recording.is_some_and(|rules| rules.writes(&entry.name))
    }

    fn rank(&self, entry: &Entry) -> u64 {
        match self.policy {
            MaxmemoryPolicy::VolatileTtl => u64::MAX - entry.expires_at_ms(),
            MaxmemoryPolicy::AllkeysLru | MaxmemoryPolicy::VolatileLru => {
                u64::from(entry.usage.idle_tenths(self.now))
            }
            MaxmemoryPolicy::AllkeysLfu | MaxmemoryPolicy::VolatileLfu => {
                u64::from(u8::MAX - entry.usage.frequency(self.now))
            }
            _ => 0,
        }
    }
}

/// Evicts a key; returns whether it was visible. Without peers, no tombstone is left.
fn evict_key(keys: &mut Keys<'_>, key: KeyRef<'_>) -> bool {
    if !keys.keyspace.history.logs_evictions_by_name() {
        return keys.delete(key);
    }
    let (me, now_ms) = (keys.keyspace.me(), keys.now_ms);
    let Some(entry) = keys.take_entry(key) else { return false };
    let visible = entry.seen(me, now_ms).is_some();
    keys.notify_watchers(key);
    keys.trash.push(Garbage::Entry(entry));
    visible
}
