//! Snapshots that are taken while clients count.

use crate::durability::server::DurableServer;
use crate::support::{eventually, print};
use headcount_needs::needs;
use rustix::process::Signal;
use std::fs;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

fn files(durable: &DurableServer, extension: &str) -> usize {
    let names = fs::read_dir(durable.path()).expect("a directory");
    let paths = names.map(|entry| entry.expect("an entry").path());
    paths.filter(|path| path.extension().is_some_and(|is| is == extension)).count()
}

/// Returns a field of INFO persistence.
fn number(durable: &DurableServer, field: &str) -> u64 {
    let info = print::text(&durable.connect().call(&["INFO", "persistence"]).expect("INFO"));
    let value = info.lines().find_map(|line| line.strip_prefix(field)?.strip_prefix(':'));
    value.expect("the field").trim().parse().expect("a number")
}

fn counted(durable: &DurableServer, key: &str) -> u64 {
    durable.ask(&["INCRBY", key, "0"]).replace("(integer) ", "").parse().expect("a number")
}

#[test]
fn a_snapshot_takes_the_place_of_the_log() {
    let mut durable = DurableServer::new(&["--appendfsync", "always"]);
    for round in 1..=3 {
        durable.start();
        durable.ask(&["INCR", "k"]);
        durable.ask(&["SADD", "s", &round.to_string()]);
        durable.ask(&["SET", "text", "kept", "EX", "1000"]);
        durable.ask(&["SET", "gone", "x", "PX", "1"]);
        let before = durable.ask(&["LASTSAVE"]);
        assert_eq!(durable.ask(&["SAVE"]), "OK");
        assert!(durable.ask(&["LASTSAVE"]) >= before);
        assert_eq!((files(&durable, "hcs"), files(&durable, "hcl")), (1, 1), "round {round}");
        durable.ask(&["SREM", "s", "9"]);
        durable.ask(&["INCR", "tail"]);
        durable.signal(Signal::KILL);
    }
    durable.start();
    let all = [["GET", "k"], ["SCARD", "s"], ["GET", "text"], ["GET", "gone"], ["GET", "tail"]];
    let all = all.map(|command| durable.ask(&command));
    assert_eq!(all, ["\"3\"", "(integer) 3", "\"kept\"", "(nil)", "\"3\""]);
    assert_ne!(durable.ask(&["TTL", "text"]), "(integer) -1");
}

#[test]
fn snapshots_under_load_lose_nothing_and_count_nothing_twice() {
    let mut durable = DurableServer::new(&["--appendfsync", "always"]);
    let (acknowledged, asked) = (AtomicU64::new(0), AtomicU64::new(0));
    for _ in 0..4 {
        durable.start();
        let is_over = AtomicBool::new(false);
        let address = durable.address();
        std::thread::scope(|scope| {
            for _ in 0..3 {
                let (acknowledged, asked, is_over) = (&acknowledged, &asked, &is_over);
                scope.spawn(move || {
                    let Ok(mut client) = headcount_client::Client::connect(address) else {
                        return;
                    };
                    while !is_over.load(Ordering::Relaxed) {
                        asked.fetch_add(1, Ordering::Relaxed);
                        if client.call(&["INCR", "k"]).is_err() {
                            return;
                        }
                        acknowledged.fetch_add(1, Ordering::Relaxed);
                    }
                });
            }
            for _ in 0..5 {
                assert_eq!(durable.ask(&["SAVE"]), "OK");
                eventually("it counts on", || counted(&durable, "k") > 0);
            }
            durable.connect().call(&["BGSAVE"]).expect("a reply");
            durable.signal(Signal::KILL);
            is_over.store(true, Ordering::Relaxed);
        });
    }
    durable.start();
    let (acknowledged, asked) = (acknowledged.into_inner(), asked.into_inner());
    let there = counted(&durable, "k");
    assert!(there >= acknowledged && there <= asked, "{acknowledged} <= {there} <= {asked}");
}

