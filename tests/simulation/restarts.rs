//! A node that restarts again and again reuses its epochs, and no count is lost or counted twice:
//! rule R1 in `docs/design/replication.md`.

use crate::simulator::keys::key_ids_in;
use crate::simulator::plan::{Action, Command, Fault, MemberTtl, Plan, Setting, Step};
use crate::simulator::profiles::{AWAY_AND_EMPTIED, RESTARTS};
use crate::simulator::runner::{explore, replay, run};
use headcount_crdt::Deadline;

#[test]
fn who_starts_again_goes_on() {
    explore("restarts", &RESTARTS);
}

/// One node deletes keys and begins a snapshot. Then a batch arrives from a node that had not heard
/// of the deletion. All nodes confirm the deletion while the snapshot is still being taken, and the
/// first node restarts from that snapshot.
#[test]
fn what_is_deleted_before_a_snapshot_does_not_come_back_by_what_is_written_beside_it() {
    let setting = RESTARTS.plan(0).setting;
    let setting = Setting {
        nodes: 2,
        skew_ms: vec![0; setting.skew_ms.len()],
        delay_ms: (1, 20),
        buffer_bytes: 100_000,
        tick_ms: 50,
        window_bytes: 100_000,
        snapshot_step_ms: 2_500,
        ..setting
    };
    let counts: Vec<usize> = key_ids_in(0).take(3).collect();
    let on_all = |at_ms, node, command: fn(usize) -> Command| {
        let steps =
            counts.iter().map(move |key_id| (at_ms, Action::Command(node, command(*key_id))));
        steps.collect::<Vec<_>>()
    };
    let fault = |at_ms, fault| vec![(at_ms, Action::Fault(fault))];
    let mut steps = [
        on_all(300, 0, |key_id| Command::Count { key_id, down: false }),
        fault(2_000, Fault::Split { side: 1 }),
        on_all(2_050, 0, |key_id| Command::Delete { key_id }),
        on_all(2_050, 1, |key_id| Command::Count { key_id, down: false }),
        fault(2_660, Fault::Save { node: 0 }),
        fault(2_700, Fault::Heal),
        fault(20_000, Fault::Kill { node: 0 }),
        fault(21_000, Fault::Start { node: 0 }),
    ]
    .concat();
    let persists = (100..19_000).step_by(300).map(|at_ms| (at_ms, at_ms as usize / 300 % 2));
    steps.extend(persists.map(|(at_ms, node)| (at_ms, Action::Fault(Fault::Persist { node }))));
    steps.sort_by_key(|(at_ms, _)| *at_ms);
    let steps = steps.into_iter().map(|(at_ms, action)| Step { at_ms, action }).collect();
    run(&Plan { seed: 1, setting, steps }).unwrap_or_else(|error| panic!("{error}"));
}

/// A disk is replaced by an older copy, and all other nodes restart before its node does. Only
/// their stored vectors tell that the copy is old.
#[test]
fn an_old_copy_that_nobody_notices_is_not_used() {
    let steps = [
        (4_853, Action::Command(1, Command::Count { key_id: 5, down: true })),
        (
            5_863,
            Action::Command(0, Command::Insert { key_id: 10, members: 2, ends: MemberTtl::Keep }),
        ),
        (
            5_996,
            Action::Command(2, Command::Set { key_id: 5, text: "text", ends: Deadline::At(600) }),
        ),
        (6_610, Action::Fault(Fault::Persist { node: 1 })),
        (8_660, Action::Fault(Fault::CopyDisk { node: 0 })),
        (8_799, Action::Command(0, Command::Count { key_id: 25, down: false })),
        (9_163, Action::Command(2, Command::Count { key_id: 6, down: false })),
        (
            16_649,
            Action::Command(1, Command::Set { key_id: 5, text: "text", ends: Deadline::At(956) }),
        ),
        (16_802, Action::Fault(Fault::RestoreDisk { node: 0 })),
        (16_889, Action::Fault(Fault::Kill { node: 1 })),
        (16_991, Action::Fault(Fault::Kill { node: 2 })),
    ];
    replay(&RESTARTS, 700_000_264, &steps);
}

/// A member that restarts with a view from before a node was removed must not drop its data.
#[test]
fn members_that_restart_with_an_old_view_stay_members() {
    let steps = [
        (154, Action::Fault(Fault::CopyDisk { node: 1 })),
        (601, Action::Command(3, Command::Count { key_id: 17, down: false })),
        (636, Action::Fault(Fault::RestoreDisk { node: 1 })),
        (823, Action::Fault(Fault::Start { node: 1 })),
        (942, Action::Fault(Fault::Kill { node: 3 })),
        (2_481, Action::Fault(Fault::Start { node: 3 })),
        (3_529, Action::Fault(Fault::Kill { node: 3 })),
        (3_669, Action::Fault(Fault::Kill { node: 0 })),
        (3_908, Action::Fault(Fault::Kill { node: 1 })),
        (5_460, Action::Fault(Fault::Kill { node: 2 })),
    ];
    replay(&RESTARTS, 1_001_398, &steps);
}

