//! Lists, sorted sets, hashes whose fields expire, streams, limits, bitmaps and HyperLogLogs: what
//! was added and not removed is present, what was removed by a command that had seen it is absent,
//! and all nodes show the same.

use crate::simulator::plan::{Action, Command, Fault};
use crate::simulator::profile::Profile;
use crate::simulator::profiles::{
    EXPIRING_MEMBERS, LIMITS, STREAMS, TYPES, TYPES_AWAY, TYPES_MISSED,
};
use crate::simulator::runner::{explore, replay, run};

#[test]
fn what_is_written_to_any_type_is_there() {
    explore("any_type", &TYPES);
}

#[test]
fn what_is_missed_is_made_up_for() {
    explore("missed", &TYPES_MISSED);
}

#[test]
fn all_types_stay_right_while_nodes_are_removed() {
    explore("all_types_stay_right", &TYPES_AWAY);
}

#[test]
fn a_write_beside_a_deadline_has_the_result_of_some_order() {
    for seed in [68_000_103, 68_000_353, 68_000_514] {
        assert_eq!(run(&TYPES.plan(seed)).err(), None, "seed {seed}");
    }
}

#[test]
fn removals_keep_members_entries_and_limits_right() {
    for (test, profile) in ["keep_members", "members_entries", "limits_right"].into_iter().zip([
        EXPIRING_MEMBERS,
        STREAMS,
        LIMITS,
    ]) {
        explore(test, &Profile { trouble: TYPES_AWAY.trouble, ..profile });
    }
}

#[test]
fn expired_writes_that_have_missed_the_writer_of_the_deadline_stay_expired() {
    assert_eq!(run(&TYPES.plan(69_000_636)).err(), None);
    let profile = Profile { trouble: TYPES_AWAY.trouble, ..EXPIRING_MEMBERS };
    assert_eq!(run(&profile.plan(69_000_258)).err(), None);
}

#[test]
fn a_new_key_outlives_a_deadline_that_a_slow_clock_has_not_reached() {
    assert_eq!(run(&TYPES.plan(69_002_280)).err(), None);
}

#[test]
fn a_new_deadline_brings_back_no_member() {
    explore("no_member", &EXPIRING_MEMBERS);
}

#[test]
fn entries_are_in_the_stream_until_they_are_deleted() {
    explore("entries", &STREAMS);
}

#[test]
fn what_is_taken_from_a_limit_counts_once() {
    explore("limits", &LIMITS);
}

/// One node removes a deadline while others see the key expire, so two generations exist. A bit
/// that is cleared then stays cleared when the newer one expires.
#[test]
fn a_cleared_bit_does_not_come_back_with_an_older_generation() {
    let typed = |key_id, dice| Command::Typed { key_id, dice, ttl_max_ms: 1_500 };
    let steps = [
        (659, Action::Command(0, typed(33, 8_469_564_032_154_988_651))),
        (1_455, Action::Command(2, typed(26, 3_050_754_775_759_489_073))),
        (1_599, Action::Command(3, typed(33, 1_669_314_321_439_862_188))),
        (2_486, Action::Command(0, typed(33, 16_216_474_841_609_276_215))),
        (2_694, Action::Command(2, typed(33, 6_709_121_604_591_765_048))),
        (2_964, Action::Fault(Fault::Split { side: 8 })),
        (3_159, Action::Command(1, typed(33, 296_735_840_192_985_859))),
        (3_554, Action::Command(3, typed(33, 13_702_171_297_359_842_293))),
        (3_584, Action::Command(1, typed(33, 10_431_438_213_212_431_084))),
        (4_120, Action::Command(3, typed(33, 18_077_782_316_380_340_945))),
    ];
    replay(&TYPES_AWAY, 351_264_790, &steps);
}

