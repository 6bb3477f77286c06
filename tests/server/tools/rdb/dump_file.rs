//! The server keeps `dump.rdb` up to date for backup jobs that copy it.

use std::process::{Command, Stdio};
use std::{fs, io};

use rustix::process::Signal;
use tempfile::TempDir;

use crate::support::{Running, Server, eventually, free_port, print, program};
use crate::tools::rdb::migrate::start;
use crate::tools::rdb::properties::{forged, text};

const LOG: &[&str] = &["--appendonly", "yes"];

fn ask(server: &Server, command: &str) -> String {
    let words: Vec<&str> = command.split(' ').collect();
    print::redis_cli(&server.connect().call(&words).expect("a reply"))
}

fn snapshot(server: &Server, command: &str) {
    assert!(ask(server, command).starts_with("Background"));
    eventually("the snapshot has ended", || {
        server.info("rdb_bgsave_in_progress").as_deref() == Some("0")
    });
}

/// Starts another server on a copy of the file.
fn restored(folder: &TempDir) -> (Server, TempDir) {
    let other = TempDir::new().expect("a folder");
    fs::copy(folder.path().join("dump.rdb"), other.path().join("dump.rdb")).expect("a copy");
    (start(&other, LOG), other)
}

fn saved_views(folder: &TempDir) -> String {
    let (server, _folder) = restored(folder);
    ask(&server, "GET views")
}

#[test]
fn bgsave_writes_a_file_with_all_deadlines_and_limits() {
    let folder = TempDir::new().expect("a folder");
    let server = start(&folder, LOG);
    for command in [
        "SET session x PXAT 4000000000123",
        "SADDEX online 1000 ann",
        "ZADD board 1 ann 2 bob",
        "EXPIREMEMBER board ann 1000",
        "HSETEX hash EX 1000 FIELDS 1 f 1",
        "XADD stream 1-1 f v",
        "LIMIT seats 5 3600 BY 2",
    ] {
        assert!(!ask(&server, command).starts_with("(error)"), "{command}");
    }
    snapshot(&server, "BGREWRITEAOF");
    assert!(!folder.path().join("dump.rdb").exists(), "nobody has saved yet");
    snapshot(&server, "BGSAVE");
    let (other, _folder) = restored(&folder);
    for question in [
        "PEXPIRETIME session",
        "SPEXPIRETIME online MEMBERS 1 ann",
        "HPEXPIRETIME hash FIELDS 1 f",
        "XLEN stream",
        "TYPE seats",
        "LIMIT seats 5 3600 BY 3",
    ] {
        let first_lines = |server| ask(server, question).lines().take(2).collect::<String>();
        assert_eq!(first_lines(&other), first_lines(&server), "{question}");
    }
    assert_ne!(ask(&other, "TTL board ann"), "(integer) -1");
}

#[test]
fn the_file_of_redis_is_set_aside_and_every_snapshot_updates_the_new_one() {
    let folder = TempDir::new().expect("a folder");
    let version = (250, [text(b"redis-ver"), text(b"7.0.15")].concat());
    let original = forged(10, &[version, (0, [text(b"views"), text(b"1")].concat())]);
    fs::write(folder.path().join("dump.rdb"), &original).expect("a file");
    let server = start(&folder, LOG);
    for expected in ["\"2\"", "\"3\""] {
        ask(&server, "INCR views");
        snapshot(&server, "BGREWRITEAOF");
        assert_eq!(saved_views(&folder), expected);
        assert_eq!(fs::read(folder.path().join("dump.rdb.redis")).expect("a file"), original);
    }
    ask(&server, "CONFIG SET export-redis-data no");
    ask(&server, "INCR views");
    assert_eq!(ask(&server, "SAVE"), "OK");
    assert_eq!(saved_views(&folder), "\"3\"");
}

#[test]
fn a_file_that_redis_has_written_since_the_last_start_is_not_ignored() {
    let folder = TempDir::new().expect("a folder");
    let of_redis = |views: &[u8]| {
        let version = (250, [text(b"redis-ver"), text(b"7.0.15")].concat());
        let bytes = forged(10, &[version, (0, [text(b"views"), text(views)].concat())]);
        fs::write(folder.path().join("dump.rdb"), bytes).expect("a file");
    };
    of_redis(b"1");
    for expected in ["(integer) 2", "(integer) 3"] {
        let server = start(&folder, LOG);
        assert_eq!(ask(&server, "INCR views"), expected);
        assert!(server.signal(Signal::TERM).success());
    }
    of_redis(b"7");
    let mut command = Command::new(program());
    command.args(["--port", &free_port().to_string(), "--dir"]).arg(folder.path());
    let mut refused = Running(command.stderr(Stdio::piped()).spawn().expect("a process"));
    assert!(!refused.end().success());
    let said = io::read_to_string(refused.0.stderr.take().expect("a pipe")).expect("text");
    assert!(said.contains("dump.rdb since this server's last start"), "{said}");

    // The file that was set aside in the first move stays.
    fs::write(folder.path().join("dump.rdb.redis"), "earlier").expect("a file");
    let server = start(&folder, &["--appendonly", "yes", "--import-redis-data", "no"]);
    assert_eq!(ask(&server, "SAVE"), "OK");
    assert_eq!(fs::read(folder.path().join("dump.rdb.redis")).expect("a file"), b"earlier");
    assert!(folder.path().join("dump.rdb.redis.redis").exists());
}

#[test]
fn a_shutdown_that_saves_updates_the_file_although_there_is_a_log() {
    for (flags, command) in
        [(&[][..], &["SHUTDOWN", "SAVE"][..]), (&["--save", "3600 1"], &["SHUTDOWN"])]
    {
        let folder = TempDir::new().expect("a folder");
        let server = start(&folder, &[LOG, flags].concat());
        ask(&server, "INCR views");
        assert!(server.connect().call(command).is_err(), "the connection ends");
        assert!(server.end().success());
        assert_eq!(saved_views(&folder), "\"1\"");
    }
}

#[test]
fn a_save_fails_if_the_file_cannot_be_written_but_writes_go_on() {
    let folder = TempDir::new().expect("a folder");
    let server = start(&folder, &["--appendonly", "no", "--save", "3600 1000"]);
    fs::create_dir(folder.path().join("dump.rdb")).expect("an obstacle");
    assert!(ask(&server, "SAVE").starts_with("(error)"));
    assert_eq!(server.info("rdb_last_bgsave_status").as_deref(), Some("err"));
    assert_eq!(ask(&server, "INCR views"), "(integer) 1");
    fs::remove_dir(folder.path().join("dump.rdb")).expect("its removal");
    assert_eq!(ask(&server, "SAVE"), "OK");
    assert_eq!(saved_views(&folder), "\"1\"");
}
