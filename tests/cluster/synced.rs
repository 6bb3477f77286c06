//! SYNCED runs its command with every acknowledged write, or does nothing and says what is missing.

mod groups;
mod metering;

use std::time::Duration;

use headcount_client::Client;
use rustix::process::Signal;

use crate::forwarding::{assert_error, await_blocked, call, in_order, last, pipeline, reply, send};
use crate::http::Response;
use crate::linearizable::voters::Voters;
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::{eventually, free_port};

/// The wrapper for calls that have to succeed.
const SYNCED: &str = "SYNCED 600000";
const SLOW: Way = Way::Slow(Duration::from_millis(30));

fn synced(client: &mut Client, command: &str) -> String {
    call(client, &format!("{SYNCED} {command}"))
}

/// How errors name a node.
fn name(cluster: &Cluster, node: usize) -> String {
    format!("{} ({:08x})", cluster.network.address(node), node + 1)
}

/// Repeats a command with a short timeout until its error has a text. It must never succeed.
fn await_refusal(client: &mut Client, command: &str, text: &str) -> String {
    let mut error = String::new();
    eventually(&format!("the error says: {text}"), || {
        error = call(client, &format!("SYNCED 50 {command}"));
        assert_error(&error, "NOTSYNCED");
        error.contains(text)
    });
    error
}

#[test]
fn a_read_has_the_writes_that_are_still_on_their_way() {
    let cluster = Cluster::start(3);
    let mut clients = [0, 1, 2].map(|node| cluster.server(node).connect());
    cluster.between(&[0], &[1, 2], SLOW);
    for count in 1..=12 {
        call(&mut clients[count % 3], "INCR usage");
        assert_eq!(synced(&mut clients[(count + 1) % 3], "GET usage"), format!("\"{count}\""));
    }
    let [near, far, _] = &mut clients;
    // The script thread runs a script with a long loop.
    let script = "EVAL \"for i = 1, 99 do end return redis.call('GET', KEYS[1])\" 1 usage";
    call(far, "INCR usage");
    assert_eq!(synced(near, script), "\"13\"");
    call(far, "INCR usage");
    assert_eq!(synced(near, "ONCE close GETDEL usage"), "\"14\"");
    assert_eq!(synced(far, "ONCE close GETDEL usage"), "\"14\"", "the retry finds the token");
    assert_eq!(synced(far, "GET usage"), "(nil)");
}

#[test]
fn in_a_partition_nothing_is_done_and_the_error_names_the_missing_node() {
    let cluster = Cluster::start(3);
    let [near, far] = &mut [0, 2].map(|node| cluster.server(node).connect());
    assert_eq!(pipeline(near, &["INCR usage", "WAIT 2 0"])[1], "(integer) 2");
    cluster.between(&[0, 1], &[2], Way::Reset);
    call(far, "INCR usage");
    let missing = format!("{} is not connected, and its writes of the last ", name(&cluster, 2));
    eventually("only that node is missing", || {
        !await_refusal(near, "GETDEL usage", &missing).contains(&name(&cluster, 1))
    });
    let both = await_refusal(far, "GETDEL usage", &name(&cluster, 0));
    assert!(both.contains(&name(&cluster, 1)) && both.contains("; nothing was done"), "{both}");
    assert_eq!(call(near, "GET usage"), "\"1\"");
    send(near, &[&format!("{SYNCED} GET usage")]);
    await_blocked(&cluster, 0, 1);
    cluster.heal();
    assert_eq!(reply(near), "\"2\"");
}

#[test]
fn a_frozen_node_is_waited_for_and_a_removed_one_is_not() {
    let cluster = Cluster::with(2, &["--cluster-node-timeout", "600000"]);
    let client = &mut cluster.server(0).connect();
    call(&mut cluster.server(1).connect(), "INCR usage");
    assert_eq!(synced(client, "GET usage"), "\"1\"");
    cluster.server(1).send_signal(Signal::STOP);
    eventually("the node is frozen", || call(client, "SYNCED 50 GET usage") != "\"1\"");
    await_refusal(client, "GET usage", &format!("{} has not answered", name(&cluster, 1)));
    cluster.between(&[0], &[1], Way::Reset);
    await_refusal(client, "GET usage", "is not connected");
    let id = call(client, "CLUSTER NODES");
    let id = id.split("\\n").flat_map(str::lines).find(|line| !line.contains("myself"));
    let id = id.and_then(|line| line.trim_start_matches('"').split(' ').next()).expect("a peer");
    assert_eq!(call(client, &format!("CLUSTER FORGET {id}")), "OK");
    assert_eq!(synced(client, "GET usage"), "\"1\"");
}

#[test]
fn writes_that_only_a_disk_or_a_third_node_has_are_fetched() {
    let mut cluster = Cluster::with(3, &["--appendonly", "yes", "--appendfsync", "always"]);
    let client = &mut cluster.server(0).connect();
    cluster.between(&[0, 1], &[2], Way::Reset);
    call(&mut cluster.server(2).connect(), "SADD users ann");
    cluster.server(2).send_signal(Signal::KILL);
    cluster.start_again(2);
    cluster.heal();
    assert_eq!(synced(client, "SCARD users"), "(integer) 1");
    let restarted = &mut cluster.server(2).connect();
    eventually("it has loaded", || call(restarted, "SCARD users") == "(integer) 1");
    assert_eq!(synced(restarted, "SCARD users"), "(integer) 1");
    cluster.between(&[0], &[1, 2], Way::Reset);
    let confirmed = last(&mut cluster.server(2).connect(), &["SADD users bob", "WAIT 1 0"]);
    assert_eq!(confirmed, "(integer) 1");
    cluster.kill(2);
    cluster.run_with(2, &["--cluster-peer", &cluster.network.address(1).to_string()]);
    cluster.heal();
    assert_eq!(synced(client, "SCARD users"), "(integer) 2");
}

