//! A node that the others have removed gives up its data and joins empty, and an old copy of a disk
//! brings back nothing that was deleted: rule R8 in `docs/design/replication.md`.

use crate::rare_limits::{gap, plain, removal};
use crate::seeds::seeds;
use crate::simulator::plan::{Action, Fault, Setting, Step};
use crate::simulator::profiles::{
    AWAY, AWAY_AND_EMPTIED, AWAY_AND_RESTARTED, DELIVERY_AND_AWAY, OLD_COPIES, TYPES_AWAY,
};
use crate::simulator::runner::{explore, replay, replay_in};

#[test]
fn a_removed_node_joins_empty() {
    explore("removal", &AWAY);
}

#[test]
fn a_node_that_was_removed_after_a_restart_joins_empty() {
    explore("removal", &AWAY_AND_RESTARTED);
}

#[test]
fn nodes_are_removed_and_lose_their_data_in_any_order() {
    explore("removal", &AWAY_AND_EMPTIED);
}

#[test]
fn old_copies_bring_back_nothing() {
    explore("removal", &OLD_COPIES);
}

/// Node 2 runs its commands before, in and after a gap in its batches, which the others cannot
/// close before it is cut off.
#[test]
fn a_node_that_was_removed_during_a_catch_up_joins_empty() {
    // The added seed needs the allowance `LostTrim`, as about one schedule in 200,000 does.
    for seed in seeds(12).chain([550_005_002]) {
        let random = [&AWAY, &TYPES_AWAY, &DELIVERY_AND_AWAY][seed as usize % 3].plan(seed);
        let mut steps = [&gap()[..], &removal()].concat();
        for Step { at_ms, action } in random.steps {
            let Action::Command(node, command) = action else { continue };
            let (node, at_ms) = match at_ms % 8 {
                0..3 => (2, 2_800 + at_ms % 170),
                3 => (2, 1_200 + at_ms % 3_000),
                _ => (node % 2, 2_000 + at_ms % 8_000),
            };
            steps.push((at_ms, Action::Command(node, command)));
        }
        steps.sort_by_key(|(at_ms, _)| *at_ms);
        replay_in(Setting { window_bytes: 1_500, ..plain() }, seed, &steps);
    }
}

/// Node 4 joins the side of node 0 while that is cut off and removed, and knows no other address.
#[test]
fn a_node_that_knows_only_a_removed_one_finds_the_cluster() {
    let faults = [
        (3_147, Fault::Split { side: 1 }),
        (6_963, Fault::Start { node: 4 }),
        (13_733, Fault::Heal),
    ];
    replay(&AWAY_AND_RESTARTED, 308_011_007, &faults.map(|(at_ms, it)| (at_ms, Action::Fault(it))));
}
