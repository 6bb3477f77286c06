//! Hash fields that expire while `headcount follow` brings changes to them.

use super::{ask, follow, messages, redis, stop};
use crate::support::{Server, eventually};
use headcount_needs::needs;

/// An age by which each change may have been made before a field has expired.
const LONG_AGO_MS: u64 = 3_600_000;

/// Runs steps on a new hash or sorted set. Those in lower case are changes of an external writer.
/// `PAST` is a time that has just passed.
fn run(server: &Server, age_ms: u64, steps: &str) -> String {
    let mut client = server.connect();
    ask(&mut client, "DEL key");
    let time = ask(&mut client, "TIME");
    let seconds: u64 = time.split('"').nth(1).and_then(|it| it.parse().ok()).expect("a time");
    let steps = steps.replace("PAST", &(seconds * 1_000 - 1).to_string());
    let mut reply = String::new();
    for step in steps.split("; ") {
        reply = match step.starts_with(char::is_lowercase) {
            true => ask(&mut client, &format!("GUEST key 7 {age_ms} -1 {step}")),
            false => ask(&mut client, step),
        };
        assert!(!reply.starts_with("(error)"), "{step}: {reply}");
    }
    reply
}

#[test]
fn a_field_that_the_source_has_removed_after_its_expiry_counts_from_zero() {
    let server = Server::headcount(&["--appendonly", "yes"]);
    for other in ["", "hset g 1; ", "HSET key g 1; ", "hset g 1; HSET key h 1; "] {
        for own in ["", "HINCRBY key f 100; "] {
            for removal in ["del", "expired", "hdel f"] {
                let ended = format!("{other}hincrby f 3; {own}hexpireat PAST f; {removal}");
                for (then, expected) in
                    [("", "(nil)"), ("hincrby f 2; ", "\"2\""), ("hset f 2; ", "\"2\"")]
                {
                    let steps = format!("{ended}; {then}HGET key f");
                    assert_eq!(run(&server, LONG_AGO_MS, &steps), expected, "{steps}");
                }
            }
        }
    }
}

#[test]
fn only_a_count_that_may_be_older_than_the_expiry_continues_a_field() {
    let server = Server::headcount(&["--appendonly", "yes"]);
    let steps = "hincrby f 3; HINCRBY key f 100; hexpireat PAST f; hincrby f 2; HGET key f";
    assert_eq!(run(&server, 0, steps), "\"2\"");
    assert_eq!(run(&server, LONG_AGO_MS, steps), "\"105\"");
    let steps = "zincrby m 0 3; ZINCRBY key 100 m; zexpireat PAST m; zincrby m 3 5; ZSCORE key m";
    assert_eq!(run(&server, 0, steps), "\"2\"");
}

#[test]
fn a_count_does_not_continue_an_expired_field_that_the_source_has_never_had() {
    let server = Server::headcount(&["--appendonly", "yes"]);
    let mut client = server.connect();
    ask(&mut client, "HSETEX key PX 1 FIELDS 1 f 100");
    eventually("the field expires", || ask(&mut client, "EXISTS key") == "(integer) 0");
    ask(&mut client, &format!("GUEST key 7 {LONG_AGO_MS} -1 hincrby f 2"));
    assert_eq!(ask(&mut client, "HGET key f"), "\"2\"");
}

#[needs("redis-7.4")]
#[test]
fn a_count_begins_again_after_the_last_field_has_expired() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    ask(&mut old, "DEBUG SET-ACTIVE-EXPIRE 0");
    let _following = follow(&redis, &headcount);
    eventually("it is in step", || messages(&headcount).contains("In step"));
    for (key, write) in ["HINCRBY", "HINCRBYFLOAT", "HSETNX"].into_iter().enumerate() {
        ask(&mut old, &format!("HINCRBY {key} f 3"));
        eventually("it arrives", || ask(&mut new, &format!("HGET {key} f")) == "\"3\"");
        ask(&mut new, &format!("HINCRBY {key} f 100"));
        ask(&mut old, &format!("HPEXPIRE {key} 20 FIELDS 1 f"));
        eventually("it expires", || ask(&mut new, &format!("EXISTS {key}")) == "(integer) 0");
        // In Redis a field lasts through the millisecond of its expiry time.
        std::thread::sleep(std::time::Duration::from_millis(2));
        ask(&mut old, &format!("{write} {key} f 2"));
        eventually("it is back", || ask(&mut new, &format!("EXISTS {key}")) == "(integer) 1");
        assert_eq!(ask(&mut new, &format!("HGET {key} f")), "\"2\"", "{write}");
    }
}

#[needs("redis-7.4")]
#[test]
fn a_second_full_copy_keeps_the_expiry_time_of_a_field_with_a_new_value() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    let expire = "HPEXPIREAT hash 4000000000123 FIELDS 1 f";
    for command in ["HSET hash f old", expire] {
        ask(&mut old, command);
    }
    let following = follow(&redis, &headcount);
    eventually("it is in step", || messages(&headcount).contains("In step"));
    stop(following);
    for command in ["DEBUG CHANGE-REPL-ID", "HSET hash f new", expire] {
        ask(&mut old, command);
    }
    let _following = follow(&redis, &headcount);
    eventually("the value arrives", || ask(&mut new, "HGET hash f") == "\"new\"");
    assert!(messages(&headcount).contains("all its data again"), "{}", messages(&headcount));
    assert_eq!(ask(&mut new, "HPEXPIRETIME hash FIELDS 1 f"), "1) (integer) 4000000000123");
}

/// While `follow` is stopped, it cannot tell whether an increment was made before the expiry time.
#[needs("redis-server")]
#[test]
fn a_late_count_does_not_bring_back_what_only_headcount_has_let_expire() {
    let (redis, headcount) = (redis(), Server::headcount(&[]));
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    let count = |old: &mut _, by| {
        ask(old, &format!("HINCRBY hash f {by}"));
        ask(old, &format!("ZINCRBY sorted {by} m"));
    };
    count(&mut old, 30);
    let following = follow(&redis, &headcount);
    eventually("it is in step", || messages(&headcount).contains("In step"));
    stop(following);
    ask(&mut new, "HPEXPIRE hash 100 FIELDS 1 f");
    ask(&mut new, "EXPIREMEMBER sorted m 100 MS");
    eventually("they expire", || ask(&mut new, "EXISTS hash sorted") == "(integer) 0");
    count(&mut old, 2);
    let _following = follow(&redis, &headcount);
    eventually("they are back", || ask(&mut new, "EXISTS hash sorted") == "(integer) 2");
    assert_eq!([ask(&mut new, "HGET hash f"), ask(&mut new, "ZSCORE sorted m")], ["\"2\""; 2]);
}
