//! Nodes in regions: commands stay near, WAIT counts regions, and a third node carries the
//! connections of two whose link is broken.

use std::time::Duration;

use headcount_client::Client;
use rustix::process::Signal;

use crate::forwarding::{
    assert_error, await_blocked, await_online, call, last, pipeline, reply, send,
};
use crate::groups::give;
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::certificates::Authority;
use crate::support::eventually;
use crate::tools::overview::await_problem;

/// Starts nodes one after the other, each given as `group@region`.
fn start(places: &[&str], flags: &[&str]) -> Cluster {
    let mut cluster = Cluster::planned(flags);
    places.iter().enumerate().for_each(|(node, place)| add(&mut cluster, node, place));
    await_online(&cluster);
    cluster
}

fn add(cluster: &mut Cluster, node: usize, place: &str) {
    let (group, region) = place.split_once('@').expect("a group and a region");
    let first = cluster.network.address(0).to_string();
    let flags = ["--cluster-peer", &first, "--cluster-group", group, "--cluster-region", region];
    cluster.run_with(node, &flags);
    cluster.connect(node);
}

fn client(cluster: &Cluster, node: usize) -> Client {
    cluster.server(node).connect()
}

/// Whether a node has executed the increments of a key itself.
fn has_counted(cluster: &Cluster, node: usize, key: &str) -> bool {
    let stats = call(&mut client(cluster, node), &format!("COUNTER.INFO {key}"));
    let (_, contributions) = stats.split_once("contributions").unwrap_or_default();
    let (contributions, _) = contributions.split_once("unconfirmed").unwrap_or_default();
    contributions.contains(&format!("{:08x}", node + 1))
}

#[test]
fn commands_for_another_group_stay_in_the_region() {
    let places = ["main@eu", "b@us", "b@eu"];
    let mut cluster =
        start(&places, &["--primary-prefix", "{a}lock", "--busy-reply-threshold", "1"]);
    give(&cluster, (8_192, 16_383), 1);
    let near = &mut client(&cluster, 0);
    assert_eq!(pipeline(near, &["INCR {a}views", "INCR {a}lock"]), ["(integer) 1"; 2]);
    assert!(has_counted(&cluster, 2, "{a}views"), "the node in the client's region");
    assert!(has_counted(&cluster, 1, "{a}lock"), "the primary");
    assert_eq!(call(near, "WAIT 1 0 REGIONS"), "(integer) 1");

    let looping = &mut client(&cluster, 0);
    send(looping, &["EVAL \"while true do end\" 1 {a}lock"]);
    eventually("the script is killed on the primary", || call(near, "SCRIPT KILL") == "OK");
    assert_error(&reply(looping), "ERR Script killed");

    cluster.stop(2);
    eventually("the far node takes over", || call(near, "GET {a}views") == "\"1\"");
}

#[test]
fn a_lost_permission_reaches_a_blocked_command_through_the_near_node() {
    // With one thread, the new rules and the later RPUSH travel on the same links.
    let flags = ["--primary-prefix", "{a}", "--io-threads", "1"];
    let cluster = start(&["main@eu", "b@us", "b@eu"], &flags);
    give(&cluster, (8_192, 16_383), 1);
    let [admin, ann] = &mut [0, 0].map(|node| client(&cluster, node));
    assert_eq!(last(ann, &["ACL SETUSER ann on nopass +@all ~*", "AUTH ann x"]), "OK");
    send(ann, &["BLPOP {a}jobs 0"]);
    await_blocked(&cluster, 1, 1);
    call(admin, "ACL SETUSER ann -get");
    call(admin, "ACL SETUSER ann -blpop");
    assert_eq!(call(admin, "RPUSH {a}jobs job"), "(integer) 1");
    assert_error(&reply(ann), "NOPERM");
}

