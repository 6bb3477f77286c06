//! Streams that several nodes write and read, while they are connected and while they are not.

use std::collections::{BTreeSet, HashMap};

use crate::clients::{ask, tell};
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::eventually;
use redis::{Connection, Value};

/// Collects the ids and the values of all entries in a reply, however deeply they are nested.
fn entries(reply: &Value, found: &mut Vec<(String, String)>) {
    let Value::Array(parts) = reply else { return };
    let text = |value: &Value| match value {
        Value::BulkString(text) => Some(String::from_utf8_lossy(text).into_owned()),
        _ => None,
    };
    match parts.as_slice() {
        [id, Value::Array(fields)] if text(id).is_some_and(|id| id.contains('-')) => {
            let value = fields.get(1).and_then(text);
            found.extend(text(id).zip(value));
        }
        _ => parts.iter().for_each(|part| entries(part, found)),
    }
}

fn read(client: &mut Connection, command: &str) -> Vec<(String, String)> {
    let mut found = Vec::new();
    entries(&ask(client, command), &mut found);
    found
}

#[test]
fn entries_of_both_sides_of_a_partition_are_all_there_in_one_order() {
    let cluster = Cluster::start(2);
    let mut clients = [cluster.connect(0), cluster.connect(1)];
    tell(&mut clients[0], &["XADD log * text first", "WAIT 1 0"]);
    cluster.between(&[0], &[1], Way::Reset);
    for number in 0..50 {
        for (node, client) in clients.iter_mut().enumerate() {
            tell(client, &[&format!("XADD log * text {node}:{number}")]);
        }
    }
    // The reader has seen all of its own side.
    let mut seen = read(&mut clients[0], "XREAD STREAMS log 0");
    assert_eq!(seen.len(), 51);
    tell(&mut clients[1], &["XTRIM log MAXLEN 50"]);
    cluster.heal();
    cluster.converge();
    let [one, other] = clients.each_mut().map(|client| read(client, "XRANGE log - +"));
    assert_eq!(one, other);
    assert_eq!(one.len(), 100, "the other side had seen only the first entry, and trimmed it");
    assert!(one.iter().map(|(id, _)| id).collect::<BTreeSet<_>>().len() == 100);
    // It goes on after the last id, and misses none of those that came later with lower ids.
    loop {
        let (last, _) = seen.last().cloned().expect("an entry");
        let more = read(&mut clients[0], &format!("XREAD COUNT 7 STREAMS log {last}"));
        if more.is_empty() {
            break;
        }
        seen.extend(more);
    }
    let texts: BTreeSet<&String> = seen.iter().map(|(_, text)| text).collect();
    assert_eq!((seen.len(), texts.len()), (101, 101));
}

#[test]
fn a_group_delivers_what_arrives_late_and_acknowledgements_merge() {
    let cluster = Cluster::start(2);
    let mut clients = [cluster.connect(0), cluster.connect(1)];
    tell(&mut clients[0], &["XGROUP CREATE jobs workers 0 MKSTREAM", "WAIT 1 0"]);
    cluster.between(&[0], &[1], Way::Reset);
    let mut delivered = Vec::new();
    for (node, client) in clients.iter_mut().enumerate() {
        for number in 0..20 {
            tell(client, &[&format!("XADD jobs * job {node}:{number}")]);
        }
        let read_some = format!("XREADGROUP GROUP workers w{node} COUNT 15 STREAMS jobs >");
        let got = read(client, &read_some);
        assert_eq!(got.len(), 15);
        let ids: Vec<&str> = got.iter().map(|(id, _)| id.as_str()).collect();
        assert_eq!(ask::<u64>(client, &format!("XACK jobs workers {}", ids.join(" "))), 15);
        delivered.extend(got);
    }
    cluster.heal();
    cluster.converge();
    // The rest of both sides is delivered once, by either node.
    for turn in 0.. {
        let client = &mut clients[turn % 2];
        let got = read(client, "XREADGROUP GROUP workers late COUNT 3 STREAMS jobs >");
        if got.is_empty() {
            break;
        }
        delivered.extend(got);
        assert_eq!(ask::<u64>(client, "WAIT 1 0"), 1);
    }
    let different: BTreeSet<_> = delivered.iter().collect();
    assert_eq!((delivered.len(), different.len()), (40, 40));
    for client in &mut clients {
        eventually("only what was not acknowledged is pending", || {
            let pending: Vec<Value> = ask(client, "XPENDING jobs workers");
            pending.first() == Some(&Value::Int(10))
        });
    }
}

