//! Measures how long a client waits for a command that a primary puts in order, and what a quorum
//! costs. Each table compares two settings on the same three nodes.

use super::Extent;
use super::group::Group;
use super::poll::{PATIENCE, until};
use super::tools::load::{CONNECTIONS, Load, Numbers, Request};
use super::tools::{median, short, spread, table};
use headcount_client::Reply;
use std::io;
use std::time::{Duration, Instant};

const KEY: &str = "key:#";
const QUEUE: &str = "key:jobs";
const KEYS_MAX: usize = 100_000;
/// The local function makes the script run on the script thread, as those of BullMQ do.
const SCRIPT: &str = "local function count(key) redis.call('INCR', key) end \
                      for _, key in ipairs(KEYS) do count(key) end";
/// The pause between the updates of a lone client, in which the nodes fall idle.
const LONE_PAUSE: Duration = Duration::from_millis(10);
/// Positions of two nodes. The first has served longest.
const PRIMARY: usize = 0;
const FOLLOWER: usize = 1;

/// Returns the table of how long a SETEX takes if its client is the only one.
///
/// # Errors
/// Fails if a server ends or returns an error.
pub fn compare(extent: &Extent) -> io::Result<String> {
    let nodes = &Group::nodes(3, &["--primary-quorum", "yes", "--single-server-view", "yes"])?;
    let (mut clients, mut rows) = (nodes.clients()?, Vec::new());
    for (name, node) in [("the primary", PRIMARY), ("a follower", FOLLOWER)] {
        let mut row = vec![name.to_owned()];
        for prefix in ["*", ""] {
            configure(nodes, "local-prefix", prefix)?;
            let mut waits_ms = Vec::new();
            for _ in 0..extent.turn_ms / 5 {
                std::thread::sleep(LONE_PAUSE);
                let began = Instant::now();
                clients[node].call(&["SETEX", "key:lone", "600", "1"])?;
                waits_ms.push(began.elapsed().as_secs_f64() * 1000.0);
            }
            row.push(spread(&waits_ms));
        }
        rows.push(row);
    }
    let text = "## The default and local keys\n\nMilliseconds until a lone client of three nodes \
                without a log has the reply to SETEX: the median (least–most).";
    Ok(format!("{text}\n\n{}", table(&["the client's node", "local", "default"], &rows)))
}

/// Returns the table that compares keys of `primary-prefix` with and without a quorum.
///
/// # Errors
/// Fails if a server ends or returns an error.
pub fn compare_quorum(extent: &Extent) -> io::Result<String> {
    let nodes = Group::nodes(3, &["--primary-prefix", "key:"])?;
    let rows = rows(&nodes, extent)?;
    let columns = ["command", "pipeline", "without", "with", "with / without"];
    let title = "## A primary with a quorum\n\nThree nodes without a log, with and without \
                 `primary-quorum`. All keys have a `primary-prefix`.";
    Ok(format!("{title} {}\n\n{}", method(extent), table(&columns, &rows)))
}

fn method(extent: &Extent) -> String {
    format!(
        "{CONNECTIONS} clients use {} keys. CPU time of all nodes, in µs per command. The sides \
         took turns {} times; a ratio is the median (least–most) of the turns.",
        short(KEYS_MAX.min(extent.keys)),
        extent.turns
    )
}

fn rows(nodes: &Group, extent: &Extent) -> io::Result<Vec<Vec<String>>> {
    let keys = KEYS_MAX.min(extent.keys);
    let Reply::Bulk(sha) = nodes.servers[PRIMARY].call(&["SCRIPT", "LOAD", SCRIPT])? else {
        return Err(io::Error::other("the script was not loaded"));
    };
    let sha = String::from_utf8_lossy(&sha);
    let cases: [(&str, &[&str], usize, usize); 8] = [
        ("INCR", &["INCR", KEY], keys, PRIMARY),
        ("INCR of one key", &["INCR", KEY], 1, PRIMARY),
        ("INCR through a follower", &["INCR", KEY], keys, FOLLOWER),
        ("GET", &["GET", KEY], keys, PRIMARY),
        ("SETEX", &["SETEX", KEY, "600", "1"], keys, PRIMARY),
        ("SETEX through a follower", &["SETEX", KEY, "600", "1"], keys, FOLLOWER),
        ("a script with a loop", &["EVALSHA", &sha, "1", KEY], keys, PRIMARY),
        ("BRPOP of 200 bytes", &["BRPOP", QUEUE, "0"], 1, PRIMARY),
    ];
    let mut rows = Vec::new();
    for (name, words, bound, node) in cases {
        for pipeline in [1, 16] {
            let is_slow = pipeline == 1 || ["EVALSHA", "BRPOP"].contains(&words[0]);
            let requests = extent.turn_ms * if is_slow { 20 } else { 150 };
            let (request, numbers) = (&Request::new(words), Numbers::Below { bound, seed: 0 });
            let load = Load { request, numbers, pipeline, requests };
            let push = Request::new(&["LPUSH", QUEUE, &"j".repeat(200)]);
            let fill = Load { request: &push, pipeline: 16, ..load };
            let fill = (words[0] == "BRPOP").then_some(&fill);
            rows.push(row(nodes, (name, node), (fill, &load), extent.turns)?);
        }
    }
    Ok(rows)
}

/// Each turn begins with `fill`, which is not measured.
fn row(
    nodes: &Group,
    (name, node): (&str, usize),
    (fill, load): (Option<&Load<'_>>, &Load<'_>),
    turns: usize,
) -> io::Result<Vec<String>> {
    let mut costs = [Vec::new(), Vec::new()];
    // The order alternates, so that no side benefits from it.
    for side in (0..turns).flat_map(|turn| [turn % 2, (turn + 1) % 2]) {
        configure(nodes, "primary-quorum", ["no", "yes"][side])?;
        fill.map(|fill| fill.run(&[nodes.servers[node].address()])).transpose()?;
        costs[side].push(nodes.cost_us(node, load)?);
    }
    let ratios = Vec::from_iter(costs[1].iter().zip(&costs[0]).map(|(on, off)| on / off));
    let [without, with] = costs.map(|costs| format!("{:.2}", median(&costs)));
    let row = vec![name.to_owned(), load.pipeline.to_string(), without, with, spread(&ratios)];
    println!("{}", row.join("  "));
    Ok(row)
}

fn configure(nodes: &Group, directive: &str, value: &str) -> io::Result<()> {
    nodes.call_all(&["CONFIG", "SET", directive, value])?;
    until(PATIENCE, Duration::from_millis(5), || Ok(nodes.call_all(&["GETDEL", "key:"]).is_ok()))
}
