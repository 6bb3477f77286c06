//! A cluster shrinks by `headcount leave`, or by CLUSTER FORGET, and keeps its keys and majorities.

use std::process::Command;
use std::time::Duration;

use headcount_resp::info_text::part;
use rustix::process::Signal;

use crate::clients::{ask, tell, try_ask};
use crate::groups;
use crate::linearizable::voters::Voters;
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::{eventually, program};
use crate::tools::overview::await_problem;

const QUORUM: &[&str] = &["--primary-prefix", "*", "--primary-quorum", "yes"];

/// Runs the subcommand. Returns the error message if it fails.
fn leave(cluster: &mut Cluster, node: usize) -> Result<(), String> {
    let mut command = Command::new(program());
    command.args(["leave", "--port", &cluster.server(node).port.to_string()]);
    let output = command.env_remove("REDISCLI_AUTH").output().expect("the program to run");
    if !output.status.success() {
        assert_eq!(cluster.server(node).info("leaving").as_deref(), Some("0"));
        return Err(String::from_utf8_lossy(&output.stderr).into_owned());
    }
    cluster.stop(node);
    Ok(())
}

fn await_voters(cluster: &Cluster, node: usize, count: usize) {
    eventually("the voters have changed", || {
        cluster.server(node).info("primary_voters").is_some_and(|it| it.split(',').count() == count)
    });
}

fn refusal(cluster: &Cluster, node: usize, command: &str) -> String {
    try_ask::<()>(&mut cluster.connect(node), command).expect_err("a refusal").to_string()
}

#[test]
fn a_group_shrinks_to_one_node_with_its_counts_and_both_majorities() {
    let mut nodes = Voters::start(3, &[QUORUM, &["--appendfsync", "no"]].concat());
    nodes.run(3);
    nodes.cluster.wait_for_links();
    await_voters(&nodes.cluster, 0, 4);
    for (node, paxos_voters) in [(0, "3"), (1, "2"), (2, "1")] {
        let count = node as i64 + 1;
        assert_eq!(nodes.incr_until_done(node, "exact:views"), count);
        assert_eq!(ask::<i64>(&mut nodes.connect(node), "INCR views"), count);
        assert_eq!(leave(&mut nodes.cluster, node), Ok(()));
        eventually("the node is no member", || nodes.cluster.peers(3).len() == 2 - node);
        assert_eq!(nodes.info(3, "linearizable_voters"), paxos_voters);
    }
    assert_eq!(nodes.incr_until_done(3, "exact:views"), 4);
    assert_eq!(ask::<i64>(&mut nodes.connect(3), "INCR views"), 4);
    let said = leave(&mut nodes.cluster, 3).expect_err("a refusal");
    assert!(said.contains("the only node of its cluster"), "{said}");
}

#[test]
fn the_last_node_of_a_group_leaves_only_without_slots() {
    let mut cluster = groups::start(&["main", "b"]);
    tell(&mut cluster.connect(0), &["INCRBY views 7"]);
    groups::give(&cluster, (0, 16_383), 1);
    let said = leave(&mut cluster, 1).expect_err("a refusal");
    assert!(said.contains("rebalance --drain b"), "{said}");
    assert_eq!(leave(&mut cluster, 0), Ok(()));
    assert_eq!(ask::<i64>(&mut cluster.connect(1), "INCR views"), 8);
}

#[test]
fn a_node_leaves_only_when_a_peer_without_a_log_has_saved_its_writes() {
    let mut cluster = Cluster::with(2, &["--appendonly", "no", "--save", "3600 1"]);
    tell(&mut cluster.connect(0), &["INCRBY views 7"]);
    assert_eq!(leave(&mut cluster, 0), Ok(()));
    cluster.server(1).send_signal(Signal::KILL);
    cluster.start_again(1);
    assert_eq!(ask::<i64>(&mut cluster.connect(1), "INCR views"), 8);
}

#[test]
fn a_node_that_is_leaving_gets_no_vote() {
    let mut nodes = Voters::start(1, &[]);
    nodes.run(1);
    nodes.cluster.wait_for_links();
    eventually("the node may leave", || {
        try_ask::<()>(&mut nodes.cluster.connect(1), "CLUSTER LEAVE 600").is_ok()
    });
    // The second write follows the notice that tells the voter.
    tell(&mut nodes.cluster.connect(1), &["INCR views", "WAIT 1 0", "INCR views", "WAIT 1 0"]);
    let add = format!("CLUSTER VOTER ADD {}", nodes.cluster.network.address(1));
    assert!(refusal(&nodes.cluster, 0, &add).contains("is leaving"));
}

