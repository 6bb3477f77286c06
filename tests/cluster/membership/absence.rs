//! Deleted and expired data does not fill the memory of real nodes.

use crate::clients::{ask, tell, try_ask};
use crate::groups;
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::eventually;
use crate::tools::overview::await_overview;
use headcount_testkit::random::Random;
use rustix::process::Signal;

fn number(cluster: &Cluster, node: usize, field: &str) -> u64 {
    cluster.server(node).info(field).and_then(|it| it.parse().ok()).expect("a number")
}

/// Writes 1 MB of sessions that end at once, and counts that.
fn create_sessions(cluster: &Cluster) {
    let mut client = cluster.connect(0);
    let round: u64 = ask(&mut client, "INCR rounds");
    let value = "x".repeat(20_000);
    (0..50).for_each(|at| tell(&mut client, &[&format!("SET s{round}:{at} {value} PX 1")]));
}

#[test]
fn new_sessions_leave_nothing_for_a_node_that_is_cut_off() {
    let cluster = Cluster::with(3, &["--cluster-garbage-budget", "100kb"]);
    let mut client = cluster.connect(0);
    tell(&mut client, &["SET old 1", "WAIT 2 0"]);
    cluster.between(&[0, 1], &[2], Way::Reset);
    create_sessions(&cluster);
    eventually("garbage is bounded", || {
        (0..2).all(|it| number(&cluster, it, "garbage_bounded") == 1)
    });
    let before = number(&cluster, 0, "used_memory");
    tell(&mut client, &["DEL old"]);
    (0..10).for_each(|_| create_sessions(&cluster));
    eventually("the sessions are freed", || {
        number(&cluster, 0, "used_memory") < before + 3_000_000
    });
    await_overview(&cluster, 0, "the problem is shown", |it| {
        it["problems"].to_string().contains("garbage-held")
    });
    cluster.heal().converge();
    let back: (u64, Option<u64>) = ask(&mut cluster.connect(2), "MGET rounds old");
    assert_eq!(back, (11, None));
    eventually("the garbage is gone", || number(&cluster, 0, "garbage_bytes") == 0);
}

/// Has the first node replace 100 sessions by those of the next day.
fn replace_sessions(cluster: &Cluster, day: u64) {
    let mut client = cluster.connect(0);
    for at in 0..100 {
        let commands = [format!("SET s{}:{at} 1", day + 1), format!("DEL s{day}:{at}")];
        tell(&mut client, &commands.each_ref().map(String::as_str));
    }
    tell(&mut client, &["WAIT 1 0"]);
}

/// Restarts the two nodes that remain of three, and checks that they keep no more for the third.
fn restarts_add_no_garbage(disk: &[&str], restart: impl Fn(&mut Cluster)) {
    let mut cluster = Cluster::with(3, &[&["--cluster-garbage-budget", "1kb"], disk].concat());
    let await_fence = |cluster: &Cluster, most| {
        eventually("only the sessions from before the fence wait", || {
            // A node without a log confirms only what is in a snapshot.
            let has_fence = (0..2).all(|node| number(cluster, node, "garbage_bounded") == 1);
            for node in (0..2).filter(|_| has_fence && disk.contains(&"3600 1")) {
                _ = try_ask::<()>(&mut cluster.connect(node), "SAVE");
            }
            has_fence && (0..2).all(|node| number(cluster, node, "tombstones_waiting") <= most)
        });
    };
    replace_sessions(&cluster, 0);
    tell(&mut cluster.connect(0), &["WAIT 2 0"]);
    cluster.kill(2);
    replace_sessions(&cluster, 1);
    await_fence(&cluster, 100);
    replace_sessions(&cluster, 2);
    replace_sessions(&cluster, 3);
    restart(&mut cluster);
    await_fence(&cluster, 200);
    replace_sessions(&cluster, 4);
    await_fence(&cluster, 200);
    assert_eq!(ask::<u64>(&mut cluster.connect(1), "DBSIZE"), 100);
}

fn await_service(cluster: &Cluster, node: usize) {
    eventually("the node serves", || try_ask::<u64>(&mut cluster.connect(node), "DBSIZE").is_ok());
}

fn restart_both(cluster: &mut Cluster) {
    (0..2).for_each(|node| cluster.server(node).send_signal(Signal::TERM));
    (0..2).for_each(|node| cluster.start_again(node));
    (0..2).for_each(|node| await_service(cluster, node));
}

#[test]
fn a_fence_outlives_a_snapshot_and_a_stop_of_all_nodes() {
    restarts_add_no_garbage(&["--appendonly", "yes"], |cluster| {
        (0..2).for_each(|node| tell(&mut cluster.connect(node), &["SAVE"]));
        restart_both(cluster);
    });
}

#[test]
fn a_fence_outlives_a_stop_of_nodes_without_a_log() {
    restarts_add_no_garbage(&["--appendonly", "no", "--save", "3600 1"], restart_both);
}

