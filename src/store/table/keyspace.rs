//! All databases of a node.

use super::claims::Claims;
use super::deferred_frees::DeferredFrees;
use super::dropped_slots::SlotDropper;
use super::eviction_pool::EvictionState;
use super::expiry::{Expirer, ExpirySweep};
use super::gc_state::GcState;
use super::history::{ChangeHistory, HistoryPolicy};
use super::key_counts::{KeyCounts, Tally, TallyPlace};
use super::mark::DirtyShards;
use super::memory_use::MemoryGauge;
use super::moments::Moments;
use super::once::{TokenState, Tokens};
use super::popped::PoppedElements;
use super::quorum_keys::QuorumKeys;
use super::recording::Recording;
use super::removals::Removals;
use super::sent_strings::SentStrings;
use super::shard::Shard;
use super::shard_count::shard_count;
use super::shard_lock::ShardLock;
use super::slots::{Digests, SlotDigests};
use super::stats::{RemovalCounts, SampledTtl};
use super::unflushed::UnflushedShards;
use super::watched::Watchers;
use super::write_signal::WriteSignal;
use crate::forms::AccessClock;
use crate::key::{FUNCTIONS, KeyRef, TOKENS, is_hidden};
use crate::locks::LockManager;
use crate::locks::sync::{self, RwLockReadGuard};
use crate::watchers::{Observed, StaleWatchers, Wakeups};
use crossbeam::utils::CachePadded;
use headcount_base::clock::Clock;
use headcount_base::hash::SHARD_SHIFT;
use headcount_base::{Replica, Stamp};
use parking_lot::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

type Shards = Box<[CachePadded<ShardLock>]>;

/// A database that has been written to.
pub(crate) struct Database {
    pub(crate) shards: Shards,
    pub(crate) dirty: DirtyShards,
    pub(crate) digests: SlotDigests,
    pub(crate) tally: Arc<Tally>,
    pub(super) sampled_ttl: Mutex<SampledTtl>,
}

/// The sharded store of all databases. `lock_manager` explains the order in which locks are taken.
pub struct Keyspace {
    /// The numbered databases, each created by the first write to it.
    databases: Box<[OnceLock<Database>]>,
    /// The database [`FUNCTIONS`].
    functions: OnceLock<Database>,
    /// Incremented by every change of a function library.
    functions_version: AtomicU64,
    /// The database [`TOKENS`].
    tokens: OnceLock<Database>,
    pub(crate) clock: Clock,
    /// Replica id of this node's writes, packed. It changes only with all shards locked
    /// exclusively.
    me: AtomicU64,
    /// What the node remembers of its changes.
    pub(crate) history: HistoryPolicy,
    /// Whether the data may have writes of an external writer.
    pub(crate) has_external_writers: AtomicBool,
    /// The removals without tombstones, summed up over all shards.
    pub removals: Removals,
    /// What this node has given to clients that no other node should give too.
    pub claims: CachePadded<Claims>,
    /// The current GC cycle, and the keys that got tombstones in it.
    pub(crate) gc: GcState,
    /// The shards that a flush has yet to reach. Every request reads whether there are any.
    pub(crate) unflushed: CachePadded<UnflushedShards>,
    /// What the node derives from the tokens of ONCE.
    pub once: TokenState,
    pub quorum_keys: QuorumKeys,
    pub(crate) popped: PoppedElements,
    pub sent_strings: SentStrings,
    /// The backups that are being read.
    pub moments: Moments,
    /// How much of `maxmemory` is left.
    pub memory: MemoryGauge,
    pub(super) stamps_deadlines: AtomicBool,
    /// The replicas of this node and its connected peers; empty if deltas need all counter cells.
    pub active_writers: Mutex<Vec<Replica>>,
    /// The locks that come before those of shards.
    pub locks: LockManager,
    /// The entries that commands on several keys have written since the last drain, as lock numbers
    /// and hashes.
    pub(crate) grouped: sync::Mutex<Vec<(u32, u64)>>,
    pub(crate) counts: RemovalCounts,
    /// The observer of changes. Every change reads it, so it shares no cache line with fields that
    /// are written often.
    pub observed: CachePadded<Observed>,
    /// The state of events and history.
    pub recording: Recording,
    /// How far expiry has come, and whether it is paused.
    pub sweep: ExpirySweep,
    /// Large removed values that a background thread frees.
    pub deferred_frees: DeferredFrees,
    /// The pool of eviction candidates.
    pub(crate) eviction: EvictionState,
    /// The time of accesses, by which eviction chooses keys.
    pub access_clock: AccessClock,
    /// Keys that have changed while clients were blocked on them.
    pub(crate) wakeups: Arc<Wakeups>,
    pub(crate) stale_watchers: StaleWatchers,
    /// Raised when a key becomes dirty.
    pub written: CachePadded<WriteSignal>,
}

