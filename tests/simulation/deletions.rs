//! Deleted data does not come back, not even after its tombstone was collected: neither by a
//! message in transit, nor by a node that was down, nor by an answer in an anti-entropy round.

use crate::simulator::plan::{Action, Command, Fault, MemberTtl};
use crate::simulator::profiles::{DELETIONS, PAUSES, ROLLING};
use crate::simulator::runner::{explore, replay};

#[test]
fn the_deleted_do_not_come_back() {
    explore("the_deleted", &DELETIONS);
}

#[test]
fn a_rolling_restart_brings_nothing_back() {
    explore("a_rolling_restart", &ROLLING);
}

#[test]
fn a_process_that_stands_still_brings_nothing_back() {
    explore("a_process_that_stands_still", &PAUSES);
}

/// What a node wrote before another one joined is lost if it ends before the other has compared
/// itself. What it wrote later has arrived.
#[test]
fn what_came_before_a_new_member_may_be_missing() {
    let steps = [
        (731, Action::Command(0, Command::CountPair)),
        (1_069, Action::Fault(Fault::Stop { node: 2 })),
        (1_139, Action::Command(0, Command::Count { key_id: 5, down: false })),
        (1_153, Action::Fault(Fault::Stop { node: 0 })),
    ];
    replay(&ROLLING, 700_000_181, &steps);
}

/// A node writes two keys in one drain. A node that was down meanwhile receives one of them before
/// all others crash. They had the other key in memory only, so it is lost.
#[test]
fn of_what_was_written_together_a_part_may_survive() {
    let insert = Command::Insert { key_id: 19, members: 25, ends: MemberTtl::Keep };
    let steps = [
        (101, Action::Fault(Fault::Kill { node: 1 })),
        (241, Action::Command(0, insert)),
        (373, Action::Command(0, Command::CountFloat { key_id: 4, down: false })),
        (380, Action::Command(0, Command::CountFloat { key_id: 24, down: false })),
        (649, Action::Fault(Fault::Kill { node: 0 })),
        (935, Action::Fault(Fault::Start { node: 0 })),
        (1_154, Action::Fault(Fault::Pause { node: 2, for_ms: 3_383 })),
        (1_256, Action::Fault(Fault::Start { node: 1 })),
        (1_265, Action::Command(0, Command::CountFloat { key_id: 4, down: true })),
        (1_396, Action::Fault(Fault::Kill { node: 0 })),
        (3_137, Action::Fault(Fault::Kill { node: 2 })),
    ];
    replay(&PAUSES, 623_066_526, &steps);
}

/// A node joins after a batch was sent to a member that never got it. It gets only the next batch,
/// and the writer loses its data.
#[test]
fn a_new_member_may_get_a_later_batch_alone() {
    let steps = [
        (386, Action::Fault(Fault::Cut { from: 1, to: 0 })),
        (386, Action::Fault(Fault::Cut { from: 0, to: 1 })),
        (844, Action::Command(1, Command::Count { key_id: 24, down: false })),
        (953, Action::Fault(Fault::Split { side: 3 })),
        (1_216, Action::Command(1, Command::CountFloat { key_id: 25, down: true })),
        (1_361, Action::Fault(Fault::Kill { node: 1 })),
        (
            1_989,
            Action::Command(1, Command::Insert { key_id: 8, members: 2, ends: MemberTtl::Keep }),
        ),
    ];
    replay(&DELETIONS, 10_902_923, &steps);
}
