//! A cluster without any directive, judged by applications that use pools and pipelines. Without a
//! fault it has to act as one Redis, except for counts. In a partition every node has to go on
//! counting, reading and updating, and only the majority may decide (docs/design/primary.md).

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

/// The follower's round trip is just short enough for it to get read leases.
#[test]
fn a_follower_that_is_almost_too_slow_holds_updates_up_for_two_seconds_at_most() {
    Profile::OneFault.check_seeds([3_100_029, 3_100_402, 3_100_481].into_iter());
}

/// The follower freezes between a SET and its reply, and the client then counts.
#[test]
fn a_connection_sees_its_own_writes_after_its_node_has_been_frozen() {
    Profile::OneFault.check_seeds([3_100_148, 3_100_209, 3_101_672].into_iter());
}

/// The successor is killed after it has heard of a missed reply, and before it has the pop.
#[test]
fn a_job_returns_although_two_primaries_fail() {
    Profile::Storm.check_seeds([6_005_704].into_iter());
}

/// The primary leaves a tunnel, and the target must not close it before it has answered the dial.
#[test]
fn the_return_to_a_direct_link_delays_no_pop() {
    Profile::Storm.check_seeds([8_010_147].into_iter());
}

#[test]
fn several_causal_gaps_in_a_row_need_no_round() {
    Profile::OneFault.check_seeds([3_101_509].into_iter());
}

#[test]
fn the_return_of_a_node_of_a_pair_ends_no_tenure() {
    Profile::Pair.check_seeds([3_101_259].into_iter());
}
