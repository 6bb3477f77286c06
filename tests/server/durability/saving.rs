//! Servers without a log keep their data in snapshots, as Redis does.

use crate::durability::server::DurableServer;
use crate::support::{eventually, print};
use headcount_needs::needs;
use rustix::process::Signal;
use std::fs;

/// Flags for a server that takes snapshots only on request and when it stops.
const RARELY: [&str; 4] = ["--appendonly", "no", "--save", "3600 1000000"];

fn info(durable: &DurableServer, field: &str) -> String {
    let info = print::text(&durable.connect().call(&["INFO", "persistence"]).expect("INFO"));
    let value = info.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
    value.expect("the field").trim().to_owned()
}

/// Runs commands and waits until they are in the log.
fn log(durable: &DurableServer, commands: &[&[&str]]) {
    let mut client = durable.connect();
    for command in commands {
        client.call(command).expect("a reply");
    }
    let logged = client.call(&["WAITAOF", "1", "0", "0"]).expect("a reply");
    assert_eq!(print::redis_cli(&logged), "1) (integer) 1\n2) (integer) 0");
}

#[test]
fn a_stop_keeps_everything() {
    for flags in [&["--appendonly", "no"][..], &RARELY] {
        let mut durable = DurableServer::new(flags);
        durable.start();
        assert_eq!(info(&durable, "aof_enabled"), "0");
        assert_eq!(info(&durable, "headcount_durability"), "snapshots");
        durable.ask(&["INCR", "k"]);
        durable.ask(&["RPUSH", "list", "a", "b"]);
        assert!(durable.signal(Signal::TERM).success());
        durable.start();
        assert_eq!(durable.ask(&["INCR", "k"]), "(integer) 2");
        durable.ask(&["RPUSH", "list", "c"]);
        assert!(durable.signal(Signal::INT).success());
        durable.start();
        assert_eq!(durable.ask(&["INCR", "k"]), "(integer) 3");
        assert_eq!(durable.ask(&["LLEN", "list"]), "(integer) 3");
        let _ = durable.connect().call(&["SHUTDOWN"]);
        assert!(durable.end().success());
        durable.start();
        assert_eq!(durable.ask(&["INCR", "k"]), "(integer) 4");
        assert_eq!(durable.ask(&["DEL", "list"]), "(integer) 1");
        let _ = durable.connect().call(&["SHUTDOWN", "NOSAVE"]);
        assert!(durable.end().success());
        durable.start();
        assert_eq!(durable.ask(&["GET", "k"]), "\"3\"", "as of the last stop that saved");
        assert_eq!(durable.ask(&["LLEN", "list"]), "(integer) 3");
    }
}

#[test]
fn the_default_save_points_are_those_of_redis() {
    let mut durable = DurableServer::new(&["--appendonly", "no"]);
    durable.start();
    let points = durable.ask(&["CONFIG", "GET", "save"]);
    assert_eq!(points, "1) \"save\"\n2) \"3600 1 300 100 60 10000\"");
    assert_eq!(durable.ask(&["CONFIG", "SET", "save", "7 1"]), "OK");
    assert_eq!(durable.ask(&["CONFIG", "GET", "save"]), "1) \"save\"\n2) \"7 1\"");
}

#[test]
fn a_crash_takes_what_came_after_the_last_snapshot() {
    let mut durable = DurableServer::new(&["--appendonly", "no", "--save", "1", "3"]);
    durable.start();
    (0..3).for_each(|_| drop(durable.ask(&["INCR", "k"])));
    durable.ask(&["SADD", "s", "a", "b"]);
    eventually("the save point is reached", || info(&durable, "rdb_saves") == "1");
    assert_eq!(info(&durable, "rdb_changes_since_last_save"), "0");
    durable.ask(&["DEL", "s"]);
    durable.ask(&["INCR", "k"]);
    assert_eq!(info(&durable, "rdb_changes_since_last_save"), "2");
    durable.signal(Signal::KILL);
    for _ in 0..2 {
        durable.start();
        assert_eq!(durable.ask(&["GET", "k"]), "\"3\"");
        assert_eq!(durable.ask(&["SCARD", "s"]), "(integer) 2");
        durable.ask(&["INCR", "k"]);
        durable.ask(&["SADD", "s", "c"]);
        durable.signal(Signal::KILL);
    }
    // New writes take the place of those that the crashes took.
    durable.start();
    durable.ask(&["INCR", "k"]);
    assert_eq!(durable.ask(&["SAVE"]), "OK");
    durable.signal(Signal::KILL);
    durable.start();
    assert_eq!(durable.ask(&["GET", "k"]), "\"4\"");
    assert_eq!(durable.ask(&["SCARD", "s"]), "(integer) 2");
}

