//! Active expiry: reclaims the memory of expired data that nobody reads.
//!
//! Deadlines are stored in the entries. Each shard's expiry tree has a time for an entry that is no
//! later than its deadline, so extending a deadline only writes the entry. Reads never see expired
//! data, whether it has been reclaimed or not.

use super::keyspace::{Keyspace, db_of, lock_number};
use super::shard::Shard;
use super::shard_count::shard_count;
use crate::forms::NEVER_EXPIRES;
use crate::key::KeyRef;
use std::ops::Range;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::time::Duration;

/// The progress of expiry, and whether it is paused.
#[derive(Debug, Default)]
pub struct ExpirySweep {
    /// The shard after that in which the last sweep ran out of budget. The next one starts there,
    /// so that all shards get their turn, and none is locked for long.
    next: AtomicU32,
    paused_until_ms: AtomicU64,
    /// The time before which nothing expires in any shard, and the bit [`RECOMPUTING`].
    earliest: AtomicU64,
}

/// While this bit is set, a sweep computes the earliest time again. The other bits then cover only
/// the shards that it has visited, and the writes since it began.
const RECOMPUTING: u64 = 1 << 63;
/// The earliest time if nothing expires.
const NO_EXPIRY: u64 = RECOMPUTING - 1;

impl ExpirySweep {
    /// Records that something may expire at `at_ms`. The caller holds its shard, so a sweep that
    /// begins after this call finds that time there.
    pub(crate) fn lower(&self, at_ms: u64) {
        let lower = |bits: u64| (at_ms < bits & NO_EXPIRY).then_some(bits & RECOMPUTING | at_ms);
        let _ = self.earliest.try_update(Ordering::SeqCst, Ordering::SeqCst, lower);
    }

    /// Begins to compute the earliest time again, and returns the previous one. Returns `None` if
    /// another sweep does that already.
    fn begin(&self) -> Option<u64> {
        let begin = |bits: u64| (bits & RECOMPUTING == 0).then_some(RECOMPUTING | NO_EXPIRY);
        self.earliest.try_update(Ordering::SeqCst, Ordering::SeqCst, begin).ok()
    }

    /// Ends what [`ExpirySweep::begin`] has begun, with the earliest time of all shards.
    fn finish(&self, earliest_ms: u64) {
        self.lower(earliest_ms);
        self.earliest.fetch_and(!RECOMPUTING, Ordering::SeqCst);
    }

    /// Pauses the expiry and eviction of keys until this time (Unix milliseconds; 0 ends the
    /// pause). Expired keys are hidden all the same, and members expire as usual.
    pub fn pause_until(&self, until_ms: u64) {
        self.paused_until_ms.store(until_ms, Ordering::Relaxed);
    }

    #[inline]
    pub(crate) fn is_paused(&self, now_ms: u64) -> bool {
        self.paused_until_ms.load(Ordering::Relaxed) > now_ms
    }
}

/// For each shard of a database, a time before which nothing in it expires. A sweep reads these
/// instead of locking every shard, which takes a cache miss for each.
#[derive(Debug)]
pub(crate) struct ShardExpiries(Box<[AtomicU64]>);

impl Default for ShardExpiries {
    fn default() -> ShardExpiries {
        ShardExpiries((0..shard_count()).map(|_| AtomicU64::new(NEVER_EXPIRES)).collect())
    }
}

impl ShardExpiries {
    /// The caller holds the shard exclusively.
    #[inline]
    pub(super) fn lower(&self, shard: usize, at_ms: u64) {
        if at_ms < self.0[shard].load(Ordering::Relaxed) {
            self.0[shard].store(at_ms, Ordering::SeqCst);
        }
    }
}

/// How long an expiry step waits for a script, before it leaves its work to the next one.
const PATIENCE: Duration = Duration::from_millis(1);

/// Maximum number of entries and members processed before a shard's lock is released.
const BATCH: usize = 64;

