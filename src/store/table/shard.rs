//! A shard of one database: a table of entries, and the tree of their expiry times.

use super::expiry::ExpirySweep;
use super::expiry_tree::ExpiryTree;
use super::fingerprint_table::{Fingerprints, Rescued};
use super::key_counts::{KeyCounts, TallyPlace};
use super::loan::Loan;
use super::mark::{Dirty, DirtyList};
use super::moments::UnreadEntries;
use super::pending_sums::PendingSums;
use super::prefetch::{AT_ONCE, OF_EACH, load_entries};
use super::removals::Removal;
use super::shard_lock::ShardLock;
use super::stable_deadlines::StableDeadlines;
use crate::forms::{DIRTY, Entry, HAS_TOMBSTONES, NEVER_EXPIRES, VISIBLE};
use crate::key::KeyRef;
use crate::watchers::WatchTable;
use headcount_base::hash::hash_name;
use headcount_base::name_table::NameTable;
use headcount_base::{Replica, Tag, prefetch_start};
use headcount_crdt::GcCycle;
use smallvec::SmallVec;
use std::collections::BTreeSet;
use std::mem::offset_of;

/// The entries whose hashes map to this shard, under one lock. Frequent operations on existing
/// counters need the lock only shared.
///
/// `repr(C)` keeps the fields that most operations read within its first cache lines.
#[derive(Debug, Default)]
#[repr(C)]
pub(crate) struct Shard {
    table: NameTable<Entry>,
    /// Clients that watch keys of this shard or are blocked on them; see
    /// `watchers::watch`.
    pub(crate) watched: Option<Box<WatchTable>>,
    /// The entries that backups have yet to read. Each method that hands out an entry to be changed
    /// copies such an entry first; see `moments`.
    pub(super) unread: Option<Box<UnreadEntries>>,
    pub(crate) stable_deadlines: StableDeadlines,
    counts: KeyCounts,
    tally: TallyPlace,
    /// Fingerprints of the live states as peers know them: as of the last drain, merge or expiry,
    /// unless they are stale.
    pub(crate) fingerprints: Fingerprints,
    dirty: DirtyList,
    pub(crate) sums: parking_lot::Mutex<PendingSums>,
    /// Has a time for each entry that is no later than [`Entry::next_sweep_ms`].
    pub(super) expiry_tree: ExpiryTree,
    /// Removals without tombstones since the last drain, if a log has to record them.
    pub(crate) removed: Vec<Removal>,
    /// The former contents of the shard, once for each FLUSHDB since the last drain.
    pub(crate) flushed: Vec<Shard>,
    /// The latest GC cycle in which this shard has dropped tombstones or found an expiry causally
    /// stable; 0 if there was none since startup.
    pub(crate) collected: GcCycle,
    /// While a flush has yet to reach the shard, the hashes of the keys that it has to leave alone.
    pub(crate) flushed_early: Option<BTreeSet<u64>>,
    pub(super) loan: Option<Box<Loan>>,
}

/// How much of a shard an operation reads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ShardUse {
    Read,
    Merge,
    /// A command's write, or a drain.
    Write,
}

/// Prefetches a shard's lock, and the fields that an operation reads.
#[inline]
pub(crate) fn load_shard(shard: &ShardLock, usage: ShardUse) {
    let end = match usage {
        ShardUse::Read => offset_of!(Shard, stable_deadlines),
        ShardUse::Merge => offset_of!(Shard, dirty) - size_of::<Rescued>(),
        ShardUse::Write => offset_of!(Shard, flushed_early),
    };
    prefetch_start(shard, ShardLock::HEAD_BYTES + end);
}

impl Shard {
    pub(super) fn new(tally: TallyPlace) -> Shard {
        Shard { tally, ..Shard::default() }
    }

    #[inline]
    pub(crate) fn find(&self, hash: u64, name: &[u8]) -> Option<&Entry> {
        self.table.find(hash, name)
    }

    pub(crate) fn find_mut(&mut self, hash: u64, name: &[u8]) -> Option<&mut Entry> {
        self.find_to_change(hash, name).map(|(entry, _)| entry)
    }

