//! Events and history under faults: users come and go, counters count, and the recorder that ships
//! runs in each engine.
//!
//! A run has several episodes, each with one fault. Nobody may leave whose heartbeats avoid the
//! faulty node. After each episode the last events, the feed, the sums and the peaks must be right.
//!
//! `cargo simulate recording`

pub mod checks;
mod clients;
pub mod episodes;
mod lost_group;
mod old_minutes;
mod retried_sums;

use crate::seeds::seeds;
use crate::simulator::allowances::{Allowance, Series, Usage, census};
use episodes::{Trouble, Trouble::*, play};

const WITHOUT_CRASHES: &[Trouble] = &[Isolate, IsolateAtPeak, CutLink, Pause, Clock];
const WITH_GROUPS: &[Trouble] = &[Move, Isolate, Pause, Kill, IsolateAndRestart];

fn explore(test: &str, troubles: &[Trouble]) {
    for_all_seeds(test, |seed| play(seed, troubles));
}

fn for_all_seeds(test: &str, play: impl Fn(u64) -> Result<Usage, String>) {
    let (mut series, mut failures) = (Series::default(), Vec::new());
    for seed in seeds(12) {
        match play(seed).and_then(|usage| usage.check().map(|()| usage)) {
            Ok(usage) => series.record(test, seed, usage),
            Err(error) => failures.push(format!("HEADCOUNT_SEED={seed}: {error}")),
        }
    }
    failures.extend(series.check().err());
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn without_faults_each_change_is_announced_once() {
    explore("announced_once", &[Nothing]);
}

#[test]
fn moves_repeat_no_event() {
    explore("repeat_no_event", &[Move]);
}

#[test]
fn cuts_pauses_and_clocks_make_nobody_leave() {
    explore("nobody_leave", WITHOUT_CRASHES);
}

/// All nodes were declared down in a partition. A later cut of one link outlasts
/// `node-forget-after`, and its ends must not remove each other.
#[test]
fn nobody_leaves_when_a_link_is_cut_after_a_partition() {
    assert_eq!(play(179_229_848, WITHOUT_CRASHES).err(), None);
}

#[test]
fn crashes_lost_disks_and_removed_nodes_leave_no_ghost() {
    explore("no_ghost", &[Kill, IsolateAndRestart, Wipe, Remove]);
}

#[test]
fn the_feed_gets_the_events_of_other_groups() {
    explore("the_feed", WITH_GROUPS);
}

/// The batch with the feed's entry leaves the window before it is sent, and its node is killed.
#[test]
fn a_feed_keeps_an_event_whose_batch_was_skipped() {
    assert_eq!(play(875_096_782, WITH_GROUPS).err(), None);
}

/// The new group's recorder is paused, so the old group serves clients again. The recorder wakes up
/// and ends the hand-over before it has their heartbeats.
#[test]
fn nobody_leaves_at_the_end_of_an_interrupted_hand_over() {
    assert_eq!(play(875_097_654, WITH_GROUPS).err(), None);
    explore("interrupted_hand_over", &[PauseInHandOver]);
}

#[test]
fn groups_that_are_cut_apart_in_a_hand_over_write_no_false_event() {
    explore("cut_apart_in_a_hand_over", &[SplitInHandOver]);
}

#[test]
fn events_go_on_while_a_hand_over_waits_for_a_node() {
    explore("events_go_on", &[AwayInHandOver]);
}

#[test]
fn the_feed_agrees_with_its_keys_after_a_group_is_lost() {
    for_all_seeds("group_is_lost", lost_group::play);
}

#[test]
fn moving_counters_agree_with_their_sums_after_retries() {
    for_all_seeds("after_retries", retried_sums::play);
}

#[test]
fn old_minutes_count_once_in_their_hours_and_local_days() {
    for_all_seeds("old_minutes", old_minutes::play);
}

#[cfg(debug_assertions)]
#[test]
fn old_minutes_count_twice_if_they_are_removed_at_once() {
    use headcount_base::planted::{Bug, plant};
    plant(Some(Bug::MovedMinuteRemovedAtOnce));
    let is_found = (0..12).any(|seed| old_minutes::play(seed).is_err());
    plant(None);
    assert!(is_found);
}

/// The other tests seldom lose a write, because nodes send theirs within milliseconds.
#[test]
fn sums_and_peaks_are_lost_with_their_only_copy() {
    let loses_both = |seed| {
        let usage = play(seed, &[WipeAtPeak]).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
        census::record(census::FIXED, seed, &usage);
        [Allowance::LostSums, Allowance::LostPeaks].iter().all(|it| usage.uses.contains_key(it))
    };
    assert!((0..12).any(loses_both));
}

#[cfg(debug_assertions)]
#[test]
fn planted_defects_are_found() {
    use headcount_base::planted::{Bug, plant};
    // The number is the seed that showed the defect last time.
    let cases: [(Bug, &[Trouble], u64); 13] = [
        (Bug::EventsNotComparedAtFirst, &[Kill], 1),
        (Bug::EventsNotComparedAgain, &[IsolateAndRestart], 5),
        (Bug::RecordsInMinority, &[Isolate], 0),
        (Bug::RecordsWithWrongClock, &[Clock], 0),
        (Bug::RecordsAfterWrongClock, &[Clock], 0),
        (Bug::PollEndsAtMajority, &[Nothing], 27),
        (Bug::PollEndsWithoutFetch, &[CutLink], 0),
        (Bug::EventNotCheckedAgain, &[Nothing], 0),
        (Bug::RecordsMovingSlots, &[Move], 0),
        (Bug::RecordsUndeliveredSlots, &[SplitInHandOver], 0),
        (Bug::OutboxClearedEarly, &[Move, Kill], 3),
        (Bug::SumsInNextBatch, &[Nothing], 0),
        (Bug::PeaksShareField, &[IsolateAtPeak], 3),
    ];
    let unnoticed = cases.iter().filter(|(bug, troubles, first)| {
        plant(Some(*bug));
        let found =
            (*first..first + 100).find_map(|seed| Some((seed, play(seed, troubles).err()?)));
        plant(None);
        println!("{bug:?}: {found:?}");
        found.is_none_or(|(seed, _)| play(seed, troubles).is_err())
    });
    assert_eq!(unnoticed.map(|(bug, ..)| *bug).collect::<Vec<_>>(), []);
}
