//! Pub/Sub between nodes: a message reaches every connected node once, and nodes that cannot be
//! reached delay nothing.

use crate::clients::ask;
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::{eventually, print};
use headcount_client::{Client, Reply};
use std::time::Duration;

fn subscriber(cluster: &Cluster, node: usize, command: &[&str]) -> Client {
    let mut client = cluster.server(node).connect();
    client.call(command).expect("a confirmation");
    client.set_timeout(Some(Duration::from_millis(300))).expect("a timeout");
    client
}

/// Receives messages until none has arrived for the client's timeout.
fn received(client: &mut Client) -> Vec<String> {
    let text = |reply: Reply| match reply {
        Reply::Array(items) => items.iter().map(print::text).collect::<Vec<_>>().join(" "),
        reply => panic!("no message: {reply:?}"),
    };
    std::iter::from_fn(|| client.receive().ok().map(text)).collect()
}

fn number(cluster: &Cluster, node: usize, field: &str) -> u64 {
    cluster.server(node).info(field).and_then(|text| text.parse().ok()).expect("a number")
}

#[test]
fn every_node_receives_each_message_once_and_in_order() {
    let cluster = Cluster::start(3);
    cluster.wait_for_links();
    let mut all: Vec<_> =
        (0..3).map(|node| subscriber(&cluster, node, &["SUBSCRIBE", "c"])).collect();
    let mut by_pattern = subscriber(&cluster, 1, &["PSUBSCRIBE", "c*"]);
    let mut of_shard = subscriber(&cluster, 2, &["SSUBSCRIBE", "c"]);
    let mut publisher = cluster.connect(0);
    for number in 0..100 {
        let here: i64 = ask(&mut publisher, &format!("PUBLISH c {number}"));
        assert_eq!(here, 1, "PUBLISH counts the subscribers of its own node");
    }
    assert_eq!(ask::<i64>(&mut publisher, "SPUBLISH c shard"), 0);
    let expected: Vec<String> = (0..100).map(|number| format!("message c {number}")).collect();
    for client in &mut all {
        assert_eq!(received(client), expected);
    }
    assert_eq!(received(&mut by_pattern).len(), 100);
    assert_eq!(received(&mut of_shard), ["smessage c shard"]);
    assert_eq!(number(&cluster, 0, "pubsub_sent_to_peers"), 202);
    assert_eq!(number(&cluster, 1, "pubsub_received_from_peers"), 101);
    assert_eq!(
        number(&cluster, 1, "pubsub_sent_to_peers"),
        0,
        "received messages are not forwarded"
    );
}

#[test]
fn messages_for_an_unreachable_peer_are_dropped_and_counted() {
    let cluster = Cluster::start(3);
    cluster.wait_for_links();
    let mut far = subscriber(&cluster, 2, &["SUBSCRIBE", "c"]);
    let mut near = subscriber(&cluster, 1, &["SUBSCRIBE", "c"]);
    cluster.between(&[2], &[0, 1], Way::Reset);
    eventually("the link is down", || cluster.peer(0, 2).contains(",link=down,"));
    let mut publisher = cluster.connect(0);
    assert_eq!(ask::<i64>(&mut publisher, "PUBLISH c lost"), 0);
    assert_eq!(received(&mut near), ["message c lost"]);
    eventually("it is counted", || number(&cluster, 0, "pubsub_dropped_for_peers") == 1);
    cluster.heal().converge();
    cluster.wait_for_links();
    assert_eq!(ask::<i64>(&mut publisher, "PUBLISH c later"), 0);
    assert_eq!(received(&mut far), ["message c later"], "a dropped message is not sent later");
}

/// A peer that reads nothing must neither delay the publisher nor make its memory grow.
#[test]
fn a_peer_that_hangs_does_not_delay_publishers() {
    let cluster = Cluster::start(2);
    cluster.wait_for_links();
    cluster.between(&[1], &[0], Way::Silent);
    let mut publisher = cluster.server(0).connect();
    // Generates text that cannot be compressed.
    let noise = |number: &mut u32| {
        *number = number.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        Some((*number >> 24) as u8)
    };
    let mut state = 1;
    let message: Vec<u8> = std::iter::from_fn(|| noise(&mut state)).take(1 << 20).collect();
    for _ in 0..60 {
        let reply = publisher.call(&[&b"PUBLISH"[..], b"c", &message]).expect("a reply");
        assert_eq!(reply, Reply::Integer(0));
    }
    eventually("messages beyond the limit are dropped", || {
        number(&cluster, 0, "pubsub_dropped_for_peers") > 0
    });
}

#[test]
fn client_side_caches_are_invalidated_by_changes_from_peers() {
    let cluster = Cluster::start(2);
    cluster.wait_for_links();
    let mut reader = cluster.server(1).connect();
    reader.hello3().expect("RESP3");
    reader.call(&["CLIENT", "TRACKING", "ON"]).expect("a reply");
    reader.call(&["GET", "k"]).expect("a reply");
    let mut broad = cluster.server(1).connect();
    broad.hello3().expect("RESP3");
    broad.call(&["CLIENT", "TRACKING", "ON", "BCAST"]).expect("a reply");
    crate::clients::tell(&mut cluster.connect(0), &["INCR k"]);
    for client in [&mut reader, &mut broad] {
        let push = client.receive().expect("a push");
        let key = Reply::Array(vec![Reply::Bulk(b"k".to_vec())]);
        assert_eq!(push, Reply::Push(vec![Reply::Bulk(b"invalidate".to_vec()), key]));
    }
    assert_eq!(reader.call(&["GET", "k"]).expect("a reply"), Reply::Bulk(b"1".to_vec()));
}
