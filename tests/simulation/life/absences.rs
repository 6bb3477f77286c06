//! While a node is away, the memory of the others levels off, and requests cost what they did.

use super::clock::Clock;
use super::cluster::{Conditions, SimulatedCluster};
use super::{SIZE, scaled};
use crate::simulator::runner::fix_hash_seed;
use headcount_testkit::life::{
    self, ABSENCES, Absence, Cluster, MIXED, Measure, Size, WORKLOADS, Workload,
};

/// `cluster-garbage-budget`, which even a node with one limiter reaches early in its absence.
const BUDGET_BYTES: u64 = 4 << 10;

/// Seven days, by [`Clock::DAYS`].
const DURATION_S: u64 = 7 * 24;

/// Returns what has cost too much or was wrong.
fn complaints(workload: &Workload, absence: &Absence, clock: Clock, size: Size) -> Vec<String> {
    fix_hash_seed();
    let conditions = Conditions {
        garbage_budget_bytes: Some(BUDGET_BYTES),
        forget_after_ms: Some(u64::MAX),
        has_other_group: absence.is_in_other_group,
        ..scaled()
    };
    let mut cluster = SimulatedCluster::start(clock, conditions);
    let reports =
        life::run_absence(&mut cluster, workload, size, absence, DURATION_S).expect("an answer");
    let [healthy, _, late, back] = &reports;
    let mut complaints = Vec::new();
    let mut check = |measure, limit: fn(u64) -> u64| {
        let (before, after) = (healthy.statistic(measure).value, late.statistic(measure));
        if after.value > limit(before) || after.grows && measure == Measure::AllocatedBytes {
            complaints.push(format!("{measure:?} was {before}, and is {after:?}"));
        }
    };
    check(Measure::AllocatedBytes, |healthy| 2 * healthy + BUDGET_BYTES);
    check(Measure::PeerBytes, |healthy| healthy * 12 / 10);
    check(Measure::DiskBytes, |healthy| healthy * 12 / 10);
    if back.statistic(Measure::WaitMs).value > 0 {
        complaints.push("clients have waited for the return".to_owned());
    }
    let wrong = reports.iter().filter(|report| !report.wrong.is_empty());
    complaints.extend(wrong.map(|report| format!("{}: {:?}", report.phase, report.wrong)));
    cluster.wait_until(cluster.now_ms() + 10_000).expect("the nodes run");
    let left = (0..3).map(|node| cluster.status(node).garbage).filter(|it| !it.awaited.is_empty());
    complaints.extend(left.map(|garbage| format!("after the return: {garbage:?}")));
    complaints.iter().map(|it| format!("{}, {}: {it}", workload.name, absence.name)).collect()
}

#[test]
fn each_workload_levels_off_in_each_absence() {
    let of = |workload| {
        ABSENCES.iter().flat_map(move |it| complaints(workload, it, Clock::MINUTES, SIZE))
    };
    let all: Vec<String> = WORKLOADS.iter().flat_map(of).collect();
    assert!(all.is_empty(), "{}", all.join("\n"));
}

#[test]
fn a_node_can_be_away_for_a_week() {
    let size = Size { requests_per_s: 24, burst: 24, ..SIZE };
    let all: Vec<String> =
        ABSENCES.iter().flat_map(|it| complaints(&MIXED, it, Clock::DAYS, size)).collect();
    assert!(all.is_empty(), "{}", all.join("\n"));
}
