//! `headcount follow --back`, which keeps redis-server up to date from Headcount.

use super::{ask, compare, compare_with, redis};
use crate::support::{Running, Server, eventually, free_port, program};
use headcount_needs::needs;
use rustix::process::{Pid, Signal, kill_process};
use std::fs::{self, File};
use std::process::{Command, Stdio};

/// Starts `headcount follow --back`, with its messages in the file `back`. `login` comes before
/// the address, as in `ann:secret@`.
fn back(redis: &Server, headcount: &Server, login: &str, options: &[&str]) -> Running {
    let messages = File::options().create(true).append(true).open(headcount.path("back"));
    let mut command = Command::new(program());
    command.args(["follow", "--back", &format!("redis://{login}127.0.0.1:{}", redis.port)]);
    command.args(["--port", &headcount.port.to_string()]).args(options).stdin(Stdio::null());
    command.stderr(messages.expect("a file"));
    Running(command.spawn().expect("the program"))
}

fn messages(headcount: &Server) -> String {
    fs::read_to_string(headcount.path("back")).unwrap_or_default()
}

fn wait_for(headcount: &Server, text: &str) {
    eventually(&format!("it says '{text}'"), || messages(headcount).contains(text));
}

/// All versions of Redis write these scores with the same digits, which DEBUG DIGEST includes. 0.1
/// has more before Redis 7.2.
const ALL_TYPES: &[&str] = &[
    "INCRBY views 41",
    "SADD set a b c",
    "RPUSH list 1 2 3 2",
    "HSET hash a 1 b 2",
    "ZADD sorted 1.5 a -inf b 3.0000000000000004 c",
    "PFADD visitors a b c",
    "SET session x PXAT 4000000000123",
    "XADD stream 1-1 a 1",
    "XADD stream 1-2 a 2",
    "XGROUP CREATE stream readers 0",
    "XREADGROUP GROUP readers ann COUNT 1 STREAMS stream >",
    "SELECT 7",
    "SADD other 1 2 3",
    "SELECT 0",
];

#[needs("redis-server")]
#[test]
fn the_exit_code_says_whether_redis_has_everything() {
    for (to_redis, to_headcount, said) in [
        ("PING", "INCR views", None),
        ("CLIENT PAUSE 600000 WRITE", "INCR views", Some("not in step")),
        ("PING", "LIMIT seats 5 3600", Some("a limit")),
    ] {
        let (redis, headcount) = (redis(), Server::headcount(&[]));
        let mut running = back(&redis, &headcount, "", &[]);
        wait_for(&headcount, "In step");
        ask(&mut redis.connect(), to_redis);
        ask(&mut headcount.connect(), to_headcount);
        kill_process(Pid::from_child(&running.0), Signal::TERM).expect("a signal");
        assert_eq!(running.end().success(), said.is_none(), "{}", messages(&headcount));
        match said {
            Some(text) => assert!(messages(&headcount).contains(text), "{text}"),
            None => assert_eq!(ask(&mut redis.connect(), "GET views"), "\"1\""),
        }
    }
}

#[needs("redis-server")]
#[test]
fn what_changes_in_headcount_reaches_redis() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    ALL_TYPES.iter().for_each(|command| drop(ask(&mut new, command)));
    for command in ["SET extra 1", "XADD more * a 1", "SET views 40", "SET session x"] {
        ask(&mut old, command);
    }
    let _running = back(&redis, &headcount, "", &["--accept-loss"]);
    wait_for(&headcount, "In step");
    assert_eq!(ask(&mut old, "EXISTS extra more"), "(integer) 0");
    assert_eq!(ask(&mut old, "DEBUG DIGEST"), ask(&mut new, "DEBUG DIGEST"));
    for command in [
        "INCR views",
        "DEL set",
        "LPOP list",
        "HSET hash c 3",
        "XACK stream readers 1-1",
        "XADD stream 1-3 a 3",
        "SET short 1 PX 100",
        "SADDEX online 1 ann",
        "SADD online bob",
        "SELECT 7",
        "SREM other 1",
        "SET views other",
        "MOVE views 5",
        "SELECT 0",
    ] {
        ask(&mut new, command);
    }
    let digests_are_equal = |old: &mut _, new: &mut _| {
        eventually("they are equal", || ask(old, "DEBUG DIGEST") == ask(new, "DEBUG DIGEST"));
    };
    eventually("ann has expired", || ask(&mut old, "SMEMBERS online") == "1) \"bob\"");
    digests_are_equal(&mut old, &mut new);
    assert_eq!(ask(&mut old, "GET views"), "\"42\"");
    for command in ["SWAPDB 0 7", "FLUSHDB", "INCR last"] {
        ask(&mut new, command);
        digests_are_equal(&mut old, &mut new);
    }
    assert!(compare(&redis, &headcount).0);
}

