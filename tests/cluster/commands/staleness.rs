//! Users can find out how stale a count may be: COUNTER.INFO and INFO report what each peer has not
//! confirmed.

use std::collections::HashMap;

use redis::{Connection, Value};

use crate::clients::{ask, tell};
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::eventually;

/// Returns one of the maps in the reply of COUNTER.INFO, by node id.
fn part(client: &mut Connection, key: &str, name: &str) -> HashMap<String, i64> {
    let mut report: HashMap<String, Value> = ask(client, &format!("COUNTER.INFO {key}"));
    let part = report.remove(name).unwrap_or_else(|| panic!("no {name} in {report:?}"));
    redis::from_redis_value(part).expect("numbers by nodes")
}

fn by_node<const N: usize>(parts: [(&str, i64); N]) -> HashMap<String, i64> {
    parts.into_iter().map(|(node, part)| (node.to_owned(), part)).collect()
}

/// Waits until the first node has no batch left to send, as before most real partitions.
fn wait_for_empty_window(cluster: &Cluster) {
    let bytes = || cluster.server(0).info("window_bytes");
    eventually("the window is empty", || bytes().as_deref() == Some("0"));
}

const IDS: [&str; 3] = ["00000001", "00000002", "00000003"];

#[test]
fn a_counter_tells_what_has_not_been_confirmed() {
    let cluster = Cluster::start(3);
    let mut client = cluster.connect(0);
    for (node, one) in [1, 10, 100].into_iter().enumerate() {
        tell(&mut cluster.connect(node), &[&format!("INCRBY views {one}")]);
    }
    cluster.converge();
    let nobody = by_node([(IDS[1], 0), (IDS[2], 0)]);
    eventually("all is confirmed", || part(&mut client, "views", "unconfirmed") == nobody);
    wait_for_empty_window(&cluster);
    cluster.between(&[2], &[0, 1], Way::Silent);
    tell(&mut client, &["INCRBY views 5", "DECRBY views 2"]);
    assert_eq!(ask::<i64>(&mut client, "WAIT 1 0"), 1);
    let one_lacks_3 = by_node([(IDS[1], 0), (IDS[2], 3)]);
    assert_eq!(part(&mut client, "views", "unconfirmed"), one_lacks_3);
    let contributions = by_node([(IDS[0], 4), (IDS[1], 10), (IDS[2], 100)]);
    assert_eq!(part(&mut client, "views", "contributions"), contributions);
    eventually("its last word is old", || part(&mut client, "views", "heard_ms")[IDS[2]] > 500);
    cluster.heal().converge();
    eventually("all is confirmed", || part(&mut client, "views", "unconfirmed") == nobody);
    for node in 0..3 {
        let client = &mut cluster.connect(node);
        assert_eq!(part(client, "views", "contributions"), contributions, "node {node}");
    }
}

#[test]
fn a_field_tells_what_has_not_been_confirmed() {
    let cluster = Cluster::start(3);
    let mut client = cluster.connect(0);
    for (node, one) in [1, 10, 100].into_iter().enumerate() {
        tell(&mut cluster.connect(node), &[&format!("HINCRBY h views {one}")]);
    }
    cluster.converge();
    let nobody = by_node([(IDS[1], 0), (IDS[2], 0)]);
    eventually("all is confirmed", || part(&mut client, "h views", "unconfirmed") == nobody);
    wait_for_empty_window(&cluster);
    cluster.between(&[2], &[0, 1], Way::Silent);
    // Each write is in a batch of its own, so the batch with `views` is not the first that contains
    // the key.
    for write in ["HINCRBY h other 7", "HINCRBY h views 5", "HINCRBY h views -2", "HINCRBY new n 9"]
    {
        tell(&mut client, &[write]);
        assert_eq!(ask::<i64>(&mut client, "WAIT 1 0"), 1);
    }
    for (field, lacks) in [("h views", 3), ("h other", 7), ("new n", 9)] {
        let one_lacks = by_node([(IDS[1], 0), (IDS[2], lacks)]);
        assert_eq!(part(&mut client, field, "unconfirmed"), one_lacks, "{field}");
    }
    cluster.heal().converge();
    eventually("all is confirmed", || part(&mut client, "h views", "unconfirmed") == nobody);
    let contributions = by_node([(IDS[0], 4), (IDS[1], 10), (IDS[2], 100)]);
    assert_eq!(part(&mut cluster.connect(2), "h views", "contributions"), contributions);
}

