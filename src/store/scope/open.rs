//! Scopes: what a command locks before it runs, and how a script locks more while it runs. An open
//! scope is a [`Keys`], which holds its locks until it is dropped.

use super::guards::Guards;
use super::keys::{Keys, Mode};
use crate::key::KeyRef;
use crate::locks::{ScriptLockGuard, ScriptsBlocked, WaitPolicy};
use crate::table::{Keyspace, Shard};
use smallvec::SmallVec;

/// Number of a command's keys that the pipeline has already prefetched.
const PREFETCHED_BY_PIPELINE: usize = 2;

/// What a scope locks.
#[derive(Clone, Copy, Debug)]
pub enum Scope<'a> {
    /// One key.
    Key(KeyRef<'a>),
    /// Several keys.
    Keys(&'a [KeyRef<'a>]),
    /// All keys of one database.
    Database(u16),
    /// All keys of the databases in use, and of the listed ones, which are created if necessary
    /// (SWAPDB).
    All(&'a [u16]),
    /// No key: each shard is locked only while it is read (SCAN, DBSIZE).
    Scan,
    /// No key yet: a script locks its keys as it touches them, by [`Keys::lock`].
    Script,
}

impl<'a> From<KeyRef<'a>> for Scope<'a> {
    #[inline]
    fn from(key: KeyRef<'a>) -> Scope<'a> {
        Scope::Key(key)
    }
}

impl<'a> From<&'a [KeyRef<'a>]> for Scope<'a> {
    fn from(keys: &'a [KeyRef<'a>]) -> Scope<'a> {
        Scope::Keys(keys)
    }
}

impl<'a, const N: usize> From<&'a [KeyRef<'a>; N]> for Scope<'a> {
    fn from(keys: &'a [KeyRef<'a>; N]) -> Scope<'a> {
        Scope::Keys(keys)
    }
}