#[needs("redis-server")]
#[test]
fn it_goes_on_after_an_interruption() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let mut new = headcount.connect();
    ALL_TYPES.iter().for_each(|command| drop(ask(&mut new, command)));
    let _running = back(&redis, &headcount, "", &[]);
    wait_for(&headcount, "In step");
    for (number, server) in [&redis, &headcount].into_iter().enumerate() {
        // It kills all connections except its own.
        ask(&mut server.connect(), "CLIENT KILL TYPE normal SKIPME yes");
        let (mut old, mut new) = (redis.connect(), headcount.connect());
        for command in ["INCR views", "DEL set", "SADD set a"] {
            ask(&mut new, command);
        }
        ask(&mut old, "DEL list");
        eventually("they are equal", || {
            ask(&mut old, "DEBUG DIGEST") == ask(&mut new, "DEBUG DIGEST")
        });
        eventually("it is in step", || {
            messages(&headcount).matches("In step").count() > number + 1
        });
    }
}

#[needs("redis-server")]
#[test]
fn keys_are_selected_as_in_the_first_move() {
    const OPTIONS: &[&str] = &["--pattern", "page:*", "--prefix", "old:", "--db-map", "0:3"];
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    for command in ["SET page:1 1", "SET page:2 1", "SET page:extra 1", "SET user:1 own"] {
        ask(&mut old, command);
    }
    ask(&mut new, "SET old:page:1 other");
    ask(&mut new, "SELECT 3");
    for command in ["SET old:page:1 5", "SET old:page:2 1", "SET old:user:1 1", "SET page:1 1"] {
        ask(&mut new, command);
    }
    let _running = back(&redis, &headcount, "", OPTIONS);
    wait_for(&headcount, "In step");
    assert_eq!(ask(&mut old, "MGET page:1 user:1"), "1) \"5\"\n2) \"own\"");
    for command in ["INCR old:user:1", "INCR page:1", "DEL old:page:2", "INCR old:page:1"] {
        ask(&mut new, command);
    }
    // Changes of different keys may arrive in another order.
    eventually("the increment arrives", || ask(&mut old, "GET page:1") == "\"6\"");
    eventually("the deletion arrives", || ask(&mut old, "DBSIZE") == "(integer) 2");
    assert!(compare_with(&redis, &headcount, OPTIONS).0);
}

/// Some providers do not allow RESTORE.
#[needs("redis-server")]
#[test]
fn keys_are_written_without_restore() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    ask(&mut old, "ACL SETUSER ann on >secret ~* &* +@all -restore -info -config");
    ALL_TYPES.iter().for_each(|command| drop(ask(&mut new, command)));
    let members: Vec<String> = (0..2_500).map(|number| format!("{number} m{number}")).collect();
    ask(&mut new, &format!("ZADD many {}", members.join(" ")));
    let _running = back(&redis, &headcount, "ann:secret@", &[]);
    eventually("they are equal", || ask(&mut old, "DEBUG DIGEST") == ask(&mut new, "DEBUG DIGEST"));
    if old.call(&["PEXPIRETIME", "session"]).is_ok() && redis.version() >= (7, 0) {
        assert_eq!(ask(&mut old, "PEXPIRETIME session"), "(integer) 4000000000123");
    }
}

/// Otherwise the copy in Redis would be lost, too.
#[needs("redis-server")]
#[test]
fn it_stops_if_headcount_has_lost_its_data() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let mut old = redis.connect();
    ask(&mut old, "MSET a 1 b 2 c 3");
    ask(&mut headcount.connect(), "SET a 1");
    let mut running = back(&redis, &headcount, "", &[]);
    assert!(!running.0.wait().expect("its end").success());
    let said = messages(&headcount);
    assert!(said.contains("Headcount lacks 2 of 3 sampled keys"), "{said}");
    assert_eq!(ask(&mut old, "DBSIZE"), "(integer) 3");
}

