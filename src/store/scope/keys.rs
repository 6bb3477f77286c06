//! The locked scope in which one command, transaction or script reads and changes keys.
//!
//! The caller that opens a [`Keys`] names the keys. Their shards are locked in one global order,
//! shared or exclusively, until the scope is dropped: so a command on several keys is atomic, and
//! no command function takes a lock. Nothing that has expired at `now_ms` is visible through the
//! scope.

use super::author::Author;
use super::guards::{Guard, Guards};
use super::watching::ScopeWatchers;
use crate::forms::{AccessError, Entry, VISIBLE};
use crate::key::KeyRef;
use crate::locks::ScriptLockGuard;
use crate::locks::sync::RwLockReadGuard;
use crate::table::{AT_ONCE, Garbage, Keyspace, Shard, load_entries};
use headcount_base::Name;
use headcount_crdt::Kind;
use std::cell::{Cell, RefCell};

/// How a scope locks its shards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    Shared,
    Exclusive,
}

/// Locked access to keys.
pub struct Keys<'k> {
    pub(crate) keyspace: &'k Keyspace,
    pub(crate) now_ms: u64,
    pub author: Author,
    hits: Cell<u32>,
    misses: Cell<u32>,
    /// Whether the scope has changed anything that users see.
    pub(crate) has_changed: Cell<bool>,
    /// Missing keys that were looked up, recorded only while `keymiss` events are enabled.
    pub(crate) missed: RefCell<Vec<(u16, Name)>>,
    pub(crate) guards: Guards<'k>,
    /// The multi-key lock, held by a command on several keys. It makes one drain take all of the
    /// command's writes, and keeps the command from seeing half of a peer's batch.
    pub(crate) multi_key: Option<RwLockReadGuard<'k, ()>>,
    /// The script lock, held by a scope that may lock several shards. It is released last.
    pub(crate) script_guard: Option<ScriptLockGuard<'k>>,
    /// The lock number and the hash of the first key that a script has written.
    pub(super) first_written: Option<(u32, u64)>,
    /// Large removed values, freed after the locks are released.
    pub(crate) trash: Vec<Garbage>,
    /// Whether a background thread frees `trash`.
    frees_later: bool,
    /// Whether a key still has expired members to purge, so that the scope must not be used.
    pub(crate) needs_purge: bool,
}

