//! Applications whose keys expire, on three nodes with at most one fault. They judge by the replies
//! alone, and know nothing of incarnations or merges.

mod counted;
mod limiter;
mod long_lived;
mod scenario;
mod session;
mod sliding;

use crate::seeds::seeds;
use scenario::{Scenario, User};

const SEEDS: u64 = 40;

fn run(seed: u64) -> Result<(), String> {
    run_keys(seed).and_then(|()| run_members(seed))
}

fn run_members(seed: u64) -> Result<(), String> {
    let mut scenario = Scenario::new(seed);
    let mut users: Vec<Box<dyn User>> = Vec::new();
    for number in [1, 2, 4, 5, 10, 11] {
        users.push(Box::new(limiter::Limiter::new(number, &mut scenario.random)));
    }
    users.extend((0..3).map(|number| Box::new(sliding::Sliding::new(number)) as _));
    scenario.run(&mut users)
}

fn run_keys(seed: u64) -> Result<(), String> {
    let mut scenario = Scenario::new(seed);
    let mut users: Vec<Box<dyn User>> = Vec::new();
    for number in 0..8 {
        users.push(Box::new(limiter::Limiter::new(3 * number, &mut scenario.random)));
    }
    users.extend((0..3).map(|number| Box::new(session::Session::new(number)) as _));
    users.push(Box::new(long_lived::LongLived));
    scenario.run(&mut users)
}

#[test]
fn limiters_and_sessions_get_what_they_would_from_one_server() {
    let failure = |seed| run(seed).err().map(|error| format!("HEADCOUNT_SEED={seed}: {error}"));
    let failures: Vec<String> = seeds(SEEDS).filter_map(failure).take(20).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n\n"));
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
