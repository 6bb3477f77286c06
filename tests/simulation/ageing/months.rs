//! Months of replacements and daily restarts under the default settings leave nothing behind.

use super::{wait, wait_for_all};
use crate::life::clock::Clock;
use crate::life::cluster::{Conditions, SimulatedCluster};
use crate::simulator::runner::fix_hash_seed;
use headcount_crdt::Deadline;
use headcount_testkit::life::{Cluster, Fault, NODES};

/// A second of the simulation is an hour on the nodes.
const DAY_MS: u64 = 24_000;
const SESSIONS: u64 = 100;

/// Replaces all sessions, counts once, and restarts one node after the other. Returns at the start
/// of the next day.
fn pass_day(cluster: &mut SimulatedCluster) {
    let day = cluster.now_ms() / DAY_MS;
    for session in 0..SESSIONS {
        let name = |day: u64| format!("session:{day}:{session}");
        cluster
            .with_key(0, &name(day + 1), |keys, key| keys.set_string(key, b"1", Deadline::Clear));
        cluster.with_key(0, &name(day), |keys, key| keys.delete(key));
    }
    cluster.with_key(1, "days", |keys, key| keys.add(key, 1).is_ok()).expect("it serves");
    for node in 0..NODES {
        wait(cluster, 1_000);
        cluster.apply(Fault::Restart, node).expect("the nodes run");
        wait(cluster, 1_000);
        wait_for_all(cluster);
    }
    wait(cluster, ((day + 1) * DAY_MS).saturating_sub(cluster.now_ms()));
}

#[test]
fn a_node_that_is_replaced_at_a_new_address_is_removed_after_a_week_of_restarts() {
    fix_hash_seed();
    let mut cluster = SimulatedCluster::start(Clock::DAYS, Conditions::default());
    let (mut tombstones, mut bytes) = (Vec::new(), Vec::new());
    for node in (0..NODES).cycle().take(9) {
        cluster.apply(Fault::Kill, node).expect("the nodes run");
        cluster.start_empty(node);
        wait_for_all(&mut cluster);
        for day in 1..=10 {
            pass_day(&mut cluster);
            let is_member = cluster.status(0).peers.len() == NODES;
            assert!(
                if is_member { day < 9 } else { day >= 7 },
                "a member on day {day}: {is_member}"
            );
        }
        tombstones.push((0..NODES).map(|node| cluster.tombstones_waiting(node)).sum::<usize>());
        bytes.push((0..NODES).map(|node| cluster.counted_bytes(node)).max().expect("a node"));
    }
    assert_eq!(tombstones, [0; 9]);
    assert!(bytes.iter().all(|it| *it <= bytes[0] * 12 / 10), "{bytes:?}");
    assert_eq!(cluster.with_key(2, "days", |keys, key| keys.add(key, 0).ok()), Some(Some(90)));
}
