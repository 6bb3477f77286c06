//! A count that is repeated with ONCE counts once, an entry that is repeated with IDMP is there
//! once, and each reader and consumer group of a stream gets each entry once.

use crate::simulator::plan::{Action, Command, Fault};
use crate::simulator::profiles::{DELIVERY, DELIVERY_AND_AWAY, DELIVERY_AND_MOVES};
use crate::simulator::runner::{explore, replay};

#[test]
fn once_under_all_faults() {
    explore("once_under_all", &DELIVERY);
}

#[test]
fn once_while_nodes_are_removed() {
    explore("once_while_nodes", &DELIVERY_AND_AWAY);
}

#[test]
fn once_while_keys_move() {
    explore("once_while_keys", &DELIVERY_AND_MOVES);
}

/// A node hears of the highest id by a trim, and gets the entry with that id after a lower one.
#[test]
fn a_reader_gets_an_entry_whose_id_was_known_before() {
    let steps = [
        (328, Action::Fault(Fault::Cut { from: 2, to: 0 })),
        (418, Action::Command(2, Command::Delivery { dice: 1_069_869_563_097_480_406 })),
        (420, Action::Command(2, Command::Delivery { dice: 4_282_400_545_225_935_389 })),
        (559, Action::Command(2, Command::Delivery { dice: 13_823_240_364_430_858_475 })),
        (566, Action::Fault(Fault::Heal)),
        (583, Action::Command(1, Command::Delivery { dice: 17_336_477_150_170_111_228 })),
        (636, Action::Command(0, Command::Delivery { dice: 6_029_707_071_663_205_429 })),
    ];
    replay(&DELIVERY_AND_AWAY, 6_000_032, &steps);
}

/// A node of another group gets the stream after it has reported that it has no foreign keys.
#[test]
fn a_late_copy_in_another_group_does_not_undo_a_trim() {
    let steps = [
        (417, Action::Command(2, Command::Delivery { dice: 1_177_974_638_160_894_715 })),
        (431, Action::Command(3, Command::Delivery { dice: 39_240_165_957_978_526 })),
        (486, Action::Command(3, Command::Delivery { dice: 14_941_474_753_594_360_023 })),
        (792, Action::Command(2, Command::Delivery { dice: 11_354_196_177_391_855_924 })),
        (1_164, Action::Fault(Fault::Cut { from: 0, to: 3 })),
        (1_183, Action::Command(3, Command::Delivery { dice: 4_005_136_217_006_210_606 })),
        (1_328, Action::Command(0, Command::Delivery { dice: 6_069_457_046_912_186_555 })),
        (1_367, Action::Command(0, Command::Delivery { dice: 5_203_960_983_222_033_394 })),
        (1_389, Action::Command(1, Command::Delivery { dice: 11_008_435_784_194_406_981 })),
        (1_508, Action::Command(2, Command::Delivery { dice: 17_175_780_629_628_210_679 })),
        (1_541, Action::Command(1, Command::Delivery { dice: 22_464_610_136_962_534 })),
        (1_641, Action::Fault(Fault::Heal)),
        (1_683, Action::Command(1, Command::Delivery { dice: 6_864_810_358_424_326_445 })),
        (1_729, Action::Command(3, Command::Delivery { dice: 12_492_571_217_202_871_751 })),
        (1_755, Action::Command(0, Command::Delivery { dice: 16_962_974_304_560_647_765 })),
        (1_774, Action::Command(1, Command::Delivery { dice: 14_523_888_011_453_952_793 })),
        (1_959, Action::Command(2, Command::Delivery { dice: 9_338_883_768_385_466_349 })),
        (1_967, Action::Command(0, Command::Delivery { dice: 108_653_250_771_159_129 })),
        (2_197, Action::Command(2, Command::Delivery { dice: 18_133_882_863_340_751_315 })),
        (2_400, Action::Command(3, Command::Delivery { dice: 6_227_053_865_066_861_797 })),
        (2_484, Action::Command(2, Command::Delivery { dice: 16_940_773_915_625_187_047 })),
        (2_500, Action::Command(3, Command::Delivery { dice: 3_911_351_889_482_200_859 })),
        (2_557, Action::Command(1, Command::Delivery { dice: 9_738_745_045_917_270_592 })),
        (2_742, Action::Command(2, Command::Delivery { dice: 17_908_586_941_243_221_728 })),
        (2_830, Action::Command(1, Command::Delivery { dice: 2_432_801_977_374_676_361 })),
        (2_830, Action::Command(3, Command::Delivery { dice: 7_903_869_150_826_423_148 })),
    ];
    replay(&DELIVERY_AND_MOVES, 7_000_657, &steps);
}

