//! The fingerprints of entries, which anti-entropy compares.
//!
//! Rounds are rare and writes are not, so a change usually only marks the fingerprint as *stale*,
//! and it is computed when a round reads it. A stale fingerprint is never 0, and its key was live
//! when it was marked. So even stale digests tell which hash slots have keys.
//!
//! The fingerprint of a counter would take a ninth of its memory, so a large database does not
//! store it. While it is stale, the digests have a placeholder for it. Otherwise it is *derived*: a
//! round computes it again when it needs it, and so does the first change after a round, which has
//! to take it out of the digests. A dirty counter changes without notice, so its fingerprint is
//! never derived.

use super::fingerprint_table::Held;
use super::keyspace::{Keyspace, db_of};
use super::shard::Shard;
use crate::forms::{DIRTY, Entry, STALE, State, VISIBLE};
use crate::key::KeyRef;
use crate::locks::sync::leave_to_others;
use headcount_base::{Replica, key_slot};

/// The number of entries and members whose fingerprints are computed before others can lock their
/// shard.
const AT_ONCE: usize = 1024;

/// The highest number of members that are read for the fingerprint of one collection.
const READ_MAX: usize = 128;

/// Whether a counter at this position goes without a stored fingerprint. Those at the first 128
/// positions of all shards take only a megabyte, so a small database keeps them and saves the time.
/// Tests have few keys, and have to see both kinds side by side.
#[inline]
fn saves_memory_at(position: usize) -> bool {
    position >= 128 || cfg!(debug_assertions) && position.is_multiple_of(2)
}

impl Shard {
    /// The fingerprint of the entry at a position. One that is not stored is computed.
    pub(super) fn fingerprint(&self, position: usize, me: Replica) -> u64 {
        match self.fingerprints.get(position) {
            Held::Stored(fingerprint) => fingerprint,
            Held::Placeholder | Held::Derived => self.at(position).map_or(0, |it| it.derived(me)),
        }
    }

    /// Stores the fingerprint of an entry that is about to be changed, if it is derived.
    #[inline(never)]
    pub(super) fn store_derived(&mut self, position: usize, me: Replica) {
        let is_derived = |shard: &Shard| shard.fingerprints.get(position) == Held::Derived;
        if self.at(position).is_some_and(Entry::may_be_derived) && is_derived(self) {
            self.fingerprints.store_rescued();
            self.fingerprints.replace(position, Held::Stored(self.fingerprint(position, me)));
        }
    }

    /// As [`Shard::store_derived`], before the first increment under a shared lock.
    #[inline]
    pub(super) fn rescue_derived(&self, key: KeyRef<'_>, entry: &Entry) {
        if entry.may_be_derived()
            && let Some(me) = self.fingerprints.derived_as()
            && let Some(position) = self.position(key.hash, key.name)
            && self.fingerprints.get(position) == Held::Derived
        {
            self.fingerprints.rescue(position, || entry.derived(me));
        }
    }
}

impl Keyspace {
    /// Records that the live state of the entry at a position in its shard may have changed.
    #[inline]
    pub(crate) fn note_fingerprint(
        &self,
        db: u16,
        shard: &mut Shard,
        position: usize,
        now_ms: u64,
    ) {
        if !self.history.keeps_digests() {
            return;
        }
        let Some(entry) = shard.at_mut(position) else { return };
        // The fingerprint of such an entry does not depend on the time until the entry expires.
        let is_simple = entry.is_compact()
            || matches!(&*entry.state, State::Whole(it) if it.key.only_string().is_some());
        let is_live = entry.flags.has(VISIBLE) && is_simple && entry.expires_at_ms() > now_ms;
        if is_live && entry.flags.has(STALE) {
            return;
        }
        entry.flags.put(STALE, true);
        if is_live && entry.is_count() && saves_memory_at(position) {
            self.hold_fingerprint(db, shard, position, Held::Placeholder);
        } else if !(is_live && shard.fingerprints.mark_stale(position)) {
            self.refresh_fingerprint(db, shard, position, now_ms);
        }
    }

