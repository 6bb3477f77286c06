//! What the history of a key records. The transcripts have the options of TS.RANGE.

use super::Recorded;
use crate::support::eventually;
use headcount_client::Reply;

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

#[test]
fn fields_and_scores_have_one_sum_for_their_key() {
    let mut node = Recorded::start(&[]);
    node.run(&["HSET k:h a 9", "HINCRBY k:h a 5", "HINCRBY k:h b -2", "HINCRBYFLOAT k:h c 0.25"]);
    node.run(&["ZADD k:z 9 a", "ZINCRBY k:z 5 a", "ZINCRBY k:z 0.1 a", "ZADD k:z INCR 0.2 b"]);
    node.run(&["ZADD k:z NX INCR 7 b", "ZINCRBY k:z inf c"]);
    assert!(node.call("HINCRBY k:h c 1").contains("ERR"));
    assert_eq!([node.total("k:h", "sum"), node.total("k:z", "sum")], ["3.25", "5.3"]);
    eventually("the size is noted", || node.total("k:h", "max") == "3");
}

#[test]
fn a_gauge_has_its_highest_value_however_briefly() {
    let mut node = Recorded::start(&[]);
    for (lines, peak) in [
        (&["INCRBY k 3"][..], "3"),
        (&["MULTI", "INCR k", "INCR k", "DECRBY k 4", "EXEC"], "5"),
        (&["DEL k"], "5"),
        (&["INCRBY k 6", "INCR k", "SET k 0"], "7"),
        (&["INCRBYFLOAT k 7.5", "INCRBYFLOAT k -7"], "7.5"),
    ] {
        node.run(lines);
        assert_eq!(node.total("k", "max"), peak, "after {lines:?}");
    }
    // A new recorder looks at all gauges, as any does once a minute.
    node.run(&["SET k 20", "CONFIG SET events-max-entries 7"]);
    eventually("the value is noted", || node.total("k", "max") == "20");
}

#[test]
fn what_is_not_recorded_is_refused_by_name() {
    let mut node = Recorded::start(&[]);
    for (write, aggregation, name) in [
        ("PFADD k# a", "max", "HyperLogLog"),
        ("PFADD k# a", "sum", "HyperLogLog"),
        ("SETBIT k# 7 1", "max", "bitmap"),
        ("SET k# text", "sum", "not a number"),
        ("SET k# 5", "max", "counter has no max"),
        ("SADD k# a", "sum", "set has no sum"),
        ("RPUSH k# a", "sum", "list has no sum"),
        ("XADD k# * a b", "sum", "stream has no sum"),
        ("LIMIT k# 9 900", "sum", "has no sum"),
    ] {
        node.run(&["FLUSHALL", write]);
        let reply = node.call(&format!("TS.RANGE k# - + AGGREGATION {aggregation} 60000"));
        assert!(reply.contains(name), "{write}: {reply}");
    }
}

#[test]
fn without_an_aggregation_the_key_chooses_its_series() {
    let mut node = Recorded::start(&[]);
    node.run(&["INCRBY k:views 4", "HINCRBY k:usage a 5", "SADD k:room a b"]);
    for (key, value) in [("k:views", "4"), ("k:usage", "5"), ("k:room", "2")] {
        eventually(key, || node.strings(&format!("TS.GET {key}")) == [value]);
        assert_eq!(node.strings(&format!("TS.RANGE {key} - + COUNT 1")), [value]);
    }
}

#[test]
fn the_latest_minute_follows_each_change_of_a_long_history() {
    let mut node = Recorded::start(&[]);
    // The minutes are in the future, and so are kept.
    let field = |letter: char, minute: u64| format!("{letter}{}", 144_000_000 + minute);
    for minute in 0..600 {
        node.run(&[&format!("HSET hc:history:{{k}} {}:a 3", field('m', minute))]);
    }
    for change in [
        "HSET # gauge 1".to_owned(),
        format!("HSET # {}:b 9", field('m', 599)),
        format!("HSET # {}:a 2", field('m', 599)),
        format!("HDEL # {}:b", field('m', 599)),
        format!("HDEL # {}:a", field('m', 599)),
        format!("HSET # {}:a 4", field('m', 700)),
        format!("HSET # {} 0", field('n', 5)),
        format!("HINCRBY # {} 2", field('n', 5)),
        format!("HSET # {} 0.5", field('n', 6)),
        format!("HSET # {} 0", field('n', 6)),
        format!("HINCRBY # {} 7", field('n', 6)),
        format!("HDEL # {} {}", field('n', 5), field('n', 6)),
    ] {
        node.run(&[&change.replace('#', "hc:history:{k}")]);
        let latest = node.client.call(&["TS.GET", "k"]).expect("a reply");
        let range = node.client.call(&["TS.REVRANGE", "k", "-", "+", "COUNT", "1"]);
        assert_eq!(Reply::Array(vec![latest]), range.expect("a reply"), "after {change}");
    }
}
