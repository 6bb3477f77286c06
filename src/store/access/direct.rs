//! Direct access to the keys of a pipeline, for frequent commands on one key. To read and
//! increment, up to 16 shards are locked shared at once, and each key is looked up once.
//! `direct_write` has the other writes.
//!
//! A scope would do the same for one key at a time, at several times the cost. Requests that need
//! more, because a counter is missing or data has expired, are left to a scope.

use super::set::SetView;
use crate::forms::{AccessError, AccessTime, DIRTY, Entry, StringValue};
use crate::key::KeyRef;
use crate::locks::sync::RwLockReadGuard;
use crate::scope::Author;
use crate::table::{Keyspace, Shard, ShardUse, load_shard, shard_count};
use headcount_base::prefetch;
use headcount_config::EventClasses;
use headcount_crdt::Write;
use smallvec::SmallVec;
use std::sync::atomic::Ordering::Relaxed;

/// Maximum number of keys that are accessed together. More would not overlap more cache misses.
pub const DIRECT_MAX_KEYS: usize = 16;
/// The length of the longest bitmap that is built from its overlay cells to be read directly.
const BUILT_MAX_BYTES: usize = 16 << 10;

/// The client and the time of a direct access.
#[derive(Clone, Copy)]
pub struct DirectAccess {
    pub author: Author,
    /// Whether a request may change its key, which decides what is prefetched.
    pub will_write: bool,
    /// The current time in Unix milliseconds, which decides what has expired.
    pub now_ms: u64,
}

/// What all keys of one direct access have in common.
pub(super) struct DirectContext<'k> {
    pub(super) keyspace: &'k Keyspace,
    pub(super) access: DirectAccess,
    pub(super) access_time: AccessTime,
}

/// A key whose shard is locked.
pub struct DirectKey<'k> {
    pub(super) context: &'k DirectContext<'k>,
    pub(super) shard: HeldShard<'k>,
    pub(super) key: KeyRef<'k>,
}

pub(super) enum HeldShard<'k> {
    /// The shard, and the first entry whose hash may match the key's, which is nearly always the
    /// key's own.
    Shared(&'k Shard, Option<&'k Entry>),
    Exclusive(&'k mut Shard),
    /// A shard that has lent a set and allows nothing but renewals, and the write for these.
    Lent(&'k Shard, &'k Write),
}

/// A lookup in progress: the key's shard, its hash, and the first entry whose hash may match.
type Probe<'k> = (&'k Shard, u64, Option<&'k Entry>);