/// A deletion of two keys is forwarded to a node that has collected it.
#[test]
fn deleted_bits_that_are_forwarded_late_leave_the_digests_equal() {
    let typed = |key_id, dice| Command::Typed { key_id, dice, ttl_max_ms: 1_500 };
    let steps = [
        (2_787, Action::Command(0, typed(34, 6_458_982_956_455_631_071))),
        (3_752, Action::Command(0, typed(32, 15_312_248_461_882_403_568))),
        (4_001, Action::Command(0, Command::Flush { db: 2 })),
        (4_182, Action::Command(1, typed(32, 17_061_317_877_705_244_558))),
        (4_829, Action::Command(3, typed(34, 14_911_803_604_936_916))),
    ];
    replay(&TYPES, 103_595_891, &steps);
}

/// A new node has written to a key that has expired on the others. Its write and the expired
/// deadline both spread by rounds.
#[test]
fn a_round_that_hides_a_write_is_repeated() {
    let typed =
        |node, dice| Action::Command(node, Command::Typed { key_id: 37, dice, ttl_max_ms: 1_500 });
    let steps = [
        (352, Action::Fault(Fault::Split { side: 8 })),
        (670, typed(0, 1_565_793_951_313_377_829)),
        (1_228, typed(2, 3_135_622_310_104_831_418)),
        (1_542, typed(2, 12_352_882_098_291_976_595)),
        (2_035, typed(2, 12_235_605_521_495_830_062)),
        (3_033, typed(0, 9_234_220_865_721_557_922)),
        (3_797, typed(2, 1_403_409_157_858_498_844)),
        (3_868, typed(1, 1_616_419_614_836_225_554)),
        (4_014, Action::Fault(Fault::Kill { node: 1 })),
        (4_208, typed(2, 10_715_278_756_994_248_790)),
        (4_257, Action::Fault(Fault::Start { node: 1 })),
        (4_320, typed(0, 6_098_130_057_996_754_299)),
        (4_326, typed(3, 11_970_214_623_712_012_291)),
        (7_675, Action::Fault(Fault::Heal)),
    ];
    replay(&Profile { trouble: TYPES_AWAY.trouble, ..EXPIRING_MEMBERS }, 14_100_113, &steps);
}

/// A node has no batches from before it was met, so it proves nothing about these.
#[test]
fn what_a_new_member_has_does_not_prove_what_came_before() {
    let typed =
        |key_id, dice| Action::Command(1, Command::Typed { key_id, dice, ttl_max_ms: 1_500 });
    let steps = [
        (1_021, Action::Fault(Fault::Split { side: 5 })),
        (1_086, typed(36, 1_588_879_895_490_218_084)),
        (1_549, Action::Fault(Fault::Reset { a: 1, b: 0 })),
        (2_160, typed(27, 3_664_370_655_163_165_846)),
        (2_163, Action::Fault(Fault::Heal)),
        (2_289, Action::Fault(Fault::Kill { node: 1 })),
    ];
    replay(&TYPES, 237_251_651, &steps);
}

/// Each of two nodes that had not met has made its registers plain. A node that has heard of only
/// one of them deletes the key.
#[test]
fn a_deletion_that_saw_half_of_the_plain_registers_removes_none() {
    let typed = |node, key_id, dice| {
        Action::Command(node, Command::Typed { key_id, dice, ttl_max_ms: 1_500 })
    };
    let steps = [
        (509, Action::Fault(Fault::Split { side: 5 })),
        (1_723, typed(2, 34, 14_237_751_749_583_702_932)),
        (1_743, typed(1, 34, 8_559_113_686_877_481_791)),
        (1_894, typed(1, 35, 12_675_420_483_121_714_835)),
        (1_942, typed(3, 35, 18_158_262_428_058_441_306)),
        (2_362, Action::Fault(Fault::Heal)),
        (2_848, typed(0, 35, 12_294_769_275_931_867_519)),
    ];
    replay(&TYPES_AWAY, 800_000_153, &steps);
}

