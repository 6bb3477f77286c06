//! A cluster with the default settings acts as one Redis, except that each node answers counts
//! itself. Node 0 is the first primary.

mod faults;
mod finding_nodes;
mod retries;
mod users;

use std::collections::BTreeSet;

use headcount_client::Client;

use crate::forwarding::{assert_error, await_online, call, last, pipeline, reply, send};
use crate::nodes::Cluster;
use crate::support::eventually;

/// Starts nodes one after the other, and waits until all are voters.
fn start(count: usize, flags: &[&str]) -> Cluster {
    let mut cluster = Cluster::by_default(flags);
    for node in 0..count {
        cluster.run(node);
        cluster.connect(node);
    }
    await_voters(&cluster, count);
    cluster
}

fn await_voters(cluster: &Cluster, count: usize) {
    await_online(cluster);
    let voters = Vec::from_iter((1..=count).map(|node| format!("{node:08x}"))).join(",");
    for node in cluster.running() {
        eventually("all vote", || {
            cluster.server(node).info("primary_voters") == Some(voters.clone())
        });
    }
}

/// Returns a connection to each of three nodes, as a pool behind a load balancer has them.
fn pool(cluster: &Cluster) -> [Client; 3] {
    [0, 1, 2].map(|node| cluster.server(node).connect())
}

/// Runs `work` on three nodes at once, and returns all results.
fn on_each_node<T: Send>(cluster: &Cluster, work: impl Fn(&mut Client) -> Vec<T> + Sync) -> Vec<T> {
    let mut clients = pool(cluster);
    std::thread::scope(|scope| {
        let threads = clients.each_mut().map(|client| scope.spawn(|| work(client)));
        threads.into_iter().flat_map(|thread| thread.join().expect("a result")).collect()
    })
}

#[test]
fn a_pool_sees_what_its_other_connections_were_answered() {
    let cluster = start(3, &[]);
    let mut pool = pool(&cluster);
    for round in 0..90 {
        let mut on = |step: usize, command: &str| call(&mut pool[(round + step) % 3], command);
        assert_eq!(on(0, "SET login ann EX 600"), "OK");
        assert_eq!(on(1, "GET login"), "\"ann\"");
        assert_eq!(on(2, "DEL login"), "(integer) 1");
        assert_eq!(on(0, "EXISTS login"), "(integer) 0");
        assert_eq!(on(1, "SADD admins ann"), "(integer) 1");
        assert_eq!(on(2, "SREM admins ann"), "(integer) 1");
        assert_eq!(on(0, "INCR tries"), "(integer) 1");
        assert_eq!(on(1, "SET tries 0"), "OK");
        assert_eq!(on(2, "GETDEL tries"), "\"0\"");
    }
}

#[test]
fn a_connection_keeps_its_order_between_its_node_and_the_primary() {
    let cluster = start(3, &[]);
    let commands = ["INCR n", "SET n 5", "INCR n", "GET n", "GETDEL n", "EXISTS n"];
    let expected = ["(integer) 1", "OK", "(integer) 6", "\"6\"", "\"6\"", "(integer) 0"];
    for client in &mut pool(&cluster) {
        assert_eq!(pipeline(client, &commands.repeat(20)), expected.repeat(20));
        assert_eq!(commands.map(|command| call(client, command)), expected);
    }
}

#[test]
fn each_node_knows_how_a_string_was_written() {
    let cluster = start(3, &[]);
    for client in &mut pool(&cluster) {
        let mut encoding_after = |command| {
            call(client, command);
            call(client, "OBJECT ENCODING n")
        };
        encoding_after("SETBIT n 100 1");
        assert_eq!(encoding_after("SET n 1"), "\"int\"");
        assert_eq!(encoding_after("APPEND n 2"), "\"raw\"");
    }
}

#[test]
fn noloop_hides_the_updates_of_its_client_on_each_node() {
    let cluster = start(3, &[]);
    let other = &mut cluster.server(1).connect();
    for client in &mut pool(&cluster) {
        for command in ["HELLO 3", "CLIENT TRACKING ON NOLOOP", "MGET mine yours"] {
            call(client, command);
        }
        assert_eq!(call(client, "SET mine 1"), "OK");
        assert_eq!(call(other, "SET yours 1"), "OK");
        let invalidation = reply(client);
        assert!(invalidation.ends_with("\"yours\""), "{invalidation}");
        assert_eq!(call(client, "CLIENT TRACKING OFF"), "OK");
    }
}

