//! An integer that one replica has set and then incremented.

use super::atomic_counter::{AtomicCounter, SharedCounter};
use super::form::{Form, FormContext};
use headcount_base::{Stamp, Tag};
use headcount_crdt::{Counter, CounterCell, LocalContribution};

#[derive(Debug)]
pub(crate) struct BasedCount {
    pub(crate) atomic_counter: AtomicCounter,
    pub(crate) base: i64,
    pub(crate) base_stamp: Stamp,
    pub(crate) cell_opened: Stamp,
}

impl BasedCount {
    fn to_cell(&self) -> CounterCell {
        self.atomic_counter.to_cell(self.cell_opened, self.base)
    }
}

impl Form for BasedCount {
    fn atomic_counter(&self) -> Option<SharedCounter<'_>> {
        Some(SharedCounter::Any(&self.atomic_counter))
    }

    fn to_counter(&self, context: &FormContext) -> Counter {
        let (mut counter, mut digits) = (Counter::default(), itoa::Buffer::new());
        let string = digits.format(self.base).as_bytes();
        counter.write(Tag::new(self.base_stamp, context.writer), string);
        counter.put_cell(context.writer, self.to_cell());
        counter
    }

    fn own(&self, _context: &FormContext) -> LocalContribution {
        self.to_cell().contribution()
    }

    fn heap_bytes(&self) -> usize {
        size_of::<BasedCount>()
    }
}
