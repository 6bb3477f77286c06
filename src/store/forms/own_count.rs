//! A counter that was never set, and that one replica has incremented and decremented.

use super::atomic_counter::{AtomicCounter, SharedCounter};
use super::form::{Form, FormContext, plain};
use headcount_base::Stamp;
use headcount_crdt::{Counter, LocalContribution, Plain, PlainCell};

#[derive(Debug)]
pub(crate) struct OwnCount {
    pub(crate) atomic_counter: AtomicCounter,
    pub(crate) created: Stamp,
}

impl Form for OwnCount {
    fn atomic_counter(&self) -> Option<SharedCounter<'_>> {
        Some(SharedCounter::Any(&self.atomic_counter))
    }

    fn to_counter(&self, context: &FormContext) -> Counter {
        Counter::counted(context.writer, self.atomic_counter.to_cell(self.created, 0))
    }

    fn plain(&self, _created: Stamp) -> Option<Plain<'_>> {
        let added = u64::try_from(self.atomic_counter.added(0)).ok()?;
        let subtracted = self.atomic_counter.subtracted();
        let created = self.created;
        Some(plain(created, None, Some(PlainCell { opened: created, added, subtracted })))
    }

    fn own(&self, _context: &FormContext) -> LocalContribution {
        self.atomic_counter.to_cell(self.created, 0).contribution()
    }

    fn heap_bytes(&self) -> usize {
        size_of::<OwnCount>()
    }
}
