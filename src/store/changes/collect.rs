//! Garbage collection of tombstones, by causal stability (see docs/design/replication.md).
//!
//! Keys with tombstones are listed by GC epoch, a period that the caller closes. Once all members
//! have confirmed that they hold what this node held at that moment, the caller *collects* the keys
//! of the epoch. Expired incarnations take two more steps: the caller marks them as *causally
//! stable*, and *drops* them once all members have done the same.

use crate::forms::{DIRTY, Entry, HAS_TOMBSTONES, NEVER_EXPIRES};
use crate::key::KeyRef;
use crate::table::{Amendment, EntrySummary, Garbage, Keyspace, NodeTombstones};
use headcount_base::{Name, Replica, Tag};
use headcount_crdt::{Adoption, DeadlineRegister, GcEpoch, Key};
use smallvec::SmallVec;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

/// A key that gained tombstones in a GC epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyTombstones {
    pub db: u16,
    pub name: Name,
    /// The deadline tags of the key's expired incarnations, sorted.
    expired: SmallVec<[Tag; 1]>,
}

impl KeyTombstones {
    pub fn new(db: u16, name: Name, expired: impl IntoIterator<Item = Tag>) -> KeyTombstones {
        KeyTombstones { db, name, expired: sorted(expired) }
    }

    /// The deadline tags of the key's expired incarnations.
    pub fn expired(&self) -> &[Tag] {
        &self.expired
    }

    /// Merges two lists: each key appears once, with the expired incarnations of both.
    pub fn join(older: &[KeyTombstones], newer: &[KeyTombstones]) -> Vec<KeyTombstones> {
        let mut all: BTreeMap<(u16, &Name), SmallVec<[Tag; 1]>> = BTreeMap::new();
        for KeyTombstones { db, name, expired } in older.iter().chain(newer) {
            all.entry((*db, name)).or_default().extend_from_slice(expired);
        }
        let key_tombstones = all.into_iter();
        key_tombstones
            .map(|((db, name), expired)| KeyTombstones::new(db, name.clone(), expired))
            .collect()
    }
}

/// What all members have confirmed of a key.
struct Confirmed<'a> {
    upto: GcEpoch,
    /// The Unix time that all clocks have reached.
    passed_ms: u64,
    /// The deadline tags of the incarnations that are causally stable on all members.
    expired: &'a [Tag],
    /// The removed nodes for which tombstones are archived.
    removed: &'a [u32],
}

/// The time that a caller is expected to take at most from reading the clock to closing a GC epoch.
/// A tombstone from further ahead shows that the clock was set back.
const CLOSING_MAX_MS: u64 = 2_000;

/// What is left to do for a key after its collection.
struct Collected {
    /// Whether peers have to receive the key.
    resets: bool,
    /// Whether an unused deadline waits for one more confirmation.
    waits: bool,
    to_archive: NodeTombstones,
}

/// Sorts tags, and removes duplicates.
fn sorted(tags: impl IntoIterator<Item = Tag>) -> SmallVec<[Tag; 1]> {
    let mut tags: SmallVec<[Tag; 1]> = tags.into_iter().collect();
    tags.sort();
    tags.dedup();
    tags
}