impl<'k> Keys<'k> {
    pub(crate) fn new(
        keyspace: &'k Keyspace,
        guards: Guards<'k>,
        script_guard: Option<ScriptLockGuard<'k>>,
        now_ms: u64,
    ) -> Keys<'k> {
        Keys {
            keyspace,
            now_ms,
            author: Author::default(),
            hits: Cell::new(0),
            misses: Cell::new(0),
            has_changed: Cell::new(false),
            missed: RefCell::default(),
            guards,
            multi_key: None,
            script_guard,
            first_written: None,
            trash: Vec::new(),
            frees_later: false,
            needs_purge: false,
        }
    }

    /// Unix milliseconds at which this scope sees the keyspace.
    pub fn now_ms(&self) -> u64 {
        self.now_ms
    }

    /// Whether the scope must be opened again, because a key still has expired members to purge.
    /// See [`Keyspace::try_open_once`].
    #[inline]
    pub fn needs_purge(&self) -> bool {
        self.needs_purge
    }

    /// Whether all shards of the scope are locked exclusively.
    pub fn are_exclusive(&self) -> bool {
        self.guards.are_exclusive()
    }

    /// Numbers of key lookups that succeeded and failed (keyspace_hits, keyspace_misses) since the
    /// last call; one scope may serve many commands.
    pub fn take_lookups(&self) -> (u32, u32) {
        (self.hits.take(), self.misses.take())
    }

    /// Whether anything that users see has changed since the last call.
    pub fn take_changed(&self) -> bool {
        self.has_changed.take()
    }

    /// The visible type of a key.
    ///
    /// # Errors
    /// [`AccessError::NeedsExclusive`] if expired data must be purged first. Every read through a
    /// shared scope may return it.
    pub fn kind(&self, key: KeyRef<'_>) -> Result<Option<Kind>, AccessError> {
        let entry = self.entry(key)?;
        self.note_lookup(key, entry.is_some());
        Ok(entry.and_then(|entry| entry.kind(self.now_ms)))
    }

    /// Whether the key is visible.
    pub fn exists(&self, key: KeyRef<'_>) -> Result<bool, AccessError> {
        self.kind(key).map(|kind| kind.is_some())
    }

    /// The key's deadline: `None` if there is no such key, `Some(None)` if it does not expire.
    pub fn deadline(&self, key: KeyRef<'_>) -> Result<Option<Option<u64>>, AccessError> {
        let entry = self.entry(key)?;
        self.note_lookup(key, entry.is_some());
        Ok(entry.map(|entry| entry.deadline_ms(self.now_ms)))
    }

    /// Bytes of heap that the key's entry holds (MEMORY USAGE).
    pub fn memory_bytes(&self, key: KeyRef<'_>) -> Result<Option<usize>, AccessError> {
        Ok(self.entry(key)?.map(|entry| entry.heap_bytes() + size_of::<usize>()))
    }

    /// Leaves large values that this scope removes to a background thread (UNLINK, ASYNC).
    pub fn free_later(&mut self) {
        self.frees_later = true;
    }

    /// Whether the scope has removed large values, which are freed when it ends.
    pub fn has_garbage(&self) -> bool {
        !self.trash.is_empty()
    }

    /// Purges expired data of a key, so that it can be read. Opening an exclusive scope does this
    /// for its keys; a scope on the whole keyspace calls it for each key.
    pub fn purge_expired(&mut self, key: KeyRef<'_>) {
        let (keyspace, now_ms) = (self.keyspace, self.now_ms);
        keyspace.purge_expired(self.shard_mut(key), key, now_ms);
    }

    /// The entry of a visible key. Panics if the scope has not locked the key, rather than report
    /// it as missing.
    pub(crate) fn entry(&self, key: KeyRef<'_>) -> Result<Option<&Entry>, AccessError> {
        let Some(guard) = self.guard(key) else {
            assert!(self.guards.is_empty(), "a command reads a key that its row does not name");
            return Ok(None);
        };
        let Some(entry) = guard.shard().find(key.hash, key.name) else { return Ok(None) };
        if entry.first_expiry_ms() > self.now_ms {
            return Ok(self.is_seen(entry).then_some(entry));
        }
        let is_past = entry.is_past(self.now_ms);
        // Expiry has processed this entry, which is kept only as a tombstone.
        if is_past && self.keyspace.history.keeps_invisible_entries() && !entry.flags.has(VISIBLE) {
            return Ok(None);
        }
        // Expired data has to be purged before it is read, which needs exclusive access.
        match guard {
            Guard::Shared(_) => Err(AccessError::NeedsExclusive),
            Guard::Exclusive(_) => Ok((!is_past && self.is_seen(entry)).then_some(entry)),
        }
    }

    /// As [`Keys::entry`], for a read or write of the value, which counts as an access.
    pub(crate) fn entry_touched(&self, key: KeyRef<'_>) -> Result<Option<&Entry>, AccessError> {
        let entry = self.entry(key)?;
        self.note_lookup(key, entry.is_some());
        if let Some(entry) = entry
            && !self.author.no_touch
        {
            entry.usage.note(self.keyspace.access_clock.time(self.now_ms));
        }
        Ok(entry)
    }

    fn is_seen(&self, entry: &Entry) -> bool {
        // On a node without tombstones, every entry that has not expired is visible.
        !self.keyspace.history.keeps_invisible_entries() || entry.kind(self.now_ms).is_some()
    }

    fn note_lookup(&self, key: KeyRef<'_>, found: bool) {
        if !found {
            self.note_miss(key);
        }
        let counter = if found { &self.hits } else { &self.misses };
        counter.set(counter.get() + 1);
    }

    /// Whether this scope may change `key`.
    pub(crate) fn is_exclusive(&self, key: KeyRef<'_>) -> bool {
        matches!(self.guard(key), Some(Guard::Exclusive(_)))
    }

    /// Marks an entry as dirty before it is incremented with its shard locked shared.
    ///
    /// # Errors
    /// [`AccessError::NeedsExclusive`] if a backup needs a copy of the entry first.
    #[inline]
    pub(crate) fn mark_shared(&self, key: KeyRef<'_>, entry: &Entry) -> Result<(), AccessError> {
        let shard = self.guard(key).map(Guard::shard).filter(|shard| !shard.needs_copy(key));
        let shard = shard.ok_or(AccessError::NeedsExclusive)?;
        self.keyspace.mark_shared(shard, key, entry);
        Ok(())
    }

    /// Notifies watching, blocked and caching clients that a key of this scope has changed. Some
    /// writes count as changes although the value is the same.
    #[inline]
    pub fn notify_watchers(&self, key: KeyRef<'_>) {
        self.has_changed.set(true);
        if let Some(guard) = self.guard(key) {
            self.keyspace.notify_change(guard.shard(), key, self.author.client);
        }
    }

    fn guard(&self, key: KeyRef<'_>) -> Option<&Guard<'k>> {
        self.guards.get(self.keyspace.lock_of(key))
    }

    /// Loads the entries of several keys into the cache, so that their cache misses overlap.
    pub(super) fn load_entries(&self, keys: &[KeyRef<'_>]) {
        for keys in keys.chunks(AT_ONCE) {
            let held = |key: &KeyRef<'_>| Some((self.guard(*key)?.shard(), key.hash));
            load_entries(keys.iter().filter_map(held));
            if self.are_exclusive() && self.keyspace.history.tracks_changes() {
                let shards = keys.iter().filter_map(held);
                shards.for_each(|(shard, _)| shard.dirty().lock().prefetch_end());
            }
        }
    }

    /// The shard of a key that this scope holds exclusively.
    pub(crate) fn shard_mut(&mut self, key: KeyRef<'_>) -> &mut Shard {
        let lock = self.keyspace.lock_of(key);
        self.shard_by_lock(lock)
    }

    /// A shard that this scope holds exclusively. Panics if the scope does not hold it so, which
    /// means that the command's table row is wrong. Nothing has been changed by then, and the
    /// dispatcher answers the client.
    pub(crate) fn shard_by_lock(&mut self, lock: u32) -> &mut Shard {
        match self.guards.get_mut(lock) {
            Some(Guard::Exclusive(guard)) => guard,
            Some(Guard::Shared(_)) => panic!("a command changes a key that its row only reads"),
            None => panic!("a command changes a key that its row does not name"),
        }
    }

    /// Reads a shard. A scope that holds no shards locks this one for the duration. A scope that
    /// holds some must not wait for more, or two scopes could deadlock. So it sees other shards as
    /// empty, such as those of a database that was created after the scope was opened.
    pub(crate) fn with_shard<R>(&self, lock: u32, look: impl FnOnce(&Shard) -> R) -> R {
        match self.guards.get(lock) {
            Some(guard) => look(guard.shard()),
            None if self.guards.is_empty() => look(&self.keyspace.shard(lock).read()),
            None => look(&Shard::default()),
        }
    }

    /// Runs `look` without counting accesses or missing keys. OBJECT inspects a value, and must not
    /// make it look recently used.
    pub fn without_touching<R>(&mut self, look: impl FnOnce(&Keys<'_>) -> R) -> R {
        let before = std::mem::replace(&mut self.author.no_touch, true);
        let result = look(self);
        self.author.no_touch = before;
        self.missed.borrow_mut().clear();
        result
    }

    /// Runs `look` so that it also sees expired keys that are not reclaimed yet. On a node with a
    /// log or peers, expired keys stay invisible.
    pub fn before_expiry<R>(&mut self, look: impl FnOnce(&mut Keys<'_>) -> R) -> R {
        let now_ms = self.now_ms;
        if !self.keyspace.history.keeps_invisible_entries() {
            self.now_ms = 0;
        }
        let result = look(self);
        self.now_ms = now_ms;
        result
    }

    /// The clients that watch keys or wait for them.
    #[inline(always)]
    pub fn watchers(&mut self) -> ScopeWatchers<'_, 'k> {
        ScopeWatchers { keys: self }
    }
}

/// Releases the locks before freeing large values.
impl Drop for Keys<'_> {
    fn drop(&mut self) {
        if self.is_of_script() {
            self.release_script();
        }
        if self.trash.is_empty() {
            return;
        }
        self.guards.release();
        (self.multi_key, self.script_guard) = (None, None);
        if self.frees_later {
            self.keyspace.deferred_frees.take(std::mem::take(&mut self.trash));
        }
    }
}
