//! Groups of nodes divide the keys among them, and go on counting while keys move.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use redis::cluster::ClusterClient;
use redis::{Connection, cmd};

use crate::clients::{ask, tell, try_ask};
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::{eventually, patience, wait_within};

/// Starts nodes in these groups.
pub fn start(groups: &[&str]) -> Cluster {
    start_with(groups, &[])
}

/// Like [`start`], with further flags.
pub fn start_with(groups: &[&str], flags: &[&str]) -> Cluster {
    let mut cluster = Cluster::planned(flags);
    let first = cluster.network.address(0).to_string();
    for (node, group) in groups.iter().enumerate() {
        cluster.run_with(node, &["--cluster-peer", &first, "--cluster-group", group]);
    }
    cluster.wait_for_links();
    cluster
}

fn id_of(cluster: &Cluster, node: usize) -> String {
    ask(&mut cluster.connect(node), "CLUSTER MYID")
}

/// Moves slots to the group of a node, and waits until that is over.
pub fn give(cluster: &Cluster, slots: (u16, u16), node: usize) {
    let (first, last) = slots;
    let request =
        format!("CLUSTER MIGRATESLOTS SLOTSRANGE {first} {last} NODE {}", id_of(cluster, node));
    let mut client = cluster.connect(0);
    eventually("the slots can be moved", || try_ask::<()>(&mut client, &request).is_ok());
    let have_moved = || {
        let moves: Vec<redis::Value> = ask(&mut client, "CLUSTER GETSLOTMIGRATIONS");
        let text = format!("{moves:?}");
        !text.contains("copying") && !text.contains("handing-over")
    };
    wait_within(4 * patience(), "the slots have moved", have_moved).expect("a move");
}

pub fn keys(cluster: &Cluster, node: usize) -> usize {
    ask(&mut cluster.connect(node), "DBSIZE")
}

#[test]
fn every_increment_counts_while_keys_move() {
    const KEYS: usize = 40;
    /// The first and the last slot, and a node of the group that gets them.
    const MOVES: [((u16, u16), usize); 4] =
        [((0, 8_000), 1), ((4_000, 16_383), 1), ((0, 9_999), 0), ((0, 4_999), 3)];
    let cluster = start(&["main", "b", "main", "b"]);
    let is_over = AtomicBool::new(false);
    let count = |node: usize| {
        let mut client = cluster.connect(node);
        let mut counted = [0i64; KEYS];
        let mut key = node;
        while !is_over.load(Relaxed) || counted.contains(&0) {
            key = (key + 1) % KEYS;
            let _: i64 = ask(&mut client, &format!("INCR key:{key}"));
            counted[key] += 1;
            // The nodes of the test share few processors.
            thread::sleep(Duration::from_millis(10));
        }
        counted
    };
    let counted: Vec<[i64; KEYS]> = thread::scope(|scope| {
        let clients: Vec<_> = (0..4).map(|node| scope.spawn(move || count(node))).collect();
        let moves = scope.spawn(|| {
            for (slots, node) in MOVES {
                give(&cluster, slots, node);
            }
        });
        let moved = moves.join();
        is_over.store(true, Relaxed);
        moved.expect("the moves end");
        clients.into_iter().map(|client| client.join().expect("counts")).collect()
    });
    let sums: Vec<i64> =
        (0..KEYS).map(|key| counted.iter().map(|counted| counted[key]).sum()).collect();
    let all: Vec<String> = (0..KEYS).map(|key| format!("key:{key}")).collect();
    let all = format!("MGET {}", all.join(" "));
    eventually("all increments are there", || {
        (0..4).all(|node| {
            let values: Vec<Option<i64>> = ask(&mut cluster.connect(node), &all);
            values.iter().map(|value| value.unwrap_or(0)).eq(sums.iter().copied())
        })
    });
    eventually("each key is in one group", || {
        keys(&cluster, 0) + keys(&cluster, 1) == KEYS
            && keys(&cluster, 0) == keys(&cluster, 2)
            && keys(&cluster, 1) == keys(&cluster, 3)
    });
}