#[test]
fn a_client_sees_its_writes_when_a_near_node_replaces_a_far_one() {
    let cluster = start(&["main@eu", "b@us", "b@asia"], &[]);
    give(&cluster, (8_192, 16_383), 1);
    cluster.between(&[1], &[2], Way::Slow(Duration::from_millis(100)));
    let (near, mut count) = (&mut client(&cluster, 0), 0);
    let mut increment = || {
        count += 1;
        assert_eq!(call(near, "INCR {a}views"), format!("(integer) {count}"));
    };
    increment();
    assert_eq!(call(&mut client(&cluster, 2), "CONFIG SET cluster-region eu"), "OK");
    eventually("the near node counts", || {
        (0..20).for_each(|_| increment());
        has_counted(&cluster, 2, "{a}views")
    });
}

#[test]
fn wait_counts_the_other_regions_that_have_the_writes() {
    let places = ["main@eu", "main@eu", "main@us", "main@us"];
    let mut cluster = start(&places, &["--appendonly", "yes"]);
    let writer = &mut client(&cluster, 0);
    assert_eq!(last(writer, &["INCR paid", "WAIT 3 0"]), "(integer) 3");
    assert_eq!(call(writer, "WAIT 2 20 regions"), "(integer) 1");
    assert_eq!(call(writer, "WAITAOF 1 1 0 REGIONS"), "1) (integer) 1\n2) (integer) 1");

    cluster.between(&[0, 1], &[2, 3], Way::Silent);
    assert_eq!(last(writer, &["INCR paid", "WAIT 1 0"]), "(integer) 1");
    assert_eq!(call(writer, "WAIT 1 100 REGIONS"), "(integer) 0");
    assert_eq!(last(writer, &["MULTI", "WAIT 1 0 REGIONS", "EXEC"]), "1) (integer) 0");
    cluster.heal();
    assert_eq!(call(writer, "WAIT 1 0 REGIONS"), "(integer) 1");

    assert_error(&call(writer, "WAIT 1 1 ZONES"), "ERR wrong number of arguments for 'wait'");
    assert_error(&call(writer, "WAITAOF 0 1 1 REGIONS 1"), "ERR wrong number of arguments");
    call(writer, "CONFIG SET cluster-region \"\"");
    assert_error(&call(writer, "WAIT 1 1 REGIONS"), "ERR REGIONS cannot be used");
    [0, 1].into_iter().for_each(|node| cluster.kill(node));
    let has_both = |node| call(&mut client(&cluster, node), "GET paid") == "\"2\"";
    assert!(has_both(2) || has_both(3));
}

fn await_relay(cluster: &Cluster, [one, other]: [usize; 2], relay: Option<usize>) {
    let relay = relay.map(|node| format!("{:08x}", node + 1)).unwrap_or_default();
    for (from, to) in [(one, other), (other, one)] {
        eventually("the nodes are connected in this way", || {
            let peer = cluster.peer(from, to);
            peer.contains(",link=up,") && peer.split(',').any(|it| it == format!("relay={relay}"))
        });
    }
}

/// Nodes 0 and 1 are a group. Node 2, of another one, carries their connections, and node 1 those
/// between the other two.
fn go_round_broken_links(way: Way, flags: &[&str]) {
    let cluster = start(&["main@eu", "main@us", "b@asia"], flags);
    give(&cluster, (8_192, 16_383), 2);
    let [writer, reader, subscriber] = &mut [0, 1, 1].map(|node| client(&cluster, node));
    call(subscriber, "SUBSCRIBE news");
    let forwarder = &mut client(&cluster, 0);
    assert_eq!(call(forwarder, "INCR {a}views"), "(integer) 1");

    cluster.between(&[0], &[1], way);
    assert_eq!(last(writer, &["INCR {b}views", "WAIT 1 0 REGIONS"]), "(integer) 1");
    assert_eq!(call(reader, "GET {b}views"), "\"1\"");
    await_relay(&cluster, [0, 1], Some(2));
    await_problem(&cluster, 2, "link-tunnelled", "00000003");
    call(writer, "PUBLISH news through");
    assert!(reply(subscriber).ends_with("\"through\""));
    cluster.heal();
    await_relay(&cluster, [0, 1], None);

    cluster.between(&[0], &[2], way);
    await_relay(&cluster, [0, 2], Some(1));
    eventually("commands use the tunnel", || call(forwarder, "GET {a}views") == "\"1\"");
    let large = "x".repeat(1 << 20);
    assert_eq!(call(forwarder, &format!("SET {{a}}large {large}")), "OK");
    assert!(call(forwarder, "GET {a}large") == format!("\"{large}\""));
    cluster.heal();
    await_relay(&cluster, [0, 2], None);
    assert_eq!(call(forwarder, "INCR {a}views"), "(integer) 2");
}