#[test]
fn no_node_is_taken_from_a_bare_majority() {
    let flags = [QUORUM, &["--appendonly", "yes"]].concat();
    let mut cluster = groups::start_with(&["main", "main", "main", "b"], &flags);
    await_voters(&cluster, 0, 3);
    let stop = |cluster: &Cluster, node| {
        cluster.server(node).send_signal(Signal::TERM);
        eventually("the node is down", || {
            [0, 3].iter().all(|other| cluster.peer(*other, node).contains("link=down"))
        });
    };
    stop(&cluster, 2);
    eventually("the node has noticed", || cluster.peer(1, 2).contains("link=down"));
    let said = leave(&mut cluster, 1).expect_err("a refusal");
    assert!(said.contains("only 1 of the 2 voters"), "{said}");
    stop(&cluster, 1);
    eventually("no majority is left", || {
        cluster.server(0).info("primary_lacks_quorum").as_deref() == Some("1")
    });
    for _ in 0..2 {
        let bytes_in = || part(&cluster.peer(3, 0), "bytes_in").to_owned();
        let before = bytes_in();
        eventually("the other group hears of that", || bytes_in() != before);
    }
    for node in [0, 3] {
        let said = refusal(&cluster, node, "CLUSTER FORGET 3");
        assert!(said.contains("no majority of its voters"), "{said}");
    }
    cluster.start_again(1);
    eventually("the majority is back", || {
        try_ask::<()>(&mut cluster.connect(0), "CLUSTER FORGET 3").is_ok()
    });
    await_voters(&cluster, 0, 2);
    assert_eq!(ask::<i64>(&mut cluster.connect(0), "INCR views"), 1);
}

#[test]
fn a_quorum_of_linearizable_keys_is_not_given_up() {
    let mut nodes = Voters::start(3, &["--linearizable-timeout", "500"]);
    nodes.cluster.stop(2);
    eventually("the voter is missed", || {
        let listed: redis::Value = ask(&mut nodes.connect(1), "CLUSTER VOTER LIST");
        format!("{listed:?}").contains("\"no\"")
    });
    let said = leave(&mut nodes.cluster, 1).expect_err("a refusal");
    assert!(said.contains("only 1 of 2 voters would be reachable"), "{said}");
    let said = refusal(&nodes.cluster, 1, "CLUSTER FORGET 1");
    assert!(said.contains("too few voters of linearizable keys"), "{said}");
    assert_eq!(nodes.incr_until_done(1, "exact:views"), 1);
}

#[test]
fn a_node_whose_successor_is_gone_stays_a_member() {
    let mut cluster = Cluster::with(2, &["--appendonly", "yes"]);
    let mut client = cluster.connect(1);
    eventually("the node may leave", || try_ask::<()>(&mut client, "CLUSTER LEAVE 600").is_ok());
    cluster.between(&[0], &[1], Way::Reset);
    tell(&mut client, &["INCR views"]);
    cluster.restart_unconnected(1);
    cluster.heal().converge();
    assert!(cluster.log(1).contains("This node stays a member"));
    assert_eq!(ask::<i64>(&mut cluster.connect(0), "GET views"), 1);
}

#[test]
fn voters_that_are_stopped_and_removed_in_quick_succession_leave_a_quorum() {
    let mut nodes = Voters::start(3, &[]);
    nodes.cluster.stop(2);
    eventually("the voter is removed", || {
        try_ask::<()>(&mut nodes.connect(0), "CLUSTER FORGET 3").is_ok()
    });
    nodes.cluster.stop(1);
    let said = refusal(&nodes.cluster, 0, "CLUSTER FORGET 2");
    assert!(said.contains("too few voters of linearizable keys"), "{said}");
    nodes.run(1);
    assert_eq!(nodes.incr_until_done(0, "exact:views"), 1);
    await_problem(&nodes.cluster, 0, "voters-missing", "CLUSTER VOTER REMOVE");
}

#[test]
fn a_group_keeps_its_primary_if_the_next_node_stops_right_after_a_removal() {
    let mut cluster = Cluster::with(5, &[QUORUM, &["--appendonly", "yes"]].concat());
    for node in 0..5 {
        await_voters(&cluster, node, 5);
    }
    // A change of the voters takes several round trips.
    cluster.between(&[0], &[1, 2, 3, 4], Way::Slow(Duration::from_millis(30)));
    for node in [4, 3, 2] {
        cluster.stop(node);
        tell(&mut cluster.connect(0), &[&format!("CLUSTER FORGET {}", node + 1)]);
        let voters = cluster.server(0).info("primary_voters").expect("a field");
        assert_eq!(voters.split(',').count(), node, "{voters}");
    }
    assert_eq!(ask::<i64>(&mut cluster.connect(1), "INCR views"), 1);
}

#[test]
fn a_node_that_is_not_shut_down_in_time_gets_its_vote_back() {
    let mut cluster = Cluster::with(3, &[QUORUM, &["--appendonly", "yes"]].concat());
    await_voters(&cluster, 0, 3);
    let mut client = cluster.connect(2);
    eventually("the node may leave", || try_ask::<()>(&mut client, "CLUSTER LEAVE 600").is_ok());
    await_voters(&cluster, 0, 2);
    tell(&mut client, &["CLUSTER LEAVE 1"]);
    await_voters(&cluster, 0, 3);
    cluster.stop(2);
    assert_eq!(cluster.peers(0).len(), 2);
}