#[test]
fn nodes_without_a_disk_hand_a_fence_to_each_other() {
    restarts_add_no_garbage(&["--appendonly", "no", "--save", ""], |cluster| {
        for node in [1, 0, 1, 1, 1] {
            cluster.restart_unconnected(node);
            await_service(cluster, node);
            assert!(
                !cluster.log(node).contains("come and gone"),
                "a node that has left is kept out"
            );
            eventually("the fence is back", || number(cluster, node, "garbage_bounded") == 1);
        }
    });
}

#[test]
fn the_window_causes_no_refusal() {
    let mut cluster = Cluster::with(3, &["--maxmemory", "12mb"]);
    cluster.kill(2);
    let (mut client, mut random) = (cluster.connect(0), Random::new(1, 0));
    for _ in 0..150 {
        let value: Vec<String> = (0..8_000).map(|_| format!("{:x}", random.next())).collect();
        tell(&mut client, &[&format!("SET k {}", value.concat()), "WAIT 1 0"]);
    }
}

#[test]
fn nodes_without_a_log_take_snapshots_for_their_garbage() {
    let flags = ["--appendonly", "no", "--save", "3600 1", "--cluster-garbage-budget", "100kb"];
    let cluster = Cluster::with(2, &flags);
    create_sessions(&cluster);
    eventually("both nodes save", || {
        (0..2).all(|node| cluster.log(node).contains("waits for a snapshot"))
    });
}

#[test]
fn a_restart_does_not_revive_collected_tombstones() {
    let mut cluster = Cluster::with(2, &["--appendonly", "yes", "--save", ""]);
    let mut client = cluster.connect(0);
    let names = (0..5_000).map(|at| format!("user:{at}")).collect::<Vec<_>>().join(" ");
    tell(&mut client, &[&format!("SADD online stays {names}"), "WAIT 1 0"]);
    tell(&mut client, &[&format!("SREM online {names}")]);
    let is_small = |it: &Cluster| ask::<u64>(&mut it.connect(0), "MEMORY USAGE online") < 5_000;
    eventually("the tombstones are collected", || is_small(&cluster));
    // Without the other node, nothing is collected after the restart.
    cluster.kill(1);
    tell(&mut client, &["SET last 1", "WAITAOF 1 0 0"]);
    cluster.restart_unconnected(0);
    eventually("the node serves", || try_ask::<u64>(&mut cluster.connect(0), "GET last").is_ok());
    assert!(is_small(&cluster));
}

#[test]
fn a_peer_merges_a_long_batch_without_decoding_all_of_it() {
    const KEYS: u64 = 100_000;
    let cluster = Cluster::start(2);
    let mut client = cluster.connect(0);
    for first in (0..KEYS).step_by(1_000) {
        let pairs: Vec<String> = (first..first + 1_000).map(|key| format!("k{key} 1")).collect();
        tell(&mut client, &[&format!("MSET {}", pairs.join(" ")), "WAIT 1 0"]);
    }
    let before = number(&cluster, 1, "used_memory_peak");
    tell(&mut client, &["FLUSHDB", "WAIT 1 0"]);
    assert_eq!(ask::<u64>(&mut cluster.connect(1), "DBSIZE"), 0);
    assert!(number(&cluster, 1, "used_memory_peak") < before + 100 * KEYS);
}

#[test]
fn a_large_flush_is_answered_when_all_keys_are_deleted() {
    let mut cluster = Cluster::with(2, &["--appendonly", "yes", "--appendfsync", "always"]);
    for flush in ["FLUSHDB", "FLUSHALL"] {
        let mut client = cluster.connect(0);
        let pairs: Vec<String> = (0..31_000).map(|at| format!("k{at} 1")).collect();
        tell(&mut client, &[&format!("MSET {}", pairs.join(" ")), "WAIT 1 0", flush, "WAIT 1 0"]);
        assert_eq!(ask::<u64>(&mut cluster.connect(1), "DBSIZE"), 0);
        cluster.restart(0);
        assert_eq!(ask::<u64>(&mut cluster.connect(0), "DBSIZE"), 0);
    }
}

#[test]
fn a_move_during_a_large_flush_keeps_later_writes() {
    let cluster = groups::start(&["main", "b"]);
    groups::give(&cluster, (100, 100), 1);
    let (mut flusher, mut client) = (cluster.connect(0), cluster.connect(0));
    let pairs: Vec<String> = (0..100_000).map(|at| format!("{{a}}{at} 1")).collect();
    tell(&mut client, &[&format!("MSET {}", pairs.join(" "))]);
    std::thread::scope(|scope| {
        scope.spawn(|| tell(&mut flusher, &["FLUSHDB"]));
        eventually("the flush has begun", || !ask::<bool>(&mut client, "EXISTS {a}1"));
        tell(&mut client, &["INCR {a}new"]);
        groups::give(&cluster, (15_000, 16_000), 1);
    });
    assert_eq!(ask::<Option<u64>>(&mut client, "GET {a}new"), Some(1));
    assert_eq!(groups::keys(&cluster, 1), 1);
}
