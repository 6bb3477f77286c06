//! Locks and atomics of the store's shared data. With the feature `model` they are replaced by
//! versions whose interleavings `tests/model` chooses, and which work only under its
//! scheduler.

#[cfg(not(feature = "model"))]
pub(crate) use parking_lot::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};
#[cfg(not(feature = "model"))]
pub(crate) use std::sync::atomic::{AtomicI64, AtomicU8, AtomicU16, AtomicU64, Ordering};
#[cfg(not(feature = "model"))]
pub(crate) use timed::{leave_to_others, read_for, write_for};

#[cfg(feature = "model")]
pub(crate) use model::{Mutex, RwLock, leave_to_others, read_for, write_for};
#[cfg(feature = "model")]
pub(crate) use shuttle::sync::atomic::{AtomicI64, AtomicU8, AtomicU16, AtomicU64, Ordering};
#[cfg(feature = "model")]
pub(crate) use shuttle::sync::{RwLockReadGuard, RwLockWriteGuard};

#[cfg(not(feature = "model"))]
mod timed {
    use super::{RwLock, RwLockReadGuard, RwLockWriteGuard};
    use std::time::Duration;

    /// Locks shared, waiting for at most `wait`.
    pub(crate) fn read_for<T>(lock: &RwLock<T>, wait: Duration) -> Option<RwLockReadGuard<'_, T>> {
        lock.try_read_for(wait)
    }

    /// Locks exclusively, waiting for at most `wait`.
    pub(crate) fn write_for<T>(
        lock: &RwLock<T>,
        wait: Duration,
    ) -> Option<RwLockWriteGuard<'_, T>> {
        lock.try_write_for(wait)
    }

    /// Unlocks fairly, so that waiting threads get the lock before this thread can take it again.
    /// The thread keeps its core: on a busy machine, each yield would take milliseconds.
    pub(crate) fn leave_to_others<T>(held: RwLockWriteGuard<'_, T>) {
        RwLockWriteGuard::unlock_fair(held);
    }
}

#[cfg(feature = "model")]
mod model {
    use super::{RwLockReadGuard, RwLockWriteGuard};
    use shuttle::sync::MutexGuard;
    use std::sync::PoisonError;
    use std::time::Duration;

    /// Locks shared. The model checker has no clock, so this waits without limit.
    pub(crate) fn read_for<T>(lock: &RwLock<T>, _wait: Duration) -> Option<RwLockReadGuard<'_, T>> {
        Some(lock.read())
    }

    /// Locks exclusively. The model checker has no clock, so this waits without limit.
    pub(crate) fn write_for<T>(
        lock: &RwLock<T>,
        _wait: Duration,
    ) -> Option<RwLockWriteGuard<'_, T>> {
        Some(lock.write())
    }

    /// Unlocks. The model checker's scheduler decides which thread runs next.
    pub(crate) fn leave_to_others<T>(held: RwLockWriteGuard<'_, T>) {
        drop(held);
    }

    /// The model checker's lock, with the interface of `parking_lot`, which has no poisoning.
    #[derive(Debug, Default)]
    pub(crate) struct RwLock<T>(shuttle::sync::RwLock<T>);

    impl<T> RwLock<T> {
        pub(crate) fn new(value: T) -> RwLock<T> {
            RwLock(shuttle::sync::RwLock::new(value))
        }

        pub(crate) fn read(&self) -> RwLockReadGuard<'_, T> {
            self.0.read().unwrap_or_else(PoisonError::into_inner)
        }

        pub(crate) fn write(&self) -> RwLockWriteGuard<'_, T> {
            self.0.write().unwrap_or_else(PoisonError::into_inner)
        }

        pub(crate) fn try_read(&self) -> Option<RwLockReadGuard<'_, T>> {
            self.0.try_read().ok()
        }

        pub(crate) fn try_write(&self) -> Option<RwLockWriteGuard<'_, T>> {
            self.0.try_write().ok()
        }
    }

    /// The model checker's mutex, with the interface of `parking_lot`.
    #[derive(Debug, Default)]
    pub(crate) struct Mutex<T>(shuttle::sync::Mutex<T>);

    impl<T> Mutex<T> {
        pub(crate) fn new(value: T) -> Mutex<T> {
            Mutex(shuttle::sync::Mutex::new(value))
        }

        pub(crate) fn lock(&self) -> MutexGuard<'_, T> {
            self.0.lock().unwrap_or_else(PoisonError::into_inner)
        }

        pub(crate) fn get_mut(&mut self) -> &mut T {
            self.0.get_mut().unwrap_or_else(PoisonError::into_inner)
        }
    }
}
