//! A node crashes with writes that it has not delivered, and starts again after its removal.

use crate::rare_limits::{plain, removal};
use crate::seeds::seeds;
use crate::simulator::plan::{Action, Command, Fault, Setting, Step};
use crate::simulator::profiles::{AWAY, DELIVERY_AND_AWAY, TYPES_AWAY};
use crate::simulator::runner::replay_in;

/// Node 2 crashes while it writes its log, and in another run after that, when it may lose nothing.
fn replay_with_crash(seed: u64, steps: Vec<(u64, Action)>) {
    replay_with_crash_at(3_250, seed, steps.clone());
    replay_with_crash_at(3_350, seed, steps);
}

/// Node 2 is cut off at 3 s and crashes soon after. With an odd seed, node 1 is away meanwhile.
fn replay_with_crash_at(crash_ms: u64, seed: u64, mut steps: Vec<(u64, Action)>) {
    let node = 2;
    let mut faults = vec![
        (3_200, Fault::Persist { node }),
        (crash_ms, Fault::Kill { node }),
        (19_000, Fault::Start { node }),
    ];
    faults.extend(
        (4_000..18_000)
            .step_by(500)
            .flat_map(|at_ms| [0, 1].map(|node| (at_ms, Fault::Persist { node }))),
    );
    if seed % 2 == 1 {
        faults.push((1_100, Fault::Pause { node: 1, for_ms: 2_500 }));
    }
    steps.extend(faults.into_iter().map(|(at_ms, fault)| (at_ms, Action::Fault(fault))));
    steps.extend(removal());
    steps.sort_by_key(|(at_ms, _)| *at_ms);
    let setting =
        Setting { durable: true, snapshots_only: false, syncs_before_sending: false, ..plain() };
    replay_in(setting, seed, &steps);
}

#[test]
fn a_count_of_the_last_second_stays_deleted() {
    let count = |key_id| Action::Command(2, Command::Count { key_id, down: false });
    let delete = Action::Command(0, Command::Delete { key_id: 0 });
    for seed in 0..8 {
        let undelivered = count(if seed < 4 { 0 } else { 1 });
        let steps = vec![(2_800, count(0)), (3_100, undelivered), (5_000, delete.clone())];
        replay_with_crash(seed, steps);
    }
}

#[test]
fn no_write_of_the_last_seconds_comes_back() {
    for seed in seeds(12).chain([7_690_632]) {
        let random = [&AWAY, &TYPES_AWAY, &DELIVERY_AND_AWAY][seed as usize % 3].plan(seed);
        let moved = |Step { at_ms, action }| {
            let Action::Command(node, command) = action else { return None };
            let (node, at_ms) = match at_ms % 8 {
                0..3 => (2, 2_700 + at_ms % 450),
                3 => (2, 1_200 + at_ms % 1_900),
                _ => (node % 2, 2_000 + at_ms % 8_000),
            };
            Some((at_ms, Action::Command(node, command)))
        };
        replay_with_crash(seed, random.steps.into_iter().filter_map(moved).collect());
    }
}
