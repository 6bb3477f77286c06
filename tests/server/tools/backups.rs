//! `headcount dump`, `headcount restore` and `headcount check` of a backup, on real servers.

mod clock;
mod moment;
mod repeated;
mod results;
mod shared_folder;
mod tokens;
mod unseen;

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime};

use crate::support::{Server, eventually, print, program};
use headcount_client::{Client, Reply};
use rustix::process::Signal;
use tempfile::TempDir;

/// Starts a server with a log, which therefore keeps tombstones, and waits until it is ready.
fn start_with_log() -> Server {
    let server = Server::headcount(&["--appendonly", "yes"]);
    eventually("it has loaded", || ask(&mut server.connect(), "PING") == "PONG");
    server
}

fn ask(client: &mut Client, command: &str) -> String {
    let words: Vec<&str> = command.split(' ').collect();
    print::redis_cli(&client.call(&words).expect("a reply"))
}

fn headcount(server: &Server, arguments: &[&str]) -> Command {
    let mut command = Command::new(program());
    command.args(arguments).args(["--port", &server.port.to_string()]).env_remove("REDISCLI_AUTH");
    command
}

/// Returns the output of a process, standard output first.
fn output_text(output: &Output) -> String {
    [&output.stdout[..], &output.stderr].map(String::from_utf8_lossy).concat()
}

fn dump(server: &Server, path: &Path) {
    let out = File::create(path).expect("a file");
    let output = headcount(server, &["dump"]).stdout(out).output().expect("the program to run");
    assert!(output.status.success(), "{}", output_text(&output));
}

fn restore(server: &Server, path: &Path, flags: &[&str]) -> Output {
    let mut command = headcount(server, &[&["restore"], flags].concat());
    command.stdin(File::open(path).expect("a file")).output().expect("the program to run")
}

fn restored(server: &Server, path: &Path, flags: &[&str]) -> String {
    let output = restore(server, path, flags);
    assert!(output.status.success(), "{}", output_text(&output));
    output_text(&output)
}

/// Returns the digest of everything that users see in all databases.
fn digest(server: &Server) -> String {
    ask(&mut server.connect(), "DEBUG DIGEST")
}

fn backup(folder: &TempDir) -> PathBuf {
    folder.path().join("backup")
}

/// Writes keys of every kind to two databases.
fn fill(server: &Server) {
    let mut client = server.connect();
    for number in 0..3_000 {
        ask(&mut client, &format!("INCRBY count:{number} {}", number + 1));
    }
    for command in [
        "SET text hello",
        "SET gone soon PX 1",
        "INCRBYFLOAT float 1.25",
        "SADD set a b c",
        "SREM set b",
        "SADDEX online 10000 ann bob",
        "EXPIREAT online 4102444800",
        "SELECT 3",
        "SET count:1 other",
        "INCR only",
    ] {
        ask(&mut client, command);
    }
}

#[test]
fn restoring_a_backup_twice_counts_nothing_twice() {
    let (server, folder) = (start_with_log(), TempDir::new().expect("a folder"));
    let path = backup(&folder);
    fill(&server);
    dump(&server, &path);
    let checked = Command::new(program()).arg("check").arg(&path).output().expect("a check");
    assert!(checked.status.success() && output_text(&checked).contains("a backup of 3,006 keys"));
    let again = start_with_log();
    for _ in 0..2 {
        let text = restored(&again, &path, &[]);
        assert!(text.starts_with("Restored 3,006 keys from "), "{text}");
        assert_eq!(digest(&again), digest(&server));
    }
    ask(&mut again.connect(), "INCR count:7");
    restored(&again, &path, &[]);
    assert_eq!(
        ask(&mut again.connect(), "GET count:7"),
        "\"9\"",
        "increments continue from the restored value"
    );
}

#[test]
fn a_server_without_log_and_peers_accepts_only_restore_new() {
    let (server, folder) = (start_with_log(), TempDir::new().expect("a folder"));
    let path = backup(&folder);
    fill(&server);
    dump(&server, &path);
    let memory_only = Server::headcount(&[]);
    let refused = restore(&memory_only, &path, &[]);
    assert!(!refused.status.success());
    assert!(
        output_text(&refused)
            .contains("Not restored: 3,006 keys: the server keeps nothing on disk"),
        "{}",
        output_text(&refused)
    );
    ask(&mut memory_only.connect(), "SET text overwritten");
    for _ in 0..2 {
        restored(&memory_only, &path, &["--new"]);
        assert_eq!(digest(&memory_only), digest(&server));
    }
    let few = Server::headcount(&["--databases", "2"]);
    let refused = restore(&few, &path, &["--new"]);
    let text = output_text(&refused);
    assert!(text.contains("Not restored: 2 keys: the server has no such database"), "{text}");
    assert!(!refused.status.success() && text.starts_with("Restored 3,004 keys"), "{text}");
}

