//! Lists the keys with tombstones by GC cycle, a period that the caller ends.

use super::collect::TombstoneCollector;
use crate::forms::{Entry, HAS_TOMBSTONES, NEVER_EXPIRES};
use crate::key::KeyRef;
use crate::table::{AT_ONCE, Cause, Change, CycleEnd, EntrySummary, ListedKey, db_of};
use headcount_base::hash::hash_name;
use headcount_base::{Name, Replica, Tag};
use headcount_crdt::{DeadlineRegister, GcCycle, Key};
use smallvec::SmallVec;

/// Looking at so many entries takes about as long as listing one key.
pub(super) const ENTRIES_PER_KEY: usize = 16;

/// A GC cycle that has ended, with the keys that have yet to be listed.
#[derive(Debug)]
pub struct EndedGcCycle {
    pub gc_cycle: GcCycle,
    /// The keys of the current chunk, and the later chunks.
    keys: std::vec::IntoIter<ListedKey>,
    chunks: std::vec::IntoIter<Vec<ListedKey>>,
    end: CycleEnd,
}

impl TombstoneCollector<'_> {
    /// Ends the current GC cycle. A drain that follows the listing of its keys
    /// reports all of their tombstones.
    pub fn end_gc_cycle(self, now_ms: u64) -> EndedGcCycle {
        let (gc_cycle, keys, end) = self.keyspace.gc.end_cycle(now_ms);
        EndedGcCycle { gc_cycle, keys: Default::default(), chunks: keys.into_iter(), end }
    }

    /// Adds the next key of a GC cycle to `list`. Returns false if none is left.
    pub fn list_next(self, ended: &mut EndedGcCycle, list: &mut Vec<ListedKey>) -> bool {
        if ended.keys.len() == 0 {
            ended.keys = ended.chunks.next().unwrap_or_default().into_iter();
        }
        self.prefetch(ended.keys.as_slice());
        let Some(listed) = ended.keys.next() else { return false };
        let (CycleEnd { ended_ms, noted_ms, is_set_back }, me) = (ended.end, self.keyspace.me());
        let start = list.len();
        for name in self.names_of(listed) {
            let key = listed.named(&name);
            if is_set_back {
                self.requeue_expiry(key, ended_ms);
            }
            let mut shard = self.keyspace.shard(self.keyspace.lock_of(key)).write();
            let Some(entry) = shard.find_mut(key.hash, key.name) else { continue };
            let expired = entry.newly_expired(me, ended_ms);
            // What has expired after the caller had read the clock belongs to the next cycle.
            if !is_set_back && noted_ms > ended_ms && entry.newly_expired(me, noted_ms) != expired {
                self.keyspace.gc.note_time(noted_ms);
                self.keyspace.gc.note_key(listed);
            }
            entry.note_listed(ended_ms);
            match (expired.is_empty(), entry.noted()) {
                (true, 0) => list.push(listed.with_tombstones(entry.tombstones_noted())),
                (true, _) => list.push(listed),
                (false, _) => list.extend(expired.iter().map(|tag| listed.with_expired(*tag))),
            }
        }
        list[start..].sort_unstable();
        true
    }

    /// Precedes the work on the first of the `remaining` keys of a list, and now and then
    /// prefetches the next few.
    #[inline]
    pub fn prefetch(self, remaining: &[ListedKey]) {
        if remaining.len().is_multiple_of(AT_ONCE) {
            self.keyspace.prefetch_listed(remaining);
        }
    }

    /// The name of a listed key, unless it is gone. There are several if their hashes are equal.
    pub fn names_of(self, listed: ListedKey) -> SmallVec<Name, 1> {
        let key = listed.named(&[]);
        let shard = self.keyspace.shard(self.keyspace.lock_of(key)).read();
        let names = shard.iter_hash(key.hash).map(|entry| &entry.name);
        names.filter(|name| hash_name(name) == key.hash).cloned().collect()
    }

    /// Records that the caller has discarded all lists. It has to finish
    /// [`TombstoneCollector::relist`] before it ends the next GC cycle.
    pub fn discard_lists(self) {
        self.keyspace.gc.discard_list();
    }

    /// Takes a step of about `budget` keys towards noting all keys with tombstones in the current
    /// GC cycle, if the lists were discarded. Returns whether that is done.
    pub fn relist(self, mut budget: usize) -> bool {
        let Some(from) = self.keyspace.gc.unlisted_from() else { return true };
        let mut locks = self.keyspace.locks_in_use().filter(|lock| *lock >= from).peekable();
        while let Some(lock) = locks.next_if(|_| budget > 0) {
            let mut shard = self.keyspace.shard(lock).write();
            budget = budget.saturating_sub(shard.len() / ENTRIES_PER_KEY);
            for position in 0..shard.len() {
                let is_listed = |it: &Entry| it.flags.has(HAS_TOMBSTONES) || it.noted() > 0;
                let found = shard.at(position).is_some_and(is_listed);
                let Some(entry) = found.then(|| shard.at_mut(position)).flatten() else { continue };
                entry.note_unlisted();
                self.keyspace.gc.note_key(ListedKey::new(db_of(lock), hash_name(&entry.name)));
            }
        }
        self.keyspace.gc.set_unlisted_from(locks.peek().copied());
        locks.peek().is_none()
    }

    /// Brings back what had expired in these keys before the clock was set back to `now_ms`.
    /// Returns the keys with those of their generations that have still expired.
    pub fn restore_unexpired(self, keys: &[ListedKey], now_ms: u64) -> Vec<ListedKey> {
        let mut restored = Vec::new();
        for listings in keys.chunk_by(ListedKey::is_same_key) {
            let (first, start) = (listings[0], restored.len());
            restored.push(ListedKey::new(first.db, first.hash));
            for name in self.names_of(first) {
                let key = first.named(&name);
                self.requeue_expiry(key, now_ms);
                let shard = self.keyspace.shard(self.keyspace.lock_of(key)).read();
                let entry = shard.find(key.hash, &name).into_iter();
                let expired =
                    entry.flat_map(|entry| entry.expired_deadlines(self.keyspace.me(), now_ms));
                let expired = expired.map(|tag| first.with_expired(tag));
                restored.extend(expired.filter(|it| listings.contains(it)));
            }
            restored[start..].sort_unstable();
        }
        restored
    }

    /// Brings back what had expired in a key before the clock was set back, and queues it for
    /// expiry again.
    fn requeue_expiry(self, key: KeyRef<'_>, now_ms: u64) {
        let mut shard = self.keyspace.shard(self.keyspace.lock_of(key)).write();
        self.keyspace.purge_expired(&mut shard, key, now_ms);
        let Some(position) = shard.position(key.hash, key.name) else { return };
        let Some(entry) = shard.at_mut(position) else { return };
        let before = EntrySummary::of(entry);
        let mut state = entry.take_key(self.keyspace.me());
        entry.recall_unexpired(&mut state, now_ms);
        state.restore_unexpired(now_ms);
        entry.set_key(state, self.keyspace.me(), now_ms);
        let is_seen = entry.kind(now_ms).is_some();
        // The expiry tree may have no time for the entry, whatever its state says.
        let before = Some(EntrySummary { next_sweep_ms: NEVER_EXPIRES, ..before });
        let cause = if is_seen { Cause::Replay } else { Cause::Upkeep };
        self.keyspace.conclude(
            &mut shard,
            (key, position),
            Change { cause, before, is_seen },
            now_ms,
        );
        if is_seen {
            self.keyspace.recording.note_whole(&key);
        }
    }

    /// Whether any key waits for the current GC cycle to be closed.
    pub fn has_noted_tombstones(self) -> bool {
        self.keyspace.gc.has_noted_keys()
    }

    /// Number of keys that hold tombstones.
    pub fn tombstones_waiting(self) -> usize {
        let databases = self.keyspace.all_databases();
        databases.map(|(db, _)| self.keyspace.key_counts(db).key_tombstones).sum()
    }

    /// Records whether missed writes are on their way. While they are, consumer groups do not give
    /// up waiting for them.
    pub fn set_awaits_writes(self, awaits_writes: bool) {
        self.keyspace.gc.set_awaits_writes(awaits_writes);
    }
}