/// A script that only reads runs on the client's node, and the next connection reaches another.
#[test]
fn a_script_is_killed_through_any_node() {
    let cluster = start(3, &["--busy-reply-threshold", "1"]);
    let [mut looping, mut killing] = [pool(&cluster), pool(&cluster)];
    for (node, other) in [(0, 1), (1, 0), (1, 2), (2, 2)] {
        assert_error(&call(&mut killing[other], "SCRIPT KILL"), "NOTBUSY");
        send(&mut looping[node], &["EVAL_RO \"while true do end\" 1 k"]);
        eventually("the script runs", || call(&mut killing[node], "PING").contains("BUSY"));
        assert_error(&call(&mut killing[other], "FUNCTION KILL"), "BUSY");
        assert_eq!(call(&mut killing[other], "SCRIPT KILL"), "OK");
        assert_error(&reply(&mut looping[node]), "ERR Script killed");
    }
    send(&mut looping[0], &["EVAL \"redis.call('INCR', 'n') while true do end\" 0"]);
    eventually("the script runs", || call(&mut killing[0], "PING").contains("BUSY"));
    assert_error(&call(&mut killing[1], "SCRIPT KILL"), "UNKILLABLE");
}

#[test]
fn a_script_kill_names_the_node_that_it_cannot_ask() {
    let mut cluster = start(3, &[]);
    cluster.kill(2);
    let refusal = call(&mut cluster.server(1).connect(), "SCRIPT KILL");
    assert_error(&refusal, "NOTBUSY");
    assert!(refusal.contains("Node 00000003") && !refusal.contains("00000001"), "{refusal}");
}

#[test]
fn each_lock_and_job_goes_to_one_client() {
    let cluster = start(3, &[]);
    let jobs = Vec::from_iter((0..150).map(|job| job.to_string())).join(" ");
    call(&mut cluster.server(1).connect(), &format!("RPUSH jobs {jobs}"));
    let popped = on_each_node(&cluster, |it| (0..50).map(|_| call(it, "LPOP jobs")).collect());
    assert!(!popped.contains(&"(nil)".to_owned()));
    assert_eq!(BTreeSet::from_iter(popped).len(), 150);
    let mut held = on_each_node(&cluster, |client| {
        (0..50).filter(|lock| call(client, &format!("SET lock:{lock} me NX")) == "OK").collect()
    });
    held.sort_unstable();
    assert_eq!(held, Vec::from_iter(0..50));
}

#[test]
fn watch_and_scripts_lose_no_update() {
    let cluster = start(3, &[]);
    call(&mut cluster.server(2).connect(), "SET balance 0");
    let add = |client: &mut Client| {
        call(client, "WATCH balance");
        let balance: u64 = call(client, "GET balance").trim_matches('"').parse().expect("a number");
        last(client, &["MULTI", &format!("SET balance {}", balance + 1), "EXEC"]) == "1) OK"
    };
    let script = "EVAL \"redis.call('SET', KEYS[1], redis.call('GET', KEYS[1]) + 1)\" 1 balance";
    let added = on_each_node(&cluster, |client| {
        let turn = |_| usize::from(add(client)) + usize::from(call(client, script) == "(nil)");
        (0..30).map(turn).collect()
    });
    let sum: usize = added.iter().sum();
    assert!(sum >= 90, "{sum}");
    assert_eq!(call(&mut cluster.server(1).connect(), "GET balance"), format!("\"{sum}\""));
}

#[test]
fn a_read_only_script_cannot_write_on_any_node() {
    let cluster = start(3, &[]);
    for client in &mut pool(&cluster) {
        let refusal = call(client, "EVAL_RO \"redis.call('DEL', KEYS[1])\" 1 a");
        assert_error(&refusal, "ERR Write commands are not allowed from read-only scripts");
    }
}