/// The `redis` crate asks the nodes which of them has a key, and follows MOVED.
#[test]
fn a_cluster_client_counts_while_keys_move() {
    let mut cluster = Cluster::planned(&["--cluster-enabled", "yes"]);
    let first = cluster.network.address(0).to_string();
    for (node, group) in ["main", "b"].into_iter().enumerate() {
        cluster.run_with(node, &["--cluster-peer", &first, "--cluster-group", group]);
    }
    cluster.wait_for_links();
    let url = format!("redis://{}", cluster.server(0).address());
    let client = ClusterClient::new([url]).expect("an address");
    let mut connection = client.get_connection().expect("the first node answers");
    let keys = || (0..30).map(|key| format!("key:{key}"));
    let mut rounds = 0;
    thread::scope(|scope| {
        let moves = scope.spawn(|| {
            give(&cluster, (0, 9_999), 1);
            give(&cluster, (5_000, 7_499), 0);
        });
        let mut is_last = false;
        while !is_last {
            is_last = moves.is_finished();
            for key in keys() {
                let _: i64 = cmd("INCR").arg(key).query(&mut connection).expect("it counts");
            }
            rounds += 1;
        }
    });
    for key in keys() {
        let value = cmd("GET").arg(&key).query::<i64>(&mut connection);
        assert_eq!(value, Ok(rounds), "{key}");
    }
}

/// A node that is killed while keys move may have counted something that nobody else has.
#[test]
fn a_move_waits_for_a_node_that_was_killed() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut cluster = Cluster::planned(&["--appendonly", "yes", "--appendfsync", "always"]);
    let first = cluster.network.address(0).to_string();
    let run = |cluster: &mut Cluster, node: usize| {
        let (group, dir) = (["main", "b", "main"][node], folder.path().join(node.to_string()));
        let dir = dir.to_str().expect("UTF-8");
        let flags = ["--cluster-peer", &first, "--cluster-group", group, "--dir", dir];
        cluster.run_with(node, &flags);
    };
    (0..3).for_each(|node| run(&mut cluster, node));
    cluster.wait_for_links();
    let all: Vec<String> = (0..20).map(|key| format!("MSET key:{key} 1")).collect();
    tell(&mut cluster.connect(0), &all.iter().map(String::as_str).collect::<Vec<_>>());
    cluster.between(&[2], &[0, 1], Way::Reset);
    (0..20).for_each(|key| {
        let _: i64 = ask(&mut cluster.connect(2), &format!("INCR key:{key}"));
    });
    cluster.kill(2);
    cluster.heal();
    let request = format!("CLUSTER MIGRATESLOTS SLOTSRANGE 0 16383 NODE {}", id_of(&cluster, 1));
    let mut client = cluster.connect(0);
    tell(&mut client, &[&request]);
    let state = |client: &mut Connection| -> String {
        let info: String = ask(client, "INFO replication");
        info.lines()
            .filter(|line| line.starts_with("slots_moving") || line.starts_with("moves_"))
            .collect()
    };
    eventually("the move waits", || state(&mut client).contains("to be back"));
    assert!(state(&mut client).starts_with("slots_moving:16384"));
    assert_eq!(ask::<i64>(&mut client, "INCR key:0"), 2, "the old group goes on");
    run(&mut cluster, 2);
    eventually("the keys have moved", || state(&mut client).starts_with("slots_moving:0"));
    for node in 0..3 {
        let mut client = cluster.connect(node);
        eventually("the node answers", || try_ask::<()>(&mut client, "PING").is_ok());
        assert_eq!(ask::<Vec<i64>>(&mut client, "MGET key:0 key:1 key:19"), [3, 2, 2]);
    }
    eventually("the old group has dropped its keys", || keys(&cluster, 0) + keys(&cluster, 2) == 0);
    assert_eq!(keys(&cluster, 1), 20);
}

/// With `appendfsync no`, a log is otherwise synced only after half a minute.
#[test]
fn a_move_asks_for_its_own_syncs() {
    let cluster = start_with(&["main", "b"], &["--appendonly", "yes", "--appendfsync", "no"]);
    let mut client = cluster.connect(0);
    // Three moves have nine steps, and each step has a write to wait for.
    let mut moves = [1, 0, 1].into_iter();
    eventually("the slots have moved three times", || {
        let _: i64 = ask(&mut client, "INCR views");
        let is_idle = |node| cluster.server(node).info("slots_moving").as_deref() == Some("0");
        let request = |node| format!("CLUSTER MIGRATESLOTS SLOTSRANGE 0 16383 NODE {}", node + 1);
        is_idle(0)
            && is_idle(1)
            && moves.next().map(|node| tell(&mut client, &[&request(node)])).is_none()
    });
}

