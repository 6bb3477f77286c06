//! Servers without a log keep their data in snapshots, as Redis does.

use crate::durability::server::Place;
use crate::support::{eventually, print};
use rustix::process::Signal;
use std::fs;

/// Flags for a server that takes snapshots only on request and when it stops.
const RARELY: [&str; 4] = ["--appendonly", "no", "--save", "3600 1000000"];

fn info(place: &Place, field: &str) -> String {
    let info = print::text(&place.connect().call(&["INFO", "persistence"]).expect("INFO"));
    let value = info.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
    value.expect("the field").trim().to_owned()
}

/// Runs commands and waits until they are in the log.
fn log(place: &Place, commands: &[&[&str]]) {
    let mut client = place.connect();
    for command in commands {
        client.call(command).expect("a reply");
    }
    let logged = client.call(&["WAITAOF", "1", "0", "0"]).expect("a reply");
    assert_eq!(print::redis_cli(&logged), "1) (integer) 1\n2) (integer) 0");
}

#[test]
fn a_stop_keeps_everything() {
    for flags in [&["--appendonly", "no"][..], &RARELY] {
        let mut place = Place::new(flags);
        place.start();
        assert_eq!(info(&place, "aof_enabled"), "0");
        assert_eq!(info(&place, "headcount_durability"), "snapshots");
        place.ask(&["INCR", "k"]);
        place.ask(&["RPUSH", "list", "a", "b"]);
        assert!(place.signal(Signal::TERM).success());
        place.start();
        assert_eq!(place.ask(&["INCR", "k"]), "(integer) 2");
        place.ask(&["RPUSH", "list", "c"]);
        assert!(place.signal(Signal::INT).success());
        place.start();
        assert_eq!(place.ask(&["INCR", "k"]), "(integer) 3");
        assert_eq!(place.ask(&["LLEN", "list"]), "(integer) 3");
        let _ = place.connect().call(&["SHUTDOWN"]);
        assert!(place.end().success());
        place.start();
        assert_eq!(place.ask(&["INCR", "k"]), "(integer) 4");
        assert_eq!(place.ask(&["DEL", "list"]), "(integer) 1");
        let _ = place.connect().call(&["SHUTDOWN", "NOSAVE"]);
        assert!(place.end().success());
        place.start();
        assert_eq!(place.ask(&["GET", "k"]), "\"3\"", "as of the last stop that saved");
        assert_eq!(place.ask(&["LLEN", "list"]), "(integer) 3");
    }
}

#[test]
fn the_default_save_points_are_those_of_redis() {
    let mut place = Place::new(&["--appendonly", "no"]);
    place.start();
    let points = place.ask(&["CONFIG", "GET", "save"]);
    assert_eq!(points, "1) \"save\"\n2) \"3600 1 300 100 60 10000\"");
    assert_eq!(place.ask(&["CONFIG", "SET", "save", "7 1"]), "OK");
    assert_eq!(place.ask(&["CONFIG", "GET", "save"]), "1) \"save\"\n2) \"7 1\"");
}

#[test]
fn a_crash_takes_what_came_after_the_last_snapshot() {
    let mut place = Place::new(&["--appendonly", "no", "--save", "1", "3"]);
    place.start();
    (0..3).for_each(|_| drop(place.ask(&["INCR", "k"])));
    place.ask(&["SADD", "s", "a", "b"]);
    eventually("the save point is reached", || info(&place, "rdb_saves") == "1");
    assert_eq!(info(&place, "rdb_changes_since_last_save"), "0");
    place.ask(&["DEL", "s"]);
    place.ask(&["INCR", "k"]);
    assert_eq!(info(&place, "rdb_changes_since_last_save"), "2");
    place.signal(Signal::KILL);
    for _ in 0..2 {
        place.start();
        assert_eq!(place.ask(&["GET", "k"]), "\"3\"");
        assert_eq!(place.ask(&["SCARD", "s"]), "(integer) 2");
        place.ask(&["INCR", "k"]);
        place.ask(&["SADD", "s", "c"]);
        place.signal(Signal::KILL);
    }
    // New writes take the place of those that the crashes took.
    place.start();
    place.ask(&["INCR", "k"]);
    assert_eq!(place.ask(&["SAVE"]), "OK");
    place.signal(Signal::KILL);
    place.start();
    assert_eq!(place.ask(&["GET", "k"]), "\"4\"");
    assert_eq!(place.ask(&["SCARD", "s"]), "(integer) 2");
}

/// A snapshot has the effects of a command on several keys as a whole, even if it is taken while
/// they change.
#[test]
fn snapshots_do_not_tear_transactions() {
    let mut place = Place::new(&RARELY);
    for _ in 0..3 {
        place.start();
        let names: Vec<String> = (0..50).map(|at| format!("k{at}")).collect();
        let is_over = std::sync::atomic::AtomicBool::new(false);
        let address = place.address();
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
                assert_eq!(place.ask(&["SAVE"]), "OK");
            }
            place.signal(Signal::KILL);
            is_over.store(true, std::sync::atomic::Ordering::Relaxed);
        });
        place.start();
        let first = place.ask(&["GET", "k0"]);
        assert_ne!(first, "(nil)");
        names.iter().for_each(|name| assert_eq!(place.ask(&["GET", name]), first, "{name}"));
        place.signal(Signal::KILL);
    }
}