#[test]
fn a_third_node_carries_the_connections_of_a_link_that_is_silent() {
    go_round_broken_links(Way::Silent, &[]);
}

#[test]
fn tls_and_the_secret_hold_from_end_to_end_of_a_tunnel() {
    let authority = Authority::new();
    let certificates = authority.flags();
    let mut flags = vec!["--tls-cluster", "yes", "--cluster-secret", "0123456789abcdef"];
    flags.extend(certificates.iter().map(String::as_str));
    go_round_broken_links(Way::Reset, &flags);
}

#[test]
fn a_blocked_command_on_a_broken_link_pops_nothing_for_nobody() {
    let cluster = start(&["main@eu", "b@us", "main@asia"], &["--cluster-node-timeout", "1000"]);
    give(&cluster, (8_192, 16_383), 1);
    let (worker, producer) = (&mut client(&cluster, 0), &mut client(&cluster, 1));
    send(worker, &["BLPOP {a}jobs 0"]);
    await_blocked(&cluster, 1, 1);
    cluster.between(&[0], &[1], Way::Silent);
    assert_error(&reply(worker), "UNKNOWN");
    await_blocked(&cluster, 1, 0);
    call(producer, "RPUSH {a}jobs one");
    await_relay(&cluster, [0, 1], Some(2));
    eventually("the job is there", || call(worker, "LPOP {a}jobs") == "\"one\"");
}

/// Publishes on node 0 until `is_done`, and checks that node 1 gets every message in its order.
fn publish_until(cluster: &Cluster, mut is_done: impl FnMut() -> bool) {
    let [publisher, subscriber] = &mut [0, 1].map(|node| client(cluster, node));
    call(subscriber, "SUBSCRIBE news");
    let mut count = 0;
    eventually("the way has changed", || {
        for _ in 0..20 {
            call(publisher, &format!("PUBLISH news {count}"));
            count += 1;
            std::thread::sleep(Duration::from_millis(1));
        }
        is_done()
    });
    call(publisher, &format!("PUBLISH news {count}"));
    for number in 0..=count {
        assert_eq!(reply(subscriber), format!("1) \"message\"\n2) \"news\"\n3) \"{number}\""));
    }
}

#[test]
fn no_message_is_lost_when_the_relay_stops_or_the_direct_link_returns() {
    let mut cluster = start(&["main@eu", "main@us", "main@asia", "main@asia"], &[]);
    cluster.between(&[0, 1], &[2, 3], Way::Slow(Duration::from_millis(20)));
    cluster.between(&[0], &[1], Way::Reset);
    let relay = |cluster: &Cluster| {
        let peer = cluster.peer(0, 1);
        let (_, relay) = peer.rsplit_once("relay=").expect("a field");
        relay.parse::<usize>().ok().map(|id| id - 1)
    };
    eventually("there is a tunnel", || relay(&cluster).is_some());
    let first = relay(&cluster).expect("a relay");
    let mut stop = Some(|| cluster.server(first).send_signal(Signal::TERM));
    publish_until(&cluster, || {
        stop.take().into_iter().for_each(|stop| stop());
        relay(&cluster) == Some(5 - first)
    });
    cluster.kill(first);
    publish_until(&cluster, || relay(cluster.heal()).is_none());
}

#[test]
fn one_direction_of_a_link_is_bridged() {
    let cluster = start(&["main@", "main@", "b@"], &[]);
    cluster.network.set(0, 1, Way::Silent);
    assert_eq!(last(&mut client(&cluster, 0), &["INCR views", "WAIT 1 0"]), "(integer) 1");
    assert!(cluster.peer(0, 1).ends_with("relay=00000003"));
}

