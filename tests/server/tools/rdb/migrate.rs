//! Headcount imports the data that Redis has left in the directory, at its first start only
//! (docs/operate/migrate.md).

use headcount_needs::needs;
use std::fs;
use std::io::{self, Seek};
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Command, Stdio};

use headcount_client::Client;
use rustix::process::Signal;
use tempfile::TempDir;

use crate::support::{Running, Server, eventually, free_port, print, program};
use crate::tools::rdb::fixtures;
use crate::tools::rdb::imports::show;
use crate::tools::rdb::originals::run;
use crate::tools::rdb::properties::{forged, text};

/// Starts Headcount in a directory, and waits until it serves clients.
pub(super) fn start(folder: &TempDir, flags: &[&str]) -> Server {
    let server = Server::headcount(&[&["--dir", name(folder)], flags].concat());
    let mut client = server.connect_early();
    eventually("it serves", || {
        print::redis_cli(&client.call(&["PING"]).expect("a reply")) == "PONG"
    });
    server
}

fn name(folder: &TempDir) -> &str {
    folder.path().to_str().expect("a path")
}

fn fill(client: &mut Client) {
    for command in [
        "SET text hello",
        "INCRBY count 41",
        "SET session 1 PXAT 4000000000000",
        "SADD set a b c",
        "HSET hash f 1 g two",
        "ZADD zset 1.5 a -inf b",
        "RPUSH list a b 3",
        "PFADD visitors ann bob",
        "SETBIT bits 70 1",
        "SELECT 2",
        "SET other 1",
        "SELECT 0",
    ] {
        run(client, &command.split(' ').collect::<Vec<_>>());
    }
    let library = "#!lua name=limiter\nredis.register_function('take', function() return 1 end)";
    run(client, &["FUNCTION", "LOAD", library]);
}

/// Fills a redis-server in this directory, stops it, and returns the digest of its data.
fn left_by_redis(folder: &TempDir, flags: &[&str]) -> String {
    let redis = Server::redis(&[&["--dir", name(folder), "--save", "3600 1"], flags].concat());
    let mut client = redis.connect();
    fill(&mut client);
    let digest = show(&mut client, &["DEBUG", "DIGEST"]);
    redis.signal(Signal::TERM);
    digest
}

#[needs("redis-server")]
#[test]
fn only_the_first_start_imports_the_data_of_redis() {
    // Once with snapshots alone, as in Redis's default configuration, and once with a log.
    for flags in [&["--appendonly", "no", "--save", "3600 1"][..], &["--appendonly", "yes"]] {
        let folder = TempDir::new().expect("a folder");
        let digest = left_by_redis(&folder, flags);
        let server = start(&folder, flags);
        let mut client = server.connect();
        assert_eq!(show(&mut client, &["DEBUG", "DIGEST"]), digest, "{flags:?}");
        assert_eq!(show(&mut client, &["FCALL", "take", "0"]), "(integer) 1");
        run(&mut client, &["DEL", "text"]);
        run(&mut client, &["INCR", "count"]);
        server.signal(Signal::TERM);
        for _ in 0..2 {
            let server = start(&folder, flags);
            let mut client = server.connect();
            let values = show(&mut client, &["MGET", "text", "count"]);
            assert_eq!(values, "1) (nil)\n2) \"42\"", "{flags:?}");
            run(&mut client, &["FLUSHALL"]);
            run(&mut client, &["SET", "count", "42"]);
            server.signal(Signal::TERM);
        }
    }
}

/// Like Redis, a server that saves nothing reads dump.rdb again at every start.
#[needs("redis-server")]
#[test]
fn a_server_without_persistence_imports_at_every_start() {
    let folder = TempDir::new().expect("a folder");
    let digest = left_by_redis(&folder, &[]);
    for _ in 0..2 {
        let server = start(&folder, &["--appendonly", "no", "--save", ""]);
        let mut client = server.connect();
        assert_eq!(show(&mut client, &["DEBUG", "DIGEST"]), digest);
        run(&mut client, &["FLUSHALL"]);
        server.signal(Signal::TERM);
    }
    let server = start(&folder, &["--appendonly", "yes", "--import-redis-data", "no"]);
    assert_eq!(show(&mut server.connect(), &["DBSIZE"]), "(integer) 0");
}

pub(super) fn write_dump(folder: &Path, value: &str) -> Vec<u8> {
    let bytes = forged(10, &[(0, [text(b"key"), text(value.as_bytes())].concat())]);
    fs::write(folder.join("dump.rdb"), &bytes).expect("a file");
    bytes
}

/// After an interrupted import, the directory contains a file `import-unfinished` and a part of the
/// data. A new import replaces that part.
#[test]
fn an_interrupted_import_starts_over() {
    let folder = TempDir::new().expect("a folder");
    let server = start(&folder, &["--appendonly", "yes"]);
    let mut client = server.connect();
    run(&mut client, &["SET", "part", "1"]);
    run(&mut client, &["SET", "key", "old"]);
    server.signal(Signal::TERM);
    write_dump(folder.path(), "new");
    fs::write(folder.path().join("import-unfinished"), "").expect("a mark");
    for _ in 0..2 {
        let server = start(&folder, &["--appendonly", "yes"]);
        let mut client = server.connect();
        assert_eq!(show(&mut client, &["MGET", "part", "key"]), "1) (nil)\n2) \"new\"");
        assert!(!folder.path().join("import-unfinished").exists());
        server.signal(Signal::TERM);
    }
}

/// Starts a server that has to end by itself with an error, and returns its messages.
fn refusal(folder: &TempDir) -> String {
    refusal_with(folder, &[])
}

