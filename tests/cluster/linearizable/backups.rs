//! Backups have the linearizable keys, and a restore turns none of them back.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use redis::Value;
use tempfile::TempDir;

use super::voters::Voters;
use crate::clients::{ask, tell, try_ask};
use crate::support::{Server, eventually, program};
use crate::tools::backups::try_run;

/// Runs a subcommand, and returns whether it has succeeded and what it has printed.
fn run(server: &Server, words: &[&str], input: Stdio, out: Stdio) -> (bool, String) {
    let output = try_run(server, words, input, out);
    let text = [&output.stdout[..], &output.stderr].map(String::from_utf8_lossy).concat();
    (output.status.success(), text)
}

fn dump(server: &Server, path: &Path) -> (bool, String) {
    run(server, &["dump"], Stdio::null(), File::create(path).expect("a file").into())
}

fn restore(server: &Server, path: &Path, flags: &[&str]) -> (bool, String) {
    let file = File::open(path).expect("a backup");
    run(server, &[&["restore"], flags].concat(), file.into(), Stdio::piped())
}

fn check(path: &Path) -> String {
    let output = Command::new(program()).arg("check").arg(path).output().expect("a run");
    let text = [&output.stdout[..], &output.stderr].map(String::from_utf8_lossy).concat();
    assert_eq!(output.status.success(), !text.contains("is incomplete"), "{text}");
    text
}

#[track_caller]
fn assert_says((has_succeeded, text): (bool, String), succeeds: bool, part: &str) {
    assert!(has_succeeded == succeeds && text.contains(part), "{text}");
}

fn values(voters: &Voters) -> Vec<Option<i64>> {
    ask(&mut voters.connect(0), "MGET exact:invoice exact:voucher")
}

#[test]
fn new_voters_get_values_expiry_times_limits_and_tokens() {
    let (mut lost, folder) = (Voters::start(3, &[]), TempDir::new().expect("a folder"));
    let path = folder.path().join("backup");
    // The node that dumps has missed all writes, and lists more keys than a page has.
    lost.cluster.kill(0);
    lost.until_done(1, "ONCE first INCRBY exact:invoice 41");
    let pairs: String = (0..600).map(|key| format!(" exact:{{{}}}{key} {key}", key % 3)).collect();
    let limit = "LIMIT exact:seats 3 900 BY 2";
    for command in [&format!("MSET{pairs}"), "SET exact:lock ann EX 900", "SET exact:voucher 5"] {
        eventually("it is written", || try_ask::<()>(&mut lost.connect(1), command).is_ok());
    }
    lost.until_done(1, "ONCE spend GETDEL exact:voucher");
    eventually("the seats are taken", || {
        try_ask::<()>(&mut lost.connect(1), &format!("ONCE book {limit}")).is_ok()
    });
    lost.run(0);
    lost.cluster.wait_for_links();
    lost.cluster.kill(2);
    assert_says(dump(lost.cluster.server(0), &path), true, "Linearizable: 604 keys");
    assert!(check(&path).contains("Linearizable: 604 keys"));
    drop(lost);

    let voters = Voters::start(3, &[]);
    let report = "Linearizable keys: 603 restored, 1 expired or deleted";
    assert_says(restore(voters.cluster.server(1), &path, &[]), true, report);
    let client = &mut voters.connect(2);
    assert_eq!(ask::<i64>(client, "ONCE first INCRBY exact:invoice 41"), 41);
    assert_eq!(ask::<i64>(client, "ONCE spend GETDEL exact:voucher"), 5);
    assert_eq!(values(&voters), [Some(41), None]);
    assert!((1..=900).contains(&ask::<i64>(client, "TTL exact:lock")));
    assert_eq!(ask::<Vec<i64>>(client, limit)[..2], [0, 1]);
    let names: String = (0..600).map(|key| format!(" exact:{{{}}}{key}", key % 3)).collect();
    assert!(ask::<Vec<i64>>(client, &format!("MGET{names}")).into_iter().eq(0..600));
}

#[test]
fn no_restore_turns_a_key_back() {
    let (source, other) = (Voters::start(1, &[]), Voters::start(1, &[]));
    let folder = TempDir::new().expect("a folder");
    let path = folder.path().join("backup");
    tell(&mut source.connect(0), &["MSET exact:invoice 41 exact:voucher 5"]);
    assert_says(dump(source.cluster.server(0), &path), true, "Linearizable: 2 keys");
    assert_says(restore(other.cluster.server(0), &path, &[]), true, "2 restored");
    for voters in [&source, &other] {
        let server = voters.cluster.server(0);
        tell(&mut voters.connect(0), &["INCR exact:invoice"]);
        assert_says(restore(server, &path, &[]), true, "2 kept as they are");
        tell(&mut voters.connect(0), &["DEL exact:voucher"]);
        assert_says(restore(server, &path, &["--lost"]), false, "deleted since the backup");
        assert_eq!(values(voters), [Some(42), None]);
        assert_says(restore(server, &path, &["--new"]), true, "1 restored, 1 kept");
        assert_eq!(values(voters), [Some(42), Some(5)]);
    }
    let early = Voters::start(1, &[]);
    tell(&mut early.connect(0), &["INCR exact:invoice"]);
    assert_says(restore(early.cluster.server(0), &path, &[]), false, "before the restore");
    assert_eq!(values(&early), [Some(1), Some(5)]);
    let plain = Server::headcount(&["--appendonly", "yes"]);
    crate::clients::connect(&plain);
    assert_says(restore(&plain, &path, &[]), false, "linearizable-prefix is not set");
    let refused = try_ask::<Value>(&mut early.connect(0), "LINEARIZABLE.RESTORE exact:a nonsense");
    assert!(refused.is_err_and(|error| error.to_string().contains("Bad data format")));
}

#[test]
fn without_a_majority_a_backup_fails_and_has_all_other_keys() {
    let folder = TempDir::new().expect("a folder");
    let mut voters = Voters::start(2, &["--linearizable-timeout", "500"]);
    voters.incr_until_done(0, "exact:invoice");
    voters.cluster.stop(0);
    let dir = folder.path().to_str().expect("UTF-8");
    voters.run_with(0, &["--backup-interval", "1", "--backup-keep", "1", "--backup-dir", dir]);
    let file = |extension: &str| -> Option<PathBuf> {
        let paths = fs::read_dir(dir).expect("a folder").map(|it| it.expect("a file").path());
        paths.filter(|path| path.extension().is_some_and(|it| it == extension)).max()
    };
    // A server that has only linearizable keys is backed up too.
    eventually("a backup is written", || {
        file("hcb").is_some_and(|path| check(&path).contains("Linearizable: 1 key"))
    });
    tell(&mut voters.connect(0), &["INCR views"]);
    voters.cluster.kill(1);
    let (server, path) = (voters.cluster.server(0), folder.path().join("backup"));
    assert_says(dump(server, &path), false, "no majority of their voters");
    let text = check(&path);
    assert!(text.contains("of 1 keys") && text.contains("lacks linearizable keys"), "{text}");
    let other = Server::headcount(&[]);
    assert_says(restore(&other, &path, &["--new"]), false, "lacks linearizable keys");
    assert_eq!(ask::<i64>(&mut crate::clients::connect(&other), "GET views"), 1);
    eventually("the failure is shown", || {
        server.info("headcount_last_backup_status").as_deref() == Some("err")
    });
    assert!(check(&file("incomplete").expect("a file")).contains("lacks linearizable keys"));
    assert!(check(&file("hcb").expect("a file")).contains("Linearizable: 1 key"));
}