#[test]
fn a_crash_during_a_snapshot_leaves_the_one_before() {
    let mut place = Place::new(&RARELY);
    place.start();
    place.ask(&["SET", "k", "old"]);
    assert_eq!(place.ask(&["SAVE"]), "OK");
    for round in 0..5 {
        // With so many keys the snapshot takes some time.
        place.ask(&["DEBUG", "POPULATE", "50000", "many", "20"]);
        place.ask(&["SET", "k", "new"]);
        assert_eq!(place.ask(&["BGSAVE"]), "Background saving started");
        std::thread::sleep(std::time::Duration::from_millis(10 * round));
        place.signal(Signal::KILL);
        place.start();
        let kept = (place.ask(&["GET", "k"]), place.ask(&["DBSIZE"]));
        let (old, new) = (("\"old\"", "(integer) 1"), ("\"new\"", "(integer) 50001"));
        let is_whole = kept == (old.0.to_owned(), old.1.to_owned())
            || kept == (new.0.to_owned(), new.1.to_owned());
        assert!(is_whole, "{kept:?}");
        place.ask(&["FLUSHALL"]);
        place.ask(&["SET", "k", "old"]);
        assert_eq!(place.ask(&["SAVE"]), "OK");
    }
}

#[test]
fn a_full_disk_stops_snapshots_and_not_reads() {
    let mut place = Place::new(&RARELY);
    place.start();
    place.ask(&["SET", "k", "old"]);
    assert_eq!(place.ask(&["SAVE"]), "OK");
    place.ask(&["SET", "k", "new"]);
    place.limit_files(Some(0));
    assert!(place.ask(&["SAVE"]).starts_with("(error)"));
    assert_eq!(info(&place, "rdb_last_bgsave_status"), "err");
    let refused = place.ask(&["INCR", "n"]);
    assert!(refused.starts_with("(error) MISCONF Redis is configured to save RDB"), "{refused}");
    assert_eq!(place.ask(&["GET", "k"]), "\"new\"");
    place.ask(&["CONFIG", "SET", "stop-writes-on-bgsave-error", "no"]);
    assert_eq!(place.ask(&["INCR", "n"]), "(integer) 1");
    // As in Redis, SHUTDOWN is refused while the server cannot save.
    assert_eq!(place.ask(&["SHUTDOWN"]), "(error) ERR Errors trying to SHUTDOWN. Check logs.");
    assert_eq!(place.ask(&["INCR", "n"]), "(integer) 2");
    place.limit_files(None);
    eventually("it is saved again", || place.ask(&["SAVE"]) == "OK");
    assert_eq!(info(&place, "rdb_last_bgsave_status"), "ok");
    place.signal(Signal::KILL);
    place.start();
    assert_eq!(place.ask(&["GET", "n"]), "\"2\"");
}

#[test]
fn who_forces_a_stop_loses_what_cannot_be_saved() {
    let mut place = Place::new(&RARELY);
    place.start();
    place.ask(&["SET", "k", "old"]);
    assert_eq!(place.ask(&["SAVE"]), "OK");
    place.ask(&["SET", "k", "new"]);
    place.limit_files(Some(0));
    let _ = place.connect().call(&["SHUTDOWN", "FORCE"]);
    place.end();
    place.start();
    assert_eq!(place.ask(&["GET", "k"]), "\"old\"");
}

#[test]
fn the_log_is_switched_on_with_all_that_there_is() {
    let mut place = Place::new(&RARELY);
    place.start();
    place.ask(&["SET", "k", "1"]);
    place.ask(&["RPUSH", "list", "a"]);
    assert_eq!(place.ask(&["CONFIG", "SET", "appendonly", "yes"]), "OK");
    eventually("it logs", || info(&place, "aof_rewrite_in_progress") == "0");
    assert_eq!(info(&place, "aof_enabled"), "1");
    log(&place, &[&["INCR", "k"]]);
    place.signal(Signal::KILL);
    place.start();
    assert_eq!(place.ask(&["GET", "k"]), "\"2\"");
    assert_eq!(place.ask(&["LLEN", "list"]), "(integer) 1");
}