    /// Finds an entry that is about to be changed, and returns it with the shard's dirty list.
    pub(crate) fn find_to_change(
        &mut self,
        hash: u64,
        name: &[u8],
    ) -> Option<(&mut Entry, &DirtyList)> {
        self.at_to_change(self.position(hash, name)?)
    }

    /// The entry at a position, which is about to be changed, and the shard's dirty list.
    #[inline]
    pub(crate) fn at_to_change(&mut self, position: usize) -> Option<(&mut Entry, &DirtyList)> {
        if self.unread.is_some() {
            self.copy_unread(position);
        }
        if let Some(me) = self.fingerprints.derived_as() {
            self.store_derived(position, me);
        }
        Some((self.table.at_mut(position)?, &self.dirty))
    }

    /// The position of an entry in the table. Positions change with every removal.
    #[inline]
    pub(crate) fn position(&self, hash: u64, name: &[u8]) -> Option<usize> {
        self.table.position(hash, |entry| *entry.name == *name)
    }

    /// The position of an entry whose name has this hash, and is accepted by `is_it`.
    #[inline]
    pub(crate) fn position_where(&self, hash: u64, is_it: impl Fn(&[u8]) -> bool) -> Option<usize> {
        self.table.position(hash, |entry| is_it(&entry.name))
    }

    /// The position of an entry that is marked as dirty, found by its hash alone.
    pub(crate) fn dirty_position(&self, hash: u64) -> Option<usize> {
        let is_it = |entry: &Entry| entry.flags.has(DIRTY) && hash_name(&entry.name) == hash;
        self.table.position(hash, is_it)
    }

    pub(crate) fn at(&self, position: usize) -> Option<&Entry> {
        self.table.at(position)
    }

    /// The entry at a position, to be changed.
    #[inline]
    pub(crate) fn at_mut(&mut self, position: usize) -> Option<&mut Entry> {
        self.at_to_change(position).map(|(entry, _)| entry)
    }

    /// The list of entries changed since the last drain.
    pub(crate) fn dirty(&self) -> &DirtyList {
        &self.dirty
    }

    /// Passes each entry that changed since the last drain to `drain`, which must not mark others.
    pub(crate) fn drain_dirty(&mut self, mut drain: impl FnMut(&mut Shard, Dirty)) {
        let mut dirty = std::mem::take(self.dirty.get_mut());
        // `Keyspace::prefetch_dirty` has loaded the first few.
        for hashes in dirty.later_hashes().get(OF_EACH - 1..).unwrap_or_default().chunks(AT_ONCE) {
            load_entries(hashes.iter().map(|hash| (&*self, *hash)));
        }
        dirty.drain().for_each(|dirty| drain(self, dirty));
        dirty.free_excess();
        *self.dirty.get_mut() = dirty;
    }

    /// Makes the next drain visit entries that are still marked as dirty. They have no stamps,
    /// because only nodes without peers drain an entry in several steps.
    pub(crate) fn keep_dirty(&mut self, hashes: Vec<u64>) {
        self.dirty.get_mut().keep(hashes);
    }

    pub(crate) fn dirty_len(&self) -> u64 {
        self.dirty.lock().len() as u64
    }

    /// The deadlines of a key's generations whose expiry is causally stable (known to all nodes).
    #[inline]
    pub(crate) fn stable_deadlines_of(&self, hash: u64, me: Replica) -> SmallVec<Tag, 1> {
        if self.stable_deadlines.is_empty() {
            SmallVec::new()
        } else {
            self.find_stable(hash, me, u64::MAX)
        }
    }

    /// The sorted stable deadlines that a key still has, and that have passed at `now_ms`.
    fn find_stable(&self, hash: u64, me: Replica, now_ms: u64) -> SmallVec<Tag, 1> {
        let entries = self.iter_hash(hash).filter(|entry| hash_name(&entry.name) == hash);
        let (expired, mut found) =
            (entries.flat_map(|it| it.expired_deadlines(me, now_ms)), BTreeSet::new());
        let stable =
            expired.filter(|tag| self.stable_deadlines.contains(hash, *tag) && found.insert(*tag));
        // The search usually ends before the generations that wait for absent members.
        let mut stable: SmallVec<Tag, 1> = stable.take(self.stable_deadlines.count(hash)).collect();
        stable.sort_unstable();
        stable
    }

