//! Writes of a server outside of the cluster, which one node merges for it (GUEST).

use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::{Running, Server, eventually, program, show};
use headcount_client::Client;
use headcount_needs::needs;
use std::process::{Command, Stdio};

/// What an external writer does on node 1 while node 0 has not heard of it, nor node 1 of node 0.
struct Case {
    /// A change that all nodes have.
    before: &'static str,
    on_node_0: &'static str,
    by_external: &'static str,
    question: &'static str,
    answer: &'static str,
}

const fn case(
    before: &'static str,
    on_node_0: &'static str,
    by_external: &'static str,
    question: &'static str,
    answer: &'static str,
) -> Case {
    Case { before, on_node_0, by_external, question, answer }
}

/// By the rules between nodes in docs/reference/merge-rules.md.
const CASES: &[Case] = &[
    case("incrby 5", "INCRBY key 1000", "incrby 1", "GET key", "\"1006\""),
    case("incrby 5", "SET key 100", "incrby 1", "GET key", "\"101\""),
    case("incrby 5", "DEL key", "incrby 1", "GET key", "\"1\""),
    case("incrby 5", "INCRBY key 1000", "del", "GET key", "\"1000\""),
    case("set text", "SET key ours", "del", "GET key", "\"ours\""),
    case("sadd x y", "SREM key x", "sadd x", "SCARD key", "(integer) 2"),
    case("sadd x y", "SADD key x", "srem x y", "SMEMBERS key", "1) \"x\""),
    case("hincrby f 5", "HSET key f 100", "hincrby f 1", "HGET key f", "\"101\""),
    case("hincrby f 5", "HINCRBY key f 1000", "hdel f", "HGET key f", "\"1000\""),
    case(
        "hset f 5 g 5",
        "HSET key f ours",
        "hset g theirs",
        "HMGET key f g",
        "1) \"ours\"\n2) \"theirs\"",
    ),
    case("zadd 5 m", "ZINCRBY key 1000 m", "zincrby m 5 6", "ZSCORE key m", "\"1006\""),
    case("zadd 5 m 6 n", "ZINCRBY key 1 m", "zrem m n", "ZCARD key", "(integer) 1"),
    case("rpush a b", "RPUSH key c", "rpop b", "LRANGE key 0 -1", "1) \"a\"\n2) \"c\""),
    case("rpush a b", "RPOP key", "rpop b", "LRANGE key 0 -1", "1) \"a\""),
    case(
        "rpush a b c",
        "LREM key 1 b",
        "lsplice 1 1 b x",
        "LRANGE key 0 -1",
        "1) \"a\"\n2) \"x\"\n3) \"c\"",
    ),
    case("setbit 1 1", "SETBIT key 2 1", "setbit 3 1", "GET key", "\"p\""),
    case("pfadd ann", "PFADD key bob", "pfadd eve", "PFCOUNT key", "(integer) 3"),
    case("setbit 1 1", "SETBIT key 2 1", "del", "GET key", "\" \""),
    case("setbit 20 1", "SETBIT key 2 1", "amend x A", "GET key", "\"a\""),
    case("setbit 1 1", "DEL key", "setbit 2 1", "GET key", "\" \""),
    case("pfadd ann joe", "PFADD key bob", "del", "PFCOUNT key", "(integer) 1"),
];

/// Changes of an external writer and, in capitals, commands of a client of another node, each of
/// which has reached all nodes before the next. The last word is what GET replies in the end.
const IN_PLACE: &[&str] = &[
    "set 1; setbit 6 1; incrby 1; \"4\"",
    "incrby 1; setbit 6 1; incrby 1; \"4\"",
    "set 1; setbit 6 1; incrby 1; setbit 10 1; del; (nil)",
    "setbit 20 1; amend x a; \"a\"",
    "setbit 20 1; set a; setbit 6 1; \"c\"",
    "set a; SETBIT key 6 1; DEL key; setbit 20 1; amend x a; \"a\"",
    "set a; setbit 6 1; SETBIT key 5 1; refused del; \"g\"",
    "set a; SETBIT key 5 1; setbit 6 1; amend c b; \"f\"",
    "set a; setbit 6 1; SETBIT key 5 1; set x; \"x\"",
    "set 1; SETBIT key 6 1; incrby 1; \"4\"",
    "set 1; SETBIT key 6 1; incrby 1; del; \"3\"",
    "incrby 0; INCRBY key 1; setbit 6 1; refused del; \"3\"",
];

fn ask(client: &mut Client, key: &str, command: &str) -> String {
    let command = command.replace("key", key);
    show(&client.call(&command.split(' ').collect::<Vec<_>>()))
}

fn change(client: &mut Client, key: &str, change: &str) {
    let refused = change.strip_prefix("refused ");
    let reply = ask(client, key, &format!("GUEST key 7 0 -1 {}", refused.unwrap_or(change)));
    let expected = if refused.is_some() { "(error) ERR clients of both servers" } else { "OK" };
    assert!(reply.starts_with(expected), "{key}: {change}: {reply}");
}

