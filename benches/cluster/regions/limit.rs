//! Measures how many requests LIMIT lets pass when all regions ask for one local key.

use super::deployment::{Deployment, Plan};
use super::map::REGIONS;
use super::requests::pace;
use crate::Extent;
use crate::tools::{median, table};
use headcount_client::Reply;
use std::io;

const MAXIMUM: usize = 100;

/// A row of the table.
struct Case {
    period: &'static str,
    period_s: u64,
    /// The requests a second in each region.
    per_s: usize,
    /// Time for which the requests come. A limit for a minute is used up before its end.
    duration_s: u64,
}

const CASES: [Case; 4] = [
    Case { period: "minute", period_s: 60, per_s: 10, duration_s: 6 },
    Case { period: "minute", period_s: 60, per_s: 100, duration_s: 2 },
    Case { period: "minute", period_s: 60, per_s: 1_000, duration_s: 2 },
    Case { period: "second", period_s: 1, per_s: 100, duration_s: 10 },
];

/// Returns the table.
///
/// # Errors
/// Fails if a server ends or returns an error.
pub fn measure(extent: &Extent) -> io::Result<String> {
    let nodes = Deployment::headcount(Plan::THREE_NODES)?;
    let (mut clients, mut rows) = (nodes.clients()?, Vec::new());
    for Case { period, period_s, per_s, duration_s } in CASES {
        let mut passed = Vec::new();
        for repeat in 0..extent.repeats {
            let request = || format!("LIMIT {period}:{per_s}:{repeat} {MAXIMUM} {period_s}");
            let replies = pace(&mut clients, per_s * REGIONS.len(), duration_s, request)?;
            let count = replies.iter().filter(|reply| has_passed(reply)).count();
            passed.push(count as f64 / duration_s.div_ceil(period_s) as f64);
        }
        let passed = format!("{:.0} a {period}", median(&passed));
        rows.push(vec![format!("{MAXIMUM} a {period}"), per_s.to_string(), passed]);
    }
    Ok(format!(
        "All regions ask for one limit in a local key. Medians of {} runs:\n\n{}",
        extent.repeats,
        table(&["limit", "requests a second in each region", "passed"], &rows)
    ))
}

fn has_passed(reply: &Reply) -> bool {
    matches!(reply, Reply::Array(items) if items.first() == Some(&Reply::Integer(1)))
}
