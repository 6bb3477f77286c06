//! Returns of absent and removed nodes that one random schedule in thousands has.

use crate::simulator::plan::Action::{Command as on, Fault as fault};
use crate::simulator::plan::Command::{
    Append, Count, CountFloat, Delete, Delivery, Expire, Flush, Insert, Pop, Remove, Set, Swap,
    Typed,
};
use crate::simulator::plan::{Fault, MemberTtl};
use crate::simulator::profile::Profile;
use crate::simulator::profiles::{
    ABSENCES, ABSENCES_AND_MOVES, ABSENCES_AND_REMOVALS, AWAY, DELIVERY_AND_MOVES, MOVES_AND_AWAY,
    MOVES_OF_THREE_AND_AWAY, RESTARTS,
};
use crate::simulator::runner::{replay, run};
use headcount_crdt::Deadline;

/// Two generations of key 10 get one deadline, and a late creation resets it in the second.
#[test]
fn a_live_generation_is_not_dropped_with_an_expired_one() {
    let steps = [
        (231, on(2, CountFloat { key_id: 3, down: true })),
        (289, on(2, Count { key_id: 13, down: false })),
        (321, on(1, Insert { key_id: 21, members: 2, ends: MemberTtl::IfNew(1_273) })),
        (432, on(2, Insert { key_id: 10, members: 16, ends: MemberTtl::Keep })),
        (485, on(3, Swap)),
        (545, on(0, Expire { key_id: 10, in_ms: Some(184) })),
        (583, on(0, Set { key_id: 2, text: "0", ends: Deadline::At(1_107) })),
        (615, fault(Fault::Loss { permille: 92 })),
        (701, on(1, Expire { key_id: 2, in_ms: Some(175) })),
        (850, on(1, Insert { key_id: 10, members: 26, ends: MemberTtl::IfNew(1_255) })),
        (912, on(0, Expire { key_id: 3, in_ms: None })),
        (928, on(3, Insert { key_id: 10, members: 1, ends: MemberTtl::Keep })),
        (931, on(3, Count { key_id: 1, down: false })),
        (942, on(3, Count { key_id: 24, down: true })),
        (942, on(1, Expire { key_id: 10, in_ms: Some(458) })),
        (1_091, fault(Fault::Split { side: 8 })),
        (1_193, on(1, Typed { key_id: 26, dice: 2_637_426_283_162_092_495, ttl_max_ms: 1_500 })),
        (2_168, on(0, Insert { key_id: 10, members: 2, ends: MemberTtl::Keep })),
        (2_394, on(0, Count { key_id: 1, down: false })),
        (9_057, fault(Fault::Heal)),
    ];
    replay(&AWAY, 7_610_968, &steps);
}

/// Three sides create key 9, and the last one deletes it again.
#[test]
fn a_deleted_value_does_not_decide_the_type() {
    let steps = [
        (1_196, fault(Fault::Split { side: 2 })),
        (3_775, on(3, Count { key_id: 20, down: false })),
        (4_312, on(2, Insert { key_id: 9, members: 2, ends: MemberTtl::In(None) })),
        (4_456, on(1, Count { key_id: 1, down: true })),
        (4_574, fault(Fault::Split { side: 8 })),
        (8_276, on(3, Swap)),
        (10_572, on(1, Insert { key_id: 9, members: 2, ends: MemberTtl::In(None) })),
        (10_670, on(1, Delete { key_id: 9 })),
        (14_095, fault(Fault::Heal)),
    ];
    replay(&ABSENCES, 7_610_039, &steps);
}

