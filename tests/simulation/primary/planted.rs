//! Tests the simulator itself: each planted defect has to fail a schedule that passes without it.

use super::cluster::Way::{Open, Reset, Silent};
use super::commands::Command::{Get, Incr, Pop};
use super::jobs::Case;
use super::moves::{hand_over_with, lose_primary};
use super::run::Fault::{self, Cut, Isolate, Join, Kill, Recover, SetClock};
use super::run::Run;
use super::schedules::Step::{Burst, On, OnId, Pass};
use super::schedules::{Profile, Step};
use headcount_base::planted::{Bug, plant};
use std::collections::BTreeSet;

/// The seeds vary the cluster and the requests. The first machine is the primary.
fn assert_found(bug: Bug, profile: Profile, steps: &[&[Step]]) {
    let steps = [&[Pass(1_100)], &steps.concat()[..]].concat();
    plant(Some(bug));
    let found = (0..60).find_map(|seed| Some((seed, profile.replay(seed, &steps).err()?)));
    plant(None);
    let (seed, error) = found.unwrap_or_else(|| panic!("{bug:?} is not found"));
    println!("{bug:?} is found by seed {seed}: {error}");
    assert_eq!(profile.replay(seed, &steps), Ok(()));
}

/// A fault, and requests right after it and some time later.
fn after(at: usize, fault: Fault, ms: u64) -> [Step; 6] {
    [On(at, fault), Burst(0), Burst(0), Pass(ms), Burst(0), Pass(20)]
}

#[test]
fn a_second_primary_after_one_broken_link_is_found() {
    let count_primaries = |bug| {
        plant(bug);
        let mut run = Run::start(0, &["main"; 3], "primary-quorum no", 1);
        run.world.has_tunnels = false;
        run.apply(Cut(1, Silent), 0);
        run.pass(15_000);
        BTreeSet::from_iter((0..3).map(|at| run.world.primary_at(at))).len()
    };
    assert_eq!([Some(Bug::PeersChoiceIgnored), None].map(count_primaries), [2, 1]);
}

#[test]
fn a_failover_after_a_short_outage_is_found() {
    assert_found(Bug::ShortSilenceCounts, Profile::Available, &[&after(0, Isolate(Silent), 3_000)]);
}

#[test]
fn a_primary_that_fetches_nothing_is_found() {
    let steps = [&after(0, Cut(1, Reset), 300)[..], &after(0, Kill, 500)];
    assert_found(Bug::PrimaryFetchesNothing, Profile::Durable, &steps);
}

#[test]
fn a_vote_that_counts_too_early_is_found() {
    // The second node seems to follow the first one while it is the primary itself.
    let apart = [On(0, Cut(1, Silent)), On(1, Kill), On(1, Recover), On(0, Cut(2, Reset))];
    let back = [On(1, Kill), On(0, Cut(2, Open)), Pass(900)];
    assert_found(
        Bug::LateVoteCounts,
        Profile::Durable,
        &[&apart, &after(0, Recover, 1_500), &back],
    );
}

#[test]
fn a_reply_that_shows_an_unconfirmed_write_is_found() {
    let deposed = [On(0, Isolate(Reset)), OnId(0, Incr), Pass(300), On(0, Cut(1, Open))];
    let lost = [On(0, Kill), On(1, Isolate(Reset)), Pass(500), OnId(2, Get), Pass(500)];
    let steps = [&deposed[..], &[OnId(1, Get), Pass(20)].repeat(10), &lost];
    assert_found(Bug::ForeignWritesUnconfirmed, Profile::Durable, &steps);
}

#[test]
fn a_confirmation_before_the_sync_is_found() {
    let crash = [Burst(0), Pass(30), On(0, Kill), On(1, Kill), On(2, Kill), On(1, Recover)];
    assert_found(
        Bug::ConfirmedBeforeDurable,
        Profile::Durable,
        &[&crash, &after(2, Recover, 7_000)],
    );
}

#[test]
fn stamps_below_those_of_the_old_primary_are_found() {
    let steps = [&[On(0, SetClock(400))][..], &after(0, Isolate(Reset), 100)];
    assert_found(Bug::StampsBelowOldCeiling, Profile::Durable, &steps);
}

#[test]
fn a_majority_of_new_members_is_found() {
    let steps = [&[On(0, Isolate(Reset)), On(0, Join)][..], &after(0, Join, 7_000)];
    assert_found(Bug::MembersAreVoters, Profile::Durable, &steps);
}

#[test]
fn a_job_that_returns_although_the_successor_has_handed_it_out_is_found() {
    let (fault, meanwhile) = (Isolate(Silent), Some(Pop));
    let case = Case { fault, workers_at: 0, delay_ms: 0, meanwhile, priority: "100" };
    plant(Some(Bug::ReturnedTwice));
    let verdict = case.play();
    plant(None);
    assert_eq!([verdict, case.play()], [Err("element 0 was delivered twice".into()), Ok(())]);
}

#[test]
fn a_release_without_the_writes_of_an_earlier_primary_is_found() {
    plant(Some(Bug::ReleaseOmitsFetched));
    let verdict = hand_over_with(lose_primary);
    plant(None);
    assert!(verdict.is_err_and(|error| error.starts_with("id is not linearizable")));
}
