//! Nodes join, leave and are lost for good. The others keep serving, and drop the tombstones that
//! they no longer need.

use crate::simulator::plan::{Action, Command, Fault, MemberTtl};
use crate::simulator::profiles::MEMBERS;
use crate::simulator::runner::{explore, replay};
use headcount_crdt::Deadline;

#[test]
fn nodes_come_and_go() {
    explore("members", &MEMBERS);
}

/// Two nodes meet only after the node that both knew was removed. One of them has the data of a
/// node that has left, which the other never met.
#[test]
fn nodes_that_have_only_met_former_members_find_together() {
    let steps = [
        (688, Action::Fault(Fault::Abandon { node: 0 })),
        (2_755, Action::Fault(Fault::Leave { node: 2 })),
    ];
    replay(&MEMBERS, 4_000_387, &steps);
}

/// A node whose only seed is gone writes to a key that has expired on the others, whom it meets
/// later. Their deadline ends its write.
#[test]
fn a_deadline_ends_the_write_of_a_node_that_joins_late() {
    let steps = [
        (
            727,
            Action::Command(
                3,
                Command::Insert { key_id: 8, members: 16, ends: MemberTtl::In(Some(1_364)) },
            ),
        ),
        (1_080, Action::Fault(Fault::Abandon { node: 0 })),
        (1_152, Action::Fault(Fault::Start { node: 4 })),
        (1_501, Action::Command(2, Command::Expire { key_id: 8, in_ms: Some(589) })),
        (1_714, Action::Fault(Fault::Abandon { node: 2 })),
        (
            2_225,
            Action::Command(4, Command::Insert { key_id: 8, members: 32, ends: MemberTtl::Keep }),
        ),
    ];
    replay(&MEMBERS, 10_100_212, &steps);
}

/// A node sets a deadline and leaves before one member has it. That member's write may end by it.
#[test]
fn the_oracle_accepts_a_write_that_ends_by_the_deadline_of_a_node_that_has_left() {
    let steps = [
        (533, Action::Fault(Fault::Cut { from: 0, to: 1 })),
        (875, Action::Command(0, Command::Set { key_id: 14, text: "7", ends: Deadline::At(702) })),
        (1_986, Action::Fault(Fault::Leave { node: 0 })),
        (2_055, Action::Command(1, Command::Count { key_id: 14, down: false })),
    ];
    replay(&MEMBERS, 179_231_063, &steps);
}
