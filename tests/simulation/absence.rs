//! Nodes collect garbage while members are away, and nothing that was deleted comes back.

mod last_resorts;
mod names;
mod one_server;
mod stored_fences;

use crate::planted::{assert_found, assert_found_in};
use crate::seeds::seeds;
use crate::simulator::plan::Plan;
use crate::simulator::profiles::{
    ABSENCES, ABSENCES_AND_MOVES, ABSENCES_AND_REMOVALS, ABSENCES_AND_RESTARTS, ABSENCES_OF_TYPES,
};
use crate::simulator::runner::{explore, run};
use headcount_base::planted::Bug;

#[test]
fn counts_and_members_are_exact_after_long_absences() {
    explore("after_long_absences", &ABSENCES);
}

#[test]
fn groups_collect_without_absent_members() {
    explore("groups_collect", &ABSENCES_AND_MOVES);
}

#[test]
fn a_fence_that_outlives_restarts_brings_nothing_back() {
    explore("a_fence_that_outlives_restarts", &ABSENCES_AND_RESTARTS);
}

/// In the first schedule a DEL removes the members that a crashed node had sent of one SADD. In the
/// second it removes a member whose two additions were folded.
#[test]
fn a_removal_covers_half_of_an_addition_and_folded_ones() {
    for seed in [106_100_315, 106_200_087] {
        assert_eq!(run(&ABSENCES_AND_RESTARTS.plan(seed)).err(), None);
    }
}

#[test]
fn a_side_that_was_removed_brings_nothing_back() {
    explore("a_side_that_was_removed", &ABSENCES_AND_REMOVALS);
}

#[test]
fn what_expires_or_is_deleted_ends_as_on_one_server() {
    let (mut failures, mut has_fenced) = (Vec::new(), false);
    for seed in seeds(12) {
        let mut run = one_server::Run::new(seed);
        failures.extend(run.finish().err().map(|error| format!("HEADCOUNT_SEED={seed}: {error}")));
        has_fenced |= run.has_fenced;
    }
    assert!(
        failures.is_empty(),
        "{}",
        failures.join(
            "

"
        )
    );
    assert!(has_fenced, "no garbage was collected during an absence");
}

#[test]
fn every_type_is_collected_without_absent_members() {
    explore("every_type_is_collected", &ABSENCES_OF_TYPES);
}

#[test]
fn dropping_what_absent_members_need_is_found() {
    assert_found(Bug::NoOldNames, &ABSENCES, 1);
}

#[test]
fn a_fence_without_rounds_is_found() {
    // Few schedules can show this defect, so only the timing of the network is varied.
    assert_found_in(Bug::FenceWithoutRounds, 2525, |seed| Plan { seed, ..ABSENCES.plan(2525) });
}

#[test]
fn a_fence_that_outlives_a_contact_is_found() {
    assert_found(Bug::FenceOutlivesContact, &ABSENCES, 0);
}

#[test]
fn dropping_what_the_side_has_not_confirmed_is_found() {
    assert_found(Bug::SideNotAsked, &ABSENCES, 80);
}
