//! Commands that race with a slow delivery in a way that one random schedule in thousands has.

use crate::simulator::plan::Action::{Command as on, Fault as fault};
use crate::simulator::plan::Command::{Delivery, Insert, Typed};
use crate::simulator::plan::{Fault, MemberTtl};
use crate::simulator::profile::Profile;
use crate::simulator::profiles::{DELIVERY, RESTARTS, TYPES, TYPES_MISSED};
use crate::simulator::runner::{replay, run};

/// Node 0 delivers entries while it still has some of those that node 2 has trimmed.
#[test]
fn lag_is_exact_after_a_delivery_amid_the_pages_of_a_trim() {
    let steps = [
        (1_639, on(0, Delivery { dice: 11_747_023_692_878_133_626 })),
        (1_718, fault(Fault::Persist { node: 0 })),
        (1_745, on(2, Delivery { dice: 13_497_938_293_174_262_066 })),
        (1_765, on(2, Delivery { dice: 11_441_201_352_106_052_261 })),
        (2_025, on(0, Delivery { dice: 10_505_404_649_721_505_408 })),
        (2_050, on(1, Delivery { dice: 5_625_927_988_673_153_342 })),
        (2_166, fault(Fault::Persist { node: 1 })),
        (2_257, on(1, Delivery { dice: 6_239_158_468_102_230_133 })),
        (2_317, fault(Fault::Cut { from: 2, to: 0 })),
        (2_332, on(0, Delivery { dice: 10_494_765_404_036_185_942 })),
        (2_375, on(0, Delivery { dice: 3_013_941_716_037_326_336 })),
        (2_526, on(2, Delivery { dice: 17_925_156_420_944_651_958 })),
        (2_657, on(0, Delivery { dice: 12_741_120_473_224_963_110 })),
        (2_741, on(0, Delivery { dice: 13_380_774_373_389_919_743 })),
        (2_886, on(0, Delivery { dice: 8_908_141_132_157_085_889 })),
        (3_030, on(2, Delivery { dice: 1_907_466_099_549_676_662 })),
        (3_088, fault(Fault::Heal)),
        (3_306, on(2, Delivery { dice: 7_463_839_322_382_498_888 })),
        (3_633, on(0, Delivery { dice: 4_482_972_282_387_261_942 })),
    ];
    replay(&DELIVERY, 7_710_667, &steps);
}

/// Node 0 needs a second to store its EXPIRE, and node 1 writes to the key meanwhile.
#[test]
fn a_deadline_waits_for_the_disk_of_its_node() {
    let steps = [
        (723, on(2, Typed { key_id: 33, dice: 6_065_251_959_148_796_212, ttl_max_ms: 1_500 })),
        (924, on(1, Typed { key_id: 33, dice: 2_674_924_914_650_961_781, ttl_max_ms: 1_500 })),
        (1_067, on(0, Typed { key_id: 33, dice: 13_166_265_034_075_502_686, ttl_max_ms: 1_500 })),
        (1_154, on(0, Typed { key_id: 27, dice: 12_668_677_562_154_885_498, ttl_max_ms: 1_500 })),
        (1_284, on(0, Typed { key_id: 27, dice: 164_339_393_042_227_460, ttl_max_ms: 1_500 })),
        (2_203, on(1, Typed { key_id: 27, dice: 13_039_049_042_485_127_433, ttl_max_ms: 1_500 })),
    ];
    replay(&TYPES, 7_711_414, &steps);
}

/// Node 1 deletes key 35 and creates it again, while node 0 gives the old value a deadline.
#[test]
fn a_key_that_is_created_beside_an_expire_need_not_end() {
    let steps = [
        (346, on(2, Typed { key_id: 33, dice: 80_251_335_026_250_738, ttl_max_ms: 1_500 })),
        (679, on(2, Typed { key_id: 30, dice: 756_248_461_752_493_867, ttl_max_ms: 1_500 })),
        (748, on(1, Typed { key_id: 30, dice: 12_499_255_719_145_875_030, ttl_max_ms: 1_500 })),
        (837, on(0, Typed { key_id: 30, dice: 7_165_583_330_271_958_227, ttl_max_ms: 1_500 })),
        (893, fault(Fault::Reset { a: 1, b: 2 })),
        (943, on(1, Typed { key_id: 35, dice: 1_051_767_515_553_392_069, ttl_max_ms: 1_500 })),
        (1_159, fault(Fault::Reorder { permille: 48 })),
        (1_183, on(2, Typed { key_id: 35, dice: 4_716_983_526_227_434_894, ttl_max_ms: 1_500 })),
        (1_547, on(0, Typed { key_id: 35, dice: 10_598_151_274_254_064_029, ttl_max_ms: 1_500 })),
        (1_560, on(0, Typed { key_id: 33, dice: 1_812_808_081_972_329_829, ttl_max_ms: 1_500 })),
        (1_571, fault(Fault::Reorder { permille: 0 })),
        (1_599, fault(Fault::Split { side: 2 })),
        (1_708, on(0, Typed { key_id: 35, dice: 6_990_562_369_982_979_566, ttl_max_ms: 1_500 })),
        (1_774, on(1, Typed { key_id: 33, dice: 14_000_337_869_685_267_966, ttl_max_ms: 1_500 })),
        (1_851, on(0, Typed { key_id: 35, dice: 6_164_987_385_052_950_191, ttl_max_ms: 1_500 })),
        (2_005, fault(Fault::Reset { a: 2, b: 1 })),
        (2_200, fault(Fault::Heal)),
        (2_659, on(2, Typed { key_id: 33, dice: 12_633_463_156_420_252_885, ttl_max_ms: 1_500 })),
        (2_763, on(1, Typed { key_id: 35, dice: 11_506_013_872_671_462_433, ttl_max_ms: 1_500 })),
        (2_920, on(1, Typed { key_id: 35, dice: 1_747_017_116_991_041_017, ttl_max_ms: 1_500 })),
        (2_966, on(0, Typed { key_id: 35, dice: 10_853_519_285_625_806_908, ttl_max_ms: 1_500 })),
        (3_096, on(1, Typed { key_id: 35, dice: 4_775_979_084_400_041_936, ttl_max_ms: 1_500 })),
    ];
    replay(&TYPES_MISSED, 7_711_666, &steps);
    assert_eq!(run(&TYPES_MISSED.plan(7_711_666)).err(), None);
}

#[test]
fn a_crash_amid_the_pages_of_a_set_may_leave_some_members_of_a_command() {
    assert_eq!(run(&RESTARTS.plan(7_712_060)).err(), None);
}

/// The write is only on the disk of node 0, which is never started again.
#[test]
fn a_node_that_crashes_while_it_leaves_may_lose_its_last_write() {
    let steps = [
        (1_490, on(0, Insert { key_id: 8, members: 16, ends: MemberTtl::Keep })),
        (1_553, fault(Fault::Leave { node: 0 })),
        (1_716, fault(Fault::Kill { node: 0 })),
    ];
    replay(&Profile::ALL, 7_731_421, &steps);
}
