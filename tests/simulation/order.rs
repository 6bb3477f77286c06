//! A cluster without any directive, judged by applications that use pools and pipelines. Without a
//! fault it has to act as one Redis, except for counts. In a partition every node has to go on
//! counting, reading and updating, and only the majority may decide (docs/design/order.md).

mod applications;
mod connection;
mod operations;
#[cfg(debug_assertions)]
mod planted;
mod scene;
mod schedules;
mod scripts;
mod troubles;

use schedules::Profile;

#[test]
fn without_a_fault_the_nodes_act_as_one_server() {
    Profile::Calm.check(20);
}

#[test]
fn all_nodes_count_and_update_through_a_fault_and_the_majority_acts_as_one_server() {
    Profile::OneFault.check(30);
}

#[test]
fn both_nodes_of_a_pair_count_and_update_through_a_fault() {
    Profile::Pair.check(20);
}

#[test]
fn counts_and_decisions_stay_right_whatever_fails() {
    Profile::Storm.check(20);
}

/// A new primary on slow links pushes onto a list whose deletion its followers have collected.
#[test]
fn a_causal_gap_holds_decisions_up_for_one_round_trip() {
    Profile::OneFault.check_seeds([2056].into_iter());
}
