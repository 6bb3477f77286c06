//! A node that was away until the others removed it rejoins with everything that only it had
//! contributed, and with nothing that was deleted meanwhile: rule R8 in
//! `docs/design/replication.md`.

use crate::rare_limits::{gap, plain, removal};
use crate::seeds::seeds;
use crate::simulator::keys::key_id_of;
use crate::simulator::oracle::View;
use crate::simulator::plan::{Action, Command, Fault, MemberTtl, Plan, Setting, Step};
use crate::simulator::profiles::{
    AWAY, AWAY_AND_EMPTIED, AWAY_AND_RESTARTED, AWAY_FOR_LONG, DELIVERY_AND_AWAY, TYPES_AWAY,
};
use crate::simulator::runner::{explore, fix_hash_seed, replay, replay_in, run};
use crate::simulator::world::World;
use headcount_crdt::Deadline;

#[test]
fn who_was_removed_comes_back() {
    explore("comeback", &AWAY);
}

#[test]
fn who_was_removed_after_a_restart_comes_back() {
    explore("restart", &AWAY_AND_RESTARTED);
}

#[test]
fn who_has_lost_count_of_what_it_told_comes_back() {
    explore("lost_count", &AWAY_FOR_LONG);
}

#[test]
fn who_comes_back_may_lose_its_data() {
    explore("may_lose_its_data", &AWAY_AND_EMPTIED);
}

/// Node 2 runs its commands before, in and after a gap in its batches, which the others cannot
/// close before it is cut off.
#[test]
fn who_was_removed_during_a_catch_up_comes_back() {
    for seed in seeds(12).chain([10, 489, 495, 550, 1_576, 7_610_112, 7_692_138]) {
        let random = [&AWAY, &TYPES_AWAY, &DELIVERY_AND_AWAY][seed as usize % 3].plan(seed);
        let mut steps = [&gap()[..], &removal()].concat();
        for Step { at_ms, action } in random.steps {
            let Action::Command(node, command) = action else { continue };
            let (node, at_ms) = match at_ms % 8 {
                0..3 => (2, 2_800 + at_ms % 170),
                3 => (2, 1_200 + at_ms % 3_000),
                _ => (node % 2, 2_000 + at_ms % 8_000),
            };
            steps.push((at_ms, Action::Command(node, command)));
        }
        steps.sort_by_key(|(at_ms, _)| *at_ms);
        replay_in(Setting { window_bytes: 2_000, ..plain() }, seed, &steps);
    }
}

#[test]
fn what_was_removed_stays_so_although_the_members_lack_an_earlier_batch() {
    for remove in [Command::Expire { key_id: 0, in_ms: Some(2_000) }, Command::Delete { key_id: 0 }]
    {
        let count = |key_id| Action::Command(2, Command::Count { key_id, down: false });
        let mut steps = [&gap()[..], &removal()].concat();
        steps.extend([(1_900, count(1)), (2_750, count(0)), (3_500, Action::Command(0, remove))]);
        steps.sort_by_key(|(at_ms, _)| *at_ms);
        (0..5).for_each(|seed| replay_in(Setting { window_bytes: 2_000, ..plain() }, seed, &steps));
    }
}

#[test]
fn tombstones_wait_for_the_writes_of_a_node_that_rejoins() {
    assert_eq!(run(&AWAY_AND_EMPTIED.plan(7_520_152)).err(), None);
    assert_eq!(run(&AWAY_AND_RESTARTED.plan(7_520_226)).err(), None);
}

#[test]
fn any_number_of_drains_may_be_lost_with_all_their_copies() {
    assert_eq!(run(&AWAY_AND_EMPTIED.plan(68_000_256)).err(), None);
}

