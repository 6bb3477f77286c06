//! Measures how long a write in eu takes to become visible in the other regions.

use super::deployment::{Deployment, Plan};
use super::map::REGIONS;
use super::requests::{call, format_ms, pace};
use super::traffic::PER_S;
use crate::Extent;
use crate::poll::{PATIENCE, until};
use crate::tools::server::redis_programs;
use crate::tools::{median, table};
use headcount_client::Reply;
use headcount_testkit::random::Random;
use std::io;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

/// Poll interval for a server that does not have the write yet.
const LOOK: Duration = Duration::from_micros(500);

pub fn compare(extent: &Extent) -> io::Result<String> {
    let mut rows = Vec::new();
    for program in redis_programs() {
        let servers = Deployment::redis(&program, None)?;
        rows.push(row(&servers.servers[0].version()?, &servers, extent)?);
    }
    for (name, has_labels) in [("3 nodes", true), ("3 nodes without labels", false)] {
        let servers = Deployment::headcount(Plan { has_labels, ..Plan::THREE_NODES })?;
        rows.push(row(name, &servers, extent)?);
    }
    Ok(format!(
        "## Lag\n\nMilliseconds from a SET in eu until GET shows it in another region, at rest and beside {PER_S} INCRs a second. \
         Medians of {} writes.\n\n{}",
        extent.far_samples,
        table(
            &["", "us, 40 ms away", "ap, 120 ms away", "us, under load", "ap, under load"],
            &rows
        )
    ))
}

fn row(name: &str, servers: &Deployment, extent: &Extent) -> io::Result<Vec<String>> {
    let at_rest = lags(servers, extent)?;
    let is_done = AtomicBool::new(false);
    let under_load = thread::scope(|scope| {
        let load = scope.spawn(|| {
            let mut writers = servers.writers()?;
            while !is_done.load(Ordering::Relaxed) {
                pace(&mut writers, PER_S, 1, || "INCR views".to_owned())?;
            }
            Ok(())
        });
        let lags = lags(servers, extent);
        is_done.store(true, Ordering::Relaxed);
        load.join().expect("a load without a panic").and(lags)
    })?;
    Ok([vec![name.to_owned()], at_rest, under_load].concat())
}

/// Returns the median lag to each of the other regions.
fn lags(servers: &Deployment, extent: &Extent) -> io::Result<Vec<String>> {
    let (mut clients, mut random) = (servers.clients()?, Random::new(1, 0));
    let mut lags_ms = vec![Vec::new(); REGIONS.len() - 1];
    for value in 0..extent.far_samples {
        sleep(Duration::from_millis(random.below(100)));
        let (start, written) = (Instant::now(), [Reply::Bulk(value.to_string().into_bytes())]);
        call(&mut clients[0], &[format!("SET lag {value}")])?;
        // The nearer region is polled first, so the wait for it does not count for the other.
        for (reader, lags_ms) in clients[1..].iter_mut().zip(&mut lags_ms) {
            until(PATIENCE, LOOK, || Ok(call(reader, &["GET lag".to_owned()])? == written))?;
            lags_ms.push(start.elapsed().as_secs_f64() * 1_000.0);
        }
    }
    Ok(lags_ms.iter().map(|lags_ms| format_ms(median(lags_ms))).collect())
}
