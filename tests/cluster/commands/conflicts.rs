//! Nodes notice that they have given one element, lock or stream entry to two clients, and that
//! their users or directives differ.

use serde_json::Value;

use crate::clients::{ask, tell};
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::{eventually, free_port};

/// A node's counts of conflicts: of pops, SET NX, stream ids and deliveries.
fn counts(cluster: &Cluster, node: usize) -> [u64; 4] {
    let info: redis::InfoDict = ask(&mut cluster.connect(node), "INFO replication");
    ["pop", "set_nx", "stream_id", "delivery"]
        .map(|kind| info.get(&format!("{kind}_conflicts")).expect("a field"))
}

pub fn await_counts(cluster: &Cluster, expected: [u64; 4]) {
    for node in 0..2 {
        eventually("the conflicts are counted", || {
            counts(cluster, node).into_iter().zip(expected).all(|(count, least)| count >= least)
        });
        assert_eq!(counts(cluster, node), expected);
    }
}

fn problem(cluster: &Cluster, node: usize, kind: &str) -> Option<Value> {
    let info: String = ask(&mut cluster.connect(node), "INFO health");
    let line = info.lines().find_map(|line| line.strip_prefix("health:")).expect("a field");
    let health: Value = serde_json::from_str(line).expect("JSON");
    health["problems"].as_array()?.iter().find(|problem| problem["kind"] == kind).cloned()
}

pub fn await_problem(cluster: &Cluster, node: usize, kind: &str, text: &str) -> Value {
    let mut found = None;
    eventually(&format!("{kind} is reported with {text}"), || {
        found = problem(cluster, node, kind).filter(|it| it.to_string().contains(text));
        found.is_some()
    });
    found.expect("a problem")
}

/// Runs commands on one node, and waits until all have their effects.
pub fn replicated(cluster: &Cluster, node: usize, commands: &[&str]) {
    let wait = format!("WAIT {} 0", cluster.running().count() - 1);
    tell(&mut cluster.connect(node), &[commands, &[&wait]].concat());
}

/// Runs commands on nodes 0 and 1 while neither hears of the other.
pub fn concurrently(cluster: &Cluster, commands: [&[&str]; 2]) {
    cluster.between(&[0], &[1, 2], Way::Reset);
    eventually("the link is down", || cluster.peer(0, 1).contains(",link=down,"));
    (0..2).for_each(|node| tell(&mut cluster.connect(node), commands[node]));
    cluster.heal().wait_for_links();
    cluster.converge();
}

#[test]
fn conflicts_are_counted_once_and_name_their_prefixes() {
    let (mut cluster, http_port) = (Cluster::planned(&[]), free_port());
    cluster.run_with(0, &["--http-port", &http_port.to_string()]);
    (1..3).for_each(|node| cluster.run(node));
    cluster.wait_for_links();
    replicated(&cluster, 2, &["RPUSH q:list a b c", "ZADD q:sorted 1 a", "SADD q:set a"]);
    replicated(&cluster, 2, &["SADD q:all a", "XADD log:a * f v", "XGROUP CREATE log:a g 0"]);
    let both = [
        "BLPOP q:list 0",
        "RPOPLPUSH q:list q:active",
        "ZPOPMIN q:sorted",
        "SPOP q:set",
        "SPOP q:all 5",
        "SET lock:5ecret token NX EX 3600",
        "XREADGROUP GROUP g c NOACK STREAMS log:a >",
    ];
    concurrently(&cluster, [&both; 2]);
    await_counts(&cluster, [5, 1, 0, 1]);
    concurrently(&cluster, [&["XADD log:b 1-1 f x"], &["XADD log:b 1-1 f y"]]);
    await_counts(&cluster, [5, 1, 1, 1]);
    assert_eq!(counts(&cluster, 2), [0; 4]);
    let metrics = crate::tools::overview::get(http_port, "/metrics");
    assert!(metrics.contains("headcount_cluster_conflicts_total{kind=\"pop\"} 5\n"), "{metrics}");

    let found = await_problem(&cluster, 0, "conflicts", "lock:*, log:*, q:*");
    assert_eq!(found["command"], "CONFIG GET local-prefix");
    assert!(!found.to_string().contains("5ecret"));
    await_problem(&cluster, 2, "peer-troubled", "conflict between nodes");
    tell(&mut cluster.connect(0), &["CONFIG SET primary-prefix *"]);
    tell(&mut cluster.connect(1), &["CONFIG RESETSTAT"]);
    for (node, kind) in [(0, "conflicts"), (0, "primary-conflicts"), (1, "conflicts")] {
        assert_eq!(problem(&cluster, node, kind), None);
    }
}

