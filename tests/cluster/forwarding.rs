//! Commands on keys of another group: each gets its own reply, with its user's permissions and its
//! connection's state, and an error tells the truth about its effect.
//!
//! Node 0 is the client's node, and its group has the hash tag `{b}`. Node 1 is the primary of the
//! group that has `{a}`.

mod each;
mod failover;
mod faults;
mod moves;
mod permissions;
mod pops;
mod primary;
mod quorum;
mod upgrade;
mod waiting;

use headcount_client::Client;

use crate::groups::{give, start_with};
use crate::nodes::Cluster;
use crate::support::{eventually, show, words};

/// Starts nodes in these groups, and gives the upper half of the slots to the group of node 1.
pub fn divided(groups: &[&str]) -> Cluster {
    let cluster = in_order(groups, &[]);
    give(&cluster, (8_192, 16_383), 1);
    cluster
}

/// Starts nodes in these groups, one after the other.
pub fn in_order(groups: &[&str], flags: &[&str]) -> Cluster {
    let mut cluster = Cluster::planned(flags);
    let first = cluster.network.address(0).to_string();
    for (node, group) in groups.iter().enumerate() {
        cluster.run_with(node, &["--cluster-peer", &first, "--cluster-group", group]);
        // Each node serves clients before the next one starts, so the earliest is the primary.
        cluster.connect(node);
    }
    await_online(&cluster);
    cluster
}

/// Waits until each node knows that all others serve clients.
pub fn await_online(cluster: &Cluster) {
    cluster.wait_for_links();
    for node in cluster.running() {
        let client = &mut cluster.server(node).connect();
        eventually("all nodes are online", || {
            call(client, "CLUSTER SHARDS").matches("online").count() == cluster.running().count()
        });
    }
}

pub fn send(client: &mut Client, commands: &[&str]) {
    let commands: Vec<Vec<Vec<u8>>> = commands.iter().map(|line| words::split(line)).collect();
    client.send(&commands.iter().map(Vec::as_slice).collect::<Vec<_>>()).expect("a connection");
}

/// Returns the next reply as redis-cli prints it.
pub fn reply(client: &mut Client) -> String {
    show(&client.receive())
}

pub fn pipeline(client: &mut Client, commands: &[&str]) -> Vec<String> {
    send(client, commands);
    commands.iter().map(|_| reply(client)).collect()
}

/// Sends a pipeline, and returns its last reply.
pub fn last(client: &mut Client, commands: &[&str]) -> String {
    pipeline(client, commands).pop().expect("a command")
}

pub fn call(client: &mut Client, command: &str) -> String {
    last(client, &[command])
}

#[track_caller]
pub fn assert_error(reply: &str, start: &str) {
    assert!(reply.starts_with(&format!("(error) {start}")), "{reply}");
}

pub fn await_blocked(cluster: &Cluster, node: usize, count: usize) {
    eventually("the clients wait", || {
        cluster.server(node).info("blocked_clients") == Some(count.to_string())
    });
}

#[test]
fn commands_without_keys_in_a_transaction_stay_on_the_clients_node() {
    let cluster = divided(&["main", "b"]);
    let (near, far) = (&mut cluster.server(0).connect(), &mut cluster.server(1).connect());
    let queued = ["SELECT 3", "SET {a}x 1", "CLIENT SETNAME ann", "CONFIG SET hz 9", "GET {a}x"];
    let replies = last(near, &[&["MULTI"], &queued[..], &["EXEC"]].concat());
    assert_eq!(replies, "1) OK\n2) OK\n3) OK\n4) OK\n5) \"1\"");
    assert_eq!(pipeline(near, &["GET {a}x", "CLIENT GETNAME"]), ["\"1\"", "\"ann\""]);
    assert_eq!(last(near, &["SELECT 0", "SET {a}y 2"]), "OK");
    assert_eq!(call(far, "MGET {a}x {a}y"), "1) (nil)\n2) \"2\"");
    assert_eq!(call(near, "CONFIG GET hz"), "1) \"hz\"\n2) \"9\"");
    assert_eq!(call(far, "CONFIG GET hz"), "1) \"hz\"\n2) \"10\"");
    assert_error(&last(near, &["MULTI", "HELLO 3", "INCR {a}y", "EXEC"]), "EXECABORT");
    assert_error(&last(near, &["MULTI", "WATCH {a}y"]), "ERR WATCH inside MULTI");
    assert_eq!(call(far, "GET {a}y"), "\"2\"");
}

