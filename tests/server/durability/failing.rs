//! A disk that accepts no more writes.

use crate::durability::server::DurableServer;
use crate::support::{eventually, patience, print};
use headcount_needs::needs;
use rustix::process::Signal;
use std::io::Read;
use std::time::Duration;

const REFUSED: &str = "(error) MISCONF Errors writing to the AOF file: File too large";

fn status(durable: &DurableServer) -> String {
    let info = print::text(&durable.connect().call(&["INFO", "persistence"]).expect("INFO"));
    let field = info.lines().find_map(|line| line.strip_prefix("aof_last_write_status:"));
    field.expect("the field").trim().to_owned()
}

#[needs("linux")]
#[test]
fn writes_are_refused_while_the_disk_is_full_and_reads_go_on() {
    for policy in ["always", "everysec"] {
        let mut durable = DurableServer::new(&["--appendfsync", policy]);
        durable.start();
        assert_eq!(durable.ask(&["INCR", "k"]), "(integer) 1");
        durable.limit_files(Some(0));
        // The first write that fails on disk has been executed. Under `always` it is not
        // acknowledged.
        let mut first = durable.connect();
        first.set_timeout(Some(Duration::from_millis(300))).expect("a timeout");
        let reply = first.call(&["INCR", "k"]);
        assert_eq!(reply.is_err(), policy == "always", "{reply:?}");
        eventually("it is noticed", || status(&durable) == "err");
        assert_eq!(durable.ask(&["INCR", "k"]), REFUSED);
        assert_eq!(durable.ask(&["PING"]), REFUSED);
        assert_eq!(durable.ask(&["GET", "k"]), "\"2\"");
        assert_eq!(
            durable.ask(&["SHUTDOWN"]),
            "(error) ERR Errors trying to SHUTDOWN. Check logs."
        );
        assert!(durable.ask(&["DUMP", "k"]).starts_with("(error) MISCONF"));
        assert!(durable.ask(&["SAVE"]).starts_with("(error)"), "nobody waits for what cannot be");
        durable.limit_files(None);
        eventually("it recovers", || status(&durable) == "ok");
        assert_eq!(durable.ask(&["INCR", "k"]), "(integer) 3");
        assert!(durable.signal(Signal::TERM).success());
        durable.start();
        assert_eq!(durable.ask(&["GET", "k"]), "\"3\"", "{policy}");
    }
}

#[needs("linux")]
#[test]
fn who_stops_while_the_disk_is_full_is_told_that_something_is_lost() {
    let mut durable = DurableServer::new(&["--appendfsync", "everysec"]);
    durable.start();
    assert_eq!(durable.ask(&["INCR", "k"]), "(integer) 1");
    durable.limit_files(Some(0));
    assert_eq!(durable.ask(&["INCR", "k"]), "(integer) 2");
    eventually("it is noticed", || status(&durable) == "err");
    assert_eq!(durable.signal(Signal::TERM).code(), Some(1));
}

/// More data waits for the disk than the log accepts at once, and another key was written since.
#[test]
fn a_stop_writes_also_what_was_counted_behind_more_than_fits() {
    let mut durable = DurableServer::new(&[]);
    durable.start();
    // The values are random, because compressible ones would not fill the log's buffer.
    let mut value = vec![0; 70_000_000];
    let mut random = std::fs::File::open("/dev/urandom").expect("random numbers");
    random.read_exact(&mut value).expect("random numbers");
    let words: [&[u8]; 7] = [b"MSET", b"a", &value, b"b", &value, b"c", &value];
    let mut client = durable.connect();
    client.set_timeout(Some(4 * patience())).expect("a timeout");
    client.call(&words).expect("a reply");
    let waits = || {
        let info = print::text(&durable.connect().call(&["INFO", "memory"]).expect("INFO"));
        let bytes = info.lines().find_map(|line| line.strip_prefix("mem_not_counted_for_evict:"));
        bytes.expect("the field").trim().parse::<u64>().expect("a number")
    };
    eventually("it is being written", || waits() >= 128 << 20);
    assert_eq!(durable.ask(&["INCR", "k"]), "(integer) 1");
    assert!(durable.signal(Signal::TERM).success());
    durable.start();
    assert_eq!(durable.ask(&["GET", "k"]), "\"1\"");
}
