//! Latency statistics of a run, for `benches/linearizable` and its etcd clients, which are a
//! separate program.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// Latencies of all completed increments.
#[derive(Clone, Debug, Default)]
pub struct LatencyStats {
    latencies_us: Vec<u32>,
    /// Number of attempts that failed because another client was faster. They do not count as
    /// completed.
    pub conflicts: u64,
}

/// Summary of a run. Its text form is a line of numbers.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Sum {
    pub done: u64,
    pub conflicts: u64,
    pub p50_ms: f64,
    pub p99_ms: f64,
    pub p999_ms: f64,
}

impl LatencyStats {
    pub fn add(&mut self, latency: Duration) {
        self.latencies_us.push(u32::try_from(latency.as_micros()).unwrap_or(u32::MAX));
    }

    pub fn sum(mut self) -> Sum {
        self.latencies_us.sort_unstable();
        let latencies_us = &self.latencies_us;
        let at = |share: f64| {
            let place = (latencies_us.len() as f64 * share) as usize;
            latencies_us.get(place).map_or(f64::NAN, |us| f64::from(*us) / 1e3)
        };
        Sum {
            done: latencies_us.len() as u64,
            conflicts: self.conflicts,
            p50_ms: at(0.5),
            p99_ms: at(0.99),
            p999_ms: at(0.999),
        }
    }
}

impl fmt::Display for Sum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Sum { done, conflicts, p50_ms, p99_ms, p999_ms } = self;
        write!(f, "{done} {conflicts} {p50_ms} {p99_ms} {p999_ms}")
    }
}

impl FromStr for Sum {
    type Err = String;

    fn from_str(line: &str) -> Result<Sum, String> {
        let numbers: Result<Vec<f64>, _> = line.split_whitespace().map(str::parse).collect();
        match numbers.as_deref() {
            Ok([done, conflicts, p50_ms, p99_ms, p999_ms]) => Ok(Sum {
                done: *done as u64,
                conflicts: *conflicts as u64,
                p50_ms: *p50_ms,
                p99_ms: *p99_ms,
                p999_ms: *p999_ms,
            }),
            _ => Err(format!("no sum of a run: {line:?}")),
        }
    }
}
