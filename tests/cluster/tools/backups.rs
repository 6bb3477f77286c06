//! A backup of one node is restored into a cluster: all nodes get it, and keep what they count
//! meanwhile.

mod lost_group;
mod moment;

use std::fs::File;
use std::process::{Command, Output, Stdio};

use crate::clients::ask;
use crate::groups;
use crate::nodes::Cluster;
use crate::support::{Server, eventually, program};

pub fn try_run(server: &Server, words: &[&str], input: Stdio, out: Stdio) -> Output {
    let mut command = Command::new(program());
    command.args(words).args(["--port", &server.port.to_string()]).env_remove("REDISCLI_AUTH");
    command.stdin(input).stdout(out).stderr(Stdio::piped());
    command.output().expect("the program to run")
}

pub fn run(server: &Server, subcommand: &str, input: Stdio, out: Stdio) {
    let output = try_run(server, &[subcommand], input, out);
    let texts = [&output.stdout[..], &output.stderr].map(String::from_utf8_lossy);
    assert!(output.status.success(), "{subcommand}: {}", texts.concat());
}

#[test]
fn a_lost_cluster_is_restored_into_an_empty_one() {
    let folder = tempfile::TempDir::new().expect("a folder");
    let path = folder.path().join("backup");
    let sum = |cluster: &Cluster, node: usize| -> i64 {
        let mut client = cluster.connect(node);
        (0..500).map(|key| ask::<i64>(&mut client, &format!("INCRBY k{key} 0"))).sum()
    };
    {
        let lost = Cluster::start(3);
        for (node, times) in [(0, 1), (1, 2), (2, 3)] {
            let mut client = lost.connect(node);
            for key in 0..500 {
                let _: i64 = ask(&mut client, &format!("INCRBY k{key} {times}"));
            }
        }
        let _: i64 = ask(&mut lost.connect(1), "SADD online ann bob");
        lost.converge();
        let out = File::create(&path).expect("a file");
        run(lost.server(2), "dump", Stdio::null(), out.into());
    }
    let cluster = Cluster::start(3);
    let counted = std::thread::scope(|scope| {
        let counting = scope.spawn(|| {
            let mut client = cluster.connect(0);
            for key in 0..500 {
                let _: i64 = ask(&mut client, &format!("INCR k{key}"));
            }
            500
        });
        for node in [1, 2] {
            let file = File::open(&path).expect("the backup");
            run(cluster.server(node), "restore", file.into(), Stdio::piped());
        }
        counting.join().expect("no panic")
    });
    cluster.converge();
    for node in 0..3 {
        eventually("all is there", || sum(&cluster, node) == 500 * 6 + counted);
        assert_eq!(ask::<i64>(&mut cluster.connect(node), "SCARD online"), 2);
    }
}

#[test]
fn a_cluster_whose_nodes_were_replaced_in_turn_has_lost_nothing() {
    let (mut cluster, backup) =
        (Cluster::start(1), tempfile::NamedTempFile::new().expect("a file"));
    let _: i64 = ask(&mut cluster.connect(0), "INCRBY usage 7");
    run(cluster.server(0), "dump", Stdio::null(), backup.reopen().expect("a file").into());
    let old: String = ask(&mut cluster.connect(0), "CLUSTER MYID");
    cluster.run(1);
    cluster.converge();
    cluster.stop(0);
    let client = &mut cluster.connect(1);
    let _: () = ask(client, &format!("CLUSTER FORGET {old}"));
    assert_eq!(ask::<i64>(client, "GETDEL usage"), 7);
    eventually("the tombstone is collected", || {
        cluster.server(1).info("tombstones_waiting").as_deref() == Some("0")
    });
    let _: i64 = ask(client, "INCR usage");
    let file = backup.reopen().expect("a file");
    let output = try_run(cluster.server(1), &["restore", "--lost"], file.into(), Stdio::piped());
    assert_eq!(ask::<i64>(client, "GET usage"), 1, "{output:?}");
}

/// Starts two groups that divide 100 counters.
fn divided() -> Cluster {
    let cluster = groups::start(&["main", "b"]);
    (0..100).for_each(|key| _ = ask::<i64>(&mut cluster.connect(0), &format!("INCRBY k{key} 7")));
    groups::give(&cluster, (0, 8_191), 1);
    cluster
}

