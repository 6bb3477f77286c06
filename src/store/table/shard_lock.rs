//! The lock of a shard. Taking it ends a [loan](super::loan), so that its holder finds every entry
//! whole. Only [`ShardLock::lock_to_renew`] leaves the loan as it is.

use super::keyspace::Keyspace;
use super::shard::Shard;
use crate::key::KeyRef;
use crate::locks::sync::{RwLock, RwLockReadGuard, RwLockWriteGuard, read_for, write_for};
use crate::locks::{LockManager, WaitPolicy};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32};
use std::time::Duration;

type Shared<'k> = RwLockReadGuard<'k, Shard>;
type Exclusive<'k> = RwLockWriteGuard<'k, Shard>;

/// A shard and its lock. The atomics change only while the shard is held exclusively, so they are
/// exact for its holders, and hints for others.
#[derive(Debug)]
#[repr(C)]
pub(crate) struct ShardLock {
    is_lent: AtomicBool,
    /// Whether the holder of the shard is in a direct write.
    is_written: AtomicBool,
    /// The number of occasions for a loan that are passed over, because the last one has not paid.
    pause: AtomicU32,
    shard: RwLock<Shard>,
}

/// The shard as a direct write gets it.
pub(crate) enum RenewalGuard<'k> {
    /// A set is lent, and nothing can be done but renew its members.
    Lent(Shared<'k>),
    Exclusive(Exclusive<'k>),
}

impl ShardLock {
    /// The number of bytes before the shard.
    pub(super) const HEAD_BYTES: usize = 2 * size_of::<u64>();

    pub(super) fn new(shard: Shard) -> ShardLock {
        let (is_lent, is_written, pause) = Default::default();
        ShardLock { is_lent, is_written, pause, shard: RwLock::new(shard) }
    }

    #[inline]
    pub(crate) fn read(&self) -> Shared<'_> {
        loop {
            if let Some(shard) = self.unless_lent(self.shard.read()) {
                return shard;
            }
            drop(self.write());
        }
    }

    #[inline]
    pub(crate) fn write(&self) -> Exclusive<'_> {
        self.ending_loan(self.shard.write())
    }

    #[inline]
    pub(crate) fn try_read(&self) -> Option<Shared<'_>> {
        self.unless_lent(self.shard.try_read()?).or_else(|| {
            drop(self.try_write()?);
            self.peek()
        })
    }

    #[inline]
    pub(crate) fn try_write(&self) -> Option<Exclusive<'_>> {
        self.shard.try_write().map(|shard| self.ending_loan(shard))
    }

    /// Locks the shard shared if it is free and has no loan, for a prefetch.
    #[inline]
    pub(crate) fn peek(&self) -> Option<Shared<'_>> {
        self.unless_lent(self.shard.try_read()?)
    }

    /// Locks the shard shared. Returns `None` if `wait` gives up first.
    #[inline]
    pub(crate) fn read_within(&self, locks: &LockManager, wait: WaitPolicy) -> Option<Shared<'_>> {
        self.try_read().or_else(|| locks.wait(wait, |time| self.read_for(time)))
    }

    /// Locks the shard exclusively. Returns `None` if `wait` gives up first.
    #[inline]
    pub(crate) fn write_within(
        &self,
        locks: &LockManager,
        wait: WaitPolicy,
    ) -> Option<Exclusive<'_>> {
        locks.write(&self.shard, wait).map(|shard| self.ending_loan(shard))
    }

    /// Locks the shard for a direct write. Returns `None` unless that takes only a moment.
    #[inline]
    pub(crate) fn lock_to_renew(&self, locks: &LockManager) -> Option<RenewalGuard<'_>> {
        if !self.is_lent() {
            let shard = locks.write(&self.shard, WaitPolicy::Briefly)?;
            // The thread for which this one has waited may have lent its set.
            if !self.is_lent() {
                return Some(RenewalGuard::Exclusive(shard));
            }
        }
        match locks.read(&self.shard, WaitPolicy::Briefly).filter(|_| self.is_lent()) {
            Some(shard) => Some(RenewalGuard::Lent(shard)),
            None => self.write_within(locks, WaitPolicy::Briefly).map(RenewalGuard::Exclusive),
        }
    }

    /// Whether another thread is in a direct write, so that a loan would have spared a wait.
    #[inline]
    pub(crate) fn is_written(&self) -> bool {
        self.is_written.load(Relaxed)
    }

    /// Tells other threads whether the holder of the shard is in a direct write.
    #[inline]
    pub(crate) fn set_written(&self, is_written: bool) {
        self.is_written.store(is_written, Relaxed);
    }

    /// Unlocks the shard, and lends the members of a key if it is a large set.
    #[cold]
    pub(crate) fn lend(&self, mut shard: Exclusive<'_>, keyspace: &Keyspace, key: KeyRef<'_>) {
        match self.pause.load(Relaxed) {
            0 => self.is_lent.store(shard.lend(keyspace, key).is_some(), Relaxed),
            pause => self.pause.store(pause - 1, Relaxed),
        }
    }

    #[inline]
    pub(crate) fn is_lent(&self) -> bool {
        self.is_lent.load(Relaxed)
    }

    #[inline]
    fn unless_lent<'k>(&self, shard: Shared<'k>) -> Option<Shared<'k>> {
        (!self.is_lent()).then_some(shard)
    }

    #[inline]
    fn ending_loan<'k>(&self, mut shard: Exclusive<'k>) -> Exclusive<'k> {
        if self.is_lent() {
            self.pause.store(shard.end_loan().try_into().unwrap_or(u32::MAX), Relaxed);
            self.is_lent.store(false, Relaxed);
        }
        shard
    }

    fn read_for(&self, time: Duration) -> Option<Shared<'_>> {
        self.unless_lent(read_for(&self.shard, time)?).or_else(|| {
            drop(self.ending_loan(write_for(&self.shard, time)?));
            self.unless_lent(read_for(&self.shard, time)?)
        })
    }
}