/// A partitioned node counts and is removed. It rejoins and brings what the others may lack. The
/// count must be right whenever the node is killed after that.
#[test]
fn what_is_brought_back_counts_once_whenever_the_node_ends() {
    let node = 2;
    let before = [
        (500, Action::Fault(Fault::Split { side: 2 })),
        (3_300, Action::Command(node, Command::Count { key_id: key_id_of(0, 0), down: true })),
        (4_100, Action::Fault(Fault::Persist { node })),
        (4_400, Action::Fault(Fault::Kill { node })),
        (4_500, Action::Fault(Fault::Heal)),
        (5_700, Action::Fault(Fault::Start { node })),
    ];
    let setting = AWAY_AND_RESTARTED.plan(0).setting;
    let setting = Setting {
        nodes: 3,
        skew_ms: vec![0; setting.skew_ms.len()],
        delay_ms: (1, 20),
        buffer_bytes: 100_000,
        durable: true,
        tick_ms: 50,
        window_bytes: 500,
        sync_interval_ms: 5_000,
        forget_after_ms: 4_000,
        ..setting
    };
    for end_ms in (5_720..6_400).step_by(20) {
        let steps = before.iter().cloned().chain([(end_ms, Action::Fault(Fault::Kill { node }))]);
        let steps = steps.map(|(at_ms, action)| Step { at_ms, action }).collect();
        let plan = Plan { seed: end_ms, setting: setting.clone(), steps };
        if let Err(error) = run(&plan) {
            panic!("it ends at {end_ms} ms: {error}");
        }
    }
}

/// A node that starts beyond the partition meets the removed node before the members do. So it has
/// what the removed node brings back, and has to rejoin as well, with all that it has written
/// alone.
#[test]
fn what_a_newcomer_has_of_a_removed_node_counts_once() {
    let count = Command::CountFloat { key_id: 3, down: false };
    let bit = Command::Typed { key_id: 33, dice: 7_982_541_710_514_039_933, ttl_max_ms: 1_500 };
    for (at_ms, node, command) in [(3_633, 0, count), (3_200, 2, bit)] {
        let steps = [
            (1_058, Action::Fault(Fault::Split { side: 1 })),
            (at_ms, Action::Command(node, command)),
            (7_229, Action::Fault(Fault::Heal)),
        ];
        replay(&AWAY, 526_116_167, &steps);
    }
}

/// A member restarts from a snapshot in which the removed node is still a member, and lets it in.
#[test]
fn what_a_restarted_member_has_of_a_removed_node_counts_once() {
    let steps = [
        (1_476, Action::Command(0, Command::CountFloat { key_id: 3, down: false })),
        (1_498, Action::Fault(Fault::Split { side: 1 })),
        (7_171, Action::Fault(Fault::Kill { node: 1 })),
        (8_558, Action::Fault(Fault::Split { side: 10 })),
        (8_584, Action::Fault(Fault::Start { node: 1 })),
        (9_223, Action::Fault(Fault::Heal)),
    ];
    replay(&AWAY_AND_RESTARTED, 237_251_579, &steps);
}

/// A set with a later creation stamp hides a counter. It has expired everywhere when a removed node
/// brings back an earlier set under the same name.
#[test]
fn what_has_expired_hides_no_other_type() {
    let insert = |members, ends| Command::Insert { key_id: 10, members, ends };
    let steps = [
        (203, Action::Command(1, insert(2, MemberTtl::Keep))),
        (232, Action::Fault(Fault::Split { side: 18 })),
        (410, Action::Command(0, Command::Count { key_id: 10, down: true })),
        (1_042, Action::Command(3, insert(44, MemberTtl::IfNew(97)))),
        (8_970, Action::Fault(Fault::Heal)),
    ];
    replay(&AWAY, 700_000_108, &steps);
}

/// Members of a set have expired on all nodes when one comes that had added them, too, before it
/// met any other. A deadline ends only what had been seen, so these additions live.
#[test]
fn what_a_newcomer_has_added_survives_the_deadlines_of_others() {
    let insert = |members, ends| Command::Insert { key_id: 7, members, ends };
    let typed = Command::Typed { key_id: 35, dice: 16_199_066_923_305_946_024, ttl_max_ms: 1_500 };
    let steps = [
        (1_351, Action::Fault(Fault::Split { side: 24 })),
        (3_028, Action::Command(2, insert(10, MemberTtl::IfNew(779)))),
        (3_572, Action::Command(3, insert(31, MemberTtl::In(None)))),
        (3_695, Action::Command(2, typed)),
        (3_813, Action::Command(0, insert(59, MemberTtl::IfNew(1_000_000_000)))),
        (6_974, Action::Fault(Fault::Heal)),
    ];
    replay(&AWAY, 663_501_001, &steps);
}

