//! Tests the simulation of whole nodes itself: each defect that is planted between the protocol
//! core and the outside must make one of a few seeds fail, and the same seed must pass without it.
//!
//! `cargo simulate consensus_planted`

use crate::consensus_simulation::profiles::{self, Profile};
use crate::consensus_simulation::runner::run;
use headcount_base::planted::{Bug, plant};

/// Number of seeds within which every defect must be found.
const SEEDS: u64 = 1_000;

/// Checks that a planted defect is found. `first` is the seed that showed it last time; others are
/// tried if the code has changed since.
fn assert_found(bug: Bug, profile: &Profile, first: u64) {
    let fails = |seed: u64| {
        plant(Some(bug));
        let outcome = run(&profile.plan(seed));
        plant(None);
        outcome.err()
    };
    let found = (first..first + SEEDS).find_map(|seed| fails(seed).map(|wrong| (seed, wrong)));
    let (seed, wrong) = found
        .unwrap_or_else(|| panic!("{bug:?} is found by none of {SEEDS} seeds from {first} on"));
    println!("{bug:?} is found by seed {seed}: {}", wrong.lines().next().unwrap_or_default());
    if let Err(error) = run(&profile.plan(seed)) {
        panic!("seed {seed} fails without {bug:?}, too: {error}");
    }
}

#[test]
fn what_is_not_synced_is_found() {
    assert_found(Bug::NotSynced, &profiles::DISKS, 37);
}

#[test]
fn voting_after_a_failure_is_found() {
    assert_found(Bug::VotesAfterFailure, &profiles::FULL_DISKS, 67);
}

#[test]
fn repeating_without_a_token_is_found() {
    assert_found(Bug::ForwardedAgain, &profiles::NO_TOKENS, 6);
}

#[test]
fn a_second_answer_that_is_believed_is_found() {
    assert_found(Bug::UncertaintyForgotten, &profiles::TOKENS, 18);
}

/// A defect of the protocol core, which whole nodes must reveal as well.
#[test]
fn saying_before_it_is_durable_is_found() {
    assert_found(Bug::RepliedBeforeDurable, &profiles::DISKS, 42);
}

#[test]
fn a_clock_that_is_not_checked_is_found() {
    assert_found(Bug::ClockNotChecked, &profiles::CLOCKS, 0);
}
