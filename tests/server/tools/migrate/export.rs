//! `headcount export`, whose file redis-server loads.

use super::unapplied::import;
use super::{ask, redis};
use crate::support::{Server, program};
use headcount_needs::needs;
use std::fs::File;
use std::path::Path;
use std::process::Command;

/// Exports to the file, and returns the messages.
fn export(headcount: &Server, file: &Path, options: &[&str]) -> String {
    try_export(headcount, file, options).expect("an export")
}

fn try_export(headcount: &Server, file: &Path, options: &[&str]) -> Result<String, String> {
    let mut command = Command::new(program());
    command.args(["export", "--port", &headcount.port.to_string()]).args(options);
    let output = command.stdout(File::create(file).expect("a file")).output();
    let output = output.expect("the program");
    let messages = String::from_utf8_lossy(&output.stderr).into_owned();
    if output.status.success() { Ok(messages) } else { Err(messages) }
}

#[needs("redis-server")]
#[test]
fn redis_loads_what_is_exported() {
    let old = redis();
    let headcount = Server::headcount(&[]);
    let mut new = headcount.connect();
    let long = format!("SET long {}", "x".repeat(100_000));
    for command in [
        "INCRBY views 41",
        "SADD set a b c",
        "RPUSH list 1 2 3 2",
        "HSET hash a 1 b 2",
        "SET empty ''",
        "ZADD sorted 1.5 a -inf b 3 c",
        "PFADD visitors a b c",
        "SET session x PXAT 4000000000123",
        &long,
        "SELECT 7",
        "SADD other 1 2 3",
    ] {
        ask(&mut new, command);
    }
    let said = export(&headcount, &old.path("dump.rdb"), &[]);
    assert!(said.starts_with("Exported 10 keys, for Redis 5 and later"), "{said}");
    assert!(said.contains("stop Redis") && !said.contains("for ever"), "{said}");
    if old.version() >= (7, 0) {
        ask(&mut new, "XADD stream 1-1 a 1");
        let said = export(&headcount, &old.path("dump.rdb"), &[]);
        assert!(said.starts_with("Exported 11 keys, for Redis 7.0 and later"), "{said}");
    }
    let digest = ask(&mut new, "DEBUG DIGEST");
    let mut client = old.connect();
    assert_eq!(ask(&mut client, "DEBUG RELOAD NOSAVE"), "OK");
    assert_eq!(ask(&mut client, "DEBUG DIGEST"), digest);
    if old.version() >= (7, 0) {
        assert_eq!(ask(&mut client, "PEXPIRETIME session"), "(integer) 4000000000123");
    }
}

#[needs("redis-7.0")]
#[test]
fn functions_are_exported() {
    const CODE: &str =
        "#!lua name=lib\nredis.register_function('answer', function() return 42 end)";
    let old = redis();
    let headcount = Server::headcount(&[]);
    let mut new = headcount.connect();
    ask(&mut new, "SET a 1");
    assert!(new.call(&["FUNCTION", "LOAD", CODE]).is_ok());
    let said = export(&headcount, &old.path("dump.rdb"), &[]);
    assert!(said.starts_with("Exported 1 key and 1 function library, for Redis 7.0"), "{said}");
    let mut client = old.connect();
    assert_eq!(ask(&mut client, "DEBUG RELOAD NOSAVE"), "OK");
    assert_eq!(ask(&mut client, "FCALL answer 0"), "(integer) 42");
    assert_eq!(ask(&mut client, "GET a"), "\"1\"");
}

/// Headcount itself reads the form of Redis 7.4.
#[test]
fn deadlines_of_fields_are_exported_if_they_are_wanted() {
    let headcount = Server::headcount(&[]);
    let mut client = headcount.connect();
    for command in [
        "HSET hash a 1 b 2 c 3",
        "HPEXPIREAT hash 4000000000123 FIELDS 1 a",
        "HPEXPIREAT hash 4000000000000 FIELDS 1 b",
        "SADDEX online 1000 ann bob",
    ] {
        ask(&mut client, command);
    }
    let file = headcount.path("exported.rdb");
    let said = try_export(&headcount, &file, &[]).expect_err("a refusal");
    assert!(said.contains("in Redis: 2") && said.contains("--field-deadlines: 2"), "{said}");
    let said = export(&headcount, &file, &["--field-deadlines", "--accept-loss"]);
    assert!(said.starts_with("Exported 2 keys, for Redis 7.4 and later\n"), "{said}");
    assert!(said.contains("stay for ever in Redis: 2"), "{said}");
    let other = Server::headcount(&[]);
    assert!(import(&other, &file.to_string_lossy(), &[]).0);
    let times = ask(&mut other.connect(), "HPEXPIRETIME hash FIELDS 3 a b c");
    let expected = "1) (integer) 4000000000123\n2) (integer) 4000000000000\n3) (integer) -1";
    assert_eq!(times, expected);
    let question = "SPEXPIRETIME online MEMBERS 2 ann bob";
    assert_eq!(ask(&mut other.connect(), question), ask(&mut client, question));
}

#[needs("redis-server")]
#[test]
fn what_redis_would_lose_is_exported_only_on_request() {
    let (old, headcount) = (redis(), Server::headcount(&[]));
    let (mut client, file) = (headcount.connect(), old.path("dump.rdb"));
    for (write, loss) in [("SADDEX key 1000 ann", "Members"), ("LIMIT key 5 3600", "Limits")] {
        for command in ["FLUSHALL", "SET other 1", write] {
            ask(&mut client, command);
        }
        let said = try_export(&headcount, &file, &["--field-deadlines"]).expect_err("a refusal");
        assert!(said.starts_with(loss), "{said}");
        let (is_imported, said) = import(&headcount, &file.to_string_lossy(), &["--replace"]);
        assert!(!is_imported && said.contains("the file ends"), "{said}");
        assert!(export(&headcount, &file, &["--accept-loss"]).contains(loss));
        assert_eq!(ask(&mut old.connect(), "DEBUG RELOAD NOSAVE"), "OK");
        assert_eq!(ask(&mut old.connect(), "PTTL other"), "(integer) -1");
    }
}
