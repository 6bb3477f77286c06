//! Measures servers that have nothing or little to do.

use super::start_sides;
use super::turns::{Meter, Turns};
use crate::group::Group;
use crate::tools::median;
use crate::{Extent, lag};
use std::io;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Returns the rows with the CPU time and the wake-ups of both sides at rest.
///
/// # Errors
/// Fails if a server ends.
pub fn idle_rows(name: &str, sides: &[Group; 2], extent: &Extent) -> io::Result<Vec<Vec<String>>> {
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

/// Returns the row with the lag of writes on servers that have no other load.
///
/// # Errors
/// Fails if a server ends or returns an error.
pub fn lag_row(extent: &Extent) -> io::Result<Vec<String>> {
    let (sides, mut lags_ms) = (start_sides()?, Turns::new(2));
    for turn in 0..extent.turns {
        for side in [turn % 2, 1 - turn % 2] {
            let of_turn = lag::from_request_ms(&sides[side], extent.lags / extent.turns)?;
            lags_ms.0[side].push(median(&of_turn));
        }
    }
    Ok(row("lag: p50, ms", &lags_ms))
}

/// Returns the duration of a turn. In a full run it is 2 s, so that each turn has the same share of
/// the timers that fire once a second.
pub fn turn(extent: &Extent) -> Duration {
    Duration::from_millis(extent.turn_ms as u64 * 4 / 3)
}

fn row(name: &str, turns: &Turns) -> Vec<String> {
    let row = [&[name.to_owned()], &turns.columns()[..]].concat();
    println!("{}", row.join("  "));
    row
}
