//! Checks that the random schedules of the Paxos simulation find defects: each defect that is
//! planted in the code must make one of [`SEEDS`] schedules fail, which passes without the defect.
//!
//! `cargo simulate paxos_planted`

use crate::paxos::clients::run;
use crate::paxos::profiles;
use crate::paxos::world::Profile;
use headcount_base::planted::{Bug, plant};

/// Number of seeds within which every defect must be found.
const SEEDS: u64 = 1000;

/// Checks that a planted defect is found. `first` is a seed that is known to find it. The following
/// seeds are tried too, because a change of the code can change what a seed does.
fn assert_found(bug: Bug, profile: &Profile, first: u64) {
    let fails = |seed: &u64| {
        plant(Some(bug));
        let outcome = run(*profile, *seed);
        plant(None);
        outcome.err()
    };
    let found = (first..first + SEEDS).find_map(|seed| fails(&seed).map(|failure| (seed, failure)));
    let (seed, failure) = found
        .unwrap_or_else(|| panic!("{bug:?} is found by none of {SEEDS} seeds from {first} on"));
    println!("{bug:?} is found by seed {seed}: {}", failure.lines().next().unwrap_or_default());
    if let Err(error) = run(*profile, seed) {
        panic!("seed {seed} fails without {bug:?}, too: {error}");
    }
}

#[test]
fn an_acceptor_that_ignores_its_promise_is_found() {
    assert_found(Bug::PromiseIgnored, &profiles::RIVALS, 0);
}

#[test]
fn quorums_that_do_not_intersect_are_found() {
    assert_found(Bug::DisjointQuorums, &profiles::SMALL_WRITES, 0);
}

#[test]
fn replies_before_their_records_are_durable_are_found() {
    assert_found(Bug::RepliedBeforeDurable, &profiles::CRASHES, 0);
}

#[test]
fn reads_without_write_back_are_found() {
    assert_found(Bug::ReadWithoutWriteBack, &profiles::SMALL_READS, 2);
}

#[test]
fn forgotten_idempotency_tokens_are_found() {
    assert_found(Bug::TokensForgotten, &profiles::TOKENS, 0);
}

#[test]
fn an_acceptor_that_accepts_an_older_version_is_found() {
    assert_found(Bug::OlderVersionAccepted, &profiles::OWNED, 94);
}

#[test]
fn building_on_the_chosen_instead_of_the_last_proposed_state_is_found() {
    assert_found(Bug::BuildsOnChosen, &profiles::OWNED, 0);
}

#[test]
fn voting_right_after_a_start_despite_a_lease_is_found() {
    assert_found(Bug::VotesRightAfterStart, &profiles::LEASES, 437);
}

#[test]
fn collecting_a_tombstone_that_only_a_quorum_stores_is_found() {
    assert_found(Bug::QuorumCollects, &profiles::DELETES, 1);
}

#[test]
fn new_voters_that_decide_alone_in_a_joint_configuration_are_found() {
    assert_found(Bug::NewVotersDecideAlone, &profiles::CHANGES, 1);
}

#[test]
fn new_voters_without_the_chosen_states_are_found() {
    assert_found(Bug::HandoverSkipped, &profiles::CHANGES, 5);
}

#[test]
fn rejoining_voters_that_keep_their_old_states_are_found() {
    assert_found(Bug::StaleStateAfterRejoin, &profiles::CHANGES_AND_DELETES, 185);
}
