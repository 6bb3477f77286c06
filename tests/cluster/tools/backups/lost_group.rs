//! The group `b` loses its data. Only its own backup mends that, and feeds follow their keys.

use super::*;
use crate::clients::{tell, try_ask};
use headcount_base::{EntryId, key_slot};
use redis::Connection;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

const FEED: &str = "hc:feed:room:";
const ROOMS: usize = 20;

fn lose_b(cluster: &mut Cluster, new_id: &str) {
    cluster.kill(1);
    let first = cluster.network.address(0).to_string();
    cluster.run_with(
        1,
        &["--cluster-peer", &first, "--cluster-group", "b", "--cluster-node-id", new_id],
    );
    eventually("the loss is reported", || {
        cluster.server(0).info("data_lost_in").as_deref() == Some("b")
    });
}

/// Returns the error message if the restore fails.
fn restore(cluster: &Cluster, path: &Path, flags: &[&str]) -> Result<(), String> {
    let (words, file) = ([&["restore"], flags].concat(), File::open(path).expect("a backup"));
    let output = try_run(cluster.server(0), &words, file.into(), Stdio::piped());
    output
        .status
        .success()
        .then_some(())
        .ok_or_else(|| String::from_utf8_lossy(&output.stderr).into())
}

#[test]
fn a_backup_names_its_group_and_that_of_another_restores_nothing() {
    let folder = tempfile::TempDir::new().expect("a folder");
    let dir = folder.path().to_str().expect("UTF-8");
    let flags = ["--backup-dir", dir, "--backup-interval", "1", "--backup-keep", "1000"];
    let mut cluster = groups::start_with(&["main", "b"], &flags);
    groups::give(&cluster, (0, 8_191), 1);
    // Each group has one of the keys.
    tell(&mut cluster.connect(0), &["INCR a", "INCR b"]);
    let [of_main, of_b] = ["-main-00000001-", "-b-00000002-"].map(|owner| {
        let is_wanted = |path: &PathBuf| {
            path.to_str().is_some_and(|it| it.contains(owner) && it.ends_with(".hcb"))
        };
        let find = || std::fs::read_dir(dir).ok()?.flatten().map(|it| it.path()).find(is_wanted);
        eventually("the group has a backup", || find().is_some());
        find().expect("a backup")
    });
    let checked = Command::new(program()).arg("check").arg(&of_b).output().expect("a check");
    let said = String::from_utf8_lossy(&checked.stdout);
    assert!(said.contains("node 00000002\nIt is a scheduled backup of group 'b'"), "{said}");
    lose_b(&mut cluster, "2");
    for flags in [&[][..], &["--group", "b"], &["--group", "b", "--new"]] {
        let said = restore(&cluster, &of_main, flags).expect_err("it is the wrong file");
        assert!(said.contains("group 'b'") && said.contains("backup of group 'main'"), "{said}");
    }
    assert!(restore(&cluster, &of_b, &["--group", "main"]).is_err());
    for _ in 0..2 {
        assert_eq!(restore(&cluster, &of_b, &["--group", "b"]), Ok(()));
    }
    assert_eq!(ask::<Vec<i64>>(&mut cluster.connect(0), "MGET a b"), [1, 1]);
}

/// Whether the members whose last event in the feed is a join are exactly those in the rooms.
fn feed_agrees(client: &mut Connection) -> redis::RedisResult<bool> {
    let mut entries: Vec<(String, Vec<String>)> = try_ask(client, &format!("XRANGE {FEED} - +"))?;
    entries.sort_by_key(|(_, fields)| EntryId::parse(fields[9].as_bytes(), 0));
    let events = entries.iter().map(|(_, it)| (format!("{} {}", it[1], it[3]), it[5] == "join"));
    let last: BTreeMap<String, bool> = events.collect();
    for name in
        (0..ROOMS).flat_map(|room| ["ann", "bob", "eve"].map(|it| format!("room:{room} {it}")))
    {
        if try_ask::<bool>(client, &format!("SISMEMBER {name}"))?
            != (last.get(&name) == Some(&true))
        {
            return Ok(false);
        }
    }
    Ok(true)
}

fn the_feed_follows_its_keys(is_feed_lost: bool) {
    let mut cluster = groups::start_with(&["main", "b"], &["--events-prefix", "room:"]);
    let is_lower = (key_slot(FEED.as_bytes()) < 8_192) == is_feed_lost;
    groups::give(&cluster, if is_lower { (0, 8_191) } else { (8_192, 16_383) }, 1);
    let (client, backup) =
        (&mut cluster.connect(0), tempfile::NamedTempFile::new().expect("a file"));
    let settle = |client: &mut Connection, when: &str| {
        eventually(&format!("the feed agrees {when}"), || feed_agrees(client).unwrap_or(false));
    };
    (0..ROOMS).for_each(|room| tell(client, &[&format!("SADD room:{room} ann bob")]));
    settle(client, "at first");
    run(cluster.server(0), "dump", Stdio::null(), backup.reopen().expect("a file").into());
    for room in 0..ROOMS {
        tell(client, &[&format!("SADD room:{room} eve"), &format!("SREM room:{room} bob")]);
    }
    settle(client, "after the backup");
    lose_b(&mut cluster, "2");
    settle(client, "without a restore");
    for flags in [&["--group", "b"][..], &["--group", "b", "--new"]] {
        assert_eq!(restore(&cluster, backup.path(), flags), Ok(()));
        settle(client, &format!("after {flags:?}"));
    }
}

#[test]
fn a_feed_is_corrected_when_its_keys_are_lost() {
    the_feed_follows_its_keys(false);
}

#[test]
fn a_feed_that_is_lost_gets_the_last_events_again() {
    the_feed_follows_its_keys(true);
}

#[test]
fn a_group_with_a_quorum_is_restored_after_a_takeover() {
    let flags = ["--primary-prefix", "*", "--primary-quorum", "yes"];
    let mut cluster = groups::start_with(&["main", "b"], &flags);
    groups::give(&cluster, (0, 8_191), 1);
    let (client, backup) =
        (&mut cluster.connect(0), tempfile::NamedTempFile::new().expect("a file"));
    tell(client, &["INCR a", "INCR b"]);
    run(cluster.server(0), "dump", Stdio::null(), backup.reopen().expect("a file").into());
    lose_b(&mut cluster, "b2");
    let said = restore(&cluster, backup.path(), &["--group", "b"]).expect_err("no majority");
    assert!(said.contains("TAKEOVER") && said.contains("again, with --lost"), "{said}");
    tell(&mut cluster.connect(1), &["CLUSTER FAILOVER TAKEOVER"]);
    assert_eq!(restore(&cluster, backup.path(), &["--group", "b"]), Ok(()));
    assert_eq!(ask::<Vec<i64>>(client, "MGET a b"), [1, 1]);
}

#[test]
fn an_outbox_that_is_gone_since_the_backup_fails_no_restore() {
    let cluster = groups::start_with(&["main", "b"], &[]);
    let (client, backup) =
        (&mut cluster.connect(0), tempfile::NamedTempFile::new().expect("a file"));
    tell(client, &["INCR a", "XADD hc:outbox:{room:1} * member ann"]);
    run(cluster.server(0), "dump", Stdio::null(), backup.reopen().expect("a file").into());
    tell(client, &["DEL hc:outbox:{room:1}"]);
    assert_eq!(restore(&cluster, backup.path(), &[]), Ok(()));
    tell(client, &["DEL a"]);
    assert!(restore(&cluster, backup.path(), &[]).is_err());
}
