//! A fold changes no value, whenever each node forgets the commands that ONCE has run twice.

use super::{start, wait, wait_for_all};
use crate::life::cluster::{Conditions, SimulatedCluster};
use headcount_resp::Protocol;
use headcount_store::{Counted, Increment, KeyRef, Mode, Scope, TOKENS, TokenRecord};
use headcount_testkit::life::{Cluster, Fault, NODES};

const KEY: &str = "usage";
const RETENTION_MS: u64 = 3_600_000;

fn count_once(cluster: &mut SimulatedCluster, node: usize) {
    cluster.with_keyspace(node, |keyspace, now_ms| {
        let key = KeyRef::new(0, KEY.as_bytes());
        let mut keys = keyspace.open(Scope::All(&[0, TOKENS]), Mode::Exclusive, now_ms);
        keys.add(key, 1).expect("a counter");
        let record = TokenRecord::new(b"", 0, Protocol::Resp2, Vec::new());
        let counted = Counted::new(key, Increment::String(1));
        keys.tokens().add(b"event", record, Some(counted), now_ms + RETENTION_MS);
    });
}

fn expire_retries(cluster: &mut SimulatedCluster, node: usize) {
    cluster.with_keyspace(node, |keyspace, _| keyspace.retries().expire_repeats(|| 0, u64::MAX));
}

/// Checks the value on all nodes, and returns the number of the counter's live cells.
fn check(cluster: &mut SimulatedCluster) -> usize {
    for node in 0..NODES {
        let value = cluster.with_key(node, KEY, |keys, key| {
            keys.string(key).expect("a string").map(|value| value.to_vec())
        });
        assert_eq!(value.flatten().as_deref(), Some(&b"1001"[..]), "node {node}");
    }
    let state = cluster.state(0, KEY).expect("a counter");
    cluster.with_keyspace(0, |_, now_ms| state.cell_sums(now_ms).len())
}

#[test]
fn a_fold_waits_until_all_nodes_have_forgotten_a_repeated_command() {
    let cluster = &mut start(Conditions::default());
    let leader = (0..NODES).min_by_key(|node| cluster.status(*node).node).expect("a node");
    let [stays, crashes] = [1, 2].map(|offset| (leader + offset) % NODES);
    cluster.with_key(leader, KEY, |keys, key| keys.add(key, 1_000).expect("a counter"));
    wait(cluster, 100);
    cluster.apply(Fault::Cut, crashes).expect("the nodes run");
    for node in [crashes, stays] {
        count_once(cluster, node);
        wait(cluster, 100);
    }
    cluster.apply(Fault::Heal, crashes).expect("the nodes run");
    wait_for_all(cluster);
    for node in [leader, crashes].repeat(3) {
        wait(cluster, 2_000);
        cluster.apply(Fault::Kill, node).expect("the nodes run");
        cluster.apply(Fault::Replace, node).expect("the nodes run");
        wait_for_all(cluster);
        cluster.with_key(node, "other", |keys, key| keys.add(key, 1).expect("a counter"));
    }
    let leader = (0..NODES).min_by_key(|node| cluster.status(*node).node).expect("a node");
    wait(cluster, 2_000);
    expire_retries(cluster, leader);
    wait(cluster, 40_000);
    let cells = check(cluster);
    (0..NODES).for_each(|node| expire_retries(cluster, node));
    wait(cluster, 20_000);
    assert!(check(cluster) < cells, "the cells are folded in the end");
}