#[test]
fn no_command_works_on_one_group_and_says_ok() {
    let cluster = divided(&["main", "b"]);
    let near = &mut cluster.server(0).connect();
    pipeline(near, &["MSET {a}x 1 {b}x 2", "RPUSH {b}names {a}x {b}x", "RPUSH {a}names x"]);
    assert_error(&call(near, "SWAPDB 0 1"), "ERR SWAPDB is not allowed");
    assert_error(&last(near, &["MULTI", "FLUSHDB", "EXEC"]), "EXECABORT");
    assert_error(&call(near, "EVAL \"redis.call('FLUSHALL')\" 0"), "ERR FLUSHALL is not allowed");
    assert_error(&call(near, "SORT {b}names BY nosort GET *"), "ERR GET option of SORT denied");
    assert_error(&call(near, "MSET {a}x 7 {b}x"), "ERR wrong number of arguments");
    assert_eq!(call(near, "SORT {a}names BY nosort GET {a}*"), "1) \"1\"");
    assert_eq!(call(near, "MGET {a}x {b}x"), "1) \"1\"\n2) \"2\"");
    assert_eq!(last(near, &["MSET {a}x 3 {b}x 4", "GET {b}x"]), "\"4\"", "in the order sent");
    assert_eq!(last(near, &["FLUSHALL", "EXISTS {a}x {b}x"]), "(integer) 0");
}

#[test]
fn the_clients_node_counts_the_error_of_a_split_command_once() {
    let cluster = divided(&["main", "b"]);
    let (near, far) = (&mut cluster.server(0).connect(), &mut cluster.server(1).connect());
    call(far, "CONFIG SET busy-reply-threshold 1");
    send(far, &["EVAL \"while true do end\" 1 {a}x"]);
    let other = &mut cluster.server(1).connect();
    eventually("the script runs", || call(other, "GET {a}x").contains("BUSY"));
    assert_error(&call(near, "MGET {a}x {b}x"), "BUSY");
    assert_eq!(cluster.server(0).info("errorstat_BUSY").as_deref(), Some("count=1"));
    assert_eq!(call(near, "SCRIPT KILL"), "OK");
    assert_error(&reply(far), "ERR Script killed");
    call(near, "CONFIG RESETSTAT");
    assert_error(&call(near, "FLUSHALL later"), "ERR syntax error");
    assert_eq!(cluster.server(0).info("errorstat_ERR").as_deref(), Some("count=1"));
}

#[test]
fn a_pipeline_runs_to_its_end_although_its_client_has_closed() {
    let cluster = divided(&["main", "b"]);
    // Each PING ends a round, whose replies nobody reads.
    send(&mut cluster.server(0).connect(), &["INCR {a}n", "PING"].repeat(20));
    let far = &mut cluster.server(1).connect();
    eventually("all commands have run", || call(far, "GET {a}n") == "\"20\"");
}

