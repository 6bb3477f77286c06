//! A counter that one replica has only incremented, which is the commonest form.

use super::access_error::AccessError;
use super::atomic_counter::{SHARED_STEP_MAX, SHARED_SUM_MAX, SharedCounter};
use super::form::{Form, FormContext, plain};
use crate::locks::sync::{AtomicI64, Ordering};
use headcount_base::Stamp;
use headcount_crdt::{CounterCell, LocalContribution, Plain, PlainCell};

/// A counter that only this replica has changed, and only by increments, so that its value is their
/// sum.
#[derive(Debug)]
pub(crate) struct RisingCounter(AtomicI64);

impl RisingCounter {
    pub(crate) fn new(value: i64) -> RisingCounter {
        RisingCounter(AtomicI64::new(value))
    }

    pub(crate) fn value(&self) -> i64 {
        self.0.load(Ordering::Relaxed)
    }

    /// As `AtomicCounter::add`. A decrement needs an exclusive lock, which turns this counter
    /// into an `AtomicCounter`.
    pub(crate) fn add(&self, by: i64) -> Result<i64, AccessError> {
        let is_shared = (0..=SHARED_STEP_MAX as i64).contains(&by);
        if !is_shared || self.value().unsigned_abs() > SHARED_SUM_MAX {
            return Err(AccessError::NeedsExclusive);
        }
        Ok(self.0.fetch_add(by, Ordering::Relaxed) + by)
    }

    /// The counter cell with all increments.
    fn to_cell(&self, created: Stamp) -> CounterCell {
        let mut cell = CounterCell::new(created);
        cell.add(self.value().into());
        cell
    }
}

impl Form for RisingCounter {
    fn atomic_counter(&self) -> Option<SharedCounter<'_>> {
        Some(SharedCounter::Rising(self))
    }

    fn plain(&self, created: Stamp) -> Option<Plain<'_>> {
        let added = u64::try_from(self.value()).ok()?;
        Some(plain(created, None, Some(PlainCell { opened: created, added, subtracted: 0 })))
    }

    fn own(&self, context: &FormContext) -> LocalContribution {
        self.to_cell(context.created).contribution()
    }
}