    /// Drops those of a key's causally stable deadlines whose generations are gone, or have not
    /// expired at `now_ms`.
    pub(crate) fn retain_stable_deadlines(&mut self, key: KeyRef<'_>, me: Replica, now_ms: u64) {
        if self.stable_deadlines.count(key.hash) > 0 {
            self.stable_deadlines.retain(key.hash, &self.find_stable(key.hash, me, now_ms));
        }
    }

    /// The first entry whose hash may match, which is nearly always the right one.
    #[inline]
    pub(crate) fn probe(&self, hash: u64) -> Option<&Entry> {
        self.table.at(self.table.position(hash, |_| true)?)
    }

    /// As [`Shard::probe`], and prefetches what marks the entry's fingerprint as stale.
    #[inline]
    pub(super) fn probe_to_merge(&self, hash: u64) -> Option<&Entry> {
        let position = self.table.position(hash, |_| true)?;
        self.fingerprints.load(position);
        self.table.at(position)
    }

    /// Prefetches the bucket where the search for an entry begins.
    #[inline]
    pub(crate) fn load_bucket(&self, hash: u64) {
        self.table.load_bucket(hash);
    }

    /// Reserves capacity for this number of entries in total.
    pub(crate) fn reserve(&mut self, entries: usize) {
        self.table.reserve(entries);
    }

    /// Inserts an entry; the table must not have one of the same name.
    pub(crate) fn insert(&mut self, hash: u64, entry: Entry) {
        self.table.insert(hash, entry);
    }

    pub(crate) fn remove(&mut self, hash: u64, name: &[u8]) -> Option<Entry> {
        let position = self.position(hash, name)?;
        if self.unread.is_some() {
            self.copy_unread_to_remove(position);
        }
        let entry = self.table.take(hash, position)?;
        self.fingerprints.remove(position, self.table.len());
        self.recount(EntrySummary::of(&entry), EntrySummary::NOTHING);
        self.table.shrink_if_sparse();
        // The last entry has moved. Reading its deadline may cost a cache miss.
        if self.next_expiry_ms() != NEVER_EXPIRES
            && let Some(moved) = self.table.at(position)
        {
            self.expiry_tree.lower(position, moved.next_sweep_ms());
            self.tally.lower_expiry(moved.next_sweep_ms());
        }
        self.expiry_tree.pop(self.table.len());
        Some(entry)
    }

    /// Number of entries, including invisible ones.
    pub(crate) fn len(&self) -> usize {
        self.table.len()
    }

    pub(crate) fn counts(&self) -> KeyCounts {
        self.counts
    }

    /// Number of keys that DBSIZE counts, including expired ones that are not reclaimed yet.
    pub(crate) fn visible(&self) -> usize {
        self.counts.visible
    }

    /// Number of visible keys with a deadline.
    pub(crate) fn with_deadline(&self) -> usize {
        self.counts.with_deadline
    }