#[test]
fn memory_only_has_nothing_to_save() {
    let server = crate::support::Server::headcount(&[]);
    let reply = server.connect().call(&["BGSAVE"]);
    let refused = "(error) ERR this node keeps its data in memory only: see appendonly";
    assert_eq!(crate::support::show(&reply), refused);
}

#[test]
fn a_snapshot_is_taken_when_a_save_point_is_reached() {
    let mut durable = DurableServer::new(&["--save", "3600", "1000000", "--save", "1", "3"]);
    durable.start();
    assert_eq!(number(&durable, "rdb_saves"), 0);
    durable.ask(&["GET", "k"]);
    (0..2).for_each(|_| drop(durable.ask(&["INCR", "k"])));
    durable.ask(&["INCR", "k", "too many"]);
    assert_eq!(number(&durable, "rdb_changes_since_last_save"), 2);
    durable.ask(&["INCR", "k"]);
    eventually("it is taken", || number(&durable, "rdb_saves") == 1);
    assert_eq!(number(&durable, "rdb_changes_since_last_save"), 0);
    durable.signal(Signal::KILL);
    durable.start();
    assert_eq!(durable.ask(&["GET", "k"]), "\"3\"");
}

/// As in Redis: without a log, the keys would otherwise come back from the last snapshot.
#[test]
fn flushall_saves_where_there_are_save_points() {
    let mut durable = DurableServer::new(&["--appendonly", "no", "--save", "3600", "1000000"]);
    durable.start();
    durable.ask(&["INCR", "k"]);
    assert_eq!(durable.ask(&["SAVE"]), "OK");
    durable.ask(&["INCR", "k"]);
    assert_eq!(durable.ask(&["FLUSHALL"]), "OK");
    assert_eq!(number(&durable, "rdb_changes_since_last_save"), 0);
    durable.signal(Signal::KILL);
    durable.start();
    assert_eq!(durable.ask(&["GET", "k"]), "(nil)");
}

/// As in Redis, a failed snapshot stops writes if save points are configured, unless
/// `stop-writes-on-bgsave-error` is off.
#[needs("linux")]
#[test]
fn a_snapshot_that_fails_stops_writes_where_it_was_asked_for() {
    let mut durable = DurableServer::new(&["--save", "3600", "1000000"]);
    durable.start();
    let digits: String =
        (0..4_000).map(|number: u32| number.wrapping_mul(2_654_435_761).to_string()).collect();
    durable.ask(&["SET", "k", &digits]);
    assert_eq!(durable.ask(&["SAVE"]), "OK");
    (0..50).for_each(|key| drop(durable.ask(&["INCR", &format!("key:{key}")])));
    eventually("they are in the log", || number(&durable, "aof_current_size") > 500);
    let log_bytes = number(&durable, "aof_current_size");
    // This size is enough for the log, but not for a snapshot.
    durable.limit_files(Some(12_000));
    assert!(durable.ask(&["SAVE"]).starts_with("(error)"));
    assert!(number(&durable, "aof_current_size") >= log_bytes, "it is as long as before");
    let refused = durable.ask(&["INCR", "n"]);
    assert!(
        refused.starts_with("(error) MISCONF Redis is configured to save RDB snapshots"),
        "{refused}"
    );
    assert_eq!(durable.ask(&["EXISTS", "k"]), "(integer) 1");
    durable.limit_files(None);
    durable.ask(&["CONFIG", "SET", "stop-writes-on-bgsave-error", "no"]);
    eventually("it may be written again", || durable.ask(&["INCR", "n"]).starts_with("(integer)"));
    durable.ask(&["CONFIG", "SET", "stop-writes-on-bgsave-error", "yes"]);
    assert_eq!(durable.ask(&["SAVE"]), "OK");
    assert!(durable.ask(&["INCR", "n"]).starts_with("(integer)"));
}
