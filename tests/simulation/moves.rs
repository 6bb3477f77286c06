//! Keys can be written while they move to another group of nodes, and nothing is lost or counted
//! twice.

#[cfg(debug_assertions)]
use crate::planted::assert_found;
use crate::simulator::plan::{Action, Command, Fault, MemberTtl};
use crate::simulator::profiles::{
    MOVES, MOVES_AND_AWAY, MOVES_AND_LOSSES, MOVES_OF_THREE, MOVES_OF_THREE_AND_AWAY,
};
use crate::simulator::runner::{explore, replay};
#[cfg(debug_assertions)]
use headcount_base::planted::Bug;
use headcount_crdt::Deadline;

#[test]
fn keys_move_while_they_are_written() {
    explore("moves", &MOVES);
}

#[test]
fn keys_move_between_three_groups() {
    explore("between_three_groups", &MOVES_OF_THREE);
}

#[test]
fn keys_move_while_nodes_lose_data() {
    explore("while_nodes_lose_data", &MOVES_AND_LOSSES);
}

#[test]
fn keys_move_while_nodes_are_removed() {
    explore("while_nodes_are_removed", &MOVES_AND_AWAY);
}

#[test]
fn keys_move_while_whole_groups_are_removed() {
    explore("whole_groups", &MOVES_OF_THREE_AND_AWAY);
}

fn count(node: usize, key_id: usize) -> Action {
    Action::Command(node, Command::Count { key_id, down: false })
}

/// A node has just joined the group, and has not fetched the keys that had moved there.
#[test]
fn a_removed_node_keeps_what_a_newcomer_lacks() {
    let steps = [
        (2_444, count(0, 12)),
        (2_574, Action::Fault(Fault::Assign { on: 1, units: 13_166, to: 1 })),
        (6_309, Action::Fault(Fault::Start { node: 4 })),
        (6_340, Action::Fault(Fault::Split { side: 2 })),
        (13_390, Action::Fault(Fault::Heal)),
    ];
    replay(&MOVES_OF_THREE_AND_AWAY, 1_666, &steps);
}

/// A node cancels a move that the others have taken further, and sends a batch without the key.
#[test]
fn a_move_that_is_cancelled_too_late_loses_nothing() {
    let typed = Command::Typed { key_id: 35, dice: 6_746_260_802_351_280_010, ttl_max_ms: 1_500 };
    let steps = [
        (1_189, Action::Fault(Fault::Assign { on: 2, units: 8_363, to: 2 })),
        (1_480, Action::Fault(Fault::Split { side: 1 })),
        (1_936, Action::Command(0, typed)),
        (1_944, Action::Fault(Fault::Assign { on: 0, units: 3_561, to: 0 })),
    ];
    replay(&MOVES_OF_THREE_AND_AWAY, 10_988, &steps);
}

#[cfg(debug_assertions)]
#[test]
fn a_move_that_some_have_not_joined_is_found() {
    assert_found(Bug::MovedWithoutConsent, &MOVES, 0);
}

#[cfg(debug_assertions)]
#[test]
fn collecting_while_keys_move_is_found() {
    assert_found(Bug::CollectsDuringMoves, &MOVES, 38);
}

/// Two sides that never met have both met a node that was removed.
#[test]
fn two_sides_that_have_met_a_removed_node_merge() {
    let steps = [
        (182, Action::Fault(Fault::CopyDisk { node: 0 })),
        (724, Action::Fault(Fault::RestoreDisk { node: 0 })),
        (993, Action::Fault(Fault::Start { node: 0 })),
    ];
    replay(&MOVES_AND_LOSSES, 1_000_185, &steps);
}

/// A node drops the keys of another group, and has them again after a crash. That group has deleted
/// one meanwhile.
#[test]
fn a_key_whose_drop_was_not_durable_stays_deleted() {
    let steps = [
        (413, Action::Command(1, Command::Count { key_id: 16, down: true })),
        (1_699, Action::Command(3, Command::Delete { key_id: 16 })),
        (2_878, Action::Fault(Fault::Save { node: 0 })),
        (2_953, Action::Fault(Fault::Persist { node: 1 })),
        (3_028, Action::Fault(Fault::Persist { node: 3 })),
        (3_384, Action::Fault(Fault::Persist { node: 2 })),
        (3_952, Action::Fault(Fault::CopyDisk { node: 3 })),
        (4_365, Action::Fault(Fault::RestoreDisk { node: 3 })),
    ];
    replay(&MOVES_AND_LOSSES, 6_001_916, &steps);
}

