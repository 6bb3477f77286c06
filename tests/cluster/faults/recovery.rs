//! Each disaster of docs/operate/recovery.md happens to a cluster with three groups, and is mended
//! by the shell commands of that page. `headcount status` is asked before, during and after it.

mod site;

use crate::clients::{ask, try_ask};
use crate::support::eventually;
use headcount_needs::needs;
use serde_json::Value;
use site::Site;

const KEYS: i64 = 60;
/// The nodes of the group `b`.
const OF_B: [u16; 2] = [7004, 7005];

/// Starts the seven nodes, counts 7 on each key, and writes the backup. Most of the count is made
/// before the slots move, so the keys of `b` have counts of nodes that are not in `b`.
fn backed_up() -> Site {
    let mut site = Site::new();
    site.start_nodes();
    count(&site, 7001, 5);
    site.run("headcount rebalance --port 7001");
    count(&site, 7006, 2);
    expect(&site, 7001, |_| 7);
    site.follow("# Recovery", "");
    expect_well(&site, 7001, KEYS);
    site
}

/// Waits until `headcount status` reports exactly these problems, these groups that are not ok, and
/// this number of keys. Returns its output.
fn expect_status(site: &Site, port: u16, problems: &[&str], groups: &[&str], keys: i64) -> Value {
    let (mut status, mut seen) = (Value::Null, String::new());
    let wanted = format!("{problems:?} {groups:?} {keys}");
    eventually(&format!("the status at {port} is {wanted}"), || {
        let is_well;
        (is_well, status) = site.status(port);
        let list = |name: &str| status[name].as_array().into_iter().flatten();
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        // A busy machine may rightly be reported, which has nothing to do with the disaster.
        let relevant = list("problems").filter(|it| !it.to_string().contains("The disk is slow"));
        // The manual's cluster has groups of two, which lose their majority with one node.
        let lacks_majority = |it: &Value| text(&it["title"]).contains("no primary with a majority");
        let relevant = relevant.filter(|it| problems.is_empty() || !lacks_majority(it));
        let kinds = relevant.map(|it| text(&it["kind"])).filter(|kind| kind != "group-of-two");
        let kinds = Vec::from_iter(kinds);
        let states = list("groups").filter(|it| it["state"] != "ok");
        let states: Vec<_> =
            states.map(|it| text(&it["name"]) + " " + &text(&it["state"])).collect();
        let now = format!("{kinds:?} {states:?} {}", status["totals"]["keys"]);
        if now != seen {
            println!("status at {port}: {now}");
            seen = now;
        }
        seen == wanted && is_well == (list("problems").count() == 0)
    });
    status
}

