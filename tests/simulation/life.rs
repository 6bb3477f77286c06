//! What the life of a cluster costs, and which results its applications get: the workloads and
//! phases of the benchmark `life`, on engines and stores.
//!
//! The random simulator is of no use here: its oracle remembers every write, and its settings are
//! chosen to provoke races.

mod absences;
mod ceilings;
pub mod clock;
pub mod cluster;
pub mod commands;
mod instruments;

use crate::simulator::runner::fix_hash_seed;
use clock::Clock;
use cluster::{Conditions, SimulatedCluster};
use headcount_testkit::life::{self, MIXED, PhaseReport, Size, WORKLOADS, Workload};

/// The requests of a burst share their acknowledgements, which saves much of the time to simulate.
const SIZE: Size =
    Size { requests_per_s: 12, burst: 12, members_per_request: 5, duration_percent: 100 };

/// The workloads are a thousandth of real ones, and so are the limits of what waits for a node.
fn scaled() -> Conditions {
    Conditions {
        garbage_budget_bytes: Some(16 << 10),
        window_bytes: Some(64 << 10),
        ..Conditions::default()
    }
}

fn simulate(workload: &Workload, clock: Clock, size: Size) -> Vec<PhaseReport> {
    fix_hash_seed();
    let reports = life::run(&mut SimulatedCluster::start(clock, scaled()), workload, size);
    reports.unwrap_or_else(|error| panic!("{} over {}: {error}", workload.name, clock.name))
}

#[test]
fn costs_and_wrong_results_are_just_below_their_ceilings() {
    let each = WORKLOADS.iter().map(|workload| (workload, Clock::MINUTES, SIZE));
    let all = (&MIXED, Clock::DAYS, Size { requests_per_s: 24, burst: 24, ..SIZE });
    let mut rows = Vec::new();
    for (workload, clock, size) in each.chain([all]) {
        let reports = simulate(workload, clock, size);
        rows.extend(reports.iter().map(|report| ceilings::Row::of(clock, workload, report)));
    }
    ceilings::check(&rows);
}