/// The members had received a count in a round of anti-entropy, but not the batch with it, and then
/// deleted it.
#[test]
fn what_was_deleted_does_not_come_back_with_its_writer() {
    let typed = Command::Typed { key_id: 27, dice: 12_007_997_639_736_197_100, ttl_max_ms: 1_500 };
    let steps = [
        (1_022, Action::Command(0, typed)),
        (1_068, Action::Command(1, Command::Count { key_id: 17, down: true })),
        (2_058, Action::Command(0, Command::Count { key_id: 6, down: false })),
        (2_675, Action::Command(1, Command::CountFloat { key_id: 4, down: true })),
        (2_729, Action::Command(1, Command::Rename { from: 17, to: 6 })),
        (
            2_737,
            Action::Command(0, Command::Insert { key_id: 8, members: 32, ends: MemberTtl::Keep }),
        ),
        (2_968, Action::Command(0, Command::Count { key_id: 4, down: false })),
        (3_122, Action::Fault(Fault::Split { side: 9 })),
        (3_480, Action::Command(1, Command::Delete { key_id: 4 })),
        (10_168, Action::Fault(Fault::Heal)),
    ];
    replay(&AWAY, 910_000_201, &steps);
}

/// A node gives its data to a newcomer beyond the partition, loses it, and gets it back as a new
/// incarnation. That one has met no removed node itself.
#[test]
fn what_was_deleted_does_not_come_back_through_a_newcomer() {
    let steps = [
        (1_070, Action::Command(2, Command::Count { key_id: 1, down: false })),
        (2_464, Action::Fault(Fault::Split { side: 17 })),
        (3_016, Action::Fault(Fault::Start { node: 4 })),
        (3_820, Action::Fault(Fault::Wipe { node: 0 })),
        (4_700, Action::Fault(Fault::Start { node: 0 })),
        (4_968, Action::Command(1, Command::Delete { key_id: 1 })),
        (9_350, Action::Fault(Fault::Heal)),
    ];
    replay(&AWAY_AND_EMPTIED, 2_540, &steps);
}

/// Two nodes are removed at once. The first is refused by the second, which alone has its write and
/// does not know yet that it is removed, too.
#[test]
fn a_write_that_only_another_removed_node_has_received_is_kept() {
    let steps = [
        (1_456, Action::Fault(Fault::Persist { node: 3 })),
        (3_498, Action::Fault(Fault::Split { side: 17 })),
        (3_616, Action::Fault(Fault::Start { node: 4 })),
        (7_824, Action::Fault(Fault::Heal)),
        (7_861, Action::Fault(Fault::Split { side: 1 })),
        (8_960, Action::Fault(Fault::Split { side: 11 })),
        (9_121, Action::Command(1, Command::Count { key_id: 24, down: false })),
        (9_219, Action::Fault(Fault::Heal)),
    ];
    replay(&AWAY_AND_RESTARTED, 10_735, &steps);
}

