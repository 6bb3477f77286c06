//! Stamps never go back, whatever clocks do: every write is later than all that its key held and
//! than all earlier writes of its node. The simulator checks this at every write.

use crate::simulator::plan::{Action, Command, Fault, MemberTtl};
use crate::simulator::profiles::{CLOCKS, HOURS};
use crate::simulator::runner::{explore, replay};

#[test]
fn stamps_never_go_back() {
    explore("stamps", &CLOCKS);
}

/// Writes made while a clock was an hour ahead reach all nodes once the clocks agree.
#[test]
fn clocks_that_were_an_hour_ahead_leave_nothing_behind() {
    explore("clocks_that_were", &HOURS);
}

/// Node 2 is met late and gets only the second change. Those that have the first one crash.
#[test]
fn a_late_member_may_have_a_change_without_the_earlier_ones() {
    let steps = [
        (503, Action::Fault(Fault::Jump { node: 0, by_ms: 3_600_000 })),
        (
            527,
            Action::Command(1, Command::Insert { key_id: 7, members: 60, ends: MemberTtl::Keep }),
        ),
        (
            737,
            Action::Command(
                1,
                Command::Insert { key_id: 7, members: 8, ends: MemberTtl::IfNew(1_000_000_000) },
            ),
        ),
        (763, Action::Fault(Fault::Kill { node: 1 })),
        (850, Action::Command(0, Command::Count { key_id: 12, down: true })),
        (1_368, Action::Fault(Fault::Kill { node: 0 })),
    ];
    replay(&HOURS, 12_201_819, &steps);
}
