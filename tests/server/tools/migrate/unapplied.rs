//! A write that cannot be applied is counted and named, and fails the move.

use super::{ask, end, follow, follow_with, messages, redis};
use crate::support::{Server, eventually, free_port, program};
use headcount_needs::needs;
use headcount_resp::{Protocol, ReplyWriter};
use rustix::process::{Pid, Signal, kill_process};
use std::fs;
use std::process::{Command, Output, Stdio};

/// An array of Redis 8.8 replaces three strings, and a string replaces an array. A fourth string is
/// replaced by a command with an option that only Valkey has.
const LOG: &str = "MSET renamed 1 restored 2 kept 3 found 6\nSELECT 1\nSET copied 4\nSELECT 0\n\
                   ARSET array 0 x\nARSET other 0 y\nCOPY array copied DB 1 REPLACE\n\
                   RENAME array renamed\nRESTORE restored 0 array REPLACE\nSET other 5 XX\n\
                   GEOSEARCHSTORE found map BYPOLYGON 3 0 0 0 1 1 0";

/// Writes an append-only file with a command for each line, and returns its folder. That lies in
/// the directory of a server that does not use it.
pub(super) fn write_log(server: &Server, log: &str) -> String {
    let mut bytes = Vec::new();
    for line in log.lines() {
        let words: Vec<&[u8]> = line.split(' ').map(str::as_bytes).collect();
        ReplyWriter::new(&mut bytes, Protocol::Resp2).request(&words);
    }
    let folder = server.path("redis");
    fs::create_dir(&folder).expect("a folder");
    fs::write(folder.join("appendonly.aof"), bytes).expect("a file");
    folder.display().to_string()
}

fn run(arguments: &[&str]) -> (bool, String) {
    let output = Command::new(program()).args(arguments).stdin(Stdio::null()).output();
    let Output { status, stdout, stderr } = output.expect("the program");
    (status.success(), String::from_utf8_lossy(&[stdout, stderr].concat()).into_owned())
}

/// Imports a file once the server has loaded its data. Returns the success and the messages.
pub(super) fn import(server: &Server, file: &str, options: &[&str]) -> (bool, String) {
    drop(server.connect());
    run(&[&["import", file, "--port", &server.port.to_string()], options].concat())
}

#[test]
fn an_import_names_such_writes_and_leaves_no_old_values() {
    let server = Server::headcount(&[]);
    let file = write_log(&server, LOG) + "/appendonly.aof";
    assert!(import(&server, &file, &["--pattern", "kept"]).0);
    assert!(!import(&server, &file, &["--replace"]).0);
    assert_eq!(ask(&mut server.connect(), "DBSIZE"), "(integer) 1", "nothing was written");
    let (is_success, said) = import(&server, &file, &["--replace", "--accept-loss"]);
    assert!(!is_success, "{said}");
    for part in [
        "'arset' 'array': unknown command (and 1 more)",
        "'rename' 'array': its key has a type that Headcount lacks",
        "6 commands could not be replayed",
    ] {
        assert!(said.contains(part), "{said}");
    }
    let mut client = server.connect();
    let values = ask(&mut client, "MGET renamed restored kept other found");
    assert_eq!(values, "1) (nil)\n2) (nil)\n3) \"3\"\n4) \"5\"\n5) (nil)");
    ask(&mut client, "SELECT 1");
    assert_eq!(ask(&mut client, "DBSIZE"), "(integer) 0");
}

#[test]
fn a_write_that_may_have_had_another_result_in_redis_is_not_imported() {
    const FILL: &str = "ZADD mixed 2 a 1 b\nZADD equal 0 a 0 b\nGEOADD map 1 1 a 1 1 b 2 2 c\n";
    for (write, is_certain) in [
        ("ZREMRANGEBYLEX mixed [a [a", false),
        ("ZRANGESTORE to mixed [a [a BYLEX", false),
        ("GEOSEARCHSTORE to map FROMLONLAT 0 0 BYRADIUS 900 km COUNT 1 STOREDIST", false),
        ("GEORADIUSBYMEMBER map c 900 km STORE to COUNT 2", false),
        ("ZREMRANGEBYLEX equal [a [a\nGEORADIUS map 0 0 900 km COUNT 2 STORE to", true),
    ] {
        let server = Server::headcount(&[]);
        let file = write_log(&server, &format!("{FILL}{write}")) + "/appendonly.aof";
        let (is_success, said) = import(&server, &file, &[]);
        assert_eq!(is_success, is_certain, "{write}: {said}");
        assert_eq!(said.contains("may have chosen other members"), !is_certain, "{write}: {said}");
    }
}

#[test]
fn they_stop_the_first_start_every_time() {
    let server = Server::headcount(&[]);
    let (folder, port) = (write_log(&server, LOG), free_port().to_string());
    for _ in 0..2 {
        let (is_success, said) = run(&["--dir", &folder, "--port", &port, "--appendonly", "yes"]);
        assert!(!is_success && said.contains("'arset' 'array': unknown command"), "{said}");
        assert!(said.contains("`import-redis-data no`"), "{said}");
    }
}