fn refusal_with(folder: &TempDir, flags: &[&str]) -> String {
    let mut messages = tempfile::tempfile().expect("a file");
    let mut command = Command::new(program());
    command.args([
        "--dir",
        name(folder),
        "--port",
        &free_port().to_string(),
        "--appendonly",
        "yes",
    ]);
    command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(messages.try_clone().expect("a file"));
    assert!(!Running(command.args(flags).spawn().expect("the program")).end().success());
    messages.rewind().expect("a file");
    io::read_to_string(messages).expect("text")
}

/// Root may read everything, so links stand in for missing permissions. The older `dump.rdb` must
/// not take the place of the log.
#[test]
fn a_log_that_cannot_be_read_stops_the_start_until_it_can() {
    let (folder, volume) = (TempDir::new().expect("a folder"), TempDir::new().expect("a folder"));
    write_dump(folder.path(), "old");
    let (link, target) = (folder.path().join("appendonlydir"), volume.path().join("log"));
    let expect = |reason: &str| {
        let said = refusal(&folder);
        assert!(said.contains("appendonlydir") && said.contains(reason), "{said}");
    };
    symlink(&target, &link).expect("a link");
    expect("the target of this link is missing");
    symlink(&link, &target).expect("a loop");
    expect("symbolic links");
    fs::remove_file(&target).and_then(|()| fs::create_dir(&target)).expect("a folder");
    let set = "*3\r\n$3\r\nSET\r\n$3\r\nkey\r\n$3\r\nnew\r\n";
    fs::write(target.join("appendonly.aof.1.base.aof"), set).expect("a file");
    expect("appendonly.aof.manifest: No such file");
    let parts = "file appendonly.aof.1.base.aof seq 1 type b\nfile later.aof seq 1 type i\n";
    fs::write(target.join("appendonly.aof.manifest"), parts).expect("a file");
    expect("later.aof: No such file");
    fs::write(target.join("later.aof"), "").expect("a file");
    let server = start(&folder, &["--appendonly", "yes"]);
    assert_eq!(show(&mut server.connect(), &["GET", "key"]), "\"new\"");
}

#[test]
fn a_link_to_a_missing_file_is_not_taken_for_an_absent_one() {
    for file in ["dump.rdb", "appendonly.aof"] {
        let folder = TempDir::new().expect("a folder");
        symlink("unmounted", folder.path().join(file)).expect("a link");
        let said = refusal(&folder);
        assert!(said.contains(&format!("{file}: the target of this link is missing")), "{said}");
        drop(start(&folder, &["--appendonly", "yes", "--import-redis-data", "no"]));
    }
}

#[test]
fn a_node_does_not_replace_an_identity_that_it_cannot_reach() {
    let (folder, port) = (TempDir::new().expect("a folder"), free_port().to_string());
    symlink("unmounted", folder.path().join(format!("node-{port}.id"))).expect("a link");
    let said = refusal_with(&folder, &["--cluster-port", &port]);
    assert!(said.contains(&format!("node-{port}.id")), "{said}");
}

#[test]
fn check_and_repair_do_not_pass_over_a_voters_log_that_they_cannot_reach() {
    let folder = TempDir::new().expect("a folder");
    start(&folder, &["--appendonly", "yes"]).signal(Signal::TERM);
    symlink("unmounted", folder.path().join("linearizable")).expect("a link");
    let repaired = format!("{}/repaired", name(&folder));
    for words in [&["check", name(&folder)][..], &["repair", name(&folder), &repaired]] {
        let output = Command::new(program()).args(words).output().expect("the program");
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && said.contains("linearizable: the target"), "{said}");
    }
}

#[test]
fn types_that_headcount_lacks_stop_the_start() {
    let folder = TempDir::new().expect("a folder");
    fs::copy(fixtures::path("redis-8.8-module.rdb"), folder.path().join("dump.rdb"))
        .expect("a copy");
    let said = refusal(&folder);
    assert!(
        said.contains("types that the server lacks") && said.contains("--accept-loss"),
        "{said}"
    );
}

/// If the server started with a part of the data, users could believe that all of it is there.
#[test]
fn a_damaged_file_stops_the_start_until_it_is_replaced() {
    let folder = TempDir::new().expect("a folder");
    let whole = write_dump(folder.path(), "whole");
    fs::write(folder.path().join("dump.rdb"), &whole[..whole.len() - 9]).expect("a file");
    for _ in 0..2 {
        let stderr = refusal(&folder);
        assert!(stderr.contains("dump.rdb, byte 20: the file ends in the middle"), "{stderr}");
        assert!(stderr.contains("`import-redis-data no`"), "{stderr}");
    }
    fs::write(folder.path().join("dump.rdb"), &whole).expect("a file");
    let server = start(&folder, &["--appendonly", "yes"]);
    assert_eq!(show(&mut server.connect(), &["GET", "key"]), "\"whole\"");
}

/// With `import-redis-data no` the server starts empty, and keeps what is written from then on.
#[test]
fn disabling_the_import_discards_an_interrupted_one() {
    let folder = TempDir::new().expect("a folder");
    let server = start(&folder, &["--appendonly", "yes"]);
    run(&mut server.connect(), &["SET", "part", "1"]);
    server.signal(Signal::TERM);
    write_dump(folder.path(), "unwanted");
    fs::write(folder.path().join("import-unfinished"), "").expect("a mark");
    let flags = ["--appendonly", "yes", "--import-redis-data", "no"];
    let server = start(&folder, &flags);
    let mut client = server.connect();
    assert_eq!(show(&mut client, &["DBSIZE"]), "(integer) 0");
    run(&mut client, &["SET", "mine", "1"]);
    server.signal(Signal::TERM);
    let server = start(&folder, &["--appendonly", "yes"]);
    assert_eq!(show(&mut server.connect(), &["MGET", "mine", "key"]), "1) \"1\"\n2) (nil)");
}
