//! Nodes join, leave and are lost for good. The others keep serving, and drop the tombstones that
//! they no longer need.

use crate::simulator::plan::{Action, Fault};
use crate::simulator::profiles::MEMBERS;
use crate::simulator::runner::{explore, replay};

#[test]
fn nodes_come_and_go() {
    explore("members", &MEMBERS);
}

/// Two nodes meet only after the node that both knew was forgotten. One of them has the data of a
/// node that has left, which the other never met.
#[test]
fn nodes_that_have_only_met_former_members_find_together() {
    let steps = [
        (688, Action::Fault(Fault::Abandon { node: 0 })),
        (2_755, Action::Fault(Fault::Leave { node: 2 })),
    ];
    replay(&MEMBERS, 4_000_387, &steps);
}
