//! Forwarding while nodes are killed, frozen or stopped.

use rustix::process::Signal;

use super::{assert_error, await_blocked, call, divided, last, pipeline, reply, send};
use crate::groups::give;
use crate::proxy::Way;
use crate::support::eventually;

#[test]
fn a_group_that_is_down_fails_its_own_requests_and_no_others() {
    let mut cluster = divided(&["main", "b", "c"]);
    // The hash tag `{c}` is in this slot.
    give(&cluster, (7_365, 7_365), 2);
    let near = &mut cluster.server(0).connect();
    call(near, "MSET {b}x near {c}ann of-ann {c}bob of-bob");
    cluster.kill(1);
    eventually("the group is known to be down", || call(near, "GET {a}x").contains("CLUSTERDOWN"));
    call(near, "CONFIG RESETSTAT");
    let failing = ["MGET {a}x {c}x", "DEL {a}x {b}x {c}ann", "MSET {c}bob 1 {a}x 1", "FLUSHALL"];
    let replies =
        pipeline(near, &[&failing[..], &["GET {c}ann", "GET {c}bob", "GET {b}x"]].concat());
    for reply in &replies[..4] {
        // A library would send the whole pipeline again after CLUSTERDOWN.
        assert_error(reply, "UNAVAILABLE no node of group 'b'");
    }
    assert_eq!(replies[4..], ["\"of-ann\"", "\"of-bob\"", "\"near\""], "nothing was done");
    assert_eq!(cluster.server(0).info("errorstat_UNAVAILABLE").as_deref(), Some("count=4"));
    assert!(call(near, "SCRIPT LOAD \"return 1\"").contains("e0e1f9fa"));
}

#[test]
fn requests_to_a_frozen_node_end_and_its_partner_takes_over() {
    let cluster = divided(&["main", "b", "b"]);
    let [writer, reader, idle] = &mut [0; 3].map(|node| cluster.server(node).connect());
    for client in [&mut *writer, reader, idle] {
        assert_eq!(last(client, &["INCR {a}n", "WAIT 1 0"]), "(integer) 1");
    }
    cluster.server(1).send_signal(Signal::STOP);
    send(writer, &["INCR {a}other"]);
    send(reader, &["GET {a}n"]);
    assert_eq!(call(idle, "WAIT 1 1"), "(integer) 0");
    assert!(!cluster.peer(0, 1).contains("health=down"), "WAIT has kept its own timeout");
    assert_error(&reply(writer), "UNKNOWN");
    assert_eq!(reply(reader), "\"3\"", "a read is sent again");
    assert_eq!(call(idle, "INCR {a}n"), "(integer) 4");
    cluster.server(1).send_signal(Signal::CONT);
}

#[test]
fn exec_fails_if_its_watch_was_lost() {
    let cluster = divided(&["main", "b"]);
    let (near, far) = (&mut cluster.server(0).connect(), &mut cluster.server(1).connect());
    let overwrite = ["MULTI", "SET {a}stock stale", "EXEC"];
    call(near, "WATCH {a}stock");
    assert_eq!(last(far, &["CLIENT KILL TYPE normal", "SET {a}stock changed"]), "OK");
    assert_eq!(last(near, &[&["GET {a}stock"], &overwrite[..]].concat()), "(nil)");
    call(near, "WATCH {a}stock");
    call(far, "SET {a}stock moved");
    give(&cluster, (8_192, 16_383), 0);
    assert_eq!(last(near, &overwrite), "(nil)");
    assert_eq!(call(near, "GET {a}stock"), "\"moved\"");
}

#[test]
fn exec_fails_if_its_watch_has_failed() {
    let cluster = divided(&["main", "b"]);
    let near = &mut cluster.server(0).connect();
    cluster.between(&[0], &[1], Way::Reset);
    eventually("the group is known to be down", || call(near, "GET {a}x").contains("CLUSTERDOWN"));
    assert_error(&call(near, "WATCH {a}stock"), "CLUSTERDOWN");
    cluster.heal();
    eventually("the group answers", || call(near, "GET {a}stock") == "(nil)");
    assert_eq!(last(near, &["MULTI", "SET {a}stock stale", "EXEC"]), "(nil)");
}

#[test]
fn wait_does_not_count_writes_whose_node_was_lost() {
    let mut cluster = divided(&["main", "b", "b", "b"]);
    let near = &mut cluster.server(0).connect();
    assert_eq!(last(near, &["INCR {a}n", "WAIT 2 0"]), "(integer) 2");
    cluster.between(&[1], &[2, 3], Way::Reset);
    assert_eq!(call(near, "INCR {a}lost"), "(integer) 1");
    cluster.kill(1);
    eventually("another node answers", || call(near, "SET {a}later 1") == "OK");
    assert_eq!(pipeline(near, &["WAIT 1 0", "WAIT 1 0"]), ["(integer) 0", "(integer) 0"]);
    assert_eq!(last(near, &["INCR {a}n", "WAIT 1 0"]), "(integer) 1", "later writes count");
}

#[test]
fn a_blocked_client_outlasts_the_shutdown_of_its_node() {
    let mut cluster = divided(&["main", "b", "b"]);
    let near = &mut cluster.server(0).connect();
    send(near, &["BLPOP {a}jobs 0"]);
    await_blocked(&cluster, 1, 1);
    cluster.stop(1);
    call(&mut cluster.server(2).connect(), "RPUSH {a}jobs job");
    assert_eq!(reply(near), "1) \"{a}jobs\"\n2) \"job\"");
}
