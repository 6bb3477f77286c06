//! An element that the primary, node 0, has popped reaches its client or returns to its key.

use headcount_client::Client;

use super::{await_blocked, await_online, call, in_order, last, pipeline, reply, send};
use crate::groups::give;
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::eventually;

fn start(view: &str) -> Cluster {
    in_order(&["main"; 3], &["--primary-prefix", "*", "--single-server-view", view])
}

/// Lets a client of node 2 wait in each command, in this order and in database 1. Every second one
/// speaks RESP3.
fn block<const N: usize>(cluster: &Cluster, commands: [&str; N]) -> [Client; N] {
    std::array::from_fn(|index| {
        let mut worker = cluster.server(2).connect();
        pipeline(&mut worker, &[&format!("HELLO {}", 2 + index % 2), "SELECT 1"]);
        send(&mut worker, &[commands[index]]);
        await_blocked(cluster, 0, index + 1);
        worker
    })
}

fn producer(cluster: &Cluster, node: usize) -> Client {
    let mut producer = cluster.server(node).connect();
    call(&mut producer, "SELECT 1");
    producer
}

#[test]
fn elements_return_to_their_places_although_the_link_stays_cut() {
    // The pops of clients on different threads have no order.
    let flags = ["--primary-prefix", "*", "--single-server-view", "yes", "--io-threads", "1"];
    let cluster = in_order(&["main"; 3], &flags);
    let commands = [
        "BRPOP none l 0",
        "BLPOP l 0",
        "BLMPOP 0 2 left l right COUNT 2",
        "BLMPOP 0 1 l LEFT COUNT 2",
        "BZPOPMIN z 0",
        "BZMPOP 0 1 z MAX COUNT 2",
    ];
    let (mut workers, producer) = (block(&cluster, commands), &mut producer(&cluster, 0));
    let read = ["MULTI", "LRANGE l 0 -1", "ZRANGE z 0 -1 WITHSCORES", "EXEC"];
    let fill = ["MULTI", "RPUSH l a b c d e f g", "ZADD z 0.1 a 2 b inf c", "EXEC"];
    let expected = last(&mut cluster.server(0).connect(), &[fill, read].concat());
    cluster.refuse_dials_of(0);
    cluster.between(&[0], &[2], Way::Silent);
    pipeline(producer, &fill);
    await_blocked(&cluster, 0, 0);
    cluster.between(&[0], &[2], Way::Reset);
    workers.iter_mut().for_each(|worker| assert_eq!(reply(worker), "(closed)"));
    // The verdicts arrive through a tunnel.
    cluster.network.set(0, 1, Way::Open);
    eventually("the elements are back", || last(producer, &read) == expected);
}

#[test]
fn a_worker_whose_node_was_cut_off_gets_each_job_once() {
    let cluster = start("no");
    let ([worker], producer) = (&mut block(&cluster, ["BRPOP l 0"]), &mut producer(&cluster, 0));
    call(producer, "LPUSH l first");
    assert_eq!(reply(worker), "1) \"l\"\n2) \"first\"");
    send(worker, &["BRPOP l 0"]);
    await_blocked(&cluster, 0, 1);
    cluster.between(&[0, 1], &[2], Way::Silent);
    call(producer, "LPUSH l second");
    cluster.between(&[0, 1], &[2], Way::Reset);
    eventually("the link is down", || !cluster.peer(2, 0).contains(",link=up,"));
    await_online(cluster.heal());
    assert_eq!(reply(worker), "1) \"l\"\n2) \"second\"");
    assert_eq!(call(worker, "BRPOP l 0.3"), "(nil)");
}