/// A snapshot has the effects of a command on several keys as a whole, even if it is taken while
/// they change.
#[test]
fn snapshots_do_not_tear_transactions() {
    let mut durable = DurableServer::new(&RARELY);
    for _ in 0..3 {
        durable.start();
        let names: Vec<String> = (0..50).map(|at| format!("k{at}")).collect();
        let is_over = std::sync::atomic::AtomicBool::new(false);
        let address = durable.address();
        std::thread::scope(|scope| {
            scope.spawn(|| {
                let mut client = headcount_client::Client::connect(address).expect("a connection");
                for value in 0.. {
                    let value = value.to_string();
                    let mut words = vec!["MSET"];
                    names.iter().for_each(|name| words.extend([name.as_str(), value.as_str()]));
                    if client.call(&words).is_err()
                        || is_over.load(std::sync::atomic::Ordering::Relaxed)
                    {
                        return;
                    }
                }
            });
            for _ in 0..5 {
                assert_eq!(durable.ask(&["SAVE"]), "OK");
            }
            durable.signal(Signal::KILL);
            is_over.store(true, std::sync::atomic::Ordering::Relaxed);
        });
        durable.start();
        let first = durable.ask(&["GET", "k0"]);
        assert_ne!(first, "(nil)");
        names.iter().for_each(|name| assert_eq!(durable.ask(&["GET", name]), first, "{name}"));
        durable.signal(Signal::KILL);
    }
}

#[test]
fn a_crash_during_a_snapshot_leaves_the_one_before() {
    let mut durable = DurableServer::new(&RARELY);
    durable.start();
    durable.ask(&["SET", "k", "old"]);
    assert_eq!(durable.ask(&["SAVE"]), "OK");
    for round in 0..5 {
        // With so many keys the snapshot takes some time.
        durable.ask(&["DEBUG", "POPULATE", "50000", "many", "20"]);
        durable.ask(&["SET", "k", "new"]);
        assert_eq!(durable.ask(&["BGSAVE"]), "Background saving started");
        std::thread::sleep(std::time::Duration::from_millis(10 * round));
        durable.signal(Signal::KILL);
        durable.start();
        let kept = (durable.ask(&["GET", "k"]), durable.ask(&["DBSIZE"]));
        let (old, new) = (("\"old\"", "(integer) 1"), ("\"new\"", "(integer) 50001"));
        let is_whole = kept == (old.0.to_owned(), old.1.to_owned())
            || kept == (new.0.to_owned(), new.1.to_owned());
        assert!(is_whole, "{kept:?}");
        durable.ask(&["FLUSHALL"]);
        durable.ask(&["SET", "k", "old"]);
        assert_eq!(durable.ask(&["SAVE"]), "OK");
    }
}

