//! Events and history take bounded memory, and name what they leave out.

use super::Recorded;
use crate::support::eventually;

#[test]
fn a_prefix_that_matches_too_much_does_not_stop_known_keys() {
    let mut node = Recorded::start(&["--recording-max-memory", "200kb"]);
    node.run(&["SADD k ann", "INCR k:views"]);
    node.await_events("hc:events:{k}", &["k ann join"]);
    assert_eq!(node.total("k:views", "sum"), "1");
    node.run(&["EVAL \"for n = 1, 3000 do redis.call('SADD', 'k' .. n, 'a') end\" 0"]);
    node.await_reply("INFO health", "recording-full");
    node.run(&["SADD k bob", "INCR k:views"]);
    node.await_events("hc:events:{k}", &["k ann join", "k bob join"]);
    assert_eq!(node.total("k:views", "sum"), "2");
    assert!(node.strings("KEYS hc:*").len() < 1_500);
    node.run(&["CONFIG SET recording-max-memory 1gb"]);
    node.await_reply("XLEN hc:feed:k", "3000");
}

#[test]
fn at_the_limit_joins_wait_and_leaves_do_not() {
    let mut node = Recorded::start(&[]);
    node.run(&["SADD k ann"]);
    node.await_events("hc:events:{k}", &["k ann join"]);
    node.run(&["CONFIG SET recording-max-memory 10", "SADD k bob", "SREM k ann"]);
    node.await_events("hc:events:{k}", &["k ann join", "k ann leave"]);
    node.run(&["CONFIG SET recording-max-memory 1gb"]);
    node.await_events("hc:events:{k}", &["k ann join", "k ann leave", "k bob join"]);
}

#[test]
fn a_worker_that_never_reads_is_reported() {
    let mut node = Recorded::start(&["--events-max-entries", "2"]);
    node.run(&["XGROUP CREATE hc:events:{k} mail 0 MKSTREAM"]);
    // Members that are recorded together have no order.
    for member in ["a", "b", "c", "d"] {
        node.run(&[&format!("SADD k {member}")]);
        node.await_reply(&format!("HGET hc:seen:{{k}} {member}"), "join");
    }
    node.await_reply("INFO health", "events-unread");
    assert_eq!(node.events("hc:events:{k}"), ["k c join", "k d join"]);
}

#[test]
fn nothing_remains_of_a_visit_after_the_retention() {
    let mut node = Recorded::start(&["--events-retention", "1"]);
    node.run(&["SADD {r}1 ann"]);
    node.await_reply("HGET hc:seen:{r}1 ann", "join");
    node.run(&["DEL {r}1"]);
    eventually("all keys are gone", || node.strings("KEYS *").is_empty());
}

#[test]
fn eviction_is_a_leave_and_spares_the_events() {
    let mut node = Recorded::start(&["--maxmemory-policy", "allkeys-random"]);
    node.run(&["SADD k ann"]);
    node.await_events("hc:events:{k}", &["k ann join"]);
    node.run(&["CONFIG SET maxmemory 1"]);
    eventually("the set is evicted", || {
        node.call("SET other 1");
        node.call("EXISTS k") == "(integer) 0"
    });
    node.run(&["CONFIG SET maxmemory 0"]);
    node.await_events("hc:events:{k}", &["k ann join", "k ann leave"]);
}

#[test]
fn an_increment_that_was_left_out_is_reported_when_there_is_room_again() {
    let mut node = Recorded::start(&["--recording-max-memory", "1"]);
    node.run(&["INCR k"]);
    assert!(node.call("TS.RANGE k - +").contains("recording-max-memory has no room"));
    node.run(&["CONFIG SET recording-max-memory 1gb"]);
    node.await_reply("INFO health", "were left out of the history");
}

#[test]
fn histories_of_pages_that_were_viewed_once_leave_room_for_events() {
    let mut node = Recorded::start(&["--recording-max-memory", "200kb"]);
    node.run(&["EVAL \"for n = 1, 9000 do redis.call('INCR', 'k' .. n) end\" 0"]);
    node.await_reply("INFO health", "Keys that have no history yet get none");
    node.run(&["SADD {room}1 ann"]);
    node.await_events("hc:events:{room}1", &["{room}1 ann join"]);
}
