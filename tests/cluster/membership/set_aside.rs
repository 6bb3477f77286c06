//! A removed node, or one on an old copy of its disk, merges nothing, and keeps its files.

use std::path::PathBuf;
use std::process::{Command, Stdio};

use tempfile::TempDir;

use crate::clients::{ask, members, tell, try_ask};
use crate::groups;
use crate::membership::old_copies::{copy_of, logging_in};
use crate::nodes::Cluster;
use crate::proxy::Way;
use crate::support::{Server, eventually, program, show};
use crate::tools::backups::try_run;
use crate::tools::overview::{await_overview, await_problem};

const SOON: [&str; 2] = ["--cluster-max-stamp-ahead", "300"];

fn folders<const N: usize>() -> [TempDir; N] {
    [(); N].map(|()| TempDir::new().expect("a folder"))
}

fn run(cluster: &mut Cluster, node: usize, folder: &TempDir, flags: &[&str]) {
    let peer = cluster.network.address(usize::from(node == 0)).to_string();
    cluster.run_with(node, &[&logging_in(folder)[..], &["--cluster-peer", &peer], flags].concat());
}

fn run_all(cluster: &mut Cluster, folders: &[TempDir]) {
    folders.iter().enumerate().for_each(|(node, folder)| run(cluster, node, folder, &[]));
    cluster.wait_for_links();
}

fn folders_aside(folder: &TempDir) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(folder.path()).expect("a folder").flatten();
    let aside = entries.filter(|it| it.file_name().to_string_lossy().starts_with("set-aside-"));
    aside.map(|entry| entry.path()).collect()
}

fn await_collection(cluster: &Cluster, nodes: &[usize]) {
    for node in nodes {
        eventually("the deletions are collected", || {
            cluster.server(*node).info("tombstones_waiting").as_deref() == Some("0")
        });
    }
}

fn await_on_all(cluster: &Cluster, command: &str, expected: &[Option<i64>]) {
    for node in cluster.running() {
        let mut client = cluster.connect(node);
        eventually(&format!("node {node} answers {command} with {expected:?}"), || {
            try_ask::<Vec<Option<i64>>>(&mut client, command).is_ok_and(|it| it == expected)
        });
    }
}

#[test]
fn a_removed_node_joins_empty_and_its_files_can_be_read() {
    for disk in [&[][..], &["--appendonly", "no", "--save", "3600 1"]] {
        let (mut cluster, folders) = (Cluster::planned(&SOON), folders::<3>());
        run_all(&mut cluster, &folders[..2]);
        run(&mut cluster, 2, &folders[2], disk);
        cluster.wait_for_links();
        let mut away = cluster.connect(2);
        tell(
            &mut away,
            &["INCRBY views 10", "INCRBY visits 10", "SADD online ann bob", "WAIT 2 0"],
        );
        cluster.between(&[2], &[0, 1], Way::Reset);
        tell(&mut away, &["INCRBY views 100"]);
        tell(&mut cluster.connect(0), &["DEL visits", "SREM online bob", "CLUSTER FORGET 3"]);
        await_collection(&cluster, &[0]);
        cluster.heal().wait_for_links();
        await_on_all(&cluster, "MGET views visits", &[Some(10), None]);
        assert_eq!(members(&mut cluster.connect(2), "online"), ["ann"]);

        let [aside] = &folders_aside(&folders[2])[..] else { panic!("not one folder") };
        await_problem(&cluster, 2, "data-set-aside", "set-aside-");
        await_problem(&cluster, 0, "peer-troubled", "set-aside-");
        let old =
            Server::headcount(&["--dir", aside.to_str().expect("UTF-8"), "--appendonly", "yes"]);
        assert_eq!(
            ask::<Vec<i64>>(&mut crate::clients::connect(&old), "MGET views visits"),
            [110, 10]
        );
        let mut compare = Command::new(program());
        compare.args(["compare", &format!("redis://127.0.0.1:{}", old.port)]);
        let output = compare.args(["--port", &cluster.server(0).port.to_string()]).output();
        let listed = String::from_utf8(output.expect("the program to run").stdout).expect("text");
        assert!(["views", "visits", "online"].iter().all(|key| listed.contains(key)), "{listed}");

        drop(old);
        std::fs::remove_dir_all(aside).expect("the folder is deleted");
        await_overview(&cluster, 2, "the problem ends", |it| !it.to_string().contains("set-aside"));
        cluster.restart(2);
        await_on_all(&cluster, "MGET views visits", &[Some(10), None]);
    }
}

