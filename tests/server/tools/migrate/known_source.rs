//! `headcount follow` of a Redis whose data Headcount has already.

use super::{ask, end, follow, follow_with, messages, redis, stop};
use crate::support::{Running, Server, eventually, print, program};
use headcount_client::Client;
use headcount_needs::needs;
use std::process::{Command, Stdio};

fn in_step(headcount: &Server, times: usize) {
    eventually("it is in step", || messages(headcount).matches("In step").count() == times);
}

/// Follows the same Redis, but by its name instead of its address.
fn follow_by_name(redis: &Server, headcount: &Server) -> Running {
    let mut command = Command::new(program());
    command.arg("follow").arg(format!("redis://localhost:{}", redis.port));
    command.args(["--port", &headcount.port.to_string()]).stdin(Stdio::null());
    command.env("XDG_STATE_HOME", headcount.path("state"));
    Running(command.spawn().expect("the program"))
}

#[needs("redis-server")]
#[test]
fn counts_survive_another_address_and_another_selection() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    ask(&mut old, "INCRBY views 5");
    let following = follow(&redis, &headcount);
    in_step(&headcount, 1);
    ask(&mut new, "INCRBY views 1000");
    stop(following);
    ask(&mut old, "INCR views");
    let following = follow_by_name(&redis, &headcount);
    eventually("the change arrives", || ask(&mut new, "GET views") == "\"1006\"");
    stop(following);
    ask(&mut old, "INCR views");
    let _following = follow_with(&redis, &headcount, &["--pattern", "v*"]);
    in_step(&headcount, 2);
    assert_eq!(ask(&mut new, "GET views"), "\"1007\"");
}

/// Returns the id of the external writer in a position that `headcount follow` has stored.
fn writer_id(new: &mut Client, position: &str) -> String {
    let stored = print::text(&new.call(&["GET", position]).expect("a reply"));
    stored.split(' ').nth(3).expect("the id of the writer").to_owned()
}

/// Stores the position of a first copy that was interrupted.
fn interrupt(new: &mut Client, position: &str, writer_id: &str) {
    let stored = format!("? 0 0 {writer_id} 0 0 1");
    assert!(new.call(&["GUEST", position, writer_id, "0", "-1", "set", &stored]).is_ok());
}

/// Only the same external writer can delete what earlier attempts have written.
#[needs("redis-server")]
#[test]
fn a_first_copy_that_was_interrupted_begins_again_as_the_same_external_writer() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let mut new = headcount.connect();
    let position = format!("headcount:follow:127.0.0.1:{}", redis.port);
    ask(&mut redis.connect(), "SET key new");
    for command in ["GUEST key 5 0 -1 set old", "GUEST gone 5 0 -1 set old", "SET own 1"] {
        ask(&mut new, command);
    }
    interrupt(&mut new, &position, "5");
    let _following = follow(&redis, &headcount);
    in_step(&headcount, 1);
    assert_eq!(ask(&mut new, "MGET key gone own"), "1) \"new\"\n2) (nil)\n3) \"1\"");
    assert_eq!(writer_id(&mut new, &position), "5");
}

#[needs("redis-server")]
#[test]
fn counts_survive_if_the_copy_of_another_selection_is_interrupted() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    ask(&mut old, "INCRBY views 5");
    let following = follow(&redis, &headcount);
    in_step(&headcount, 1);
    stop(following);
    ask(&mut new, "INCRBY views 1000");
    let position = format!("headcount:follow:127.0.0.1:{}", redis.port);
    let writer_id = writer_id(&mut new, &position);
    interrupt(&mut new, &format!("{position} --pattern v*"), &writer_id);
    let _following = follow_with(&redis, &headcount, &["--pattern", "v*"]);
    in_step(&headcount, 2);
    assert_eq!(ask(&mut new, "GET views"), "\"1005\"");
}

/// A Redis that has started without its data looks like one whose keys were all deleted. `follow`
/// says how to keep them, and how to delete them.
#[needs("redis-server")]
#[test]
fn a_redis_that_has_lost_its_data_deletes_nothing() {
    for (options, expected) in [(&[][..], "\"2\""), (&["--again"], "(nil)")] {
        let redis = redis();
        let headcount = Server::headcount(&[]);
        let (mut old, mut new) = (redis.connect(), headcount.connect());
        for n in 0..20 {
            ask(&mut old, &format!("SET key:{n} {n}"));
        }
        let following = follow(&redis, &headcount);
        in_step(&headcount, 1);
        stop(following);
        for command in ["FLUSHALL", "SET key:1 new", "DEBUG CHANGE-REPL-ID"] {
            ask(&mut old, command);
        }
        assert!(!end(follow(&redis, &headcount)).success());
        let position = format!("headcount:follow:127.0.0.1:{}", redis.port);
        let said = messages(&headcount);
        assert!(said.contains("lacks 19 of 20 keys"), "{said}");
        assert!(said.contains(&format!("delete the key {position} in Headcount")), "{said}");
        assert_eq!(ask(&mut new, "DBSIZE"), "(integer) 21");
        if options.is_empty() {
            ask(&mut new, &format!("DEL {position}"));
        }
        let _following = follow_with(&redis, &headcount, options);
        in_step(&headcount, 2);
        assert_eq!(ask(&mut new, "GET key:1"), "\"new\"");
        assert_eq!(ask(&mut new, "GET key:2"), expected);
    }
}
