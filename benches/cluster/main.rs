//! Measures a cluster of three nodes that all accept writes: its life under faults, its cost at
//! rest, its replication lag, its memory and its recovery from partitions. It also measures many
//! nodes at rest, nodes that divide the keys among them, what forwarding between these costs, how
//! keys move, events and history, and nodes in three regions.
//!
//! `cargo bench --bench cluster` takes about an hour and prints the results. `-- lag`, or the name
//! of another part, measures only that part. docs/benchmarks/running.md has the options.
//!
//! All nodes run on this machine, as does the load generator, whose CPU time is not counted. The
//! nodes run every command themselves (`ALL_LOCAL`), unless a part says otherwise. Only the part
//! `order` measures the default settings.

mod catch_up;
mod deletion;
mod divided;
mod fan_out;
mod forwarding;
mod group;
mod healing;
mod keys;
mod lag;
mod life;
mod memory;
mod moves;
mod order;
mod poll;
mod recording;
mod regions;
mod rest;

use headcount_bench_support as tools;
use headcount_testkit::life::Size;
use std::error::Error;
use tools::parts::{self, Part};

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
    /// The load and the duration of the part `life`.
    life: Size,
    /// Time for which a load runs in three regions, in seconds.
    regions_s: u64,
    /// Number of times that a command or a lag is measured between regions.
    far_samples: usize,
}

const FULL: Extent = Extent {
    turns: 9,
    turn_ms: 1_500,
    many_nodes: 30,
    lags: 400,
    keys: 1_000_000,
    repeats: 3,
    dead_s: 90,
    life: Size { requests_per_s: 50, burst: 1, members_per_request: 40, duration_percent: 100 },
    regions_s: 8,
    far_samples: 21,
};
const QUICK: Extent = Extent {
    turns: 2,
    turn_ms: 100,
    many_nodes: 6,
    lags: 40,
    keys: 30_000,
    repeats: 1,
    dead_s: 10,
    life: Size { requests_per_s: 20, burst: 1, members_per_request: 5, duration_percent: 5 },
    regions_s: 1,
    far_samples: 3,
};

const PARTS: [Part<Extent>; 21] = [
    ("life", life::compare),
    ("absence", life::absence::measure),
    ("rest", rest::compare),
    ("many-nodes", rest::many_nodes::compare),
    ("lag", lag::compare),
    ("healing", healing::measure),
    ("catch-up", catch_up::measure),
    ("deletion", deletion::measure),
    ("fan-out", fan_out::measure),
    ("keys", keys::measure),
    ("memory", memory::measure),
    ("groups", divided::compare),
    ("forwarding", forwarding::compare),
    ("order", order::compare),
    ("quorum", order::compare_quorum),
    ("moves", moves::compare),
    ("recording", recording::measure),
    ("regions", regions::compare),
    ("regions-life", life::compare_in_regions),
    ("regions-latency", regions::latency::measure),
    ("regions-limit", regions::limit::measure),
];

fn main() -> Result<(), Box<dyn Error>> {
    parts::run("cluster", (FULL, QUICK), &PARTS)
}