#[test]
fn restore_reports_recently_deleted_keys_as_not_restored() {
    let (server, folder) = (start_with_log(), TempDir::new().expect("a folder"));
    let path = backup(&folder);
    let mut client = server.connect();
    for command in ["SET a 1", "SET b 2", "SADD c x", "SET d 4"] {
        ask(&mut client, command);
    }
    dump(&server, &path);
    ask(&mut client, "DEL d");
    let refused = restore(&server, &path, &[]);
    let text = output_text(&refused);
    assert!(!refused.status.success() && text.starts_with("Restored 3 keys from "), "{text}");
    assert!(text.contains("\n  3 of them were there, and keep what has changed since"), "{text}");
    assert!(text.contains("Not restored: 1 key: deleted since the backup"), "{text}");
    ask(&mut client, "FLUSHALL");
    let refused = restore(&server, &path, &[]);
    let text = output_text(&refused);
    assert!(!refused.status.success() && text.starts_with("Restored 0 keys from "), "{text}");
    assert!(text.contains("Not restored: 4 keys: deleted since the backup"), "{text}");
    assert!(text.contains("`headcount restore --new` writes them again"), "{text}");
    let text = restored(&server, &path, &["--new"]);
    assert!(text.starts_with("Restored 4 keys from "), "{text}");
    assert_eq!(ask(&mut client, "DBSIZE"), "(integer) 4");
}

#[test]
fn restore_refuses_and_lists_keys_whose_tombstones_were_collected() {
    let (server, folder) = (start_with_log(), TempDir::new().expect("a folder"));
    let path = backup(&folder);
    fill(&server);
    dump(&server, &path);
    let mut client = server.connect();
    ask(&mut client, "DEL count:5");
    ask(&mut client, "INCR count:6");
    // Tombstones are not collected for some time after each restore, so an attempt that comes too
    // early makes the next wait longer.
    let tries = [3, 12, 12, 24].into_iter().map(|seconds| {
        std::thread::sleep(Duration::from_secs(seconds));
        restore(&server, &path, &[])
    });
    let refused = tries.into_iter().find(|output| !output.status.success());
    let refused = refused.expect("it is collected");
    let text = output_text(&refused);
    assert!(text.starts_with("Restored 3,005 keys"), "the existing keys count as restored: {text}");
    assert!(text.contains("Not restored: 1 key: deleted since the backup"), "{text}");
    assert!(text.contains("\n  'count:5'\n"), "{text}");
    assert_eq!(ask(&mut client, "EXISTS count:5"), "(integer) 0");
    restored(&server, &path, &["--new"]);
    assert_eq!(ask(&mut client, "GET count:5"), "\"6\"");
    assert_eq!(ask(&mut client, "GET count:6"), "\"7\"", "the later increment is overwritten");
}

#[test]
fn increments_during_a_restore_are_kept() {
    let (server, folder) = (start_with_log(), TempDir::new().expect("a folder"));
    let path = backup(&folder);
    fill(&server);
    dump(&server, &path);
    let (again, is_over) = (start_with_log(), AtomicBool::new(false));
    let counted = std::thread::scope(|scope| {
        let counting = scope.spawn(|| {
            let (mut client, mut times) = (again.connect(), 0);
            while !is_over.load(Ordering::Relaxed) || times < 3_000 {
                ask(&mut client, &format!("INCR count:{}", times % 3_000));
                times += 1;
            }
            times
        });
        for _ in 0..2 {
            restored(&again, &path, &[]);
        }
        is_over.store(true, Ordering::Relaxed);
        counting.join().expect("no panic")
    });
    let mut client = again.connect();
    let sum: i64 = (0..3_000)
        .map(|number| {
            let value = ask(&mut client, &format!("GET count:{number}"));
            value.trim_matches('"').parse::<i64>().expect("a number")
        })
        .sum();
    assert_eq!(sum, (1..=3_000).sum::<i64>() + counted);
}

