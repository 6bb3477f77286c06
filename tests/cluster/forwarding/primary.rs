//! Keys of `primary-prefix` beside others, and commands on whole databases. Node 0 is the primary.

use std::collections::BTreeSet;

use headcount_client::Client;

use super::{assert_error, await_blocked, call, in_order, last, pipeline, reply, send};
use crate::clients::ask;
use crate::groups::give;
use crate::proxy::Way;
use crate::support::eventually;

#[test]
fn only_keys_with_a_prefix_run_on_the_primary() {
    let cluster = in_order(&["main"; 2], &[]);
    let [primary, other] = &mut [0, 1].map(|node| cluster.server(node).connect());
    assert_eq!(call(other, "CLUSTER EACH CONFIG SET primary-prefix \"lock: q:\""), "OK");
    for count in 1..=50 {
        let client = if count % 2 == 0 { &mut *primary } else { &mut *other };
        assert_eq!(call(client, "INCR q:id"), format!("(integer) {count}"));
    }
    assert_eq!(call(other, "DECR views"), "(integer) -1");
    assert_eq!(cluster.server(0).info("cmdstat_decr"), None);
    let undeclared = call(other, "EVAL \"return redis.call('INCR', 'q:id')\" 1 views");
    assert_error(&undeclared, "ERR Script attempted to access a key that needs the primary");
    assert_eq!(call(other, "EVAL \"return redis.call('INCR', 'q:id')\" 0"), "(integer) 51");
    assert_error(&call(other, "CONFIG SET primary-prefix q:*"), "ERR CONFIG SET failed");
}

#[test]
fn a_client_sees_its_own_writes_around_requests_on_keys_of_both_kinds() {
    let cluster = in_order(&["main"; 2], &["--primary-prefix", "q:"]);
    let [client, neighbour] = &mut [1, 1].map(|node| cluster.server(node).connect());
    let script = "EVAL \"for i = 1, 99 do end return redis.call('INCR', KEYS[1])\" 2 n q:n";
    for _ in 0..20 {
        let requests = ["INCR n", "MULTI", "INCR n", "INCR q:n", "EXEC", "INCR n", script, "GET n"];
        let replies = pipeline(client, &requests);
        let expected = ["1) (integer) 2\n2) (integer) 1", "(integer) 3", "(integer) 4", "\"4\""];
        assert_eq!(replies[4..], expected);
        assert_eq!(last(client, &["SET x 1", "DBSIZE"]), "(integer) 3");
        assert_eq!(last(client, &["FLUSHALL", "EXISTS n x"]), "(integer) 0");
    }
    for (watched, written) in [("n", "SET q:n 1"), ("q:n", "SET n 1")] {
        let (watch, transaction) = (format!("WATCH {watched}"), ["MULTI", written, "EXEC"]);
        call(client, &watch);
        call(neighbour, &format!("INCR {watched}"));
        assert_eq!(last(client, &transaction), "(nil)");
        call(client, &watch);
        assert_eq!(last(client, &transaction), "1) OK");
    }
}

#[test]
fn the_keys_of_all_groups_are_counted_and_scanned_through_any_node() {
    let mut cluster = in_order(&["main", "b", "main", "b"], &["--single-server-view", "yes"]);
    give(&cluster, (8_192, 16_383), 1);
    let names: BTreeSet<String> = (0..100).map(|number| format!("session:{number}")).collect();
    let client: &mut Client = &mut cluster.server(2).connect();
    names.iter().for_each(|name| drop(call(client, &format!("SET {name} 1"))));
    assert_eq!(last(client, &["WAIT 1 0", "DBSIZE"]), "(integer) 100");
    let mut connections = [2, 3].map(|node| cluster.connect(node));
    assert_eq!(ask::<BTreeSet<String>>(&mut connections[1], "KEYS *"), names);
    assert!(names.contains(&ask::<String>(&mut connections[1], "RANDOMKEY")));
    eventually("READONLY shows one node", || {
        last(client, &["READONLY", "DBSIZE"]) != "(integer) 100"
    });
    for disturbance in ["none", "move", "failover"] {
        let (mut cursor, mut found) = (0, Vec::new());
        for page in 0.. {
            let command = format!("SCAN {cursor}");
            let (next, more): (u64, Vec<String>) = ask(&mut connections[page % 2], &command);
            found.extend(more);
            cursor = next;
            match (page, disturbance) {
                _ if cursor == 0 => break,
                (3, "move") => give(&cluster, (0, 4_000), 1),
                (3, "failover") => cluster.stop(1),
                _ => {}
            }
        }
        assert!(disturbance != "none" || found.len() == names.len());
        assert_eq!(BTreeSet::from_iter(found), names, "{disturbance}");
    }
}

#[test]
fn a_key_that_was_read_on_the_primary_is_invalidated_without_the_view() {
    let cluster = in_order(&["main"; 2], &["--primary-prefix", "*"]);
    let [writer, reader] = &mut [0, 1].map(|node| cluster.server(node).connect());
    reader.hello3().expect("RESP3");
    assert_eq!(last(reader, &["CLIENT TRACKING ON", "GET cached"]), "(nil)");
    call(writer, "SET cached 1");
    assert!(reply(reader).contains("cached"));
}

