//! `headcount compare` with servers that differ in more than their keys.

use super::{ask, compare, redis};
use crate::support::{Server, program};
use headcount_needs::needs;
use std::process::Command;

/// Redis 7.0 and older write 0.1 with 17 digits.
#[needs("redis-server")]
#[test]
fn scores_are_compared_as_numbers() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    for mut client in [redis.connect(), headcount.connect()] {
        ask(&mut client, "ZADD board 0.1 ann 1e300 bob 123456789012345678 eve -inf joe");
    }
    let (same, report) = compare(&redis, &headcount);
    assert!(same, "{report}");
    ask(&mut headcount.connect(), "ZADD board 0.2 ann");
    assert!(!compare(&redis, &headcount).0);
}

#[needs("redis-server")]
#[test]
fn keys_in_databases_that_the_other_server_lacks_are_listed() {
    let redis = Server::redis(&["--databases", "32"]);
    let headcount = Server::headcount(&["--databases", "20"]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    for client in [&mut old, &mut new] {
        ask(client, "SET same 1");
    }
    ask(&mut old, "SELECT 25");
    ask(&mut old, "SET far 1");
    let (same, report) = compare(&redis, &headcount);
    assert!(!same && report.ends_with("db 25: 'far' is missing\n"), "{report}");
    ask(&mut old, "DEL far");
    let small = Server::redis(&["--databases", "4"]);
    ask(&mut small.connect(), "SET same 1");
    ask(&mut new, "SELECT 9");
    ask(&mut new, "SET near 1");
    let (same, report) = compare(&small, &headcount);
    assert!(!same && report.ends_with("db 9: 'near' is only in Headcount\n"), "{report}");
}

#[needs("redis-server")]
#[test]
fn limits_are_mentioned_and_are_no_difference() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    for command in ["LIMIT user:ann 100 600", "LIMIT user:bob 100 600"] {
        ask(&mut headcount.connect(), command);
    }
    let (same, report) = compare(&redis, &headcount);
    assert!(same && report.starts_with("limit") && report.contains(" 2  not compared"), "{report}");
    ask(&mut redis.connect(), "SET user:ann 1");
    let (same, report) = compare(&redis, &headcount);
    assert!(!same && report.ends_with("db 0: 'user:ann' differs\n"), "{report}");
}

#[needs("redis-server")]
#[test]
fn a_user_need_not_be_allowed_to_run_info() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let mut old = redis.connect();
    for command in ["ACL SETUSER ann on >secret ~* +@all -info", "SELECT 3", "SET a 1"] {
        ask(&mut old, command);
    }
    let mut command = Command::new(program());
    command.arg("compare").arg(format!("redis://ann:secret@127.0.0.1:{}", redis.port));
    let output = command.args(["--port", &headcount.port.to_string()]).output();
    let report = String::from_utf8_lossy(&output.expect("the program").stdout).into_owned();
    assert!(report.ends_with("db 3: 'a' is missing\n"), "{report}");
}

/// Few systems have a Redis in which fields expire, so another Headcount takes its role.
#[test]
fn expiry_times_of_fields_are_compared() {
    let (redis, headcount) = (Server::headcount(&[]), Server::headcount(&[]));
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    let many: String = (0..12_000).map(|field| format!(" {field} 1")).collect();
    for client in [&mut old, &mut new] {
        for key in ["lost", "added", "later", "near", "never"] {
            ask(client, &format!("HSET {key} 7 1 8 1"));
        }
        ask(client, &format!("HSET large{many}"));
    }
    for key in ["lost", "later", "near", "large"] {
        ask(&mut old, &format!("HPEXPIREAT {key} 4000000000000 FIELDS 1 7"));
    }
    for (key, later_ms) in [("added", 0), ("later", 3_600_000), ("near", 1u64)] {
        ask(&mut new, &format!("HPEXPIREAT {key} {} FIELDS 1 7", 4_000_000_000_000 + later_ms));
    }
    let (same, report) = compare(&redis, &headcount);
    let listed = ["added", "large", "later", "lost"].map(|key| format!("db 0: '{key}' differs\n"));
    assert!(!same && report.ends_with(&format!("4 different\n{}", listed.concat())), "{report}");
}
