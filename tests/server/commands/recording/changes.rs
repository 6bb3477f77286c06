//! Every way in which a member can appear or disappear has an event.

use super::Recorded;
use crate::support::eventually;
use std::collections::BTreeSet;

/// Commands that create `@` with the members `a`, `b` and `c`, and commands that change them. `@2`
/// is a set and `@3` a sorted set, which have `a` and `x`.
const CHANGES: [(&str, &str); 3] = [
    (
        "SADD @ a b c",
        "SADD @ x; SADDEX @ 900 x; SREM @ a; SPOP @; SPOP @ 2; SPOP @ 999; SMOVE @ @2 b; SMOVE @2 @ x; \
         SEXPIRE @ 1 MEMBERS 1 a; SEXPIRE @ 0 MEMBERS 1 a; EXPIREMEMBER @ a 5 ms; SINTERSTORE @ @ @2; \
         SUNIONSTORE @ @ @2; SDIFFSTORE @ @ @; ONCE @ SADD @ x; EVAL \"redis.call('SREM', KEYS[1], 'a')\" 1 @",
    ),
    (
        "HSET @ a 1 b 2 c 3",
        "HSET @ x 1; HSETNX @ x 1; HINCRBY @ x 1; HINCRBYFLOAT @ x 0.5; HDEL @ a; HGETDEL @ FIELDS 1 a; \
         HPEXPIRE @ 5 FIELDS 1 a; HEXPIREAT @ 1 FIELDS 1 a; HGETEX @ PX 5 FIELDS 1 a; \
         HSETEX @ EX 900 FIELDS 1 x 1; HSETEX @ EXAT 1 FIELDS 1 a 1; ONCE @ HINCRBY @ x 1",
    ),
    (
        "ZADD @ 1 a 2 b 3 c",
        "ZADD @ 1 x; ZINCRBY @ 1 x; GEOADD @ 1 1 x; ZREM @ a; ZPOPMIN @; BZPOPMAX @ 0; ZMPOP 1 @ MIN COUNT 999; \
         ZREMRANGEBYSCORE @ 1 2; ZREMRANGEBYRANK @ 0 1; ZREMRANGEBYLEX @ - +; ZRANGESTORE @ @ 0 0; \
         ZUNIONSTORE @ 2 @ @3; ZINTERSTORE @ 2 @ @3; EXPIREMEMBER @ a 5 ms",
    ),
];
const CHANGES_OF_ALL: &str = "DEL @; UNLINK @; PEXPIRE @ 5; EXPIREAT @ 1; SET @ 1; MSET @ text; MOVE @ 1; RENAME @ @2; \
    RENAME @3 @; COPY @2 @ REPLACE; SORT @2 ALPHA STORE @; SUNIONSTORE @ @2; BITOP NOT @ @4";

fn members(node: &mut Recorded, key: &str) -> BTreeSet<String> {
    let line = match &node.call(&format!("TYPE {key}"))[..] {
        "set" => format!("SMEMBERS {key}"),
        "hash" => format!("HKEYS {key}"),
        "zset" => format!("ZRANGE {key} 0 -1"),
        _ => return BTreeSet::new(),
    };
    node.strings(&line).into_iter().collect()
}

/// Returns the members by the events, which have to alternate.
fn announced(node: &mut Recorded, key: &str) -> BTreeSet<String> {
    let mut members = BTreeSet::new();
    for event in node.events(&format!("hc:events:{{{key}}}")) {
        let member = event.split(' ').nth(1).expect("a member").to_owned();
        let changes =
            if event.ends_with("join") { members.insert(member) } else { members.remove(&member) };
        assert!(changes, "{event} is repeated");
    }
    members
}

/// Applies each change to a key of its own, which has `more` further members.
fn check_all_changes(more: usize, flags: &[&str]) {
    let (mut node, mut cases) = (Recorded::start(flags), Vec::new());
    for (create, changes) in CHANGES {
        let more: String = (10..10 + more).map(|number| format!(" {number} {number}")).collect();
        for change in changes.split("; ").chain(CHANGES_OF_ALL.split("; ")) {
            let key = format!("k{}:", cases.len());
            for line in [&format!("{create}{more}"), "SADD @2 a x", "ZADD @3 1 a 1 x"] {
                node.run(&[&line.replace('@', &key)]);
            }
            cases.push((change.replace('@', &key), members(&mut node, &key), key));
        }
    }
    for (change, before, key) in &cases {
        eventually("all have joined", || announced(&mut node, key) == *before);
        node.run(&[change]);
    }
    for (change, before, key) in &cases {
        // Reading the key would remove what has expired, so the event is awaited first.
        eventually(change, || announced(&mut node, key) != *before);
        for key in [key, &format!("{key}2"), &format!("{key}3")] {
            eventually(change, || announced(&mut node, key) == members(&mut node, key));
        }
    }
}

#[test]
fn in_small_keys() {
    check_all_changes(0, &[]);
}

#[test]
fn in_large_keys() {
    check_all_changes(150, &["--appendonly", "yes"]);
}

#[test]
fn on_a_node_that_keeps_tombstones() {
    check_all_changes(0, &["--cluster-port", &crate::support::free_port().to_string()]);
}

#[test]
fn databases_are_swapped_with_their_events() {
    let mut node = Recorded::start(&[]);
    node.run(&["MULTI", "SADD k ann", "SWAPDB 0 3", "EXEC", "SELECT 3"]);
    node.await_events("hc:events:{k}", &["k ann join"]);
    node.run(&["FLUSHALL", "SADD k bob"]);
    node.await_events("hc:events:{k}", &["k bob join"]);
}
