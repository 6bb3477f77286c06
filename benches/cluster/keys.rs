//! Measures how much memory keys take on each of three nodes.

use super::Extent;
use super::group::Group;
use super::tools::load::{Load, Numbers, Request};
use super::tools::{short, table};
use std::io;
use std::net::SocketAddr;
use std::thread::sleep;
use std::time::Duration;

/// The servers rest for this many turns, in which allocators return unused memory to the system.
const RESTING_TURNS: u32 = 10;

/// What the keys are filled with, and by how many of the nodes.
const CASES: &[(&str, &[&str], usize)] = &[
    ("counters", &["INCR", "key:#"], 1),
    ("counters that all nodes increment", &["INCR", "key:#"], 3),
    ("strings of 16 bytes", &["SET", "key:#", "abcdefghijklmnop"], 1),
    ("strings with a deadline", &["SET", "key:#", "abcdefghijklmnop", "EX", "100000"], 1),
    ("hashes of 5 fields", HASH, 1),
];
const HASH: &[&str] = &["HSET", "h:#", "f1", "v1", "f2", "v2", "f3", "v3", "f4", "v4", "f5", "v5"];

/// Returns the table of results.
///
/// # Errors
/// Fails if a server ends or returns an error.
pub fn measure(extent: &Extent) -> io::Result<String> {
    let mut rows = Vec::new();
    for (name, words, writers) in CASES {
        let request = Request::new(words);
        let redis = grown_by(&Group::redis(2, &[])?, &request, 1, extent)?;
        let nodes = grown_by(&Group::nodes(3, &[])?, &request, *writers, extent)?;
        let each = [redis[0], redis[1], nodes[0], nodes[1]];
        let row =
            std::iter::once((*name).to_owned()).chain(each.map(|bytes| format!("{bytes:.0}")));
        let row: Vec<String> = row.collect();
        println!("{}", row.join("  "));
        rows.push(row);
    }
    Ok(format!(
        "## Memory per key\n\nBytes of resident memory by which the processes grow for each of {} keys, {} s after \
         the last write: redis-server and one of its two replicas, the node that the keys are written to and one of \
         the two others.\n\n{}",
        short(extent.keys),
        rest(extent).as_secs(),
        table(&["filled with", "redis", "its replica", "node", "another node"], &rows)
    ))
}

fn rest(extent: &Extent) -> Duration {
    Duration::from_millis(extent.turn_ms as u64) * RESTING_TURNS
}

/// Writes all keys to each of the first `writers` servers, one server after the other. Returns the
/// bytes per key by which each process of the group has grown.
fn grown_by(
    group: &Group,
    request: &Request,
    writers: usize,
    extent: &Extent,
) -> io::Result<Vec<f64>> {
    let load = |writer: SocketAddr, requests| {
        Load { request, numbers: Numbers::RISING, pipeline: 64, requests }.run(&[writer])
    };
    let resident = || group.servers.iter().map(|server| server.resident_bytes());
    // The connections take memory, too, so they are opened once before.
    group.writers().into_iter().try_for_each(|writer| load(writer, 1))?;
    group.settle()?;
    let before: Vec<u64> = resident().collect::<io::Result<_>>()?;
    for writer in group.writers().into_iter().take(writers) {
        load(writer, extent.keys)?;
        group.settle()?;
    }
    sleep(rest(extent));
    let after: Vec<u64> = resident().collect::<io::Result<_>>()?;
    let grown = before.into_iter().zip(after);
    Ok(grown.map(|(before, after)| (after as f64 - before as f64) / extent.keys as f64).collect())
}