/// A node trims the stream while it lacks the first entry, which therefore stays.
#[test]
fn lag_is_right_after_a_trim_that_has_missed_an_entry() {
    let steps = [
        (591, Action::Fault(Fault::Split { side: 11 })),
        (1_471, Action::Command(1, Command::Delivery { dice: 771_475_541_831_517_220 })),
        (1_609, Action::Command(0, Command::Delivery { dice: 12_618_040_580_853_296_663 })),
        (2_013, Action::Fault(Fault::Heal)),
        (2_125, Action::Command(0, Command::Delivery { dice: 10_959_789_064_469_849_786 })),
        (2_366, Action::Command(1, Command::Delivery { dice: 10_904_982_791_987_125_699 })),
        (2_380, Action::Command(1, Command::Delivery { dice: 15_884_380_146_602_931_947 })),
        (2_395, Action::Command(2, Command::Delivery { dice: 9_424_566_591_703_503_961 })),
    ];
    replay(&DELIVERY_AND_MOVES, 7_001_903, &steps);
}

/// A late entry splits the note on two others, next to the id of a deleted entry at which a reader
/// has stopped.
#[test]
fn a_reader_is_not_moved_to_the_edge_of_a_split_note() {
    let steps = [
        (258, Action::Command(1, Command::Delivery { dice: 16_263_990_352_652_830_046 })),
        (360, Action::Command(1, Command::Delivery { dice: 1_897_793_580_533_357_599 })),
        (388, Action::Command(3, Command::Delivery { dice: 6_224_253_461_533_201_598 })),
        (531, Action::Command(0, Command::Delivery { dice: 14_474_421_687_023_607_245 })),
        (535, Action::Command(2, Command::Delivery { dice: 1_898_058_725_133_284_195 })),
        (553, Action::Command(0, Command::Delivery { dice: 8_908_616_196_676_145_181 })),
        (586, Action::Command(2, Command::Delivery { dice: 4_228_811_891_137_425_582 })),
        (611, Action::Command(3, Command::Delivery { dice: 3_511_482_760_936_756_994 })),
        (615, Action::Fault(Fault::Loss { permille: 157 })),
        (666, Action::Fault(Fault::Cut { from: 3, to: 0 })),
        (709, Action::Command(3, Command::Delivery { dice: 15_578_524_540_007_978_417 })),
        (729, Action::Command(0, Command::Delivery { dice: 8_548_926_823_641_498_264 })),
        (771, Action::Fault(Fault::Reorder { permille: 79 })),
        (880, Action::Command(3, Command::Delivery { dice: 15_527_315_019_050_635_295 })),
        (992, Action::Command(2, Command::Delivery { dice: 14_349_097_895_690_379_414 })),
        (1_354, Action::Command(2, Command::Delivery { dice: 15_709_372_409_671_495_398 })),
        (1_537, Action::Command(1, Command::Delivery { dice: 4_456_269_023_827_869_995 })),
    ];
    replay(&DELIVERY, 10_402_368, &steps);
}

