//! Tests the applications themselves: each planted defect has to fail a schedule that passes
//! without it.

use super::schedules::{Outage, Schedule};
use super::troubles::BEARABLE_MS;
use crate::primary::cluster::Way;
use crate::primary::run::Fault::{self, Failover, Freeze, Isolate, Slow};
use headcount_base::planted::{Bug, plant};

/// The faults last for four seconds. The failure has to contain the `symptom`.
fn assert_found(bug: Bug, faults: &[(usize, Fault)], symptom: &str) {
    let outages = Vec::from_iter((!faults.is_empty()).then(|| Outage::of(faults, 4_000)));
    let schedule = |seed: u64| {
        let delay_max_ms = [1, 20][seed as usize % 2];
        Schedule { nodes: 3, delay_max_ms, outages: outages.clone() }
    };
    plant(Some(bug));
    let failure = |seed| schedule(seed).run(seed).err().filter(|error| error.contains(symptom));
    let found = (0..60).find_map(|seed| Some((seed, failure(seed)?)));
    plant(None);
    let (seed, error) = found.unwrap_or_else(|| panic!("{bug:?} is not found"));
    println!("{bug:?} is found by seed {seed}: {error}");
    assert_eq!(schedule(seed).run(seed), Ok(()));
}

#[test]
fn an_update_that_misses_earlier_counts_is_found() {
    assert_found(Bug::CountsNotAwaited, &[], "survive a reset");
}

#[test]
fn a_confirmation_that_overtakes_counts_is_found() {
    assert_found(Bug::ConfirmedBeforeDrain, &[], "survive a reset");
}

#[test]
fn a_reply_before_all_nodes_show_its_write_is_found() {
    assert_found(Bug::ShownByMajorityOnly, &[(2, Slow(BEARABLE_MS))], "lacks a post");
}

#[test]
fn a_read_of_old_data_after_a_freeze_is_found() {
    assert_found(Bug::ReadWithoutLease, &[(1, Freeze)], "lacks a post");
}

#[test]
fn a_frozen_follower_that_stops_all_writes_is_found() {
    assert_found(Bug::SlowNodeAwaited, &[(1, Freeze)], "(InStep) ends as");
}

#[test]
fn a_successor_that_ignores_earlier_leases_is_found() {
    assert_found(
        Bug::EarlierLeasesIgnored,
        &[(2, Slow(BEARABLE_MS)), (0, Failover)],
        "lacks a post",
    );
}

#[test]
fn a_read_that_overtakes_its_pipeline_is_found() {
    assert_found(Bug::PipelineOvertaken, &[], "pipeline");
}

#[test]
fn an_update_that_waits_out_a_partition_is_found() {
    assert_found(Bug::UpdatesNeedPrimary, &[(1, Isolate(Way::Silent))], "(Apart) ends as");
}

#[test]
fn a_session_that_a_minority_brings_back_is_found() {
    assert_found(Bug::MinoritySetIsNew, &[(1, Isolate(Way::Reset))], "session");
}
