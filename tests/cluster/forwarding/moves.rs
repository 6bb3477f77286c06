//! What one client sees while the slot of its keys moves back and forth.

use std::collections::BTreeSet;
use std::thread;

use super::{call, divided, reply, send};
use crate::clients::ask;
use crate::groups::give;
use crate::nodes::Cluster;
use crate::support::eventually;

/// The slot of the hash tag `{a}`.
const SLOT: (u16, u16) = (15_495, 15_495);

/// Moves the slot to the group of node 0 and back, so many times.
fn move_back_and_forth(cluster: &Cluster, times: usize) {
    (0..2 * times).for_each(|turn| give(cluster, SLOT, turn % 2));
}

#[test]
fn a_client_of_any_node_sees_its_own_writes() {
    let cluster = &divided(&["main", "b", "main", "b"]);
    let mut clients = [0, 1, 2, 3].map(|node| cluster.server(node).connect());
    thread::scope(|scope| {
        let moves = scope.spawn(|| move_back_and_forth(cluster, 3));
        for count in (1..).take_while(|_| !moves.is_finished()) {
            for (node, client) in clients.iter_mut().enumerate() {
                send(client, &[&format!("INCR {{a}}{node}")]);
            }
            assert_eq!(clients.each_mut().map(reply), [0; 4].map(|_| format!("(integer) {count}")));
        }
    });
}

#[test]
fn a_stream_that_grows_while_it_is_copied_stays_in_order() {
    let cluster = &divided(&["main", "b"]);
    let writer = &mut cluster.server(1).connect();
    let mut last_id = 0;
    let mut add = || {
        last_id += 1;
        call(writer, &format!("XADD {{a}}log {last_id} field value"));
    };
    add();
    thread::scope(|scope| {
        let moves = scope.spawn(|| give(cluster, SLOT, 0));
        while !moves.is_finished() {
            add();
        }
    });
    let first = call(writer, "XREAD COUNT 1 STREAMS {a}log 0");
    assert!(first.contains("\"1-0\""), "{first}");
}

#[test]
fn a_scan_returns_every_member_although_its_key_moves() {
    const MEMBERS: usize = 1_000;
    let cluster = &divided(&["main", "b"]);
    let client = &mut cluster.connect(0);
    let kinds = [("SADD", "", "SSCAN"), ("HSET", " 1", "HSCAN"), ("ZADD", "", "ZSCAN")];
    for (turn, (add, value, scan)) in kinds.into_iter().enumerate() {
        let score = if add == "ZADD" { "1 " } else { "" };
        let members: Vec<_> = (0..MEMBERS).map(|at| format!("{score}m{at}{value}")).collect();
        let _: usize = ask(client, &format!("{add} {{a}}{add} {}", members.join(" ")));
        let mut page = |cursor: u64| -> (u64, Vec<String>) {
            ask(client, &format!("{scan} {{a}}{add} {cursor} COUNT 250"))
        };
        let (cursor, first) = page(0);
        let (mut cursor, mut found) = page(cursor);
        assert!(cursor != 0 && cursor < 1 << 53 && found.len() < MEMBERS, "{scan} has pages");
        found.extend(first);
        give(cluster, SLOT, turn % 2);
        while cursor != 0 {
            let (next, more) = page(cursor);
            cursor = next;
            found.extend(more);
        }
        let found: BTreeSet<_> = found.into_iter().filter(|it| it.starts_with('m')).collect();
        assert_eq!(found.len(), MEMBERS, "{scan}");
    }
}

#[test]
fn a_move_does_not_start_a_timeout_again() {
    let cluster = &divided(&["main", "b"]);
    let blocked = &mut cluster.server(0).connect();
    // The timeout is longer than a move, so it would never end if each move started it again.
    send(blocked, &["BLPOP {a}jobs 4"]);
    thread::scope(|scope| {
        let waiting = scope.spawn(|| reply(blocked));
        eventually("the timeout ends", || {
            move_back_and_forth(cluster, 1);
            waiting.is_finished()
        });
        assert_eq!(waiting.join().expect("a reply"), "(nil)");
    });
}