#[test]
fn ordinary_use_of_two_nodes_is_no_conflict() {
    let mut cluster = Cluster::start(3);
    replicated(&cluster, 0, &["RPUSH list a a a a a a", "XADD s * f v", "XGROUP CREATE s g 0"]);
    for node in [0, 1, 0] {
        replicated(&cluster, node, &["LPOP list", "SADD set a", "SPOP set", "ZADD z 1 a"]);
        replicated(&cluster, node, &["ZPOPMAX z", "DEL lock ids", "SETNX lock a"]);
        replicated(&cluster, node, &["XADD ids 1-1 f v", "XGROUP SETID s g 0"]);
        replicated(&cluster, node, &["XREADGROUP GROUP g c STREAMS s >"]);
    }
    let both = [
        "SET rate 0 NX EX 3600",
        "INCR rate",
        "SADDEX online 3600 ann",
        "SET plain a",
        "DEL lock",
        "LTRIM list 1 -1",
        "XADD ids * f v",
        "XAUTOCLAIM s g d 0 0",
    ];
    let first = ["LPOP list", "SET mixed a", "SET brief a NX PX 5", "DEBUG SLEEP 0.01"];
    let second = ["RPOP list", "SET mixed b NX", "SET brief b NX"];
    concurrently(&cluster, [&[&both[..], &first].concat(), &[&both[..], &second].concat()]);
    cluster.kill(2);
    cluster.run(2);
    cluster.wait_for_links();
    // Once this conflict is counted, the nodes have compared all earlier claims.
    replicated(&cluster, 0, &["RPUSH last a"]);
    concurrently(&cluster, [&["LPOP last"]; 2]);
    await_counts(&cluster, [1, 0, 0, 0]);
}

/// Returns a request for a script that runs these commands.
fn script(commands: &[&str]) -> String {
    let calls = commands.iter().map(|it| format!("redis.call('{}')", it.replace(' ', "','")));
    format!("EVAL {} 0", calls.collect::<Vec<_>>().join(";"))
}

/// Lets the period of the last write pass, within which scripts claim nothing.
const NEXT_PERIOD: &str = "DEBUG SLEEP 0.11";

/// Waits until a field of INFO has this value on nodes 0 and 1, with all claims compared.
fn await_conflicts(cluster: &Cluster, field: &str, expected: u64) {
    // Once this conflict is counted, the nodes have compared all earlier claims.
    replicated(cluster, 0, &["RPUSH last a"]);
    concurrently(cluster, [&["LPOP last"]; 2]);
    await_counts(cluster, [1, 0, 0, 0]);
    for node in 0..2 {
        let count = || cluster.server(node).info(field);
        eventually("the conflicts are counted", || count() == Some(expected.to_string()));
    }
}

#[test]
fn counts_that_two_nodes_hand_out_conflict() {
    let cluster = Cluster::start(2);
    replicated(&cluster, 0, &["INCRBY use:a 9", "INCRBY use:b 9", "INCRBYFLOAT use:c 0.5"]);
    replicated(&cluster, 1, &["SET use:d 9", "INCRBY use:e 9", "GETSET use:e 0", "INCR use:e"]);
    let first = ["INCR use:a", "GETDEL use:a", "GETSET use:b 0", "GETDEL use:c", "GETDEL use:d"];
    let second = ["GETDEL use:a", "SET use:b 0 GET", "GETSET use:c 0", "GETDEL use:d"];
    let flush = ["GETSET use:e 0"];
    concurrently(&cluster, [&[&first[..], &flush].concat(), &[&second[..], &flush].concat()]);
    await_conflicts(&cluster, "count_conflicts", 5);
    let found = await_problem(&cluster, 0, "conflicts", "use:*");
    assert!(found.to_string().contains("billed twice"), "{found}");
}

#[test]
fn flushes_that_follow_each_other_are_no_conflict() {
    let cluster = Cluster::start(2);
    let count = ["INCRBY a 3", "INCRBY b 3", "INCRBYFLOAT c 0.5", "INCR d"];
    let flush = ["GETDEL a", "GETSET b 0", "GETDEL c", "SET d 0 GET"];
    for node in [0, 0, 1, 0] {
        (0..2).for_each(|counting| replicated(&cluster, counting, &count));
        replicated(&cluster, node, &flush);
    }
    // Node 0 resets a part of the counter cells of node 1, which then takes the rest.
    replicated(&cluster, 1, &count);
    concurrently(&cluster, [&flush, &count]);
    replicated(&cluster, 1, &flush);
    // Each node takes only its own counts, reads without a reset, or replaces what is no count.
    replicated(&cluster, 0, &["INCR kept", "SET name ann"]);
    let both = [&count[..], &flush, &["SET kept 0 NX GET", "GETSET name bob"]].concat();
    concurrently(&cluster, [&both; 2]);
    await_conflicts(&cluster, "count_conflicts", 0);
}

