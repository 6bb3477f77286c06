//! Events and history on real nodes. `tests/simulation/recording.rs` has the faults that need exact
//! timing.

use crate::clients::{ask, tell};
use crate::groups::{give, start_with};
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::{eventually, show};
use redis::Connection;
use rustix::process::Signal;
use std::collections::{BTreeMap, BTreeSet};

const RECORDED: &[&str] =
    &["--events-prefix", "online", "room:", "--history-prefix", "online", "views"];
const EVENTS: &str = "hc:events:{online}";

/// Returns each member's events in order. An event that a feed has twice counts once.
fn events(client: &mut Connection, stream: &str) -> BTreeMap<String, Vec<String>> {
    let (mut events, mut ids) = (BTreeMap::<_, Vec<_>>::new(), BTreeSet::new());
    for (id, fields) in ask::<Vec<(String, Vec<String>)>>(client, &format!("XRANGE {stream} - +")) {
        if ids.insert(fields.get(9).cloned().unwrap_or(id)) {
            events.entry(fields[3].clone()).or_default().push(fields[5].clone());
        }
    }
    events
}

/// Waits until so many members end with the last of `expected`, and checks all their events.
fn await_all(client: &mut Connection, stream: &str, members: usize, expected: &[&str]) {
    let is_done = |own: &&Vec<String>| own.last().map(String::as_str) == expected.last().copied();
    eventually("all have their event", || {
        events(client, stream).values().filter(is_done).count() == members
    });
    for (member, own) in events(client, stream) {
        assert_eq!(own, expected, "{:?}", entries_of(client, stream, &member));
    }
}

/// Returns a member's entries. Their ids tell which node wrote them, and when.
fn entries_of(client: &mut Connection, stream: &str, member: &str) -> Vec<(String, Vec<String>)> {
    let all: Vec<(String, Vec<String>)> = ask(client, &format!("XRANGE {stream} - +"));
    all.into_iter().filter(|(_, fields)| fields[3] == member).collect()
}

pub fn await_last(client: &mut Connection, member: &str, event: &str) {
    eventually(&format!("{member} ends with {event}"), || {
        events(client, EVENTS).get(member).and_then(|own| own.last()).is_some_and(|it| it == event)
    });
}

/// Returns the recorder, and the two other nodes.
pub fn roles(cluster: &Cluster) -> [usize; 3] {
    let mut recorders = Vec::new();
    eventually("one node records", || {
        let records =
            |node: &usize| cluster.server(*node).info("events_recorder").as_deref() == Some("1");
        recorders = (0..3).filter(records).collect();
        recorders.len() == 1
    });
    [0, 1, 2].map(|step| (recorders[0] + step) % 3)
}

fn minutes(client: &mut Connection, key: &str, aggregation: &str) -> Vec<(u64, i64)> {
    ask(client, &format!("TS.RANGE {key} - + AGGREGATION {aggregation} 60000"))
}

#[test]
fn a_thousand_users_with_two_tabs_join_and_leave_once() {
    let cluster = Cluster::with(3, RECORDED);
    let mut clients = roles(&cluster).map(|node| cluster.connect(node));
    for (command, expected) in [
        ("SADDEX online 900", &["join"][..]),
        ("SEXPIRE online 1 LT MEMBERS 1", &["join", "leave"]),
    ] {
        for (user, tab) in (0..1_000).flat_map(|user| [(user, 0), (user, 1)]) {
            tell(&mut clients[(user + tab) % 3], &[&format!("{command} {user}")]);
        }
        cluster.converge();
        clients.iter_mut().for_each(|client| await_all(client, EVENTS, 1_000, expected));
        eventually("the peak is noted", || {
            minutes(&mut clients[1], "online", "max").iter().any(|it| it.1 == 1_000)
        });
    }
}