impl ListedKey {
    pub(super) fn named(self, name: &[u8]) -> KeyRef<'_> {
        KeyRef { db: self.db, name, hash: self.hash }
    }
}

impl Entry {
    /// The ids and deadlines of the generations that are not set aside.
    fn deadlines(&self, me: Replica) -> impl Iterator<Item = (Tag, DeadlineRegister)> {
        let whole = self.key().into_iter().flat_map(Key::generations);
        let compact = self.is_compact().then(|| (self.id(), self.deadline(me)));
        whole.map(|it| (it.id(), *it.deadline())).chain(compact)
    }

    /// The ids and deadlines of all generations. Those that wait for absent members come last.
    pub(super) fn all_deadlines(
        &self,
        me: Replica,
    ) -> impl Iterator<Item = (Tag, DeadlineRegister)> {
        self.deadlines(me).chain(self.superseded_deadlines().rev())
    }

    /// The deadline tags of the entry's expired generations.
    pub(crate) fn expired_deadlines(&self, me: Replica, now_ms: u64) -> impl Iterator<Item = Tag> {
        self.all_deadlines(me).filter(move |(_, it)| it.is_past(now_ms)).map(|(_, it)| it.tag())
    }

    /// The deadline tags of the expired generations that the next GC cycle has to list.
    fn newly_expired(&self, me: Replica, now_ms: u64) -> SmallVec<Tag, 1> {
        let all = self.deadlines(me).map(|(_, it)| it).chain(self.unlisted_deadlines());
        all.filter(|it| it.is_past(now_ms)).map(|it| it.tag()).collect()
    }
}