impl Keyspace {
    /// Creates a keyspace with `databases` empty databases, which writes as the replica `me`.
    /// `now_ms` is in Unix milliseconds.
    pub fn new(databases: u16, me: Replica, history: ChangeHistory, now_ms: u64) -> Keyspace {
        Keyspace {
            databases: (0..databases).map(|_| OnceLock::new()).collect(),
            functions: OnceLock::new(),
            functions_version: AtomicU64::new(0),
            tokens: OnceLock::new(),
            clock: Clock::default(),
            me: AtomicU64::new(pack(me)),
            history: HistoryPolicy::new(history),
            has_external_writers: AtomicBool::new(false),
            removals: Removals::default(),
            claims: CachePadded::default(),
            gc: GcState::default(),
            unflushed: CachePadded::default(),
            once: TokenState::default(),
            active_writers: Mutex::default(),
            quorum_keys: QuorumKeys::default(),
            popped: PoppedElements::default(),
            sent_strings: SentStrings::default(),
            stamps_deadlines: AtomicBool::new(false),
            memory: MemoryGauge::default(),
            moments: Moments::default(),
            locks: LockManager::default(),
            grouped: sync::Mutex::default(),
            counts: RemovalCounts::default(),
            observed: CachePadded::default(),
            recording: Recording::default(),
            sweep: ExpirySweep::default(),
            deferred_frees: DeferredFrees::default(),
            eviction: EvictionState::default(),
            access_clock: AccessClock::new(now_ms),
            wakeups: Arc::default(),
            stale_watchers: StaleWatchers::default(),
            written: CachePadded::default(),
        }
    }

    pub fn databases(&self) -> u16 {
        self.databases.len() as u16
    }

    /// Whether a database of that number exists, hidden ones included.
    pub fn has_database(&self, db: u16) -> bool {
        db < self.databases() || is_hidden(db)
    }

    /// The replica id under which this node writes.
    #[inline]
    pub fn me(&self) -> Replica {
        let packed = self.me.load(Ordering::Relaxed);
        Replica { node: (packed >> 32) as u32, epoch: packed as u32 }
    }

    /// Changes the replica id. The caller holds all shards exclusively.
    pub(crate) fn set_me(&self, me: Replica) {
        self.me.store(pack(me), Ordering::Relaxed);
    }

    /// Issues a new stamp from this node's hybrid logical clock.
    pub fn stamp(&self, now_ms: u64) -> Stamp {
        self.clock.stamp(now_ms)
    }

    /// Limits how far new stamps follow the wall clock (Unix milliseconds). `mono_ms` is the
    /// current monotonic time.
    pub fn limit_stamps(&self, until_ms: u64, mono_ms: u64) {
        self.clock.limit(until_ms, mono_ms);
    }

    /// Keeps that limit at or below a Unix time in milliseconds.
    pub fn cap_stamps(&self, cap_ms: u64) {
        self.clock.cap(cap_ms);
    }

