//! A deadline ends the generation of the key that it was set on, with everything that any node
//! wrote to it, and nothing else. A heartbeat keeps the key alive even if no other node has heard
//! of it.

use crate::simulator::plan::{Action, Command, Fault, MemberTtl, Setting};
use crate::simulator::profiles::{DEADLINES, MEMBERS, MOVES};
use crate::simulator::runner::{explore, replay, replay_in};
use headcount_crdt::Deadline;

#[test]
fn deadlines_end_what_they_cover() {
    explore("deadlines", &DEADLINES);
}

/// The only member of a set expires on one node while another one, whose clock is behind, adds to
/// the set.
#[test]
fn a_set_that_is_empty_on_one_node_keeps_its_deadline() {
    let insert = |members, ends| Command::Insert { key_id: 18, members, ends };
    let steps = [
        (3_009, Action::Command(0, insert(8, MemberTtl::IfNew(1_082)))),
        (3_505, Action::Command(1, Command::Expire { key_id: 18, in_ms: Some(1_000_000_000) })),
        (3_930, Action::Command(1, insert(9, MemberTtl::Keep))),
    ];
    replay_in(Setting { nodes: 3, ..MOVES.plan(982).setting }, 982, &steps);
}

/// Two nodes write a key with the same stamp. One learns of the other's write after both expired.
#[test]
fn an_expired_key_is_collected_after_its_deadline_was_replaced() {
    let set = |text, in_ms| Command::Set { key_id: 1, text, ends: Deadline::At(in_ms) };
    let insert = Command::Insert { key_id: 19, members: 2, ends: MemberTtl::IfNew(554) };
    let steps = [
        (3_183, Action::Command(2, insert)),
        (3_311, Action::Command(3, set("7", 361))),
        (3_311, Action::Fault(Fault::Split { side: 14 })),
        (3_376, Action::Command(0, set("-100", 398))),
        (5_028, Action::Fault(Fault::Heal)),
    ];
    replay(&MEMBERS, 5_593, &steps);
}

/// A key expires before a node that is out of the window has its deadline.
#[test]
fn a_round_brings_a_deadline_that_has_just_passed() {
    let steps = [
        (2_022, Action::Fault(Fault::Jump { node: 1, by_ms: 174 })),
        (3_872, Action::Command(1, Command::Count { key_id: 13, down: false })),
        (4_101, Action::Command(0, Command::Count { key_id: 11, down: false })),
        (4_499, Action::Command(1, Command::Expire { key_id: 11, in_ms: Some(69) })),
        (4_670, Action::Fault(Fault::Heal)),
    ];
    replay(&DEADLINES, 10_201_598, &steps);
}
