//! Commands that Redis and Valkey accept only from a master or an append-only file.

use super::unapplied::{import, write_log};
use super::{ask, follow, messages, redis};
use crate::support::{Server, eventually};
use headcount_needs::needs;

#[needs("redis-server")]
#[test]
fn a_trim_with_a_limit_is_followed_but_refused_to_clients() {
    let redis = redis();
    let headcount = Server::headcount(&[]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    let mut following = follow(&redis, &headcount);
    eventually("it is in step", || messages(&headcount).contains("In step"));
    for command in [
        "XADD log MAXLEN ~ 1000 LIMIT 100 1-1 a 1",
        "XADD log MINID ~ 1 LIMIT 100 1-2 a 2",
        "XTRIM log MINID ~ 2 LIMIT 100",
        "XADD log MAXLEN ~ 1000 LIMIT 100 2-1 a 3",
    ] {
        ask(&mut old, command);
    }
    let entries = ask(&mut old, "XRANGE log - +");
    assert!(entries.contains("2-1") && !entries.contains("1-2"), "{entries}");
    eventually("the stream is the same", || ask(&mut new, "XRANGE log - +") == entries);
    assert!(following.stop().success(), "{}", messages(&headcount));
    for command in ["XADD log MAXLEN = 5 LIMIT 9 * a 4", "XTRIM log MINID = 5 LIMIT 9"] {
        let refusal = ask(&mut new, command);
        assert!(refusal.starts_with("(error)") && refusal == ask(&mut old, command), "{refusal}");
    }
}

/// Valkey 9.1 logs these commands for `EX 1 EX n`, and Redis 8.8 the second one.
#[test]
fn the_last_of_several_deadlines_counts() {
    let server = Server::headcount(&[]);
    let log = "HSETEX h EX 1 PXAT 4000000000000 FIELDS 1 a 1\nMSETEX 1 a 1 EX 1 PXAT 4000000000000";
    let file = write_log(&server, log) + "/appendonly.aof";
    let (is_success, said) = import(&server, &file, &[]);
    assert!(is_success, "{said}");
    let deadline = ask(&mut server.connect(), "HPEXPIRETIME h FIELDS 1 a");
    assert_eq!(deadline, "1) (integer) 4000000000000");
    assert_eq!(ask(&mut server.connect(), "PEXPIRETIME a"), "(integer) 4000000000000");
}

/// The key `a` is in slot 15495, `b` in 3300, and `c` in 7365.
#[test]
fn keys_of_slots_that_have_left_a_node_of_a_redis_cluster_are_not_imported() {
    let server = Server::headcount(&[]);
    let log = "MSET a 1 b 2 c 3\nTRIMSLOTS RANGES 1 3000 3300\nCLUSTER FLUSHSLOT 15495 ASYNC";
    let file = write_log(&server, log) + "/appendonly.aof";
    let (is_success, said) = import(&server, &file, &[]);
    assert!(is_success, "{said}");
    assert_eq!(ask(&mut server.connect(), "KEYS *"), "1) \"c\"");
}
