//! Measures whether the bytes that a peer gets for a write grow with the number of nodes.

use super::Extent;
use super::group::Group;
use super::tools::load::numbered;
use super::tools::{median, table};
use headcount_client::Client;
use std::io;
use std::thread::sleep;
use std::time::{Duration, Instant};

const COUNTERS: usize = 16;
/// The writes of each node in a run, and the time from one to the next. The rate is the same in
/// all groups, because it decides how many writes share a batch.
const WRITES: usize = 400;
const PERIOD: Duration = Duration::from_millis(4);

/// Returns the table of results.
///
/// # Errors
/// Fails if a server ends or returns an error, or if the nodes do not converge.
pub fn measure(extent: &Extent) -> io::Result<String> {
    let mut rows = Vec::new();
    for nodes in [3, 6, 9] {
        let (group, mut row) = (Group::nodes_behind_proxies(nodes, &[])?, vec![nodes.to_string()]);
        for command in [
            &["SADDEX", "online", "60", "user:#"][..],
            &["ZADD", "seen", "number", "user:#"],
            &["SET", "session:#", "number", "EX", "60"],
            &["INCR", "usage:#"],
            &["ONCE", "token", "INCR", "usage:#"],
            &["ONCE", "token", "SET", "plan:#", "number"],
        ] {
            let runs = (0..extent.repeats).map(|run| bytes_per_peer(&group, command, run));
            row.push(format!("{:.0}", median(&runs.collect::<io::Result<Vec<_>>>()?)));
        }
        rows.push(row);
    }
    Ok(format!(
        "## Bytes per write and peer\n\nAll nodes of one group write to the same {COUNTERS} members or keys in turn, \
         each every {PERIOD:?}. The bytes include heartbeats and reports. Medians of {} runs.\n\n{}",
        extent.repeats,
        table(
            &["nodes", "SADDEX", "ZADD", "SET with EX", "INCR", "ONCE with INCR", "ONCE with SET"],
            &rows
        )
    ))
}

fn bytes_per_peer(group: &Group, command: &[&str], run: usize) -> io::Result<f64> {
    let mut clients =
        group.writers().into_iter().map(Client::connect).collect::<io::Result<Vec<_>>>()?;
    let bytes = || group.proxies.iter().map(|proxy| proxy.bytes()).sum::<u64>();
    let (before, nodes, began) = (bytes(), clients.len(), Instant::now());
    for write in 0..WRITES {
        for (node, client) in clients.iter_mut().enumerate() {
            let word = |word: &&str| match *word {
                "token" => format!("{}{run}:{node}:{write:07}", &command[2][..1]),
                "number" => (write * nodes + node).to_string(),
                other => numbered(other, (write + node) % COUNTERS),
            };
            client.call(&command.iter().map(word).collect::<Vec<_>>())?;
        }
        sleep((PERIOD * (write as u32 + 1)).saturating_sub(began.elapsed()));
    }
    group.settle()?;
    Ok((bytes() - before) as f64 / (WRITES * nodes * (nodes - 1)) as f64)
}
