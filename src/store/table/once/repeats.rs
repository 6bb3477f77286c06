//! The repeated commands that a node knows of, by the keys in which they have counted, and the work
//! that new ones cause. All of it can be rebuilt from the database of tokens.

use super::count::Part;
use super::increments::Place;
use super::page::Digest;
use super::period;
use super::repeated::Repeated;
use super::run::Fact;
use super::takes::{CounterId, Takes};
use crate::key::KeyRef;
use hashbrown::HashTable;
use headcount_base::decimal::Decimal;
use headcount_base::hash::hash_name;
use headcount_base::{Name, Replica, Tag};
use headcount_crdt::{Kind, Progress, RepeatedCounts};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

/// A search for what has expired follows the last one by a millisecond for each so many repeated
/// commands, so that it takes a small part of the time.
const SEARCHED_PER_MS: u64 = 100;
/// The approximate memory of a repeated command, and of a counter that has any.
const COMMAND_BYTES: u64 = 1_200;
const COUNTER_BYTES: u64 = 4_500;
/// A node begins no short periods once it has seen this many of their cancelling replicas. Each
/// keeps a place in the process's table of replicas, on which the compact forms of keys depend.
const SHORT_CANCELLERS_MAX: usize = 8_192;

#[derive(Debug)]
pub(crate) struct Repeats {
    /// Whether any key has repeated commands. Every merge reads this.
    has_keys: AtomicBool,
    /// Whether [`Pending`] may have something.
    has_pending: AtomicBool,
    /// Whether [`SHORT_CANCELLERS_MAX`] is reached.
    has_many_cancellers: AtomicBool,
    /// No other lock is taken while one of these is held.
    known: Mutex<Known>,
    pending: Mutex<Pending>,
}

/// What has changed in the database of tokens, and has yet to be examined.
#[derive(Debug, Default)]
pub(crate) struct Pending {
    /// The tokens that have several records in pages.
    pub(crate) paged: Vec<Digest>,
    /// The names of tokens' hashes with a note that may repeat another run.
    pub(crate) noted: Vec<Name>,
    /// The members that merges have added to the set of repeated increments.
    pub(crate) members: Vec<Name>,
    /// Whether that whole set has to be read, as after a start.
    pub(crate) needs_set: bool,
}

#[derive(Debug, Default)]
struct Known {
    keys: HashTable<RepeatedKey>,
    /// The counters that have to be reviewed, because of new facts.
    unreviewed: BTreeSet<CounterId>,
    /// The facts that this node has found, and has yet to add to the set of repeated increments.
    unrecorded: Vec<Fact>,
    takes: Takes,
    /// When the last search for expired commands was, and when the next one can find any.
    searched_ms: u64,
    first_expiry_ms: Option<u64>,
    /// The approximate number of repeated commands, and that of their counters.
    len: usize,
    counters: usize,
    short_cancellers: BTreeSet<Replica>,
    /// The writers of the repeated commands, each with the time at which its last one expires.
    writers: BTreeMap<Replica, u64>,
}

#[derive(Debug)]
struct RepeatedKey {
    db: u16,
    name: Name,
    parts: BTreeMap<Part, Repeated>,
}

impl RepeatedKey {
    fn is(&self, key: KeyRef<'_>) -> bool {
        self.db == key.db && *self.name == *key.name
    }
}

impl Default for Repeats {
    fn default() -> Repeats {
        Repeats {
            has_keys: AtomicBool::new(false),
            has_pending: AtomicBool::new(true),
            has_many_cancellers: AtomicBool::new(false),
            known: Mutex::default(),
            pending: Mutex::new(Pending { needs_set: true, ..Pending::default() }),
        }
    }
}

impl Repeats {
    /// Whether any key has repeated commands.
    #[inline(always)]
    pub(crate) fn has_keys(&self) -> bool {
        self.has_keys.load(Relaxed)
    }