/// Sweeps the shards for expired data.
#[derive(Clone, Copy)]
pub struct Expirer<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl Expirer<'_> {
    /// The Unix time before which no key or member expires; `None` if none ever does. This takes no
    /// lock. The time may be too early, for example after a deadline was extended, until a sweep at
    /// or after it has finished. It is 0 before the first sweep and during each one.
    pub fn next_expiry_ms(self) -> Option<u64> {
        match self.keyspace.sweep.earliest.load(Ordering::SeqCst) {
            NO_EXPIRY => None,
            bits => Some(if bits & RECOMPUTING == 0 { bits } else { 0 }),
        }
    }

    fn may_have_expired(self, now_ms: u64) -> bool {
        self.next_expiry_ms().is_some_and(|at_ms| at_ms <= now_ms)
    }

    /// Reclaims data that has expired at `now_ms` (Unix time). Processes about `budget` entries and
    /// members, in steps that lock one shard for about 64 of them. Returns how many it processed:
    /// `budget` or more means that work may remain. Does nothing while a script runs, and visits no
    /// shard before [`Expirer::next_expiry_ms`].
    pub fn expire(self, now_ms: u64, budget: usize) -> usize {
        if self.keyspace.sweep.is_paused(now_ms) || !self.may_have_expired(now_ms) {
            return 0;
        }
        let Some(_beside_scripts) = self.keyspace.locks.block_scripts_for(PATIENCE) else {
            return 0;
        };
        self.expire_some(now_ms, budget)
    }

    /// Like [`Expirer::expire`], for a caller that blocks scripts already. Returns `None` if
    /// expiry is paused.
    pub fn expire_step(self, now_ms: u64, budget: usize) -> Option<usize> {
        let step =
            || if self.may_have_expired(now_ms) { self.expire_some(now_ms, budget) } else { 0 };
        (!self.keyspace.sweep.is_paused(now_ms)).then(step)
    }

    fn expire_some(self, now_ms: u64, budget: usize) -> usize {
        let previous_ms = self.keyspace.sweep.begin();
        let databases: Vec<_> = self.keyspace.all_databases().collect();
        let start = self.keyspace.sweep.next.load(Ordering::Relaxed) as usize;
        let (mut done, mut earliest_ms) = (0, NEVER_EXPIRES);
        let count = databases.len() * shard_count();
        let start = start.min(count);
        for at in (start..count).chain(0..start) {
            let ((db, database), number) = (databases[at / shard_count()], at % shard_count());
            let expiry = &database.tally.expiries.0[number];
            let mut next_ms = expiry.load(Ordering::SeqCst);
            if next_ms <= now_ms {
                let lock = lock_number(db, number as u32);
                done += self.expire_shard(lock, now_ms, budget.saturating_sub(done));
                let shard = self.keyspace.shard(lock).read();
                next_ms = shard.next_expiry_ms();
                expiry.store(next_ms, Ordering::SeqCst);
            }
            earliest_ms = earliest_ms.min(next_ms);
            if done >= budget {
                self.keyspace.sweep.next.store(at as u32 + 1, Ordering::Relaxed);
                // Only the previous time covers the shards that were not visited.
                earliest_ms = earliest_ms.min(previous_ms.unwrap_or(0));
                break;
            }
        }
        if previous_ms.is_some() {
            self.keyspace.sweep.finish(earliest_ms);
        }
        done
    }

    /// Bytes of heap that the expiry trees of all shards hold.
    pub fn expiry_tree_bytes(self) -> usize {
        self.keyspace
            .locks_in_use()
            .map(|lock| self.keyspace.shard(lock).read().expiry_tree.heap_bytes())
            .sum()
    }

    pub(crate) fn expire_shard(self, lock: u32, now_ms: u64, budget: usize) -> usize {
        let mut done = 0;
        // A shared lock is enough to find out that nothing has expired.
        while done < budget && self.keyspace.shard(lock).read().next_expiry_ms() <= now_ms {
            let mut shard = self.keyspace.shard(lock).write();
            let end = done + BATCH.min(budget - done);
            while done < end {
                let Some(leaf) = shard.expiry_tree.first_expired(now_ms) else { return done };
                done += self.expire_leaf(db_of(lock), &mut shard, leaf, now_ms, end - done).max(1);
            }
        }
        done
    }

    /// Purges the expired data of the entries in a leaf of the expiry tree, and gives the leaf its
    /// next time. Returns the work done, which is about `max` at most: 1 for each entry with
    /// expired data, and 1 for each purged member.
    fn expire_leaf(
        self,
        db: u16,
        shard: &mut Shard,
        mut leaf: Range<usize>,
        now_ms: u64,
        max: usize,
    ) -> usize {
        let (first, mut done, mut next_ms) = (leaf.start, 0, NEVER_EXPIRES);
        while let Some(entry) = shard.at(leaf.start).filter(|_| !leaf.is_empty()) {
            let mut at_ms = entry.next_sweep_ms();
            if at_ms <= now_ms && done < max {
                let (name, len) = (entry.name.clone(), shard.len());
                let key = KeyRef::new(db, &name);
                let expired = self.keyspace.purge_at_most(shard, key, now_ms, max - done);
                done += 1 + expired.unwrap_or(0);
                // If the entry was removed, another one may have its position now.
                let Some(entry) = shard.at(leaf.start).filter(|_| shard.len() == len) else {
                    continue;
                };
                at_ms = entry.next_sweep_ms();
                if entry.has_expired_members(now_ms) {
                    done = done.max(max);
                } else if at_ms <= now_ms {
                    // Another purge would change nothing, and the sweep has to end.
                    at_ms = NEVER_EXPIRES;
                }
            }
            next_ms = next_ms.min(at_ms);
            leaf.start += 1;
        }
        shard.expiry_tree.set_leaf(first, next_ms);
        done
    }
}
