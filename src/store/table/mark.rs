//! Which keys have changed on this node since the last drain.
//!
//! An entry is marked as dirty *before* it is first changed, with its shard held. A drain holds the
//! shard exclusively, so it sees either the mark or nothing of the change. The shard's bit is set
//! before the entry's flag: a thread that finds the entry marked knows that any later drain visits
//! the shard.

use super::keyspace::Keyspace;
use super::lock_number;
use super::shard::Shard;
use super::shard_count::{SHARDS_MAX, shard_count};
use crate::forms::{DIRTY, Entry, GROUPED, PARTLY_DIRTY};
use crate::key::KeyRef;
use crate::locks::sync::{AtomicU64, Mutex, Ordering};
use headcount_base::{Stamp, prefetch};
use smallvec::SmallVec;

/// An entry to be drained.
#[derive(Debug)]
pub(crate) struct Dirty {
    pub(crate) hash: u64,
    /// A stamp that separates this replica's drained writes (at or before it) from its later ones.
    pub(crate) since: Stamp,
}

/// The dirty entries of a shard, in the order in which they were marked.
pub(crate) type DirtyList = Mutex<DirtyEntries>;

/// The hashes of dirty entries, and their stamps if the node has peers.
#[derive(Debug, Default)]
pub(crate) struct DirtyEntries {
    /// Between two drains most shards get at most one dirty entry, which so needs no further cache
    /// miss.
    first: Option<Dirty>,
    hashes: Vec<u64>,
    stamps: Vec<Stamp>,
}

impl DirtyEntries {
    pub(crate) fn len(&self) -> usize {
        usize::from(self.first.is_some()) + self.hashes.len()
    }

    pub(crate) fn hashes(&self) -> impl Iterator<Item = u64> {
        self.first.iter().map(|first| first.hash).chain(self.hashes.iter().copied())
    }

    /// The hashes of all entries but the first.
    pub(crate) fn later_hashes(&self) -> &[u64] {
        &self.hashes
    }

    /// Prefetches the list, for a drain.
    pub(crate) fn prefetch(&self) {
        prefetch(&*self.hashes);
        prefetch(&*self.stamps);
    }

    /// Prefetches the place where the next entry will be added.
    pub(crate) fn prefetch_end(&mut self) {
        if self.first.is_some() {
            self.hashes.spare_capacity_mut().first().inspect(|place| prefetch(*place));
            self.stamps.spare_capacity_mut().first().inspect(|place| prefetch(*place));
        }
    }

    /// Takes the entries out, with their stamps.
    pub(crate) fn drain(&mut self) -> impl Iterator<Item = Dirty> {
        let mut stamps = self.stamps.drain(..);
        let later = self.hashes.drain(..);
        let later = later.map(move |hash| Dirty { hash, since: stamps.next().unwrap_or_default() });
        self.first.take().into_iter().chain(later)
    }

    /// Frees the memory of a drained list that had many entries.
    pub(crate) fn free_excess(&mut self) {
        self.hashes.shrink_to(KEPT);
        self.stamps.shrink_to(KEPT);
    }

    /// Adds entries back to the list that a drain has left dirty.
    pub(crate) fn keep(&mut self, hashes: Vec<u64>) {
        hashes.into_iter().for_each(|hash| self.push(hash, None));
    }

    fn push(&mut self, hash: u64, since: Option<Stamp>) {
        if self.first.is_none() {
            self.first = Some(Dirty { hash, since: since.unwrap_or_default() });
            return;
        }
        self.hashes.push(hash);
        self.stamps.extend(since);
    }
}

/// The capacity to which a shard's lists shrink after a drain.
pub(crate) const KEPT: usize = 16;

const WORDS: usize = SHARDS_MAX.div_ceil(64);

/// The shards of a database that have dirty entries, one bit each.
#[derive(Debug)]
pub(crate) struct DirtyShards([AtomicU64; WORDS]);

impl Default for DirtyShards {
    fn default() -> Self {
        DirtyShards(std::array::from_fn(|_| AtomicU64::new(0)))
    }
}

// All accesses are sequentially consistent. After its write, a client asks for the number of the
// next drain, and relies on that drain to see the bit even if it has begun meanwhile.
impl DirtyShards {
    pub(super) fn raise(&self, shard: usize) {
        let (word, bit) = (&self.0[shard / 64], 1 << (shard % 64));
        if word.load(Ordering::SeqCst) & bit == 0 {
            word.fetch_or(bit, Ordering::SeqCst);
        }
    }

    /// Clears the bit of a shard. The caller's lock on the shard keeps out whatever raises the bit:
    /// an exclusive lock for a drain, and at least a shared one for a report of key counts.
    pub(crate) fn lower(&self, shard: usize) {
        self.0[shard / 64].fetch_and(!(1 << (shard % 64)), Ordering::SeqCst);
    }

    fn contains(&self, shard: usize) -> bool {
        self.0[shard / 64].load(Ordering::SeqCst) >> (shard % 64) & 1 != 0
    }

    pub(crate) fn any(&self) -> bool {
        self.0.iter().any(|word| word.load(Ordering::SeqCst) != 0)
    }