/// The others have fetched a later write of node 1, but not its first count.
#[test]
fn a_disk_is_lost_in_the_catch_up_after_a_long_absence() {
    let steps = [
        (1_602, on(3, Insert { key_id: 8, members: 7, ends: MemberTtl::In(Some(1_000_000_000)) })),
        (4_597, on(1, Remove { key_id: 8, member: 0 })),
        (5_182, on(1, Insert { key_id: 19, members: 4, ends: MemberTtl::Keep })),
        (5_293, on(1, Pop { key_id: 8, pick: 2 })),
        (5_322, fault(Fault::Split { side: 2 })),
        (5_751, on(2, Count { key_id: 2, down: false })),
        (6_650, on(1, CountFloat { key_id: 15, down: false })),
        (6_763, on(2, CountFloat { key_id: 25, down: false })),
        (6_937, on(2, Count { key_id: 5, down: false })),
        (7_178, on(2, Pop { key_id: 8, pick: 4 })),
        (11_493, on(1, Count { key_id: 5, down: false })),
        (
            11_903,
            on(2, Insert { key_id: 8, members: 58, ends: MemberTtl::In(Some(1_000_000_000)) }),
        ),
        (12_462, fault(Fault::Heal)),
        (12_896, on(1, Pop { key_id: 8, pick: 6 })),
        (13_503, fault(Fault::Split { side: 4 })),
        (14_069, fault(Fault::Wipe { node: 1 })),
    ];
    replay(&ABSENCES, 7_610_233, &steps);
}

/// Node 0 loses its data while node 2 fetches the stream page by page. Then a client retries.
#[test]
fn an_entry_survives_only_with_its_token() {
    let steps = [
        (220, on(3, Delivery { dice: 8_249_065_021_852_816_617 })),
        (222, fault(Fault::Assign { on: 2, units: 12_423, to: 1 })),
        (255, on(2, Delivery { dice: 18_168_972_869_321_910_888 })),
        (280, fault(Fault::Loss { permille: 183 })),
        (375, on(0, Delivery { dice: 18_122_820_104_347_219_511 })),
        (424, on(3, Delivery { dice: 12_260_727_511_911_544_394 })),
        (551, on(2, Delivery { dice: 14_961_848_675_467_135_929 })),
        (583, on(2, Delivery { dice: 6_669_913_632_090_431_048 })),
        (650, on(0, Delivery { dice: 16_733_639_126_304_811_457 })),
        (1_141, on(0, Delivery { dice: 16_091_435_312_213_935_609 })),
        (1_179, on(3, Delivery { dice: 7_456_570_168_984_892_820 })),
        (1_262, on(1, Delivery { dice: 4_457_903_198_438_485_352 })),
        (1_269, fault(Fault::Kill { node: 3 })),
        (1_298, on(1, Delivery { dice: 12_674_045_576_476_044_886 })),
        (1_506, on(1, Delivery { dice: 2_674_347_045_824_919_808 })),
        (1_543, fault(Fault::Loss { permille: 0 })),
        (1_743, on(0, Delivery { dice: 8_959_713_332_874_930_909 })),
        (1_905, on(1, Delivery { dice: 816_006_554_979_108_567 })),
        (1_908, on(2, Delivery { dice: 5_175_720_032_074_650_096 })),
        (1_911, fault(Fault::Assign { on: 1, units: 13_481, to: 0 })),
        (2_485, fault(Fault::Kill { node: 0 })),
        (3_518, on(2, Delivery { dice: 11_049_913_923_949_771_430 })),
    ];
    replay(&DELIVERY_AND_MOVES, 7_611_110, &steps);
}

/// SWAPDB writes the string on both sides.
#[test]
fn a_string_that_has_ended_on_one_side_hides_no_earlier_one() {
    let steps = [
        (3_391, on(1, Count { key_id: 4, down: false })),
        (3_521, on(1, Insert { key_id: 21, members: 16, ends: MemberTtl::In(None) })),
        (4_131, fault(Fault::Split { side: 2 })),
        (5_198, on(1, Flush { db: 1 })),
        (10_232, on(0, Swap)),
        (12_166, on(1, Swap)),
        (13_228, on(1, Delete { key_id: 15 })),
        (17_042, fault(Fault::Persist { node: 1 })),
        (18_123, fault(Fault::Persist { node: 1 })),
    ];
    replay(&ABSENCES_AND_REMOVALS, 7_642_326, &steps);
}

