//! The memory that deleted keys take in a cluster, while a member cannot confirm their tombstones.

use crate::support::{Server, eventually};
use crate::topology::{Cluster, Topology, ask};
use headcount_client::{Client, Reply};
use rustix::process::Signal;

const KEYS: u64 = 1_000;
/// Beside its tombstone, a deletion takes room in the batches for the member that is away.
const MORE_BYTES_MAX: u64 = 350;

/// For each type, what creates the key `k`.
const CREATIONS: &[&str] = &[
    "c('LIMIT', k, 100, 600)",
    "c('LIMIT', k, 100, 600, 'ID', 'a')",
    "c('HSET', k, 'a', 1, 'b', 2)",
    "c('SADD', k, 'a', 'b')",
    "c('ZADD', k, 1, 'a')",
    "c('RPUSH', k, 'a', 'b')",
    "c('XADD', k, '*', 'a', 1)",
    "c('INCRBYFLOAT', k, 0.5)",
    "c('SET', k, 5) c('DECR', k)",
];

fn used_bytes(node: &Server) -> u64 {
    node.info("used_memory").and_then(|bytes| bytes.parse().ok()).expect("a number")
}

/// Creates keys of each type on the first node, and checks the memory of the node `measured` once
/// `delete` has deleted them. That function gets the prefix of the keys.
fn check_deletion(measured: usize, delete: impl Fn(&mut Client, usize)) {
    let cluster = Cluster::start(Topology::ThreeNodes);
    cluster.nodes[2].send_signal(Signal::KILL);
    let (node, mut client) = (&cluster.nodes[measured], cluster.nodes[0].connect());
    let mut prefix = 0;
    for creation in CREATIONS {
        // A buffer that all keys share may grow in any round. What the keys take shows in each.
        eventually(creation, || {
            prefix += 1;
            let key = format!("local c, k = redis.call, '{prefix}:' .. i");
            let script = format!("for i = 1, {KEYS} do {key} {creation} end");
            ask(&mut client, &["EVAL", &script, "0"]);
            ask(&mut client, &["WAIT", "1", "0"]);
            let before = used_bytes(node);
            delete(&mut client, prefix);
            ask(&mut client, &["WAIT", "1", "0"]);
            assert_eq!(ask(&mut node.connect(), &["DBSIZE"]), Reply::Integer(0));
            used_bytes(node) < before + KEYS * MORE_BYTES_MAX
        });
    }
}

#[test]
fn flushed_keys_take_little_more_than_before() {
    check_deletion(0, |client, _| drop(ask(client, &["FLUSHALL"])));
}

/// Each key has a command of its own, because a peer also keeps some megabytes of the keys that
/// were written atomically.
#[test]
fn keys_that_a_peer_has_deleted_take_little_more_than_before() {
    check_deletion(1, |client, prefix| {
        let requests: Vec<_> =
            (1..=KEYS).map(|i| ["DEL".to_owned(), format!("{prefix}:{i}")]).collect();
        let requests: Vec<_> = requests.iter().map(|request| &request[..]).collect();
        client.send(&requests).expect("an open connection");
        requests.iter().for_each(|_| drop(client.receive().expect("a reply")));
    });
}