/// Node 1 gets its verdict first. Once it is empty, only the other removed node has data for it.
#[test]
fn nodes_that_were_removed_together_bring_back_no_write() {
    let (mut cluster, folders) = (Cluster::planned(&SOON), folders::<3>());
    run_all(&mut cluster, &folders);
    tell(&mut cluster.connect(0), &["INCR views", "WAIT 2 0"]);
    cluster.between(&[0], &[1, 2], Way::Reset);
    tell(&mut cluster.connect(2), &["INCRBY views 100", "WAIT 1 0"]);
    tell(&mut cluster.connect(0), &["CLUSTER FORGET 2", "CLUSTER FORGET 3"]);
    let obstacle = folders[1].path().join("setting-aside.tmp");
    std::fs::write(&obstacle, "").expect("a file");
    cluster.between(&[0], &[1], Way::Open);
    let log = || std::fs::read_to_string(folders[1].path().join("log")).expect("a log");
    eventually("the node has its verdict", || log().contains("Cannot set"));
    cluster.between(&[0], &[1], Way::Reset);
    std::fs::remove_file(obstacle).expect("the file is deleted");
    eventually("the node has met the other removed one", || {
        let reply = show(&cluster.server(1).connect_early().call(&["GET", "views"]));
        assert!(!reply.contains("101"), "{reply}");
        log().contains("has given up its data")
    });
    cluster.heal().wait_for_links();
    await_on_all(&cluster, "MGET views", &[Some(1)]);
}

#[test]
fn a_node_that_cannot_set_its_files_aside_waits_until_it_can() {
    let (mut cluster, folders) = (Cluster::planned(&SOON), folders::<2>());
    run_all(&mut cluster, &folders);
    tell(&mut cluster.connect(1), &["INCRBY views 10", "WAIT 1 0"]);
    let obstacle = folders[1].path().join("setting-aside.tmp");
    std::fs::write(&obstacle, "").expect("a file");
    cluster.between(&[0], &[1], Way::Reset);
    tell(&mut cluster.connect(0), &["CLUSTER FORGET 2"]);
    cluster.heal();
    let log = || std::fs::read_to_string(folders[1].path().join("log")).expect("a log");
    let failures = || log().matches("Cannot set").count();
    eventually("the failure is logged", || failures() > 0);
    std::thread::sleep(std::time::Duration::from_secs(3));
    assert_eq!(failures(), 1);
    assert_eq!(cluster.server(1).info("loading").as_deref(), Some("1"));
    std::fs::remove_file(obstacle).expect("the file is deleted");
    await_on_all(&cluster, "MGET views", &[Some(10)]);
    assert_eq!(folders_aside(&folders[1]).len(), 1);
}

/// No running node has met the node since its copy was made.
#[test]
fn an_old_disk_brings_nothing_back_after_a_stop_of_all_nodes() {
    let (mut cluster, mut folders) = (Cluster::planned(&SOON), folders::<3>());
    run_all(&mut cluster, &folders);
    tell(&mut cluster.connect(2), &["INCRBY kept 5", "INCRBY billed 7", "WAITAOF 1 2 0"]);
    let old = copy_of(&folders[2]);
    tell(&mut cluster.connect(0), &["GETDEL billed", "WAITAOF 1 2 0"]);
    await_collection(&cluster, &[0, 1, 2]);
    (0..3).for_each(|node| cluster.stop(node));
    folders[2] = old;
    run_all(&mut cluster, &folders);
    await_on_all(&cluster, "MGET kept billed", &[Some(5), None]);
    assert_eq!(folders.each_ref().map(|it| folders_aside(it).len()), [0, 0, 1]);
}

