//! Mixed load on three nodes whose links are cut in turn. After each heal the sums are exact and
//! all nodes have the same data.
//!
//! `HEADCOUNT_LOAD_SECONDS` sets the duration of the long run, and `HEADCOUNT_LOAD_SEED` repeats a
//! choice of cuts and commands.

mod client;
mod expected;

use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};

use crate::nodes::Cluster;
use crate::proxy::Way;
use client::Client;
use expected::Expected;

const NODES: usize = 3;
const CLIENTS_A_NODE: usize = 3;

/// A fault in the network of three nodes.
#[derive(Clone, Copy, Debug)]
enum Cut {
    /// One node is disconnected from both others.
    Off(usize, Way),
    /// Two nodes are disconnected from each other, and the third reaches both.
    Between(usize, usize, Way),
    /// What the first node sends does not reach the second.
    OneWay(usize, usize, Way),
    /// All nodes are disconnected from each other.
    All(Way),
    /// All messages arrive late.
    Late(Duration),
}

impl Cut {
    /// Returns each kind in turn, for random nodes.
    fn of_round(round: usize, rng: &mut SmallRng) -> Cut {
        let one = rng.random_range(0..NODES);
        let other = (one + rng.random_range(1..NODES)) % NODES;
        let way = if rng.random() { Way::Reset } else { Way::Silent };
        match round % 5 {
            0 => Cut::Off(one, way),
            1 => Cut::Between(one, other, way),
            2 => Cut::All(way),
            3 => Cut::OneWay(one, other, way),
            _ => Cut::Late(Duration::from_millis(rng.random_range(10..200))),
        }
    }

    fn make(self, cluster: &Cluster) {
        match self {
            Cut::Off(one, way) => {
                let others: Vec<usize> = (0..NODES).filter(|node| *node != one).collect();
                cluster.between(&[one], &others, way);
            }
            Cut::Between(one, other, way) => cluster.between(&[one], &[other], way),
            Cut::OneWay(one, other, way) => cluster.network.set(one, other, way),
            Cut::All(way) => cluster.between(&[0, 1, 2], &[0, 1, 2], way),
            Cut::Late(delay) => cluster.between(&[0, 1, 2], &[0, 1, 2], Way::Slow(delay)),
        }
    }
}

/// Runs clients on all nodes for at least `whole`, while the network is cut and healed.
fn count_through_cuts(whole: Duration, cut_ms: std::ops::Range<u64>) {
    let seed = std::env::var("HEADCOUNT_LOAD_SEED").map_or_else(
        |_| rand::random(),
        |text| text.parse().expect("HEADCOUNT_LOAD_SEED is a number"),
    );
    println!("HEADCOUNT_LOAD_SEED={seed}");
    let mut rng = SmallRng::seed_from_u64(seed);
    let cluster = Cluster::start(NODES);
    let mut clients: Vec<Client> = (0..NODES * CLIENTS_A_NODE)
        .map(|number| Client::new(number, cluster.connect(number % NODES), rng.random()))
        .collect();
    let mut expected = Expected::default();
    let begun = Instant::now();
    for round in 0.. {
        if begun.elapsed() >= whole && round >= 5 {
            break;
        }
        let cut = Cut::of_round(round, &mut rng);
        let duration = Duration::from_millis(rng.random_range(cut_ms.clone()));
        // In every other round the clients continue during the heal.
        let goes_on = round % 2 == 1;
        let commands = under_load(&mut clients, &mut expected, || {
            cut.make(&cluster);
            thread::sleep(duration);
            if goes_on {
                cluster.heal();
                thread::sleep(Duration::from_secs(2));
            }
        });
        println!("round {round}: {cut:?} for {duration:?}, {commands} commands");
        cluster.heal().converge();
        for node in 0..NODES {
            expected.check(&mut cluster.connect(node));
        }
    }
}

/// Runs all clients during `during`, and returns how many commands they sent.
fn under_load(clients: &mut [Client], expected: &mut Expected, during: impl FnOnce()) -> u64 {
    let stop = &AtomicBool::new(false);
    thread::scope(|scope| {
        let work = |client| scope.spawn(move || Client::work_until(client, stop));
        let working: Vec<_> = clients.iter_mut().map(work).collect();
        during();
        stop.store(true, Ordering::Relaxed);
        let mut commands = 0;
        for worked in working {
            let (count, more) = worked.join().expect("a client that worked");
            commands += count;
            expected.add(more);
        }
        commands
    })
}

#[test]
fn sums_are_exact_after_each_of_a_few_cuts() {
    count_through_cuts(Duration::from_secs(10), 300..1_200);
}

#[test]
#[ignore = "takes two minutes"]
fn sums_are_exact_after_each_cut_in_two_minutes() {
    let seconds = std::env::var("HEADCOUNT_LOAD_SECONDS").unwrap_or_else(|_| "120".to_owned());
    let seconds = seconds.parse().expect("HEADCOUNT_LOAD_SECONDS is a number");
    count_through_cuts(Duration::from_secs(seconds), 1_000..12_000);
}