impl Keyspace {
    /// Closes the current GC epoch. Returns its number, and the keys that gained tombstones in it.
    /// The next [`Keyspace::drain`] reports all of these tombstones.
    pub fn close_gc_epoch(&self, now_ms: u64) -> (GcEpoch, Vec<KeyTombstones>) {
        // A tombstone that is created between these two lines carries the closed epoch but is in
        // the next list, so it is collected a little later.
        let keys = std::mem::take(&mut *self.noted.lock());
        let gc_epoch = GcEpoch(self.gc_epoch.fetch_add(1, Ordering::SeqCst));
        let noted_ms = self.noted_ms.swap(now_ms, Ordering::Relaxed);
        self.ever_noted_ms.fetch_max(noted_ms, Ordering::Relaxed);
        let is_set_back = self.closed_ms.swap(now_ms, Ordering::Relaxed) > now_ms
            || noted_ms > now_ms + CLOSING_MAX_MS;
        let key_tombstones = keys.into_iter().map(|(db, name)| {
            let key = KeyRef::new(db, &name);
            if is_set_back {
                self.requeue_expiry(key, now_ms);
            }
            let mut shard = self.shard(self.lock_of(key)).write();
            let Some(entry) = shard.find_mut(key.hash, key.name) else {
                return KeyTombstones::new(db, name, []);
            };
            let expired = entry.newly_expired(self.me(), now_ms);
            // What has expired after the caller had read the clock belongs to the next epoch.
            if !is_set_back
                && noted_ms > now_ms
                && entry.newly_expired(self.me(), noted_ms) != expired
            {
                self.noted_ms.fetch_max(noted_ms, Ordering::Relaxed);
                self.noted.lock().push((db, name.clone()));
            }
            entry.note_listed(now_ms);
            KeyTombstones { db, name, expired }
        });
        (gc_epoch, key_tombstones.collect())
    }

    /// Brings back what had expired in these keys before the clock was set back to `now_ms`.
    /// Returns the keys with those of their incarnations that have still expired.
    pub fn restore_unexpired(&self, keys: &[KeyTombstones], now_ms: u64) -> Vec<KeyTombstones> {
        let restore = |KeyTombstones { db, name, expired }: &KeyTombstones| {
            let key = KeyRef::new(*db, name);
            self.requeue_expiry(key, now_ms);
            let shard = self.shard(self.lock_of(key)).read();
            let entry = shard.find(key.hash, name).into_iter();
            let held = entry.flat_map(|entry| entry.expired_deadlines(self.me(), now_ms));
            KeyTombstones::new(
                *db,
                name.clone(),
                held.filter(|it| expired.binary_search(it).is_ok()),
            )
        };
        keys.iter().map(restore).collect()
    }

    /// Brings back what had expired in a key before the clock was set back, and queues it for
    /// expiry again.
    fn requeue_expiry(&self, key: KeyRef<'_>, now_ms: u64) {
        let mut shard = self.shard(self.lock_of(key)).write();
        self.purge_expired(&mut shard, key, now_ms);
        let Some(position) = shard.position(key.hash, key.name) else { return };
        let Some(entry) = shard.at_mut(position) else { return };
        let before = EntrySummary::of(entry);
        let mut state = entry.take_key(self.me());
        entry.recall_unexpired(&mut state, now_ms);
        state.restore_unexpired(now_ms);
        entry.set_key(state, self.me(), now_ms);
        self.account(key.db, entry, &before, now_ms);
        let after = EntrySummary::of(entry);
        // The expiry tree may have no time for the entry, whatever its state says.
        let before = EntrySummary { next_sweep_ms: NEVER_EXPIRES, ..before };
        shard.note_change(key, before, after, now_ms, &self.sweep);
        if after.visible {
            self.note_fingerprint(key.db, &mut shard, position, now_ms);
            self.recording.noted(&key).into_iter().for_each(|noted| noted.note_whole());
            self.notify_change(&shard, key, 0);
        }
    }

    /// Whether any key waits for the current GC epoch to be closed.
    pub fn has_noted_tombstones(&self) -> bool {
        !self.noted.lock().is_empty()
    }

    /// Number of keys that hold tombstones.
    pub fn tombstones_waiting(&self) -> usize {
        self.locks_in_use().map(|lock| self.shard(lock).read().key_tombstones()).sum()
    }

    /// Drops the tombstones of these keys up to GC epoch `upto`, which all members have confirmed.
    /// Expired members stay unless their deadlines are at most `passed_ms`, which is past by all
    /// clocks. Tombstones of the writes of the `removed` nodes move to their archives. Returns the
    /// keys with expired incarnations, which have to become causally stable.
    pub fn collect(
        &self,
        keys: &[KeyTombstones],
        upto: GcEpoch,
        passed_ms: u64,
        removed: &[u32],
        now_ms: u64,
    ) -> Vec<KeyTombstones> {
        for key_tombstones in keys {
            self.collect_key(
                key_tombstones,
                &Confirmed { upto, passed_ms, expired: &[], removed },
                now_ms,
            );
        }
        keys.iter().filter(|key_tombstones| !key_tombstones.expired.is_empty()).cloned().collect()
    }