impl Keyspace {
    /// Locks a scope, waiting for other commands and for scripts. `mode` has no effect on
    /// [`Scope::Scan`], which only reads, and on [`Scope::Script`], which always locks exclusively.
    pub fn open<'n>(&self, scope: impl Into<Scope<'n>>, mode: Mode, now_ms: u64) -> Keys<'_> {
        let scope = scope.into();
        loop {
            let keys = self.open_within(scope, mode, WaitPolicy::Endless, now_ms);
            if let Some(keys) = keys.filter(|keys| !keys.needs_purge) {
                return keys;
            }
        }
    }

    /// As [`Keyspace::open`], but returns `None` if a running script exceeded
    /// `busy-reply-threshold`.
    pub fn try_open<'n>(
        &self,
        scope: impl Into<Scope<'n>>,
        mode: Mode,
        now_ms: u64,
    ) -> Option<Keys<'_>> {
        let scope = scope.into();
        loop {
            let keys = self.open_within(scope, mode, WaitPolicy::UntilBusy, now_ms)?;
            if !keys.needs_purge {
                return Some(keys);
            }
        }
    }

    /// As [`Keyspace::try_open`], for a thread that serves other clients too, and so must not wait
    /// long for a shard or for thousands of expired members to be purged. If the result is `None`,
    /// or a scope that [`Keys::needs_purge`], the caller drops it and retries after the other
    /// clients' turn.
    #[inline]
    pub fn try_open_once<'n>(
        &self,
        scope: impl Into<Scope<'n>>,
        mode: Mode,
        now_ms: u64,
    ) -> Option<Keys<'_>> {
        self.open_within(scope.into(), mode, WaitPolicy::Briefly, now_ms)
    }

    /// As [`Keyspace::open`], but returns `None` instead of waiting for a script or a key.
    pub fn open_nowait<'n>(
        &self,
        scope: impl Into<Scope<'n>>,
        mode: Mode,
        now_ms: u64,
    ) -> Option<Keys<'_>> {
        let keys = self.open_within(scope.into(), mode, WaitPolicy::Never, now_ms);
        keys.filter(|keys| !keys.needs_purge)
    }

    /// Locks keys for a caller that blocks scripts already.
    pub fn open_beside(
        &self,
        _beside: &ScriptsBlocked<'_>,
        keys: &[KeyRef<'_>],
        mode: Mode,
        now_ms: u64,
    ) -> Keys<'_> {
        self.open_while_blocked(keys, mode, now_ms)
    }

    /// As [`Keyspace::open_beside`], for replication, whose caller holds the guard.
    pub(crate) fn open_while_blocked(
        &self,
        keys: &[KeyRef<'_>],
        mode: Mode,
        now_ms: u64,
    ) -> Keys<'_> {
        loop {
            let scope = self.open_keys(keys, mode, WaitPolicy::Beside, now_ms);
            if let Some(scope) = scope.filter(|scope| !scope.needs_purge) {
                return scope;
            }
        }
    }

    /// Always inlined, so that nothing is left of the `match` in callers that pass one key.
    #[inline(always)]
    fn open_within(
        &self,
        scope: Scope<'_>,
        mode: Mode,
        wait: WaitPolicy,
        now_ms: u64,
    ) -> Option<Keys<'_>> {
        match scope {
            Scope::Key(key) => self.open_key(key, mode, wait, now_ms),
            Scope::Keys(keys) => self.open_keys(keys, mode, wait, now_ms),
            Scope::Database(db) => {
                self.create_databases(&[db]);
                self.open_shards(self.locks_of(db), mode, wait, now_ms)
            }
            Scope::All(named) => {
                self.create_databases(named);
                let mode = self.mode_for(mode);
                let mut scope = self.open_shards(self.locks_in_use(), mode, wait, now_ms)?;
                scope.needs_purge = mode == Mode::Shared && self.is_flushing();
                Some(scope)
            }
            Scope::Scan => {
                let _held = self.locks.block_scripts_within(wait)?;
                let guard = ScriptLockGuard::Shared { _held };
                Some(Keys::new(self, Guards::none(), Some(guard), now_ms))
            }
            Scope::Script => {
                let guard = self.locks.begin_script(wait)?;
                Some(Keys::new(self, Guards::none(), Some(guard), now_ms))
            }
        }
    }

    fn open_key(
        &self,
        key: KeyRef<'_>,
        mode: Mode,
        wait: WaitPolicy,
        now_ms: u64,
    ) -> Option<Keys<'_>> {
        let (lock, mode) = (self.lock_of(key), self.mode_for(mode));
        let guards = Guards::one(self, lock, mode, wait)?;
        let has_expired = || {
            let entry = guards.get(lock).and_then(|guard| guard.shard().find(key.hash, key.name));
            entry.is_some_and(|entry| entry.first_expiry_ms() <= now_ms)
        };
        if self.is_flushing() || mode == Mode::Exclusive && has_expired() {
            return self.open_to_purge(guards, key, now_ms);
        }
        // A scope is large. One that is returned untouched is built in the caller's place.
        Some(Keys::new(self, guards, None, now_ms))
    }

    #[inline(never)]
    fn open_to_purge<'k>(
        &'k self,
        guards: Guards<'k>,
        key: KeyRef<'_>,
        now_ms: u64,
    ) -> Option<Keys<'k>> {
        let mut scope = Keys::new(self, guards, None, now_ms);
        scope.needs_purge = !scope.are_exclusive() || scope.purge_opened_step(key);
        Some(scope)
    }

    pub(crate) fn open_keys(
        &self,
        keys: &[KeyRef<'_>],
        mode: Mode,
        wait: WaitPolicy,
        now_ms: u64,
    ) -> Option<Keys<'_>> {
        if keys.is_empty() {
            return Some(Keys::new(self, Guards::none(), None, now_ms));
        }
        let (mode, mut locks) = (self.mode_for(mode), SmallVec::<u32, 16>::new());
        if keys.len() > PREFETCHED_BY_PIPELINE {
            self.load_shards(keys, mode == Mode::Exclusive);
        }
        locks.extend(keys.iter().map(|key| self.lock_of(*key)));
        locks.sort_unstable();
        locks.dedup();
        let mut scope = match locks[..] {
            [only] if !self.has_peers() || is_one_key(keys) => {
                self.open_shard(only, mode, wait, now_ms)?
            }
            _ => self.open_shards(locks.into_iter(), mode, wait, now_ms)?,
        };
        if keys.len() > PREFETCHED_BY_PIPELINE {
            scope.load_entries(keys);
        }
        scope.needs_purge = match mode {
            Mode::Exclusive => keys.iter().any(|key| scope.purge_opened_step(*key)),
            Mode::Shared => self.is_flushing(),
        };
        Some(scope)
    }

    /// During a flush even a read may have to delete its key. A scope that has been locked shared
    /// just before one began is opened again.
    #[inline(always)]
    fn mode_for(&self, mode: Mode) -> Mode {
        if self.is_flushing() { Mode::Exclusive } else { mode }
    }

    #[inline(always)]
    pub(crate) fn open_shard(
        &self,
        lock: u32,
        mode: Mode,
        wait: WaitPolicy,
        now_ms: u64,
    ) -> Option<Keys<'_>> {
        Some(Keys::new(self, Guards::one(self, lock, mode, wait)?, None, now_ms))
    }

    /// Locks shards in the given order, which must be ascending.
    fn open_shards(
        &self,
        locks: impl Iterator<Item = u32>,
        mode: Mode,
        wait: WaitPolicy,
        now_ms: u64,
    ) -> Option<Keys<'_>> {
        let script_guard = match wait {
            // The caller holds the script lock already.
            WaitPolicy::Beside => None,
            _ => {
                let _held = self.locks.block_scripts_within(wait)?;
                Some(ScriptLockGuard::Shared { _held })
            }
        };
        let multi_key = match self.history.takes_multi_key_lock(mode == Mode::Exclusive) {
            true => Some(self.locks.enter_multi_key(wait)?),
            false => None,
        };
        let guards = Guards::many(self, locks, mode, wait)?;
        let mut scope = Keys::new(self, guards, script_guard, now_ms);
        scope.multi_key = multi_key;
        Some(scope)
    }
}