#[test]
fn a_damaged_backup_is_refused_before_anything_is_restored() {
    let (server, folder) = (start_with_log(), TempDir::new().expect("a folder"));
    let path = backup(&folder);
    fill(&server);
    dump(&server, &path);
    let whole = fs::read(&path).expect("a backup");
    let again = start_with_log();
    let mut flipped = whole.clone();
    flipped[whole.len() / 2] ^= 1;
    let damaged = [
        (&whole[..whole.len() - 1], "the data is incomplete"),
        (&whole[..100], "the data is incomplete"),
        (&flipped[..], "the checksum does not match"),
        (
            &b"REDIS0011 and so on, with more than a header has"[..],
            "is not a backup of `headcount dump`",
        ),
    ];
    for (bytes, problem) in damaged {
        fs::write(&path, bytes).expect("a file");
        let refused = restore(&again, &path, &[]);
        let text = output_text(&refused);
        assert!(!refused.status.success() && text.contains(problem), "{text}");
        let checked = Command::new(program()).arg("check").arg(&path).output().expect("a check");
        assert!(
            !checked.status.success() && output_text(&checked).contains(problem),
            "{}",
            output_text(&checked)
        );
    }
    assert_eq!(ask(&mut again.connect(), "DBSIZE"), "(integer) 0");
    // A pipe cannot be read twice. So everything before the damage is restored, and the output
    // reports how much that is.
    let mut piped = headcount(&again, &["restore"]);
    piped.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = piped.spawn().expect("the program to run");
    let mut input = child.stdin.take().expect("its input");
    input.write_all(&whole[..whole.len() - 1]).expect("a pipe");
    drop(input);
    let output = child.wait_with_output().expect("its end");
    let text = output_text(&output);
    assert!(!output.status.success() && text.contains("the data is incomplete"), "{text}");
    assert!(text.contains("3,006 keys had been restored before that"), "{text}");
    assert_eq!(digest(&again), digest(&server));
}

#[test]
fn dump_without_a_password_fails_with_a_reason() {
    let server = Server::headcount(&["--requirepass", "secret"]);
    let output = headcount(&server, &["dump"]).output().expect("the program to run");
    assert!(
        !output.status.success() && output_text(&output).contains("needs a password"),
        "{}",
        output_text(&output)
    );
    assert!(output.stdout.is_empty(), "no backup is begun");
    let output = headcount(&server, &["dump", "--pass", "secret"]).output().expect("the program");
    assert!(output.status.success(), "{}", output_text(&output));
    let mut client = server.connect();
    client.call(&["AUTH", "secret"]).expect("a reply");
    let refused = client.call(&["RESTORE", "k", "0", "x", "MERGE"]).expect("a reply");
    assert!(matches!(refused, Reply::Error(_)));
}

/// The complete backups in a directory, and the others.
fn backups(folder: &Path) -> (Vec<PathBuf>, usize) {
    let entries = fs::read_dir(folder).into_iter().flatten();
    let paths = entries.map(|entry| entry.expect("an entry").path());
    let (mut whole, rest): (Vec<_>, Vec<_>) =
        paths.partition(|path| path.extension().is_some_and(|extension| extension == "hcb"));
    whole.sort();
    (whole, rest.len())
}

#[test]
fn the_server_writes_backups_and_keeps_the_latest() {
    let flags = ["--backup-interval", "1", "--backup-keep", "2", "--requirepass", "secret"];
    let server = Server::headcount(&[&flags[..], &["--appendonly", "yes"]].concat());
    let mut client = server.connect_early();
    assert_eq!(ask(&mut client, "AUTH secret"), "OK");
    eventually("it has loaded", || ask(&mut client, "PING") == "PONG");
    ask(&mut client, "SADD online ann bob");
    let (folder, mut seen) = (server.path("backups"), std::collections::BTreeSet::new());
    eventually("four were written", || {
        ask(&mut client, "INCR views");
        seen.extend(backups(&folder).0);
        seen.len() == 4
    });
    eventually("two are left", || backups(&folder).0.len() == 2);
    ask(&mut client, "SET last 1");
    let known = backups(&folder).0;
    eventually("a later one is complete", || {
        backups(&folder).0.iter().all(|path| !known.contains(path))
    });
    let latest = backups(&folder).0.pop().expect("a backup");
    let other = start_with_log();
    restored(&other, &latest, &[]);
    let mut of_other = other.connect();
    assert_eq!(ask(&mut of_other, "GET last"), "\"1\"");
    assert_eq!(ask(&mut of_other, "SCARD online"), "(integer) 2");
    let info = ask(&mut client, "INFO persistence");
    assert!(info.contains("headcount_last_backup_status:ok"), "{info}");
    // A file takes the place of the directory, so the next backup fails.
    fs::remove_dir_all(&folder).expect("a directory");
    fs::write(&folder, "").expect("a file");
    eventually("the failure is shown", || {
        ask(&mut client, "INFO persistence").contains("headcount_last_backup_status:err")
    });
}

