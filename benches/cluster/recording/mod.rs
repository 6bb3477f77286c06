//! Measures events and history: what they add to the cost of a write, and how they keep up with a
//! large set.

mod crowd;

use super::Extent;
use super::group::{Group, LOG};
use super::tools::load::{CONNECTIONS, Load, Numbers, Request};
use super::tools::selection::is_selected;
use super::tools::{median, spread, table};
use std::io;
use std::time::SystemTime;

const RECORDED: [&str; 5] = ["--events-prefix", "online", "--history-prefix", "online", "views:"];
/// The name of the table of latencies, for `--only`.
const CROWD: &str = "crowd";
const PIPELINE: usize = 16;
/// There are so many times the usual turns, and shorter ones, because the differences are small.
const TURNS: usize = 5;
const VIEW: &[&str] = &["INCR", "views:#"];
/// The name of a write, its command, the number of its keys or members, and their past.
const WRITES: [(&str, &[&str], usize, Past); 10] = [
    ("heartbeat, 100k members", &["SADDEX", "online", "3600", "user:#"], 100_000, Past::None),
    ("INCR, 10 keys", VIEW, 10, Past::None),
    ("INCR, 1k keys", VIEW, 1_000, Past::None),
    ("INCR, 10k keys", VIEW, 10_000, Past::None),
    ("INCR, 1k keys, 100 minutes old", VIEW, 1_000, Past::Minutes(100)),
    ("INCR, 1k keys, a day old", VIEW, 1_000, Past::Minutes(1_440)),
    ("INCR, 1k keys with a deadline", VIEW, 1_000, Past::Command(&["EXPIRE", "views:#", "86400"])),
    ("INCR, 1k keys that were reset", VIEW, 1_000, Past::Command(&["GETSET", "views:#", "0"])),
    (
        "heartbeat outside the prefixes",
        &["SADDEX", "guests", "3600", "user:#"],
        100_000,
        Past::None,
    ),
    ("INCR outside the prefixes", &["INCR", "key:#"], 1_000, Past::None),
];

/// What has happened to each key between its first write and the measurement.
#[derive(Clone, Copy)]
enum Past {
    None,
    /// Its history has got so many earlier minutes.
    Minutes(u64),
    Command(&'static [&'static str]),
}

impl Past {
    /// The request that gives a key this past, if it takes one.
    fn request(self) -> io::Result<Option<Request>> {
        match self {
            Past::None => Ok(None),
            Past::Command(words) => Ok(Some(Request::new(words))),
            Past::Minutes(count) => {
                let now = SystemTime::UNIX_EPOCH.elapsed().map_err(io::Error::other)?;
                let minutes = (1..=count).map(|age| format!("n{}", now.as_secs() / 60 - age));
                let minutes: Vec<String> = minutes.collect();
                let mut words = vec!["HSET", "hc:history:{views:#}"];
                words.extend(minutes.iter().flat_map(|minute| [minute, "1"]));
                Ok(Some(Request::new(&words)))
            }
        }
    }
}

/// Returns the tables of results.
///
/// # Errors
/// Fails if a server ends or returns an error.
pub fn measure(extent: &Extent) -> io::Result<String> {
    let mut rows = Vec::new();
    for (name, words, items, past) in WRITES.into_iter().filter(|(name, ..)| is_selected(name)) {
        let (request, mut row) = (Request::new(words), vec![name.to_owned()]);
        for nodes in [1, 3] {
            row.extend(compare(nodes, &request, items.min(extent.keys), past, extent)?);
        }
        println!("{}", row.join("  "));
        rows.push(row);
    }
    Ok(format!(
        "## Events and history\n\nCPU time of all nodes in µs per write without `events-prefix` and `history-prefix`, and \
         the ratio with them. {CONNECTIONS} clients send pipelines of {PIPELINE}, and the nodes write a log. The sides took \
         turns {} times; a ratio is the median (least–most) of the turns.\n\n{}\n{}",
        TURNS * extent.turns,
        table(&["write", "one node", "with / without", "three nodes", "with / without"], &rows),
        if is_selected(CROWD) { crowd::measure(extent)? } else { String::new() }
    ))
}

/// Returns the cost of a write without the directives, and the ratio with them.
fn compare(
    nodes: usize,
    request: &Request,
    items: usize,
    past: Past,
    extent: &Extent,
) -> io::Result<[String; 2]> {
    let recorded = [&LOG[..], &RECORDED].concat();
    let start =
        |flags| if nodes == 1 { Group::alone(false, flags) } else { Group::nodes(nodes, flags) };
    let (sides, mut costs) = ([start(&LOG)?, start(&recorded)?], [Vec::new(), Vec::new()]);
    let numbers = Numbers::Below { bound: items, seed: 0 };
    let load = Load { request, numbers, pipeline: PIPELINE, requests: extent.turn_ms * 100 };
    let past = past.request()?;
    for side in &sides {
        for request in [request].into_iter().chain(&past) {
            side.take(&Load { request, numbers: Numbers::RISING, requests: items, ..load })?;
        }
        side.take(&load)?;
    }
    // The order alternates, so that no side benefits from it.
    for side in (0..TURNS * extent.turns).flat_map(|turn| [turn % 2, (turn + 1) % 2]) {
        let before_ns = sides[side].cpu_ns()?;
        sides[side].take(&load)?;
        costs[side].push((sides[side].cpu_ns()? - before_ns) as f64 / 1e3 / load.requests as f64);
    }
    let ratios: Vec<f64> = costs[1].iter().zip(&costs[0]).map(|(on, off)| on / off).collect();
    Ok([format!("{:.2}", median(&costs[0])), spread(&ratios)])
}
