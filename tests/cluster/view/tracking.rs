//! Client-side caching of keys whose commands are forwarded. The caching clients use node 1.

use super::{await_view, call, client, delivered, next, on, start};
use crate::groups::give;
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::eventually;
use headcount_client::Client;
use std::time::Duration;

fn tracker(cluster: &Cluster, options: &str) -> Client {
    let mut tracker = cluster.server(1).connect();
    assert_eq!(call(&mut tracker, &format!("HELLO 3; CLIENT TRACKING ON {options}")), "OK");
    tracker
}

/// Checks every mode on the keys `x` and `y` with a hash tag.
fn check_modes(cluster: &Cluster, tag: &str) {
    let tagged = |text: &str| text.replace('#', tag);
    for (options, reads, invalidated) in [
        ("", "SET #x 1; GET #x", "#x"),
        ("", "MGET #x {a}other {b}other", "#x"),
        ("", "EVAL \"return redis.call('get', KEYS[1])\" 2 #x #y", "#x"),
        ("NOLOOP", "GET #x; GET #y; SET #x 1; SET #y 1; GET #x", "#x"),
        ("OPTIN", "CLIENT CACHING YES; GET #x; GET #y", "#x"),
        ("OPTIN", "GET #x; CLIENT CACHING YES; MULTI; GET #y; EXEC; GET #x", "#y"),
        ("OPTOUT", "CLIENT CACHING NO; GET #x; GET #y", "#y"),
        ("BCAST PREFIX #y", "PING", "#y"),
        ("BCAST NOLOOP", "SET #z 1", "#x #y"),
    ] {
        let mut tracker = tracker(cluster, &tagged(options));
        call(&mut tracker, &tagged(reads));
        assert_eq!(call(&mut tracker, "PING"), "PONG", "{options}: {reads}");
        on(cluster, 2, &tagged("MSET #x 2 #y 2"));
        let expected = tagged(&format!("invalidate {invalidated}, PONG"));
        assert_eq!(call(&mut tracker, "PING"), expected, "{options}: {reads}");
        on(cluster, 0, "SET {b}merged 1; WAIT 1 0");
        assert!(!call(&mut tracker, "PING").contains(&tagged("#y")), "a merge repeats nothing");
    }
}

#[test]
fn forwarded_reads_are_invalidated_before_the_write_is_answered() {
    let cluster = start(&["main", "main", "b"], &["--primary-prefix", "*"]);
    for tag in ["{a}", "{b}"] {
        check_modes(&cluster, tag);
    }
    for node in 0..3 {
        let mut recipient = cluster.server(node).connect();
        let id = call(&mut recipient, "CLIENT ID");
        call(&mut recipient, "SUBSCRIBE __redis__:invalidate");
        let mut tracker = tracker(&cluster, &format!("REDIRECT {id}"));
        call(&mut tracker, "GET {b}x");
        on(&cluster, 2, "INCR {b}x");
        assert_eq!(delivered(&mut recipient), ["message __redis__:invalidate {b}x"]);
        drop(recipient);
        eventually("the client is told", || {
            call(&mut tracker, "GET {b}x; INCR {b}x").contains(&format!("redir-broken {id}"))
        });
    }
    let mut tracker = tracker(&cluster, "");
    on(&cluster, 2, "FLUSHALL");
    assert!(call(&mut tracker, "PING").starts_with("invalidate nil"));
}

#[test]
fn caches_are_dropped_where_an_invalidation_could_be_missed() {
    let cluster = start(&["main", "b"], &[]);
    let mut opting = tracker(&cluster, "OPTIN");
    let late = "MULTI; CLIENT CACHING YES; GET {b}x; EXEC; PING";
    assert_eq!(call(&mut opting, late), "invalidate nil, PONG");

    let mut recipient = cluster.server(0).connect();
    let id = call(&mut recipient, "HELLO 3; CLIENT ID");
    let _redirecting = client(&cluster, 1, &format!("CLIENT TRACKING ON REDIRECT {id}"));
    let mut tracker = tracker(&cluster, "");
    cluster.between(&[1], &[0], Way::Reset);
    assert_eq!([&mut tracker, &mut recipient].map(next), ["invalidate nil"; 2]);
    await_view(cluster.heal());
    call(&mut tracker, "GET {b}x");
    on(&cluster, 0, "SET {b}x 1");
    assert_eq!(call(&mut tracker, "PING"), "invalidate {b}x, PONG");

    on(&cluster, 0, "CONFIG SET single-server-view no");
    assert_eq!(next(&mut tracker), "invalidate nil");
    assert_eq!(call(&mut tracker, "GET {b}x"), "1");
    assert_eq!(next(&mut tracker), "invalidate nil");
}

#[test]
fn a_move_drops_the_caches_but_a_new_member_does_not() {
    let mut cluster = start(&["main", "b"], &[]);
    let mut tracker = tracker(&cluster, "");
    call(&mut tracker, "GET {b}x");
    cluster.run_with(2, &["--cluster-peer", &cluster.network.address(0).to_string()]);
    cluster.connect(2);
    cluster.wait_for_links();
    await_view(&cluster);
    on(&cluster, 0, "SET {b}x 1");
    assert_eq!(call(&mut tracker, "PING"), "invalidate {b}x, PONG");

    give(&cluster, (0, 8_191), 1);
    assert_eq!(next(&mut tracker), "invalidate nil");
}

/// The new node draws a token for each of its two connections. Its first token is still on its way
/// when the second connection opens, so the first pairing ends before it has had a message.
#[test]
fn a_new_member_keeps_the_caches_although_its_connections_open_one_by_one() {
    let mut cluster = start(&["main", "b"], &[]);
    let mut tracker = tracker(&cluster, "");
    call(&mut tracker, "GET {b}x");
    cluster.network.set(2, 1, Way::Slow(Duration::from_millis(300)));
    cluster.network.set(1, 2, Way::Silent);
    cluster.run_with(2, &["--cluster-peer", &cluster.network.address(0).to_string()]);
    eventually("the new node sends", || cluster.peer(2, 1).contains(",link=out,"));
    cluster.network.set(1, 2, Way::Open);
    cluster.wait_for_links();
    await_view(&cluster);
    on(&cluster, 0, "SET {b}x 1");
    assert_eq!(call(&mut tracker, "PING"), "invalidate {b}x, PONG");
}
