//! The role of the primary passes from node to node. Node 0 has it first.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread;
use std::time::Duration;

use headcount_client::{Client, Reply};
use rustix::process::Signal;

use super::{assert_error, await_blocked, await_online, call, in_order, last, reply, send};
use crate::groups::give;
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::{eventually, show};

const ALL_KEYS: &[&str] = &["--primary-prefix", "*"];
/// A busy machine does not reach this timeout, so all changes of the primary are the test's own.
const PATIENT: &[&str] = &["--primary-prefix", "*", "--cluster-node-timeout", "60000"];

/// Draws ids through all nodes during `disturb`, and checks that each was returned exactly once. A
/// client ends when its node closes the connection.
pub(super) fn draw_ids_during(cluster: &mut Cluster, disturb: impl FnOnce(&mut Cluster) + Send) {
    // The long loop sends this script to the script thread.
    const SCRIPT: &str = "for i = 1, 99 do end return redis.call('INCR', KEYS[1])";
    let commands: [&[&str]; 2] = [&["INCR", "{a}id"], &["EVAL", SCRIPT, "1", "{a}id"]];
    let is_over = AtomicBool::new(false);
    let draw = |(mut client, command): (Client, &[&str])| {
        let next = || (!is_over.load(Relaxed)).then(|| client.call(command).ok())?;
        let id = |reply| if let Reply::Integer(id) = reply { id } else { panic!("{reply:?}") };
        std::iter::from_fn(next).map(id).collect::<Vec<i64>>()
    };
    let connect = |node| commands.map(|command| (cluster.server(node).connect(), command));
    let clients: Vec<_> = cluster.running().flat_map(connect).collect();
    let mut ids: Vec<i64> = thread::scope(|scope| {
        let drawing: Vec<_> = clients.into_iter().map(|it| scope.spawn(|| draw(it))).collect();
        let disturbed = scope.spawn(|| disturb(cluster)).join();
        is_over.store(true, Relaxed);
        disturbed.expect("the disturbance ends");
        drawing.into_iter().flat_map(|client| client.join().expect("no error")).collect()
    });
    ids.sort_unstable();
    assert_eq!(ids.iter().zip(1..).find(|(id, expected)| *id != expected), None);
    assert_eq!(call(&mut cluster.server(2).connect(), "GET {a}id"), format!("\"{}\"", ids.len()));
}

/// Waits until further ids have been drawn.
pub(super) fn await_progress(cluster: &Cluster) {
    let client = &mut cluster.server(2).connect();
    let before = call(client, "GET {a}id");
    eventually("ids are drawn", || call(client, "GET {a}id") != before);
}

#[test]
fn ids_are_unique_and_none_is_lost_while_primaries_stop() {
    draw_ids_during(&mut in_order(&["main"; 3], PATIENT), |cluster| {
        for node in [0, 1] {
            await_progress(cluster);
            cluster.stop(node);
        }
        await_progress(cluster);
    });
}

#[test]
fn ids_are_unique_while_their_slot_moves() {
    draw_ids_during(&mut in_order(&["main", "b", "main", "b"], PATIENT), |cluster| {
        for node in [1, 0, 1] {
            give(cluster, (8_192, 16_383), node);
            await_progress(cluster);
        }
    });
}

#[test]
fn busy_nodes_cause_no_failover() {
    let flags = "--enable-debug-command yes --cluster-node-timeout 9000 --loglevel verbose";
    let flags = [ALL_KEYS, &Vec::from_iter(flags.split(' '))].concat();
    draw_ids_during(&mut in_order(&["main"; 3], &flags), |cluster| {
        let logged_at_start = [1, 2].map(|node| cluster.log(node).len());
        // The first stall outlasts `cluster-node-timeout`, and all outlast the silence.
        for (nodes, seconds) in [(&[0][..], 11), (&[1, 2], 4), (&[0, 1], 4)] {
            await_progress(cluster);
            let mut clients: Vec<_> =
                nodes.iter().map(|it| cluster.server(*it).connect()).collect();
            clients.iter_mut().for_each(|it| send(it, &[&format!("DEBUG STALL {seconds}")]));
            clients.iter_mut().for_each(|client| assert_eq!(reply(client), "OK"));
        }
        await_progress(cluster);
        for (log, start) in [1, 2].map(|node| cluster.log(node)).iter().zip(logged_at_start) {
            assert!(!log.contains("This node is the primary"), "{log}");
            // A tunnel would end the direct links, whose commands would then get UNKNOWN.
            assert!(!log[start..].contains("tunnel"), "{log}");
        }
    });
}

