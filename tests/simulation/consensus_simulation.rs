//! Simulates whole nodes with linearizable keys in virtual time. The `Router`, its log and the
//! order of writing and sending are the code that ships; networks, disks and clocks fail in every
//! way they may. What clients saw of each key must be linearizable.
//!
//! The simulation also checks these properties:
//!
//! - While only one clock is wrong, keys live as long as clients want.
//! - Every operation ends by its deadline. Every change of voters is answered by its deadline, or
//!   when it is in force.
//! - Two nodes never answer under a lease for the same range at the same time.
//! - No two nodes have different voters under one configuration number.
//! - Once all faults are over, every node answers within 4 seconds, and a change in progress ends
//!   within 8 more.

mod bootstrap;
mod changes;
pub mod clients;
mod clocks;
mod history;
mod network;
mod node;
mod plan;
pub mod profiles;
pub mod runner;
pub mod world;

use runner::explore;

#[test]
fn three_voters() {
    explore("three_voters", &profiles::THREE);
}

#[test]
fn five_voters() {
    explore("five_voters", &profiles::FIVE);
}

#[test]
fn disks_that_fail() {
    explore("disks_that_fail", &profiles::DISKS);
}

#[test]
fn disks_that_are_full() {
    explore("disks_that_are_full", &profiles::FULL_DISKS);
}

#[test]
fn nobody_forwards() {
    explore("nobody_forwards", &profiles::RIVALS);
}

#[test]
fn owners_with_leases() {
    explore("owners_with_leases", &profiles::LEASES);
}

#[test]
fn retries_through_other_nodes() {
    explore("retries_through_other_nodes", &profiles::TOKENS);
}

#[test]
fn forwards_without_tokens() {
    explore("forwards_without_tokens", &profiles::NO_TOKENS);
}

#[test]
fn a_voter_is_wiped() {
    explore("a_voter_is_wiped", &profiles::WIPED);
    explore("a_voter_is_wiped", &profiles::FIVE_WIPED);
}

#[test]
fn voters_change() {
    explore("voters_change", &profiles::CHANGES);
}

#[test]
fn a_clock_is_wrong() {
    explore("a_clock_is_wrong", &profiles::CLOCKS);
}