/// Whether all keys are the same. (Two different keys need the multi-key lock even in one shard: a
/// merge of a peer's batch releases the shard between two keys, so a command could see half of the
/// batch.)
fn is_one_key(keys: &[KeyRef<'_>]) -> bool {
    keys.windows(2).all(|two| two[0] == two[1])
}

impl Keys<'_> {
    /// Whether this is the scope of a script, which may lock keys as it touches them.
    pub fn is_of_script(&self) -> bool {
        matches!(self.script_guard, Some(ScriptLockGuard::Exclusive { .. }))
    }

    /// Whether a write to the key with this lock number and hash has to be drained together with
    /// others. The hash is 0 for a removal.
    #[inline]
    pub(crate) fn groups_write(&mut self, lock: u32, hash: u64) -> bool {
        self.multi_key.is_some() || self.is_of_script() && self.groups_script_write(lock, hash)
    }

    /// Most scripts write one key, which peers need not forward with others. So the first key is
    /// grouped only when a second one is written. No drain can take it before.
    fn groups_script_write(&mut self, lock: u32, hash: u64) -> bool {
        let keyspace = self.keyspace;
        let (first_lock, first) = *self.first_written.get_or_insert((lock, hash));
        if !keyspace.history.tracks_changes() || hash != 0 && (first_lock, first) == (lock, hash) {
            return false;
        }
        let shard = self.shard_by_lock(first_lock);
        if let Some(entry) = shard.dirty_position(first).and_then(|position| shard.at(position)) {
            keyspace.group(first_lock, first, entry);
        }
        // The first key may get its entry only later, so all further writes are grouped.
        self.first_written = Some((lock, 0));
        true
    }

    /// Adds keys to the scope of a script. They stay locked until the script ends.
    pub fn lock<'n>(&mut self, scope: impl Into<Scope<'n>>) {
        debug_assert!(self.is_of_script(), "others name their keys when they begin");
        let keyspace = self.keyspace;
        match scope.into() {
            Scope::Key(key) => self.lock_key(key),
            Scope::Keys(keys) => keys.iter().for_each(|key| self.lock_key(*key)),
            Scope::Database(db) => {
                keyspace.create_databases(&[db]);
                self.lock_shards(keyspace.locks_of(db));
            }
            Scope::All(named) => {
                keyspace.create_databases(named);
                self.lock_shards(keyspace.locks_in_use());
            }
            Scope::Scan => self.lock_shards(keyspace.locks_in_use()),
            Scope::Script => {}
        }
    }

    fn lock_key(&mut self, key: KeyRef<'_>) {
        self.lock_shard(self.keyspace.lock_of(key));
        self.purge_opened(key);
    }

    /// Locks more shards exclusively, in any order. The caller makes sure that no other thread
    /// waits for a second shard meanwhile.
    pub(crate) fn lock_shards(&mut self, locks: impl Iterator<Item = u32>) {
        locks.for_each(|lock| self.lock_shard(lock));
    }

    fn lock_shard(&mut self, lock: u32) {
        let keyspace = self.keyspace;
        if self.guards.add(keyspace, lock)
            && self.is_of_script()
            && keyspace.history.tracks_changes()
            && !keyspace.is_dirty(lock)
        {
            keyspace.locks.found_clean.lock().push(lock);
        }
    }

    /// Releases the keys of a script that has ended.
    pub(crate) fn release_script(&mut self) {
        let keyspace = self.keyspace;
        let _no_drain = keyspace.history.tracks_changes().then(|| keyspace.locks.lock_release());
        keyspace.locks.found_clean.lock().clear();
        self.guards.release();
        keyspace.locks.end_script();
    }

    /// As [`Keys::purge_expired`], but while expiry is paused an expired key stays in the table,
    /// invisible, until a command changes it.
    pub fn purge_opened(&mut self, key: KeyRef<'_>) {
        while self.purge_opened_step(key) {}
    }

    /// As [`Keys::purge_opened`], but purges at most `PURGE_STEP` members. Returns whether more
    /// have expired.
    pub(crate) fn purge_opened_step(&mut self, key: KeyRef<'_>) -> bool {
        let (keyspace, now_ms) = (self.keyspace, self.now_ms);
        if keyspace.is_flushing() {
            self.databases().flush_early(key);
        }
        let shard = self.shard_mut(key);
        let is_past =
            |shard: &Shard| shard.find(key.hash, key.name).is_some_and(|e| e.is_past(now_ms));
        (!keyspace.sweep.is_paused(now_ms) || !is_past(shard))
            && keyspace.purge_step(shard, key, now_ms)
    }
}
