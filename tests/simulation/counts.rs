//! No acknowledged increment is lost or counted twice. Increments are powers of four, so the sum
//! shows which of them it contains.

use crate::simulator::profiles::COUNTS;
use crate::simulator::runner::{explore, run};

#[test]
fn increments_count_once() {
    explore("counts", &COUNTS);
}

/// A node joins and gets one batch, and then all others lose their data. The earlier writes are
/// missing from five keys.
#[test]
fn the_only_copy_may_lack_earlier_batches_in_many_keys() {
    run(&COUNTS.plan(875_096_536)).unwrap_or_else(|error| panic!("{error}"));
}
