//! Measures three nodes that are each in a group of their own: their memory, and the CPU time
//! of an INCR that a client sends to the right node or to any node.

use super::Extent;
use super::group::Group;
use super::moves::give;
use super::tools::load::{Load, Numbers, Request, numbered};
use super::tools::{median, short, spread, table};
use headcount_base::{KEY_SLOTS, key_slot};
use std::io;
use std::ops::Range;
use std::thread::sleep;
use std::time::Duration;

const GROUPS: [&str; 3] = ["main", "b", "c"];
const INCR: [&str; 2] = ["INCR", "key:#"];
/// Number of keys whose increments are timed.
const COUNTED: usize = 100_000;
/// Time after which the nodes have dropped what they no longer keep.
const REST: Duration = Duration::from_secs(3);

/// A way in which clients reach the keys.
struct Side<'g> {
    group: &'g Group,
    /// For each of the group's first servers, the request that it gets and the number of its keys.
    shares: Vec<(Request, usize)>,
}

/// Returns the tables of results.
///
/// # Errors
/// Fails if a server ends or returns an error.
pub fn compare(extent: &Extent) -> io::Result<String> {
    let flags = GROUPS.map(|group| ["--cluster-group", group]);
    let divided = Group::nodes_with(&flags.each_ref().map(|flags| &flags[..]))?;
    let memory = memory(&divided, extent.keys)?;
    let (alone, with_port) = (Group::alone(false, &[])?, Group::alone(true, &[])?);
    let counted = COUNTED.min(extent.keys);
    let all = || vec![(Request::new(&INCR), counted)];
    let sides = [
        Side { group: &alone, shares: all() },
        Side { group: &with_port, shares: all() },
        Side { group: &divided, shares: (0..GROUPS.len()).map(|nth| own(nth, counted)).collect() },
        Side { group: &divided, shares: all() },
    ];
    for side in &sides {
        fill(side.group, counted)?;
    }
    let rows = [1, 16].into_iter().map(|pipeline| row(&sides, pipeline, extent));
    let head = [
        "pipeline",
        "alone",
        "with port",
        "cluster client",
        "plain client",
        "cluster client / alone",
        "cluster client / with port",
        "plain / cluster client",
    ];
    Ok(format!(
        "## Groups\n\nThree nodes, each in a group of its own. The first one gets {} counters, \
         and then gives a third of the slots to each of the others. MiB by which INFO's `used_memory` has grown:\n\n\
         {memory}\n\
         CPU time of all processes of a side, in µs per INCR on {} keys: a node alone, without and with a \
         cluster-port; the three groups, where a cluster client sends each key to its node, and a plain client all keys \
         to the first node. The sides took turns {} times; a ratio is the median (least–most) of the turns.\n\n{}",
        short(extent.keys),
        short(counted),
        extent.turns,
        table(&head, &rows.collect::<io::Result<Vec<_>>>()?)
    ))
}

/// The slots of a group.
fn slots_of(nth: usize) -> Range<usize> {
    let first = |nth: usize| KEY_SLOTS * nth / GROUPS.len();
    first(nth)..first(nth + 1)
}

/// The request on those of so many keys that a group has, and their number.
fn own(nth: usize, keys: usize) -> (Request, usize) {
    let slot = |number: &usize| usize::from(key_slot(numbered(INCR[1], *number).as_bytes()));
    let numbers: Vec<usize> = (0..keys).filter(|key| slots_of(nth).contains(&slot(key))).collect();
    (Request::new(&INCR).among(&numbers), numbers.len())
}

fn fill(group: &Group, keys: usize) -> io::Result<()> {
    let request = &Request::new(&INCR);
    Load { request, numbers: Numbers::RISING, pipeline: 64, requests: keys }
        .run(&[group.servers[0].address()])?;
    group.settle()
}

/// Fills the first group, spreads the keys, and returns the table of the nodes' memory.
fn memory(nodes: &Group, keys: usize) -> io::Result<String> {
    let used =
        || nodes.servers.iter().map(|node| node.used_bytes()).collect::<io::Result<Vec<_>>>();
    let empty = used()?;
    let row = |name: &str| -> io::Result<Vec<String>> {
        sleep(REST);
        let mib =
            |(now, empty): (&u64, &u64)| now.saturating_sub(*empty) as f64 / f64::from(1 << 20);
        let grown: Vec<_> =
            used()?.iter().zip(&empty).map(|it| format!("{:.1}", mib(it))).collect();
        Ok([vec![name.to_owned()], grown].concat())
    };
    fill(nodes, keys)?;
    let before = row("one group has all keys")?;
    for nth in 1..GROUPS.len() {
        give(&nodes.servers[0], &nodes.servers[nth], slots_of(nth))?;
    }
    let head = ["", "first node", "second", "third"];
    Ok(table(&head, &[before, row("each has a third")?]))
}

fn row(sides: &[Side<'_>; 4], pipeline: usize, extent: &Extent) -> io::Result<Vec<String>> {
    let requests = extent.turn_ms * if pipeline == 1 { 50 } else { 300 };
    let mut costs = [const { Vec::new() }; 4];
    for turn in 0..extent.turns {
        // The order rotates, so that no side benefits from it.
        for nth in (0..sides.len()).map(|at| (at + turn) % sides.len()) {
            costs[nth].push(sides[nth].cost_us(pipeline, requests, turn as u64)?);
        }
    }
    let ratio = |ours: &[f64], theirs: &[f64]| {
        spread(&ours.iter().zip(theirs).map(|(ours, theirs)| ours / theirs).collect::<Vec<_>>())
    };
    let [alone, with_port, routed, forwarded] = &costs;
    let mut row = vec![pipeline.to_string()];
    row.extend(costs.iter().map(|costs| format!("{:.2}", median(costs))));
    row.extend([ratio(routed, alone), ratio(routed, with_port), ratio(forwarded, routed)]);
    println!("{}", row.join("  "));
    Ok(row)
}

impl Side<'_> {
    /// Returns the CPU time per request in µs. The servers get their shares one after the
    /// other, so that each is as busy as a server that has all keys.
    fn cost_us(&self, pipeline: usize, requests: usize, seed: u64) -> io::Result<f64> {
        let (before_ns, each) = (self.group.cpu_ns()?, requests / self.shares.len());
        for (server, (request, keys)) in self.group.servers.iter().zip(&self.shares) {
            let numbers = Numbers::Below { bound: *keys, seed };
            Load { request, numbers, pipeline, requests: each }.run(&[server.address()])?;
        }
        self.group.settle()?;
        let used_ns = self.group.cpu_ns()? - before_ns;
        Ok(used_ns as f64 / 1_000.0 / (each * self.shares.len()) as f64)
    }
}
