//! `headcount status` shows the whole cluster from any one node, and says what is wrong.

use std::io::{Read, Write};
use std::net::{Ipv4Addr, TcpStream};
use std::process::Command;

use rustix::process::Signal;
use serde_json::{Value, json};

use crate::clients::{ask, tell};
use crate::groups::{self, give};
use crate::nodes::Cluster;
use crate::support::{eventually, free_port, program};

const KEYS: u64 = 600;

/// Runs the subcommand against a node. Returns whether it has succeeded, and its output.
pub fn status(cluster: &Cluster, node: usize, flags: &[&str]) -> (bool, String) {
    let mut command = Command::new(program());
    command.args(["status", "--port", &cluster.server(node).port.to_string()]).args(flags);
    let output = command.env_remove("REDISCLI_AUTH").output().expect("the program to run");
    (output.status.success(), String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Waits until a node's overview meets a condition, and returns it. The exit code has to agree with
/// every overview on the way.
pub fn await_overview(
    cluster: &Cluster,
    node: usize,
    what: &str,
    is_met: impl Fn(&Value) -> bool,
) -> Value {
    let mut overview = Value::Null;
    eventually(what, || {
        let (is_well, text) = status(cluster, node, &["--json"]);
        overview = serde_json::from_str(&text).expect("JSON");
        let totals = &overview["totals"];
        assert_eq!(is_well, overview["status"] == "ok" && totals["nodes"] == totals["nodes_up"]);
        is_met(&overview)
    });
    overview
}

fn problem<'v>(overview: &'v Value, kind: &str) -> Option<&'v Value> {
    overview["problems"].as_array()?.iter().find(|problem| problem["kind"] == kind)
}

/// Waits until a node reports a problem whose title, effect or advice contains a text.
pub fn await_problem(cluster: &Cluster, node: usize, kind: &str, text: &str) -> Value {
    await_overview(cluster, node, &format!("{kind} is reported with {text}"), |overview| {
        problem(overview, kind).is_some_and(|problem| problem.to_string().contains(text))
    })
}

pub fn node_of(overview: &Value, node: usize) -> &Value {
    let mut nodes = overview["nodes"].as_array().expect("nodes").iter();
    nodes.find(|it| it["id"] == format!("{:08x}", node + 1)).expect("a member")
}

pub fn get(port: u16, path: &str) -> String {
    let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, port)).expect("a connection");
    write!(stream, "GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n")
        .expect("a request");
    let mut response = String::new();
    stream.read_to_string(&mut response).expect("a response");
    response
}

/// Starts two groups of two nodes, and writes the keys. Only node 0 has an HTTP port.
fn start() -> (Cluster, u16) {
    let (mut cluster, http_port) = (Cluster::planned(&["--cluster-secret", "a"]), free_port());
    let first = cluster.network.address(0).to_string();
    cluster.run_with(0, &["--cluster-peer", &first, "--http-port", &http_port.to_string()]);
    for (node, group) in [(1, "main"), (2, "b"), (3, "b")] {
        cluster.run_with(node, &["--cluster-peer", &first, "--cluster-group", group]);
    }
    cluster.wait_for_links();
    let pairs: Vec<String> = (0..KEYS).map(|key| format!("key:{key} 1")).collect();
    tell(&mut cluster.connect(0), &[&format!("MSET {}", pairs.join(" "))]);
    (cluster, http_port)
}