/// A PERSIST and a push at other nodes leave an element in two generations of the list.
#[test]
fn an_element_is_removed_from_all_generations() {
    let typed = |dice| Command::Typed { key_id: 27, dice, ttl_max_ms: 1_500 };
    let steps = [
        (1_418, Action::Command(1, typed(6_823_496_477_120_426_785))),
        (1_512, Action::Command(1, typed(15_410_403_350_619_896_669))),
        (2_205, Action::Command(2, typed(4_906_323_885_108_749_352))),
        (2_246, Action::Command(1, typed(10_605_789_208_080_653_046))),
        (2_418, Action::Command(2, typed(9_249_155_228_298_338_700))),
        (3_841, Action::Command(1, typed(1_698_233_919_539_033_208))),
    ];
    replay(&TYPES_MISSED, 760, &steps);
}

/// COPY adds the parts of a stream to what peers still need of the name's earlier value.
#[test]
fn a_stream_is_copied_to_a_name_that_was_deleted() {
    let typed = |key_id, dice| Command::Typed { key_id, dice, ttl_max_ms: 1_500 };
    let steps = [
        (1_173, Action::Command(1, typed(39, 13_314_147_508_626_561_023))),
        (1_445, Action::Command(2, typed(39, 12_265_812_908_339_956_793))),
        (1_460, Action::Command(3, typed(40, 16_090_151_991_275_626_426))),
        (1_955, Action::Command(1, typed(40, 5_178_698_477_731_059_653))),
    ];
    replay(&STREAMS, 3, &steps);
}

/// A node gets a small stream with the tombstones of a round, and never the batches of its writer.
#[test]
fn a_stream_that_comes_with_tombstones_has_no_gap() {
    let typed = |key_id, dice| Command::Typed { key_id, dice, ttl_max_ms: 1_500 };
    let steps = [
        (1_502, Action::Command(3, typed(39, 14_408_251_341_735_759_902))),
        (1_586, Action::Command(3, typed(40, 2_586_908_160_271_974_553))),
        (1_797, Action::Command(0, typed(40, 2_026_587_486_529_782_487))),
        (1_843, Action::Command(0, typed(40, 9_529_156_051_423_222_820))),
        (1_950, Action::Command(3, typed(40, 1_295_053_371_798_615_513))),
    ];
    replay(&STREAMS, 1_000_593, &steps);
}

/// The partition begins when only one side has agreed on a view with the third member.
#[test]
fn two_sides_do_not_remove_each_other_after_a_node_has_joined() {
    let faults = [
        (924, Fault::Kill { node: 1 }),
        (2_797, Fault::Start { node: 1 }),
        (3_155, Fault::Split { side: 9 }),
        (3_860, Fault::Start { node: 3 }),
        (9_689, Fault::Heal),
    ];
    replay(&TYPES_AWAY, 1_000_679, &faults.map(|(at_ms, fault)| (at_ms, Action::Fault(fault))));
}