    /// Archives tombstones for what the `removed` nodes have written in the expired incarnations
    /// of these keys, which are about to become causally stable.
    pub fn archive_expired(&self, keys: &[KeyTombstones], removed: &[u32]) {
        for key in keys {
            let of = |node: &u32| {
                Some((*node, self.state(key.db, &key.name)?.into_expired_for(*node, key.expired())))
            };
            self.archive(KeyRef::new(key.db, &key.name), removed.iter().filter_map(of).collect());
        }
    }

    /// Marks expired incarnations as causally stable: all members know that they have expired. They
    /// are no longer sent to peers, and a peer that sends one with another deadline has created it
    /// again. `gc_epoch` is the epoch in which they expired, or 0 if they became stable before this
    /// boot.
    pub fn mark_stable(&self, keys: &[KeyTombstones], gc_epoch: GcEpoch, now_ms: u64) {
        for KeyTombstones { db, name, expired } in keys {
            let key = KeyRef::new(*db, name);
            let mut shard = self.shard(self.lock_of(key)).write();
            if shard.find(key.hash, name).is_none() {
                continue;
            }
            shard.collected = shard.collected.max(gc_epoch);
            let stable = shard.stable_deadlines.entry(key.hash).or_default();
            *stable = sorted(stable.iter().chain(expired).copied());
            shard.retain_stable_deadlines(key, self.me(), now_ms);
        }
    }

    /// Drops the incarnations that all members have marked as causally stable.
    pub fn drop_stable(&self, keys: &[KeyTombstones], now_ms: u64) {
        for key_tombstones in keys {
            let expired = &key_tombstones.expired;
            let confirmed = Confirmed { upto: GcEpoch(0), passed_ms: 0, expired, removed: &[] };
            self.collect_key(key_tombstones, &confirmed, now_ms);
        }
    }

    fn collect_key(&self, key_tombstones: &KeyTombstones, confirmed: &Confirmed<'_>, now_ms: u64) {
        let Confirmed { upto, expired, .. } = *confirmed;
        let key = KeyRef::new(key_tombstones.db, &key_tombstones.name);
        self.purge_in_steps(key, now_ms);
        let mut guard = self.shard(self.lock_of(key)).write();
        let shard = &mut *guard;
        // Data whose expiry is noticed only now is not confirmed yet, so it becomes a new
        // tombstone.
        self.purge_expired(shard, key, now_ms);
        self.adopt_deadlines(shard, key, Adoption::Confirmed, now_ms);
        let Some(position) = shard.position(key.hash, key.name) else { return };
        let Some(entry) = shard.at_mut(position) else { return };
        let before = EntrySummary::of(entry);
        let mut state = entry.take_key(self.me());
        let is_whole = entry.renewed() <= upto.0;
        let Collected { resets, waits, to_archive } =
            self.collect_state(key, &mut state, confirmed, is_whole, now_ms);
        entry.drop_superseded(expired);
        entry.recall_newest(&mut state);
        let has_offers = state.has_offers(now_ms);
        let is_gone = state.incarnations().is_empty() && !entry.flags.has(DIRTY);
        let is_empty = state.incarnations().is_empty();
        entry.set_key(state, self.me(), now_ms);
        entry.state.shrink_emptied(usize::MAX);
        self.account(key.db, entry, &before, now_ms);
        if waits || has_offers || is_empty && !is_gone {
            // A dirty entry is removed in a later GC epoch, once it has been drained.
            self.note_tombstones(key.db, entry, waits);
        } else if !entry.flags.has(HAS_TOMBSTONES) && entry.noted() != self.gc_epoch().0 {
            entry.clear_gc_epochs();
        }
        let after = EntrySummary::of(entry);
        if is_gone {
            self.put_fingerprint(key.db, shard, position, 0);
        }
        shard.note_change(key, before, after, now_ms, &self.sweep);
        shard.retain_stable_deadlines(key, self.me(), now_ms);
        shard.collected = shard.collected.max(upto);
        if is_gone {
            let removed = shard.remove(key.hash, key.name).filter(Entry::is_large);
            self.free_later(removed.map(Garbage::Entry).into_iter().collect());
        } else if let Some(entry) = shard.find(key.hash, key.name).filter(|_| resets) {
            self.mark(self.lock_of(key), shard.dirty(), key.hash, entry);
            self.gc_changes.fetch_add(self.has_peers().into(), Ordering::Relaxed);
        } else {
            self.set_aside_superseded(key.db, shard, position);
        }
        drop(guard);
        self.archive(key, to_archive);
    }

