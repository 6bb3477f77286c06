//! Writes that WAIT reports as confirmed survive a crash of the node that took them.

use crate::simulator::plan::{Action, Command, Fault, MemberTtl};
use crate::simulator::profiles::{AWAY_AND_RESTARTED, CRASHES};
use crate::simulator::runner::{explore, replay};
use headcount_crdt::Deadline;

#[test]
fn confirmed_writes_survive_a_crash() {
    explore("confirmed", &CRASHES);
}

/// A node replaces a set by a string, and is lost. The other nodes must still have one of the two
/// values, even if all that they have received of the change are the tombstones of the set.
#[test]
fn a_value_and_the_removal_of_the_one_that_it_replaces_arrive_together() {
    let insert = |key_id, members, ends| Command::Insert { key_id, members, ends };
    let typed = Command::Typed { key_id: 27, dice: 12_780_161_574_024_907_713, ttl_max_ms: 1_500 };
    let steps = [
        (1_162, Action::Command(2, insert(19, 48, MemberTtl::Keep))),
        (1_379, Action::Command(2, Command::Append { key_id: 10 })),
        (1_388, Action::Command(2, Command::CountPair)),
        (1_808, Action::Command(1, insert(8, 32, MemberTtl::Keep))),
        (2_190, Action::Command(3, typed)),
        (2_488, Action::Command(2, Command::Count { key_id: 25, down: false })),
        (2_687, Action::Command(3, insert(9, 1, MemberTtl::In(None)))),
        (
            3_028,
            Action::Command(3, Command::Set { key_id: 9, text: "text", ends: Deadline::Clear }),
        ),
        (3_030, Action::Fault(Fault::Split { side: 7 })),
        (3_515, Action::Fault(Fault::Heal)),
        (3_649, Action::Fault(Fault::Loss { permille: 238 })),
        (4_024, Action::Fault(Fault::Wipe { node: 3 })),
    ];
    replay(&CRASHES, 954_668_627, &steps);
}

/// A node writes a key again without a deadline, and is lost. The others must not keep the earlier
/// value for ever, because they have received only the new deadline.
#[test]
fn a_value_and_its_deadline_arrive_together() {
    let count = |key_id| Command::Count { key_id, down: false };
    let steps = [
        (1_061, 1, Command::Insert { key_id: 18, members: 32, ends: MemberTtl::In(Some(1_454)) }),
        (1_205, 1, count(9)),
        (1_233, 0, count(13)),
        (2_281, 0, count(14)),
        (2_326, 1, Command::Set { key_id: 2, text: "7", ends: Deadline::At(872) }),
        (3_090, 2, count(9)),
        (3_131, 2, Command::Swap),
        (3_134, 1, count(20)),
    ];
    let steps = steps.map(|(at_ms, node, command)| (at_ms, Action::Command(node, command)));
    let wipe = (3_566, Action::Fault(Fault::Wipe { node: 2 }));
    replay(&CRASHES, 526_116_149, &[&steps[..], &[wipe]].concat());
}

/// A member has expired by the later of two additions, and a node has dropped it. Its DEL covers
/// only the later addition, and reaches a node that still has both.
#[test]
fn a_deletion_does_not_bring_back_an_expired_member() {
    let steps = [
        (1_016, Action::Fault(Fault::Split { side: 1 })),
        (
            1_767,
            Action::Command(2, Command::Insert { key_id: 7, members: 1, ends: MemberTtl::Keep }),
        ),
        (
            1_837,
            Action::Command(
                1,
                Command::Insert { key_id: 7, members: 1, ends: MemberTtl::In(Some(1_113)) },
            ),
        ),
        (2_341, Action::Fault(Fault::Wipe { node: 2 })),
        (
            2_377,
            Action::Command(0, Command::Set { key_id: 5, text: "-3", ends: Deadline::At(511) }),
        ),
        (2_670, Action::Fault(Fault::Heal)),
        (2_754, Action::Fault(Fault::Start { node: 2 })),
        (
            3_415,
            Action::Command(
                0,
                Command::Typed { key_id: 26, dice: 9_286_249_752_336_075_162, ttl_max_ms: 1_500 },
            ),
        ),
        (
            3_630,
            Action::Command(
                0,
                Command::Insert { key_id: 7, members: 54, ends: MemberTtl::In(None) },
            ),
        ),
        (4_089, Action::Command(0, Command::Delete { key_id: 7 })),
    ];
    replay(&CRASHES, 4_010_827, &steps);
}

/// A batch that replaces a set falls out of the window, and the next one has the removal. Then the
/// writer loses its data.
#[test]
fn a_later_batch_brings_the_removal_of_a_dropped_one() {
    let steps = [
        (1_286, Action::Command(2, Command::Count { key_id: 24, down: false })),
        (
            1_840,
            Action::Command(2, Command::Insert { key_id: 21, members: 52, ends: MemberTtl::Keep }),
        ),
        (2_105, Action::Command(2, Command::Count { key_id: 1, down: false })),
        (
            2_164,
            Action::Command(1, Command::Insert { key_id: 10, members: 61, ends: MemberTtl::Keep }),
        ),
        (2_260, Action::Command(0, Command::SetPair { number: 101 })),
        (2_816, Action::Command(1, Command::Swap)),
        (2_983, Action::Command(1, Command::ExpireMember { key_id: 21, member: 0, in_ms: None })),
        (3_292, Action::Fault(Fault::Wipe { node: 1 })),
    ];
    replay(&CRASHES, 10_201_664, &steps);
}

/// A first start without a log fails after it has recorded only that. The next one keeps a log,
/// which a later start has to read.
#[test]
fn a_log_counts_after_a_failed_start_without_one() {
    let steps = [
        (2_282, Action::Command(1, Command::CountPair)),
        (2_327, Action::Fault(Fault::Persist { node: 1 })),
        (2_774, Action::Fault(Fault::Kill { node: 1 })),
    ];
    replay(&AWAY_AND_RESTARTED, 10_300_111, &steps);
}