/// Two nodes are removed at once. The second is refused by the first, which has just dropped its
/// data and so knows nothing of what the members had received.
#[test]
fn a_node_that_is_rejoining_does_not_say_what_the_members_lack() {
    let setting =
        Setting { nodes: 5, delay_ms: (1, 20), window_bytes: 100_000, ..AWAY.plan(0).setting };
    let steps = [
        (2_000, Action::Command(4, Command::Count { key_id: 0, down: false })),
        (6_000, Action::Fault(Fault::Split { side: 24 })),
        (6_500, Action::Command(0, Command::Delete { key_id: 0 })),
        (7_000, Action::Fault(Fault::Forget { on: 0, node: 3 })),
        (7_000, Action::Fault(Fault::Forget { on: 0, node: 4 })),
        (12_000, Action::Fault(Fault::Heal)),
    ];
    let cuts = (0..3).map(|to| (12_000, Action::Fault(Fault::Cut { from: 4, to })));
    let before: Vec<_> = steps.into_iter().chain(cuts).collect();
    for at_ms in (12_020..13_500).step_by(20) {
        let after = [(at_ms, Fault::Split { side: 24 }), (18_000, Fault::Heal)];
        let after = after.map(|(at_ms, fault)| (at_ms, Action::Fault(fault)));
        replay_in(setting.clone(), 0, &[&before[..], &after].concat());
    }
}

/// The members have deleted a key with a later deadline, and collected it. One gets the removed
/// deadline back from its log, before or after the node returns.
#[test]
fn a_deadline_outlasts_the_tombstones_of_every_member() {
    let count = Command::Count { key_id: 0, down: false };
    let expire = Command::Expire { key_id: 0, in_ms: Some(1_000_000) };
    let setting = AWAY_AND_RESTARTED.plan(0).setting;
    let setting = Setting {
        nodes: 3,
        delay_ms: (1, 20),
        snapshots_only: false,
        window_bytes: 100_000,
        ..setting
    };
    fix_hash_seed();
    for start_ms in (11_000..15_000).step_by(200) {
        let commands = [
            (3_000, 2, count),
            (3_010, 2, expire),
            (4_000, 0, count),
            (4_010, 0, expire),
            (6_000, 1, Command::Delete { key_id: 0 }),
        ];
        let commands = commands.map(|(at_ms, node, it)| (at_ms, Action::Command(node, it)));
        let faults = [
            (2_500, Fault::Split { side: 4 }),
            (5_000, Fault::Forget { on: 0, node: 2 }),
            (start_ms - 10, Fault::Kill { node: 0 }),
            (start_ms, Fault::Start { node: 0 }),
            (12_000, Fault::Heal),
        ];
        let steps =
            commands.into_iter().chain(faults.map(|(at_ms, it)| (at_ms, Action::Fault(it))));
        let persist = |n: u64| (100 * n, Action::Fault(Fault::Persist { node: n as usize % 3 }));
        let steps = steps.chain((10..150).map(persist));
        let mut steps: Vec<Step> = steps.map(|(at_ms, action)| Step { at_ms, action }).collect();
        steps.sort_by_key(|step| step.at_ms);
        let plan = Plan { seed: start_ms, setting: setting.clone(), steps };
        let mut world = World::new(&plan, false);
        world.finish().expect("all agree");
        let view = world.view(0, 0);
        assert!(matches!(view, Ok(View::Text(_, Some(_)))), "{start_ms}: {view:?}");
    }
}

/// A node is removed again before its write has reached the members. The write keeps its deadline.
#[test]
fn a_deadline_survives_two_rejoins() {
    let steps = [
        (3_283, Action::Command(2, Command::CountFloat { key_id: 3, down: false })),
        (4_001, Action::Fault(Fault::Split { side: 8 })),
        (5_401, Action::Fault(Fault::Kill { node: 2 })),
        (6_897, Action::Fault(Fault::Start { node: 2 })),
        (
            7_065,
            Action::Command(
                3,
                Command::Set { key_id: 3, text: "0", ends: Deadline::At(1_000_000_000) },
            ),
        ),
        (8_127, Action::Command(1, Command::Count { key_id: 24, down: false })),
        (8_280, Action::Command(1, Command::Set { key_id: 5, text: "word", ends: Deadline::Keep })),
        (8_778, Action::Command(1, Command::Flush { db: 0 })),
        (
            8_854,
            Action::Command(
                0,
                Command::Insert { key_id: 8, members: 45, ends: MemberTtl::In(Some(1_348)) },
            ),
        ),
        (9_122, Action::Fault(Fault::Heal)),
        (9_396, Action::Command(0, Command::Count { key_id: 5, down: false })),
        (
            9_631,
            Action::Command(
                1,
                Command::Typed { key_id: 34, dice: 2_733_166_027_913_725_926, ttl_max_ms: 1_500 },
            ),
        ),
        (9_925, Action::Fault(Fault::Split { side: 24 })),
        (13_605, Action::Command(1, Command::CountFloat { key_id: 3, down: false })),
        (
            13_921,
            Action::Command(0, Command::Insert { key_id: 19, members: 48, ends: MemberTtl::Keep }),
        ),
    ];
    replay(&AWAY_AND_EMPTIED, 10_000_459, &steps);
}