/// A node trims an entry while it is alone, and collects the tombstone. Nodes that it meets later
/// must not get the entry from an earlier batch, and send it back.
#[test]
fn what_a_lone_node_has_collected_does_not_return_from_its_batches() {
    let steps = [
        (816, Action::Command(2, Command::Delivery { dice: 15_667_486_958_064_713_526 })),
        (1_580, Action::Command(2, Command::Delivery { dice: 530_970_133_885_841_043 })),
        (1_887, Action::Command(0, Command::Delivery { dice: 15_355_905_876_176_602_246 })),
        (1_924, Action::Fault(Fault::Kill { node: 0 })),
        (2_071, Action::Fault(Fault::Split { side: 10 })),
        (2_596, Action::Fault(Fault::Start { node: 3 })),
        (3_601, Action::Command(3, Command::Delivery { dice: 8_402_182_976_290_530_561 })),
        (3_603, Action::Command(3, Command::Delivery { dice: 1_839_836_105_157_975_987 })),
        (3_606, Action::Command(3, Command::Delivery { dice: 914_545_471_251_765_799 })),
        (3_722, Action::Fault(Fault::Start { node: 0 })),
        (3_909, Action::Command(3, Command::Delivery { dice: 18_328_928_321_188_802_416 })),
        (4_031, Action::Command(3, Command::Delivery { dice: 18_333_194_005_434_589_511 })),
        (9_022, Action::Fault(Fault::Heal)),
    ];
    replay(&DELIVERY_AND_AWAY, 10_401_172, &steps);
}

/// A node that has missed an entry adds it again under its token. The first one is removed, and
/// does not count for the lag.
#[test]
fn an_entry_that_is_repeated_beyond_a_gap_counts_once_for_the_lag() {
    let steps = [
        (1_174, Action::Command(3, Command::Delivery { dice: 12_513_809_852_105_122_632 })),
        (1_329, Action::Command(2, Command::Delivery { dice: 4_569_002_062_635_235_457 })),
        (1_694, Action::Fault(Fault::Pause { node: 0, for_ms: 2_115 })),
        (3_391, Action::Command(2, Command::Delivery { dice: 338_857_226_748_830_802 })),
        (3_665, Action::Command(2, Command::Delivery { dice: 17_853_358_767_755_648_743 })),
        (3_897, Action::Command(0, Command::Delivery { dice: 18_201_059_528_850_992_803 })),
    ];
    replay(&DELIVERY_AND_MOVES, 10_601_951, &steps);
}

/// Only a node that is then removed gets the later count, whose writer loses it in a crash.
#[test]
fn a_removed_node_does_not_cancel_a_count_for_one_that_is_lost() {
    let steps = [
        (893, Action::Fault(Fault::Split { side: 4 })),
        (1_561, Action::Command(0, Command::Delivery { dice: 205_336_025_078_338_955 })),
        (1_905, Action::Command(2, Command::Delivery { dice: 10_933_591_772_331_720_767 })),
        (1_923, Action::Fault(Fault::Kill { node: 0 })),
        (2_489, Action::Fault(Fault::Split { side: 1 })),
        (2_949, Action::Fault(Fault::Start { node: 0 })),
        (5_911, Action::Fault(Fault::Heal)),
    ];
    replay(&DELIVERY_AND_AWAY, 12_401_838, &steps);
}

/// A new node gets the count with a later one, and the writer loses its data before the record has
/// followed.
#[test]
fn a_count_without_its_record_is_counted_again() {
    let steps = [
        (435, Action::Fault(Fault::Slow { from: 2, to: 0, bytes_per_ms: Some(1) })),
        (437, Action::Command(0, Command::Delivery { dice: 14_813_339_429_847_965_169 })),
        (437, Action::Fault(Fault::Cut { from: 0, to: 1 })),
        (544, Action::Fault(Fault::Start { node: 2 })),
        (561, Action::Command(0, Command::Delivery { dice: 5_163_018_609_298_068_452 })),
        (880, Action::Fault(Fault::Wipe { node: 0 })),
        (1_642, Action::Command(1, Command::Delivery { dice: 2_355_740_279_767_261_585 })),
        (1_939, Action::Fault(Fault::Heal)),
    ];
    replay(&DELIVERY, 12_500_313, &steps);
}

/// A node trims entries that have arrived in a page before the ledger of their writer.
#[test]
fn entries_that_are_trimmed_before_their_ledger_arrives_count_once() {
    let steps = [
        (1_048, Action::Command(1, Command::Delivery { dice: 6_527_233_362_122_188_181 })),
        (1_094, Action::Command(2, Command::Delivery { dice: 13_835_031_066_558_760_403 })),
        (1_172, Action::Command(2, Command::Delivery { dice: 10_534_634_425_330_523_083 })),
        (1_346, Action::Command(1, Command::Delivery { dice: 858_672_055_685_945_540 })),
    ];
    replay(&DELIVERY, 74_000_075, &steps);
}