#[needs("linux")]
#[test]
fn a_full_disk_stops_snapshots_and_not_reads() {
    let mut durable = DurableServer::new(&RARELY);
    durable.start();
    durable.ask(&["SET", "k", "old"]);
    assert_eq!(durable.ask(&["SAVE"]), "OK");
    durable.ask(&["SET", "k", "new"]);
    durable.limit_files(Some(0));
    assert!(durable.ask(&["SAVE"]).starts_with("(error)"));
    assert_eq!(info(&durable, "rdb_last_bgsave_status"), "err");
    let refused = durable.ask(&["INCR", "n"]);
    assert!(refused.starts_with("(error) MISCONF Redis is configured to save RDB"), "{refused}");
    assert_eq!(durable.ask(&["GET", "k"]), "\"new\"");
    durable.ask(&["CONFIG", "SET", "stop-writes-on-bgsave-error", "no"]);
    assert_eq!(durable.ask(&["INCR", "n"]), "(integer) 1");
    // As in Redis, SHUTDOWN is refused while the server cannot save.
    assert_eq!(durable.ask(&["SHUTDOWN"]), "(error) ERR Errors trying to SHUTDOWN. Check logs.");
    assert_eq!(durable.ask(&["INCR", "n"]), "(integer) 2");
    durable.limit_files(None);
    eventually("it is saved again", || durable.ask(&["SAVE"]) == "OK");
    assert_eq!(info(&durable, "rdb_last_bgsave_status"), "ok");
    durable.signal(Signal::KILL);
    durable.start();
    assert_eq!(durable.ask(&["GET", "n"]), "\"2\"");
}

#[needs("linux")]
#[test]
fn who_forces_a_stop_loses_what_cannot_be_saved() {
    let mut durable = DurableServer::new(&RARELY);
    durable.start();
    durable.ask(&["SET", "k", "old"]);
    assert_eq!(durable.ask(&["SAVE"]), "OK");
    durable.ask(&["SET", "k", "new"]);
    durable.limit_files(Some(0));
    let _ = durable.connect().call(&["SHUTDOWN", "FORCE"]);
    durable.end();
    durable.start();
    assert_eq!(durable.ask(&["GET", "k"]), "\"old\"");
}

#[test]
fn the_log_is_switched_on_with_all_that_there_is() {
    let mut durable = DurableServer::new(&RARELY);
    durable.start();
    durable.ask(&["SET", "k", "1"]);
    durable.ask(&["RPUSH", "list", "a"]);
    assert_eq!(durable.ask(&["CONFIG", "SET", "appendonly", "yes"]), "OK");
    eventually("it logs", || info(&durable, "aof_rewrite_in_progress") == "0");
    assert_eq!(info(&durable, "aof_enabled"), "1");
    log(&durable, &[&["INCR", "k"]]);
    durable.signal(Signal::KILL);
    durable.start();
    assert_eq!(durable.ask(&["GET", "k"]), "\"2\"");
    assert_eq!(durable.ask(&["LLEN", "list"]), "(integer) 1");
}

/// The log is switched off and on again, and the server restarts with another configuration. It
/// always starts with one consistent state, the latest that was saved.
#[test]
fn a_log_that_was_switched_off_does_not_come_back_beside_what_followed() {
    let mut durable = DurableServer::new(&["--appendonly", "yes"]);
    durable.start();
    durable.ask(&["MSET", "a", "1", "b", "1"]);
    assert_eq!(durable.ask(&["CONFIG", "SET", "appendonly", "no", "save", "3600 1000000"]), "OK");
    eventually("it is off", || info(&durable, "headcount_durability") == "snapshots");
    durable.ask(&["MSET", "a", "2", "b", "2"]);
    durable.ask(&["SADD", "s", "x"]);
    std::thread::sleep(std::time::Duration::from_millis(1_200));
    durable.signal(Signal::KILL);
    durable.start();
    assert_eq!(durable.ask(&["MGET", "a", "b", "s"]), "1) \"1\"\n2) \"1\"\n3) (nil)");
    // From here on the server logs again. The writes without a log are not part of it.
    log(&durable, &[&["INCR", "a"], &["SADD", "s", "y"]]);
    durable.signal(Signal::KILL);
    durable.start();
    assert_eq!(durable.ask(&["MGET", "a", "b"]), "1) \"2\"\n2) \"1\"");
    assert_eq!(durable.ask(&["SMEMBERS", "s"]), "1) \"y\"");
    // A regular shutdown without the log saves what was written without it.
    assert_eq!(durable.ask(&["CONFIG", "SET", "appendonly", "no"]), "OK");
    durable.ask(&["INCR", "a"]);
    assert!(durable.signal(Signal::TERM).success());
    durable.start();
    assert_eq!(durable.ask(&["GET", "a"]), "\"3\"");
}