/// The members delete a key, and a node that joins creates it again. An increment of a removed node
/// counts in the new key, which has no deadline.
#[test]
fn a_key_that_was_created_again_takes_no_deadline_from_a_removed_node() {
    let steps = [
        (
            1_498,
            Action::Command(
                0,
                Command::Set { key_id: 2, text: "1000", ends: Deadline::At(1_000_000_000) },
            ),
        ),
        (3_254, Action::Fault(Fault::Split { side: 10 })),
        (3_896, Action::Fault(Fault::Start { node: 3 })),
        (4_702, Action::Command(0, Command::Swap)),
        (5_320, Action::Fault(Fault::Save { node: 0 })),
        (5_370, Action::Command(3, Command::Set { key_id: 2, text: "0", ends: Deadline::Keep })),
        (7_585, Action::Command(1, Command::Count { key_id: 2, down: false })),
        (7_786, Action::Fault(Fault::Persist { node: 2 })),
        (8_396, Action::Fault(Fault::Persist { node: 1 })),
    ];
    replay(&AWAY_AND_RESTARTED, 10_104_813, &steps);
}

/// All members confirm a batch that has left the window, and the next one leaves it before the node
/// has recorded that. The confirmed write does not come back after its deletion.
#[test]
fn a_confirmation_is_recorded_before_the_next_batch_leaves_the_window() {
    let steps = [
        (873, Action::Command(2, Command::Count { key_id: 6, down: true })),
        (971, Action::Command(2, Command::Count { key_id: 5, down: false })),
        (1_414, Action::Fault(Fault::Split { side: 4 })),
        (2_013, Action::Command(1, Command::Delete { key_id: 5 })),
        (
            2_165,
            Action::Command(
                2,
                Command::Typed { key_id: 28, dice: 10_438_481_887_733_300_844, ttl_max_ms: 1_500 },
            ),
        ),
        (7_348, Action::Fault(Fault::Heal)),
    ];
    replay(&AWAY_FOR_LONG, 10_402_973, &steps);
}

/// A key expires and is dropped. A node that has not joined yet sets it without a deadline, which
/// does not bring the old count back.
#[test]
fn a_write_of_an_unmet_node_revives_no_dropped_key() {
    let steps = [
        (3_276, Action::Command(0, Command::Count { key_id: 1, down: false })),
        (3_452, Action::Command(3, Command::Expire { key_id: 1, in_ms: Some(369) })),
        (6_529, Action::Fault(Fault::Wipe { node: 0 })),
        (6_750, Action::Fault(Fault::Start { node: 4 })),
        (
            8_379,
            Action::Command(4, Command::Set { key_id: 1, text: "-100", ends: Deadline::Clear }),
        ),
        (
            12_481,
            Action::Command(3, Command::Set { key_id: 1, text: "1000", ends: Deadline::Clear }),
        ),
    ];
    replay(&AWAY_AND_EMPTIED, 10_901_759, &steps);
}