    /// Computes the fingerprint of the entry at a position in its shard.
    pub(crate) fn refresh_fingerprint(
        &self,
        db: u16,
        shard: &mut Shard,
        position: usize,
        now_ms: u64,
    ) {
        let entry = shard.at_mut(position);
        let fingerprint = entry.map_or(0, |entry| entry.fingerprint(self.me(), now_ms));
        self.put_fingerprint(db, shard, position, fingerprint);
    }

    /// Replaces the fingerprint of the entry at a position in its shard, and updates its slot's
    /// digest.
    pub(crate) fn put_fingerprint(
        &self,
        db: u16,
        shard: &mut Shard,
        position: usize,
        fingerprint: u64,
    ) {
        self.hold_fingerprint(db, shard, position, Held::Stored(fingerprint));
    }

    fn hold_fingerprint(&self, db: u16, shard: &mut Shard, position: usize, held: Held) {
        let Some(entry) = shard.at_mut(position) else { return };
        entry.flags.put(STALE, held == Held::Placeholder);
        let before = shard.fingerprints.replace(position, held).in_digests();
        let fingerprint = held.in_digests();
        if before != fingerprint
            && let Some(entry) = shard.at(position)
            && let Some(database) = self.database(usize::from(db))
        {
            database.digests.change(key_slot(&entry.name), before, fingerprint);
        }
    }

    /// Computes stale fingerprints of about `budget` entries and members. Returns true if none is
    /// left. The caller blocks scripts and holds no key.
    pub fn refresh_fingerprints(&self, budget: usize) -> bool {
        let mut done = 0;
        self.locks_in_use().all(|lock| {
            done += self.refresh_shard(lock, budget - done);
            done < budget
        })
    }

    /// Computes the stale fingerprints of a shard, but stops after about `budget` entries and
    /// members. Returns their number.
    pub(super) fn refresh_shard(&self, lock: u32, budget: usize) -> usize {
        let mut done = 0;
        while done < budget && self.shard(lock).read().fingerprints.may_have_stale() {
            let (mut shard, end) = (self.shard(lock).write(), budget.min(done + AT_ONCE));
            while done < end
                && let Some(position) = shard.fingerprints.last_stale()
            {
                // A large collection has a running digest, so its members are not read.
                let members = shard.at(position).and_then(|entry| entry.state.members());
                done += 1 + members.map_or(0, |members| members.len().min(READ_MAX));
                // An expired key counts until it is reclaimed, which computes its fingerprint.
                self.refresh_fingerprint(db_of(lock), &mut shard, position, 0);
                let entry = shard.at(position).filter(|_| saves_memory_at(position));
                if entry.is_some_and(|it| it.is_count() && !it.flags.has(DIRTY)) {
                    shard.fingerprints.derive(position, self.me());
                }
            }
            leave_to_others(shard);
        }
        done
    }
}

impl Entry {
    /// False if the entry alone shows that its fingerprint is not derived.
    #[inline]
    fn may_be_derived(&self) -> bool {
        !self.flags.has(STALE) && self.is_count()
    }

    /// The fingerprint of a counter. An expired one counts until it is reclaimed.
    #[inline(never)]
    fn derived(&self, me: Replica) -> u64 {
        let of_key = || self.to_key(me).fingerprint(&self.name, 0);
        let Some(count) = self.count(me).filter(|_| !self.is_past(0)) else { return of_key() };
        count.fingerprint(&self.name)
    }

    /// The fingerprint of the live state, computed without copying collections.
    fn fingerprint(&mut self, me: Replica, now_ms: u64) -> u64 {
        if self.is_past(now_ms)
            || matches!(*self.state, State::Deleted(_) | State::DeletedString(_))
        {
            return 0;
        }
        if self.is_count() {
            return self.derived(me);
        }
        let ends = self.deadline(me);
        if let Some(members) = self.state.members() {
            return members.fingerprint(self.id(), &ends, &self.name, now_ms);
        }
        match self.state.in_place() {
            Some(State::Counted(counted)) => {
                counted.fold_into_key(me);
                counted.whole.key.fingerprint(&self.name, now_ms)
            }
            Some(State::Whole(whole)) => whole.key.fingerprint(&self.name, now_ms),
            _ => self.to_key(me).fingerprint(&self.name, now_ms),
        }
    }
}
