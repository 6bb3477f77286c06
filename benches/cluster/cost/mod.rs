//! Compares what three nodes cost with a Redis primary and two replicas: the CPU time of writes and
//! of rest, and the lag. A third side, one node without peers, gives the floor. The part takes
//! about six minutes.
//!
//! - **Servers.** Each workload gets new servers. They rest for 6 s at first, in which new nodes
//!   compare their data twice.
//! - **Keys.** Before the first turn, each node writes every key, as happens behind a load
//!   balancer. So a counter has a cell of each node.
//! - **Turns.** A turn ends when WAIT says that all servers have its writes. Its CPU time is that
//!   of all threads of the three processes until their next turn begins. So it includes deferred
//!   work, such as writing the log, and the idle time during the other sides' turns.
//! - **The paced load** goes to all sides at once. Each turn takes 2 s, so it includes the timers
//!   that a server with little load pays for.
//! - **Wake-ups** are the voluntary context switches of all threads.
//!
//! For `--only`, rows are named like `hincrby/pipelined`, `hincrby/single` and `hincrby/paced`. The
//! rows without a workload are `rest` and `lag`.

pub mod many_nodes;
mod rest;
mod turns;
mod workloads;
mod writes;

use super::Extent;
use super::group::Group;
use super::tools::load::CONNECTIONS;
use super::tools::selection::{self, is_selected};
use super::tools::server::Server;
use super::tools::table;
use std::io;
use workloads::WORKLOADS;
use writes::{PACED_PER_S, PIPELINE, Sending};

/// All servers write a log. They do not rewrite it, because Redis does that in a child process,
/// whose time would not be counted.
pub const LOG: [&str; 6] =
    ["--appendonly", "yes", "--appendfsync", "everysec", "--auto-aof-rewrite-percentage", "0"];

/// Names of the rows without a workload, for `--only`.
const REST: &str = "rest";
const LAG: &str = "lag";

/// Returns the tables of results.
///
/// # Errors
/// Fails if a server ends or returns an error.
pub fn compare(extent: &Extent) -> io::Result<String> {
    let names = WORKLOADS.iter().flat_map(|it| Sending::ALL.map(|sending| sending.row_name(it)));
    selection::check(&names.chain([REST, LAG].map(str::to_owned)).collect::<Vec<_>>())?;
    let mut paragraphs = vec![format!(
        "## CPU time per write\n\nThree nodes against a primary of {} with two replicas, all with a log \
         (`appendfsync everysec`). The sides took turns {} times. Numbers are medians; a ratio is that of the nodes to \
         Redis in each turn: the median (least–most).\n",
        Server::redis()?.version()?,
        extent.turns
    )];
    paragraphs.extend(of_writes(extent)?);
    paragraphs.extend(without_load(extent)?);
    Ok(paragraphs.join("\n"))
}

/// Starts Redis with its replicas, and the three nodes.
fn start_sides() -> io::Result<[Group; 2]> {
    // Nodes that wait for a core must not take each other for unreachable.
    let flags = [&LOG[..], &["--cluster-node-timeout", "60000"]].concat();
    Ok([Group::redis(2, &LOG)?, Group::nodes(3, &flags)?])
}

/// Returns the text on the workloads; `None` if none is selected.
fn of_writes(extent: &Extent) -> io::Result<Option<String>> {
    let (mut rows, mut legend) = (Vec::new(), String::new());
    for workload in &WORKLOADS {
        let measured = writes::rows(workload, extent)?;
        if !measured.is_empty() {
            legend += &format!("- `{}`: {}.\n", workload.name, workload.description);
        }
        rows.extend(measured);
    }
    let head = [
        "load",
        "redis, µs",
        "nodes, µs",
        "ratio",
        "all turns",
        "floor",
        "redis, bytes",
        "nodes, bytes",
    ];
    Ok((!rows.is_empty()).then(|| {
        format!(
            "User and system time of all three processes per write, and the bytes that they sent each other for it. \
             {CONNECTIONS} connections write to the primary, or evenly to all nodes, each of which has written every key \
             before: as fast as they can with a pipeline of {PIPELINE} (`pipelined`) and without one (`single`), and \
             {PACED_PER_S} requests a second (`paced`). \"All turns\" is the ratio of the sums, which includes work that \
             is too rare for the median. The floor is the ratio of one node without peers that takes all writes: what the \
             nodes would cost if replication were free.\n\n{}\n{legend}",
            table(&head, &rows)
        )
    }))
}

/// Returns the text on rest and lag; `None` if neither is selected.
fn without_load(extent: &Extent) -> io::Result<Option<String>> {
    let mut rows = Vec::new();
    if is_selected(REST) {
        rows.extend(rest::idle_rows(REST, &start_sides()?, extent)?);
    }
    if is_selected(LAG) {
        rows.push(rest::lag_row(extent)?);
    }
    Ok((!rows.is_empty()).then(|| {
        format!(
            "### At rest\n\nAll three processes together, without keys. The lag is the time from sending an INCR until \
             both other servers answer a GET with it, without other load.\n\n{}",
            table(&["", "redis", "nodes", "ratio"], &rows)
        )
    }))
}