/// A node without a log is killed just after it has joined again. It starts again in its group.
#[test]
fn a_node_keeps_its_group_through_a_crash_after_its_removal() {
    let steps = [
        (1_781, Action::Fault(Fault::Forget { on: 2, node: 1 })),
        (1_970, Action::Fault(Fault::Kill { node: 1 })),
    ];
    replay(&MOVES_AND_AWAY, 10_201_459, &steps);
}

/// Members that have expired stay away when the clock is set back.
#[test]
fn a_clock_that_is_set_back_revives_no_members() {
    let steps = [
        (
            1_829,
            Action::Command(
                0,
                Command::Insert { key_id: 9, members: 45, ends: MemberTtl::In(Some(342)) },
            ),
        ),
        (2_231, Action::Fault(Fault::Jump { node: 0, by_ms: -157 })),
        (2_324, Action::Command(3, Command::ExpireMember { key_id: 9, member: 3, in_ms: None })),
    ];
    replay(&MOVES_AND_LOSSES, 10_201_718, &steps);
}

/// Node 2 compares itself with the group that gets slots, before it has the batch of node 0.
#[test]
fn a_group_that_gives_slots_away_gets_no_token_without_its_effects() {
    let steps = [
        (
            262,
            Action::Command(2, Command::Insert { key_id: 8, members: 41, ends: MemberTtl::Keep }),
        ),
        (495, Action::Command(3, Command::Count { key_id: 21, down: false })),
        (
            528,
            Action::Command(
                3,
                Command::Insert { key_id: 8, members: 2, ends: MemberTtl::IfNew(867) },
            ),
        ),
        (
            658,
            Action::Command(0, Command::Insert { key_id: 10, members: 19, ends: MemberTtl::Keep }),
        ),
        (766, Action::Command(1, Command::CountFloat { key_id: 4, down: false })),
        (778, Action::Command(0, Command::CountFloat { key_id: 24, down: true })),
        (
            821,
            Action::Command(
                2,
                Command::Typed { key_id: 30, dice: 3_848_749_011_306_848_946, ttl_max_ms: 1_500 },
            ),
        ),
        (833, Action::Command(3, Command::Expire { key_id: 4, in_ms: Some(306) })),
        (943, Action::Command(0, Command::Pop { key_id: 8, pick: 2 })),
        (1_048, Action::Command(0, Command::Count { key_id: 4, down: false })),
        (1_258, Action::Command(3, Command::Expire { key_id: 24, in_ms: None })),
        (1_372, Action::Command(1, Command::Count { key_id: 4, down: false })),
        (
            1_509,
            Action::Command(2, Command::Set { key_id: 25, text: "1000", ends: Deadline::Keep }),
        ),
        (1_521, Action::Command(3, Command::CountFloat { key_id: 3, down: false })),
        (1_588, Action::Command(2, Command::CountFloat { key_id: 3, down: false })),
        (1_617, Action::Fault(Fault::Reset { a: 1, b: 0 })),
        (1_692, Action::Command(1, Command::CountFloat { key_id: 15, down: true })),
        (1_746, Action::Command(0, Command::CountFloat { key_id: 3, down: false })),
        (1_801, Action::Command(2, Command::Count { key_id: 25, down: false })),
        (
            1_863,
            Action::Command(0, Command::Set { key_id: 3, text: "1000", ends: Deadline::Clear }),
        ),
        (1_935, Action::Command(3, Command::Count { key_id: 25, down: false })),
        (
            1_956,
            Action::Command(
                1,
                Command::Insert { key_id: 10, members: 8, ends: MemberTtl::In(Some(165)) },
            ),
        ),
        (
            1_988,
            Action::Command(2, Command::Insert { key_id: 8, members: 53, ends: MemberTtl::Keep }),
        ),
        (
            2_122,
            Action::Command(
                3,
                Command::Typed { key_id: 26, dice: 11_618_340_582_843_948_531, ttl_max_ms: 1_500 },
            ),
        ),
        (2_130, Action::Command(3, Command::ExpireMember { key_id: 10, member: 0, in_ms: None })),
        (2_318, Action::Command(0, Command::Count { key_id: 4, down: false })),
        (2_448, Action::Command(2, Command::Count { key_id: 4, down: false })),
        (
            2_504,
            Action::Command(
                0,
                Command::Typed { key_id: 31, dice: 9_861_086_125_687_327_264, ttl_max_ms: 1_500 },
            ),
        ),
        (
            2_556,
            Action::Command(1, Command::Insert { key_id: 19, members: 32, ends: MemberTtl::Keep }),
        ),
        (2_646, Action::Command(0, Command::Expire { key_id: 10, in_ms: Some(410) })),
        (2_671, Action::Command(2, Command::Delete { key_id: 3 })),
        (2_688, Action::Command(0, Command::Count { key_id: 14, down: false })),
        (
            2_831,
            Action::Command(
                3,
                Command::Typed { key_id: 26, dice: 12_547_396_091_229_774_423, ttl_max_ms: 1_500 },
            ),
        ),
        (2_881, Action::Fault(Fault::Loss { permille: 188 })),
        (2_946, Action::Command(0, Command::Remove { key_id: 24, member: 0 })),
        (2_968, Action::Command(3, Command::Expire { key_id: 15, in_ms: Some(65) })),
        (
            2_985,
            Action::Command(2, Command::Insert { key_id: 19, members: 26, ends: MemberTtl::Keep }),
        ),
        (
            3_015,
            Action::Command(
                2,
                Command::Typed { key_id: 26, dice: 6_237_477_622_120_252_238, ttl_max_ms: 1_500 },
            ),
        ),
        (
            3_171,
            Action::Command(2, Command::Insert { key_id: 19, members: 16, ends: MemberTtl::Keep }),
        ),
        (3_172, Action::Fault(Fault::Split { side: 2 })),
        (
            3_216,
            Action::Command(
                2,
                Command::Typed { key_id: 31, dice: 16_492_630_626_869_743_673, ttl_max_ms: 1_500 },
            ),
        ),
        (
            3_261,
            Action::Command(3, Command::Insert { key_id: 8, members: 8, ends: MemberTtl::Keep }),
        ),
        (3_360, Action::Command(3, Command::Delete { key_id: 4 })),
        (
            3_762,
            Action::Command(
                0,
                Command::Typed { key_id: 26, dice: 10_802_248_018_677_658_197, ttl_max_ms: 1_500 },
            ),
        ),
        (
            3_815,
            Action::Command(
                3,
                Command::Typed { key_id: 26, dice: 16_986_023_200_895_521_418, ttl_max_ms: 1_500 },
            ),
        ),
        (3_850, Action::Fault(Fault::Assign { on: 3, units: 16_300, to: 1 })),
        (4_170, Action::Fault(Fault::Loss { permille: 0 })),
        (
            4_305,
            Action::Command(
                2,
                Command::Typed { key_id: 26, dice: 1_921_418_086_935_019_020, ttl_max_ms: 1_500 },
            ),
        ),
    ];
    replay(&MOVES_AND_AWAY, 12_100_398, &steps);
}

