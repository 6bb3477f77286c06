//! A campaign of random faults on real processes, run by `.ci/soak`.
//!
//! Each round starts three or five nodes in network namespaces of their own. Clients write and
//! record the replies, while hosts and links are cut, processes are stopped and killed, disks are
//! lost or refuse writes, clocks jump and voters change. Then everything is healed, and each client
//! checks the promises that it relied on.
//!
//! - `profile` draws the kind of a round from its seed, and `schedule` its faults.
//! - `machines` runs the nodes and `faults` inflicts the schedule on them; `timeline` records which
//!   writes a crash may take.
//! - `clients` has a file for each promise.

mod clients;
mod faults;
mod machines;
mod profile;
mod schedule;
mod session;
mod timeline;
mod verdict;

use std::time::{Duration, Instant};

use clients::Load;
use headcount_testkit::{random, seeds};
use machines::Machines;
use profile::Profile;
use schedule::Schedule;

/// For how many seconds new rounds are started, unless `HEADCOUNT_CAMPAIGN_SECONDS` is set.
const SECONDS: u64 = 600;
/// More rounds than any campaign can run.
const ROUNDS_MAX: u64 = 1 << 20;

#[test]
#[ignore = "takes ten minutes"]
fn promises_hold_under_random_faults() {
    let seconds = std::env::var("HEADCOUNT_CAMPAIGN_SECONDS").map_or(SECONDS, |text| {
        text.parse().expect("HEADCOUNT_CAMPAIGN_SECONDS is a whole number")
    });
    let begun = Instant::now();
    let (mut rounds, mut failed) = (0, Vec::new());
    for seed in campaign_seeds() {
        if rounds > 0 && begun.elapsed() >= Duration::from_secs(seconds) {
            break;
        }
        let failures = play(seed);
        rounds += 1;
        if !failures.is_empty() {
            failed.push(seed);
        }
    }
    println!("{rounds} rounds in {} s", begun.elapsed().as_secs());
    assert!(failed.is_empty(), "{} of {rounds} rounds failed, of seeds {failed:?}", failed.len());
}

/// Returns the seeds that the environment names, or random ones.
fn campaign_seeds() -> std::ops::Range<u64> {
    let is_chosen =
        ["HEADCOUNT_SEED", "HEADCOUNT_FIRST_SEED"].iter().any(|it| std::env::var_os(it).is_some());
    let first = if is_chosen { 0 } else { u64::from(rand::random::<u32>()) };
    let chosen = seeds::seeds(ROUNDS_MAX);
    chosen.start + first..chosen.end + first
}

/// Runs one round and returns the promises that were broken.
fn play(seed: u64) -> Vec<String> {
    let profile = Profile::of(seed);
    println!("HEADCOUNT_FIRST_SEED={seed}: {profile}");
    let begun = Instant::now();
    let mut machines = Machines::start(&profile).expect("network namespaces");
    let schedule = Schedule::draw(&profile, machines.abilities());
    let load = Load::start(&machines, &profile);
    let mut failures = clients::transactions::failures(&machines, &profile);
    for step in &schedule.steps {
        failures.extend(machines.run_fault(step).err());
    }
    failures.extend(machines.heal());
    // Clients also use the healed cluster for a while.
    std::thread::sleep(Duration::from_secs(2));
    failures.extend(verdict::failures(&machines, load.end()));
    println!("  {} failures after {} s", failures.len(), begun.elapsed().as_secs());
    if !failures.is_empty() {
        println!("{}", schedule.with_times(&machines.timeline));
        failures.iter().for_each(|failure| println!("  FAILED {failure}"));
    }
    failures
}
