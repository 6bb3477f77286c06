//! A subscriber that has missed a message is disconnected, and others are not.

use headcount_client::Client;

use super::{await_view, client, delivered, on, start};
use crate::proxy::Way;
use crate::support::{eventually, show};

const PATIENT: &[&str] = &["--cluster-node-timeout", "60000"];

#[track_caller]
fn assert_closed(subscriber: &mut Client) {
    assert_eq!(show(&subscriber.receive()), "(closed)");
}

#[test]
fn only_the_subscribers_that_have_missed_something_are_disconnected() {
    let cluster = start(&["main"; 2], &[PATIENT, &["--notify-keyspace-events", "E$"]].concat());
    let mut affected = ["SUBSCRIBE news", "PSUBSCRIBE n*", "SSUBSCRIBE s", "PSUBSCRIBE __key*:set"]
        .map(|command| client(&cluster, 1, command));
    let mut others = [(1, "SUBSCRIBE other"), (1, "PSUBSCRIBE o*"), (0, "SUBSCRIBE other")]
        .map(|(node, command)| client(&cluster, node, command));
    on(&cluster, 0, "PUBLISH other before");
    cluster.between(&[0], &[1], Way::Reset);
    eventually("the view has changed", || on(&cluster, 0, "PUBSUB NUMSUB news") == "news 0");
    let mut meanwhile = client(&cluster, 1, "SUBSCRIBE late");
    on(&cluster, 0, "PUBLISH news m; SPUBLISH s m; PUBLISH late m; SET k v");
    await_view(cluster.heal());
    affected.iter_mut().chain([&mut meanwhile]).for_each(assert_closed);
    others.iter_mut().for_each(|it| assert_eq!(delivered(it).len(), 1));
}

#[test]
fn a_message_that_is_lost_with_its_connection_is_reported_once() {
    let cluster = start(&["main"; 2], PATIENT);
    let reconnect = || {
        cluster.between(&[0], &[1], Way::Reset);
        eventually("the link is down", || !cluster.peer(0, 1).contains(",link=up,"));
        await_view(cluster.heal());
    };
    let mut subscriber = client(&cluster, 1, "SUBSCRIBE news");
    cluster.between(&[0], &[1], Way::Silent);
    on(&cluster, 0, "PUBLISH news m");
    reconnect();
    assert_closed(&mut subscriber);
    let mut subscriber = client(&cluster, 1, "SUBSCRIBE news");
    reconnect();
    assert!(delivered(&mut subscriber).is_empty());
}

#[test]
fn restarts_and_joins_disconnect_nobody_but_a_crash_does() {
    let mut cluster = start(&["main"; 2], PATIENT);
    let mut subscriber = client(&cluster, 0, "SUBSCRIBE news");
    on(&cluster, 1, "PUBLISH news m");
    cluster.restart(1);
    cluster.run(2);
    await_view(&cluster);
    assert_eq!(delivered(&mut subscriber), ["message news m"]);
    cluster.kill(1);
    cluster.run(1);
    assert_closed(&mut subscriber);
}

#[test]
fn a_peer_that_stays_away_disconnects_subscribers_once() {
    let cluster = start(&["main"; 2], &["--cluster-node-timeout", "1000"]);
    let mut subscriber = client(&cluster, 0, "SUBSCRIBE news");
    let mut of_sentinel = client(&cluster, 0, "SUBSCRIBE +switch-master");
    cluster.between(&[0], &[1], Way::Reset);
    assert_closed(&mut subscriber);
    let mut subscriber = client(&cluster, 0, "SUBSCRIBE news");
    on(&cluster, 0, "BLPOP longer-than-the-timeout 1.5; PING");
    await_view(cluster.heal());
    assert!(delivered(&mut subscriber).is_empty());
    delivered(&mut of_sentinel);
}
