//! `single-server-view`: what one client has been answered holds on all nodes, without waiting.

mod gaps;
mod tracking;

use headcount_client::{Client, Reply};
use rustix::process::Signal;

use crate::groups::give;
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::{eventually, print, words};

/// Starts nodes in these groups. Node 0 is the primary of the keys with the hash tag `{b}`, and the
/// group of the last node has `{a}`.
fn start(groups: &[&str], flags: &[&str]) -> Cluster {
    let mut cluster = Cluster::planned(&[&["--single-server-view", "yes"], flags].concat());
    let first = cluster.network.address(0).to_string();
    for (node, group) in groups.iter().enumerate() {
        cluster.run_with(node, &["--cluster-peer", &first, "--cluster-group", group]);
        cluster.connect(node);
    }
    cluster.wait_for_links();
    if groups.first() != groups.last() {
        give(&cluster, (8_192, 16_383), groups.len() - 1);
        let is_done = |node| on(&cluster, node, "INFO replication").contains("slots_moving:0");
        eventually("all nodes know that the move has ended", || cluster.running().all(is_done));
    }
    await_view(&cluster);
    cluster
}

/// Waits until all nodes count each other's subscribers.
pub fn await_view(cluster: &Cluster) {
    let mut probes: Vec<_> =
        cluster.running().map(|node| client(cluster, node, "SUBSCRIBE probe")).collect();
    let all = format!("probe {}", probes.len());
    eventually("the nodes are paired", || {
        cluster.running().all(|node| on(cluster, node, "PUBSUB NUMSUB probe") == all)
    });
    for probe in &mut probes {
        call(probe, "UNSUBSCRIBE");
    }
}

fn flat(reply: &Reply) -> String {
    match reply {
        Reply::Array(items) | Reply::Push(items) => {
            items.iter().map(flat).collect::<Vec<_>>().join(" ")
        }
        Reply::Integer(number) => number.to_string(),
        Reply::Null => "nil".to_owned(),
        reply => print::text(reply),
    }
}

fn next(client: &mut Client) -> String {
    flat(&client.receive().expect("a reply"))
}

/// Sends a pipeline of commands that are separated by semicolons. Returns the last reply, after
/// all push messages that precede it.
fn call(client: &mut Client, commands: &str) -> String {
    let commands: Vec<_> = commands.split("; ").map(words::split).collect();
    client.send(&commands.iter().map(Vec::as_slice).collect::<Vec<_>>()).expect("a connection");
    let (mut left, mut shown) = (commands.len(), Vec::new());
    while left > 0 {
        let reply = client.receive().expect("a reply");
        let is_push = matches!(reply, Reply::Push(_));
        left -= usize::from(!is_push);
        shown.extend((is_push || left == 0).then(|| flat(&reply)));
    }
    shown.join(", ")
}

fn on(cluster: &Cluster, node: usize, commands: &str) -> String {
    call(&mut cluster.server(node).connect(), commands)
}

fn client(cluster: &Cluster, node: usize, commands: &str) -> Client {
    let mut client = cluster.server(node).connect();
    call(&mut client, commands);
    client
}

#[track_caller]
fn assert_everywhere(cluster: &Cluster, commands: &str, expected: &str) {
    for node in cluster.running() {
        assert_eq!(on(cluster, node, commands), expected, "{commands} on node {node}");
    }
}

/// Returns the messages that a subscriber's node has for it already.
fn delivered(subscriber: &mut Client) -> Vec<String> {
    subscriber.send(&[&["PING", "end"]]).expect("a connection");
    std::iter::repeat_with(|| next(subscriber)).take_while(|it| it != "pong end").collect()
}

#[test]
fn subscribers_count_on_all_nodes_as_soon_as_they_are_confirmed() {
    let cluster = start(&["main", "main", "b"], &[]);
    let _patterns = [0, 1].map(|node| client(&cluster, node, "PSUBSCRIBE c*"));
    let mut of_shard = client(&cluster, 1, "SSUBSCRIBE c");
    for (node, leave) in [(0, "UNSUBSCRIBE"), (1, "RESET"), (2, "QUIT")] {
        let mut subscriber = client(&cluster, node, "SUBSCRIBE c");
        assert_everywhere(&cluster, "PUBSUB NUMSUB c d", "c 1 d 0");
        assert_everywhere(&cluster, "PUBSUB CHANNELS", "c");
        for publish in [
            "PUBLISH c m",
            "MULTI; PUBLISH c m; EXEC",
            "EVAL \"return redis.call('publish', 'c', 'm')\" 1 {a}",
            "EVAL \"for i = 1, 99 do end return redis.call('publish', 'c', 'm')\" 0",
        ] {
            assert_everywhere(&cluster, publish, "3");
            assert_eq!(delivered(&mut subscriber), ["message c m"; 3], "{publish}");
        }
        call(&mut subscriber, leave);
        assert_everywhere(&cluster, "PUBSUB NUMSUB c", "c 0");
    }
    assert_everywhere(&cluster, "PUBSUB NUMPAT", "1");
    assert_everywhere(&cluster, "PUBSUB SHARDCHANNELS", "c");
    assert_everywhere(&cluster, "PUBSUB SHARDNUMSUB c", "c 1");
    assert_everywhere(&cluster, "SPUBLISH c m", "1");
    assert_eq!(delivered(&mut of_shard), ["smessage c m"; 3]);
    drop(of_shard);
    eventually("the subscriber is gone", || on(&cluster, 0, "SPUBLISH c m") == "0");
}