    /// The shards with dirty entries, in ascending order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = usize> {
        self.0.iter().enumerate().flat_map(|(at, word)| bits(at, word.load(Ordering::SeqCst)))
    }

    /// As [`DirtyShards::iter`], and clears their bits.
    pub(crate) fn take(&self) -> SmallVec<usize, 16> {
        let mut shards = SmallVec::new();
        for (at, word) in self.0.iter().enumerate() {
            // A drain before a reply finds few shards, and a swap takes much longer than a load.
            if word.load(Ordering::SeqCst) != 0 {
                bits(at, word.swap(0, Ordering::SeqCst)).for_each(|shard| shards.push(shard));
            }
        }
        shards
    }
}

fn bits(word: usize, bits: u64) -> impl Iterator<Item = usize> {
    let lefts = std::iter::successors(Some(bits), |left| Some(left & left.wrapping_sub(1)));
    lefts.take_while(|left| *left != 0).map(move |left| word * 64 + left.trailing_zeros() as usize)
}

impl Keyspace {
    /// Whether an entry has to be marked before it is changed.
    #[inline]
    pub(crate) fn is_unmarked(&self, entry: &Entry) -> bool {
        self.history.tracks_changes() && !entry.flags.has(DIRTY)
    }

    /// Marks an entry that is about to be changed. The caller holds its shard, shared or
    /// exclusively.
    pub(crate) fn mark(&self, lock: u32, dirty: &DirtyList, hash: u64, entry: &Entry) {
        self.mark_as(DIRTY, lock, dirty, hash, entry);
    }

    /// As [`Keyspace::mark`], before an increment in place. Peers get no string of the entry.
    pub(crate) fn mark_counted(&self, lock: u32, dirty: &DirtyList, hash: u64, entry: &Entry) {
        self.mark_as(DIRTY | PARTLY_DIRTY, lock, dirty, hash, entry);
    }

    /// Marks a counter if that is needed, before an increment for which the caller may hold the
    /// shard shared.
    #[inline]
    pub(crate) fn mark_shared(&self, shard: &Shard, key: KeyRef<'_>, entry: &Entry) {
        if self.is_unmarked(entry) {
            shard.rescue_derived(key, entry);
            self.mark_counted(self.lock_of(key), shard.dirty(), key.hash, entry);
        }
    }

    fn mark_as(&self, flags: u8, lock: u32, dirty: &DirtyList, hash: u64, entry: &Entry) {
        let mut dirty = dirty.lock();
        // Another thread that holds the shard shared may have marked the entry first.
        if !entry.flags.has(DIRTY) {
            dirty.push(hash, self.history.has_peers().then(|| self.clock.last()));
            self.raise_dirty(lock);
            entry.flags.raise(flags);
        }
    }

    /// Marks an entry that was just inserted. The caller holds its shard exclusively.
    pub(crate) fn mark_new(&self, lock: u32, dirty: &DirtyList, hash: u64, entry: &Entry) {
        if self.history.tracks_changes() {
            dirty.lock().push(hash, self.history.has_peers().then_some(Stamp::NEVER));
            self.raise_dirty(lock);
            entry.flags.raise(DIRTY);
        }
    }

    /// Records that an entry is changed together with others, so that one drain takes all of them.
    pub(crate) fn group(&self, lock: u32, hash: u64, entry: &Entry) {
        if !entry.flags.has(GROUPED) {
            entry.flags.raise(GROUPED);
            self.grouped.lock().push((lock, hash));
        }
    }

    pub(crate) fn raise_dirty(&self, lock: u32) {
        let (db, shard) = (lock as usize / shard_count(), lock as usize % shard_count());
        if let Some(database) = self.database(db) {
            database.dirty.raise(shard);
            self.written.raise();
        }
    }

    /// Whether a shard has changes that wait to be drained.
    pub(crate) fn is_dirty(&self, lock: u32) -> bool {
        let (db, shard) = (lock as usize / shard_count(), lock as usize % shard_count());
        self.database(db).is_some_and(|database| database.dirty.contains(shard))
    }

    /// Whether all changes that wait to be drained are those of the running script.
    pub fn is_drained_beside_script(&self) -> bool {
        let mut found_clean = self.locks.found_clean.lock();
        found_clean.sort_unstable();
        let mut dirty = self.all_databases().flat_map(|(db, database)| {
            database.dirty.iter().map(move |shard| lock_number(db, shard as u32))
        });
        dirty.all(|lock| found_clean.binary_search(&lock).is_ok()) && !self.popped.has_any()
    }

    /// Whether any changes wait to be drained.
    pub fn has_dirty(&self) -> bool {
        self.all_databases().any(|(_, database)| database.dirty.any()) || self.popped.has_any()
    }

    /// Number of keys that wait to be drained.
    pub fn keys_dirty(&self) -> u64 {
        let shards = self.all_databases().flat_map(|(_, database)| {
            database.dirty.iter().map(|shard| database.shards[shard].read().dirty_len())
        });
        shards.sum()
    }
}