#[needs("redis-server")]
#[test]
fn follow_counts_them_across_restarts_and_in_its_exit_code() {
    let flags = ["--repl-diskless-sync-delay", "0", "--rename-command", "INCR", "COUNT"];
    let redis = Server::redis(&flags);
    let headcount = Server::headcount(&["--databases", "4"]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    let is_in_step = |times| messages(&headcount).matches("In step").count() == times;
    let mut following = follow(&redis, &headcount);
    eventually("it is in step", || is_in_step(1));
    for command in ["COUNT a", "COUNT b", "SELECT 7", "SET far 1", "SELECT 0", "SET last 1"] {
        ask(&mut old, command);
    }
    eventually("the last change arrives", || ask(&mut new, "GET last") == "\"1\"");
    assert!(messages(&headcount).contains("Left out: COUNT: unknown command"));
    for times in [1, 2] {
        assert_eq!(following.stop().code(), Some(1));
        let said = messages(&headcount);
        assert_eq!(said.matches(" 2  COUNT: unknown command\n").count(), times, "{said}");
        assert_eq!(said.matches(" 1  database 7, which").count(), times, "{said}");
        if times == 2 {
            assert!(said.contains(", 3 left out: clients can"), "{said}");
            ask(&mut old, "FLUSHALL");
        }
        following = follow_with(&redis, &headcount, &["--again"][..times - 1]);
        eventually("it is in step", || is_in_step(times + 1));
    }
    assert!(following.stop().success(), "{}", messages(&headcount));
    // Counts that cannot be read are not taken for none.
    let mut spools = fs::read_dir(headcount.path("state/headcount/follow")).expect("a folder");
    let counts = spools.next().expect("a spool").expect("an entry").path().join("left-out");
    fs::remove_file(&counts).and_then(|()| fs::create_dir(&counts)).expect("an obstacle");
    assert_eq!(end(follow(&redis, &headcount)).code(), Some(1));
    assert!(messages(&headcount).contains("left-out: Is a directory"));
}

#[needs("redis-server")]
#[test]
fn follow_counts_what_headcount_refuses() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    let mut following = follow(&redis, &headcount);
    eventually("it is in step", || messages(&headcount).contains("In step"));
    ask(&mut new, "SADD bits own");
    ask(&mut old, "SETBIT bits 1 1");
    eventually("it is reported", || messages(&headcount).contains("Left out: SETBIT: WRONGTYPE"));
    assert_eq!(following.stop().code(), Some(1));
}

#[needs("redis-server")]
#[test]
fn follow_counts_a_deletion_of_bits_that_both_sides_have_written() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    for command in ["SETBIT bits 1 1", "PFADD visitors ann", "PFADD other eve"] {
        ask(&mut old, command);
    }
    let mut following = follow(&redis, &headcount);
    eventually("it is in step", || messages(&headcount).contains("In step"));
    ask(&mut new, "SETBIT bits 2 1");
    ask(&mut new, "PFADD visitors bob");
    ask(&mut old, "DEL bits");
    ask(&mut old, "RENAME other visitors");
    for change in ["DEL", "AMEND"] {
        let message = format!("Left out: {change}: ERR clients of both servers");
        eventually(&message, || messages(&headcount).contains(&message));
    }
    assert_eq!(following.stop().code(), Some(1));
}

#[needs("redis-server")]
#[test]
fn follow_counts_the_renaming_of_a_key_that_redis_has_not_replicated() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    ask(&mut old, "SET replaced old");
    let mut following = follow(&redis, &headcount);
    eventually("it is in step", || messages(&headcount).contains("In step"));
    ask(&mut old, "BITFIELD zeros OVERFLOW FAIL SET u4 0 99");
    assert_eq!(ask(&mut old, "RENAME zeros replaced"), "OK");
    eventually("the old value is gone", || ask(&mut new, "GET replaced") == "(nil)");
    assert_eq!(following.stop().code(), Some(1));
    assert!(messages(&headcount).contains("was never replicated"), "{}", messages(&headcount));
}

#[needs("redis-server")]
#[test]
fn follow_stops_at_a_transaction_that_headcount_rejects_and_repeats_it_later() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    let following = follow(&redis, &headcount);
    eventually("it is in step", || messages(&headcount).contains("In step"));
    ask(&mut new, "ACL SETUSER default resetkeys ~headcount:*");
    ask(&mut old, "INCR views");
    assert_eq!(end(following).code(), Some(1));
    assert!(messages(&headcount).contains("NOPERM"), "{}", messages(&headcount));
    ask(&mut new, "ACL SETUSER default allkeys");
    let mut following = follow(&redis, &headcount);
    eventually("the increment arrives", || ask(&mut new, "GET views") == "\"1\"");
    assert!(following.stop().success(), "{}", messages(&headcount));
}

#[needs("redis-server")]
#[test]
fn follow_back_counts_what_redis_refuses() {
    let redis = Server::redis(&["--databases", "4"]);
    let headcount = Server::headcount(&[]);
    let mut new = headcount.connect();
    ask(&mut new, "SELECT 7");
    ask(&mut new, "SET far 1");
    let mut following = follow_with(&redis, &headcount, &["--back"]);
    eventually("it is in step", || messages(&headcount).contains("In step"));
    assert_eq!(following.stop().code(), Some(1));
    assert!(messages(&headcount).contains(" 1  it has no database 7\n"));
}

#[needs("redis-server")]
#[test]
fn a_follow_that_is_stopped_while_changes_wait_fails() {
    for (maxmemory, is_complete) in [("0", true), ("1", false)] {
        let (redis, headcount) = (redis(), Server::headcount(&[]));
        let mut following = follow(&redis, &headcount);
        eventually("it is in step", || messages(&headcount).contains("In step"));
        ask(&mut headcount.connect(), &format!("CONFIG SET maxmemory {maxmemory}"));
        ask(&mut redis.connect(), "SET last 1");
        kill_process(Pid::from_child(&following.0), Signal::TERM).expect("a signal");
        assert_eq!(following.end().success(), is_complete, "{}", messages(&headcount));
        assert_eq!(ask(&mut headcount.connect(), "GET last") == "\"1\"", is_complete);
    }
}