#[test]
fn clients_of_other_nodes_are_listed_unblocked_and_killed() {
    let cluster = in_order(&["main"; 3], &["--primary-prefix", "*", "--single-server-view", "yes"]);
    let [admin, worker] = &mut [1, 2].map(|node| cluster.server(node).connect());
    let id = last(worker, &["CLIENT SETNAME worker", "CLIENT ID"]).replace("(integer) ", "");
    send(worker, &["BLPOP jobs 0"]);
    await_blocked(&cluster, 0, 1);
    eventually("the worker is listed", || call(admin, "CLIENT LIST").contains("name=worker"));
    assert_eq!(call(admin, "CLIENT LIST").matches("cmd=blpop").count(), 1);
    assert_eq!(call(admin, &format!("CLIENT UNBLOCK {id}")), "(integer) 1");
    assert_eq!(reply(worker), "(nil)");
    assert_eq!(call(admin, &format!("CLIENT KILL ID {id}")), "(integer) 1");
    assert!(worker.receive().is_err());
}

#[test]
fn a_full_primary_runs_transactions_that_only_read() {
    let cluster = in_order(&["main"; 2], &["--primary-prefix", "*"]);
    let [primary, other] = &mut [0, 1].map(|node| cluster.server(node).connect());
    call(primary, "CONFIG SET maxmemory 1");
    assert_eq!(last(other, &["MULTI", "GET x", "EXEC"]), "1) (nil)");
    assert!(last(other, &["MULTI", "SET x 1", "EXEC"]).contains("OOM"));
}

#[test]
fn a_blocked_client_gets_the_key_that_a_transaction_has_filled_first() {
    let cluster = in_order(&["main"; 2], &["--primary-prefix", "*"]);
    let [producer, worker] = &mut [0, 1].map(|node| cluster.server(node).connect());
    for _ in 0..50 {
        send(worker, &["BLPOP a b 0"]);
        await_blocked(&cluster, 0, 1);
        pipeline(producer, &["MULTI", "LPUSH a 1", "LPUSH b 1", "EXEC"]);
        assert_eq!(reply(worker), "1) \"a\"\n2) \"1\"");
        call(producer, "DEL b");
    }
}

#[test]
fn a_node_that_redirects_between_groups_forwards_to_its_primary() {
    let flags = ["--primary-prefix", "*", "--cluster-enabled", "yes"];
    let cluster = in_order(&["main", "b", "main"], &flags);
    give(&cluster, (8_192, 16_383), 1);
    let clients = &mut [0, 2].map(|node| cluster.server(node).connect());
    for id in 1..=20 {
        assert_eq!(call(&mut clients[id % 2], "INCR {b}id"), format!("(integer) {id}"));
    }
    assert_error(&call(&mut clients[1], "INCR {a}id"), "MOVED");
}

#[test]
fn a_flush_in_a_group_without_slots_drops_no_cache() {
    let cluster = in_order(&["main", "b"], &["--single-server-view", "yes"]);
    let [reader, writer] = &mut [1, 1].map(|node| cluster.server(node).connect());
    // The beginning of the view drops all caches, so tracking has to begin after it.
    let subscriber = &mut cluster.server(0).connect();
    call(subscriber, "SUBSCRIBE news");
    eventually("the nodes share a view", || call(writer, "PUBLISH news 1") == "(integer) 1");
    assert_eq!(last(reader, &["HELLO 3", "CLIENT TRACKING ON"]), "OK");
    assert_eq!(call(writer, "FLUSHALL"), "OK");
    assert!(reply(reader).contains("invalidate"));
    assert_eq!(call(reader, "PING"), "PONG");
}

#[test]
fn xread_goes_by_ids_on_the_primary_although_an_entry_has_arrived_late() {
    let cluster = in_order(&["main"; 2], &[]);
    let [primary, other] = &mut [0, 1].map(|node| cluster.server(node).connect());
    assert_eq!(last(primary, &["XADD s 1-0 f v", "WAIT 1 0"]), "(integer) 1");
    cluster.between(&[0], &[1], Way::Reset);
    call(other, "XADD s 2-0 f v");
    call(primary, "XADD s 3-0 f v");
    cluster.heal().converge();
    assert_eq!(call(primary, "XREAD STREAMS s 2-0"), "(nil)", "a local key is read by arrival");
    super::await_online(&cluster);
    assert_eq!(call(other, "CLUSTER EACH CONFIG SET primary-prefix s"), "OK");
    let ids =
        |reply: String| Vec::from_iter((1..5).filter(|ms| reply.contains(&format!("{ms}-0"))));
    for (seen, expected) in [("1", &[2][..]), ("2", &[3]), ("3", &[]), ("+", &[3]), ("$", &[])] {
        assert_eq!(
            ids(call(other, &format!("XREAD COUNT 1 STREAMS s {seen}"))),
            expected,
            "{seen}"
        );
    }
    send(other, &["XREAD BLOCK 0 STREAMS s $"]);
    await_blocked(&cluster, 0, 1);
    call(primary, "XADD s 4-0 f v");
    assert_eq!(ids(reply(other)), [4]);
}