/// The log is switched off and on again, and the server restarts with another configuration. It
/// always starts with one consistent state, the latest that was saved.
#[test]
fn a_log_that_was_switched_off_does_not_come_back_beside_what_followed() {
    let mut place = Place::new(&["--appendonly", "yes"]);
    place.start();
    place.ask(&["MSET", "a", "1", "b", "1"]);
    assert_eq!(place.ask(&["CONFIG", "SET", "appendonly", "no", "save", "3600 1000000"]), "OK");
    eventually("it is off", || info(&place, "headcount_durability") == "snapshots");
    place.ask(&["MSET", "a", "2", "b", "2"]);
    place.ask(&["SADD", "s", "x"]);
    std::thread::sleep(std::time::Duration::from_millis(1_200));
    place.signal(Signal::KILL);
    place.start();
    assert_eq!(place.ask(&["MGET", "a", "b", "s"]), "1) \"1\"\n2) \"1\"\n3) (nil)");
    // From here on the server logs again. The writes without a log are not part of it.
    log(&place, &[&["INCR", "a"], &["SADD", "s", "y"]]);
    place.signal(Signal::KILL);
    place.start();
    assert_eq!(place.ask(&["MGET", "a", "b"]), "1) \"2\"\n2) \"1\"");
    assert_eq!(place.ask(&["SMEMBERS", "s"]), "1) \"y\"");
    // A regular shutdown without the log saves what was written without it.
    assert_eq!(place.ask(&["CONFIG", "SET", "appendonly", "no"]), "OK");
    place.ask(&["INCR", "a"]);
    assert!(place.signal(Signal::TERM).success());
    place.start();
    assert_eq!(place.ask(&["GET", "a"]), "\"3\"");
}

#[test]
fn a_server_that_kept_nothing_begins_to() {
    for (on, flag) in [("appendonly", "yes"), ("save", "3600 1000000")] {
        let mut place = Place::new(&["--appendonly", "no", "--save", ""]);
        place.start();
        place.ask(&["INCR", "k"]);
        place.ask(&["RPUSH", "list", "a", "b", "c"]);
        place.ask(&["SETBIT", "bits", "7", "1"]);
        place.ask(&["HSET", "hash", "f", "1"]);
        assert!(place.ask(&["SAVE"]).starts_with("(error)"));
        assert_eq!(place.ask(&["CONFIG", "SET", on, flag]), "OK");
        assert_eq!(place.ask(&["LPOP", "list"]), "\"a\"");
        eventually("it is saved", || {
            let is_saved = on == "save" || info(&place, "aof_rewrite_in_progress") == "0";
            is_saved && (on == "appendonly" || place.ask(&["SAVE"]) == "OK")
        });
        if on == "appendonly" {
            log(&place, &[&["LPOP", "list"]]);
        } else {
            place.ask(&["LPOP", "list"]);
            assert_eq!(place.ask(&["SAVE"]), "OK");
        }
        place.signal(Signal::KILL);
        place.set_flags(&["--appendonly", "yes"]);
        place.start();
        assert_eq!(place.ask(&["GET", "k"]), "\"1\"", "{on}");
        assert_eq!(place.ask(&["LRANGE", "list", "0", "-1"]), "1) \"c\"");
        assert_eq!(place.ask(&["GETBIT", "bits", "7"]), "(integer) 1");
        assert_eq!(place.ask(&["HGET", "hash", "f"]), "\"1\"");
    }
}

/// Enabling the log would replace data that the server has not read.
#[test]
fn data_that_was_not_read_is_not_replaced() {
    let mut place = Place::new(&["--appendonly", "yes"]);
    place.start();
    place.ask(&["INCR", "k"]);
    assert!(place.signal(Signal::TERM).success());
    place.set_flags(&["--appendonly", "no", "--save", ""]);
    place.start();
    assert_eq!(place.ask(&["GET", "k"]), "(nil)");
    let refused = place.ask(&["CONFIG", "SET", "appendonly", "yes"]);
    assert!(refused.contains("did not load"), "{refused}");
    assert_eq!(place.ask(&["CONFIG", "GET", "appendonly"]), "1) \"appendonly\"\n2) \"no\"");
    place.signal(Signal::TERM);
    place.set_flags(&["--appendonly", "yes"]);
    place.start();
    assert_eq!(place.ask(&["GET", "k"]), "\"1\"");
}

#[test]
fn there_is_one_snapshot_and_a_short_log() {
    let mut place = Place::new(&RARELY);
    place.start();
    (0..200).for_each(|at| drop(place.ask(&["SET", &format!("k{at}"), &"x".repeat(100)])));
    for _ in 0..3 {
        assert_eq!(place.ask(&["SAVE"]), "OK");
    }
    let files = fs::read_dir(place.path()).expect("a directory");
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

/// Backup jobs for Redis copy `dump.rdb` once LASTSAVE has changed.
#[test]
fn snapshots_update_the_file_of_redis_if_that_is_asked_for() {
    for flags in [&["--appendonly", "yes"][..], &RARELY] {
        let mut place = Place::new(flags);
        place.start();
        place.ask(&["INCR", "k"]);
        place.ask(&["SAVE"]);
        let file = place.path().join("dump.rdb");
        assert!(!file.exists(), "it is not asked for");
        place.ask(&["CONFIG", "SET", "export-redis-data", "yes"]);
        place.ask(&["RPUSH", "list", "a", "b"]);
        assert_eq!(place.ask(&["SAVE"]), "OK");
        assert!(fs::read(&file).expect("a file").starts_with(b"REDIS"));
        let mut other = Place::new(&["--appendonly", "yes"]);
        fs::copy(&file, other.path().join("dump.rdb")).expect("a copy");
        other.start();
        assert_eq!(other.ask(&["INCR", "k"]), "(integer) 2");
        assert_eq!(other.ask(&["LLEN", "list"]), "(integer) 2");
    }
}