    /// `is_whole` means that the key's latest tombstone is confirmed, too.
    fn collect_state(
        &self,
        key: KeyRef<'_>,
        state: &mut Key,
        confirmed: &Confirmed<'_>,
        is_whole: bool,
        now_ms: u64,
    ) -> Collected {
        let Confirmed { upto, passed_ms, expired, removed } = *confirmed;
        let resets = self.record_reset(key, state, now_ms, |state| {
            state.reset_expired(now_ms, upto, self.gc_epoch(), passed_ms)
        });
        let had_member_tombstones = state.has_member_tombstones();
        let of = |node: &u32| (*node, state.tombstones_for(*node, upto, is_whole, now_ms));
        let to_archive = removed.iter().map(of).collect();
        state.collect(now_ms, upto, is_whole, expired);
        state.drop_old_offers(passed_ms);
        let is_unused =
            is_whole && !state.has_member_tombstones() && state.has_unused_deadlines(now_ms);
        // No batch announces that a collection member has expired, so peers may still have been
        // writing to the key when they confirmed this GC epoch. The deadline stays until they have
        // confirmed one more batch.
        let waits = is_unused && had_member_tombstones && self.has_peers();
        if is_unused && !waits {
            self.record_reset(key, state, now_ms, |state| state.reset_unused_deadlines(now_ms));
        }
        Collected { resets: resets || is_unused, waits, to_archive }
    }

    /// Runs `reset`, and records what it has changed if a test asks for amendments.
    fn record_reset<R>(
        &self,
        key: KeyRef<'_>,
        state: &mut Key,
        now_ms: u64,
        reset: impl FnOnce(&mut Key) -> R,
    ) -> R {
        let before = self.amendments.are_recorded().then(|| state.clone());
        let result = reset(state);
        if let Some(before) = before.filter(|before| before != state) {
            let (name, after) = (Name::from_slice(key.name), state.clone());
            self.amendments.record(Amendment {
                db: key.db,
                name,
                before,
                after,
                collected_ms: Some(now_ms),
            });
        }
        result
    }

    /// Number of changes that garbage collection has made and that peers have to receive. The
    /// changed keys are dropped only once these changes are on disk too.
    pub fn gc_changes(&self) -> u64 {
        self.gc_changes.load(Ordering::Relaxed)
    }
}

impl Entry {
    /// The deadlines of the incarnations that are not set aside.
    fn deadlines(&self, me: Replica) -> impl Iterator<Item = DeadlineRegister> {
        let whole = self.key().into_iter().flat_map(Key::incarnations);
        whole.map(|it| *it.deadline()).chain(self.is_compact().then(|| self.deadline(me)))
    }

    /// The deadline tags of the entry's expired incarnations.
    pub(crate) fn expired_deadlines(&self, me: Replica, now_ms: u64) -> impl Iterator<Item = Tag> {
        let all = self.deadlines(me).chain(self.superseded_deadlines().map(|(_, it)| it));
        all.filter(move |it| it.is_past(now_ms)).map(|it| it.tag())
    }

    /// The sorted deadline tags of the expired incarnations that the next GC epoch has to list.
    fn newly_expired(&self, me: Replica, now_ms: u64) -> SmallVec<[Tag; 1]> {
        let all = self.deadlines(me).chain(self.unlisted_deadlines());
        sorted(all.filter(|it| it.is_past(now_ms)).map(|it| it.tag()))
    }
}
