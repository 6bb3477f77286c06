//! Forwarding between this build and the last release (see `crate::upgrade`).

use super::{await_blocked, call, last, pipeline, reply, send};
use crate::groups::give;
use crate::nodes::Cluster;
use crate::support::eventually;
use crate::upgrade;
use headcount_needs::needs;

/// Starts a node of the release or of this build.
fn run(cluster: &mut Cluster, node: usize, group: &str, is_old: bool) {
    upgrade::run(cluster, node, is_old, &["--cluster-group", group]);
}

/// Starts a node of this build that has `{b}`, and one of the release that has `{a}`.
fn half_upgraded() -> Cluster {
    let mut cluster = Cluster::planned(&[]);
    run(&mut cluster, 0, "main", false);
    run(&mut cluster, 1, "b", true);
    give(&cluster, (8_192, 16_383), 1);
    cluster
}

#[needs("release")]
#[test]
fn old_and_new_nodes_forward_to_each_other() {
    let cluster = half_upgraded();
    for (node, far) in [(0, "{a}"), (1, "{b}")] {
        let client = &mut cluster.server(node).connect();
        let owner = &mut cluster.server(1 - node).connect();
        let (count, jobs) = (format!("INCR {far}n"), format!("{far}jobs"));
        assert_eq!(pipeline(client, &[&count, "SELECT 2", &count])[2], "(integer) 1");
        assert_eq!(last(client, &["MULTI", &count, "EXEC"]), "1) (integer) 2");
        assert_eq!(last(client, &["MSET {a}x 1 {b}x 2", "MGET {b}x {a}x"]), "1) \"2\"\n2) \"1\"");
        call(client, &format!("WATCH {far}n"));
        assert_eq!(last(owner, &["SELECT 2", &count]), "(integer) 3");
        assert_eq!(last(client, &["MULTI", &count, "EXEC"]), "(nil)");
        let digest = call(client, "SCRIPT LOAD \"return 7\"");
        assert_eq!(call(client, &format!("EVALSHA {digest} 1 {far}n")), "(integer) 7");
        send(client, &[&format!("BLPOP {jobs} 0")]);
        await_blocked(&cluster, 1 - node, 1);
        call(owner, &format!("RPUSH {jobs} job"));
        assert_eq!(reply(client), format!("1) \"{jobs}\"\n2) \"job\""));
    }
}

#[needs("release")]
#[test]
fn a_connection_outlasts_the_upgrade_of_another_group() {
    let mut cluster = half_upgraded();
    let near = &mut cluster.server(0).connect();
    assert_eq!(last(near, &["SELECT 2", "INCR {a}n"]), "(integer) 1");
    run(&mut cluster, 2, "b", false);
    assert_eq!(last(near, &["INCR {a}n", "WAIT 1 0"]), "(integer) 1");
    cluster.stop(1);
    eventually("the new node answers", || call(near, "GET {a}n") == "\"2\"");
    assert_eq!(call(near, "INCR {a}n"), "(integer) 3");
}

#[needs("release")]
#[test]
fn old_and_new_groups_confirm_each_others_deletions() {
    let mut cluster = half_upgraded();
    run(&mut cluster, 2, "b", false);
    let near = &mut cluster.server(0).connect();
    for count in 1..=100 {
        assert_eq!(last(near, &["INCR {a}n", "INCR {b}n"]), format!("(integer) {count}"));
    }
    for node in 0..3 {
        let client = &mut cluster.server(node).connect();
        eventually("the counts have arrived", || call(client, "GET {a}n") == "\"100\"");
    }
    assert_eq!(call(near, "DEL {a}n {b}n"), "(integer) 2");
    for node in 0..3 {
        eventually("the deletions have arrived, and are collected", || {
            let server = cluster.server(node);
            pipeline(&mut server.connect(), &["GET {a}n", "GET {b}n"]) == ["(nil)"; 2]
                && server.info("tombstones_waiting").as_deref() == Some("0")
        });
        assert!(!cluster.log(node).contains("invalid data"));
    }
}

#[needs("release")]
#[test]
fn blocking_pops_work_whether_the_primary_or_its_follower_is_old() {
    for old in [0, 1] {
        let mut cluster = Cluster::planned(&[
            "--primary-prefix",
            "*",
            "--primary-quorum",
            "yes",
            "--single-server-view",
            "yes",
        ]);
        (0..2).for_each(|node| upgrade::run(&mut cluster, node, node == old, &[]));
        super::await_online(&cluster);
        let worker = &mut cluster.server(1).connect();
        assert_eq!(last(worker, &["LPUSH l job", "BRPOP l 0"]), "1) \"l\"\n2) \"job\"");
        assert_eq!(call(worker, "BRPOP l 0.5"), "(nil)", "the link outlasts the verdict");
    }
}