#[test]
fn a_reader_is_woken_by_an_entry_of_another_node() {
    let cluster = Cluster::start(2);
    let (mut reader, mut writer) = (cluster.connect(0), cluster.connect(1));
    let mut watched = cluster.connect(0);
    let waiting = std::thread::spawn(move || read(&mut reader, "XREAD BLOCK 0 STREAMS log $"));
    eventually("the client is blocked", || {
        ask::<String>(&mut watched, "INFO clients").contains("blocked_clients:1")
    });
    tell(&mut writer, &["XADD log * text news"]);
    let got = waiting.join().expect("served");
    assert_eq!(got.iter().map(|(_, text)| text.as_str()).collect::<Vec<_>>(), ["news"]);
}

#[test]
fn a_stream_does_not_inherit_the_order_of_a_deleted_one() {
    let cluster = Cluster::start(2);
    let (writer, reader) = (&mut cluster.connect(0), &mut cluster.connect(1));
    for command in ["XADD s 50-0 f v", "DEL s", "XADD s 15-0 f v"] {
        tell(writer, &[command, "WAIT 1 0"]);
    }
    assert_eq!(ask::<redis::Value>(reader, "XREAD STREAMS s 19-0"), redis::Value::Nil);
}

#[test]
fn an_entry_that_both_sides_add_under_one_token_is_there_once() {
    let cluster = Cluster::start(3);
    let mut clients = [cluster.connect(0), cluster.connect(1)];
    cluster.between(&[0], &[1, 2], Way::Reset);
    let add = |client: &mut Connection| ask::<String>(client, "XADD log IDMP shop 17 * text order");
    let ids = clients.each_mut().map(add);
    tell(&mut clients[0], &["XADD log IDMP shop 18 * text other"]);
    cluster.heal().converge();
    let kept = add(&mut clients[0]);
    assert!(ids.contains(&kept));
    for node in 0..3 {
        let entries = read(&mut cluster.connect(node), "XRANGE log - +");
        let orders: Vec<_> = entries.iter().filter(|(_, text)| text == "order").collect();
        assert_eq!((orders, entries.len()), (vec![&(kept.clone(), "order".to_owned())], 2));
    }
}

#[test]
fn a_token_that_is_used_again_after_it_has_expired_adds_another_entry() {
    let cluster = Cluster::start(2);
    let mut clients = [cluster.connect(0), cluster.connect(1)];
    let add = |client: &mut Connection| ask::<String>(client, "XADD log IDMP shop 17 * text order");
    tell(&mut clients[0], &["XADD log * text first", "XCFGSET log IDMP-DURATION 1"]);
    let first = add(&mut clients[0]);
    tell(&mut clients[0], &["WAIT 1 0"]);
    cluster.between(&[0], &[1], Way::Reset);
    eventually("the token has expired", || add(&mut clients[1]) != first);
    cluster.heal().converge();
    assert_eq!(clients.each_mut().map(|client| ask::<i64>(client, "XLEN log")), [3, 3]);
}

