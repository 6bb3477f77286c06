//! Tests the simulator itself: each planted defect must make one of a few seeds fail, and the same
//! seed must pass without it.
//!
//! `cargo simulate planted`

use crate::simulator::plan::{Action, Command, Fault, Plan};
use crate::simulator::profile::Profile;
use crate::simulator::profiles::{
    COUNTS, CRASHES, DELETIONS, EXPIRING_MEMBERS, OLD_COPIES, RESTARTS, ROLLING, TYPES,
    TYPES_MISSED,
};
use crate::simulator::runner::{run, run_without_budgets};
use headcount_base::planted::{Bug, plant};
use headcount_testkit::seeds::effort;

/// Number of seeds within which every defect must be found. `HEADCOUNT_EFFORT` extends the search.
const SEEDS: u64 = 400;

/// Checks that a planted defect is found. `first` is the seed that showed it last time; others are
/// tried if the code has changed since.
pub fn assert_found(bug: Bug, profile: &Profile, first: u64) {
    assert_found_in(bug, first, |seed| profile.plan(seed));
}

/// The same with any plan for each seed. A check has to find the defect: budgets do not apply.
pub fn assert_found_in(bug: Bug, first: u64, plan: impl Fn(u64) -> Plan) {
    let failure = |seed: u64| {
        plant(Some(bug));
        let outcome = run_without_budgets(&plan(seed));
        plant(None);
        Some((seed, outcome.err()?))
    };
    let found = (first..first + SEEDS * u64::from(effort())).find_map(failure);
    let (seed, error) = found
        .unwrap_or_else(|| panic!("{bug:?} is found by none of {SEEDS} seeds from {first} on"));
    println!("{bug:?} is found by seed {seed}: {}", error.lines().next().unwrap_or_default());
    if let Err(error) = run(&plan(seed)) {
        panic!("seed {seed} fails without {bug:?}, too: {error}");
    }
}

#[test]
fn a_merge_by_the_last_write_is_found() {
    assert_found(Bug::LastWriteMerge, &COUNTS, 2);
}

#[test]
fn births_that_are_ignored_are_found() {
    assert_found(Bug::OpeningIgnored, &COUNTS, 7);
}

#[test]
fn an_epoch_that_is_used_again_is_found() {
    assert_found(Bug::EpochReused, &CRASHES, 13);
}

#[test]
fn an_epoch_whose_tail_was_lost_is_found() {
    assert_found(Bug::EpochNotHeard, &RESTARTS, 242);
}

#[test]
fn merging_old_state_is_found() {
    assert_found(Bug::OldStateMerges, &OLD_COPIES, 0);
}

#[test]
fn collecting_what_a_majority_has_confirmed_is_found() {
    assert_found(Bug::MajorityCollects, &DELETIONS, 162);
}

#[test]
fn a_deletion_that_writes_the_base_is_found() {
    assert_found(Bug::DelWritesBase, &COUNTS, 91);
}

#[test]
fn an_acknowledgement_before_the_merge_is_found() {
    assert_found(Bug::AckBeforeMerge, &CRASHES, 52);
}

#[test]
fn a_deadline_that_adds_its_member_is_found() {
    assert_found(Bug::DeadlineAdds, &EXPIRING_MEMBERS, 16);
}

#[test]
fn cells_that_become_plain_too_early_are_found() {
    assert_found(Bug::PlainTooEarly, &TYPES, 96);
}

#[test]
fn old_batches_that_bring_back_what_was_deleted_are_found() {
    assert_found(Bug::OldBatchesSent, &ROLLING, 110);
}

#[test]
fn sending_what_is_not_on_disk_is_found() {
    assert_found(Bug::SentBeforeDurable, &RESTARTS, 4);
}

#[test]
fn going_on_with_reserved_stamps_is_found() {
    assert_found(Bug::ReservedStampsUsed, &RESTARTS, 1);
}

/// One node deletes a HyperLogLog while another one adds to it, and batches are missed. Only about
/// one random schedule in a thousand shows this defect, so the seeds vary just the network.
#[test]
fn collecting_in_spite_of_a_gap_is_found() {
    let typed = |node, key_id, dice| {
        Action::Command(node, Command::Typed { key_id, dice, ttl_max_ms: 1_500 })
    };
    let steps = [
        (382, typed(1, 34, 8_231_279_770_550_210_397)),
        (463, Action::Fault(Fault::Split { side: 3 })),
        (649, typed(1, 34, 1_507_674_071_097_662_663)),
        (744, typed(2, 34, 13_341_512_691_345_221_216)),
        (791, typed(0, 33, 12_213_247_932_883_014_402)),
        (1_022, typed(3, 36, 760_970_883_676_193_692)),
        (1_225, Action::Fault(Fault::Split { side: 13 })),
        (1_328, typed(2, 34, 4_585_377_788_726_032_888)),
        (1_440, typed(3, 34, 6_565_164_254_106_822_994)),
        (1_470, Action::Fault(Fault::Reorder { permille: 96 })),
        (1_481, typed(3, 34, 5_403_666_630_425_108_956)),
        (1_750, typed(0, 33, 8_335_086_536_939_868_754)),
        (1_755, Action::Fault(Fault::Reset { a: 2, b: 0 })),
        (1_801, Action::Fault(Fault::Heal)),
        (2_539, Action::Fault(Fault::Reorder { permille: 0 })),
    ];
    let setting = TYPES_MISSED.plan(2_536).setting;
    assert_found_in(Bug::GapCollects, 2_943, |seed| Plan::fixed(setting.clone(), seed, &steps));
}