#[test]
fn a_job_returns_although_the_successor_was_killed_before_it_had_the_pop() {
    let mut cluster = start("yes");
    let ([worker], old) = (&mut block(&cluster, ["BRPOP l 0"]), &mut producer(&cluster, 0));
    cluster.between(&[0], &[1, 2], Way::Silent);
    send(old, &["LPUSH l job"]);
    await_blocked(&cluster, 0, 0);
    cluster.between(&[0], &[1, 2], Way::Reset);
    assert_eq!(reply(worker), "(closed)");
    let observer = &mut producer(&cluster, 2);
    // Node 2 sends its verdict to the successor while this waits.
    eventually("there is a successor", || call(observer, "BRPOP none 1") == "(nil)");
    cluster.kill(1);
    cluster.heal();
    eventually("the job is back", || call(observer, "LRANGE l 0 -1") == "1) \"job\"");
}

#[test]
fn a_job_returns_to_another_group() {
    let cluster =
        in_order(&["main", "main", "b"], &["--primary-prefix", "*", "--single-server-view", "yes"]);
    give(&cluster, (8_192, 16_383), 2);
    let ([worker], producer) = (&mut block(&cluster, ["BRPOP {b} 0"]), &mut producer(&cluster, 0));
    cluster.between(&[0], &[2], Way::Silent);
    call(producer, "LPUSH {b} job");
    await_blocked(&cluster, 0, 0);
    cluster.between(&[0], &[2], Way::Reset);
    assert_eq!(reply(worker), "(closed)");
    eventually("the job is back", || call(producer, "LRANGE {b} 0 -1") == "1) \"job\"");
}

#[test]
fn a_job_returns_if_its_worker_is_gone_when_the_reply_arrives() {
    let cluster = start("no");
    let [mut producer, mut worker] = [0, 2].map(|node| producer(&cluster, node));
    call(&mut worker, "LPUSH l job");
    cluster.between(&[0], &[2], Way::Slow(std::time::Duration::from_millis(200)));
    send(&mut worker, &["BRPOP l 0"]);
    eventually("the job is popped", || cluster.server(0).info("cmdstat_brpop").is_some());
    // On a slow machine the reply may win the race.
    call(&mut cluster.server(2).connect(), "CLIENT KILL TYPE normal");
    if reply(&mut worker) == "(closed)" {
        eventually("the job is back", || call(&mut producer, "LRANGE l 0 -1") == "1) \"job\"");
    }
}

#[test]
fn the_primary_pops_nothing_for_a_node_that_is_offline() {
    let cluster = start("yes");
    let [worker] = &mut block(&cluster, ["BRPOP l 0"]);
    cluster.refuse_dials_of(0);
    // The link, which node 2 has dialled, stays open.
    cluster.network.set(0, 2, Way::Reset);
    let primary = &mut producer(&cluster, 0);
    eventually("node 2 is offline", || !cluster.peer(0, 2).contains(",link=up,"));
    await_blocked(&cluster, 0, 0);
    assert_eq!(pipeline(primary, &["LPUSH l job", "LLEN l"]), ["(integer) 1"; 2]);
    cluster.heal();
    assert_eq!(reply(worker), "1) \"l\"\n2) \"job\"");
}

#[test]
fn a_worker_goes_on_waiting_when_the_primary_takes_a_tunnel_to_its_node() {
    let cluster = start("yes");
    let [worker] = &mut block(&cluster, ["BRPOP l 0"]);
    cluster.network.set(0, 2, Way::Reset);
    eventually("the tunnel is open", || cluster.peer(0, 2).ends_with("relay=00000002"));
    call(&mut producer(&cluster, 0), "LPUSH l job");
    assert_eq!(reply(worker), "1) \"l\"\n2) \"job\"");
}

#[test]
fn under_the_view_a_blocked_client_is_disconnected_if_it_may_have_missed_something() {
    let mut cluster = start("yes");
    let commands = ["XREAD BLOCK 0 STREAMS s 0", "XREAD BLOCK 0 STREAMS s $", "BRPOP l 0"];
    let [by_id, from_end, worker] = &mut block(&cluster, commands);
    cluster.kill(0);
    assert_eq!([reply(from_end), reply(worker)], ["(closed)"; 2]);
    call(&mut producer(&cluster, 1), "XADD s 1-1 f v");
    assert!(reply(by_id).contains("1-1"));
}