#[test]
fn scripts_that_read_and_write_back_conflict() {
    let cluster = Cluster::start(2);
    replicated(&cluster, 0, &["MSET rate:a 9 rate:b 9", "HSET rate:c left 9 at 1"]);
    replicated(&cluster, 1, &["HSET rate:d left 9 at 1", "HSET rate:e left 9", NEXT_PERIOD]);
    let scripts = [
        script(&["GET rate:a", "SET rate:a 8 EX 3600"]),
        script(&["MGET rate:b none", "SETEX rate:b 3600 8"]),
        script(&["HMGET rate:c left at", "HSET rate:c left 8 at 2", "EXPIRE rate:c 3600"]),
        script(&["HGETALL rate:d", "HMSET rate:d left 8 at 2"]),
        script(&["HGET rate:e left", "HSET rate:e left 8"]),
    ];
    concurrently(&cluster, [&scripts.each_ref().map(String::as_str); 2]);
    await_conflicts(&cluster, "script_conflicts", 5);
    await_problem(&cluster, 0, "conflicts", "rate limiter");
}

#[test]
fn scripts_that_count_or_take_turns_do_not_conflict() {
    let cluster = Cluster::start(2);
    replicated(&cluster, 0, &["MSET n 1 float 1 same a blind a plain a", "HSET h n 1 at 1"]);
    replicated(&cluster, 0, &["HSET own a 1 b 1", "HSET other max 9 at 1"]);
    for turn in 0..6 {
        let update = script(&["GET turn", &format!("SET turn {turn}")]);
        replicated(&cluster, turn % 2, &[&update, "DEBUG SLEEP 0.04"]);
    }
    let both = [
        &script(&["GET n", "INCR n", "EXPIRE n 3600", "GET float", "INCRBYFLOAT float 0.5"]),
        &script(&["HGETALL h", "HSET h at 2", "HINCRBY h n 1"]),
        &script(&["GET new", "SET new 0", "INCR new", "GET same", "SET same a EX 3600"]),
        &script(&["SET blind b", "GET blind", "HGET other max", "HSET other at 2"]),
        "GET plain",
        &script(&["SET plain b"]),
    ];
    let own = ["HSET own a 2", "HSET own b 2"].map(|write| script(&["HGETALL own", write]));
    let [first, second] = own.each_ref().map(|own| [&both[..], &[own]].concat());
    concurrently(&cluster, [&first, &second]);
    await_conflicts(&cluster, "script_conflicts", 0);
}

#[test]
fn a_conflict_under_a_primary_prefix_points_to_a_partition() {
    let cluster = Cluster::with(2, &["--primary-prefix", "q:", "--cluster-node-timeout", "1000"]);
    tell(&mut cluster.connect(0), &["RPUSH q:jobs a"]);
    cluster.converge();
    concurrently(&cluster, [&["LPOP q:jobs"]; 2]);
    await_problem(&cluster, 0, "primary-conflicts", "partition or failover");
    assert_eq!(problem(&cluster, 0, "conflicts"), None);
}

#[test]
fn nodes_that_disagree_are_a_problem_until_they_agree() {
    let mut cluster = Cluster::planned(&["--cluster-secret", "a-long-secret-of-the-cluster"]);
    let first = cluster.network.address(0).to_string();
    let users = [
        "--user ann on >a >b --user bob ~a ~b +get --user eve off",
        "--user ann on >b >c --user bob ~b",
    ];
    for (node, users) in users.into_iter().enumerate() {
        let flags = ["--cluster-peer", &first].into_iter().chain(users.split(' '));
        cluster.run_with(node, &Vec::from_iter(flags));
    }
    cluster.wait_for_links();
    let set = "CONFIG SET primary-prefix q: single-server-view yes";
    tell(&mut cluster.connect(0), &[set]);
    for node in 0..2 {
        let found = await_problem(&cluster, node, "settings-differ", "(00000002); yes on ");
        let advised = "CLUSTER EACH CONFIG SET primary-prefix \"q:\" single-server-view yes";
        assert_eq!(found["command"], advised);
    }
    let differences = "(00000002) has other passwords for 'ann', has other permissions for 'bob', \
                       lacks the user 'eve'.";
    await_problem(&cluster, 0, "users-differ", differences);
    await_problem(&cluster, 1, "users-differ", "has the further user 'eve'");
    let same = ["ACL SETUSER ann <c >a", "ACL SETUSER bob +get ~a", "ACL SETUSER eve reset", set];
    tell(&mut cluster.connect(1), &same);
    for kind in ["settings-differ", "users-differ"] {
        eventually("the nodes agree", || (0..2).all(|it| problem(&cluster, it, kind).is_none()));
    }
}