#[test]
fn what_an_external_writer_writes_merges_as_if_a_node_had_written_it() {
    // Tombstones wait for as long as clocks may differ. These nodes share one.
    let cluster = Cluster::with(3, &["--cluster-max-stamp-ahead", "300"]);
    let mut clients = [0, 1, 2].map(|node| cluster.server(node).connect());
    let keys: Vec<String> = (0..CASES.len()).map(|number| format!("k{number}")).collect();
    let cases = || keys.iter().zip(CASES);
    cases().for_each(|(key, case)| change(&mut clients[1], key, case.before));
    cluster.converge();
    cluster.between(&[0], &[1], Way::Reset);
    cluster.between(&[1], &[2], Way::Reset);
    for (key, case) in cases() {
        ask(&mut clients[0], key, case.on_node_0);
        change(&mut clients[1], key, case.by_external);
    }
    cluster.heal().converge();
    for (node, client) in clients.iter_mut().enumerate() {
        for (key, Case { before, on_node_0, by_external, question, answer }) in cases() {
            let answered = ask(client, key, question);
            assert_eq!(answered, *answer, "node {node}: {before}; {on_node_0} ‖ {by_external}");
        }
    }

    // DEL of the external writer and of a client leave nothing behind.
    for (key, case) in cases() {
        let is_shared = ["SETBIT", "PFADD"].iter().any(|it| case.on_node_0.starts_with(it));
        change(&mut clients[1], key, if is_shared { "refused del" } else { "del" });
        ask(&mut clients[2], key, "DEL key");
    }
    cluster.converge();
    for (node, client) in clients.iter_mut().enumerate() {
        eventually("everything is deleted", || ask(client, "", "DBSIZE") == "(integer) 0");
        eventually("nothing is left", || {
            cluster.server(node).info("tombstones_waiting").as_deref() == Some("0")
        });
    }
}

#[test]
fn bits_belong_to_an_external_writer_until_a_client_writes_some() {
    let cluster = Cluster::with(3, &["--cluster-max-stamp-ahead", "300"]);
    let mut clients = [0, 1, 2].map(|node| cluster.server(node).connect());
    let split = |case: &'static str| case.rsplit_once("; ").expect("a reply");
    let cases =
        || (0..).map(|number| format!("k{number}")).zip(IN_PLACE.iter().copied().map(split));
    for step in 0..cases().map(|(_, (steps, _))| steps.split("; ").count()).max().unwrap_or(0) {
        for (key, (steps, _)) in cases() {
            match steps.split("; ").nth(step) {
                Some(command) if command.contains("key") => {
                    ask(&mut clients[0], &key, command);
                }
                Some(by_external) => change(&mut clients[1], &key, by_external),
                None => {}
            }
        }
        cluster.converge();
    }
    for (node, client) in clients.iter_mut().enumerate() {
        for (key, (steps, reply)) in cases() {
            assert_eq!(ask(client, &key, "GET key"), reply, "node {node}: {steps}");
        }
    }
}

/// The node has lost the last changes then, together with the position, so they are applied again.
#[needs("redis-server")]
#[test]
fn what_a_removed_node_had_of_an_external_writer_counts_once() {
    let redis = Server::redis(&["--repl-diskless-sync-delay", "0"]);
    let cluster = Cluster::with(3, &["--cluster-max-stamp-ahead", "300"]);
    let mut old = redis.connect();
    let mut clients = [0, 1, 2].map(|node| cluster.server(node).connect());
    ask(&mut old, "", "INCRBY views 5");
    let (source, port) = (format!("redis://127.0.0.1:{}", redis.port), cluster.server(2).port);
    let mut follow = Command::new(program());
    follow.args(["follow", &source, "--port", &port.to_string()]).stdin(Stdio::null());
    let _following = Running(follow.arg("--dir").arg(redis.path("copy")).spawn().expect("started"));
    for client in &mut clients {
        eventually("the first copy arrives", || ask(client, "", "GET views") == "\"5\"");
    }
    cluster.converge();
    cluster.between(&[2], &[0, 1], Way::Reset);
    eventually("it is missed", || !cluster.peer(0, 2).contains(",link=up,"));
    for command in ["INCRBY views 100", "SADD online ann"] {
        ask(&mut old, "", command);
    }
    eventually("the node has it", || ask(&mut clients[2], "", "GET views") == "\"105\"");
    assert_eq!(ask(&mut clients[2], "", "INCRBY views 1000"), "(integer) 1105");
    assert_eq!(ask(&mut clients[0], "", "CLUSTER FORGET 3"), "OK");
    for node in 0..2 {
        eventually("it is forgotten", || cluster.peers(node).len() == 1);
    }
    cluster.heal();
    cluster.wait_for_links();
    ask(&mut old, "", "INCRBY views 10000");
    for client in &mut clients {
        eventually("all arrives", || ask(client, "", "GET views") == "\"10105\"");
    }
    // The members catch up with the node key by key, so the count may be ahead of the set.
    cluster.converge();
    for client in &mut clients {
        assert_eq!(ask(client, "", "GET views"), "\"10105\"");
        assert_eq!(ask(client, "", "SCARD online"), "(integer) 1");
    }
}