/// A node that has joined again starts from the old copy of its directory again. The members must
/// not wait for the incarnation in between.
#[test]
fn an_old_copy_is_started_twice() {
    let steps = [
        (1_816, Action::Fault(Fault::CopyDisk { node: 0 })),
        (2_086, Action::Command(2, Command::CountFloat { key_id: 24, down: false })),
        (3_909, Action::Command(0, Command::Count { key_id: 6, down: false })),
        (4_146, Action::Fault(Fault::Save { node: 0 })),
        (5_727, Action::Fault(Fault::RestoreDisk { node: 0 })),
        (5_796, Action::Fault(Fault::Start { node: 0 })),
        (6_111, Action::Fault(Fault::Kill { node: 1 })),
        (6_284, Action::Fault(Fault::Kill { node: 2 })),
        (7_660, Action::Fault(Fault::Start { node: 1 })),
        (8_390, Action::Fault(Fault::RestoreDisk { node: 0 })),
    ];
    replay(&RESTARTS, 10_000_298, &steps);
}

/// A node that has refused an old copy is cut off. The copy does not give it a majority.
#[test]
fn an_old_copy_counts_for_no_majority() {
    let steps = [
        (1_185, Action::Fault(Fault::CopyDisk { node: 1 })),
        (2_275, Action::Fault(Fault::Persist { node: 1 })),
        (2_611, Action::Fault(Fault::RestoreDisk { node: 1 })),
        (3_430, Action::Fault(Fault::Start { node: 1 })),
        (7_948, Action::Fault(Fault::RestoreDisk { node: 1 })),
        (9_752, Action::Fault(Fault::Start { node: 1 })),
        (10_289, Action::Fault(Fault::Split { side: 1 })),
        (17_075, Action::Fault(Fault::Heal)),
    ];
    replay(&AWAY_AND_EMPTIED, 10_204_088, &steps);
}

/// An old copy knows no member, and calls an epoch closed that was used since. It has nobody to
/// ask, so it must not write in that epoch.
#[test]
fn a_copy_without_members_takes_a_fresh_epoch() {
    let steps = [
        (985, Action::Fault(Fault::Kill { node: 3 })),
        (1_175, Action::Command(0, Command::Count { key_id: 25, down: false })),
        (1_412, Action::Fault(Fault::Persist { node: 1 })),
        (1_434, Action::Fault(Fault::CopyDisk { node: 2 })),
        (1_511, Action::Fault(Fault::Kill { node: 0 })),
        (2_033, Action::Fault(Fault::Split { side: 4 })),
        (2_429, Action::Fault(Fault::Start { node: 0 })),
        (2_624, Action::Fault(Fault::Heal)),
        (2_851, Action::Fault(Fault::Persist { node: 2 })),
        (3_105, Action::Command(2, Command::Count { key_id: 17, down: true })),
        (3_736, Action::Command(2, Command::CountFloat { key_id: 24, down: false })),
        (4_617, Action::Fault(Fault::RestoreDisk { node: 2 })),
        (5_079, Action::Fault(Fault::Start { node: 3 })),
        (5_782, Action::Fault(Fault::Start { node: 2 })),
        (5_969, Action::Fault(Fault::Kill { node: 2 })),
        (6_134, Action::Fault(Fault::Start { node: 2 })),
        (7_741, Action::Fault(Fault::Persist { node: 2 })),
        (8_750, Action::Fault(Fault::Kill { node: 2 })),
        (9_494, Action::Fault(Fault::Start { node: 2 })),
        (
            9_657,
            Action::Command(2, Command::Insert { key_id: 19, members: 32, ends: MemberTtl::Keep }),
        ),
    ];
    replay(&RESTARTS, 10_601_633, &steps);
}