/// Node 2 creates the key after the deadline that only the removed node knows. The others have
/// not dropped the key for all that.
#[test]
fn an_undelivered_deadline_ends_a_key_that_a_member_has_created_too() {
    let steps = [
        (527, Action::Fault(Fault::Save { node: 3 })),
        (924, Action::Fault(Fault::Save { node: 3 })),
        (1_125, Action::Command(2, Command::Store { key_id: 7, members: 32 })),
        (
            2_278,
            Action::Command(1, Command::Insert { key_id: 7, members: 61, ends: MemberTtl::Keep }),
        ),
        (2_407, Action::Fault(Fault::Persist { node: 2 })),
        (2_560, Action::Fault(Fault::Persist { node: 1 })),
        (2_640, Action::Fault(Fault::Reset { a: 2, b: 0 })),
        (
            4_036,
            Action::Command(1, Command::Insert { key_id: 7, members: 32, ends: MemberTtl::Keep }),
        ),
        (
            4_055,
            Action::Command(0, Command::Insert { key_id: 7, members: 8, ends: MemberTtl::Keep }),
        ),
        (4_055, Action::Fault(Fault::Persist { node: 1 })),
        (
            4_130,
            Action::Command(2, Command::Set { key_id: 24, text: "1000", ends: Deadline::Keep }),
        ),
        (4_842, Action::Fault(Fault::Persist { node: 0 })),
        (4_936, Action::Fault(Fault::Persist { node: 2 })),
        (6_806, Action::Command(1, Command::Count { key_id: 2, down: false })),
        (9_841, Action::Command(3, Command::Expire { key_id: 2, in_ms: Some(357) })),
        (10_232, Action::Command(2, Command::Count { key_id: 2, down: false })),
        (10_421, Action::Command(3, Command::Set { key_id: 2, text: "0", ends: Deadline::Keep })),
        (10_429, Action::Fault(Fault::Forget { on: 1, node: 3 })),
    ];
    replay(&AWAY_AND_EMPTIED, 12_100_436, &steps);
}

/// Node 2 takes the count of a node that it has not met for one that has expired, so its SET does
/// not remove it.
#[test]
fn a_set_need_not_remove_what_its_node_took_for_expired() {
    let steps = [
        (2_049, Action::Command(2, Command::Count { key_id: 15, down: false })),
        (
            2_067,
            Action::Command(2, Command::Set { key_id: 1, text: "1000", ends: Deadline::At(129) }),
        ),
        (2_083, Action::Fault(Fault::Wipe { node: 2 })),
        (2_674, Action::Fault(Fault::Kill { node: 1 })),
        (2_857, Action::Fault(Fault::Split { side: 18 })),
        (3_167, Action::Fault(Fault::Start { node: 2 })),
        (3_170, Action::Fault(Fault::Start { node: 4 })),
        (3_499, Action::Command(3, Command::Swap)),
        (4_355, Action::Fault(Fault::Start { node: 1 })),
        (5_160, Action::Fault(Fault::Wipe { node: 2 })),
        (5_800, Action::Fault(Fault::Start { node: 2 })),
        (6_807, Action::Command(4, Command::Count { key_id: 1, down: true })),
        (8_297, Action::Fault(Fault::Heal)),
        (
            9_170,
            Action::Command(2, Command::Set { key_id: 1, text: "-100", ends: Deadline::Clear }),
        ),
    ];
    replay(&AWAY_AND_EMPTIED, 12_100_287, &steps);
}

/// The last command sets the deadline of the incarnation that node 0 has begun again.
#[test]
fn a_deadline_for_a_key_that_was_begun_again_revives_nothing() {
    let steps = [
        (1_036, Action::Command(2, Command::Count { key_id: 6, down: false })),
        (3_563, Action::Fault(Fault::Split { side: 1 })),
        (4_335, Action::Command(0, Command::Count { key_id: 6, down: false })),
        (5_559, Action::Command(2, Command::Expire { key_id: 6, in_ms: Some(503) })),
        (6_495, Action::Command(1, Command::Count { key_id: 6, down: true })),
        (8_360, Action::Command(1, Command::Count { key_id: 17, down: false })),
        (10_512, Action::Fault(Fault::Heal)),
        (10_946, Action::Command(2, Command::Swap)),
    ];
    replay(&AWAY_AND_EMPTIED, 12_301_857, &steps);
}