#[test]
fn the_numbers_of_xinfo_are_right_after_both_sides_have_added_trimmed_and_read() {
    let cluster = Cluster::start(2);
    let mut clients = [cluster.connect(0), cluster.connect(1)];
    tell(&mut clients[0], &["XGROUP CREATE log g $ MKSTREAM"]);
    tell(&mut clients[0], &["XADD log * text shared"; 10]);
    tell(&mut clients[0], &["WAIT 1 0"]);
    cluster.between(&[0], &[1], Way::Reset);
    for client in &mut clients {
        tell(client, &["XADD log MAXLEN 4 * text own"; 5]);
        tell(client, &["XREADGROUP GROUP g c COUNT 3 STREAMS log >"]);
    }
    cluster.heal().converge();
    for client in &mut clients {
        let stream: HashMap<String, Value> = ask(client, "XINFO STREAM log");
        let groups: Vec<HashMap<String, Value>> = ask(client, "XINFO GROUPS log");
        let numbers = [&stream["entries-added"], &groups[0]["entries-read"], &groups[0]["lag"]];
        assert_eq!(numbers, [&Value::Int(20), &Value::Int(18), &Value::Int(2)]);
    }
}

/// Node 0 knew how many entries the group had read. Node 1 reads past a deleted one, and does not.
#[test]
fn the_lag_is_right_after_another_node_has_read_past_a_deleted_entry() {
    let cluster = Cluster::start(2);
    let mut clients = [cluster.connect(0), cluster.connect(1)];
    let read = "XREADGROUP GROUP g c COUNT 1 STREAMS log >";
    tell(&mut clients[0], &["XGROUP CREATE log g 0 MKSTREAM", "XADD log 1 n 1", "XADD log 2 n 2"]);
    tell(&mut clients[0], &[read, read, "XDEL log 2", "XADD log 3 n 3", "XADD log 4 n 4"]);
    assert_eq!(ask::<i64>(&mut clients[0], "WAIT 1 0"), 1);
    for lag in [Value::Nil, Value::Int(0)] {
        tell(&mut clients[1], &[read]);
        assert_eq!(ask::<i64>(&mut clients[1], "WAIT 1 0"), 1);
        for client in &mut clients {
            let groups: Vec<HashMap<String, Value>> = ask(client, "XINFO GROUPS log");
            assert_eq!(groups[0]["lag"], lag);
        }
    }
}

#[test]
fn raising_the_last_id_beside_other_writes_keeps_the_number_of_added_entries() {
    const RAISE: &str = "XSETID # 9999999999999-0";
    let cases: [([&[&str]; 2], i64); 4] = [
        ([&[RAISE], &["XTRIM # MAXLEN 2"]], 10),
        ([&["XADD # * f v"], &[RAISE, "XTRIM # MAXLEN 0"]], 11),
        ([&[RAISE, "XTRIM # MAXLEN 2"], &[RAISE, "XTRIM # MAXLEN 1"]], 10),
        ([&["XSETID # 9999999999999-0 ENTRIESADDED 10"], &["XADD # MAXLEN 1 * f v"]], 11),
    ];
    let cluster = Cluster::start(2);
    let mut clients = [cluster.connect(0), cluster.connect(1)];
    for key in 0..cases.len() {
        tell(&mut clients[0], &[format!("XADD {key} * f v").as_str(); 10]);
    }
    tell(&mut clients[0], &["WAIT 1 0"]);
    cluster.between(&[0], &[1], Way::Reset);
    for (key, (sides, _)) in cases.iter().enumerate() {
        for (client, commands) in clients.iter_mut().zip(sides) {
            commands.iter().for_each(|it| tell(client, &[&it.replace('#', &key.to_string())]));
        }
    }
    cluster.heal().converge();
    for (key, (sides, added)) in cases.iter().enumerate() {
        for client in &mut clients {
            let stream: HashMap<String, Value> = ask(client, &format!("XINFO STREAM {key}"));
            assert_eq!(stream["entries-added"], Value::Int(*added), "{sides:?}");
            assert_eq!(stream["last-generated-id"], Value::BulkString(b"9999999999999-0".into()));
        }
    }
}
