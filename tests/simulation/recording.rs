//! Events and history under faults: users come and go, counters count, and the recorder that ships
//! runs in each engine.
//!
//! A run has several episodes, each with one fault. Nobody may leave whose heartbeats avoid the
//! faulty node. After each episode the last events, the feed, the sums and the peaks must be right.
//!
//! `cargo simulate recording`

mod checks;
mod clients;
mod episodes;
mod retried_sums;

use crate::seeds::seeds;
use episodes::{Trouble, Trouble::*, play};

fn explore(troubles: &[Trouble]) {
    for_all_seeds(|seed| play(seed, troubles));
}

fn for_all_seeds(play: impl Fn(u64) -> Result<(), String>) {
    let failure = |seed| Some(format!("HEADCOUNT_SEED={seed}: {}", play(seed).err()?));
    let failures: Vec<String> = seeds(12).filter_map(failure).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn without_faults_each_change_is_announced_once() {
    explore(&[Nothing]);
}

#[test]
fn moves_repeat_no_event() {
    explore(&[Move]);
}

#[test]
fn cuts_pauses_and_clocks_make_nobody_leave() {
    explore(&[Isolate, IsolateAtPeak, CutLink, Pause, Clock]);
}

#[test]
fn crashes_lost_disks_and_removed_nodes_leave_no_ghost() {
    explore(&[Kill, IsolateAndRestart, Wipe, Remove]);
}

#[test]
fn the_feed_gets_the_events_of_other_groups() {
    explore(&[Move, Isolate, Pause, Kill, IsolateAndRestart]);
}

#[test]
fn moving_counters_agree_with_their_sums_after_retries() {
    for_all_seeds(retried_sums::play);
}

#[cfg(debug_assertions)]
#[test]
fn planted_defects_are_found() {
    use headcount_base::planted::{Bug, plant};
    // The number is the seed that showed the defect last time.
    let cases: [(Bug, &[Trouble], u64); 12] = [
        (Bug::EventsNotComparedAtFirst, &[Kill], 1),
        (Bug::EventsNotComparedAgain, &[IsolateAndRestart], 5),
        (Bug::RecordsInMinority, &[Isolate], 0),
        (Bug::RecordsWithWrongClock, &[Clock], 0),
        (Bug::RecordsAfterWrongClock, &[Clock], 0),
        (Bug::RoundEndsAtMajority, &[Nothing], 25),
        (Bug::RoundEndsWithoutFetch, &[CutLink], 0),
        (Bug::EventNotCheckedAgain, &[Nothing], 0),
        (Bug::RecordsMovingSlots, &[Move], 0),
        (Bug::OutboxClearedEarly, &[Move, Kill], 3),
        (Bug::SumsInNextBatch, &[Nothing], 0),
        (Bug::PeaksShareField, &[IsolateAtPeak], 0),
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