fn expect_well(site: &Site, port: u16, keys: i64) {
    expect_status(site, port, &[], &[], keys);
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
    let mut client = site.connect(port);
    let _: () = ask(&mut client, "READONLY");
    let names: Vec<String> = ask(&mut client, "KEYS k*");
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

#[needs("redis-cli")]
#[test]
fn a_lost_node_is_replaced_in_its_group() {
    let mut site = backed_up();
    count(&site, 7001, 1_000);
    let lost = site.lose(&[7005]);
    expect_status(&site, 7001, &["peer-away", "single-copy"], &["b degraded"], KEYS);
    site.follow_and_check("## A node is lost", &lost, "redis-cli", |site| {
        expect_status(site, 7008, &["peer-away"], &["b degraded"], KEYS);
    });
    expect_well(&site, 7001, KEYS);
    assert_eq!((site.info(7008, "group"), site.info(7001, "peers")), ("b".into(), "6".into()));
    site.lose(&[7004]);
    expect(&site, 7001, |_| 1_007);
}

#[needs("redis-cli")]
#[test]
fn a_lost_group_is_restored_and_the_others_keep_what_they_have() {
    let mut site = backed_up();
    let (of_b, deleted) = (held_by(&site, 7004), held_by(&site, 7001)[0]);
    count(&site, 7001, 1_000);
    let _: i64 = ask(&mut site.connect(7001), &format!("DEL k{deleted}"));
    collect_garbage(&site, &[7001, 7004, 7006]);
    let lost = site.lose(&OF_B);
    let left = KEYS - 1 - of_b.len() as i64;
    expect_status(&site, 7001, &["group-down", "peer-away"], &["b down"], left);
    let said = site.follow_and_check("## A group is lost", &lost, "headcount restore", |site| {
        for port in [7001, 7008] {
            let status =
                expect_status(site, port, &["data-lost", "peer-away"], &["b data-lost"], left);
            assert_eq!(status["problems"][0]["command"], "headcount restore BACKUP --group b");
        }
    });
    assert!(said.contains(&format!("Restored {} keys", of_b.len())), "{said}");
    let restored = |key| if of_b.contains(&key) { 7 } else { i64::from(key != deleted) * 1_007 };
    for port in [7001, 7006, 7008, 7009] {
        expect(&site, port, restored);
        expect_well(&site, port, KEYS - 1);
    }

    // The cluster collects garbage again, and another restore counts nothing twice.
    count(&site, 7009, 10);
    collect_garbage(&site, &[7001, 7008, 7009]);
    site.run("headcount restore counts.hcb --group b --port 7009");
    expect(&site, 7008, |key| restored(key) + 10);
    expect_resets_to_last(&mut site, &[7008, 7009]);
}

/// Has clients delete the counters and count from scratch, and checks that `restore --group b` does
/// not add the counts of the backup.
fn expect_resets_to_last(site: &mut Site, ports: &[u16]) {
    let mut client = site.connect(7001);
    for key in 0..KEYS {
        let _: i64 = ask(&mut client, &format!("DEL k{key}"));
    }
    collect_garbage(site, ports);
    count(site, 7001, 50);
    site.fail("headcount restore counts.hcb --group b --port 7001");
    expect(site, 7001, |_| 50);
}

#[needs("redis-cli")]
#[test]
fn a_lost_group_that_was_overwritten_does_not_count_the_backup_again() {
    let mut site = backed_up();
    let lost = site.lose(&OF_B);
    site.run(&format!("for id in {lost}; do redis-cli -p 7001 CLUSTER FORGET $id; done"));
    site.start_node(7008, "b");
    site.start_node(7009, "b");
    site.run("headcount restore counts.hcb --new --group b --port 7001");
    expect_well(&site, 7001, KEYS);
    // The keys are refused if their tombstones are collected by now, and else stay as they are.
    site.run("headcount restore counts.hcb --group b --port 7001 || true");
    expect(&site, 7001, |_| 7);
    expect_resets_to_last(&mut site, &[7008, 7009]);
}

#[needs("redis-cli")]
#[test]
fn a_group_that_has_started_empty_takes_a_backup_without_being_named() {
    let mut site = backed_up();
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
    let problems = ["peer-away", "single-copy"];
    expect_status(&site, 7001, &[&["data-lost"], &problems[..]].concat(), &["b data-lost"], KEYS);
    site.run("redis-cli -p 7009 CLUSTER FAILOVER TAKEOVER");
    site.run("headcount restore counts.hcb --port 7001");
    expect(&site, 7001, |_| 1_007);
    expect_status(&site, 7001, &problems, &["b degraded"], KEYS);
}

#[needs("redis-cli")]
#[test]
fn a_loss_outlasts_a_later_backup_and_a_move_and_ends_with_a_restart() {
    let mut site = backed_up();
    let lost = site.lose(&OF_B);
    site.run(&format!("for id in {lost}; do redis-cli -p 7001 CLUSTER FORGET $id; done"));
    site.start_node(7008, "b");
    site.start_node(7009, "b");
    count(&site, 7001, 1_000);
    site.run("headcount dump --port 7001 > later.hcb");
    let said = site.fail("headcount restore later.hcb --group b --port 7001");
    assert!(said.contains("the data of group 'b' is still lost"), "{said}");
    let said = site.fail("headcount rebalance --drain b --port 7001");
    assert!(said.contains("No slots move while the data of group 'b' is lost"), "{said}");
    let new = site.info(7008, "node_id");
    site.run(&format!("redis-cli -p 7001 CLUSTER MIGRATESLOTS SLOTSRANGE 0 99 NODE {new}"));
    eventually("the slots have moved", || site.info(7001, "slots_moving") == "0");
    for port in [7008, 7009, 7001] {
        expect_status(&site, port, &["data-lost"], &["b data-lost"], KEYS);
    }
    let info = |site: &Site| ask::<String>(&mut site.connect(7001), "INFO replication");
    assert!(info(&site).contains("data_lost_in:b\r\n"));
    site.restart(7009);
    for port in [7008, 7001] {
        expect_well(&site, port, KEYS);
    }
    assert!(info(&site).contains("data_lost_in:\r\n"));
}

#[needs("redis-cli")]
#[test]
fn a_loss_that_a_restart_has_hidden_is_stated() {
    let mut site = backed_up();
    let lost = site.lose(&OF_B);
    site.run(&format!("for id in {lost}; do redis-cli -p 7001 CLUSTER FORGET $id; done"));
    site.start_node(7008, "b");
    site.start_node(7009, "b");
    count(&site, 7001, 1_000);
    site.restart(7009);
    for port in [7008, 7001] {
        expect_well(&site, port, KEYS);
    }
    let said = site.fail("headcount restore counts.hcb --group b --port 7001");
    assert!(said.contains("docs/operate/recovery.md#a-group-is-lost"), "{said}");
    site.run("headcount restore counts.hcb --group b --lost --port 7001");
    expect(&site, 7001, |_| 1_007);
}

#[needs("redis-cli")]
#[test]
fn a_group_that_has_its_data_keeps_its_deletions() {
    let mut site = backed_up();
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
    expect_well(&site, 7001, KEYS - 1);
    for options in ["", "--group b"] {
        site.fail(&format!("headcount restore counts.hcb {options} --port 7001"));
        expect(&site, 7001, |key| i64::from(key != deleted) * 7);
    }
}

#[needs("redis-cli")]
#[test]
fn a_lost_cluster_is_restored_while_clients_use_the_new_one() {
    let mut site = backed_up();
    site.lose(&[7001, 7002, 7003, 7004, 7005, 7006, 7007]);
    let (is_well, status) = site.status(7001);
    assert!(!is_well && status["status"] == "unknown", "{status}");
    site.start_nodes();
    site.run("headcount rebalance --port 7001");
    // A new cluster cannot know that there was an earlier one.
    expect_well(&site, 7001, 0);
    count(&site, 7001, 1_000);
    collect_garbage(&site, &[7001, 7004, 7006]);
    site.follow("## All nodes are lost", "");
    for port in [7002, 7005, 7007] {
        expect(&site, port, |_| 1_007);
        expect_well(&site, port, KEYS);
    }
}

#[needs("redis-cli")]
#[test]
fn a_wrong_flushall_is_undone() {
    let mut site = backed_up();
    let _: () = ask(&mut site.connect(7002), "FLUSHALL");
    expect(&site, 7001, |_| 0);
    expect_well(&site, 7001, 0);
    count(&site, 7001, 1_000);
    let _: i64 = ask(&mut site.connect(7001), "INCR later");
    site.follow("## Keys were deleted by mistake", "");
    for port in [7002, 7005, 7007] {
        expect(&site, port, |_| 7);
        assert_eq!(ask::<i64>(&mut site.connect(port), "GET later"), 1);
        expect_well(&site, port, KEYS + 1);
    }
}