/// Nobody would have the keys if the move went on, and nothing is collected while it waits.
#[test]
fn a_move_ends_if_the_new_group_has_lost_all_nodes() {
    let mut cluster = start(&["main", "b"]);
    tell(&mut cluster.connect(0), &["SET key value"]);
    let lost = id_of(&cluster, 1);
    cluster.kill(1);
    let mut client = cluster.connect(0);
    tell(&mut client, &[&format!("CLUSTER MIGRATESLOTS SLOTSRANGE 0 16383 NODE {lost}")]);
    tell(&mut client, &[&format!("CLUSTER FORGET {lost}")]);
    tell(&mut client, &["SET session ann", "DEL session"]);
    eventually("the move has ended, and tombstones are collected", || {
        let is_zero = |field| cluster.server(0).info(field).as_deref() == Some("0");
        is_zero("slots_moving") && is_zero("tombstones_waiting")
    });
    assert_eq!(ask::<String>(&mut client, "GET key"), "value");
}

/// The nodes of group `b` have no keys at first, and forward everything.
#[test]
fn a_client_of_any_node_uses_all_keys() {
    let cluster = start(&["main", "b"]);
    give(&cluster, (0, 8_191), 1);
    for node in 0..2 {
        let mut client = cluster.connect(node);
        tell(&mut client, &["FLUSHALL", "MSET a 1 b 2 c 3 d 4 e 5"]);
        assert!((1..5).contains(&keys(&cluster, 0)) && keys(&cluster, 0) + keys(&cluster, 1) == 5);
        assert_eq!(
            ask::<Vec<Option<i64>>>(&mut client, "MGET e a x c"),
            [Some(5), Some(1), None, Some(3)]
        );
        assert_eq!(ask::<i64>(&mut client, "EXISTS a b c d e x"), 5);
        let mut all = redis::pipe();
        ["a", "b", "c", "d", "e", "a"].iter().for_each(|key| {
            all.cmd("INCR").arg(key);
        });
        let replies: Vec<i64> = all.query(&mut client).expect("replies");
        assert_eq!(replies, [2, 3, 4, 5, 6, 3], "in the order of the requests");
        for key in ["a", "b", "c", "d", "e"] {
            transactions(&mut client, key);
            let script = "return redis.call('INCRBY', KEYS[1], ARGV[1])";
            let value: i64 = cmd("EVAL")
                .arg(script)
                .arg(1)
                .arg(key)
                .arg(10)
                .query(&mut client)
                .expect("a number");
            assert_eq!(ask::<i64>(&mut client, &format!("GET {key}")), value);
        }
        let refused = try_ask::<()>(&mut client, "SUNION {a}x {b}x").expect_err("two slots");
        assert_eq!(refused.code(), Some("CROSSSLOT"));
        assert_eq!(ask::<i64>(&mut client, "DEL a b c d e x"), 5);
    }
}

fn transactions(client: &mut Connection, key: &str) {
    let before: i64 = ask(client, &format!("GET {key}"));
    tell(client, &[&format!("WATCH {key}"), "MULTI"]);
    let _: () = ask(client, &format!("INCR {key}"));
    assert_eq!(ask::<Vec<i64>>(client, "EXEC"), [before + 1]);
    tell(client, &[&format!("WATCH {key}"), &format!("INCR {key}"), "MULTI"]);
    let _: () = ask(client, &format!("INCR {key}"));
    assert_eq!(ask::<Option<Vec<i64>>>(client, "EXEC"), None, "it has changed");
    tell(client, &[&format!("WATCH {key}"), "UNWATCH", &format!("INCR {key}"), "MULTI"]);
    let _: () = ask(client, &format!("INCR {key}"));
    assert_eq!(ask::<Vec<i64>>(client, "EXEC"), [before + 4]);
}

/// With `cluster-enabled yes` a node sends clients to the other group, as Redis Cluster does.
#[test]
fn cluster_clients_are_told_where_a_key_is() {
    let mut cluster = Cluster::planned(&["--cluster-enabled", "yes"]);
    let first = cluster.network.address(0).to_string();
    cluster.run_with(0, &["--cluster-peer", &first]);
    cluster.run_with(1, &["--cluster-peer", &first, "--cluster-group", "b"]);
    cluster.wait_for_links();
    give(&cluster, (0, 16_383), 1);
    let mut client = cluster.connect(0);
    eventually("the node has heard of the end of the move", || {
        try_ask::<i64>(&mut client, "INCR a").is_err_and(|error| error.code() == Some("MOVED"))
    });
    let error = try_ask::<()>(&mut client, "INCR a").expect_err("another group has it");
    let port = cluster.server(1).port;
    assert_eq!(error.detail(), Some(&*format!("15495 127.0.0.1:{port}")));
    let info: String = ask(&mut client, "INFO");
    assert!(info.contains("cluster_enabled:1") && info.contains("redis_mode:cluster"), "{info}");
    assert_eq!(ask::<i64>(&mut client, "DEL {a}1 b c"), 0, "keys of several slots are forwarded");
}

