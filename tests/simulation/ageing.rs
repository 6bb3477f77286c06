//! A cluster whose nodes are restarted and replaced all the time counts exactly, and costs what a
//! new one does.

mod billing;
mod costs;
mod counts;
mod feeds;
mod months;
mod retries;
mod voters;

use crate::life::clock::Clock;
use crate::life::cluster::{Conditions, SimulatedCluster};
use crate::simulator::runner::fix_hash_seed;
use headcount_testkit::life::{Cluster, NODES};

fn start(conditions: Conditions) -> SimulatedCluster {
    fix_hash_seed();
    SimulatedCluster::start(
        Clock::MINUTES,
        Conditions { bytes_per_ms: Some(100_000), ..conditions },
    )
}

fn wait(cluster: &mut SimulatedCluster, for_ms: u64) {
    cluster.wait_until(cluster.now_ms() + for_ms).expect("the nodes run");
    assert!(cluster.now_ms() < 4_000_000, "the test waits for ever");
}

/// Waits until all nodes serve clients and reach each other.
fn wait_for_all(cluster: &mut SimulatedCluster) {
    for _ in 0..1_000 {
        wait(cluster, 100);
        let is_ready = |node| {
            cluster.with_key(node, "", |_, _| ()).is_some()
                && cluster.status(node).peers.iter().filter(|it| it.is_reached()).count()
                    == NODES - 1
        };
        if (0..NODES).all(is_ready) {
            return;
        }
    }
    let standoffs = Vec::from_iter((0..NODES).map(|node| cluster.status(node).standoff));
    panic!("the nodes do not meet: {standoffs:?}");
}