#[test]
fn no_tunnel_is_tried_to_a_primary_that_is_too_busy_to_accept_a_link() {
    let flags = ["--enable-debug-command", "yes", "--loglevel", "verbose"];
    let cluster = in_order(&["main"; 3], &[PATIENT, &flags].concat());
    let [first, second] = &mut [0, 1].map(|node| cluster.server(node).connect());
    let logs = || [1, 2].map(|node| cluster.log(node)).concat();
    let attempts = logs().matches("tunnel").count();
    send(first, &["DEBUG STALL 6"]);
    // The primary accepts links until its next tick needs the keys.
    thread::sleep(Duration::from_millis(1500));
    assert_eq!(call(second, "INCR id"), "(integer) 1");
    assert_eq!(reply(first), "OK");
    assert_eq!(logs().matches("tunnel").count(), attempts, "{}", logs());
}

#[test]
fn connections_to_a_busy_primary_stay_open_when_its_buffers_are_full() {
    let flags = "--enable-debug-command yes --io-threads 1 --cluster-node-timeout 7500";
    let cluster = in_order(&["main"; 2], &Vec::from_iter(flags.split(' ')));
    let [first, second] = &mut [0, 1].map(|node| cluster.server(node).connect());
    assert_eq!(call(second, "CLUSTER EACH CONFIG SET primary-prefix q:"), "OK");
    assert_eq!(call(second, "INCR q:id"), "(integer) 1");
    // Batches are compressed, so the value has to be random.
    let large: Vec<u8> = (0..1 << 20).flat_map(|_| rand::random::<u128>().to_le_bytes()).collect();
    send(first, &["DEBUG STALL 12"]);
    for key in [&b"local"[..], b"q:forwarded"] {
        assert_eq!(show(&second.call(&[&b"SET"[..], key, &large])), "OK");
    }
    let log = cluster.log(1);
    assert!(!log.contains("timed out") && !log.contains("This node is the primary"), "{log}");
}

#[test]
fn a_primary_that_stays_busy_is_replaced() {
    let flags = ["--enable-debug-command", "yes", "--cluster-node-timeout", "1000"];
    let mut cluster = in_order(&["main"; 3], &[ALL_KEYS, &flags].concat());
    let [first, second] = &mut [0, 1].map(|node| cluster.server(node).connect());
    assert_eq!(last(first, &["INCR id", "WAIT 2 0"]), "(integer) 2");
    assert_error(&call(first, "DEBUG STALL -1"), "ERR the time");
    send(first, &["DEBUG STALL 600"]);
    eventually("another takes over", || cluster.log(1).contains("This node is the primary"));
    assert_eq!(call(second, "INCR id"), "(integer) 2");
    cluster.kill(0);
}

#[test]
fn a_new_primary_first_fetches_what_only_its_peer_has() {
    let mut cluster = in_order(&["main"; 3], PATIENT);
    let [first, second, worker] = &mut [0, 1, 2].map(|node| cluster.server(node).connect());
    send(worker, &["BLPOP jobs 0"]);
    await_blocked(&cluster, 0, 1);
    cluster.between(&[0], &[1], Way::Silent);
    assert_eq!(last(first, &["INCRBY id 7", "WAIT 1 0"]), "(integer) 1");
    cluster.kill(0);
    cluster.between(&[0], &[1], Way::Reset);
    assert_eq!(call(second, "GET id"), "\"7\"");
    call(second, "RPUSH jobs job");
    assert_eq!(reply(worker), "1) \"jobs\"\n2) \"job\"", "a blocked client goes on waiting");
}

#[test]
fn a_primary_that_thaws_executes_nothing_before_it_has_caught_up() {
    let cluster = in_order(&["main"; 3], ALL_KEYS);
    let [first, second, third] = &mut [0, 1, 2].map(|node| cluster.server(node).connect());
    assert_eq!(last(third, &["INCR id", "WAIT 2 0"]), "(integer) 2");
    cluster.server(0).send_signal(Signal::STOP);
    assert_error(&call(third, "INCR other"), "UNKNOWN");
    assert_eq!(call(second, "INCR id"), "(integer) 2");
    send(first, &["INCR id"]);
    cluster.server(0).send_signal(Signal::CONT);
    assert_eq!(reply(first), "(integer) 3");
    assert_eq!(call(third, "INCR id"), "(integer) 4");
}