#[test]
fn a_client_waits_for_a_key_of_another_group() {
    let cluster = start(&["main", "b"]);
    give(&cluster, (0, 16_383), 1);
    thread::scope(|scope| {
        let waits =
            scope.spawn(|| ask::<(String, String)>(&mut cluster.connect(0), "BLPOP queue 20"));
        let is_blocked = || {
            let clients: String = ask(&mut cluster.connect(1), "CLIENT LIST");
            clients.contains("cmd=blpop")
        };
        eventually("the client waits", is_blocked);
        tell(&mut cluster.connect(0), &["RPUSH queue job"]);
        assert_eq!(waits.join().expect("a job"), ("queue".to_owned(), "job".to_owned()));
    });
    let none: Option<(String, String)> = ask(&mut cluster.connect(0), "BLPOP queue 0.1");
    assert_eq!(none, None);
}

/// Its key may move while it waits.
#[test]
fn a_blocked_client_waits_in_the_new_group() {
    let cluster = start(&["main", "b"]);
    let is_blocked = |node: usize| {
        let clients: String = ask(&mut cluster.connect(node), "CLIENT LIST");
        clients.contains("cmd=blpop")
    };
    thread::scope(|scope| {
        let waits =
            scope.spawn(|| ask::<(String, String)>(&mut cluster.connect(0), "BLPOP queue 20"));
        eventually("the client waits", || is_blocked(0));
        give(&cluster, (0, 16_383), 1);
        eventually("it waits in the new group", || is_blocked(1));
        tell(&mut cluster.connect(1), &["RPUSH queue job"]);
        assert_eq!(waits.join().expect("a job"), ("queue".to_owned(), "job".to_owned()));
    });
}

#[test]
fn a_loaded_script_runs_on_keys_of_any_group() {
    let cluster = start(&["main", "b", "main", "b"]);
    give(&cluster, (0, 16_383), 1);
    for node in 0..4 {
        let mut client = cluster.connect(node);
        let script = format!("return {node}");
        let hash: String = cmd("SCRIPT").arg("LOAD").arg(script).query(&mut client).expect("hash");
        for key in ["a", "b"] {
            assert_eq!(ask::<i64>(&mut client, &format!("EVALSHA {hash} 1 {key}")), node as i64);
        }
        assert_eq!(ask::<i64>(&mut client, &format!("EVALSHA {hash} 0")), node as i64);
    }
}

/// The slot map grows with each move, so the log must not repeat it with each write.
#[test]
fn a_log_has_the_slot_map_only_when_it_changes() {
    let folder = tempfile::tempdir().expect("a folder");
    let dir = folder.path().to_str().expect("UTF-8");
    let flags = ["--dir", dir, "--appendonly", "yes", "--appendfsync", "always"];
    let mut cluster = Cluster::planned(&[]);
    let first = cluster.network.address(0).to_string();
    cluster.run_with(0, &flags);
    cluster.run_with(1, &["--cluster-peer", &first, "--cluster-group", "b"]);
    cluster.wait_for_links();
    let mut client = cluster.connect(0);
    let ranges: String = (0..200).map(|at| format!(" {0} {0}", 2 * at)).collect();
    let node = id_of(&cluster, 1);
    tell(&mut client, &[&format!("CLUSTER MIGRATESLOTS SLOTSRANGE{ranges} NODE {node}")]);
    give(&cluster, (0, 0), 1);
    let logged = |cluster: &Cluster| -> u64 {
        let size = cluster.server(0).info("aof_current_size");
        size.and_then(|size| size.parse().ok()).expect("a size")
    };
    let before = logged(&cluster);
    tell(&mut client, &["INCR views"; 50]);
    let each = (logged(&cluster) - before) / 50;
    assert!((1..1_000).contains(&each), "{each} bytes for each INCR");
    cluster.kill(1);
    cluster.kill(0);
    cluster.run_with(0, &flags);
    let mut client = cluster.connect(0);
    eventually("the node answers", || try_ask(&mut client, "GET views") == Ok(50));
    assert_eq!(cluster.server(0).info("slots").as_deref(), Some("16184"));
}