/// A node deletes a HyperLogLog and loses that in a crash. It receives the registers again, and
/// must keep their timestamps until it has its own deletion back.
#[test]
fn registers_stay_deleted_when_their_deleter_crashes() {
    let steps = [
        (786, Action::Fault(Fault::Save { node: 1 })),
        (1_438, Action::Fault(Fault::Persist { node: 2 })),
        (
            1_766,
            Action::Command(
                0,
                Command::Typed { key_id: 33, dice: 8_069_397_309_259_002_655, ttl_max_ms: 1_500 },
            ),
        ),
        (1_925, Action::Fault(Fault::Persist { node: 2 })),
        (2_038, Action::Fault(Fault::Save { node: 0 })),
        (
            2_538,
            Action::Command(
                2,
                Command::Typed { key_id: 32, dice: 18_418_976_389_304_317_705, ttl_max_ms: 1_500 },
            ),
        ),
        (
            2_703,
            Action::Command(
                0,
                Command::Typed { key_id: 33, dice: 15_971_701_077_595_285_825, ttl_max_ms: 1_500 },
            ),
        ),
        (
            2_743,
            Action::Command(
                0,
                Command::Typed { key_id: 34, dice: 9_199_563_478_199_731_241, ttl_max_ms: 1_500 },
            ),
        ),
        (
            2_852,
            Action::Command(
                1,
                Command::Typed { key_id: 33, dice: 1_087_679_935_169_304_920, ttl_max_ms: 1_500 },
            ),
        ),
        (
            3_010,
            Action::Command(
                2,
                Command::Typed { key_id: 34, dice: 4_145_389_769_331_262_804, ttl_max_ms: 1_500 },
            ),
        ),
        (3_108, Action::Fault(Fault::Persist { node: 1 })),
        (3_405, Action::Fault(Fault::Kill { node: 2 })),
        (
            3_447,
            Action::Command(
                1,
                Command::Typed { key_id: 34, dice: 4_647_733_159_544_069_698, ttl_max_ms: 1_500 },
            ),
        ),
        (
            3_751,
            Action::Command(
                0,
                Command::Typed { key_id: 33, dice: 10_936_329_785_765_018_679, ttl_max_ms: 1_500 },
            ),
        ),
        (4_184, Action::Fault(Fault::Persist { node: 1 })),
        (4_336, Action::Fault(Fault::Start { node: 2 })),
        (4_780, Action::Fault(Fault::Persist { node: 2 })),
    ];
    replay(&TYPES, 4_001_451, &steps);
}

/// A node gets an entry through a third one, without the range that it covers, and its writer dies.
/// The group shows the same counters there.
#[test]
fn a_forwarded_entry_does_not_change_what_a_group_has_read() {
    let steps = [
        (
            279,
            Action::Command(
                2,
                Command::Typed { key_id: 39, dice: 6_007_057_528_206_131_882, ttl_max_ms: 1_500 },
            ),
        ),
        (368, Action::Fault(Fault::Split { side: 1 })),
        (
            454,
            Action::Command(
                2,
                Command::Typed { key_id: 39, dice: 3_755_884_230_425_946_508, ttl_max_ms: 1_500 },
            ),
        ),
        (
            497,
            Action::Command(
                2,
                Command::Typed { key_id: 40, dice: 12_638_431_802_566_290, ttl_max_ms: 1_500 },
            ),
        ),
        (
            736,
            Action::Command(
                3,
                Command::Typed { key_id: 39, dice: 5_264_677_639_263_383_629, ttl_max_ms: 1_500 },
            ),
        ),
        (869, Action::Fault(Fault::Persist { node: 2 })),
        (915, Action::Fault(Fault::Kill { node: 2 })),
        (946, Action::Fault(Fault::Wipe { node: 3 })),
        (
            1_107,
            Action::Command(
                1,
                Command::Typed { key_id: 40, dice: 7_939_957_884_722_016_367, ttl_max_ms: 1_500 },
            ),
        ),
    ];
    replay(&STREAMS, 10_000_212, &steps);
}

/// A field has expired on node 1 when node 2 compares digests with it. A concurrent write revives
/// the field before node 2 asks for tombstones.
#[test]
fn a_field_that_is_revived_in_a_round_reaches_the_asking_node() {
    let typed = |dice| Command::Typed { key_id: 31, dice, ttl_max_ms: 1_500 };
    let steps = [
        (1_801, Action::Command(1, typed(7_937_006_055_913_254_479))),
        (2_810, Action::Command(2, typed(1_155_083_629_840_079_299))),
        (2_848, Action::Command(1, typed(2_594_706_512_814_965_869))),
    ];
    replay(&TYPES_MISSED, 102_476_234, &steps);
    assert_eq!(run(&TYPES_MISSED.plan(102_476_234)).err(), None);
}

/// In the first schedule a node whose clock is behind writes to a stream that another one has
/// created again. In the second a count races the deadline of its score, and a DEL.
#[test]
fn a_write_that_races_a_new_creation_need_not_end_with_the_old_deadline() {
    assert_eq!(run(&STREAMS.plan(106_300_092)).err(), None);
    assert_eq!(run(&TYPES_MISSED.plan(106_400_100)).err(), None);
}
