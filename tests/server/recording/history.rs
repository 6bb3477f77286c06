//! What the history of a key records. The transcripts have the options of TS.RANGE.

use super::Recorded;
use crate::support::eventually;

#[test]
fn sums_have_all_increments_and_no_other_writes() {
    let mut node = Recorded::start(&[]);
    for (line, sum) in [
        ("INCR k", "1"),
        ("INCRBY k 10", "11"),
        ("DECR k", "10"),
        ("DECRBY k 3", "7"),
        ("ONCE t INCRBY k 5", "12"),
        ("ONCE t INCRBY k 5", "12"),
        ("INCREX k EX 900", "13"),
        ("EVAL \"redis.call('INCR', KEYS[1])\" 1 k", "14"),
        ("SET k 9223372036854775807", "14"),
        ("INCR k", "14"),
        ("DEL k", "14"),
        ("INCRBYFLOAT k 0.25", "14.25"),
        ("INCR k", "14.25"),
        ("RENAME k k2", "14.25"),
        ("INCR k", "15.25"),
    ] {
        node.call(line);
        assert_eq!(node.total("k", "sum"), sum, "after {line}");
    }
    assert_eq!(node.total("k2", "sum"), "");
    for removal in ["DEL hc:history:{k}", "COPY other hc:history:{k} REPLACE", "FLUSHDB"] {
        node.run(&["HSET other a 1", "INCR k", removal]);
        assert_eq!(node.total("k", "sum"), "", "after {removal}");
    }
}

#[test]
fn peaks_outlast_keys_of_each_type() {
    let mut node = Recorded::start(&[]);
    let grows = [
        "SADD k0 #",
        "HSET k1 # 1",
        "ZADD k2 1 #",
        "RPUSH k3 #",
        "XADD k4 * a #",
        "LIMIT k5 9 900",
    ];
    for size in ["1", "2", "3"] {
        grows.iter().for_each(|line| node.run(&[&line.replace('#', size)]));
        for (number, line) in grows.iter().enumerate() {
            eventually(line, || node.total(&format!("k{number}"), "max") == size);
        }
    }
    node.run(&["SREM k0 1 2"]);
    node.await_reply("HGET hc:seen:{k0} 1", "leave");
    node.run(&["DEL k0"]);
    assert_eq!(node.total("k0", "max"), "3");
}