#[test]
fn a_server_that_kept_nothing_begins_to() {
    for (on, flag) in [("appendonly", "yes"), ("save", "3600 1000000")] {
        let mut durable = DurableServer::new(&["--appendonly", "no", "--save", ""]);
        durable.start();
        durable.ask(&["INCR", "k"]);
        durable.ask(&["RPUSH", "list", "a", "b", "c"]);
        durable.ask(&["SETBIT", "bits", "7", "1"]);
        durable.ask(&["HSET", "hash", "f", "1"]);
        assert!(durable.ask(&["SAVE"]).starts_with("(error)"));
        assert_eq!(durable.ask(&["CONFIG", "SET", on, flag]), "OK");
        assert_eq!(durable.ask(&["LPOP", "list"]), "\"a\"");
        eventually("it is saved", || {
            let is_saved = on == "save" || info(&durable, "aof_rewrite_in_progress") == "0";
            is_saved && (on == "appendonly" || durable.ask(&["SAVE"]) == "OK")
        });
        if on == "appendonly" {
            log(&durable, &[&["LPOP", "list"]]);
        } else {
            durable.ask(&["LPOP", "list"]);
            assert_eq!(durable.ask(&["SAVE"]), "OK");
        }
        durable.signal(Signal::KILL);
        durable.set_flags(&["--appendonly", "yes"]);
        durable.start();
        assert_eq!(durable.ask(&["GET", "k"]), "\"1\"", "{on}");
        assert_eq!(durable.ask(&["LRANGE", "list", "0", "-1"]), "1) \"c\"");
        assert_eq!(durable.ask(&["GETBIT", "bits", "7"]), "(integer) 1");
        assert_eq!(durable.ask(&["HGET", "hash", "f"]), "\"1\"");
    }
}

/// Enabling the log would replace data that the server has not read.
#[test]
fn data_that_was_not_read_is_not_replaced() {
    let mut durable = DurableServer::new(&["--appendonly", "yes"]);
    durable.start();
    durable.ask(&["INCR", "k"]);
    assert!(durable.signal(Signal::TERM).success());
    durable.set_flags(&["--appendonly", "no", "--save", ""]);
    durable.start();
    assert_eq!(durable.ask(&["GET", "k"]), "(nil)");
    let refused = durable.ask(&["CONFIG", "SET", "appendonly", "yes"]);
    assert!(refused.contains("did not load"), "{refused}");
    assert_eq!(durable.ask(&["CONFIG", "GET", "appendonly"]), "1) \"appendonly\"\n2) \"no\"");
    durable.signal(Signal::TERM);
    durable.set_flags(&["--appendonly", "yes"]);
    durable.start();
    assert_eq!(durable.ask(&["GET", "k"]), "\"1\"");
}

#[test]
fn there_is_one_snapshot_and_a_short_log() {
    let mut durable = DurableServer::new(&RARELY);
    durable.start();
    (0..200).for_each(|at| drop(durable.ask(&["SET", &format!("k{at}"), &"x".repeat(100)])));
    for _ in 0..3 {
        assert_eq!(durable.ask(&["SAVE"]), "OK");
    }
    let files = fs::read_dir(durable.path()).expect("a directory");
    let files = files.map(|entry| entry.expect("an entry"));
    let bytes = |extension: &str, entry: &fs::DirEntry| {
        let path = entry.path();
        let is_it = path.extension().is_some_and(|is| is == extension);
        is_it.then(|| entry.metadata().expect("its length").len())
    };
    let all: Vec<fs::DirEntry> = files.collect();
    let snapshots: Vec<u64> = all.iter().filter_map(|entry| bytes("hcs", entry)).collect();
    let log: u64 = all.iter().filter_map(|entry| bytes("hcl", entry)).sum();
    assert_eq!(snapshots.len(), 1);
    assert!(log < 2_000, "{log} bytes of log beside {snapshots:?}");
}
