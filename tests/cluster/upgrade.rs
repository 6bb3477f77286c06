//! Clusters in which some nodes run this build, and others the released program whose absolute path
//! is in `HEADCOUNT_TESTS_RELEASE`. That is the last release, except for `too_old`.
//! `forwarding::upgrade` has the tests with several groups.

mod backups;
mod features;
mod stored_data;
mod too_old;

use std::thread;

use headcount_needs::needs;
use redis::Connection;
use tempfile::TempDir;

use crate::clients::{ask, tell, try_ask};
use crate::nodes::Cluster;
use crate::support::{eventually, program};

/// Starts a node of the release or of this build, and waits until it is connected with all others.
pub fn run(cluster: &mut Cluster, node: usize, is_old: bool, flags: &[&str]) {
    let release = || std::env::var("HEADCOUNT_TESTS_RELEASE").expect("the path of the release");
    cluster.program = if is_old { release() } else { program() };
    let first = cluster.network.address(0).to_string();
    cluster.run_with(node, &[&["--cluster-peer", &first], flags].concat());
    cluster.connect(node);
    cluster.wait_for_links();
}

/// Adds one to a key of each type. `name` has to be new.
fn add_one(client: &mut Connection, name: &str) {
    tell(client, &["INCR count", "HINCRBY hash field 1", "ZINCRBY scores 1 member"]);
    tell(client, &[&format!("SADDEX online 3600 {name}"), &format!("RPUSH list {name}")]);
    tell(client, &[&format!("SET {name} session"), &format!("DEL {name}")]);
}

/// Adds on the two other nodes while `node` is restarted, and returns how often.
fn add_during(
    cluster: &mut Cluster,
    node: usize,
    restart: impl FnOnce(&mut Cluster) + Send,
) -> u64 {
    let mut clients = [1, 2].map(|step| cluster.connect((node + step) % 3));
    thread::scope(|scope| {
        let (restarting, mut count) = (scope.spawn(|| restart(cluster)), 0);
        while !restarting.is_finished() {
            let client = &mut clients[count as usize % 2];
            add_one(client, &format!("during:{node}:{count}"));
            // Waiting for a peer keeps the load within what the nodes can merge.
            tell(client, &["WAIT 1 0"]);
            count += 1;
        }
        count
    })
}

/// Waits until all nodes show exactly `sum` in each key, and none of the deleted sessions.
fn await_sum(cluster: &Cluster, sum: u64) {
    let reads =
        ["GET count", "HGET hash field", "ZSCORE scores member", "SCARD online", "LLEN list"];
    for node in cluster.running() {
        let client = &mut cluster.connect(node);
        for read in reads {
            eventually(&format!("{read} is {sum} on node {node}"), || {
                ask::<Option<u64>>(client, read) == Some(sum)
            });
        }
        eventually("the sessions are deleted", || {
            ask::<Vec<String>>(client, "KEYS *:?:*").is_empty()
        });
    }
}

/// Draws the next linearizable id on each node. ONCE makes it safe to retry while voters reconnect.
fn draw_ids(cluster: &Cluster, last_id: &mut u64) {
    for node in cluster.running() {
        *last_id += 1;
        let (client, mut id) = (&mut cluster.connect(node), None);
        eventually("the voters answer", || {
            id = try_ask(client, &format!("ONCE t{last_id} INCR exact:id")).ok();
            id.is_some()
        });
        assert_eq!(id, Some(*last_id));
    }
}

#[needs("release")]
#[test]
fn a_rolling_upgrade_under_writes_keeps_all_sums_exact() {
    let folders = [(); 3].map(|()| TempDir::new().expect("a folder"));
    let mut cluster =
        Cluster::by_default(&["--appendonly", "yes", "--linearizable-prefix", "exact:"]);
    let voters = [0, 1, 2].map(|node| cluster.network.address(node).to_string()).join(" ");
    let start = |cluster: &mut Cluster, node: usize, is_old| {
        let folder = folders[node].path().display().to_string();
        run(cluster, node, is_old, &["--dir", &folder, "--linearizable-voters", &voters]);
    };
    (0..3).for_each(|node| start(&mut cluster, node, true));
    let (mut sum, mut last_id) = (0, 0);
    draw_ids(&cluster, &mut last_id);
    for node in 0..3 {
        sum += 2 + add_during(&mut cluster, node, |cluster| {
            add_one(&mut cluster.connect(node), &format!("own:{node}:before"));
            cluster.stop(node);
            start(cluster, node, false);
            add_one(&mut cluster.connect(node), &format!("own:{node}:after"));
        });
        await_sum(&cluster, sum);
        draw_ids(&cluster, &mut last_id);
    }
    cluster.converge();
    await_sum(&cluster, sum);
    // With the last node of the release gone, decisions run on the primary.
    let lock = |node| ask::<bool>(&mut cluster.connect(node), "SETNX lock me");
    assert_eq!([0, 1, 2].map(lock), [true, false, false]);
    for folder in &folders {
        let log = std::fs::read_to_string(folder.path().join("log")).expect("a log");
        assert!(!log.contains("invalid data"), "{log}");
    }
}
