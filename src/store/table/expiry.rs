//! Active expiry: reclaims the memory of expired data that nobody reads.
//!
//! Deadlines are stored in the entries. Each shard's expiry tree has a time for an entry that is no
//! later than its deadline, so extending a deadline only writes the entry. Reads never see expired
//! data, whether it has been reclaimed or not.
//!
//! Thousands of members of one key may expire at the same moment. A command purges them before it
//! reads the key, and clients that share its thread or the shard must not wait for that. So the
//! purge runs in steps. Between two steps the shard is unlocked, and the thread serves its other
//! connections ([`Keyspace::try_open_once`]).

use super::change::{Cause, Change};
use super::deferred_frees::Garbage;
use super::keyspace::{Keyspace, db_of};
use super::shard::{EntrySummary, Shard};
use super::stats::RemovalCounts;
use crate::forms::{DIRTY, EXPIRED, Entry, NEVER_EXPIRES};
use crate::key::KeyRef;
use headcount_config::EventClasses;
use headcount_crdt::Kind;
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
        let _ = self.earliest.fetch_update(Ordering::SeqCst, Ordering::SeqCst, lower);
    }

    /// Begins to compute the earliest time again, and returns the previous one. Returns `None` if
    /// another sweep does that already.
    fn begin(&self) -> Option<u64> {
        let begin = |bits: u64| (bits & RECOMPUTING == 0).then_some(RECOMPUTING | NO_EXPIRY);
        self.earliest.fetch_update(Ordering::SeqCst, Ordering::SeqCst, begin).ok()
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

/// How long an expiry step waits for a script, before it leaves its work to the next one.
const PATIENCE: Duration = Duration::from_millis(1);

/// Maximum number of entries and members processed before a shard's lock is released.
const BATCH: usize = 64;

/// Maximum number of expired members that a command purges before it lets other clients have their
/// turn. That takes about a millisecond.
pub const PURGE_STEP: usize = 512;

impl Keyspace {
    /// The Unix time before which no key or member expires; `None` if none ever does. This takes no
    /// lock. The time may be too early, for example after a deadline was extended, until a sweep at
    /// or after it has finished. It is 0 before the first sweep and during each one.
    pub fn next_expiry_ms(&self) -> Option<u64> {
        match self.sweep.earliest.load(Ordering::SeqCst) {
            NO_EXPIRY => None,
            bits => Some(if bits & RECOMPUTING == 0 { bits } else { 0 }),
        }
    }

    fn may_have_expired(&self, now_ms: u64) -> bool {
        self.next_expiry_ms().is_some_and(|at_ms| at_ms <= now_ms)
    }

    /// Reclaims data that has expired at `now_ms` (Unix time). Processes about `budget` entries and
    /// members, in steps that lock one shard for about 64 of them. Returns how many it processed:
    /// `budget` or more means that work may remain. Does nothing while a script runs, and visits no
    /// shard before [`Keyspace::next_expiry_ms`].
    pub fn expire(&self, now_ms: u64, budget: usize) -> usize {
        if self.sweep.is_paused(now_ms) || !self.may_have_expired(now_ms) {
            return 0;
        }
        let Some(_beside_scripts) = self.locks.block_scripts_for(PATIENCE) else { return 0 };
        self.expire_some(now_ms, budget)
    }

    /// Like [`Keyspace::expire`], for a caller that blocks scripts already. Returns `None` if
    /// expiry is paused.
    pub fn expire_step(&self, now_ms: u64, budget: usize) -> Option<usize> {
        let step =
            || if self.may_have_expired(now_ms) { self.expire_some(now_ms, budget) } else { 0 };
        (!self.sweep.is_paused(now_ms)).then(step)
    }

    fn expire_some(&self, now_ms: u64, budget: usize) -> usize {
        let previous_ms = self.sweep.begin();
        let locks: Vec<u32> = self.locks_in_use().collect();
        let start = self.sweep.next.load(Ordering::Relaxed) as usize;
        let (mut done, mut earliest_ms) = (0, NEVER_EXPIRES);
        for at in (start..start + locks.len()).map(|at| at % locks.len()) {
            let shard = self.shard(locks[at]);
            let mut next_ms = shard.read().next_expiry_ms();
            if next_ms <= now_ms {
                done += self.expire_shard(locks[at], now_ms, budget.saturating_sub(done));
                next_ms = shard.read().next_expiry_ms();
            }
            earliest_ms = earliest_ms.min(next_ms);
            if done >= budget {
                self.sweep.next.store(at as u32 + 1, Ordering::Relaxed);
                // Only the previous time covers the shards that were not visited.
                earliest_ms = earliest_ms.min(previous_ms.unwrap_or(0));
                break;
            }
        }
        if previous_ms.is_some() {
            self.sweep.finish(earliest_ms);
        }
        done
    }

    /// Bytes of heap that the expiry trees of all shards hold.
    pub fn expiry_tree_bytes(&self) -> usize {
        self.locks_in_use().map(|lock| self.shard(lock).read().expiry_tree.heap_bytes()).sum()
    }

    pub(crate) fn expire_shard(&self, lock: u32, now_ms: u64, budget: usize) -> usize {
        let mut done = 0;
        // A shared lock is enough to find out that nothing has expired.
        while done < budget && self.shard(lock).read().next_expiry_ms() <= now_ms {
            let mut shard = self.shard(lock).write();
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
        &self,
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
                let expired = self.purge_at_most(shard, key, now_ms, max - done);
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

    /// Purges the expired data of an entry, and removes the entry if nothing has to be kept of it.
    pub(crate) fn purge_expired(&self, shard: &mut Shard, key: KeyRef<'_>, now_ms: u64) {
        self.purge_at_most(shard, key, now_ms, usize::MAX);
    }

    /// Purges the expired data of a key, but at most [`PURGE_STEP`] members. Returns whether more
    /// have expired.
    pub(crate) fn purge_step(&self, shard: &mut Shard, key: KeyRef<'_>, now_ms: u64) -> bool {
        let purged = self.purge_at_most(shard, key, now_ms, PURGE_STEP);
        purged.is_some()
            && shard.find(key.hash, key.name).is_some_and(|entry| entry.has_expired_members(now_ms))
    }

    /// Purges the expired data of a key in steps, between which others can lock its shard.
    pub fn purge_in_steps(&self, key: KeyRef<'_>, now_ms: u64) {
        let shard = self.shard(self.lock_of(key));
        let has_expired = shard.read().next_expiry_ms() <= now_ms;
        while has_expired && self.purge_step(&mut shard.write(), key, now_ms) {}
    }

    /// Whether expired members of a key wait to be purged.
    pub fn has_expired_members(&self, key: KeyRef<'_>, now_ms: u64) -> bool {
        let shard = self.shard(self.lock_of(key)).read();
        shard.find(key.hash, key.name).is_some_and(|entry| entry.has_expired_members(now_ms))
    }

    /// Purges the expired data of an entry, but about `max` members at most. Returns the
    /// number of purged members, or `None` if nothing had expired.
    ///
    /// Expiry is not replicated, because each peer expires the data by its own clock.
    pub(crate) fn purge_at_most(
        &self,
        shard: &mut Shard,
        key: KeyRef<'_>,
        now_ms: u64,
        max: usize,
    ) -> Option<usize> {
        let position = shard.position(key.hash, key.name)?;
        let entry = shard.at_mut(position)?;
        if entry.first_expiry_ms() > now_ms {
            return None;
        }
        let (is_past, was_processed) = (entry.is_past(now_ms), entry.flags.has(EXPIRED));
        if is_past && was_processed {
            return None;
        }
        let before = EntrySummary::of(entry);
        let kind = self.observed.reports_events().then(|| entry.kind(now_ms)).flatten();
        let expired = self.purge_members(entry, key, now_ms, max);
        let gone = entry.kind(now_ms).is_none();
        if gone {
            entry.state.shrink_emptied();
        }
        let is_fully_expired = entry.is_fully_expired() && !entry.flags.has(DIRTY);
        let key_expired = gone && before.visible;
        let (cause, is_seen) =
            (Cause::Expiry { is_final: is_fully_expired }, expired > 0 || key_expired);
        self.conclude(
            shard,
            (key, position),
            Change { cause, before: Some(before), is_seen },
            now_ms,
        );
        self.set_aside_superseded(key.db, shard, position);
        RemovalCounts::add(&self.counts.expired_members, expired);
        RemovalCounts::add(&self.counts.expired_keys, usize::from(key_expired));
        if is_fully_expired || gone && !self.history.keeps_invisible_entries() {
            let removed = shard.remove(key.hash, key.name).filter(Entry::is_large);
            self.free_later(removed.map(Garbage::Entry).into_iter().collect());
        }
        self.notify_expired(key, kind.filter(|_| expired > 0), key_expired);
        Some(expired)
    }

    /// Purges expired members unless the whole key has expired, and tells the recorder of both.
    fn purge_members(&self, entry: &mut Entry, key: KeyRef<'_>, now_ms: u64, max: usize) -> usize {
        let noted = self.recording.noted(&key);
        if let Some(noted) = noted.filter(|it| it.has_events && entry.has_just_expired(now_ms)) {
            noted.note_whole();
        }
        let note = &mut |member: &[u8]| noted.into_iter().for_each(|it| it.note_member(member));
        match entry.is_past(now_ms) {
            true => 0,
            false => entry.purge_members(self.me(), now_ms, self.tombstones(), max, note),
        }
    }

    /// Publishes the keyspace events of an expiry. `members` is the key's type if members have
    /// expired; `key_expired` means that the key is no longer visible.
    fn notify_expired(&self, key: KeyRef<'_>, members: Option<Kind>, key_expired: bool) {
        if !self.observed.reports_expiry(key) {
            return;
        }
        let members = members.filter(|kind| kind.rules().announces_expired_members);
        match members {
            Some(Kind::Hash) => self.observed.event(EventClasses::HASH, "hexpired", key),
            Some(Kind::SortedSet) => {
                self.observed.event(EventClasses::SORTED_SET, "zexpired", key);
            }
            Some(_) => self.observed.event(EventClasses::SET, "sexpired", key),
            None => {}
        }
        match (key_expired, members) {
            (true, Some(_)) => self.observed.event(EventClasses::GENERIC, "del", key),
            (true, None) => self.observed.event(EventClasses::EXPIRED, "expired", key),
            (false, _) => {}
        }
    }
}
