//! Tests the simulator itself: each planted defect must make one of a few seeds fail, and the same
//! seed must pass without it.
//!
//! `cargo simulate planted`

use crate::simulator::profile::Profile;
use crate::simulator::profiles::{
    COUNTS, CRASHES, DEADLINES, DELETIONS, EXPIRING_MEMBERS, RESTARTS, ROLLING, TYPES, TYPES_MISSED,
};
use crate::simulator::runner::run;
use headcount_base::planted::{Bug, plant};

/// Number of seeds within which every defect must be found.
const SEEDS: u64 = 400;

/// Checks that a planted defect is found. `first` is the seed that showed it last time; others are
/// tried if the code has changed since.
pub fn assert_found(bug: Bug, profile: &Profile, first: u64) {
    let fails = |seed: &u64| {
        plant(Some(bug));
        let outcome = run(&profile.plan(*seed));
        plant(None);
        outcome.is_err()
    };
    let seed = (first..first + SEEDS).find(fails);
    let seed =
        seed.unwrap_or_else(|| panic!("{bug:?} is found by none of {SEEDS} seeds from {first} on"));
    println!("{bug:?} is found by seed {seed}");
    if let Err(error) = run(&profile.plan(seed)) {
        panic!("seed {seed} fails without {bug:?}, too: {error}");
    }
}

#[test]
fn a_merge_by_the_last_write_is_found() {
    assert_found(Bug::LastWriteMerge, &COUNTS, 2);
}

#[test]
fn births_that_are_ignored_are_found() {
    assert_found(Bug::OpeningIgnored, &COUNTS, 5);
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
fn a_disk_that_went_back_is_found() {
    assert_found(Bug::RunNotAsked, &RESTARTS, 224);
}

#[test]
fn collecting_what_a_majority_has_confirmed_is_found() {
    assert_found(Bug::MajorityCollects, &DELETIONS, 137);
}

#[test]
fn a_deletion_that_writes_the_base_is_found() {
    assert_found(Bug::DelWritesBase, &COUNTS, 91);
}

#[test]
fn one_life_for_all_deadlines_is_found() {
    assert_found(Bug::SingleIncarnation, &DEADLINES, 1);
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
    assert_found(Bug::OldBatchesSent, &ROLLING, 86);
}

#[test]
fn sending_what_is_not_on_disk_is_found() {
    assert_found(Bug::SentBeforeDurable, &RESTARTS, 4);
}

#[test]
fn going_on_with_reserved_stamps_is_found() {
    assert_found(Bug::ReservedStampsUsed, &RESTARTS, 1);
}

#[test]
fn collecting_in_spite_of_a_gap_is_found() {
    assert_found(Bug::GapCollects, &TYPES_MISSED, 2536);
}
