//! The locks that come before those of the shards, and how long a thread waits for any of them.
//!
//! Locks are taken in this order: the script lock, the replication engine's lock (not held here),
//! the multi-key lock, shards by ascending number, a stripe of a lent set or a shard's list of
//! dirty entries, the lock on new databases, and the lists of the keyspace, which are locked one at
//! a time. A thread that merges states from a peer holds the script lock shared, the engine, the
//! multi-key lock exclusively, and one shard at a time.
//!
//! The script lock keeps scripts apart from operations on several shards. A script may touch any
//! key, and does not declare which. So it cannot lock its shards in ascending order, as commands on
//! several keys do. Instead there is one lock before all others. An operation holds it *shared* if
//! it locks more than one shard (even one after the other, unless it can be postponed), or the
//! engine and then a shard. A script holds it *exclusively*, locks shards in any order as it
//! touches them, and keeps them until it ends.
//!
//! This cannot deadlock. While a script runs, any other holder of a shard is a command on that one
//! key or a background step on that one shard. These wait only for the last locks of the order,
//! which are released at once. So a script waits only for operations that make progress, and
//! operations that wait for a script hold neither a shard nor the engine. For the same reason a
//! script may lock the engine while it holds shards, and so may a transaction that has taken the
//! script lock.
//!
//! Scripts are atomic: commands on several keys, drains and merges do not run beside a script, and
//! a command on one key either touches no shard of the script or waits for its end.
//!
//! No thread may take the script lock twice. A thread that holds it shared and requests it again
//! could wait for a script that waits for that thread. Opening a scope takes the lock; code inside
//! a scope, or under the engine's lock, does not.

use super::overrun::Overrun;
use super::sync::{RwLock, RwLockReadGuard, RwLockWriteGuard, read_for, write_for};
use parking_lot::{Mutex, MutexGuard};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Poll interval while waiting for a script to release its locks.
const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long [`WaitPolicy::Briefly`] waits.
const BRIEF: Duration = Duration::from_millis(1);

/// The locks of a keyspace that come before those of its shards.
#[derive(Debug, Default)]
pub struct LockManager {
    /// The script lock.
    scripts: RwLock<()>,
    overrun: Arc<Overrun>,
    /// Whether a script holds the script lock.
    runs_script: AtomicBool,
    /// Held by a drain that runs while a script does, and by a script while it releases its keys.
    releasing: Mutex<()>,
    /// The lock numbers of the shards that the running script holds, and found without dirty keys.
    pub(crate) found_clean: Mutex<Vec<u32>>,
    /// The multi-key lock: held shared by commands on several keys; exclusively while their writes
    /// are drained together, and while states that arrived together from a peer are merged.
    multi_key: RwLock<()>,
    /// Held while a database is created, and by operations that lock the whole store.
    new_databases: Mutex<()>,
}

/// Keeps scripts from running until it is dropped.
pub struct ScriptsBlocked<'k> {
    _shared: RwLockReadGuard<'k, ()>,
}

/// A scope's guard of the script lock.
pub(crate) enum ScriptLockGuard<'k> {
    Shared { _held: ScriptsBlocked<'k> },
    Exclusive { _held: RwLockWriteGuard<'k, ()> },
}

/// How long a thread waits for a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WaitPolicy {
    Endless,
    UntilBusy,
    /// The thread serves other clients too, so it gives up after [`BRIEF`] and retries after their
    /// turn.
    Briefly,
    /// The thread does not wait at all.
    Never,
    /// The caller already blocks scripts, so the thread can wait without limit.
    Beside,
}