#[test]
fn a_command_does_not_wait_in_a_tunnel_that_has_died_as_the_direct_link_returned() {
    let cluster = start(&["main@eu", "b@us", "main@asia"], &["--cluster-node-timeout", "60000"]);
    give(&cluster, (8_192, 16_383), 1);
    cluster.between(&[0], &[1], Way::Reset);
    await_relay(&cluster, [0, 1], Some(2));
    let reader = &mut client(&cluster, 0);
    eventually("commands use the tunnel", || call(reader, "GET {a}views") == "(nil)");
    cluster.between(&[0], &[2], Way::Silent);
    send(reader, &["GET {a}views"]);
    cluster.between(&[0], &[1], Way::Open);
    assert_eq!(reply(reader), "(nil)");
}

#[test]
fn a_client_stays_with_the_far_node_while_the_near_one_lacks_its_writes() {
    let cluster = start(&["main@eu", "b@us", "b@asia"], &[]);
    give(&cluster, (8_192, 16_383), 1);
    cluster.network.set(1, 2, Way::Throttled { bytes_per_s: 20_000, delay: Duration::ZERO });
    let [writer, other] = &mut [0, 0].map(|node| client(&cluster, node));
    let noise: String = (0..1_000).map(crate::faults::cuts::noise).collect();
    assert_eq!(last(writer, &[&format!("SET {{a}}large {noise}"), "SET {a}mine 1"]), "OK");
    assert_eq!(call(&mut client(&cluster, 2), "CONFIG SET cluster-region eu"), "OK");
    eventually("other clients use the near node", || call(other, "GET {a}mine") == "(nil)");
    assert_eq!(pipeline(writer, &["GET {a}mine"]), ["\"1\""]);
    assert_eq!(call(writer, "INCR {a}mine"), "(integer) 2");
}

#[test]
fn a_client_with_a_cache_keeps_it_when_it_reads_from_another_group() {
    let flags = ["--primary-prefix", "*", "--single-server-view", "yes"];
    let cluster = start(&["main@eu", "b@us", "b@eu"], &flags);
    give(&cluster, (8_192, 16_383), 1);
    // Caches are emptied until the nodes have exchanged their views. Such a message would take the
    // place of the next reply.
    eventually("the cache is left alone", || {
        let reader = &mut client(&cluster, 0);
        pipeline(reader, &["HELLO 3", "CLIENT TRACKING ON"]);
        (0..10).all(|_| call(reader, "GET {a}x") == "(nil)")
    });
}

#[test]
fn commands_go_round_a_firewall_that_refuses_only_new_connections() {
    let cluster = start(&["main@eu", "b@us", "main@asia"], &[]);
    give(&cluster, (8_192, 16_383), 1);
    cluster.network.set(0, 1, Way::NoNew);
    assert_eq!(call(&mut client(&cluster, 0), "INCR {a}views"), "(integer) 1");
    assert!(cluster.peer(0, 1).ends_with("relay=00000003"));
}

/// Only the target's own connection breaks. The origin then takes a tunnel too, while its direct
/// link, with a round trip of 400 ms, still has replies to bring.
#[test]
fn writes_on_a_slow_link_are_answered_although_a_tunnel_replaces_it() {
    let cluster = start(&["main@eu", "b@us", "main@asia"], &[]);
    give(&cluster, (8_192, 16_383), 1);
    cluster.between(&[0], &[1], Way::Slow(Duration::from_millis(200)));
    let mut users = [(); 8].map(|()| client(&cluster, 0));
    eventually("the link is open", || call(&mut users[0], "GET {a}views") == "(nil)");
    cluster.network.set(1, 0, Way::Silent);
    std::thread::scope(|scope| {
        for user in &mut users {
            std::thread::sleep(Duration::from_millis(50));
            scope.spawn(move || {
                for _ in 0..8 {
                    let count = call(user, "INCR {a}views");
                    assert!(count.starts_with("(integer)"), "{count}");
                }
            });
        }
        eventually("there is a tunnel", || cluster.peer(0, 1).ends_with("relay=00000003"));
    });
}