#[test]
fn keys_that_were_deleted_before_a_move_stay_deleted() {
    let (cluster, backup) =
        (groups::start(&["main", "b"]), tempfile::NamedTempFile::new().expect("a file"));
    let client = &mut cluster.connect(0);
    let _: () = ask(client, "MSET collected ann deleted bob kept eve");
    run(cluster.server(0), "dump", Stdio::null(), backup.reopen().expect("a file").into());
    assert_eq!(ask::<i64>(client, "DEL collected"), 1);
    eventually("the tombstone is collected", || {
        cluster.server(0).info("tombstones_waiting").as_deref() == Some("0")
    });
    assert_eq!(ask::<i64>(client, "DEL deleted"), 1);
    groups::give(&cluster, (0, 16_383), 1);
    let file = backup.reopen().expect("a file");
    let output = try_run(cluster.server(1), &["restore"], file.into(), Stdio::piped());
    let values: Vec<Option<String>> = ask(client, "MGET collected deleted kept");
    assert_eq!(values, [None, None, Some("eve".to_owned())]);
    let said = String::from_utf8_lossy(&output.stdout);
    assert!(said.contains("deleted since the backup"), "{said}");
}

#[test]
fn backups_and_exports_have_the_keys_of_all_groups() {
    let (cluster, folder) = (divided(), tempfile::TempDir::new().expect("a folder"));
    for (save, load) in [("dump", "restore"), ("export", "import")] {
        let path = folder.path().join(save);
        run(cluster.server(0), save, Stdio::null(), File::create(&path).expect("a file").into());
        let other = groups::start(&["main", "b"]);
        groups::give(&other, (4_000, 9_999), 1);
        let words = [load, path.to_str().expect("UTF-8")];
        let output = try_run(other.server(1), &words, Stdio::null(), Stdio::piped());
        assert!(output.status.success(), "{output:?}");
        assert_eq!(groups::keys(&other, 0) + groups::keys(&other, 1), 100, "{save}");
        assert_eq!(ask::<Vec<i64>>(&mut other.connect(0), "MGET k0 k1 k2 k99"), [7; 4]);
    }
}

/// Returns the number of records in which a node has tokens.
fn token_records(cluster: &Cluster, node: usize) -> usize {
    let (mut client, mut cursor, mut count) = (cluster.connect(node), 0, 0);
    loop {
        let (next, pairs): (u64, Vec<Vec<u8>>) = ask(&mut client, &format!("TOKENS.DUMP {cursor}"));
        (cursor, count) = (next, count + pairs.len() / 2);
        if cursor == 0 {
            return count;
        }
    }
}

#[test]
fn retries_do_not_run_again_in_any_group_after_a_restore() {
    let (cluster, folder) = (divided(), tempfile::TempDir::new().expect("a folder"));
    let count = |cluster: &Cluster, node: usize| {
        let mut client = cluster.connect(node);
        for key in 0..100 {
            assert_eq!(ask::<i64>(&mut client, &format!("ONCE t{key} INCR k{key}")), 8);
            assert_eq!(ask::<i64>(&mut client, &format!("GET k{key}")), 8);
        }
    };
    count(&cluster, 1);
    let path = folder.path().join("backup");
    run(cluster.server(0), "dump", Stdio::null(), File::create(&path).expect("a file").into());
    let other = groups::start(&["main", "b"]);
    groups::give(&other, (4_000, 9_999), 1);
    for cluster in [&other, &other, &cluster] {
        run(
            cluster.server(1),
            "restore",
            File::open(&path).expect("a file").into(),
            Stdio::piped(),
        );
        eventually("both groups have the tokens", || {
            token_records(cluster, 0) == token_records(cluster, 1)
        });
        (0..2).for_each(|node| count(cluster, node));
    }
}

#[test]
fn what_would_miss_the_keys_of_a_group_is_refused() {
    let mut cluster = divided();
    let refusal = |cluster: &Cluster, words: &[&str]| {
        let output = try_run(cluster.server(0), words, Stdio::null(), Stdio::piped());
        assert!(!output.status.success(), "{output:?}");
        String::from_utf8_lossy(&output.stderr).into_owned()
    };
    let source = format!("redis://{}", cluster.server(1).address());
    for words in [&["follow", &source][..], &["follow", "--back", &source]] {
        assert!(refusal(&cluster, words).contains("needs a node that has all of them"));
    }
    cluster.kill(1);
    assert!(refusal(&cluster, &["dump"]).starts_with("The keys are divided over groups"));
}

#[test]
fn restore_and_import_stop_at_a_group_that_is_down() {
    let (mut cluster, folder) = (divided(), tempfile::TempDir::new().expect("a folder"));
    let pairs = [("dump", "restore"), ("export", "import")];
    for (save, _) in pairs {
        let file = File::create(folder.path().join(save)).expect("a file");
        run(cluster.server(0), save, Stdio::null(), file.into());
    }
    cluster.kill(1);
    for (save, load) in pairs {
        let path = folder.path().join(save);
        let words = [load, path.to_str().expect("UTF-8")];
        let output = try_run(cluster.server(0), &words, Stdio::null(), Stdio::piped());
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && said.contains("again does no harm"), "{load}: {said}");
    }
}
