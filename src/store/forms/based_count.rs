//! An integer that was set, and what the same replica has counted on it.

use super::access_error::AccessError;
use super::atomic_counter::{AtomicCounter, SharedCounter};
use super::form::{Form, Origin, own_of};
use super::string_value::Text;
use headcount_base::{Stamp, Tag};
use headcount_crdt::{Counter, CounterCell, LocalContribution};
use std::hint::black_box;

#[derive(Debug)]
pub struct BasedCount {
    pub atomic_counter: AtomicCounter,
    pub base: i64,
    pub base_stamp: Stamp,
    pub slot_created: Stamp,
}

impl BasedCount {
    fn to_slot(&self) -> CounterCell {
        self.atomic_counter.to_slot(self.slot_created, self.base)
    }
}

impl Form for BasedCount {
    fn text(&self, _now_ms: u64) -> Result<Option<Text<'_>>, AccessError> {
        Ok(Some(Text::of_integer(self.atomic_counter.value())))
    }

    fn atomic_counter(&self) -> Option<SharedCounter<'_>> {
        Some(SharedCounter::Any(&self.atomic_counter))
    }

    fn to_counter(&self, origin: &Origin) -> Counter {
        let (mut counter, mut digits) = (Counter::default(), itoa::Buffer::new());
        let text = digits.format(self.base).as_bytes();
        counter.write(Tag::new(self.base_stamp, origin.writer), text);
        counter.put_slot(origin.writer, self.to_slot());
        counter
    }

    fn own(&self, _origin: &Origin) -> LocalContribution {
        own_of(&self.to_slot())
    }

    fn load(&self) {
        black_box(self.atomic_counter.value());
    }

    fn heap_bytes(&self) -> usize {
        size_of::<BasedCount>()
    }
}