#[test]
fn the_latest_increment_is_unconfirmed_before_it_is_in_a_batch() {
    for log in ["no", "yes"] {
        let cluster = Cluster::with(2, &["--appendonly", log]);
        let mut client = cluster.connect(0);
        tell(&mut client, &["INCRBY views 100"]);
        assert_eq!(ask::<i64>(&mut client, "WAIT 1 0"), 1);
        cluster.between(&[1], &[0], Way::Silent);
        let mut both = redis::pipe();
        both.incr("views", 7).ignore().cmd("COUNTER.INFO").arg("views");
        let (mut report,): (HashMap<String, Value>,) = both.query(&mut client).expect("a report");
        let unconfirmed = report.remove("unconfirmed").expect("the field");
        assert_eq!(redis::from_redis_value(unconfirmed).ok(), Some(by_node([(IDS[1], 7)])));
    }
}

#[test]
fn counts_from_before_a_restart_are_not_called_confirmed() {
    let mut cluster = Cluster::with(3, &["--appendonly", "yes"]);
    cluster.between(&[2], &[0, 1], Way::Reset);
    tell(&mut cluster.connect(0), &["INCRBY views 20"]);
    cluster.restart_unconnected(0);
    let mut client = cluster.connect(0);
    tell(&mut client, &["INCRBY views 3"]);
    let mut lacks = |peer: usize| {
        let mut report: HashMap<String, Value> = ask(&mut client, "COUNTER.INFO views");
        let parts = report.remove("unconfirmed").expect("the field");
        let parts: HashMap<String, Option<i64>> = redis::from_redis_value(parts).expect("numbers");
        parts[IDS[peer]]
    };
    eventually("the second node has everything", || lacks(1) == Some(0));
    let of_third = lacks(2);
    assert!(matches!(of_third, None | Some(23)), "{of_third:?}");
    cluster.heal();
    eventually("the third node has everything", || lacks(2) == Some(0));
}

/// Returns a number from a peer's line in INFO.
fn number(peer: &str, field: &str) -> u64 {
    let value = peer.split(',').find_map(|part| part.strip_prefix(field)?.strip_prefix('='));
    let value = value.unwrap_or_else(|| panic!("no {field} in {peer}"));
    value.parse().unwrap_or_else(|_| panic!("{field} is no number in {peer}"))
}

#[test]
fn info_tells_what_a_cut_does() {
    let flags = ["--cluster-node-timeout", "1000", "--cluster-max-stamp-ahead", "300"];
    let cluster = Cluster::with(3, &flags);
    let mut client = cluster.connect(0);
    tell(&mut client, &["SET a 1"]);
    assert_eq!(ask::<i64>(&mut client, "WAIT 2 0"), 2);
    for way in [Way::Reset, Way::Silent] {
        cluster.between(&[2], &[0, 1], way);
        // Each write is in a batch of its own.
        for key in ["a", "b", "c"] {
            tell(&mut client, &[&format!("INCR {key}")]);
            assert_eq!(ask::<i64>(&mut client, "WAIT 1 0"), 1);
        }
        let peer = cluster.peer(0, 2);
        assert!(number(&peer, "unconfirmed_batches") >= 3, "{peer}");
        assert!(number(&peer, "unconfirmed_deltas") >= 3, "{peer}");
        eventually("it lags", || number(&cluster.peer(0, 2), "lag_ms") > 500);
        eventually("it is silent", || number(&cluster.peer(0, 2), "last_contact_ms") > 500);
        eventually("it is down", || cluster.peer(0, 2).contains(",health=down,"));
        let peer = cluster.peer(0, 2);
        let is_closed = peer.contains(",link=down,");
        if way == Way::Reset {
            assert!(is_closed, "{peer}");
        } else {
            // A link that is only silent stays open for a second and a half.
            assert!(!is_closed || number(&peer, "last_contact_ms") >= 1_500, "{peer}");
        }
        eventually("the others are well", || {
            let peer = cluster.peer(0, 1);
            peer.contains(",health=alive,link=up,") && peer.contains(",unconfirmed_deltas=0,")
        });
        tell(&mut client, &["DEL c"]);
        let waiting = || cluster.server(0).info("tombstones_waiting").expect("a field");
        eventually("the dead wait for it", || waiting() != "0");
        cluster.heal().converge();
        for node in 0..3 {
            eventually("all is well again", || {
                let is_well = |peer: &String| {
                    peer.contains(",health=alive,link=up,") && peer.contains(",lag_ms=0,")
                };
                cluster.peers(node).iter().filter(|peer| is_well(peer)).count() == 2
            });
        }
        eventually("the dead are gone", || waiting() == "0");
    }
    let peer = cluster.peer(0, 2);
    assert!(number(&peer, "bytes_in") > 0 && number(&peer, "bytes_out") > 0, "{peer}");
}