    pub(crate) fn has_key(&self, key: KeyRef<'_>) -> bool {
        self.has_keys() && self.known.lock().keys.find(key.hash, |it| it.is(key)).is_some()
    }

    /// The writers of the repeated commands that this node remembers, in their order.
    #[inline]
    pub(crate) fn writers(&self) -> Vec<Replica> {
        match self.has_keys() {
            true => self.known.lock().writers.keys().copied().collect(),
            false => Vec::new(),
        }
    }

    /// Whether this node has to use periods of a day for all its counts.
    pub(super) fn has_many_cancellers(&self) -> bool {
        self.has_many_cancellers.load(Relaxed)
    }

    /// The approximate number of repeated commands, and their memory.
    pub(super) fn len_and_bytes(&self) -> (u64, u64) {
        let known = self.known.lock();
        let (len, counters) = (known.len as u64, known.counters as u64);
        (len, len * COMMAND_BYTES + counters * COUNTER_BYTES)
    }

    /// Locks the pending work, to add to it.
    pub(crate) fn pending(&self) -> MutexGuard<'_, Pending> {
        let pending = self.pending.lock();
        self.has_pending.store(true, Relaxed);
        pending
    }

    #[inline]
    pub(crate) fn take_pending(&self) -> Option<Pending> {
        self.has_pending.load(Relaxed).then(|| {
            let mut pending = self.pending.lock();
            self.has_pending.store(false, Relaxed);
            std::mem::take(&mut *pending)
        })
    }

    /// Adds a fact, unless its time is over. One that `is_recorded` is in the replicated set.
    pub(crate) fn add(&self, fact: Fact, is_recorded: bool, now_ms: u64) {
        if fact.expires_at_ms() <= now_ms {
            return;
        }
        let (known, count) = (&mut *self.known.lock(), fact.count());
        let (key, part) = (KeyRef::new(count.db, &count.key), count.amount.part());
        let entry = known.keys.entry(key.hash, |it| it.is(key), |it| hash_name(&it.name));
        let new = || RepeatedKey { db: key.db, name: count.key.clone(), parts: BTreeMap::new() };
        let repeated = entry.or_insert_with(new).into_mut().parts.entry(part.clone()).or_default();
        let before = repeated.len();
        self.has_keys.store(true, Relaxed);
        if repeated.add(&fact, now_ms) {
            known.len += repeated.len() - before;
            known.counters += usize::from(before == 0);
            known.first_expiry_ms = earlier(known.first_expiry_ms, repeated.first_expiry_ms);
            let cell = Place::of_fact(&fact).cell;
            let until_ms = known.writers.entry(cell.writer).or_default();
            *until_ms = fact.expires_at_ms().max(*until_ms);
            if period::is_short(cell) && !self.has_many_cancellers() {
                known.short_cancellers.insert(cell.canceller());
                let has_many = known.short_cancellers.len() >= SHORT_CANCELLERS_MAX;
                self.has_many_cancellers.store(has_many, Relaxed);
            }
            let counter = (count.db, count.key.clone(), part);
            known.takes.doubt(&counter, repeated.places_near(&fact));
            known.unreviewed.insert(counter);
            known.unrecorded.extend((!is_recorded).then_some(fact));
        }
    }

    /// The parts of a key that have repeated commands: its string, and the `members`.
    pub(crate) fn parts_among<'n>(
        &self,
        key: KeyRef<'_>,
        members: impl FnOnce(&mut dyn FnMut(&'n [u8])),
    ) -> Vec<Part> {
        let known = self.known.lock();
        let Some(known) = known.keys.find(key.hash, |it| it.is(key)) else { return Vec::new() };
        let mut parts = Vec::new();
        let mut add = |member: &[u8], kind| {
            let part = Part { member: Name::from_slice(member), kind };
            parts.extend(known.parts.contains_key(&part).then_some(part));
        };
        add(b"", Kind::String);
        members(&mut |name| [Kind::Hash, Kind::SortedSet].into_iter().for_each(|it| add(name, it)));
        parts
    }

    /// Returns what has to be cancelled in a counter, unless it was cancelled after an earlier
    /// call.
    pub(crate) fn review(
        &self,
        key: KeyRef<'_>,
        part: &Part,
        counter: &Progress,
    ) -> Vec<RepeatedCounts> {
        let Known { keys, unrecorded, .. } = &mut *self.known.lock();
        let repeated =
            keys.find_mut(key.hash, |it| it.is(key)).and_then(|it| it.parts.get_mut(part));
        repeated.map(|it| it.review(counter, unrecorded)).unwrap_or_default()
    }

    /// Remembers the cells of a counter that a client has read and reset, and their sums.
    pub(crate) fn note_take(
        &self,
        counter: CounterId,
        progress: Progress,
        sums: Vec<(Tag, Decimal)>,
        now_ms: u64,
    ) {
        if !sums.is_empty() {
            self.known.lock().takes.add(counter, progress, sums, now_ms);
        }
    }

    pub(super) fn expire_takes(&self, now_ms: u64) {
        self.known.lock().takes.expire(now_ms);
    }

    /// Returns the counters of which this node has handed out too much, each with that amount.
    pub(crate) fn take_refunds(&self) -> Vec<(CounterId, Decimal)> {
        let Known { keys, takes, .. } = &mut *self.known.lock();
        let refunds = takes.take_doubts().into_iter().filter_map(|(of, doubts)| {
            let key = KeyRef::new(of.0, &of.1);
            let repeated = keys.find(key.hash, |it| it.is(key))?.parts.get(&of.2)?;
            let refund = takes.refund(&of, &doubts, repeated);
            (!refund.is_zero()).then_some((of, refund))
        });
        refunds.collect()
    }

    pub(crate) fn take_unreviewed(&self) -> BTreeSet<CounterId> {
        std::mem::take(&mut self.known.lock().unreviewed)
    }

    pub(crate) fn take_unrecorded(&self) -> Vec<Fact> {
        std::mem::take(&mut self.known.lock().unrecorded)
    }

    /// Forgets the repeated commands whose time is over, unless that was done recently.
    pub(crate) fn expire(&self, now_ms: u64) {
        let known = &mut *self.known.lock();
        let is_due = |at_ms: Option<u64>| at_ms.is_some_and(|at_ms| at_ms <= now_ms);
        let is_recent = now_ms.abs_diff(known.searched_ms) < known.len as u64 / SEARCHED_PER_MS;
        if !is_due(known.first_expiry_ms) || is_recent {
            return;
        }
        (known.searched_ms, known.first_expiry_ms) = (now_ms, None);
        (known.len, known.counters) = (0, 0);
        known.keys.retain(|RepeatedKey { db, name, parts }| {
            parts.retain(|part, repeated| {
                if is_due(repeated.first_expiry_ms) {
                    known.takes.expire_in(&(*db, name.clone(), part.clone()), repeated, now_ms);
                }
                known.first_expiry_ms = earlier(known.first_expiry_ms, repeated.first_expiry_ms);
                known.len += repeated.len();
                repeated.len() > 0
            });
            known.counters += parts.len();
            !parts.is_empty()
        });
        known.writers.retain(|_, until_ms| *until_ms > now_ms);
        known.keys.shrink_to_fit(|it| hash_name(&it.name));
        self.has_keys.store(!known.keys.is_empty(), Relaxed);
    }

    /// Forgets everything, because the node has dropped its data.
    pub(super) fn clear(&self) {
        *self.known.lock() = Known::default();
        *self.pending() = Pending { needs_set: true, ..Pending::default() };
        self.has_keys.store(false, Relaxed);
    }
}

fn earlier(one_ms: Option<u64>, other_ms: Option<u64>) -> Option<u64> {
    one_ms.into_iter().chain(other_ms).min()
}