/// Nothing can have expired when the last EXPIRE runs, so it belongs to the first generation.
#[test]
fn a_key_expires_by_its_second_deadline_and_is_created_again() {
    let steps = [
        (637, on(2, Count { key_id: 2, down: false })),
        (648, on(2, Expire { key_id: 2, in_ms: Some(1_000_000_000) })),
        (841, on(2, Count { key_id: 13, down: false })),
        (990, fault(Fault::Forget { on: 1, node: 0 })),
        (991, on(0, Expire { key_id: 13, in_ms: Some(522) })),
        (2_333, on(3, Expire { key_id: 2, in_ms: Some(563) })),
        (5_425, on(3, Count { key_id: 2, down: false })),
    ];
    replay(&MOVES_OF_THREE_AND_AWAY, 7_652_215, &steps);
}

/// Node 1 knows no member when it restarts, so it drops the epoch in which it has counted.
#[test]
fn a_node_that_was_never_met_keeps_the_counts_of_dropped_epochs() {
    let steps = [
        (265, fault(Fault::Split { side: 2 })),
        (613, fault(Fault::CopyDisk { node: 0 })),
        (1_810, fault(Fault::RestoreDisk { node: 0 })),
        (1_924, fault(Fault::Start { node: 0 })),
        (2_110, fault(Fault::Heal)),
        (4_355, fault(Fault::Save { node: 2 })),
        (4_370, on(1, Count { key_id: 6, down: true })),
        (6_538, fault(Fault::Kill { node: 2 })),
        (7_268, fault(Fault::Save { node: 1 })),
        (7_420, fault(Fault::Kill { node: 1 })),
    ];
    replay(&RESTARTS, 7_651_177, &steps);
}

/// All other nodes restart, so the operator has to empty the copy of node 2 both times.
#[test]
fn a_run_that_has_met_nobody_does_not_reveal_an_old_copy() {
    let steps = [
        (5_573, on(0, Count { key_id: 24, down: false })),
        (6_591, on(2, Set { key_id: 10, text: "-3", ends: Deadline::At(914) })),
        (6_755, fault(Fault::CopyDisk { node: 2 })),
        (7_888, on(1, Set { key_id: 24, text: "7", ends: Deadline::Keep })),
        (10_726, fault(Fault::Save { node: 2 })),
        (10_944, on(0, Count { key_id: 13, down: false })),
        (11_541, fault(Fault::Persist { node: 0 })),
        (12_618, fault(Fault::RestoreDisk { node: 2 })),
        (12_672, fault(Fault::Kill { node: 1 })),
        (12_684, fault(Fault::Kill { node: 0 })),
        (12_938, fault(Fault::Start { node: 2 })),
        (13_297, fault(Fault::RestoreDisk { node: 2 })),
        (13_331, fault(Fault::Start { node: 2 })),
    ];
    replay(&RESTARTS, 7_711_114, &steps);
}

/// Node 3 joins through node 0, which the others remove meanwhile. So it has the start of their
/// batch logs, with a write that they have deleted and collected since.
#[test]
fn a_node_that_has_joined_through_a_removed_one_brings_no_old_data() {
    let typed = |dice| Typed { key_id: 27, dice, ttl_max_ms: 1_500 };
    let steps = [
        (889, on(0, typed(14_128_072_864_144_703_304))),
        (953, fault(Fault::Split { side: 9 })),
        (1_850, on(1, typed(5_528_647_352_872_952_559))),
        (1_885, fault(Fault::Start { node: 3 })),
        (1_961, on(0, CountFloat { key_id: 3, down: true })),
        (8_035, fault(Fault::Heal)),
    ];
    replay(&AWAY, 102_476_329, &steps);
}

