//! Measures the life of a cluster beside that of Redis with two replicas. The workloads and phases
//! are those of `headcount_testkit::life`. Each workload has servers of its own on each side, and
//! all run at the same time.

pub mod absence;
mod cluster;
mod commands;
mod meter;
mod node;
mod tables;

use super::tools::server::{Program, Server, redis_programs};
use super::tools::{document, parts, selection};
use super::{Extent, FULL};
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

/// Returns the overview. The tables with all statistics have a document of their own.
///
/// # Errors
/// Fails if a server ends or stops answering. Wrong results are only counted.
pub fn compare(extent: &Extent) -> io::Result<String> {
    let size = size(extent)?;
    let (sides, versions) = sides()?;
    let outcomes = run_all(&sides, Layout::Zones, size)?;

    let details = tables::details(&outcomes, &versions);
    println!("{details}");
    if size == FULL.life && document::takes_results() {
        let origin = parts::under("cluster", "life").map_err(io::Error::other)?;
        document::put_part(&document::LIFE, "life", &format!("{details}\n{origin}"))?;
    }
    Ok(tables::overview(&outcomes, &versions, size))
}

/// Returns the overview of a life in three regions. All other statistics are only printed.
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
