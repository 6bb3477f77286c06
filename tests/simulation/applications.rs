//! Applications on a cluster with the shipped settings. They judge by the replies alone, and know
//! nothing of generations or merges.
//!
//! All applications work for three days, each day with one fault. In the nights nodes crash and are
//! replaced, so that their counts are folded. Backups and an old disk return a day later. A node is
//! synced before it is killed, and hands over its writes before it loses its disk, because the
//! oracle's schedules cover lost writes.

mod accounts;
mod counted;
mod features;
mod life;
mod limiter;
mod locks;
mod long_lived;
mod meter;
mod operations;
mod presence;
mod primary_client;
mod queue;
mod requests;
mod scenario;
mod session;
mod sliding;
mod troubles;

use crate::seeds::seeds;
use crate::simulator::runner::panic_message;
use features::Features;
use headcount_testkit::random::Random;
use scenario::{Scenario, User};
use std::panic::{AssertUnwindSafe, catch_unwind};
use troubles::Trouble;

/// The number of seeds with which all applications run together.
const LIFE_SEEDS: u64 = 12;

/// Plays a scenario. An error describes a wrong reply or a panic, and what had happened until then.
fn play(
    seed: u64,
    features: Features,
    script: impl FnOnce(&mut Scenario) -> Result<(), String>,
) -> Result<(), String> {
    let mut scenario = Scenario::new(seed, features)?;
    let played = catch_unwind(AssertUnwindSafe(|| script(&mut scenario)));
    let played = played.unwrap_or_else(|panic| Err(format!("panic: {}", panic_message(&*panic))));
    let (now_ms, diary) = (scenario.now_ms(), scenario.diary.join("\n"));
    played.map_err(|error| format!("at {now_ms} ms: {error}\n{features:?}\n{diary}"))
}

fn run_all(seed: u64) -> Result<(), String> {
    play(seed, Features::draw(seed), life::live)
}

/// Plays one day of three nodes with the default configuration.
fn run_day(seed: u64, users: fn(&mut Random) -> Vec<Box<dyn User>>) -> Result<(), String> {
    play(seed, Features::DEFAULT, |scenario| {
        let trouble = Trouble::draw_usual(&mut scenario.random, scenario.world.now_ms);
        let mut users = users(&mut scenario.random);
        scenario.pass_day(trouble, &mut Vec::from_iter(&mut users))
    })
}

/// Many keys and members that expire meet more races with deadlines than all applications do.
fn run(seed: u64) -> Result<(), String> {
    run_keys(seed).and_then(|()| run_members(seed))
}

fn run_members(seed: u64) -> Result<(), String> {
    run_day(seed, |random| {
        let mut users: Vec<Box<dyn User>> = Vec::new();
        for number in [1, 2, 4, 5, 10, 11] {
            users.push(Box::new(limiter::Limiter::new(number, random)));
        }
        users.extend((0..3).map(|number| Box::new(sliding::Sliding::new(number)) as _));
        users
    })
}

fn run_keys(seed: u64) -> Result<(), String> {
    run_day(seed, |random| {
        let mut users: Vec<Box<dyn User>> = Vec::new();
        for number in 0..8 {
            users.push(Box::new(limiter::Limiter::new(3 * number, random)));
        }
        users.extend((0..3).map(|number| Box::new(session::Session::new(number)) as _));
        users.push(Box::new(long_lived::LongLived));
        users
    })
}

/// Reports all seeds that fail: in full, or by their symptom and their features alone with
/// `HEADCOUNT_SIMULATION_LIST`.
fn explore(count: u64, run: fn(u64) -> Result<(), String>) {
    let lists = std::env::var_os("HEADCOUNT_SIMULATION_LIST").is_some();
    let failures = seeds(count).filter_map(|seed| Some((seed, run(seed).err()?)));
    let printed = failures.map(|(seed, error)| {
        let is_shown =
            |(at, line): &(usize, &str)| !lists || *at == 0 || line.starts_with("Features");
        let lines = error.lines().enumerate().filter(is_shown).map(|(_, line)| line);
        println!("HEADCOUNT_SEED={seed}: {}", Vec::from_iter(lines).join("\n"));
    });
    assert_eq!(printed.count(), 0, "seeds that failed");
}

#[test]
fn all_applications_get_right_replies_whatever_is_turned_on() {
    explore(LIFE_SEEDS, run_all);
}

/// The primary is killed or cut off, which takes all stamps ahead of the clocks.
#[test]
fn a_limiter_gets_its_deadline_just_after_a_failover() {
    assert_eq!([520_000_120, 520_100_018].into_iter().try_for_each(run_all), Ok(()));
}

#[test]
fn limiters_and_sessions_get_what_they_would_from_one_server() {
    explore(40, run);
}

#[test]
fn a_node_that_catches_up_gives_no_old_window_the_deadline_of_a_new_one() {
    assert_eq!([45, 198, 393, 1351, 7_540_050].into_iter().try_for_each(run), Ok(()));
}

#[test]
fn the_first_increment_of_a_node_does_not_free_a_score_from_its_deadline() {
    assert_eq!(run_members(1249), Ok(()));
}

#[test]
fn a_node_that_resumes_just_after_a_deadline_resets_no_sliding_count() {
    assert_eq!(run_members(69_002_356), Ok(()));
}

#[cfg(debug_assertions)]
#[test]
fn each_rule_of_expiry_is_needed() {
    use headcount_base::planted::{Bug, plant};
    // The search begins at a seed that has found the defect before.
    for (bug, first) in [
        (Bug::SingleGeneration, 0),
        (Bug::DeadlineNotAdopted, 0),
        (Bug::ExpiredKeyJoinsNew, 198),
        (Bug::ClockNotChecked, 0),
        (Bug::KeptDeadlineRestamped, 0),
        (Bug::MemberOfferIgnored, 0),
        (Bug::ExpiredMemberJoinsNew, 217),
        (Bug::RenewedMemberReset, 5),
    ] {
        plant(Some(bug));
        let found = (first..1_000).find(|seed| run(*seed).is_err());
        plant(None);
        let seed = found.unwrap_or_else(|| panic!("no seed finds {bug:?}"));
        println!("seed {seed} finds {bug:?}");
        assert_eq!(run(seed), Ok(()), "seed {seed} fails without {bug:?}, too");
    }
}

/// Each of these has given wrong sums to applications on real servers.
#[cfg(debug_assertions)]
#[test]
fn the_usual_seeds_find_each_wrong_sum_of_the_past() {
    use headcount_base::planted::{Bug, plant};
    // The search begins at a seed that has found the defect before.
    let cases = [
        (Bug::CollectedNotMoved, "is back", 0),
        (Bug::FoldIgnoresRepeats, "and the ledger", 8),
        (Bug::OldStateMerges, "and the ledger", 8),
    ];
    let unnoticed = cases.into_iter().filter(|(bug, symptom, first)| {
        plant(Some(*bug));
        let is_found = (*first..first + LIFE_SEEDS).map(|seed| seed % LIFE_SEEDS).any(|seed| {
            let error = run_all(seed).err().unwrap_or_default();
            println!("{bug:?}, seed {seed}: {}", error.lines().next().unwrap_or_default());
            error.contains(symptom)
        });
        plant(None);
        !is_found
    });
    assert_eq!(Vec::from_iter(unnoticed), []);
}
