//! Returns of absent and removed nodes that one random schedule in thousands has.

use crate::simulator::plan::Action::{Command as on, Fault as fault};
use crate::simulator::plan::Command::{
    Count, CountFloat, CountPair, Delete, Delivery, Expire, Flush, FlushAll, Insert, Pop, Remove,
    Set, Swap, Typed,
};
use crate::simulator::plan::{Fault, MemberTtl};
use crate::simulator::profile::Profile;
use crate::simulator::profiles::{
    ABSENCES, ABSENCES_AND_REMOVALS, ABSENCES_OF_TYPES, AWAY, AWAY_AND_EMPTIED, AWAY_AND_RESTARTED,
    AWAY_FOR_LONG, DELIVERY_AND_AWAY, DELIVERY_AND_MOVES, LIMITS, MOVES_AND_AWAY,
    MOVES_OF_THREE_AND_AWAY, RESTARTS, TYPES_AWAY,
};
use crate::simulator::runner::replay;
use headcount_crdt::Deadline;

/// Two incarnations of key 10 get one deadline, and a late creation resets it in the second.
#[test]
fn a_live_incarnation_is_not_dropped_with_an_expired_one() {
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

/// The members hold the first batch of node 0, but have not confirmed it before the cut.
#[test]
fn a_delivered_write_stays_expired_without_baselines() {
    let steps = [
        (453, on(0, Insert { key_id: 19, members: 2, ends: MemberTtl::Keep })),
        (732, fault(Fault::Split { side: 1 })),
        (750, on(3, Expire { key_id: 19, in_ms: Some(1_292) })),
        (3_231, on(0, Set { key_id: 24, text: "-100", ends: Deadline::Keep })),
        (3_392, fault(Fault::Persist { node: 2 })),
        (3_397, on(0, Insert { key_id: 7, members: 1, ends: MemberTtl::In(None) })),
        (3_832, fault(Fault::Persist { node: 1 })),
        (5_340, fault(Fault::Persist { node: 3 })),
        (6_151, fault(Fault::Persist { node: 2 })),
    ];
    replay(&AWAY_FOR_LONG, 7_610_102, &steps);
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

/// The EXPIRE belongs to the first incarnation, and the last count to the second.
#[test]
fn a_key_of_a_removed_node_expires_and_is_created_again() {
    let steps = [
        (952, fault(Fault::Forget { on: 2, node: 3 })),
        (1_048, on(3, CountFloat { key_id: 4, down: false })),
        (2_081, on(0, Expire { key_id: 4, in_ms: Some(991) })),
        (7_014, on(2, Count { key_id: 4, down: false })),
    ];
    replay(&MOVES_OF_THREE_AND_AWAY, 7_611_100, &steps);
}

/// Node 0 loses its data, and node 2 is cut off before it knows that node 0 has the keys again.
#[test]
fn the_only_known_copy_of_a_group_may_bring_an_expired_key() {
    let steps = [
        (1_353, fault(Fault::Kill { node: 0 })),
        (1_482, fault(Fault::Reorder { permille: 60 })),
        (1_729, on(2, Count { key_id: 2, down: false })),
        (2_026, fault(Fault::Start { node: 0 })),
        (2_526, fault(Fault::Reorder { permille: 0 })),
        (2_896, fault(Fault::Assign { on: 0, units: 13_105, to: 1 })),
        (3_378, on(2, Count { key_id: 1, down: true })),
        (3_503, fault(Fault::Split { side: 4 })),
        (5_185, on(1, Expire { key_id: 1, in_ms: Some(1_304) })),
        (11_416, fault(Fault::Heal)),
    ];
    replay(&MOVES_AND_AWAY, 7_572_102, &steps);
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

/// The deadline gets the stamp of the members' PERSIST, which is later than the count.
#[test]
fn an_expired_deadline_that_comes_back_spares_a_later_count() {
    let steps = [
        (2_337, fault(Fault::Split { side: 8 })),
        (3_839, on(3, Set { key_id: 4, text: "1_000", ends: Deadline::At(711) })),
        (5_853, on(0, CountFloat { key_id: 4, down: false })),
        (7_920, on(3, Count { key_id: 4, down: false })),
        (8_447, on(1, Expire { key_id: 4, in_ms: None })),
        (8_598, on(1, Swap)),
    ];
    replay(&AWAY_AND_RESTARTED, 7_642_060, &steps);
}

/// The node takes longer than `cluster-node-timeout` to store that it rejoins.
#[test]
fn a_consumer_group_keeps_its_position_over_a_rejoin() {
    let steps = [
        (1_045, on(2, Delivery { dice: 15_394_573_678_235_435_946 })),
        (1_074, on(0, Delivery { dice: 5_310_386_645_998_551_398 })),
        (1_081, on(1, Delivery { dice: 2_501_359_828_435_697_271 })),
        (1_234, on(0, Delivery { dice: 7_175_751_436_843_058_171 })),
        (1_294, on(0, Delivery { dice: 14_726_449_724_920_183_071 })),
        (1_384, on(0, Delivery { dice: 18_128_733_296_129_838_881 })),
        (1_385, fault(Fault::Forget { on: 2, node: 0 })),
        (1_427, on(0, Delivery { dice: 16_436_974_214_157_500_761 })),
        (1_518, on(0, Delivery { dice: 3_645_705_921_292_349_871 })),
        (3_080, on(0, Delivery { dice: 768_346_358_059_370_414 })),
    ];
    replay(&DELIVERY_AND_AWAY, 7_642_240, &steps);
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

/// Only the writes from before the rejoin can arrive late.
#[test]
fn a_write_after_a_rejoin_expires_with_its_key() {
    let steps = [
        (1_129, on(2, Insert { key_id: 7, members: 62, ends: MemberTtl::Keep })),
        (1_416, fault(Fault::Kill { node: 0 })),
        (1_493, fault(Fault::Start { node: 0 })),
        (2_132, fault(Fault::Forget { on: 0, node: 2 })),
        (2_171, on(3, Insert { key_id: 7, members: 35, ends: MemberTtl::IfNew(92) })),
        (2_945, on(0, Expire { key_id: 7, in_ms: Some(1_257) })),
        (3_588, on(2, Insert { key_id: 7, members: 2, ends: MemberTtl::Keep })),
    ];
    replay(&MOVES_AND_AWAY, 7_652_228, &steps);
}

/// Nothing can have expired when the last EXPIRE runs, so it belongs to the first incarnation.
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

/// The key ends as on one server. The oracle must not expect the first count back.
#[test]
fn a_count_stays_replaced_if_a_later_string_has_expired_undelivered() {
    let steps = [
        (2_736, on(1, Count { key_id: 10, down: false })),
        (2_844, on(2, Set { key_id: 10, text: "text", ends: Deadline::Clear })),
        (2_863, on(3, Insert { key_id: 9, members: 8, ends: MemberTtl::Keep })),
        (4_427, on(3, Set { key_id: 10, text: "-3", ends: Deadline::At(1_023) })),
        (5_830, on(0, Delete { key_id: 10 })),
        (5_847, on(2, Count { key_id: 10, down: false })),
        (6_027, fault(Fault::Split { side: 8 })),
        (13_981, fault(Fault::Heal)),
    ];
    replay(&MOVES_OF_THREE_AND_AWAY, 7_670_856, &steps);
}

/// The HSET of node 0 loses to one that is deleted. The others collect the field and set it again.
#[test]
fn the_dot_of_an_overwritten_and_deleted_field_is_reset_everywhere() {
    let steps = [
        (1_976, fault(Fault::Split { side: 1 })),
        (3_967, on(0, Typed { key_id: 30, dice: 7_458_252_235_095_211_862, ttl_max_ms: 0 })),
        (4_767, on(2, Typed { key_id: 30, dice: 17_497_831_462_920_184_486, ttl_max_ms: 0 })),
        (5_561, on(2, Typed { key_id: 30, dice: 11_860_750_108_346_765_837, ttl_max_ms: 0 })),
        (6_027, on(3, Typed { key_id: 30, dice: 6_511_213_144_460_770_571, ttl_max_ms: 0 })),
        (6_069, fault(Fault::Split { side: 9 })),
        (7_213, fault(Fault::Heal)),
        (7_623, fault(Fault::Persist { node: 1 })),
        (7_714, fault(Fault::Persist { node: 0 })),
        (7_953, fault(Fault::Split { side: 1 })),
        (8_454, on(3, Typed { key_id: 30, dice: 16_974_880_640_844_356_426, ttl_max_ms: 0 })),
        (9_873, on(2, Typed { key_id: 30, dice: 4_081_389_001_564_740_208, ttl_max_ms: 0 })),
        (10_635, on(2, Typed { key_id: 30, dice: 5_670_323_138_713_742_481, ttl_max_ms: 0 })),
    ];
    replay(&ABSENCES_OF_TYPES, 7_680_628, &steps);
}

/// Nodes 0 and 3 rejoin together, and node 0 ends a round with node 3 before a member answers.
#[test]
fn a_rejoining_node_does_not_take_another_one_for_the_members() {
    let steps = [
        (1_290, on(1, Typed { key_id: 28, dice: 18_361_969_769_315_839_396, ttl_max_ms: 1_500 })),
        (2_056, on(2, Typed { key_id: 35, dice: 12_275_662_426_041_893_347, ttl_max_ms: 1_500 })),
        (2_128, fault(Fault::Save { node: 0 })),
        (2_596, on(1, Set { key_id: 5, text: "text", ends: Deadline::Clear })),
        (2_848, fault(Fault::Persist { node: 0 })),
        (3_195, fault(Fault::Persist { node: 0 })),
        (3_520, on(1, Insert { key_id: 10, members: 51, ends: MemberTtl::In(Some(958)) })),
        (3_666, fault(Fault::Save { node: 1 })),
        (3_734, on(1, Set { key_id: 1, text: "-100", ends: Deadline::Keep })),
        (3_771, fault(Fault::Persist { node: 2 })),
        (4_023, fault(Fault::Split { side: 9 })),
        (4_526, on(1, Typed { key_id: 35, dice: 13_157_973_176_964_600_796, ttl_max_ms: 1_500 })),
        (4_684, fault(Fault::Start { node: 3 })),
        (5_306, on(1, Insert { key_id: 10, members: 16, ends: MemberTtl::Keep })),
        (5_368, fault(Fault::Persist { node: 1 })),
        (5_660, on(1, Insert { key_id: 10, members: 27, ends: MemberTtl::In(Some(1_454)) })),
        (5_886, fault(Fault::Save { node: 2 })),
        (5_923, on(0, CountPair)),
        (6_077, fault(Fault::Persist { node: 3 })),
        (6_211, on(1, Expire { key_id: 10, in_ms: Some(1_241) })),
        (6_277, on(3, Expire { key_id: 1, in_ms: Some(698) })),
        (6_400, fault(Fault::Persist { node: 0 })),
        (7_368, on(3, Count { key_id: 15, down: false })),
        (7_645, on(1, Set { key_id: 1, text: "7", ends: Deadline::Clear })),
        (7_998, on(1, Typed { key_id: 35, dice: 1_966_458_396_653_281_111, ttl_max_ms: 1_500 })),
        (8_077, on(0, Set { key_id: 1, text: "1_000", ends: Deadline::At(1_320) })),
        (8_179, fault(Fault::Persist { node: 2 })),
        (8_285, fault(Fault::Persist { node: 1 })),
        (8_635, on(1, Set { key_id: 1, text: "-100", ends: Deadline::Clear })),
        (8_885, on(0, Expire { key_id: 1, in_ms: Some(1_000_000_000) })),
        (9_442, fault(Fault::Persist { node: 2 })),
        (9_522, on(1, Insert { key_id: 10, members: 8, ends: MemberTtl::Keep })),
        (10_028, on(1, Set { key_id: 4, text: "7", ends: Deadline::Clear })),
        (10_671, fault(Fault::Heal)),
    ];
    replay(&AWAY_AND_EMPTIED, 7_692_343, &steps);
}

/// Node 0 has received the deadline of a bitmap, and not yet its bit.
#[test]
fn a_set_that_follows_an_expire_removes_the_bits_before_that() {
    let steps = [
        (691, fault(Fault::Split { side: 1 })),
        (5_504, on(1, Typed { key_id: 33, dice: 9_288_550_612_451_255_644, ttl_max_ms: 0 })),
        (6_460, on(1, Typed { key_id: 33, dice: 12_000_137_722_141_139_559, ttl_max_ms: 0 })),
        (7_654, fault(Fault::Heal)),
        (8_240, on(0, Typed { key_id: 33, dice: 17_821_422_731_773_916_101, ttl_max_ms: 0 })),
    ];
    replay(&ABSENCES_OF_TYPES, 7_701_759, &steps);
}

/// Node 0 is cut off before it knows that node 3 has the keys of their group.
#[test]
fn an_expired_string_stays_gone_when_the_count_before_it_comes_back() {
    let steps = [
        (1_324, fault(Fault::Cut { from: 0, to: 2 })),
        (1_448, on(2, Count { key_id: 4, down: true })),
        (3_699, fault(Fault::Split { side: 1 })),
        (4_232, on(1, Set { key_id: 4, text: "-100", ends: Deadline::Keep })),
        (4_302, on(2, Expire { key_id: 4, in_ms: Some(566) })),
        (11_394, fault(Fault::Heal)),
    ];
    replay(&MOVES_OF_THREE_AND_AWAY, 7_700_791, &steps);
}

/// Node 3 has all batches of node 0, and is removed with it.
#[test]
fn a_restarted_node_keeps_its_batches_although_its_own_side_has_them() {
    let steps = [
        (4_569, on(0, Count { key_id: 9, down: false })),
        (4_666, fault(Fault::Split { side: 9 })),
        (5_107, fault(Fault::Start { node: 3 })),
        (5_914, on(1, Expire { key_id: 9, in_ms: Some(744) })),
        (5_924, on(0, Count { key_id: 25, down: false })),
        (5_946, fault(Fault::Kill { node: 0 })),
        (8_335, fault(Fault::Persist { node: 3 })),
        (8_838, fault(Fault::Start { node: 0 })),
        (9_623, fault(Fault::Persist { node: 2 })),
        (9_792, fault(Fault::Persist { node: 1 })),
        (10_766, fault(Fault::Save { node: 4 })),
    ];
    replay(&AWAY_AND_RESTARTED, 7_710_474, &steps);
}

/// Of the writes of node 2, node 0 has received only the last one.
#[test]
fn a_flush_that_follows_a_cleared_bit_removes_the_bits_before_that() {
    let steps = [
        (167, fault(Fault::Split { side: 1 })),
        (7_081, on(2, Typed { key_id: 33, dice: 3_593_002_039_632_860_786, ttl_max_ms: 0 })),
        (8_877, on(2, Typed { key_id: 33, dice: 15_692_024_087_585_662_715, ttl_max_ms: 0 })),
        (10_547, on(1, Typed { key_id: 33, dice: 7_649_588_451_612_213_143, ttl_max_ms: 0 })),
        (10_715, fault(Fault::Heal)),
        (11_981, on(2, Typed { key_id: 33, dice: 5_237_761_881_130_521_847, ttl_max_ms: 0 })),
        (12_266, fault(Fault::Cut { from: 2, to: 0 })),
        (12_670, fault(Fault::Split { side: 5 })),
        (19_442, on(0, FlushAll)),
    ];
    replay(&ABSENCES_OF_TYPES, 7_711_177, &steps);
}

/// Node 0 writes more keys than it keeps baselines for.
#[test]
fn the_only_count_of_an_expired_key_may_come_back_without_baselines() {
    let steps = [
        (672, on(0, Count { key_id: 16, down: true })),
        (895, on(1, Expire { key_id: 16, in_ms: Some(1_417) })),
        (911, fault(Fault::Split { side: 1 })),
        (1_158, on(0, CountPair)),
        (7_472, fault(Fault::Heal)),
    ];
    replay(&AWAY_FOR_LONG, 7_711_787, &steps);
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

/// The writer of the later reservations has lost its data, so the oracle is unsure of the last one.
#[test]
fn a_reservation_counts_although_later_ones_were_deleted() {
    let steps = [
        (1_943, fault(Fault::Split { side: 10 })),
        (2_043, on(1, Typed { key_id: 41, dice: 8_401_939_870_121_738_597, ttl_max_ms: 1_500 })),
        (2_183, on(0, Typed { key_id: 41, dice: 11_765_591_663_440_280_399, ttl_max_ms: 1_500 })),
        (3_542, on(0, Typed { key_id: 42, dice: 4_082_822_225_938_243_904, ttl_max_ms: 1_500 })),
        (3_698, on(0, Typed { key_id: 41, dice: 15_741_559_705_576_018_193, ttl_max_ms: 1_500 })),
        (3_903, on(2, Typed { key_id: 41, dice: 5_118_257_787_785_181_407, ttl_max_ms: 1_500 })),
        (3_935, fault(Fault::Kill { node: 0 })),
        (4_913, fault(Fault::Start { node: 0 })),
        (8_429, fault(Fault::Heal)),
    ];
    replay(&Profile { trouble: TYPES_AWAY.trouble, ..LIMITS }, 7_711_404, &steps);
}