/// The snapshots are from different moments, and each group has collected deletions in between.
#[test]
fn all_nodes_start_from_snapshots_of_their_volumes() {
    let (mut cluster, folders) = (Cluster::planned(&SOON), folders::<3>());
    let run_groups = |cluster: &mut Cluster, folders: &[TempDir; 3]| {
        for (node, group) in ["main", "main", "b"].into_iter().enumerate() {
            run(cluster, node, &folders[node], &["--cluster-group", group]);
        }
        cluster.wait_for_links();
    };
    run_groups(&mut cluster, &folders);
    groups::give(&cluster, (0, 8_191), 2);
    // The keys with {a} stay in the group main, and those with {b} are in the group b.
    let snapshots = [2, 0, 1].map(|node| {
        tell(&mut cluster.connect(0), &["INCR {a}views", "SET {a}session 1", "DEL {a}session"]);
        tell(&mut cluster.connect(2), &["INCR {b}views", "SET {b}session 1", "DEL {b}session"]);
        tell(&mut cluster.connect(0), &["WAITAOF 1 1 0"]);
        tell(&mut cluster.connect(2), &["WAITAOF 1 0 0"]);
        await_collection(&cluster, &[0, 1, 2]);
        copy_of(&folders[node])
    });
    (0..3).for_each(|node| cluster.stop(node));
    let [of_2, of_0, of_1] = snapshots;
    let snapshots = [of_0, of_1, of_2];
    run_groups(&mut cluster, &snapshots);
    await_on_all(&cluster, "MGET {a}views {b}views {a}session", &[Some(3), Some(1), None]);
    tell(&mut cluster.connect(2), &["INCR {b}views", "DEL {a}views"]);
    await_on_all(&cluster, "MGET {a}views {b}views", &[None, Some(2)]);
    await_collection(&cluster, &[0, 1, 2]);
}

/// The node meets its own group first, and fetches all that the other group has confirmed.
#[test]
fn an_old_disk_brings_back_no_key_of_a_slot_that_has_moved() {
    let (mut cluster, mut folders) = (Cluster::planned(&SOON), folders::<3>());
    run_all(&mut cluster, &folders[..2]);
    run(&mut cluster, 2, &folders[2], &["--cluster-group", "b"]);
    cluster.wait_for_links();
    tell(&mut cluster.connect(1), &["INCRBY {b}gone 5", "INCRBY {b}reset 5", "WAITAOF 1 1 0"]);
    let copy = copy_of(&folders[1]);
    groups::give(&cluster, (0, 8_191), 2);
    eventually("the old group has dropped its keys", || groups::keys(&cluster, 0) == 0);
    tell(&mut cluster.connect(2), &["DEL {b}gone {b}reset", "INCR {b}reset"]);
    await_collection(&cluster, &[2]);
    cluster.stop(1);
    folders[1] = copy;
    cluster.between(&[1], &[2], Way::Reset);
    run(&mut cluster, 1, &folders[1], &[]);
    tell(&mut cluster.connect(0), &["INCR {a}views"]);
    await_on_all(&cluster, "MGET {a}views", &[Some(1)]);
    cluster.heal().wait_for_links();
    eventually("the old copy has dropped its keys", || groups::keys(&cluster, 1) == 1);
    await_on_all(&cluster, "MGET {b}gone {b}reset", &[None, Some(1)]);
}

/// The absent member does not know that the node has left, nor what was deleted since.
#[test]
fn a_node_that_has_left_brings_nothing_back_through_an_absent_member() {
    let (mut cluster, folders) = (Cluster::planned(&SOON), folders::<3>());
    run_all(&mut cluster, &folders);
    tell(&mut cluster.connect(0), &["INCR views", "WAITAOF 1 2 0"]);
    cluster.stop(1);
    tell(&mut cluster.connect(2), &["SET session 1"]);
    eventually("the node may leave", || {
        try_ask::<()>(&mut cluster.connect(2), "CLUSTER LEAVE 600").is_ok()
    });
    cluster.stop(2);
    cluster.stop(0);
    [1, 2].into_iter().for_each(|node| run(&mut cluster, node, &folders[node], &[]));
    eventually("the files are set aside", || folders_aside(&folders[2]).len() == 1);
    await_on_all(&cluster, "MGET views session", &[Some(1), None]);
}

/// Follows the manual's advice for a node that has the only copy of its keys.
fn restore_only_copy(cluster: &Cluster, from: usize, to: usize) {
    let folder = TempDir::new().expect("a folder");
    let path = folder.path().join("counts.hcb");
    let file = std::fs::File::create(&path).expect("a file");
    let dumped =
        try_run(cluster.server(from), &["dump", "--own-group"], Stdio::null(), file.into());
    let words = ["restore", path.to_str().expect("UTF-8"), "--lost"];
    for output in [dumped, try_run(cluster.server(to), &words, Stdio::null(), Stdio::piped())] {
        assert!(output.status.success(), "{output:?}");
    }
}

