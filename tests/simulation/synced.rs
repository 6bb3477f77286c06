//! SYNCED under faults: a read includes every write that was acknowledged before it, and succeeds
//! on every node once the fault is over.
//!
//! `cargo simulate synced`

pub mod calls;
mod metering;
mod reads;

use crate::seeds::seeds;
use reads::{Trouble, Trouble::*, play};

const OF_THE_NETWORK: &[Trouble] = &[Isolate, CutLink, Pause, LossyLinks];
const OF_NODES: &[Trouble] = &[Kill, WipeBehindCut, Remove];
const WITH_GROUPS: &[Trouble] = &[Move, CutInHandOver, Pause, Kill];

fn for_all_seeds(play: impl Fn(u64) -> Result<(), String>) {
    let failure = |seed| Some(format!("HEADCOUNT_SEED={seed}: {}", play(seed).err()?));
    let failures: Vec<_> = seeds(4).filter_map(failure).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn reads_are_complete_in_partitions_and_pauses() {
    for_all_seeds(|seed| play(seed, OF_THE_NETWORK));
}

#[test]
fn reads_have_all_that_crashes_and_removals_have_left() {
    for_all_seeds(|seed| play(seed, OF_NODES));
}

#[test]
fn reads_have_the_writes_of_both_groups_while_keys_move() {
    for_all_seeds(|seed| play(seed, WITH_GROUPS));
}

/// The sets are large and busy, pages are tiny, and the links have much jitter. Two batches
/// overflow the window.
#[test]
fn reads_recover_although_rounds_are_slow() {
    let with_groups = [740_002, 740_011, 740_020].map(|seed| (seed, WITH_GROUPS));
    let others = [(740_101, OF_THE_NETWORK), (740_026, OF_NODES)];
    for (seed, troubles) in with_groups.into_iter().chain(others) {
        assert_eq!(play(seed, troubles), Ok(()), "{seed}");
    }
}

#[test]
fn every_invoice_equals_the_ledger() {
    for_all_seeds(metering::play);
}

#[cfg(debug_assertions)]
#[test]
fn planted_defects_are_found() {
    use headcount_base::planted::{Bug, plant};
    // The number is the seed that showed the defect last time.
    let cases: [(Bug, &[Trouble], u64); 4] = [
        (Bug::SyncedByEarlierQuestion, &[Pause], 1),
        (Bug::SyncedWithoutFetch, &[WipeBehindCut], 0),
        (Bug::SyncedWithoutEndedLogs, &[WipeBehindCut], 0),
        (Bug::SyncedInOwnGroup, &[CutInHandOver], 0),
    ];
    let unnoticed = cases.iter().filter(|(bug, troubles, first)| {
        plant(Some(*bug));
        let found = (*first..first + 12).find_map(|seed| Some((seed, play(seed, troubles).err()?)));
        plant(None);
        println!("{bug:?}: {found:?}");
        found.is_none_or(|(seed, _)| play(seed, troubles).is_err())
    });
    assert_eq!(unnoticed.map(|(bug, ..)| *bug).collect::<Vec<_>>(), []);
}
