//! Once messages get through again, all nodes hold the same data, and it is what follows from the
//! acknowledged commands, whatever failed before.

use crate::simulator::plan::{Action, Command, Fault, MemberTtl};
use crate::simulator::profile::Profile;
use crate::simulator::runner::{explore, replay};
use headcount_crdt::Deadline;

#[test]
fn all_nodes_end_with_what_the_table_says() {
    explore("convergence", &Profile::ALL);
}

/// Each node has seen a batch that the announcements of the others do not cover.
#[test]
fn nodes_do_not_wait_for_each_other_to_stabilise_what_has_expired() {
    let on = |at_ms, node, command| (at_ms, Action::Command(node, command));
    let typed = Command::Typed { key_id: 33, dice: 16_894_359_852_120_306_664, ttl_max_ms: 1_500 };
    let set = |key_id, ends| Command::Set { key_id, text: "1000", ends };
    let steps = [
        on(438, 1, Command::Count { key_id: 16, down: false }),
        on(458, 0, Command::CountFloat { key_id: 4, down: false }),
        on(905, 0, set(24, Deadline::Keep)),
        on(958, 1, Command::Count { key_id: 5, down: true }),
        on(1_042, 0, typed),
        on(1_201, 2, Command::Insert { key_id: 8, members: 30, ends: MemberTtl::IfNew(717) }),
        on(1_333, 1, Command::Expire { key_id: 24, in_ms: Some(1_265) }),
        on(1_338, 0, Command::Expire { key_id: 4, in_ms: Some(269) }),
        on(1_351, 1, set(4, Deadline::Clear)),
        (2_233, Action::Fault(Fault::Save { node: 2 })),
        (4_043, Action::Fault(Fault::Persist { node: 0 })),
    ];
    replay(&Profile::ALL, 260_527_171, &steps);
}