#[test]
fn a_removed_node_does_not_wait_for_a_new_one_that_lacks_its_keys() {
    let mut cluster = groups::start(&["main", "main", "b"]);
    groups::give(&cluster, (0, 99), 2);
    tell(&mut cluster.connect(0), &["INCRBY views 5", "WAIT 1 0"]);
    cluster.between(&[1], &[0, 2, 3], Way::Reset);
    cluster.kill(0);
    tell(&mut cluster.connect(2), &["CLUSTER FORGET 1", "CLUSTER FORGET 2"]);
    cluster.run_with(3, &["--cluster-peer", &cluster.network.address(2).to_string()]);
    eventually("the new node knows who was removed", || {
        cluster.peers(3).len() == 1 && cluster.peer(3, 2).contains(",link=up,")
    });
    cluster.heal();
    await_problem(&cluster, 1, "forgotten", "only copy");
    cluster.between(&[1], &[2], Way::Reset);
    restore_only_copy(&cluster, 1, 3);
    assert_eq!(ask::<i64>(&mut cluster.connect(3), "GET views"), 5);
}

/// Returns a cluster whose node 0 has removed the nodes 1 and 2, which have the only copy of a key.
fn with_a_removed_group() -> Cluster {
    let cluster = groups::start(&["main", "b", "b"]);
    tell(&mut cluster.connect(0), &["INCRBY moved 5"]);
    groups::give(&cluster, (0, 16_383), 1);
    eventually("the old group has dropped its keys", || groups::keys(&cluster, 0) == 0);
    cluster.between(&[0], &[1, 2], Way::Reset);
    // A node that still heard of the first removal would be a member with a copy of the key.
    eventually("the links are down", || {
        cluster.peers(0).iter().all(|it| it.contains(",link=down,"))
    });
    tell(&mut cluster.connect(0), &["CLUSTER FORGET 2", "CLUSTER FORGET 3"]);
    cluster.heal();
    for node in [1, 2] {
        await_problem(&cluster, node, "forgotten", "only copy");
        assert_eq!(ask::<i64>(&mut cluster.connect(node), "GET moved"), 5);
    }
    cluster
}

#[test]
fn a_node_that_knows_of_its_removal_gives_its_keys_to_no_new_node() {
    let mut cluster = with_a_removed_group();
    let removed = cluster.network.address(1).to_string();
    cluster.run_with(3, &["--cluster-group", "b", "--cluster-peer", &removed]);
    eventually("the new node says why it cannot join", || {
        let reply = show(&cluster.server(3).connect_early().call(&["GET", "moved"]));
        assert!(reply.contains("LOADING"), "{reply}");
        reply.contains("was removed from its cluster")
    });
}

#[test]
fn a_removed_group_keeps_the_only_copy_of_its_keys() {
    let mut cluster = with_a_removed_group();
    cluster.run_with(
        3,
        &["--cluster-group", "b", "--cluster-peer", &cluster.network.address(0).to_string()],
    );
    eventually("the group answers", || {
        try_ask::<i64>(&mut cluster.connect(0), "INCRBY moved 0").is_ok()
    });
    restore_only_copy(&cluster, 1, 0);
    [1, 2].into_iter().for_each(|node| cluster.kill(node));
    await_on_all(&cluster, "MGET moved", &[Some(5)]);
}

#[test]
fn sides_that_have_removed_each_other_keep_their_data() {
    let cluster = Cluster::start(2);
    tell(&mut cluster.connect(0), &["INCR views", "WAIT 1 0"]);
    cluster.between(&[0], &[1], Way::Reset);
    tell(&mut cluster.connect(0), &["INCRBY views 10", "CLUSTER FORGET 2"]);
    tell(&mut cluster.connect(1), &["INCRBY views 100", "CLUSTER FORGET 1"]);
    cluster.heal();
    for (node, views) in [(0, 11), (1, 101)] {
        let other = cluster.network.address(1 - node);
        let meet = format!("CLUSTER MEET {} {}", other.ip(), other.port());
        _ = try_ask::<()>(&mut cluster.connect(node), &meet);
        await_problem(&cluster, node, "forgotten", "stay apart");
        assert_eq!(ask::<i64>(&mut cluster.connect(node), "GET views"), views);
    }
}
