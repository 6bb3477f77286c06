//! Tests the assertions of the rules: a planted defect must be reported as the rule that it breaks.
//!
//! `cargo simulate planted_rules`

use crate::{paxos, simulator};
use headcount_base::planted::{Bug, plant, plant_against_rules};
use std::panic::catch_unwind;

/// Number of seeds within which every assertion must fail.
const SEEDS: u64 = 400;

/// `failure` runs the schedule of a seed, and returns what has gone wrong.
fn assert_breaks(bug: Bug, rule: &str, failure: impl Fn(u64) -> Option<String>) {
    let expected = format!("{rule} is broken");
    plant_against_rules(bug);
    let seed = (0..SEEDS).find(|seed| failure(*seed).is_some_and(|it| it.contains(&expected)));
    plant(None);
    let seed = seed.unwrap_or_else(|| panic!("{bug:?} breaks {rule} in none of {SEEDS} seeds"));
    println!("{bug:?} breaks {rule} in seed {seed}");
}

#[test]
fn broken_rules_of_replication_are_named() {
    use simulator::profiles::{
        AWAY, COUNTS, CRASHES, DEADLINES, DELETIONS, RESTARTS, ROLLING, TYPES,
    };
    for (bug, rule, profile) in [
        (Bug::ReportOvertakes, "R2", &COUNTS),
        (Bug::MajorityCollects, "R3", &DELETIONS),
        (Bug::OldBatchesSent, "R4", &ROLLING),
        (Bug::DroppedBeforeStable, "R5", &DEADLINES),
        (Bug::PlainTooEarly, "R6", &TYPES),
        (Bug::ReportedBeforeDurable, "R7", &RESTARTS),
        (Bug::EpochKeptAfterRemoval, "R1", &AWAY),
        (Bug::EpochReused, "R1", &CRASHES),
    ] {
        assert_breaks(bug, rule, |seed| simulator::runner::run(&profile.plan(seed)).err());
    }
}

#[test]
fn broken_rules_of_paxos_are_named() {
    use paxos::profiles::{
        CHANGES, CHANGES_AND_DELETES, CRASHES, DELETES, OWNED, RIVALS, SMALL_READS, SMALL_WRITES,
        TOKENS,
    };
    for (bug, rule, profile) in [
        (Bug::RepliedBeforeDurable, "rule 2", CRASHES),
        (Bug::PromiseIgnored, "rule 3", RIVALS),
        (Bug::OlderVersionAccepted, "rule 5", OWNED),
        (Bug::BuildsOnChosen, "rule 6", OWNED),
        (Bug::DisjointQuorums, "rule 8", SMALL_WRITES),
        (Bug::NewVotersDecideAlone, "rule 6", CHANGES),
        (Bug::ReadWithoutWriteBack, "rule 8", SMALL_READS),
        (Bug::QuorumCollects, "rule 10", DELETES),
        (Bug::TokensForgotten, "rule 11", TOKENS),
        (Bug::StaleStateAfterRejoin, "rule 12", CHANGES_AND_DELETES),
    ] {
        assert_breaks(bug, rule, |seed| {
            let panic = catch_unwind(|| paxos::clients::run(profile, seed)).err()?;
            Some(simulator::runner::panic_message(&*panic))
        });
    }
}
