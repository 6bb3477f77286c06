//! Measures what the long absence of a node costs the others. Each kind of absence has a cluster of
//! its own, and all run at the same time.

use super::cluster::{Layout, RealCluster};
use super::tables::cell;
use super::{STAGGER, Side};
use crate::Extent;
use crate::tools::{selection, table};
use headcount_testkit::life::{
    self, ABSENCES, Absence, MIXED, Measure, PhaseReport, Size, WORKLOADS,
};
use std::{io, thread};

/// The duration of an absence.
const DURATION_S: u64 = 480;
/// This load would take ten minutes to reach the defaults.
const LIMITS: &str = "--cluster-garbage-budget 1mb --cluster-window 4mb";

const COSTS: [(&str, Measure); 5] = [
    ("allocated, MB", Measure::AllocatedBytes),
    ("resident, MB", Measure::ResidentBytes),
    ("CPU, µs", Measure::CpuNs),
    ("to peers, B", Measure::PeerBytes),
    ("to disk, B", Measure::DiskBytes),
];

/// Returns the table.
///
/// # Errors
/// Fails if a server ends or stops answering. Wrong results are only counted.
pub fn measure(extent: &Extent) -> io::Result<String> {
    let size = Size {
        requests_per_s: selection::number("rate")?
            .unwrap_or(WORKLOADS.len() * extent.life.requests_per_s),
        duration_percent: selection::number("duration")?
            .map_or(extent.life.duration_percent, |it| it as u64),
        ..extent.life
    };
    let rows = thread::scope(|scope| {
        let threads = ABSENCES.each_ref().map(|absence| {
            thread::sleep(STAGGER);
            scope.spawn(move || row(absence, size))
        });
        threads
            .into_iter()
            .map(|it| it.join().expect("a run without a panic"))
            .collect::<io::Result<Vec<_>>>()
    })?;
    let costs = COSTS.map(|(title, _)| title);
    let head = [&[""][..], &costs, &["wait at the return, ms", "wrong results"]].concat();
    Ok(format!(
        "## A long absence\n\nOne of three nodes is away for {} minutes, under all workloads of *life* at {} requests a second, \
         with `{LIMITS}`. The cells show the time before, and the two halves of the absence. Memory is that of the largest node \
         at their ends, and the other costs are per request. The crash loop starts the node every four seconds, for one, \
         and the CPU time includes these starts.\n\n{}",
        DURATION_S * size.duration_percent / 6_000,
        size.requests_per_s,
        table(&head, &rows)
    ))
}

fn row(absence: &Absence, size: Size) -> io::Result<Vec<String>> {
    let flags = format!(" {LIMITS}");
    let third =
        flags.clone() + if absence.is_in_other_group { " --cluster-group other" } else { "" };
    let mut cluster =
        RealCluster::start(&Side::Headcount, Layout::Zones, [&flags, &flags, &third])?;
    let reports = life::run_absence(&mut cluster, &MIXED, size, absence, DURATION_S)?;
    let [phases @ .., back] = &reports;
    let costs =
        COSTS.map(|(_, it)| phases.each_ref().map(|phase| cell(phase, Some(it))).join(" → "));
    let wrong = |report: &PhaseReport| report.wrong.values().sum::<u64>();
    let results =
        [cell(back, Some(Measure::WaitMs)), reports.iter().map(wrong).sum::<u64>().to_string()];
    Ok([absence.name.to_owned()].into_iter().chain(costs).chain(results).collect())
}