    /// Number of entries that hold tombstones.
    pub(crate) fn key_tombstones(&self) -> usize {
        self.counts.key_tombstones
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &Entry> {
        self.table.iter()
    }

    /// The entries that DBSIZE counts. The iteration stops at the last of them.
    pub(crate) fn iter_visible(&self) -> impl Iterator<Item = &Entry> {
        self.table.iter().filter(|entry| entry.flags.has(VISIBLE)).take(self.visible())
    }

    /// The first entry that `wanted` accepts, from the position `start` on, wrapping around. Only
    /// entries that DBSIZE counts are considered.
    pub(crate) fn sample(&self, start: usize, wanted: impl Fn(&Entry) -> bool) -> Option<&Entry> {
        if self.visible() == 0 {
            return None;
        }
        let len = self.table.len();
        let entries = (0..len).filter_map(|at| self.table.at((start + at) % len));
        entries.filter(|entry| entry.flags.has(VISIBLE)).find(|entry| wanted(entry))
    }

    /// Takes all entries out of the shard. Watchers stay, and are notified.
    pub(crate) fn take_all(&mut self) -> Shard {
        self.copy_all_unread();
        self.notify_all_watchers();
        self.replace(Shard::default())
    }

    /// Replaces the entries by those taken out of another shard. Watchers stay, and are notified.
    pub(crate) fn put_all(&mut self, other: Shard, sweep: &ExpirySweep) {
        // A running sweep may have passed this shard, and not yet the other one.
        self.tally.lower_expiry(other.next_expiry_ms());
        sweep.lower(other.next_expiry_ms());
        self.replace(other);
        self.notify_all_watchers();
    }

    /// Replaces the contents of the shard, and returns the former ones.
    fn replace(&mut self, contents: Shard) -> Shard {
        let (watched, tally) = (self.watched.take(), std::mem::take(&mut self.tally));
        tally.mark_stale();
        std::mem::replace(self, Shard { watched, tally, ..contents })
    }

    #[inline]
    fn recount(&mut self, before: EntrySummary, after: EntrySummary) {
        if before.counts() != after.counts() {
            self.counts = self.counts + after.counts() - before.counts();
            self.tally.mark_stale();
        }
    }

    /// The entries whose hashes may match this one.
    pub(crate) fn iter_hash(&self, hash: u64) -> impl Iterator<Item = &Entry> {
        self.table.iter_hash(hash)
    }

    /// The earliest time at which anything in the shard may expire, or [`NEVER_EXPIRES`].
    pub(crate) fn next_expiry_ms(&self) -> u64 {
        self.expiry_tree.earliest_ms()
    }

    /// Updates the counts, the expiry tree and the `sweep` after the entry at a position changed
    /// at `now_ms`.
    #[inline]
    pub(crate) fn note_change(
        &mut self,
        position: usize,
        before: EntrySummary,
        after: EntrySummary,
        now_ms: u64,
        sweep: &ExpirySweep,
    ) {
        self.recount(before, after);
        // A sweep may have left out an entry whose time has passed, and need not see it again
        // unless it gets a time in the future.
        let is_noted = match before.next_sweep_ms > now_ms {
            true => before.next_sweep_ms <= after.next_sweep_ms,
            false => after.next_sweep_ms <= now_ms,
        };
        if !is_noted {
            self.expiry_tree.lower(position, after.next_sweep_ms);
            self.tally.lower_expiry(after.next_sweep_ms);
            sweep.lower(after.next_sweep_ms);
        }
    }
}

/// What a shard's counts and expiry tree need to know about an entry. Callers take one summary
/// before a change, and one after it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EntrySummary {
    pub(crate) next_sweep_ms: u64,
    pub(crate) visible: bool,
    /// Whether the key is visible and has a deadline.
    pub(crate) has_deadline: bool,
    pub(crate) key_tombstones: bool,
    /// The digest of the entry's tombstones, which changes with each new one.
    pub(crate) tombstones: u64,
}

impl EntrySummary {
    /// The summary of a key that has no entry.
    pub(crate) const NOTHING: EntrySummary = EntrySummary {
        next_sweep_ms: NEVER_EXPIRES,
        visible: false,
        has_deadline: false,
        key_tombstones: false,
        tombstones: 0,
    };

    /// What the entry adds to the counts of its shard.
    #[inline]
    fn counts(self) -> KeyCounts {
        KeyCounts {
            visible: self.visible.into(),
            with_deadline: self.has_deadline.into(),
            key_tombstones: self.key_tombstones.into(),
        }
    }

    /// The summary of an entry as of the last `Keyspace::account`.
    pub(crate) fn of(entry: &Entry) -> EntrySummary {
        let visible = entry.flags.has(VISIBLE);
        EntrySummary {
            next_sweep_ms: entry.next_sweep_ms(),
            visible,
            has_deadline: visible && entry.expires_at_ms() != NEVER_EXPIRES,
            key_tombstones: entry.flags.has(HAS_TOMBSTONES),
            tombstones: entry.tombstones_noted(),
        }
    }
}
