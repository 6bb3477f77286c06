//! Random schedules for the protocol core of linearizable keys: messages are lost, duplicated, late
//! and out of order, processes crash and lose unsynced data, and clients use all nodes. What
//! clients saw of each key must be linearizable.

mod changes;
pub mod clients;
mod collection;
mod history;
mod leases;
mod outcomes;
pub mod profiles;
mod random;
mod rig;
mod rules;
mod said;
mod statistics;
mod wire;
pub mod world;

use crate::seeds::seeds;
use clients::run;
use world::Profile;

/// Number of seeds for each profile.
const SEEDS: u64 = 40;

fn holds(profile: &Profile) {
    let (mut acknowledged, mut steps, mut runs) = (0, 0, 0);
    for seed in seeds(SEEDS) {
        match run(*profile, seed) {
            Ok(ended) => {
                acknowledged += ended.acknowledged;
                steps += ended.configuration - 1;
                runs += 1;
            }
            Err(wrong) => panic!("seed {seed} of {profile:?}: {wrong}"),
        }
    }
    println!("{acknowledged} changes acknowledged, {steps} steps to other voters");
    assert!(acknowledged > 0, "nothing was ever acknowledged");
    assert!(profile.changes == 0 || steps > 4 * runs, "voters hardly ever changed: {steps}");
}

#[test]
fn three_voters_and_an_owner() {
    holds(&profiles::OWNED);
}

#[test]
fn three_voters_and_rivals() {
    holds(&profiles::RIVALS);
}

#[test]
fn five_voters_with_small_read_quorums() {
    holds(&profiles::SMALL_READS);
}

#[test]
fn four_voters_with_small_write_quorums() {
    holds(&profiles::SMALL_WRITES);
}

#[test]
fn crashes() {
    holds(&profiles::CRASHES);
}

#[test]
fn owners_with_leases() {
    holds(&profiles::LEASES);
}

#[test]
fn keys_that_come_and_go() {
    holds(&profiles::DELETES);
}

#[test]
fn voters_that_change() {
    holds(&profiles::CHANGES);
}

#[test]
fn voters_that_change_while_one_is_lost() {
    holds(&profiles::WIPED);
}

#[test]
fn voters_that_change_while_keys_come_and_go() {
    holds(&profiles::CHANGES_AND_DELETES);
}

#[test]
fn voters_that_change_under_leases() {
    holds(&profiles::CHANGES_AND_LEASES);
}

/// Five proposers compete without forwarding operations to each other. Each must still keep its
/// ballot long enough to make progress.
#[test]
fn five_rivals_get_on() {
    for seed in 0..SEEDS {
        let ended = run(profiles::FIVE_RIVALS, seed).expect("a possible history");
        let acknowledged = ended.acknowledged;
        assert!(acknowledged > 40, "seed {seed}: {acknowledged} in {} ms", clients::RUN_MS);
    }
}

#[test]
fn retries_with_tokens() {
    holds(&profiles::TOKENS);
}