/// The copy is started twice, and has then logged as many groups as the original had reported.
#[test]
fn an_old_copy_that_starts_twice_is_noticed() {
    let steps = [
        (
            4_374,
            Action::Command(2, Command::Set { key_id: 6, text: "word", ends: Deadline::Clear }),
        ),
        (7_130, Action::Fault(Fault::CopyDisk { node: 2 })),
        (7_403, Action::Fault(Fault::Save { node: 2 })),
        (9_512, Action::Command(1, Command::Delete { key_id: 6 })),
        (9_865, Action::Fault(Fault::Persist { node: 3 })),
        (10_874, Action::Fault(Fault::Persist { node: 2 })),
        (11_093, Action::Fault(Fault::RestoreDisk { node: 2 })),
        (11_830, Action::Fault(Fault::Persist { node: 0 })),
        (11_868, Action::Fault(Fault::Start { node: 2 })),
        (11_928, Action::Fault(Fault::Kill { node: 2 })),
        (12_019, Action::Fault(Fault::Persist { node: 3 })),
    ];
    replay(&RESTARTS, 12_100_078, &steps);
}

/// The members know only a later incarnation of the node, and have not gone back themselves.
#[test]
fn a_copy_from_before_a_removal_drops_its_data() {
    let steps = [
        (1_191, Action::Command(1, Command::Count { key_id: 4, down: false })),
        (1_474, Action::Fault(Fault::Save { node: 2 })),
        (2_370, Action::Fault(Fault::CopyDisk { node: 2 })),
        (2_966, Action::Fault(Fault::Kill { node: 2 })),
        (4_671, Action::Fault(Fault::Start { node: 2 })),
        (4_741, Action::Fault(Fault::RestoreDisk { node: 2 })),
        (5_748, Action::Fault(Fault::Start { node: 2 })),
        (
            6_209,
            Action::Command(1, Command::Set { key_id: 4, text: "7", ends: Deadline::At(1_397) }),
        ),
        (9_287, Action::Command(2, Command::Append { key_id: 6 })),
        (10_838, Action::Fault(Fault::Save { node: 0 })),
        (10_966, Action::Fault(Fault::RestoreDisk { node: 2 })),
    ];
    replay(&RESTARTS, 12_200_812, &steps);
}

/// The copy accepts a connection, and is killed before any peer has answered its greeting.
#[test]
fn an_old_copy_that_was_only_dialled_is_noticed_at_its_next_start() {
    let steps = [
        (1_317, Action::Fault(Fault::Kill { node: 0 })),
        (1_709, Action::Fault(Fault::Start { node: 0 })),
        (2_138, Action::Fault(Fault::Save { node: 3 })),
        (2_572, Action::Command(3, Command::CountFloat { key_id: 3, down: false })),
        (2_982, Action::Command(3, Command::Count { key_id: 16, down: false })),
        (3_235, Action::Fault(Fault::Persist { node: 0 })),
        (4_558, Action::Fault(Fault::CopyDisk { node: 0 })),
        (4_565, Action::Command(2, Command::Delete { key_id: 3 })),
        (5_390, Action::Fault(Fault::Persist { node: 1 })),
        (5_446, Action::Fault(Fault::Persist { node: 3 })),
        (5_919, Action::Fault(Fault::Persist { node: 0 })),
        (6_397, Action::Fault(Fault::RestoreDisk { node: 0 })),
        (6_733, Action::Fault(Fault::Persist { node: 2 })),
        (7_016, Action::Fault(Fault::Loss { permille: 157 })),
        (8_284, Action::Fault(Fault::Start { node: 0 })),
        (8_396, Action::Fault(Fault::Kill { node: 0 })),
    ];
    replay(&RESTARTS, 12_301_920, &steps);
}

/// Node 1 restarts shortly before the copy is put back, and has had no report of node 2.
#[test]
fn a_copy_that_no_running_node_can_notice_is_emptied() {
    let steps = [
        (845, Action::Command(1, Command::CountFloat { key_id: 4, down: false })),
        (1_606, Action::Command(2, Command::Count { key_id: 12, down: true })),
        (5_914, Action::Command(1, Command::Set { key_id: 4, text: "0", ends: Deadline::Keep })),
        (8_158, Action::Fault(Fault::CopyDisk { node: 2 })),
        (8_269, Action::Command(0, Command::Count { key_id: 1, down: false })),
        (8_422, Action::Command(2, Command::Count { key_id: 12, down: false })),
        (11_363, Action::Fault(Fault::Save { node: 0 })),
        (12_083, Action::Fault(Fault::Save { node: 1 })),
        (13_030, Action::Fault(Fault::Kill { node: 1 })),
        (14_156, Action::Fault(Fault::Start { node: 1 })),
        (14_204, Action::Fault(Fault::Split { side: 5 })),
        (14_277, Action::Fault(Fault::Kill { node: 0 })),
        (14_311, Action::Fault(Fault::RestoreDisk { node: 2 })),
    ];
    replay(&RESTARTS, 12_302_542, &steps);
}
