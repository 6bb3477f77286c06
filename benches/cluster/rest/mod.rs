//! Compares idle nodes with a Redis primary and two replicas. Wake-ups are the voluntary context
//! switches of all threads.

pub mod many_nodes;
mod turns;

use crate::Extent;
use crate::group::{Group, LOG};
use crate::tools::server::Server;
use crate::tools::table;
use std::io;
use std::thread::sleep;
use std::time::{Duration, Instant};
use turns::{Meter, Turns};

/// Returns the table of results.
///
/// # Errors
/// Fails if a server ends or returns an error.
pub fn compare(extent: &Extent) -> io::Result<String> {
    // Nodes that wait for a core must not take each other for unreachable.
    let flags = [&LOG[..], &["--cluster-node-timeout", "60000"]].concat();
    let rows = idle_rows("rest", &[Group::redis(2, &LOG)?, Group::nodes(3, &flags)?], extent)?;
    Ok(format!(
        "## At rest\n\nThree nodes beside a primary of {} with two replicas, all with a log and \
         without keys. Numbers are those of all processes together, as medians of {} turns; a \
         ratio is the median (least–most) of the turns.\n\n{}",
        Server::redis()?.version()?,
        extent.turns,
        table(&["", "redis", "nodes", "ratio"], &rows)
    ))
}

/// Returns the rows with the CPU time and the wake-ups of both sides at rest.
///
/// # Errors
/// Fails if a server ends.
fn idle_rows(name: &str, sides: &[Group; 2], extent: &Extent) -> io::Result<Vec<Vec<String>>> {
    sleep(turn(extent));
    let mut cpu_percent = Meter::start(&sides.each_ref(), Group::cpu_ns)?;
    let mut wakeups = Meter::start(&sides.each_ref(), Group::wakeups)?;
    for _ in 0..extent.turns {
        let start = Instant::now();
        sleep(turn(extent));
        cpu_percent.end_turn(start.elapsed().as_nanos() as f64 / 100.0)?;
        wakeups.end_turn(start.elapsed().as_secs_f64())?;
    }
    Ok(vec![
        row(&format!("{name}: CPU time, % of a core"), &cpu_percent.turns),
        row(&format!("{name}: wake-ups per second"), &wakeups.turns),
    ])
}

/// Returns the duration of a turn. In a full run it is 2 s, so that each turn has the same share of
/// the timers that fire once a second.
fn turn(extent: &Extent) -> Duration {
    Duration::from_millis(extent.turn_ms as u64 * 4 / 3)
}

fn row(name: &str, turns: &Turns) -> Vec<String> {
    let row = [&[name.to_owned()], &turns.columns()[..]].concat();
    println!("{}", row.join("  "));
    row
}