/// A backup of nothing would be the only one for a day, or displace those of the data.
#[test]
fn backups_begin_when_there_is_something_to_back_up() {
    let place = TempDir::new().expect("a temporary directory");
    let (dir, folder) = (place.path().to_str().expect("a path"), place.path().join("backups"));
    let start = |interval: &str| {
        Server::headcount(&["--dir", dir, "--backup-interval", interval, "--appendonly", "yes"])
    };
    let count = || backups(&folder).0.len();
    let server = start("2");
    eventually("the server has begun to count the time", || folder.is_dir());
    std::thread::sleep(Duration::from_secs(4));
    assert_eq!(count(), 0, "there are no keys");
    let mut client = server.connect();
    ask(&mut client, "INCR views");
    eventually("the key is saved", || count() > 0);
    assert!(server.signal(Signal::TERM).success());
    let saved = count();
    // Restarts neither cause a backup nor put it off.
    let server = start("100000");
    std::thread::sleep(Duration::from_secs(3));
    assert_eq!(count(), saved, "the latest is recent");
    assert!(server.signal(Signal::TERM).success());
    for path in backups(&folder).0 {
        let file = File::options().append(true).open(path).expect("a file");
        file.set_modified(SystemTime::now() - Duration::from_secs(200_000)).expect("a time");
    }
    let server = start("100000");
    eventually("the next is due", || count() > saved);
    let shown = server.info("headcount_last_backup_time").expect("a time");
    assert_ne!(shown, "0");
}

/// Such as one that got a `backup-interval` only now.
#[test]
fn a_server_that_already_has_data_backs_it_up_at_once() {
    let place = TempDir::new().expect("a temporary directory");
    let flags = ["--dir", place.path().to_str().expect("a path"), "--appendonly", "yes"];
    let server = Server::headcount(&flags);
    ask(&mut server.connect(), "INCR views");
    assert!(server.signal(Signal::TERM).success());
    let _server = Server::headcount(&[&flags[..], &["--backup-interval", "100000"]].concat());
    let folder = place.path().join("backups");
    eventually("there is a backup", || backups(&folder).0.len() == 1);
}

#[test]
fn a_key_whose_members_have_all_expired_is_no_failure() {
    let (server, folder) = (start_with_log(), TempDir::new().expect("a folder"));
    let client = &mut server.connect();
    ask(client, "SADDEX online 2 ann");
    dump(&server, &backup(&folder));
    eventually("ann has expired", || {
        client.call(&["EXISTS", "online"]).ok() == Some(Reply::Integer(0))
    });
    for flags in [&[][..], &["--new"]] {
        restored(&start_with_log(), &backup(&folder), flags);
    }
}

#[test]
fn restoring_a_backup_without_keys_fails() {
    let (server, folder) = (start_with_log(), TempDir::new().expect("a folder"));
    dump(&server, &backup(&folder));
    for flags in [&[][..], &["--new"], &["--lost"]] {
        let output = restore(&server, &backup(&folder), flags);
        assert!(!output.status.success() && output_text(&output).contains("has no keys"));
    }
}

#[test]
fn a_feed_that_is_overwritten_gets_the_last_events_of_later_keys_again() {
    let (server, folder) =
        (Server::headcount(&["--events-prefix", "k"]), TempDir::new().expect("a folder"));
    let client = &mut server.connect();
    ask(client, "SELECT 2");
    for (key, length) in [("k1", "(integer) 1"), ("k2", "(integer) 2")] {
        dump(&server, &backup(&folder));
        ask(client, &format!("SADD {key} ann"));
        eventually("ann has joined", || ask(client, "XLEN hc:feed:k") == length);
    }
    restored(&server, &backup(&folder), &["--new"]);
    eventually("the feed has k2", || ask(client, "XRANGE hc:feed:k - +").contains("k2"));
    assert_eq!(ask(client, "XLEN hc:feed:k"), "(integer) 2");
}

#[test]
fn events_are_not_imported_into_a_server_that_records() {
    let (server, folder) =
        (Server::headcount(&["--events-prefix", "k"]), TempDir::new().expect("a folder"));
    let client = &mut server.connect();
    ask(client, "XADD hc:feed:k * a b");
    let export = headcount(&server, &["export"]).output().expect("an export");
    fs::write(backup(&folder), export.stdout).expect("a file");
    let import = || {
        headcount(&server, &["import", "--replace"])
            .arg(backup(&folder))
            .output()
            .expect("an import")
    };
    assert!(output_text(&import()).contains("unset events-prefix"));
    client.call(&["CONFIG", "SET", "events-prefix", ""]).expect("a reply");
    assert!(import().status.success());
}