#[test]
fn a_long_command_on_a_restarted_recorder_repeats_no_event() {
    let mut cluster = Cluster::with(3, &[RECORDED, &["--appendonly", "yes"]].concat());
    (0..3).for_each(|node| cluster.restart(node));
    let [recorder, other, _] = roles(&cluster);
    let (mut busy, client) = (cluster.server(recorder).connect(), &mut cluster.connect(other));
    // The stall begins when the first event is written, often before the peers have it.
    let read = ["XREAD", "COUNT", "1", "BLOCK", "0", "STREAMS", EVENTS, "0"];
    busy.send(&[&read[..], &["DEBUG", "STALL", "4"]]).expect("a connection");
    let members: String = (0..500).map(|member| format!(" {member}")).collect();
    tell(client, &[&format!("SADD online{members}")]);
    busy.receive().expect("the first event");
    assert_eq!(show(&busy.receive()), "OK");
    await_all(client, EVENTS, 500, &["join"]);
    cluster.converge();
    await_all(client, EVENTS, 500, &["join"]);
    let log = cluster.log(other);
    assert!(!log.contains("the peer is silent"), "{log}");
}

/// Takes the recorder away while heartbeats expire on it that the majority has renewed.
fn nobody_leaves(strike: fn(&mut Cluster, [usize; 3]), mend: fn(&mut Cluster, usize)) {
    let mut cluster = Cluster::with(3, RECORDED);
    let roles @ [recorder, other, _] = roles(&cluster);
    let client = &mut cluster.connect(other);
    tell(client, &["SADD online ann bob"]);
    await_all(client, EVENTS, 2, &["join"]);
    tell(client, &["SADDEX online 4 ann bob", "WAIT 2 0"]);
    strike(&mut cluster, roles);
    // On a stalled machine the heartbeat is late, and then a leave is right.
    let is_late: bool = ask(client, "SADDEX online 900 ann");
    await_last(client, "bob", "leave");
    mend(&mut cluster, recorder);
    cluster.wait_for_links();
    tell(&mut cluster.connect(recorder), &["SADD online eve"]);
    await_last(client, "eve", "join");
    cluster.converge();
    await_last(client, "ann", "join");
    await_last(client, "bob", "leave");
    assert!(is_late || events(client, EVENTS)["ann"] == ["join"]);
}

#[test]
fn nobody_leaves_because_the_recorder_is_cut_off() {
    nobody_leaves(
        |it, roles| it.between(&roles[..1], &roles[1..], Way::Silent),
        |it, _| _ = it.heal(),
    );
}

#[test]
fn nobody_leaves_because_the_recorder_is_frozen() {
    nobody_leaves(
        |it, roles| it.server(roles[0]).send_signal(Signal::STOP),
        |it, node| it.server(node).send_signal(Signal::CONT),
    );
}

#[test]
fn nobody_leaves_because_the_recorder_is_killed() {
    nobody_leaves(|it, roles| it.kill(roles[0]), Cluster::run);
}

#[test]
fn sums_and_peaks_are_right_after_a_partition() {
    let cluster = Cluster::with(3, RECORDED);
    let roles = roles(&cluster);
    let [one, other, _] = &mut roles.map(|node| cluster.connect(node));
    let peak = |client: &mut _| minutes(client, "online", "max").iter().map(|it| it.1).max();
    tell(one, &["SADD online a b c"]);
    eventually("the peak is noted", || peak(other) == Some(3));
    cluster.between(&roles[..1], &roles[1..], Way::Reset);
    tell(one, &["INCRBY views 100", "ONCE t INCRBY views 5", "INCRBY views 1000"]);
    tell(other, &["INCRBY views 20", "ONCE t INCRBY views 5", "SREM online a b"]);
    await_last(other, "a", "leave");
    cluster.heal().converge();
    for client in [one, other] {
        eventually("the retry counts once", || {
            minutes(client, "views", "sum").iter().map(|it| it.1).sum::<i64>() == 1_125
        });
        assert_eq!(peak(client), Some(3));
    }
}

