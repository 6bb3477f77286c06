//! Voters that are lost during the bootstrap.

use crate::consensus_simulation::plan::{Asked, Do, Fault, NodeIndex, Plan, Setting, Step};
use crate::consensus_simulation::runner::run;
use headcount_paxos::operation::Operation;

const CALM: Setting = Setting {
    voters: 3,
    spares: 0,
    read: 2,
    write: 2,
    lease_ms: 0,
    delay_ms: 1,
    disk_ms: 1,
    lost_permille: 0,
    doubled_permille: 0,
    log_bytes_min: 1 << 30,
    segment_bytes: 1 << 20,
    skew_ms: 0,
    keys: 3,
    patience_ms: 1_000,
    clocks_are_checked: false,
};

fn fault(at_ms: u64, fault: Fault) -> Step {
    Step { at_ms, what: Do::Fault(fault) }
}

fn count(at_ms: u64, node: NodeIndex) -> Step {
    let operation = Operation::Add { by: 1 };
    let asked = Asked { key: 0, operation, has_token: false, lives_ms: None };
    Step { at_ms, what: Do::Ask { node, stays: false, asked: vec![asked] } }
}

/// The second node has met only the first. The first and the third have met all voters; then the
/// third loses its disk and meets the second. Neither side may found a cluster without the others,
/// so all three have to start anew.
#[test]
fn a_wiped_voter_does_not_found_a_second_cluster() {
    let cut = |at_ms, from, to| fault(at_ms, Fault::Cut { from, to });
    let steps = vec![
        cut(0, 1, 2),
        cut(0, 2, 1),
        cut(12, 0, 1),
        count(20, 0),
        fault(400, Fault::Heal),
        cut(400, 0, 1),
        cut(400, 1, 0),
        cut(400, 0, 2),
        cut(400, 2, 0),
        fault(400, Fault::Wipe { node: 2, for_ms: 10, is_early: true }),
        count(900, 1),
        // The partition ends, and all voters start without data.
        fault(2_500, Fault::Heal),
        fault(2_500, Fault::Wipe { node: 0, for_ms: 10, is_early: true }),
        fault(2_500, Fault::Wipe { node: 1, for_ms: 10, is_early: true }),
        fault(2_500, Fault::Wipe { node: 2, for_ms: 10, is_early: true }),
    ];
    for seed in 0..20 {
        let plan = Plan { seed, setting: CALM, steps: steps.clone() };
        run(&plan).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
    }
}