/// Node 0 is cut off in the middle of a round, before the tombstone of key 4 arrives. Node 3 joins
/// through it, and so has an upper bound that covers the deletion.
#[test]
fn a_node_that_has_fetched_from_an_unfinished_round_of_a_removed_one_brings_no_old_data() {
    let typed = |key_id, dice| Typed { key_id, dice, ttl_max_ms: 1_500 };
    let steps = [
        (587, on(0, Count { key_id: 4, down: false })),
        (590, on(0, typed(29, 8_768_961_701_558_180_708))),
        (868, on(1, CountFloat { key_id: 24, down: true })),
        (2_219, fault(Fault::Loss { permille: 76 })),
        (2_389, on(2, CountFloat { key_id: 15, down: false })),
        (2_429, on(1, Delete { key_id: 4 })),
        (2_637, on(2, typed(27, 5_853_356_448_697_403_440))),
        (2_651, on(1, typed(36, 11_607_127_339_217_918_033))),
        (2_805, fault(Fault::Loss { permille: 0 })),
        (3_347, fault(Fault::Split { side: 9 })),
        (3_838, fault(Fault::Start { node: 3 })),
        (10_917, fault(Fault::Heal)),
    ];
    replay(&Profile::ALL, 105_100_232, &steps);
}

/// Node 4 joins through node 0, which is cut off and then removed. Meanwhile the other group gets
/// key 9, deletes it and collects the tombstone.
#[test]
fn a_node_that_has_joined_only_through_a_removed_one_brings_nothing_back() {
    let steps = [
        (3_438, on(2, Insert { key_id: 8, members: 16, ends: MemberTtl::Keep })),
        (3_874, fault(Fault::Assign { on: 1, units: 14_263, to: 1 })),
        (4_434, on(3, Append { key_id: 9 })),
        (4_490, fault(Fault::Split { side: 17 })),
        (4_498, on(1, Set { key_id: 6, text: "text", ends: Deadline::Clear })),
        (4_557, on(3, Delete { key_id: 9 })),
        (4_998, on(3, Count { key_id: 3, down: false })),
        (5_331, fault(Fault::Start { node: 4 })),
        (9_810, fault(Fault::Heal)),
    ];
    replay(&MOVES_AND_AWAY, 520_009_234, &steps);
    for seed in [520_009_234, 520_309_034] {
        assert_eq!(run(&MOVES_AND_AWAY.plan(seed)).err(), None);
    }
    // Here node 4 stays out, and the removed node dials it after it has given up its data.
    assert_eq!(run(&MOVES_OF_THREE_AND_AWAY.plan(550_210_165)).err(), None);
}

/// Node 1 is removed, so that slots move to node 3 alone. That node then loses its disk.
#[test]
fn a_removed_node_has_no_copy_of_slots_that_have_moved_since() {
    assert_eq!(run(&MOVES_AND_AWAY.plan(550_609_270)).err(), None);
}

/// Nodes 2 and 3 are cut off. Node 3 has copied key 7 when the move to its group is cancelled.
#[test]
fn a_cancelled_move_brings_back_nothing_that_a_side_has_collected() {
    let steps = [
        (2_136, fault(Fault::Split { side: 3 })),
        (2_317, on(2, Insert { key_id: 10, members: 21, ends: MemberTtl::Keep })),
        (2_439, on(2, Delete { key_id: 10 })),
        (3_609, fault(Fault::Assign { on: 2, units: 8_461, to: 1 })),
        (9_198, on(3, Insert { key_id: 7, members: 62, ends: MemberTtl::Keep })),
        (9_882, fault(Fault::Assign { on: 2, units: 8_559, to: 0 })),
        (9_984, on(2, Remove { key_id: 7, member: 4 })),
        (16_023, fault(Fault::Heal)),
    ];
    replay(&ABSENCES_AND_MOVES, 550_213_209, &steps);
}

/// Node 2 has dropped its batches behind a fence. Node 0 has not heard of its removal yet, and has
/// compared only some keys with it when it does.
#[test]
fn a_removal_ends_the_round_with_a_node_that_has_no_batches() {
    assert_eq!(run(&ABSENCES_AND_REMOVALS.plan(520_115_216)).err(), None);
}