#[test]
fn a_full_node_refuses_only_the_writes_to_its_own_keys() {
    let cluster = divided(&["main", "b"]);
    let (near, far) = (&mut cluster.server(0).connect(), &mut cluster.server(1).connect());
    call(near, "CONFIG SET maxmemory 1");
    assert_eq!(call(near, "INCR {a}n"), "(integer) 1");
    assert_eq!(last(near, &["MULTI", "INCR {a}n", "EXEC"]), "1) (integer) 2");
    assert_error(&call(near, "INCR {b}n"), "OOM");
    assert_error(&call(near, "MSET {a}n 0 {b}n 0"), "OOM");
    assert_error(&call(far, "INCR {b}n"), "OOM");
    assert_error(&last(far, &["MULTI", "INCR {b}n", "EXEC"]), "EXECABORT");
    assert_eq!(call(far, "MGET {a}n {b}n"), "1) \"2\"\n2) (nil)");
}

#[test]
fn what_the_clients_node_has_loaded_runs_in_any_group() {
    let cluster = divided(&["main", "b"]);
    let (near, far) = (&mut cluster.server(0).connect(), &mut cluster.server(1).connect());
    // The SHA-1 of `return 1`.
    let digest = "e0e1f9fabfc9d4800c877a703b823ac0578ff8db";
    call(near, "EVAL \"return 1\" 1 {b}x");
    assert_eq!(call(near, &format!("EVALSHA {digest} 1 {{a}}x")), "(integer) 1");
    pipeline(far, &["SCRIPT FLUSH"]);
    call(near, "EVAL \"return 1\" 1 {a}x");
    assert_eq!(call(near, &format!("EVALSHA {digest} 1 {{b}}x")), "(integer) 1");
    for version in 0..20 {
        let code = format!("redis.register_function('f', function() return {version} end)");
        let load = format!("FUNCTION LOAD REPLACE \"#!lua name=lib\\n{code}\"");
        assert_eq!(last(near, &[&load, "FCALL f 1 {a}x"]), format!("(integer) {version}"));
    }
}

#[test]
fn a_library_that_a_forwarded_transaction_loads_is_there_for_the_next_command() {
    let cluster = divided(&["main", "b"]);
    let near = &mut cluster.server(0).connect();
    for version in 0..10 {
        let code = format!("redis.register_function('f', function() return {version} end)");
        let load = format!("FUNCTION LOAD REPLACE \"#!lua name=lib\\n{code}\"");
        let replies = last(near, &["MULTI", &load, "INCR {a}n", "EXEC", "FCALL f 0"]);
        assert_eq!(replies, format!("(integer) {version}"));
    }
}

#[test]
fn renamed_commands_are_forwarded() {
    let renamed =
        ["WAIT", "WAITAOF", "MULTI", "EXEC"].map(|name| [name.to_owned(), format!("X{name}")]);
    let flags: Vec<&str> =
        renamed.iter().flat_map(|[old, new]| ["--rename-command", old, new]).collect();
    let cluster = start_with(&["main", "b", "b"], &flags);
    give(&cluster, (8_192, 16_383), 1);
    let near = &mut cluster.server(0).connect();
    assert_eq!(last(near, &["XMULTI", "INCR {a}n", "XEXEC"]), "1) (integer) 1");
    assert_eq!(call(near, "XWAIT 1 0"), "(integer) 1");
    assert_eq!(call(near, "XWAITAOF 0 1 0"), "1) (integer) 0\n2) (integer) 1");
}

#[test]
fn replies_count_against_the_limits_of_their_client_only() {
    let cluster = divided(&["main", "b"]);
    let (near, far) = (&mut cluster.server(0).connect(), &mut cluster.server(1).connect());
    call(far, "CONFIG SET maxclients 1");
    call(near, "SETRANGE {a}large 1000000 x");
    assert_eq!(call(near, "GET {a}large").matches("\\x00").count(), 1_000_000);
    call(near, "CONFIG SET client-output-buffer-limit \"normal 4mb 0 0\"");
    let unread = &mut cluster.server(0).connect();
    send(unread, &[&["GET {a}large"; 300][..], &["INCR {a}after"]].concat());
    eventually("the client is closed", || cluster.log(0).contains("output buffer limits"));
    assert_eq!(call(near, "INCR {a}after"), "(integer) 1", "its requests waited for it to read");
}