#[test]
fn the_view_follows_switches_and_faults() {
    let mut cluster = start(&["main"; 3], &[]);
    let mut subscribers = [1, 2].map(|node| client(&cluster, node, "SUBSCRIBE c"));
    let await_count = |cluster: &Cluster, count: &str| {
        eventually("the view has changed", || on(cluster, 0, "PUBSUB NUMSUB c") == count);
    };
    assert_eq!(on(&cluster, 2, "CONFIG SET single-server-view no; PUBSUB NUMSUB c"), "c 1");
    await_count(&cluster, "c 1");
    assert_eq!(on(&cluster, 0, "PUBLISH c outside"), "1");
    assert_eq!(subscribers.each_mut().map(next), ["message c outside"; 2]);
    on(&cluster, 2, "CONFIG SET single-server-view yes");
    assert_everywhere(&cluster, "PUBSUB NUMSUB c", "c 2");

    cluster.between(&[2], &[0, 1], Way::Reset);
    await_count(&cluster, "c 1");
    let _meanwhile = client(&cluster, 2, "SUBSCRIBE c");
    await_count(cluster.heal(), "c 3");

    let mut of_other = [1, 2].map(|node| client(&cluster, node, "SUBSCRIBE d"));
    cluster.server(2).send_signal(Signal::STOP);
    // A message on their own channel would disconnect the subscribers of the frozen node.
    on(&cluster, 0, "PUBLISH d frozen");
    assert_eq!(next(&mut of_other[0]), "message d frozen");
    await_count(&cluster, "c 1");
    cluster.server(2).send_signal(Signal::CONT);
    await_count(&cluster, "c 3");
    cluster.kill(2);
    await_count(&cluster, "c 1");
}

#[test]
fn each_keyspace_event_is_heard_once_on_every_node() {
    for prefix in ["other:", "*"] {
        let mut cluster = start(&["main", "main", "b"], &["--primary-prefix", prefix]);
        on(&cluster, 1, "CONFIG SET notify-keyspace-events Egx");
        let mut listeners = [0, 1, 2].map(|node| client(&cluster, node, "PSUBSCRIBE *[ld]"));
        let event = |name: &str, key: &str| format!("pmessage *[ld] __keyevent@0__:{name} {key}");
        for (node, key) in [(0, "{a}0"), (1, "{b}1"), (2, "{b}2")] {
            on(&cluster, node, &format!("SET {key} v PX 200"));
            listeners.iter_mut().for_each(|it| assert_eq!(next(it), event("expired", key)));
            assert_everywhere(&cluster, &format!("DEL {key}"), "0");
            on(&cluster, node, &format!("SET {key} v; DEL {key}"));
            listeners.iter_mut().for_each(|it| assert_eq!(delivered(it), [event("del", key)]));
        }
        cluster.kill(0);
        await_view(&cluster);
        on(&cluster, 1, "SET {b}k v PX 200");
        listeners[1..].iter_mut().for_each(|it| assert_eq!(next(it), event("expired", "{b}k")));
    }
}

#[test]
fn scripts_functions_and_the_event_setting_reach_all_nodes() {
    let mut cluster = start(&["main"; 3], &[]);
    let digest = on(&cluster, 1, "SCRIPT LOAD \"return 7\"");
    let (run, exists) = (format!("EVALSHA {digest} 0"), format!("SCRIPT EXISTS {digest}"));
    let library = r##""#!lua name=l\nredis.register_function('f', function() return 8 end)""##;
    for node in 0..3 {
        assert_everywhere(&cluster, &run, "7");
        on(&cluster, node, "SCRIPT FLUSH");
        assert_everywhere(&cluster, &exists, "0");
        on(&cluster, node, &format!("FUNCTION LOAD {library}"));
        assert_everywhere(&cluster, "FCALL f 0", "8");
        on(&cluster, (node + 1) % 3, "MULTI; FUNCTION DELETE l; EXEC");
        assert_everywhere(&cluster, "FUNCTION LIST", "");
        on(&cluster, node, "EVAL \"return 7\" 0");
    }
    on(&cluster, 2, "CONFIG SET notify-keyspace-events Kx");
    cluster.kill(2);
    cluster.run(2);
    await_view(&cluster);
    assert_everywhere(&cluster, &run, "7");
    assert_everywhere(&cluster, "CONFIG GET notify-keyspace-events", "notify-keyspace-events xK");
}