#[test]
fn each_side_of_a_partition_has_a_primary_and_their_writes_merge() {
    let cluster = in_order(&["main"; 3], ALL_KEYS);
    let clients = &mut [0, 1, 2].map(|node| cluster.server(node).connect());
    cluster.between(&[0, 1], &[2], Way::Reset);
    let ids = clients.each_mut().map(|client| call(client, "INCR id"));
    assert_eq!(ids, ["(integer) 1", "(integer) 2", "(integer) 1"]);
    await_online(cluster.heal());
    cluster.converge();
    let ids = clients.each_mut().map(|client| call(client, "INCR id"));
    assert_eq!(ids, ["(integer) 4", "(integer) 5", "(integer) 6"]);
}

#[test]
fn the_majority_keeps_its_primary_while_the_old_one_reconnects() {
    let cluster = in_order(&["main"; 3], ALL_KEYS);
    let [first, second, third] = &mut [0, 1, 2].map(|node| cluster.server(node).connect());
    cluster.between(&[0], &[1, 2], Way::Reset);
    assert_eq!(call(second, "INCR id"), "(integer) 1");
    eventually("the old primary is alone", || {
        call(first, "CLUSTER SHARDS").matches("online").count() == 1
    });
    cluster.between(&[0], &[2], Way::Open);
    eventually("one link is back", || call(third, "CLUSTER SHARDS").matches("online").count() == 3);
    for id in 2..50 {
        let client = if id % 2 == 0 { &mut *second } else { &mut *third };
        assert_eq!(call(client, "INCR id"), format!("(integer) {id}"));
    }
}

#[test]
fn blocked_clients_of_the_node_that_takes_over_are_served() {
    let mut cluster = in_order(&["main"; 3], PATIENT);
    for (old, end) in [(0, Cluster::kill as fn(&mut Cluster, usize)), (1, Cluster::stop)] {
        let worker = &mut cluster.server(old + 1).connect();
        send(worker, &["BLPOP jobs 0"]);
        await_blocked(&cluster, old, 1);
        end(&mut cluster, old);
        let producer = &mut cluster.server(2).connect();
        assert_eq!(call(producer, "LLEN jobs"), "(integer) 0");
        // The test passes without this pause, but the request might then not have to wait again.
        thread::sleep(Duration::from_millis(100));
        call(producer, "RPUSH jobs job");
        assert_eq!(reply(worker), "1) \"jobs\"\n2) \"job\"");
    }
}

#[test]
fn a_primary_that_stops_waits_for_peers_that_lag_and_wait_recovers() {
    let mut cluster = in_order(&["main"; 3], PATIENT);
    let [first, second, third] = &mut [0, 1, 2].map(|node| cluster.server(node).connect());
    assert_eq!(last(second, &["INCR id", "WAIT 2 0"]), "(integer) 2");
    cluster.between(&[0], &[1, 2], Way::Silent);
    assert_eq!(call(first, "INCR id"), "(integer) 2");
    cluster.server(0).send_signal(Signal::TERM);
    eventually("the node stops", || cluster.log(0).contains("Shutting down"));
    send(third, &["GET id"]);
    // This is longer than a request looks for a target without `primary-prefix`.
    thread::sleep(Duration::from_millis(3500));
    let status = std::fs::read_to_string(format!("/proc/{}/status", cluster.server(0).pid()));
    assert!(!status.is_ok_and(|status| status.contains("zombie")), "the node has not waited");
    cluster.heal();
    cluster.stop(0);
    assert_eq!(reply(third), "\"2\"");
    assert_eq!(call(second, "GET id"), "\"2\"");
    for _ in 0..2 {
        assert_eq!(last(second, &["INCR id", "WAIT 1 0"]), "(integer) 1");
    }
}

#[test]
fn under_the_view_only_a_connection_with_a_write_in_doubt_is_closed() {
    let cluster = in_order(&["main"; 2], &[ALL_KEYS, &["--single-server-view", "yes"]].concat());
    let [writer, reader] = &mut [1, 1].map(|node| cluster.server(node).connect());
    assert_eq!(last(writer, &["INCR id", "WAIT 1 0"]), "(integer) 1");
    cluster.server(0).send_signal(Signal::STOP);
    send(writer, &["PING", "INCR id"]);
    assert_eq!(call(reader, "GET id"), "\"1\"");
    assert_eq!([reply(writer), reply(writer)], ["PONG", "(closed)"]);
    cluster.server(0).send_signal(Signal::CONT);
}