#[test]
fn a_node_that_has_not_found_its_cluster_does_not_answer_for_it() {
    let mut cluster = Cluster::planned(&["--cluster-node-timeout", "300"]);
    cluster.run(0);
    let first = &mut cluster.server(0).connect();
    assert_eq!(last(first, &["INCR usage", &format!("{SYNCED} GET usage")]), "\"1\"");
    cluster.between(&[0], &[1], Way::Reset);
    cluster.run(1);
    let second = &mut cluster.server(1).connect();
    await_refusal(second, "GET usage", "has reached no node of its cluster");
    cluster.heal();
    assert_eq!(synced(second, "GET usage"), "\"1\"");
}

#[test]
fn a_pipeline_shares_a_wait_only_among_calls_that_have_arrived() {
    let cluster = Cluster::start(2);
    let [client, admin] = &mut [0, 0].map(|node| cluster.server(node).connect());
    let read = format!("{SYNCED} EXISTS usage");
    let requests = [&read, &format!("{SYNCED} DBSIZE"), &read, "CLIENT REPLY SKIP", &read, &read];
    send(client, &requests);
    let replies = [(); 4].map(|()| reply(client));
    assert_error(&replies[1], "ERR SYNCED cannot run");
    assert_eq!([&replies[0], &replies[2], &replies[3]], ["(integer) 0"; 3]);
    cluster.between(&[0], &[1], Way::Reset);
    // One by one, these would take longer than the client waits.
    let refusals = pipeline(client, &["SYNCED 200 INCR usage"; 500]);
    refusals.iter().for_each(|refusal| assert_error(refusal, "NOTSYNCED"));
    let id = call(client, "CLIENT ID").replace("(integer) ", "");
    for (how, error) in [("TIMEOUT", "NOTSYNCED"), ("ERROR", "UNBLOCKED")] {
        send(client, &[&format!("{SYNCED} INCR usage")]);
        await_blocked(&cluster, 0, 1);
        assert_eq!(call(admin, &format!("CLIENT UNBLOCK {id} {how}")), "(integer) 1");
        assert_error(&reply(client), error);
    }
    assert_eq!(call(client, "EXISTS usage"), "(integer) 0");
}

#[test]
fn the_command_of_a_client_that_has_gone_does_not_run() {
    let cluster = Cluster::start(2);
    cluster.between(&[0], &[1], Way::Reset);
    let mut client = cluster.server(0).connect();
    call(&mut client, "SET usage 5");
    send(&mut client, &[&format!("{SYNCED} GETDEL usage")]);
    await_blocked(&cluster, 0, 1);
    drop(client);
    await_blocked(&cluster, 0, 0);
    cluster.heal();
    assert_eq!(synced(&mut cluster.server(0).connect(), "GET usage"), "\"5\"");
}

#[test]
fn keys_of_the_primary_wait_there() {
    for quorum in ["no", "yes"] {
        let flags = ["--primary-prefix", "q:", "--primary-quorum", quorum, "--appendonly", "yes"];
        let cluster = in_order(&["main"; 3], &flags);
        let client = &mut cluster.server(1).connect();
        eventually("there is a primary", || call(client, "SET q:id 1") == "OK");
        assert_eq!(synced(client, "INCR q:id"), "(integer) 2");
        cluster.between(&[0, 1], &[2], Way::Reset);
        await_refusal(client, "INCR q:id", &name(&cluster, 2));
        assert_eq!(call(client, "GET q:id"), "\"2\"");
    }
}

#[test]
fn linearizable_keys_need_only_their_majority() {
    let mut voters = Voters::start(3, &[]);
    voters.cluster.kill(2);
    let count = voters.incr_until_done(0, "exact:id");
    let client = &mut voters.cluster.server(0).connect();
    let requests = ["GET exact:id", "SYNCED 1 ONCE t INCR exact:id", "SYNCED 1 GET usage"];
    let replies = pipeline(client, &requests);
    assert_eq!(replies[..2], [format!("\"{count}\""), format!("(integer) {}", count + 1)]);
    assert_error(&replies[2], "NOTSYNCED");
    assert_error(&synced(client, "SCARD exact:id"), "ERR 'scard' does not work on linearizable");
}

#[test]
fn http_reads_take_a_timeout() {
    let (mut cluster, port) = (Cluster::planned(&["--history-prefix", "usage"]), free_port());
    cluster.run_with(0, &["--http-port", &port.to_string()]);
    cluster.run(1);
    cluster.wait_for_links();
    cluster.between(&[0], &[1], SLOW);
    let far = &mut cluster.server(1).connect();
    let get = |path: &str| Response::to(port, &format!("GET {path}"), "");
    for count in 1..=3 {
        call(far, "INCR usage");
        assert_eq!(get("/counters/usage?synced=20000").json()["value"], count);
    }
    assert_eq!(get("/counters/usage?synced=0").status(), "400");
    let reads = "/counter? /counters/usage? /counters/usage/nodes? /online/room? /online/room/ann? \
                 /history/usage? /limits/api?max=5&seconds=5&";
    for path in reads.split(' ') {
        assert_eq!(get(&format!("{path}synced=20000")).status(), "200", "{path}");
    }
    cluster.between(&[0], &[1], Way::Reset);
    for path in reads.split(' ') {
        let mut response = get(&format!("{path}synced=20"));
        assert_eq!(response.status(), "503", "{path}");
        assert!(response.json()["error"].as_str().is_some_and(|it| it.starts_with("NOTSYNCED")));
    }
}
