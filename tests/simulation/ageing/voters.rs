//! Members that were replaced at other addresses are removed, however many they are.

use super::{start, wait, wait_for_all};
use crate::life::cluster::{Conditions, SimulatedCluster};
use headcount_testkit::life::{Cluster, Fault, NODES};

const REPLACED: usize = 10;

fn with_dead_members(seed: u64) -> SimulatedCluster {
    let mut cluster =
        start(Conditions { seed, forget_after_ms: Some(300_000), ..Conditions::default() });
    for node in (0..NODES).cycle().take(REPLACED) {
        cluster.apply(Fault::Kill, node).expect("the nodes run");
        cluster.start_empty(node);
        wait_for_all(&mut cluster);
    }
    wait(&mut cluster, 2_000);
    assert_eq!(peers(&cluster), [REPLACED + 2; NODES]);
    cluster
}

fn peers(cluster: &SimulatedCluster) -> [usize; NODES] {
    std::array::from_fn(|node| cluster.status(node).peers.len())
}

#[test]
fn dead_members_that_outnumber_the_living_are_removed_even_after_a_power_cut() {
    for seed in 0..3 {
        let mut cluster = with_dead_members(seed);
        for fault in [Fault::Kill, Fault::Start] {
            (0..NODES).for_each(|node| cluster.apply(fault, node).expect("the nodes run"));
        }
        wait(&mut cluster, 310_000);
        assert_eq!(peers(&cluster), [2; NODES]);
    }
}

#[test]
fn only_the_majority_of_the_living_removes_members() {
    for node in 0..NODES {
        let mut cluster = with_dead_members(3);
        cluster.apply(Fault::Cut, node).expect("the nodes run");
        wait(&mut cluster, 310_000);
        assert_eq!(
            peers(&cluster),
            std::array::from_fn(|it| if it == node { REPLACED + 2 } else { 1 })
        );
    }
}