/// Node 4 meets node 0 late, and gets its second removal without the first.
#[test]
fn a_removal_may_be_lost_with_a_node_that_was_met_late() {
    let steps = [
        (151, Action::Fault(Fault::Start { node: 4 })),
        (
            875,
            Action::Command(4, Command::Insert { key_id: 9, members: 11, ends: MemberTtl::Keep }),
        ),
        (922, Action::Command(0, Command::Set { key_id: 3, text: "7", ends: Deadline::At(90) })),
        (1_057, Action::Command(1, Command::CountFloat { key_id: 3, down: false })),
        (1_143, Action::Command(0, Command::Remove { key_id: 9, member: 3 })),
        (1_186, Action::Command(0, Command::CountFloat { key_id: 3, down: false })),
        (1_262, Action::Command(1, Command::Remove { key_id: 9, member: 0 })),
        (1_308, Action::Fault(Fault::Kill { node: 0 })),
    ];
    replay(&MOVES_AND_LOSSES, 12_302_301, &steps);
}

/// A key expires on a node that is alone. The node extends it after another one has begun it again.
#[test]
fn an_expire_does_not_revive_what_was_collected_before_nodes_met() {
    let steps = [
        (515, Action::Fault(Fault::Split { side: 20 })),
        (968, Action::Fault(Fault::Start { node: 4 })),
        (
            2_511,
            Action::Command(0, Command::Set { key_id: 5, text: "word", ends: Deadline::At(308) }),
        ),
        (5_387, Action::Command(1, Command::Count { key_id: 5, down: false })),
        (5_555, Action::Command(4, Command::Count { key_id: 5, down: false })),
        (6_499, Action::Fault(Fault::Heal)),
        (6_868, Action::Command(1, Command::Expire { key_id: 5, in_ms: Some(1_000_000_000) })),
    ];
    replay(&MOVES_AND_AWAY, 12_503_121, &steps);
}
