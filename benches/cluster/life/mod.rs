//! Measures the life of a cluster beside that of Redis with two replicas. The workloads and phases
//! are those of `headcount_testkit::life`. Each workload has servers of its own on each side, and
//! all run at the same time. The part `life` takes five and a half minutes.
//!
//! Expiry times are short, so that minutes stand for days. The servers write a log and sync it once
//! a second. Proxies between them add 1 ms and allow 100 Mbit/s. In Redis the faults hit a replica,
//! but the primary is restarted too, without a failover.
//!
//! Each request goes to a random node, or to the primary of Redis. If that server is down or
//! loading, the request goes to the next node or is repeated. Requests that are 100 ms late are
//! left out. The results say so if that happens to a tenth of the requests of a healthy cluster.
//!
//! # Statistics
//!
//! - **CPU time, bytes to peers and bytes to disk** are those of all three servers, per request. At
//!   50 requests a second, timers and acknowledgements are a good part of them. Bytes to disk are
//!   the growth of all files.
//! - **Allocated and resident memory** are `used_memory` and the RSS of the largest server at the
//!   end of the phase. The peak is the highest RSS during the phase.
//! - **The wait** is the longest time that a command took, with its retries.
//! - **The lag** is the longest time until all nodes showed a write, of one write each second. A
//!   node counts from its start, also while it answers LOADING, but not while it is paused or cut
//!   off.
//! - **Wrong results** are found by the applications, which check their replies. After each phase
//!   but the partition they rest for a second, and check their keys on all running nodes. No check
//!   depends on the last second's writes. A key that lacks its expiry and a session that is back
//!   after its logout are deleted, so that they count once.
//!
//! # In three regions
//!
//! In `regions-life` the faults hit the node in ap, and the node in us is replaced. Then the link
//! between eu and ap turns silent for 40 s, while the users keep going to all nodes.
//!
//! - The two ends miss each other's writes until they have a tunnel through us. That takes longer
//!   than the second that the checks allow, so some replies count as wrong sums.
//! - Redis's replica in ap gets no writes meanwhile. That counts for its lag, but gives no wrong
//!   results, because nothing reads from it.
//! - The proxy accepts dials while it is silent, and delivers them at the end. They add about
//!   330 kB to the bytes of the mended link.

pub mod absence;
mod cluster;
mod commands;
mod meter;
mod node;
mod tables;

use super::Extent;
use super::tools::selection;
use super::tools::server::{Program, Server, redis_programs};
use cluster::{Layout, RealCluster};
use headcount_testkit::life::{self, PhaseReport, Size, WORKLOADS, Workload};
use headcount_testkit::{Kind, Launch};
use std::ffi::OsString;
use std::io;
use std::thread;
use std::time::Duration;

/// Time between the starts of two clusters, so that their nodes do not all restart at once.
const STAGGER: Duration = Duration::from_millis(700);

/// A program that is measured.
enum Side {
    Headcount,
    /// Redis or Valkey, with its path.
    Redis(OsString),
}

impl Side {
    fn launch(&self) -> Launch {
        match self {
            Side::Headcount => Program::Headcount.launch(),
            Side::Redis(path) => Launch::new(Kind::Redis, path),
        }
    }

    fn is_redis(&self) -> bool {
        matches!(self, Side::Redis(_))
    }
}

/// What was measured under one workload.
struct Outcome {
    workload: &'static str,
    /// The phases of each side. Headcount is the first.
    sides: Vec<Vec<PhaseReport>>,
}

/// Prints the tables with all statistics, and returns the overview.
///
/// # Errors
/// Fails if a server ends or stops answering. Wrong results are only counted.
pub fn compare(extent: &Extent) -> io::Result<String> {
    let size = size(extent)?;
    let (sides, versions) = sides()?;
    let outcomes = run_all(&sides, Layout::Zones, size)?;
    println!("{}", tables::details(&outcomes, &versions));
    Ok(tables::overview(&outcomes, &versions, size))
}

/// Does the same as [`compare`] for a life in three regions.
///
/// # Errors
/// Fails like [`compare`].
pub fn compare_in_regions(extent: &Extent) -> io::Result<String> {
    let size = size(extent)?;
    let (sides, versions) = sides()?;
    let outcomes = run_all(&sides, Layout::Regions, size)?;
    println!("{}", tables::details(&outcomes, &versions));
    Ok(tables::overview_of_regions(&outcomes, &versions, size))
}

/// Returns the size of a run, as the options have changed it.
fn size(extent: &Extent) -> io::Result<Size> {
    Ok(Size {
        requests_per_s: selection::number("rate")?.unwrap_or(extent.life.requests_per_s),
        duration_percent: selection::number("duration")?
            .map_or(extent.life.duration_percent, |percent| percent as u64),
        ..extent.life
    })
}

/// Returns all sides, of which Headcount is the first, and the versions of the others.
fn sides() -> io::Result<(Vec<Side>, Vec<String>)> {
    let others: Vec<Side> = redis_programs().into_iter().map(Side::Redis).collect();
    let versions = others.iter().map(|side| Server::start(side.launch())?.version());
    let versions = versions.collect::<io::Result<Vec<_>>>()?;
    Ok(([Side::Headcount].into_iter().chain(others).collect(), versions))
}

fn run_all(sides: &[Side], layout: Layout, size: Size) -> io::Result<Vec<Outcome>> {
    selection::check(&WORKLOADS.map(|workload| workload.name.to_owned()))?;
    let live = match layout {
        Layout::Zones => life::run,
        Layout::Regions => life::run_with_broken_link,
    };
    let run = |workload: &Workload, side| {
        let cluster = RealCluster::start(side, layout, [""; 3]);
        let reports = cluster.and_then(|mut it| live(&mut it, workload, size));
        reports.map_err(|error| io::Error::other(format!("{}: {error}", workload.name)))
    };
    thread::scope(|scope| {
        let mut running = Vec::new();
        for workload in WORKLOADS.iter().filter(|it| selection::is_selected(it.name)) {
            let threads = sides.iter().map(|side| {
                thread::sleep(STAGGER);
                scope.spawn(move || run(workload, side))
            });
            running.push((workload.name, threads.collect::<Vec<_>>()));
        }
        let outcomes = running.into_iter().map(|(workload, threads)| {
            let sides = threads.into_iter().map(|it| it.join().expect("a run without a panic"));
            Ok(Outcome { workload, sides: sides.collect::<io::Result<_>>()? })
        });
        outcomes.collect()
    })
}
