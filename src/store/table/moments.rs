//! Copy-before-write, by which a backup reads all keys as they were at one *moment*.
//!
//! At the moment, each shard gets a bit for each of its entries, which says that the entry is
//! *unread*. The backup reads the unread entries one by one. A shard copies an unread entry before
//! it hands the entry out to be changed or removed, and the backup reads the copy instead. So each
//! key is read or copied once, however often it is written, and every backup ends.
//!
//! The shards refer to a moment weakly. A backup that is given up frees its copies at once, and a
//! shard frees its bits at its next change.
//!
//! The copy is made under the shard's lock. So the first write to a very large unread key waits for
//! that copy, and a flush waits for the copies of all unread keys.

use super::shard::Shard;
use crate::forms::Entry;
use crate::key::KeyRef;
use headcount_base::codec::Malformed;
use headcount_base::hash::hash_name;
use headcount_base::{Name, Replica, Stamp};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{Delta, Key, Tombstones};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Weak};

/// Maximum number of backups at a time. Each may come to hold a copy of every key.
const MOMENTS_MAX: usize = 4;
/// Memory that a copy takes besides its bytes: its place in a list, and the allocator's rounding.
const COPY_BYTES: u64 = 32;

/// The state that a key had at the moment of a backup, as peers would get it.
pub struct MomentState<'a> {
    pub(crate) source: StateSource<'a>,
    /// The replica id that an entry leaves out.
    pub(crate) me: Replica,
    pub(crate) now_ms: u64,
}

pub(crate) enum StateSource<'a> {
    /// A small entry in a compact form, of which nothing has expired.
    Entry(&'a Entry),
    Key(Box<Key>),
}

impl MomentState<'_> {
    /// Passes the state to `sink`, in the form that is cheapest to encode.
    pub fn with_delta(&self, sink: impl FnOnce(&Delta<'_>)) {
        match &self.source {
            StateSource::Entry(entry) => entry.with_whole_state(self.me, sink),
            StateSource::Key(key) => sink(&Delta::Key(key)),
        }
    }

    pub fn into_key(self) -> Key {
        match self.source {
            StateSource::Entry(entry) => entry.to_key(self.me),
            StateSource::Key(key) => *key,
        }
    }
}

/// The moments of all backups that are being read.
#[derive(Debug, Default)]
pub struct Moments {
    /// The memory of all copies. Each moment holds one reference to it.
    copied_bytes: Arc<AtomicU64>,
}

impl Moments {
    /// Memory taken by the copies that backups have yet to read.
    #[inline]
    pub fn copied_bytes(&self) -> u64 {
        self.copied_bytes.load(Relaxed)
    }

    /// Returns `None` if there are too many moments. The caller holds all shards.
    pub(crate) fn begin(&self, me: Replica, now_ms: u64) -> Option<Arc<Moment>> {
        (Arc::strong_count(&self.copied_bytes) <= MOMENTS_MAX).then(|| {
            let copied_bytes = self.copied_bytes.clone();
            Arc::new(Moment { me, now_ms, copies: Mutex::default(), copied_bytes })
        })
    }
}

/// What a backup shares with the shards.
#[derive(Debug)]
pub(crate) struct Moment {
    /// The replica id that the entries had at the moment, and so leave out.
    me: Replica,
    now_ms: u64,
    /// The encoded names and states of the entries that were copied, by database.
    copies: Mutex<BTreeMap<u16, Vec<Box<[u8]>>>>,
    copied_bytes: Arc<AtomicU64>,
}

impl Moment {
    pub(crate) fn state<'a>(&self, source: StateSource<'a>) -> MomentState<'a> {
        MomentState { source, me: self.me, now_ms: self.now_ms }
    }

    /// Returns the name and the state of an unread entry, or `None` if clients did not see the key.
    fn read<'s>(&self, shard: &'s Shard, position: usize) -> Option<(&'s Name, StateSource<'s>)> {
        let entry = shard.at(position)?;
        entry.seen(self.me, self.now_ms)?;
        if entry.is_small() && entry.first_expiry_ms() > self.now_ms {
            return Some((&entry.name, StateSource::Entry(entry)));
        }
        let stable = shard.stable_deadlines_of(hash_name(&entry.name), self.me);
        let mut state = entry.to_full_key(self.me);
        state.drop_generations(|it| it.is_past(self.now_ms) && it.deadline().is_among(&stable));
        if entry.first_expiry_ms() <= self.now_ms {
            state.purge_expired(self.now_ms, Tombstones::KEEP);
        }
        Some((&entry.name, StateSource::Key(Box::new(state))))
    }

    /// Keeps a copy in its encoded form, which is several times smaller.
    fn keep_copy(&self, db: u16, name: &[u8], source: StateSource<'_>) {
        let mut out = Encoder::new(Stamp::at_ms(self.now_ms));
        out.bytes(name);
        self.state(source).with_delta(|delta| out.delta(delta));
        let copy = out.finish().into_boxed_slice();
        self.copied_bytes.fetch_add(bytes_of(&copy), Relaxed);
        self.copies.lock().entry(db).or_default().push(copy);
    }

    pub(crate) fn has_copies(&self, db: u16) -> bool {
        self.copies.lock().get(&db).is_some_and(|copies| !copies.is_empty())
    }

    /// Takes out a copy of a key of this database, if there is one.
    pub(crate) fn take_copy(&self, db: u16) -> Result<Option<(Name, Box<Key>)>, Malformed> {
        let Some(copy) = self.copies.lock().get_mut(&db).and_then(pop) else { return Ok(None) };
        self.copied_bytes.fetch_sub(bytes_of(&copy), Relaxed);
        let mut from = Decoder::new(&copy)?;
        Ok(Some((Name::from_slice(from.bytes()?), Box::new(from.key()?))))
    }
}

