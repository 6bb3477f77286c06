//! Measures what a forwarded command costs, against the same command sent to the node that has its
//! key. Both cases use the same two nodes and the same keys, and count the CPU time of both nodes.

use super::Extent;
use super::group::Group;
use super::moves::give;
use super::tools::load::{CONNECTIONS, Load, Numbers, Request, numbered};
use super::tools::{median, short, spread, table};
use headcount_base::{KEY_SLOTS, key_slot};
use headcount_client::Reply;
use std::io;
use std::ops::Range;

const KEY: &str = "key:#";
const KEYS_MAX: usize = 100_000;
const SCRIPT: &str = "return redis.call('INCR', KEYS[1])";
/// The slots of the second node, which has all keys that are used.
const SLOTS: Range<usize> = KEY_SLOTS / 2..KEY_SLOTS;
/// Positions of the two nodes.
const FORWARDER: usize = 0;
const OWNER: usize = 1;

/// Returns the table of results.
///
/// # Errors
/// Fails if a server ends or returns an error.
pub fn compare(extent: &Extent) -> io::Result<String> {
    let nodes = Group::nodes_with(&[&["--cluster-group", "main"], &["--cluster-group", "b"]])?;
    give(&nodes.servers[FORWARDER], &nodes.servers[OWNER], SLOTS)?;
    let is_owned = |key: &usize| SLOTS.contains(&key_slot(numbered(KEY, *key).as_bytes()).into());
    let keys: Vec<usize> = (0..).filter(is_owned).take(KEYS_MAX.min(extent.keys)).collect();
    let request = &Request::new(&["INCR", KEY]).among(&keys);
    Load { request, numbers: Numbers::RISING, pipeline: 64, requests: keys.len() }
        .run(&[nodes.servers[OWNER].address()])?;
    let Reply::Bulk(sha) = nodes.servers[FORWARDER].call(&["SCRIPT", "LOAD", SCRIPT])? else {
        return Err(io::Error::other("the script was not loaded"));
    };
    let sha = String::from_utf8_lossy(&sha);
    let commands: [&[&str]; 4] =
        [&["INCR", KEY], &["GET", KEY], &["EVALSHA", &sha, "1", KEY], &["SET", KEY, "value"]];
    let mut rows = Vec::new();
    for words in commands {
        for pipeline in [1, 16] {
            let request = &Request::new(words).among(&keys);
            let requests = extent.turn_ms * if pipeline == 1 { 30 } else { 150 };
            let numbers = Numbers::Below { bound: keys.len(), seed: 0 };
            let load = Load { request, numbers, pipeline, requests };
            rows.push(row(&nodes, words[0], &load, extent.turns)?);
        }
    }
    let head = ["command", "pipeline", "local", "forwarded", "forwarded / local"];
    Ok(format!(
        "## Forwarding\n\nTwo nodes, each in a group of its own. {CONNECTIONS} clients use {} keys of \
         the second node, either there (local) or through the first (forwarded). CPU time of both nodes, in µs per \
         command; the script increments its key. The sides took turns {} times; a ratio is the median (least–most) of \
         the turns.\n\n{}",
        short(keys.len()),
        extent.turns,
        table(&head, &rows)
    ))
}

fn row(nodes: &Group, command: &str, load: &Load<'_>, turns: usize) -> io::Result<Vec<String>> {
    let mut costs = [Vec::new(), Vec::new()];
    for turn in 0..turns {
        // The order alternates, so that no side benefits from it.
        for node in [turn % 2, (turn + 1) % 2] {
            costs[node].push(nodes.cost_us(node, load)?);
        }
    }
    let (local, forwarded) = (&costs[OWNER], &costs[FORWARDER]);
    let ratios: Vec<f64> = forwarded.iter().zip(local).map(|(far, near)| far / near).collect();
    let row = vec![
        command.to_owned(),
        load.pipeline.to_string(),
        format!("{:.2}", median(local)),
        format!("{:.2}", median(forwarded)),
        spread(&ratios),
    ];
    println!("{}", row.join("  "));
    Ok(row)
}
