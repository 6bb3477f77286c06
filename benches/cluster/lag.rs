//! Measures how long an acknowledged write takes to become visible on the other servers.

use super::Extent;
use super::group::Group;
use super::poll::until;
use super::tools::pace::Pace;
use super::tools::{short, table};
use headcount_client::{Client, Reply};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::io;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Poll interval for a server that does not have the write yet.
const LOOK: Duration = Duration::from_micros(100);
const PATIENCE: Duration = Duration::from_secs(10);
/// Number of INCRs per second that run in the background. They are spread over `KEYS` keys.
const PER_S: usize = 60_000;
const KEYS: usize = 100_000;

/// Returns the table of results.
///
/// # Errors
/// Fails if a server ends or returns an error.
pub fn compare(extent: &Extent) -> io::Result<String> {
    let sides = [
        ("redis-server to two replicas", Group::redis(2, &[])?),
        ("three nodes", Group::nodes(3, &[])?),
    ];
    let mut rows = Vec::new();
    for per_s in [0, PER_S] {
        for (name, group) in &sides {
            let pace = (per_s > 0).then(|| Pace::start(&group.writers(), KEYS, per_s));
            let lags = probe(group, extent.lags)?;
            pace.map_or(Ok(()), Pace::stop)?;
            let load = if per_s == 0 { "none".to_owned() } else { format!("{}/s", short(per_s)) };
            let mut row = vec![(*name).to_owned(), load];
            row.extend(percentiles(lags.iter().map(|lag| lag.one_ms).collect()));
            row.extend(percentiles(lags.iter().map(|lag| lag.all_ms).collect()));
            println!("{}", row.join("  "));
            rows.push(row);
        }
    }
    Ok(format!(
        "## Lag\n\nMilliseconds from the acknowledgement of an INCR at one server until another one, \
         and until both others answer a GET with it; {} of them at random times, on nodes at rest and \
         under INCRs of {} keys at even intervals, on all that take writes.\n\n{}",
        extent.lags,
        short(KEYS),
        table(&["from", "load", "to one p50", "p99", "most", "to all p50", "p99", "most"], &rows)
    ))
}

/// Times of one write, in milliseconds.
struct Lag {
    /// From the reply until the first of the other servers has the write.
    one_ms: f64,
    /// From the reply until both have it.
    all_ms: f64,
}

/// Writes to the first of three servers at random times, and polls the other two.
fn probe(group: &Group, count: usize) -> io::Result<Vec<Lag>> {
    let mut random = SmallRng::seed_from_u64(1);
    let [writer, one, other] = &mut group.clients()?[..] else {
        return Err(io::Error::other("the lag is measured on three servers"));
    };
    let since_ms = |start: Instant| start.elapsed().as_secs_f64() * 1_000.0;
    let mut lags = Vec::new();
    for _ in 0..count {
        sleep(Duration::from_micros(random.random_range(0..15_000)));
        let Reply::Integer(value) = writer.call(&["INCR", "stamp"])? else {
            return Err(io::Error::other("INCR without a number"));
        };
        let replied = Instant::now();
        until(PATIENCE, LOOK, || has(one, value))?;
        let one_ms = since_ms(replied);
        // The second server is polled only once the first has the write, so its time is the lag of
        // both together.
        until(PATIENCE, LOOK, || has(other, value))?;
        lags.push(Lag { one_ms, all_ms: since_ms(replied) });
    }
    Ok(lags)
}

fn has(reader: &mut Client, value: i64) -> io::Result<bool> {
    match reader.call(&["GET", "stamp"])? {
        Reply::Bulk(text) => Ok(text == value.to_string().as_bytes()),
        _ => Ok(false),
    }
}

/// Returns the median, the 99th percentile and the maximum.
pub fn percentiles(mut lags_ms: Vec<f64>) -> [String; 3] {
    lags_ms.sort_by(f64::total_cmp);
    let at = |part: f64| lags_ms[((lags_ms.len() - 1) as f64 * part) as usize];
    [0.5, 0.99, 1.0].map(|part| format!("{:.1}", at(part)))
}
