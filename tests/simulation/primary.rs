//! The primary under faults: elections, forwarding and blocked clients, judged by the histories of
//! ids, sessions, locks and queues.

pub mod cluster;
pub mod commands;
mod forwarding;
mod jobs;
mod late_writes;
mod members;
mod moves;
#[cfg(debug_assertions)]
mod planted;
pub mod requests;
pub mod run;
mod scenarios;
mod schedules;
mod traces;
mod verdict;
mod waits;
pub mod work;

use schedules::Profile;

#[test]
fn a_quorum_with_synced_logs_acts_as_one_server_whatever_fails() {
    Profile::Durable.check(60);
}

#[test]
fn a_quorum_that_syncs_each_second_survives_one_crash_at_a_time() {
    Profile::EverySecond.check(30);
}

#[test]
fn a_quorum_acts_as_one_server_while_nodes_join_and_are_removed() {
    Profile::Members.check(30);
}

#[test]
fn a_quorum_acts_as_one_server_while_its_keys_move() {
    Profile::Moves.check(20);
}

#[test]
fn a_quorum_loses_no_job_of_a_blocking_pop() {
    Profile::Jobs.check(30);
}

#[test]
fn without_a_quorum_short_outages_and_one_broken_link_do_no_harm() {
    Profile::Available.check(20);
}