impl Drop for Moment {
    fn drop(&mut self) {
        let bytes = self.copies.get_mut().values().flatten().map(|copy| bytes_of(copy)).sum();
        self.copied_bytes.fetch_sub(bytes, Relaxed);
    }
}

fn bytes_of(copy: &[u8]) -> u64 {
    copy.len() as u64 + COPY_BYTES
}

/// Takes the last copy, and frees the room of a list that has become sparse.
fn pop(copies: &mut Vec<Box<[u8]>>) -> Option<Box<[u8]>> {
    if copies.capacity() > 4 * copies.len() {
        copies.shrink_to(2 * copies.len());
    }
    copies.pop()
}

/// The entries of one shard that the backup of one moment has neither read nor got a copy of.
#[derive(Debug)]
struct Unread {
    moment: Weak<Moment>,
    db: u16,
    /// One bit for each position in the shard. The last word is not 0.
    words: Vec<u64>,
}

impl Unread {
    /// Marks the first `count` positions.
    fn all(moment: &Arc<Moment>, db: u16, count: usize) -> Unread {
        let mut words = vec![u64::MAX; count / 64];
        words.extend(Some((1 << (count % 64)) - 1).filter(|rest| *rest != 0));
        Unread { moment: Arc::downgrade(moment), db, words }
    }

    fn contains(&self, position: usize) -> bool {
        self.words.get(position / 64).is_some_and(|word| word >> (position % 64) & 1 != 0)
    }

    fn last(&self) -> Option<usize> {
        Some((self.words.len().checked_sub(1)?) * 64 + self.words.last()?.checked_ilog2()? as usize)
    }

    /// Clears the bit of a position, and returns whether it was set.
    fn take(&mut self, position: usize) -> bool {
        let was_set = self.contains(position);
        if was_set {
            self.words[position / 64] &= !(1 << (position % 64));
            while self.words.pop_if(|word| *word == 0).is_some() {}
        }
        was_set
    }

    /// Copies the entry at a position if it is unread.
    fn copy(&mut self, shard: &Shard, position: usize) {
        if self.take(position)
            && let Some(moment) = self.moment.upgrade()
            && let Some((name, source)) = moment.read(shard, position)
        {
            moment.keep_copy(self.db, name, source);
        }
    }

    /// Follows an entry that moves to a lower position.
    fn follow(&mut self, from: usize, to: usize) {
        if to < from && self.contains(from) {
            self.words[to / 64] |= 1 << (to % 64);
            self.take(from);
        }
    }

    /// Whether the backup needs no more entries of the shard.
    fn is_done(&self) -> bool {
        self.words.is_empty() || self.moment.strong_count() == 0
    }
}

/// The unread entries of a shard, for each backup that has some.
#[derive(Debug, Default)]
pub(super) struct UnreadEntries(Vec<Unread>);

impl Shard {
    /// Marks all entries as unread by the backup of a moment.
    pub(crate) fn begin_moment(&mut self, moment: &Arc<Moment>, db: u16) {
        let unread = Unread::all(moment, db, self.len());
        self.unread.get_or_insert_default().0.push(unread);
        self.edit_unread(|_, _| {});
    }

    /// Whether a backup needs a copy of the key before it is changed. Making one needs the shard
    /// exclusively.
    #[inline]
    pub(crate) fn needs_copy(&self, key: KeyRef<'_>) -> bool {
        self.unread.as_ref().is_some_and(|all| self.is_among(all, key.hash, key.name))
    }

    #[cold]
    fn is_among(&self, all: &UnreadEntries, hash: u64, name: &[u8]) -> bool {
        let position = self.position(hash, name);
        position.is_some_and(|position| all.0.iter().any(|unread| unread.contains(position)))
    }

    /// Passes up to `max` unread entries of a moment to `take`, as long as that returns true.
    /// Returns their number, which includes those whose keys clients did not see.
    pub(crate) fn read_unread(
        &mut self,
        moment: &Arc<Moment>,
        max: usize,
        mut take: impl FnMut(&Name, StateSource<'_>) -> bool,
    ) -> usize {
        let mut count = 0;
        self.edit_unread(|shard, unread| {
            let mut goes_on = unread.moment.as_ptr() == Arc::as_ptr(moment);
            while let Some(position) = unread.last().filter(|_| goes_on && count < max) {
                unread.take(position);
                count += 1;
                goes_on = moment.read(shard, position).is_none_or(|(name, it)| take(name, it));
            }
        });
        count
    }

    /// Copies the entry at a position for each backup that has not read it.
    #[cold]
    pub(super) fn copy_unread(&mut self, position: usize) {
        self.edit_unread(|shard, unread| unread.copy(shard, position));
    }

    /// As [`Shard::copy_unread`], before a removal, which moves the last entry to the position.
    #[cold]
    pub(super) fn copy_unread_to_remove(&mut self, position: usize) {
        self.edit_unread(|shard, unread| {
            unread.copy(shard, position);
            unread.follow(shard.len() - 1, position);
        });
    }

    /// Copies all unread entries.
    pub(super) fn copy_all_unread(&mut self) {
        self.edit_unread(|shard, unread| {
            while let Some(position) = unread.last() {
                unread.copy(shard, position);
            }
        });
    }

    /// Calls `edit` for each backup, and drops the bits of those that need the shard no more.
    fn edit_unread(&mut self, mut edit: impl FnMut(&Shard, &mut Unread)) {
        let Some(mut all) = self.unread.take() else { return };
        all.0.iter_mut().for_each(|unread| edit(self, unread));
        all.0.retain(|unread| !unread.is_done());
        self.unread = Some(all).filter(|all| !all.0.is_empty());
    }
}
