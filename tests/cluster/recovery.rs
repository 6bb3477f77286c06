//! Each disaster of docs/recovery.md happens to a cluster with three groups, and is mended by the
//! shell commands of that page.

mod site;

use crate::clients::{ask, try_ask};
use crate::support::eventually;
use site::Site;

const KEYS: i64 = 60;
/// The nodes of the group `b`.
const OF_B: [u16; 2] = [7004, 7005];

/// Starts the seven nodes, counts 7 on each key, and writes the backup. Most of the count is made
/// before the slots move, so the keys of `b` have counts of nodes that are not in `b`.
fn backed_up() -> Option<Site> {
    let mut site = Site::new()?;
    site.start_nodes();
    count(&site, 7001, 5);
    site.run("headcount rebalance --port 7001");
    count(&site, 7006, 2);
    expect(&site, 7001, |_| 7);
    site.follow("# Recovery", "");
    Some(site)
}

fn count(site: &Site, port: u16, by: i64) {
    let mut client = site.connect(port);
    for key in 0..KEYS {
        let request = format!("ONCE by-{by}-{key} INCRBY k{key} {by}");
        eventually("the count is taken", || try_ask::<i64>(&mut client, &request).is_ok());
    }
    let _: i64 = ask(&mut client, "WAIT 1 0");
}

/// Waits until each key has the value that `wanted` gives for its number. A missing key has 0.
fn expect(site: &Site, port: u16, wanted: impl Fn(i64) -> i64) {
    let mut client = site.connect(port);
    for key in 0..KEYS {
        eventually(&format!("k{key} is {} at {port}", wanted(key)), || {
            let value = try_ask::<Option<i64>>(&mut client, &format!("GET k{key}"));
            value.is_ok_and(|value| value.unwrap_or(0) == wanted(key))
        });
    }
}

/// The numbers of the keys that a node holds.
fn held_by(site: &Site, port: u16) -> Vec<i64> {
    let names: Vec<String> = ask(&mut site.connect(port), "KEYS k*");
    let held: Vec<i64> = names.iter().map(|name| name[1..].parse().expect("a number")).collect();
    assert!(held.len() > 2, "{port} has too few keys for the test");
    held
}

/// Has keys of all groups deleted, and waits until these nodes have dropped the tombstones. From
/// then on they cannot tell what was deleted since the backup.
fn collect_garbage(site: &Site, ports: &[u16]) {
    let mut client = site.connect(7001);
    for key in 0..KEYS {
        // The hash tag puts the key into the shard of the counter.
        let _: () = ask(&mut client, &format!("SET {{k{key}}}session 1"));
        let _: i64 = ask(&mut client, "WAIT 1 0");
        let _: i64 = ask(&mut client, &format!("DEL {{k{key}}}session"));
    }
    for port in ports {
        eventually("the tombstones are collected", || {
            site.info(*port, "tombstones_waiting") == "0"
        });
    }
}

#[test]
fn a_lost_node_is_replaced_in_its_group() {
    let Some(mut site) = backed_up() else { return };
    count(&site, 7001, 1_000);
    let lost = site.lose(&[7005]);
    site.follow("## A node is lost", &lost);
    assert_eq!((site.info(7008, "group"), site.info(7001, "peers")), ("b".into(), "6".into()));
    site.lose(&[7004]);
    expect(&site, 7001, |_| 1_007);
}

#[test]
fn a_lost_group_is_restored_and_the_others_keep_what_they_have() {
    let Some(mut site) = backed_up() else { return };
    let (of_b, deleted) = (held_by(&site, 7004), held_by(&site, 7001)[0]);
    count(&site, 7001, 1_000);
    let _: i64 = ask(&mut site.connect(7001), &format!("DEL k{deleted}"));
    collect_garbage(&site, &[7001, 7004, 7006]);
    let lost = site.lose(&OF_B);
    let said = site.follow("## A group is lost", &lost);
    assert!(said.contains(&format!("Restored {} keys", of_b.len())), "{said}");
    let restored = |key| if of_b.contains(&key) { 7 } else { i64::from(key != deleted) * 1_007 };
    for port in [7001, 7006, 7008, 7009] {
        expect(&site, port, restored);
    }

    // The cluster collects garbage again, and another restore counts nothing twice.
    count(&site, 7009, 10);
    collect_garbage(&site, &[7001, 7008, 7009]);
    site.run("headcount restore counts.hcb --group b --port 7009");
    expect(&site, 7008, |key| restored(key) + 10);
}

#[test]
fn a_group_that_has_started_empty_takes_a_backup_without_being_named() {
    let Some(mut site) = backed_up() else { return };
    let of_b = held_by(&site, 7004);
    let lost = site.lose(&OF_B);
    site.run(&format!("for id in {lost}; do redis-cli -p 7001 CLUSTER FORGET $id; done"));
    site.start_node(7008, "b");
    site.start_node(7009, "b");
    count(&site, 7001, 1_000);
    collect_garbage(&site, &[7001, 7008, 7009]);
    // The node that has joined later has to know of the loss, too.
    site.lose(&[7008]);
    expect(&site, 7001, |key| if of_b.contains(&key) { 1_000 } else { 1_007 });
    site.run("headcount restore counts.hcb --port 7001");
    expect(&site, 7001, |_| 1_007);
}

#[test]
fn a_group_that_has_its_data_keeps_its_deletions() {
    let Some(mut site) = backed_up() else { return };
    let deleted = held_by(&site, 7004)[0];
    let _: i64 = ask(&mut site.connect(7001), &format!("DEL k{deleted}"));
    collect_garbage(&site, &OF_B);
    let said = site.fail("headcount restore counts.hcb --group b --port 7001");
    assert!(said.contains("Not restored: 1 key: deleted since the backup"), "{said}");

    // A group whose nodes were replaced one after the other has lost nothing.
    for (old, new) in [(7004, 7008), (7005, 7009)] {
        site.start_node(new, "b");
        let lost = site.lose(&[old]);
        site.run(&format!("redis-cli -p 7001 CLUSTER FORGET {lost}"));
    }
    expect(&site, 7001, |key| i64::from(key != deleted) * 7);
    site.fail("headcount restore counts.hcb --port 7001");
    expect(&site, 7001, |key| i64::from(key != deleted) * 7);
}

#[test]
fn a_lost_cluster_is_restored_while_clients_use_the_new_one() {
    let Some(mut site) = backed_up() else { return };
    site.lose(&[7001, 7002, 7003, 7004, 7005, 7006, 7007]);
    site.start_nodes();
    site.run("headcount rebalance --port 7001");
    count(&site, 7001, 1_000);
    collect_garbage(&site, &[7001, 7004, 7006]);
    site.follow("## All nodes are lost", "");
    for port in [7002, 7005, 7007] {
        expect(&site, port, |_| 1_007);
    }
}

#[test]
fn a_wrong_flushall_is_undone() {
    let Some(mut site) = backed_up() else { return };
    let _: () = ask(&mut site.connect(7002), "FLUSHALL");
    expect(&site, 7001, |_| 0);
    count(&site, 7001, 1_000);
    let _: i64 = ask(&mut site.connect(7001), "INCR later");
    site.follow("## Keys were deleted by mistake", "");
    for port in [7002, 7005, 7007] {
        expect(&site, port, |_| 7);
        assert_eq!(ask::<i64>(&mut site.connect(port), "GET later"), 1);
    }
}