impl LockManager {
    /// Waits until no script runs, and blocks further ones. Callers that lock the engine and then
    /// read keys call this first, as the order of locks requires.
    pub fn block_scripts(&self) -> ScriptsBlocked<'_> {
        ScriptsBlocked { _shared: self.scripts.read() }
    }

    /// As [`LockManager::block_scripts`], but returns `None` if a script runs or waits to run.
    pub fn block_scripts_now(&self) -> Option<ScriptsBlocked<'_>> {
        self.block_scripts_within(WaitPolicy::Never)
    }

    /// As [`LockManager::block_scripts`], for a caller that can postpone its work. Returns `None`
    /// if a script was running for all of `wait`.
    pub fn block_scripts_for(&self, wait: Duration) -> Option<ScriptsBlocked<'_>> {
        let held = self.scripts.try_read().or_else(|| read_for(&self.scripts, wait));
        held.map(|_shared| ScriptsBlocked { _shared })
    }

    pub(crate) fn block_scripts_within(&self, wait: WaitPolicy) -> Option<ScriptsBlocked<'_>> {
        self.read(&self.scripts, wait).map(|_shared| ScriptsBlocked { _shared })
    }

    /// Whether a script has exceeded `busy-reply-threshold`, so that clients get an error instead
    /// of waiting.
    #[inline]
    pub fn is_held_up(&self) -> bool {
        self.overrun.is_raised()
    }

    /// Identifies the script that has exceeded `busy-reply-threshold`; `None` if there is none.
    #[inline]
    pub fn held_up_by(&self) -> Option<u64> {
        self.overrun.raised_by()
    }

    /// The timer of running scripts, which the thread that runs them starts and stops.
    pub fn overrun(&self) -> Arc<Overrun> {
        self.overrun.clone()
    }

    /// Takes the script lock exclusively, for a script.
    pub(crate) fn begin_script(&self, wait: WaitPolicy) -> Option<ScriptLockGuard<'_>> {
        let _held = self.write(&self.scripts, wait)?;
        self.runs_script.store(true, Ordering::Release);
        Some(ScriptLockGuard::Exclusive { _held })
    }

    /// Records that a script has released its keys for good. The caller has called
    /// [`LockManager::lock_release`] and releases the script lock afterwards.
    pub(crate) fn end_script(&self) {
        self.runs_script.store(false, Ordering::Release);
    }

    /// Whether a script or a transaction holds the script lock exclusively.
    pub fn runs_script(&self) -> bool {
        self.runs_script.load(Ordering::Acquire)
    }

    /// Takes the lock that keeps a script from releasing its keys in the middle of a drain.
    pub(crate) fn lock_release(&self) -> MutexGuard<'_, ()> {
        self.releasing.lock()
    }

    /// Takes the multi-key lock shared, for a command on several keys. Returns `None` if `wait`
    /// gives up first.
    pub(crate) fn enter_multi_key(&self, wait: WaitPolicy) -> Option<RwLockReadGuard<'_, ()>> {
        self.read(&self.multi_key, wait)
    }

    /// Waits for commands on several keys to end, and blocks further ones until the result is
    /// dropped.
    pub(crate) fn block_multi_key(&self) -> RwLockWriteGuard<'_, ()> {
        self.multi_key.write()
    }

    /// Keeps other threads from creating databases until the result is dropped.
    pub(crate) fn block_new_databases(&self) -> MutexGuard<'_, ()> {
        self.new_databases.lock()
    }

    /// Takes a lock shared. Returns `None` if `wait` gives up first.
    #[inline]
    pub(crate) fn read<'k, T>(
        &self,
        lock: &'k RwLock<T>,
        wait: WaitPolicy,
    ) -> Option<RwLockReadGuard<'k, T>> {
        lock.try_read().or_else(|| self.wait(wait, |time| read_for(lock, time)))
    }

    /// Takes a lock exclusively. Returns `None` if `wait` gives up first.
    #[inline]
    pub(crate) fn write<'k, T>(
        &self,
        lock: &'k RwLock<T>,
        wait: WaitPolicy,
    ) -> Option<RwLockWriteGuard<'k, T>> {
        lock.try_write().or_else(|| self.wait(wait, |time| write_for(lock, time)))
    }

    /// Repeats an `attempt` to take a lock within some time, until `wait` gives up.
    #[cold]
    pub(crate) fn wait<G>(
        &self,
        wait: WaitPolicy,
        attempt: impl Fn(Duration) -> Option<G>,
    ) -> Option<G> {
        if wait == WaitPolicy::Never {
            return None;
        }
        if wait == WaitPolicy::Briefly {
            let held = attempt(BRIEF);
            if held.is_none() {
                // Threads that wait for a script have to check whether it takes too long.
                let _is_busy = self.overrun.look();
            }
            return held;
        }
        loop {
            if let Some(held) = attempt(POLL_INTERVAL) {
                return Some(held);
            }
            if wait == WaitPolicy::UntilBusy && self.overrun.look() {
                return None;
            }
        }
    }
}
