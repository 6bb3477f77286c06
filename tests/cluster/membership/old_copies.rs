//! Nodes that start from old copies of their directories lose neither what they write before they
//! reach the others, nor what the others have.

use std::path::Path;

use rustix::process::Signal;
use tempfile::TempDir;

use crate::clients::{ask, members, tell};
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::{Server, eventually};

/// Copies a node's directory, as cloning its machine does.
pub fn copy(from: &Path, to: &Path) {
    for entry in std::fs::read_dir(from).expect("a folder") {
        let (from, to) = entry.map(|it| (it.path(), to.join(it.file_name()))).expect("an entry");
        if from.is_dir() {
            std::fs::create_dir(&to).expect("a folder");
            copy(&from, &to);
        } else {
            std::fs::copy(&from, &to).expect("a copy");
        }
    }
}

pub fn copy_of(folder: &TempDir) -> TempDir {
    let copied = TempDir::new().expect("a folder");
    copy(folder.path(), copied.path());
    copied
}

pub fn logging_in(folder: &TempDir) -> [&str; 4] {
    ["--dir", folder.path().to_str().expect("UTF-8"), "--appendonly", "yes"]
}

/// Runs node 0 without a cluster port, and has it increment the counter.
fn count_standalone(folder: &TempDir, amount: &str) {
    let flags = [&logging_in(folder)[..], &["--cluster-node-id", "1"]].concat();
    let server = Server::headcount(&flags);
    server.connect().call(&["INCRBY", "views", amount]).expect("a reply");
    assert!(server.signal(Signal::TERM).success());
}

/// Runs node 0, which is given no peer, until the others have these writes.
fn write_as_member(cluster: &mut Cluster, folder: &TempDir, writes: &[&str]) {
    cluster.run_with(0, &logging_in(folder));
    for node in [1, 2] {
        if !cluster.running().any(|running| running == node) {
            cluster.run(node);
        }
    }
    cluster.wait_for_links();
    tell(&mut cluster.connect(0), writes);
    cluster.converge();
    cluster.stop(0);
}

/// Starts node 0 from `copied` and has it write while it is cut off. Then all nodes have to show
/// the counter at `views`, and both members of the set.
fn write_from_copy(cluster: &mut Cluster, copied: &TempDir, views: i64) {
    cluster.between(&[0], &[1, 2], Way::Reset);
    cluster.run_with(0, &logging_in(copied));
    tell(&mut cluster.connect(0), &["INCRBY views 100", "SADD online late"]);
    cluster.heal();
    cluster.wait_for_links();
    cluster.converge();
    for node in 0..3 {
        let client = &mut cluster.connect(node);
        assert_eq!(ask::<i64>(client, "GET views"), views, "node {node}");
        assert_eq!(members(client, "online"), ["early", "late"], "node {node}");
    }
}

#[test]
fn a_copy_from_before_the_node_met_another_loses_no_write() {
    let (mut cluster, folder) = (Cluster::planned(&[]), TempDir::new().expect("a folder"));
    cluster.run_with(0, &logging_in(&folder));
    tell(&mut cluster.connect(0), &["INCRBY views 1"]);
    cluster.stop(0);
    let copied = copy_of(&folder);
    write_as_member(&mut cluster, &folder, &["INCRBY views 10", "SADD online early"]);
    write_from_copy(&mut cluster, &copied, 111);
}

#[test]
fn a_copy_from_before_the_node_had_a_cluster_port_loses_no_write() {
    let (mut cluster, folder) = (Cluster::planned(&[]), TempDir::new().expect("a folder"));
    count_standalone(&folder, "1");
    let copied = copy_of(&folder);
    write_as_member(&mut cluster, &folder, &["INCRBY views 10", "SADD online early"]);
    write_from_copy(&mut cluster, &copied, 111);
}

