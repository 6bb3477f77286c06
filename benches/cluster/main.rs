//! Measures a cluster of three nodes that all accept writes: its cost, its replication lag, its
//! memory and its recovery from partitions. It also measures nodes that divide the keys among them,
//! what forwarding between these costs, how keys move, and events and history.
//!
//! `cargo bench --bench cluster` takes about a quarter of an hour and stores the results in
//! docs/benchmarks/three-nodes.md. `-- cost`, or the name of another part, measures only that part.
//! docs/benchmarks/running.md has the options.
//!
//! All nodes run on this machine, as does the load generator, whose CPU time is not counted.

mod cost;
mod divided;
mod forwarding;
mod group;
mod healing;
mod keys;
mod lag;
mod memory;
mod moves;
mod poll;
mod recording;

use headcount_bench_support as tools;
use std::error::Error;
use tools::parts::Part;

/// Size of a run.
pub struct Extent {
    /// Number of turns for each side of a comparison.
    turns: usize,
    /// Approximate duration of a turn in milliseconds.
    turn_ms: usize,
    /// Number of nodes in the large cluster, which is measured at rest.
    many_nodes: usize,
    /// Number of writes whose lag is measured.
    lags: usize,
    /// Number of keys. In the recovery test, one in a hundred of them differs.
    keys: usize,
    /// Number of times that a recovery or a move is measured.
    repeats: usize,
    /// Time for which one peer is down, in seconds.
    dead_s: u64,
}

const FULL: Extent = Extent {
    turns: 9,
    turn_ms: 1_500,
    many_nodes: 30,
    lags: 400,
    keys: 1_000_000,
    repeats: 3,
    dead_s: 90,
};
const QUICK: Extent = Extent {
    turns: 2,
    turn_ms: 100,
    many_nodes: 5,
    lags: 40,
    keys: 30_000,
    repeats: 1,
    dead_s: 10,
};

const PARTS: [Part<Extent>; 9] = [
    ("cost", cost::compare),
    ("lag", lag::compare),
    ("healing", healing::measure),
    ("keys", keys::measure),
    ("memory", memory::measure),
    ("groups", divided::compare),
    ("forwarding", forwarding::compare),
    ("moves", moves::compare),
    ("recording", recording::measure),
];

fn main() -> Result<(), Box<dyn Error>> {
    tools::parts::run("cluster", &tools::document::THREE_NODES, (FULL, QUICK), &PARTS)
}