#[needs("redis-server")]
#[test]
fn it_stops_if_changes_would_run_in_a_circle() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    ask(&mut redis.connect(), "SET a 1");
    let forward = || super::follow(&redis, &headcount);
    let following = forward();
    eventually("it is in step", || super::messages(&headcount).contains("In step"));
    let mut running = back(&redis, &headcount, "", &[]);
    assert!(!running.0.wait().expect("its end").success());
    assert!(messages(&headcount).contains("run in a circle"), "{}", messages(&headcount));
    super::stop(following);
    let mut running = back(&redis, &headcount, "", &[]);
    wait_for(&headcount, "In step");
    let _following = forward();
    eventually("the first change in Redis reveals it", || {
        ask(&mut redis.connect(), "INCR a");
        running.0.try_wait().expect("a state").is_some()
    });
    assert_eq!(messages(&headcount).matches("run in a circle").count(), 2);
}

#[needs("redis-server")]
#[test]
fn it_stops_at_members_that_would_stay_in_redis_for_ever() {
    let (redis, headcount) = (redis(), Server::headcount(&[]));
    ask(&mut headcount.connect(), "ZADD online 1 ann");
    ask(&mut headcount.connect(), "EXPIREMEMBER online ann 1000");
    assert!(!back(&redis, &headcount, "", &[]).end().success());
    let said = messages(&headcount);
    assert!(said.contains("'online' has members that expire"), "{said}");
    assert_eq!(ask(&mut redis.connect(), "DBSIZE"), "(integer) 0");
}

/// Few systems have a Redis that can hold them all, so another Headcount takes its role.
#[test]
fn deadlines_of_members_are_kept_where_the_server_has_them() {
    let (redis, headcount) = (Server::headcount(&[]), Server::headcount(&[]));
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    for command in [
        "HSET hash a 1 b 2",
        "HPEXPIREAT hash 4000000000123 FIELDS 1 a",
        "SADD set a b",
        "SPEXPIREAT set 4000000000456 MEMBERS 1 b",
    ] {
        ask(&mut new, command);
    }
    // Only the deadlines differ.
    ask(&mut old, "HSET hash a 1 b 2");
    let _running = back(&redis, &headcount, "", &[]);
    wait_for(&headcount, "In step");
    let times = ask(&mut old, "HPEXPIRETIME hash FIELDS 2 a b");
    assert_eq!(times, "1) (integer) 4000000000123\n2) (integer) -1");
    let times = ask(&mut old, "SPEXPIRETIME set MEMBERS 2 a b");
    assert_eq!(times, "1) (integer) -1\n2) (integer) 4000000000456");
    ask(&mut new, "HPERSIST hash FIELDS 1 a");
    eventually("the field no longer expires", || {
        ask(&mut old, "HPEXPIRETIME hash FIELDS 1 a") == "1) (integer) -1"
    });
}

/// Each master of a Redis Cluster gets its own `--back`.
#[needs("redis-7.0")]
#[test]
fn a_node_of_a_cluster_gets_the_keys_of_its_slots() {
    let bus = free_port().to_string();
    let options = ["--cluster-enabled", "yes", "--cluster-port", &bus];
    let any_slots = ["--cluster-require-full-coverage", "no"];
    let redis = Server::redis(&[&options[..], &any_slots].concat());
    let headcount = Server::headcount(&[]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    ask(&mut old, "CLUSTER ADDSLOTSRANGE 0 8191");
    eventually("it serves its slots", || ask(&mut old, "EXISTS bar") == "(integer) 0");
    // The slots are 5061 and 12182.
    ask(&mut new, "MSET bar 1 foo 1");
    let _running = back(&redis, &headcount, "", &[]);
    wait_for(&headcount, "In step");
    assert_eq!(ask(&mut old, "KEYS *"), "1) \"bar\"");
    ask(&mut new, "INCR foo");
    ask(&mut new, "INCR bar");
    eventually("the last change arrives", || ask(&mut old, "GET bar") == "\"2\"");
}
