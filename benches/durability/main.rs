//! Compares the persistence of Headcount and redis-server: its cost, and the speed of a restart.
//!
//! `cargo bench --bench durability` takes about fifteen minutes and prints the results. `-- cost`,
//! or the name of another part, measures only that part. With `-- --quick` or
//! HEADCOUNT_BENCH_SHORT=1 it only checks that the benchmark works.
//!
//! The servers store their files in the temporary directory (`TMPDIR`), so the results apply to its
//! disk.

mod cost;
mod loading;
mod pause;

use headcount_bench_support as tools;
use std::error::Error;
use tools::parts::Part;

/// Size of a benchmark run.
pub struct Extent {
    /// How often each server is measured in the comparison of costs. The servers take turns.
    turns: usize,
    /// Approximate duration of one such measurement in milliseconds.
    turn_ms: usize,
    /// Number of keys that are loaded at a restart.
    keys: usize,
    /// Number of restarts of each server.
    loads: usize,
    /// Number of keys while the pauses caused by a snapshot are measured.
    saved_keys: usize,
    /// Number of snapshots by each server.
    saves: usize,
}

const FULL: Extent = Extent {
    turns: 7,
    turn_ms: 3_000,
    keys: 10_000_000,
    loads: 5,
    saved_keys: 2_000_000,
    saves: 5,
};
const QUICK: Extent =
    Extent { turns: 2, turn_ms: 50, keys: 50_000, loads: 2, saved_keys: 20_000, saves: 1 };

const PARTS: [Part<Extent>; 3] =
    [("cost", cost::compare), ("loading", loading::compare), ("pause", pause::compare)];

fn main() -> Result<(), Box<dyn Error>> {
    tools::parts::run("durability", (FULL, QUICK), &PARTS)
}

/// Divides each of our numbers by the corresponding one of the other server.
fn ratios(ours: &[f64], theirs: &[f64]) -> Vec<f64> {
    ours.iter().zip(theirs).map(|(ours, theirs)| ours / theirs).collect()
}