#[test]
fn retries_of_fields_and_scores_count_once_in_local_days() {
    let cluster = Cluster::with(3, &[RECORDED, &["--history-timezone", "Asia/Kolkata"]].concat());
    let roles = roles(&cluster);
    let mut clients = roles.map(|node| cluster.connect(node));
    cluster.between(&roles[..1], &roles[1..], Way::Reset);
    for client in &mut clients[..2] {
        tell(client, &["ONCE h HINCRBY views:h a 5", "ONCE z ZINCRBY views:z 5 a"]);
        tell(client, &["HINCRBY views:h b 10", "ZINCRBY views:z 10 b"]);
    }
    cluster.heal().converge();
    for (node, key) in (0..3).flat_map(|node| [(node, "views:h"), (node, "views:z")]) {
        eventually("the retry counts once", || {
            let line = format!("TS.RANGE {key} - + AGGREGATION sum 86400000");
            let days: Vec<(u64, i64)> = ask(&mut clients[node], &line);
            assert!(days.iter().all(|(ms, _)| (ms + 19_800_000).is_multiple_of(86_400_000)));
            days.iter().map(|(_, sum)| sum).sum::<i64>() == 25
        });
    }
}

#[test]
fn a_gauge_has_the_peak_that_any_node_has_seen() {
    let cluster = Cluster::with(3, RECORDED);
    let mut clients = roles(&cluster).map(|node| cluster.connect(node));
    for line in ["INCRBY online 2", "DECR online"] {
        clients.iter_mut().for_each(|client| tell(client, &[line]));
        cluster.converge();
    }
    for client in &mut clients {
        assert_eq!(minutes(client, "online", "max").iter().map(|it| it.1).max(), Some(6));
    }
}

#[test]
fn an_increment_replicates_only_its_minute() {
    let cluster = Cluster::with(3, RECORDED);
    let [recorder, other, _] = roles(&cluster);
    let client = &mut cluster.connect(other);
    tell(&mut cluster.connect(recorder), &["INCR views"]);
    cluster.converge();
    assert_eq!(ask::<usize>(client, "HLEN hc:history:{views}"), 1);
}

#[test]
fn one_feed_has_the_rooms_of_all_groups_while_they_move() {
    let cluster = start_with(&["main", "main", "b"], RECORDED);
    let client = &mut cluster.connect(0);
    give(&cluster, (8_192, 16_383), 2);
    for (command, slots, node, expected) in
        [("SADD", (0, 4_095), 2, &["join"][..]), ("SREM", (8_192, 16_383), 0, &["join", "leave"])]
    {
        std::thread::scope(|threads| {
            threads.spawn(|| {
                for room in 0..200 {
                    tell(
                        client,
                        &[&format!("{command} room:{room} {room}"), &format!("INCR views{room}")],
                    );
                }
            });
            give(&cluster, slots, node);
        });
        await_all(client, "hc:feed:room:", 200, expected);
    }
    for room in 0..200 {
        await_all(client, &format!("hc:events:{{room:{room}}}"), 1, &["join", "leave"]);
        assert_eq!(
            minutes(client, &format!("views{room}"), "sum").iter().map(|it| it.1).sum::<i64>(),
            2
        );
    }
}

#[test]
fn nodes_with_other_prefixes_are_named() {
    let cluster = Cluster::with(2, RECORDED);
    let client = &mut cluster.connect(0);
    tell(client, &["CONFIG SET history-prefix other"]);
    eventually("the problem is reported", || {
        let health: String = ask(client, "INFO health");
        health.contains("settings-differ") && health.contains("history-prefix")
    });
}

#[test]
fn events_wait_while_another_node_restores_keys() {
    let cluster = Cluster::with(3, RECORDED);
    let [recorder, other, _] = roles(&cluster);
    let (client, mut rooms) = (&mut cluster.connect(other), 0);
    tell(client, &["SADD source ann"]);
    let payload: Vec<u8> = ask(client, "DUMP source");
    eventually("events wait", || {
        rooms += 1;
        redis::cmd("RESTORE")
            .arg((format!("room:{rooms}"), 0, &payload))
            .exec(client)
            .expect("a new key");
        cluster.server(recorder).info("events_wait_seconds").as_deref() != Some("0")
    });
    eventually("they catch up", || ask::<usize>(client, "XLEN hc:feed:room:") >= rooms);
}
