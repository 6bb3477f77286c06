//! Bitmaps and HyperLogLogs that only clients of Redis write, on a node that replicates their bits
//! and registers one by one.

use super::random::contents::{contents, differences};
use super::{ask, follow, messages, redis};
use crate::support::{Server, eventually, free_port};
use headcount_needs::needs;

/// `@` stands for a key of the case's own.
const CASES: &[&str] = &[
    "PFADD @ a b; PFADD @2 c; RENAME @2 @",
    "PFADD @2 a; COPY @2 @; PFADD @ b c; COPY @2 @ REPLACE",
    "PFADD @ a; PFADD @2 b; PFMERGE @ @2; PFADD @ c; DEL @",
    "SET @ 1; SETBIT @ 6 1; INCR @",
    "INCR @; SETBIT @ 6 1; INCR @",
    "SET @ 1; SETBIT @ 6 1; INCR @; SETBIT @ 10 1; DEL @",
    "SET @ 1; SETBIT @ 6 1; SET @2 70; RENAME @2 @",
    "SETBIT @2 1 1; SETBIT @ 20 1; RENAME @2 @",
    "SETBIT @2 1 1; BITFIELD @ SET u8 16 255; COPY @2 @ REPLACE",
    "SETBIT @2 1 1; SETBIT @ 20 1; BITOP OR @ @2",
    "SETBIT @2 100 0; SETBIT @ 1 1; BITOP OR @ @ @2",
    "SETBIT @ 20 1; PFADD @2 a; RENAME @2 @",
];

#[needs("redis-server")]
#[test]
fn a_node_with_a_cluster_port_keeps_nothing_of_a_replaced_value() {
    let redis = redis();
    let headcount = Server::headcount(&["--cluster-port", &free_port().to_string()]);
    let (mut old, mut new) = (redis.connect(), headcount.connect());
    let mut following = follow(&redis, &headcount);
    eventually("it is in step", || messages(&headcount).contains("In step"));
    for (number, case) in CASES.iter().enumerate() {
        for command in case.replace('@', &format!("k{number}:")).split("; ") {
            assert!(!ask(&mut old, command).starts_with("(error)"), "{command}");
        }
    }
    ask(&mut old, "SET last 1");
    eventually("the last change arrives", || ask(&mut new, "GET last") == "\"1\"");
    let report = differences(&contents(&mut old), &contents(&mut new));
    assert!(report.is_empty(), "{report}");
    assert!(following.stop().success(), "{}", messages(&headcount));
}
