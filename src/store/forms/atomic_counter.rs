//! Counters that are incremented atomically under a shared lock.

use super::access_error::AccessError;
use super::rising_counter::RisingCounter;
use super::small_count::SmallCounter;
use crate::locks::sync::{AtomicI64, AtomicU64, Ordering};
use headcount_base::Stamp;
use headcount_crdt::CounterCell;

/// Above this sum, increments are refused under a shared lock, and take the exclusive path with its
/// 128-bit sums. The limit is so far below 2⁶⁴ that concurrent increments cannot wrap around.
pub(crate) const SHARED_SUM_MAX: u64 = 1 << 62;
/// The largest increment that can be applied under a shared lock.
pub(crate) const SHARED_STEP_MAX: u64 = 1 << 48;

/// A counter that only this replica changes: its visible value, and the sum of its decrements.
///
/// To be linearizable, INCR and DECR must both get their replies from one word. `value` is that
/// word, and `subtracted` (N of the PN-Counter) is updated after it. The sum of increments (P) is
/// derived from both. So INCR costs one atomic operation and DECR two.
///
/// Both sums are exact only under an exclusive lock. Under a shared one they may be too low, which
/// the next merge corrects. They must never be too high, because merges keep the highest sums. So
/// `subtracted` is read first: every decrement that it includes is in `value` too.
#[derive(Debug)]
pub struct AtomicCounter {
    value: AtomicI64,
    subtracted: AtomicU64,
}

impl AtomicCounter {
    pub fn new(value: i64, subtracted: u64) -> AtomicCounter {
        AtomicCounter { value: AtomicI64::new(value), subtracted: AtomicU64::new(subtracted) }
    }

    /// The visible value.
    pub fn value(&self) -> i64 {
        self.value.load(Ordering::Relaxed)
    }

    /// The sum of all decrements.
    pub fn subtracted(&self) -> u64 {
        self.subtracted.load(Ordering::Acquire)
    }

    /// The sum of all increments since the value was `start`.
    pub fn added(&self, start: i64) -> u128 {
        let subtracted = i128::from(self.subtracted());
        u128::try_from(i128::from(self.value()) - i128::from(start) + subtracted).unwrap_or(0)
    }

    /// Adds `by` and returns the new value.
    ///
    /// # Errors
    /// [`AccessError::Overflow`] if the value would leave the 64-bit range, and
    /// [`AccessError::NeedsExclusive`] if the step or the sums come near their limits. The counter
    /// is unchanged in both cases.
    pub fn add(&self, by: i64) -> Result<i64, AccessError> {
        let step = by.unsigned_abs();
        if step > SHARED_STEP_MAX || self.subtracted() > SHARED_SUM_MAX {
            return Err(AccessError::NeedsExclusive);
        }
        let sum = |value: i64| value.checked_add(by);
        let before = self.value.try_update(Ordering::Relaxed, Ordering::Relaxed, sum);
        let after = before.map_err(|_| AccessError::Overflow)? + by;
        if by < 0 {
            self.subtracted.fetch_add(step, Ordering::Release);
        }
        Ok(after)
    }

    /// The counter cell with all increments and decrements since the value was `start`.
    pub fn to_cell(&self, created: Stamp, start: i64) -> CounterCell {
        let mut cell = CounterCell::new(created);
        cell.add(self.added(start) as i128);
        cell.add(-i128::from(self.subtracted()));
        cell
    }
}

/// A counter that can be incremented under a shared lock.
pub(crate) enum SharedCounter<'a> {
    Rising(&'a RisingCounter),
    Small(&'a SmallCounter),
    Any(&'a AtomicCounter),
}

impl SharedCounter<'_> {
    /// As [`AtomicCounter::value`].
    pub(crate) fn value(&self) -> i64 {
        match self {
            SharedCounter::Rising(counter) => counter.value(),
            SharedCounter::Small(counter) => counter.value().into(),
            SharedCounter::Any(counter) => counter.value(),
        }
    }

    /// As [`AtomicCounter::subtracted`].
    pub(crate) fn subtracted(&self) -> u64 {
        match self {
            SharedCounter::Rising(_) | SharedCounter::Small(_) => 0,
            SharedCounter::Any(counter) => counter.subtracted(),
        }
    }

    /// As [`AtomicCounter::add`].
    #[inline]
    pub(crate) fn add(&self, by: i64) -> Result<i64, AccessError> {
        match self {
            SharedCounter::Rising(counter) => counter.add(by),
            SharedCounter::Small(counter) => counter.add(by),
            SharedCounter::Any(counter) => counter.add(by),
        }
    }
}