impl Keyspace {
    /// Calls `run` for each request with its key, in order, until it returns false or a shard is
    /// not free. Returns how many calls returned true. All keys must be of the same database.
    ///
    /// As in [`Keyspace::prefetch`], each loop does one step for all keys, so that their cache
    /// misses overlap. No thread waits for a lock here, so holding several cannot deadlock.
    pub fn access_directly<'n, T>(
        &self,
        access: DirectAccess,
        requests: &[(KeyRef<'n>, T)],
        mut run: impl FnMut(&T, &mut DirectKey<'_>) -> bool,
    ) -> usize {
        let shards = requests.first().map_or(&[][..], |(key, _)| self.shards_in_use(key.db));
        // Under the model checker, a thread cannot take a shared lock twice.
        if shards.is_empty() || cfg!(feature = "model") {
            return 0;
        }
        let number = |key: &KeyRef<'_>| self.lock_of(*key) as usize % shard_count();
        let is_one_key = requests.iter().all(|(key, _)| key.hash == requests[0].0.hash);
        let will_mark = access.will_write && self.history.tracks_changes();
        if !is_one_key || requests.len() == 1 {
            let usage = if will_mark { ShardUse::Write } else { ShardUse::Read };
            requests.iter().for_each(|(key, _)| load_shard(&shards[number(key)], usage));
        }
        let mut guards: SmallVec<(usize, RwLockReadGuard<'_, Shard>), DIRECT_MAX_KEYS> =
            SmallVec::new();
        for (key, _) in requests {
            let number = number(key);
            // Pipelines often use one key many times in a row: its shard is locked once.
            if guards.last().is_none_or(|(last, _)| *last != number) {
                let Some(guard) = shards[number].try_read() else { break };
                guards.push((number, guard));
            }
        }
        if self.is_flushing() {
            return 0;
        }
        let mut guards = guards.iter();
        let mut held: Option<(usize, &Shard)> = None;
        let mut probes: SmallVec<Probe<'_>, DIRECT_MAX_KEYS> = SmallVec::new();
        for (key, _) in requests {
            let number = number(key);
            if held.is_none_or(|(last, _)| last != number) {
                held = guards.next().map(|(number, guard)| (*number, &**guard));
            }
            let Some((_, shard)) = held else { break };
            probes.push((shard, key.hash, None));
        }
        if is_one_key {
            find_one(&mut probes);
        } else {
            find(&mut probes, will_mark);
            if access.will_write && self.recording.has_sums.load(Relaxed) {
                probes.iter().for_each(|(shard, ..)| shard.sums.lock().prefetch());
            }
        }
        let context = &DirectContext::new(self, access);
        for (done, ((key, request), (shard, _, candidate))) in
            requests.iter().zip(&probes).enumerate()
        {
            if !run(request, &mut context.key(*key, HeldShard::Shared(shard, *candidate))) {
                return done;
            }
        }
        probes.len()
    }
}

impl<'k> DirectContext<'k> {
    #[inline]
    pub(super) fn new(keyspace: &'k Keyspace, access: DirectAccess) -> DirectContext<'k> {
        DirectContext { keyspace, access, access_time: keyspace.access_clock.time(access.now_ms) }
    }

    #[inline]
    pub(super) fn key(&'k self, key: KeyRef<'k>, shard: HeldShard<'k>) -> DirectKey<'k> {
        DirectKey { context: self, shard, key }
    }
}

/// Finds the candidate entry of lookups that all have the same key.
#[inline]
fn find_one(probes: &mut [Probe<'_>]) {
    let first = probes.first().inspect(|(shard, hash, _)| shard.load_bucket(*hash));
    let entry = first.and_then(|(shard, hash, _)| shard.probe(*hash));
    probes.iter_mut().for_each(|probe| probe.2 = entry);
}

/// Finds the candidate entry of each lookup, and prefetches it. `will_mark` says that the entries
/// will be added to the dirty lists.
fn find(probes: &mut [Probe<'_>], will_mark: bool) {
    probes.iter().for_each(|(shard, hash, _)| shard.load_bucket(*hash));
    for (shard, hash, entry) in &mut *probes {
        *entry = shard.probe(*hash).inspect(|entry| prefetch(*entry));
    }
    probes.iter().filter_map(|probe| probe.2).for_each(|entry| _ = entry.state.load_box());
    for (shard, _, entry) in probes {
        let Some(entry) = entry else { continue };
        entry.load_state();
        if will_mark && !entry.flags.has(DIRTY) {
            shard.dirty().lock().prefetch_end();
        }
    }
}

impl DirectKey<'_> {
    #[inline]
    pub fn name(&self) -> &[u8] {
        self.key.name
    }

    /// The time of the access in Unix milliseconds.
    #[inline]
    pub fn now_ms(&self) -> u64 {
        self.context.access.now_ms
    }

    /// The deadline of a visible key, if it has one.
    pub fn deadline(&self) -> Result<Option<u64>, AccessError> {
        let entry = self.found().filter(|it| it.is_lasting(self.now_ms()));
        Ok(entry.ok_or(AccessError::NeedsExclusive)?.deadline_ms(self.now_ms()))
    }

    /// The visible string of the key, for a command that reads it.
    ///
    /// # Errors
    /// [`AccessError::NeedsExclusive`] if the command needs a scope. All methods of [`DirectKey`]
    /// may return it.
    pub fn string(&self) -> Result<Option<StringValue<'_>>, AccessError> {
        let Some(entry) = self.entry_to_read()? else { return Ok(None) };
        let now_ms = self.context.access.now_ms;
        // A scope reads a long bitmap in pieces, without building it.
        if entry.layered(now_ms).is_some_and(|it| it.len_bytes() > BUILT_MAX_BYTES) {
            return Err(AccessError::NeedsExclusive);
        }
        entry.string(now_ms)
    }

    /// The visible set, for a command that reads it.
    pub fn set(&self) -> Result<Option<SetView<'_>>, AccessError> {
        self.entry_to_read()?.map_or(Ok(None), |entry| entry.members(self.context.access.now_ms))
    }

    /// Whether SADD of these members would change nothing, because the set has them all.
    ///
    /// Adding an existing member does matter if the addition may have to win over a removal
    /// elsewhere. So this returns false on a node with peers, and for members that only an external
    /// writer has added, which that writer may remove again.
    pub fn has_members<'m>(
        &self,
        mut members: impl Iterator<Item = &'m [u8]>,
    ) -> Result<bool, AccessError> {
        let keyspace = self.context.keyspace;
        let entry = self.entry()?.filter(|_| !keyspace.has_peers());
        let set: Option<SetView<'_>> =
            entry.map(|entry| entry.members(self.context.access.now_ms)).transpose()?.flatten();
        let me = keyspace.me();
        Ok(set.is_some_and(|set| members.all(|member| set.has_added(member, me))))
    }

    /// INCRBY: adds `by` to an existing counter and returns the new value.
    pub fn add(&self, by: i64) -> Result<i64, AccessError> {
        let (keyspace, key) = (self.context.keyspace, self.key);
        let entry = self.found().filter(|_| !self.shard().needs_copy(key));
        let entry = entry.ok_or(AccessError::NeedsExclusive)?;
        let atomic_counter =
            entry.atomic_counter(self.context.access.now_ms).ok_or(AccessError::NeedsExclusive)?;
        self.note_use(entry);
        keyspace.mark_shared(self.shard(), key, entry);
        let sum = atomic_counter.add(by)?;
        if keyspace.recording.has_history(key.name) {
            keyspace.recording.note_increment(
                self.shard(),
                key,
                by,
                Some(sum),
                self.context.access.now_ms,
            );
        }
        keyspace.notify_change(self.shard(), key, self.context.access.author.client);
        Ok(sum)
    }

    /// Publishes an event of the key, if `notify-keyspace-events` includes its class.
    #[inline]
    pub fn notify(&self, class: EventClasses, event: &'static str) {
        self.context.keyspace.observed.event(class, event, self.key);
    }

    fn entry_to_read(&self) -> Result<Option<&Entry>, AccessError> {
        let entry = self.entry()?;
        if entry.is_none() {
            self.notify(EventClasses::KEY_MISS, "keymiss");
        }
        Ok(entry)
    }

    /// The entry of the key, visible or not. A lent shard shows none.
    fn found(&self) -> Option<&Entry> {
        let KeyRef { name, hash, .. } = self.key;
        match self.shard {
            HeldShard::Shared(_, None) | HeldShard::Lent(..) => None,
            HeldShard::Shared(_, Some(entry)) if *entry.name == *name => Some(entry),
            _ => self.shard().find(hash, name),
        }
    }

    #[inline]
    fn shard(&self) -> &Shard {
        match &self.shard {
            HeldShard::Shared(shard, _) | HeldShard::Lent(shard, _) => shard,
            HeldShard::Exclusive(shard) => shard,
        }
    }

    /// Counts an access for the eviction policies.
    pub(super) fn note_use(&self, entry: &Entry) {
        if !self.context.access.author.no_touch {
            entry.usage.note(self.context.access_time);
        }
    }

    /// The entry of the key if it is visible. The lookup counts as an access for eviction.
    #[inline(always)]
    fn entry(&self) -> Result<Option<&Entry>, AccessError> {
        let Some(entry) = self.found() else {
            let is_lent = matches!(self.shard, HeldShard::Lent(..));
            return if is_lent { Err(AccessError::NeedsExclusive) } else { Ok(None) };
        };
        let now_ms = self.context.access.now_ms;
        // Expired data has to be purged first.
        if entry.first_expiry_ms() <= now_ms {
            return Err(AccessError::NeedsExclusive);
        }
        // An entry may be kept only for its tombstones.
        if self.context.keyspace.history.keeps_invisible_entries() && entry.kind(now_ms).is_none() {
            return Ok(None);
        }
        self.note_use(entry);
        Ok(Some(entry))
    }
}