    /// Raises a limit of stamps that was not renewed in time; see [`Clock::extend_limit`].
    #[inline]
    pub fn extend_stamp_limit(&self, now_ms: u64, mono_ms: impl FnOnce() -> u64) {
        self.clock.extend_limit(now_ms, mono_ms);
    }

    /// The wall clock, capped by [`Keyspace::limit_stamps`].
    pub fn stamp_ms(&self, now_ms: u64) -> u64 {
        self.clock.followed(now_ms)
    }

    /// Observes a stamp of another node, so that later stamps of this node exceed it.
    pub fn observe(&self, stamp: Stamp) {
        self.clock.observe(stamp);
    }

    /// The latest stamp that was issued or observed.
    pub fn last_stamp(&self) -> Stamp {
        self.clock.last()
    }

    /// Changes the replica id before this boot has written anything.
    pub fn begin_as(&self, me: Replica) {
        self.set_me(me);
    }

    /// Creates those of the databases that do not exist yet.
    pub(crate) fn create_databases(&self, named: &[u16]) {
        for db in named.iter().filter_map(|db| self.database_cell(usize::from(*db))) {
            self.create_database(db);
        }
    }

    fn create_database<'k>(&self, database: &'k OnceLock<Database>) -> &'k Database {
        database.get().unwrap_or_else(|| {
            let _nobody_holds_all = self.locks.block_new_databases();
            database.get_or_init(make_database)
        })
    }

    /// Counts the keys of a database. The caller must hold no shard.
    pub(crate) fn key_counts(&self, db: u16) -> KeyCounts {
        let Some(Database { shards, tally, .. }) = self.database(db.into()) else {
            return KeyCounts::default();
        };
        // `Keyspace::shards_to_count` gives the reason for the order.
        for number in tally.stale_shards().into_iter().rev() {
            let shard = shards[number].read();
            tally.report(number, shard.counts());
        }
        tally.total()
    }

    /// Number of keys that users see in a database.
    pub fn visible_keys(&self, db: u16) -> u64 {
        self.key_counts(db).visible as u64
    }

    /// Number of keys that were evicted. Takes no locks.
    pub fn evicted_keys(&self) -> u64 {
        self.counts.evicted_keys.load(Ordering::Relaxed)
    }

    /// Whether a database was ever written to.
    pub fn is_in_use(&self, db: u16) -> bool {
        self.database(usize::from(db)).is_some()
    }

    /// A number that changes whenever a function library does, whichever client or peer changed it.
    pub fn functions_version(&self) -> u64 {
        self.functions_version.load(Ordering::Acquire)
    }

    /// Records that a function library has changed. The caller holds its shard.
    pub(crate) fn note_functions(&self) {
        self.functions_version.fetch_add(1, Ordering::Release);
    }

    /// Resets the counters (CONFIG RESETSTAT).
    pub fn reset_stats(&self) {
        self.counts.reset();
        self.claims.reset_conflicts();
    }

    /// The lock number of a key's shard. Shards are locked in ascending order of these numbers.
    pub(crate) fn lock_of(&self, key: KeyRef<'_>) -> u32 {
        let shard = (key.hash >> SHARD_SHIFT) as usize % shard_count();
        u32::from(key.db) * shard_count() as u32 + shard as u32
    }

    pub(crate) fn shard(&self, lock: u32) -> &ShardLock {
        let (db, shard) = (lock as usize / shard_count(), lock as usize % shard_count());
        // SELECT, MOVE, COPY and SWAPDB refuse unknown databases; the last one is only a fallback.
        let last = || &self.databases[self.databases.len() - 1];
        &self.create_database(self.database_cell(db).unwrap_or_else(last)).shards[shard]
    }

    /// A database, or `None` if it was never written to.
    pub(crate) fn database(&self, db: usize) -> Option<&Database> {
        self.database_cell(db).and_then(OnceLock::get)
    }

    fn database_cell(&self, db: usize) -> Option<&OnceLock<Database>> {
        self.databases.get(db).or_else(|| match u16::try_from(db) {
            Ok(FUNCTIONS) => Some(&self.functions),
            Ok(TOKENS) => Some(&self.tokens),
            _ => None,
        })
    }

    /// Waits until all commands that hold keys now have released them. The caller must hold no key,
    /// and must keep scripts from running.
    pub fn await_commands(&self) {
        for (_, database) in self.all_databases() {
            database.shards.iter().for_each(|shard| drop(shard.write()));
        }
    }

    /// All databases that were ever written to, hidden ones included.
    pub(crate) fn all_databases(&self) -> impl Iterator<Item = (u16, &Database)> {
        let hidden = [(FUNCTIONS, &self.functions), (TOKENS, &self.tokens)];
        let numbered = (0u16..).zip(&self.databases).chain(hidden);
        numbered.filter_map(|(db, database)| Some((db, database.get()?)))
    }

    /// The shards of a database; none if it was never written to.
    pub(crate) fn shards_in_use(&self, db: u16) -> &[CachePadded<ShardLock>] {
        self.database(usize::from(db)).map_or(&[], |database| &database.shards)
    }

    /// Locks the shards of a database one at a time, in descending order. Expiry, flushes and
    /// collections go upwards. A count that followed one of them would wait at each shard again.
    pub(crate) fn shards_to_count(
        &self,
        db: u16,
    ) -> impl Iterator<Item = RwLockReadGuard<'_, Shard>> {
        self.shards_in_use(db).iter().rev().map(|shard| shard.read())
    }

    /// The lock numbers of a database, in ascending order; none if it was never written to.
    pub(crate) fn locks_of(&self, db: u16) -> impl DoubleEndedIterator<Item = u32> + use<> {
        let shards = self.shards_in_use(db).len() as u32;
        (0..shards).map(move |shard| lock_number(db, shard))
    }

    /// The lock numbers of all databases in use, in ascending order.
    pub(crate) fn locks_in_use(&self) -> impl Iterator<Item = u32> {
        let all = |db: u16| (0..shard_count() as u32).map(move |shard| lock_number(db, shard));
        self.all_databases().flat_map(move |(db, _)| all(db))
    }

    /// The databases that were ever written to.
    pub fn databases_in_use(&self) -> Vec<u16> {
        self.all_databases().map(|(db, _)| db).collect()
    }

    /// The tokens of ONCE.
    #[inline(always)]
    pub fn tokens(&self) -> Tokens<'_> {
        Tokens { keyspace: self }
    }

    /// The digests by which nodes find where they differ.
    #[inline(always)]
    pub fn digests(&self) -> Digests<'_> {
        Digests { keyspace: self }
    }

    /// The removal of hash slots that have moved to another node group.
    #[inline(always)]
    pub fn slot_dropper(&self) -> SlotDropper<'_> {
        SlotDropper { keyspace: self }
    }

    /// The clients that watch keys or wait for them.
    #[inline(always)]
    pub fn watchers(&self) -> Watchers<'_> {
        Watchers { keyspace: self }
    }

    /// Active expiry.
    #[inline(always)]
    pub fn expirer(&self) -> Expirer<'_> {
        Expirer { keyspace: self }
    }
}

/// Lock number of a shard.
pub(crate) fn lock_number(db: u16, shard: u32) -> u32 {
    u32::from(db) * shard_count() as u32 + shard
}

/// The database to which a lock number belongs.
pub(crate) fn db_of(lock: u32) -> u16 {
    (lock as usize / shard_count()) as u16
}

fn make_database() -> Database {
    let tally = Arc::default();
    let shard = |number| ShardLock::new(Shard::new(TallyPlace::new(&tally, number)));
    Database {
        shards: (0..shard_count()).map(shard).map(CachePadded::new).collect(),
        dirty: DirtyShards::default(),
        digests: SlotDigests::default(),
        tally,
        sampled_ttl: Mutex::default(),
    }
}

fn pack(replica: Replica) -> u64 {
    u64::from(replica.node) << 32 | u64::from(replica.epoch)
}
