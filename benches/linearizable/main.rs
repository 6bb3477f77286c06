//! Compares linearizable counters of three Headcount voters with compare-and-swap on three etcd
//! nodes. Both sync every write to disk.
//!
//! `cargo bench --bench linearizable` takes about eight minutes and prints the results. `-- hot`,
//! or the name of another part, measures only that part. `-- --seconds=1` shortens each turn from 4
//! seconds, and `-- --clients=64` measures only that number of clients. With `--quick` or
//! HEADCOUNT_BENCH_SHORT=1 it only checks that the benchmark works. Without `etcd` in PATH
//! (Debian's package `etcd-server`), only Headcount is measured.
//!
//! All nodes run on this machine, as do the clients, whose CPU time is not counted. The nodes
//! store their files in the temporary directory (`TMPDIR`), so the results apply to its disk.

mod clients;
mod compare;
mod etcd;
mod voters;

use headcount_bench_support as tools;
use std::error::Error;
use std::str::FromStr;
use std::time::Duration;
use tools::parts::Part;

/// Size of a run.
pub struct Extent {
    /// Number of turns for each side.
    turns: usize,
    /// Duration of a turn for each number of clients.
    turn: Duration,
    clients: Vec<usize>,
}

/// Parses the command line argument that begins with `name`, if there is one.
fn asked<T: FromStr>(name: &str) -> Result<Option<T>, T::Err> {
    std::env::args().find_map(|word| word.strip_prefix(name).map(str::parse)).transpose()
}

const PARTS: [Part<Extent>; 2] = [
    ("hot", |extent| compare::compare(1, extent)),
    ("many", |extent| compare::compare(10_000, extent)),
];

fn main() -> Result<(), Box<dyn Error>> {
    let turn = asked("--seconds=")?.map(Duration::from_secs_f64);
    let clients = asked("--clients=")?.map(|it| vec![it]);
    let extent = |turns, usual_turn, usual: &[usize]| Extent {
        turns,
        turn: turn.unwrap_or(usual_turn),
        clients: clients.clone().unwrap_or_else(|| usual.to_vec()),
    };
    let full = extent(5, Duration::from_secs(4), &[1, 4, 16, 64, 256, 1024, 4096]);
    let quick = extent(1, Duration::from_millis(500), &[1, 64]);
    tools::parts::run_all("linearizable", (full, quick), &PARTS)
}