#[test]
fn any_node_shows_all_nodes_and_counts_each_key_once() {
    let (cluster, http_port) = start();
    give(&cluster, (8_192, 16_383), 2);
    // The subcommand cannot use the client port of this node.
    tell(&mut cluster.connect(1), &["CONFIG SET bind 127.0.0.9"]);
    let in_b = || groups::keys(&cluster, 2) as u64;
    for asked in [0, 3] {
        let overview = await_overview(&cluster, asked, "all is well and known", |it| {
            let keys = [1, 2].map(|node| node_of(it, node)["keys"].clone());
            it["status"] == "ok"
                && it["totals"]["has_all_nodes"] == true
                && it["totals"]["keys"] == KEYS
                && it["groups"][0]["state"] == "ok"
                && it["groups"][1]["keys"] == in_b()
                && keys == [KEYS - in_b(), in_b()]
        });
        for node in 0..4 {
            let shown = node_of(&overview, node);
            let address = shown["address"].as_str().expect("an address");
            assert!(address.ends_with(&format!(":{}", cluster.server(node).port)), "{shown}");
            assert_eq!(shown["version"], env!("CARGO_PKG_VERSION"));
            assert_eq!(shown["is_self"], node == asked);
        }
    }
    eventually("the screen says so", || {
        let (is_well, screen) = status(&cluster, 2, &[]);
        is_well && screen.starts_with("All is well\n\n4 nodes in 2 groups: 600 keys, ")
    });
    eventually("the dashboard has the keys of both groups", || {
        let response = get(http_port, "/overview");
        let body = response.split_once("\r\n\r\n").expect("a body").1;
        let overview: Value = serde_json::from_str(body).expect("JSON");
        // The released field counts the keys of this node.
        overview["cluster"]["totals"]["keys"] == KEYS && overview["keys"] == KEYS - in_b()
    });

    tell(&mut cluster.connect(3), &["CONFIG SET maxmemory 1"]);
    let overview = await_problem(&cluster, 0, "peer-troubled", "(00000004): Raise maxmemory");
    assert_eq!(overview["status"], "critical");
}

#[test]
fn a_frozen_node_stalls_a_move() {
    let (cluster, http_port) = start();
    await_overview(&cluster, 0, "all have reported", |it| it["totals"]["has_all_nodes"] == true);
    cluster.server(3).send_signal(Signal::STOP);
    let id: String = ask(&mut cluster.connect(2), "CLUSTER MYID");
    tell(&mut cluster.connect(0), &[&format!("CLUSTER MIGRATESLOTS SLOTSRANGE 0 8191 NODE {id}")]);
    let overview = await_problem(&cluster, 1, "move-stalled", "(00000004)");
    assert_ne!(node_of(&overview, 3)["state"], "up");
    assert_eq!(node_of(&overview, 3)["keys"], Value::Null);
    eventually("GET /problems has it too", || get(http_port, "/problems").contains("move-stalled"));
    for path in ["/ready", "/health"] {
        assert!(get(http_port, path).starts_with("HTTP/1.1 200"), "{path}");
    }
    let overview = await_overview(&cluster, 0, "the move is measured", |it| {
        it["moves"][0]["percent"] == 0 && it["totals"]["keys"] == KEYS
    });

    cluster.server(3).send_signal(Signal::CONT);
    let expected = &overview["moves"][0];
    assert_eq!(
        [&expected["from"], &expected["to"], &expected["slots"]],
        [&json!("main"), &json!("b"), &json!(8_192)]
    );
    await_overview(&cluster, 0, "the keys that were announced have moved", |it| {
        it["status"] == "ok"
            && it["moves"] == json!([])
            && it["groups"][0]["keys"] == expected["keys"]
    });
}

#[test]
fn a_group_loses_one_node_and_then_the_other() {
    let (mut cluster, _) = start();
    give(&cluster, (8_192, 16_383), 2);
    cluster.kill(3);
    let overview = await_problem(&cluster, 0, "single-copy", "(00000004) again");
    assert_eq!(overview["groups"][1]["state"], "degraded");

    // The new node lacks `cluster-group b`.
    tell(&mut cluster.connect(0), &["CLUSTER FORGET 00000004"]);
    cluster.run(4);
    await_overview(&cluster, 4, "the group is left with one copy", |it| {
        let advice = problem(it, "single-copy").and_then(|problem| problem["advice"].as_str());
        it["groups"][1]["state"] == "single-copy"
            && advice.is_some_and(|advice| {
                advice.starts_with("Start another node with `cluster-group b`")
            })
    });

    cluster.kill(2);
    let overview = await_problem(&cluster, 1, "group-down", "`cluster-group b`");
    assert_eq!(overview["groups"][1]["state"], "down");
    assert_eq!(overview["totals"]["has_all_groups"], false);
    let (is_well, screen) = status(&cluster, 1, &[]);
    assert!(!is_well && screen.starts_with("CRITICAL  No node of group 'b' can be"), "{screen}");
    assert!(screen.contains(" headcount restore BACKUP --group b\n"), "{screen}");
}