#[test]
fn a_members_copy_that_runs_without_a_cluster_port_loses_no_write() {
    let (mut cluster, folder) = (Cluster::planned(&[]), TempDir::new().expect("a folder"));
    write_as_member(&mut cluster, &folder, &["INCRBY views 1"]);
    // The second run closes the first epoch, and the third writes in it again.
    cluster.run_with(0, &logging_in(&folder));
    cluster.wait_for_links();
    tell(&mut cluster.connect(0), &["INCRBY views 1", "DEL other", "SET other 1", "DEL other"]);
    cluster.converge();
    eventually("all members have reported", || {
        cluster.server(0).info("tombstones_waiting").as_deref() == Some("0")
    });
    cluster.stop(0);
    let copied = copy_of(&folder);
    write_as_member(&mut cluster, &folder, &["INCRBY views 10", "SADD online early"]);
    count_standalone(&copied, "1000");
    write_from_copy(&mut cluster, &copied, 1112);
}

/// Runs nodes 0 and 1, which are given all addresses.
fn run_two(cluster: &mut Cluster, folders: [&TempDir; 2]) {
    for (node, folder) in folders.into_iter().enumerate() {
        let peers = [1 - node, 2].map(|peer| cluster.network.address(peer).to_string());
        let peers = ["--cluster-peer", &peers[0], "--cluster-peer", &peers[1]];
        cluster.run_with(node, &[&logging_in(folder)[..], &peers].concat());
    }
}

fn count_on_all(cluster: &Cluster) {
    cluster.wait_for_links();
    cluster.running().for_each(|node| tell(&mut cluster.connect(node), &["INCR views"]));
    cluster.converge();
}

/// Has node 2 join after the directories of the others were copied, and starts these from their
/// copies while it is cut off. The copy of node 1 is `runs_apart` runs later than that of node 0.
/// Returns the cluster and the copies.
fn two_copies_that_have_met(runs_apart: usize) -> (Cluster, [TempDir; 2]) {
    let mut cluster = Cluster::planned(&["--cluster-node-timeout", "3000"]);
    let folders = [(); 2].map(|()| TempDir::new().expect("a folder"));
    run_two(&mut cluster, folders.each_ref());
    count_on_all(&cluster);
    (0..2).for_each(|node| cluster.stop(node));
    let first = copy_of(&folders[0]);
    for _ in 0..runs_apart {
        run_two(&mut cluster, folders.each_ref());
        cluster.wait_for_links();
        (0..2).for_each(|node| cluster.stop(node));
    }
    let copies = [first, copy_of(&folders[1])];
    run_two(&mut cluster, folders.each_ref());
    cluster.run(2);
    count_on_all(&cluster);
    eventually("the view is agreed", || {
        cluster.server(2).info("view_agreed").as_deref() == Some("1")
    });
    (0..2).for_each(|node| cluster.stop(node));
    cluster.between(&[0, 1], &[2], Way::Reset);
    run_two(&mut cluster, copies.each_ref());
    eventually("the copies have met", || cluster.peer(0, 1).contains(",link=up,"));
    (cluster, copies)
}

fn assert_all_counts_remain(cluster: &Cluster) {
    cluster.heal().wait_for_links();
    cluster.converge();
    for node in 0..3 {
        assert_eq!(ask::<i64>(&mut cluster.connect(node), "GET views"), 5, "node {node}");
    }
}

#[test]
fn two_copies_take_the_data_of_a_member_that_they_do_not_know() {
    let (cluster, copies) = two_copies_that_have_met(0);
    // Node 1 learns first that it is out of date.
    cluster.between(&[1], &[2], Way::Open);
    let log = || std::fs::read_to_string(copies[1].path().join("log")).expect("a log");
    eventually("a copy is noticed", || log().contains("is an old copy"));
    assert_all_counts_remain(&cluster);
}

/// The copies are from different runs, so the later one has noticed the earlier one.
#[test]
fn a_member_that_old_copies_do_not_know_keeps_its_data() {
    let (cluster, _copies) = two_copies_that_have_met(1);
    assert_all_counts_remain(&cluster);
}
