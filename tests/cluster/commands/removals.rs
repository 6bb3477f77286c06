//! A command on one node, and on another node the removal of what it changes. What the command
//! writes remains, unless it is only a deadline.

use crate::clients::{ask, tell};
use crate::nodes::Cluster;
use crate::proxy::Way;

/// What exists before, the command, and a question with its answer once the nodes have met again.
/// `KEY` stands for a key of its own in each combination.
struct Pair {
    before: &'static [&'static str],
    change: &'static str,
    /// Removes the member; `None` if the whole key is concerned.
    removal: Option<&'static str>,
    question: &'static str,
    survives: bool,
}

const fn pair(
    before: &'static [&'static str],
    change: &'static str,
    removal: Option<&'static str>,
    question: &'static str,
    survives: bool,
) -> Pair {
    Pair { before, change, removal, question, survives }
}

const SET: &[&str] = &["SADD KEY x y"];
const EXPIRING_SET: &[&str] = &["SADDEX KEY 1000 x y"];
const HASH: &[&str] = &["HSET KEY x 1 y 2"];
const EXPIRING_HASH: &[&str] = &["HSETEX KEY EX 1000 FIELDS 2 x 1 y 2"];
const SORTED: &[&str] = &["ZADD KEY 1 x 2 y"];
const TEXT: &[&str] = &["SET KEY text"];
const EXPIRING_TEXT: &[&str] = &["SET KEY text EX 1000"];
const LIST: &[&str] = &["RPUSH KEY x y"];

const SREM: Option<&str> = Some("SREM KEY x");
const HDEL: Option<&str> = Some("HDEL KEY x");
const ZREM: Option<&str> = Some("ZREM KEY x");

const PAIRS: &[Pair] = &[
    pair(SET, "SEXPIRE KEY 1000 MEMBERS 1 x", SREM, "SISMEMBER KEY x", false),
    pair(SET, "SEXPIRE KEY 1000 MEMBERS 1 x", Some("SPOP KEY 2"), "SISMEMBER KEY x", false),
    pair(SET, "EXPIREMEMBER KEY x 1000", SREM, "SISMEMBER KEY x", false),
    pair(SET, "FIELDEXPIRE KEY 1000 x", SREM, "SISMEMBER KEY x", false),
    pair(EXPIRING_SET, "SPERSIST KEY MEMBERS 1 x", SREM, "SISMEMBER KEY x", false),
    pair(EXPIRING_SET, "PERSIST KEY x", SREM, "SISMEMBER KEY x", false),
    pair(SET, "SADDEX KEY 1000 x", SREM, "SISMEMBER KEY x", true),
    pair(SET, "SADD KEY x", SREM, "SISMEMBER KEY x", true),
    pair(HASH, "HEXPIRE KEY 1000 FIELDS 1 x", HDEL, "HEXISTS KEY x", false),
    pair(HASH, "HGETEX KEY EX 1000 FIELDS 1 x", HDEL, "HEXISTS KEY x", false),
    pair(HASH, "EXPIREMEMBER KEY x 1000", HDEL, "HEXISTS KEY x", false),
    pair(EXPIRING_HASH, "HPERSIST KEY FIELDS 1 x", HDEL, "HEXISTS KEY x", false),
    pair(EXPIRING_HASH, "HGETEX KEY PERSIST FIELDS 1 x", HDEL, "HEXISTS KEY x", false),
    pair(HASH, "HSET KEY x 1", HDEL, "HEXISTS KEY x", true),
    pair(SORTED, "EXPIREMEMBER KEY x 1000", ZREM, "ZCOUNT KEY 1 1", false),
    pair(SORTED, "ZADD KEY XX 5 x", ZREM, "ZCOUNT KEY 5 5", true),
    pair(SORTED, "ZADD KEY GT 5 x", ZREM, "ZCOUNT KEY 5 5", true),
    pair(TEXT, "EXPIRE KEY 1000", None, "EXISTS KEY", false),
    pair(TEXT, "GETEX KEY EX 1000", None, "EXISTS KEY", false),
    pair(EXPIRING_TEXT, "PERSIST KEY", None, "EXISTS KEY", false),
    pair(EXPIRING_TEXT, "GETEX KEY PERSIST", None, "EXISTS KEY", false),
    pair(TEXT, "APPEND KEY more", None, "EXISTS KEY", true),
    pair(TEXT, "SETRANGE KEY 1 a", None, "EXISTS KEY", true),
    pair(LIST, "LSET KEY 0 z", Some("LPOP KEY"), "LLEN KEY", true),
];

#[test]
fn a_new_deadline_does_not_bring_back_what_another_node_removes() {
    let cluster = Cluster::start(2);
    let (mut one, mut other) = (cluster.connect(0), cluster.connect(1));
    let cases: Vec<(String, &Pair, &str)> = PAIRS
        .iter()
        .flat_map(|pair| pair.removal.into_iter().chain(["DEL KEY"]).map(move |by| (pair, by)))
        .enumerate()
        .map(|(at, (pair, by))| (format!("k{at}"), pair, by))
        .collect();
    let of = |key: &str, command: &str| command.replace("KEY", key);
    for (key, pair, _) in &cases {
        pair.before.iter().for_each(|command| tell(&mut one, &[&of(key, command)]));
    }
    assert_eq!(ask::<i64>(&mut one, "WAIT 1 0"), 1);
    cluster.between(&[0], &[1], Way::Reset);
    for (key, pair, removal) in &cases {
        tell(&mut one, &[&of(key, pair.change)]);
        tell(&mut other, &[&of(key, removal)]);
    }
    cluster.heal().converge();
    for (key, pair, removal) in &cases {
        for client in [&mut one, &mut other] {
            let count: i64 = ask(client, &of(key, pair.question));
            assert_eq!(count > 0, pair.survives, "{} ‖ {removal}: {count}", pair.change);
        }
    }
}
