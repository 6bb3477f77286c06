//! Schedules for the documented limits that random ones seldom reach. Each shows that the oracle
//! still needs an allowance. When a limit is mended, its allowance goes.

use crate::simulator::allowances::{Allowance, Cause, census};
use crate::simulator::keys::{KeyId, PAIR_KEY_IDS};
use crate::simulator::plan::Fault::*;
use crate::simulator::plan::{Action, Command, Fault, MemberTtl, NodeIndex, Plan, Setting};
use crate::simulator::profile::Profile;
use crate::simulator::runner::run;
use crate::simulator::world::NODES_MAX;
use headcount_crdt::Deadline;

/// Number of seeds, and so of network delays, within which a schedule has to show its limit.
const SEEDS: u64 = 20;

const SET: Command = Command::Set { key_id: 0, text: "7", ends: Deadline::Clear };

const LIST: KeyId = 26;
const EXPIRING_HASH: KeyId = 31;

/// The dice that make `Command::Typed` run these commands.
mod dice {
    pub const DEL: u64 = 0;
    pub const ONCE_RPUSH: u64 = 3;
    pub const EXPIRE: u64 = 4;
    pub const HINCRBY: u64 = 8;
}

type Step = (u64, Action);

fn on(at_ms: u64, node: NodeIndex, command: Command) -> Step {
    (at_ms, Action::Command(node, command))
}

fn typed(at_ms: u64, node: NodeIndex, key_id: KeyId, dice: u64) -> Step {
    on(at_ms, node, Command::Typed { key_id, dice, ttl_max_ms: 2_000 })
}

fn fault(at_ms: u64, fault: Fault) -> Step {
    (at_ms, Action::Fault(fault))
}

/// Three nodes without disks, with right clocks, on a fast network.
pub fn plain() -> Setting {
    Setting {
        nodes: 3,
        skew_ms: vec![0; NODES_MAX],
        delay_ms: (1, 20),
        buffer_bytes: 100_000,
        durable: false,
        tick_ms: 20,
        window_bytes: 100_000,
        sync_interval_ms: 5_000,
        node_timeout_ms: 3_000,
        ..Profile::ALL.plan(0).setting
    }
}

/// Node 2 is cut off from 3 s to 18 s, and is removed meanwhile.
pub fn removal() -> [Step; 3] {
    [fault(3_000, Split { side: 4 }), fault(4_000, Forget { on: 0, node: 2 }), fault(18_000, Heal)]
}

/// With a window of 1,500 bytes, the others miss what node 2 writes at 1,900 ms and get what it
/// writes at 2,750 ms. Their requests are too slow to close the gap by 3 s.
pub fn gap() -> Vec<Step> {
    let mut steps = vec![fault(1_721, Split { side: 4 }), fault(2_780, Heal)];
    for other in [0, 1] {
        steps.push(fault(1_700, Reset { a: other, b: 2 }));
        steps.push(fault(2_000, Slow { from: other, to: 2, bytes_per_ms: Some(1) }));
    }
    let fill = |at_ms| on(at_ms, 2, Command::Count { key_id: 2, down: false });
    steps.extend((2_000..2_600).step_by(40).map(fill));
    steps
}

fn assert_needed(allowance: Allowance, setting: Setting, parts: &[&[Step]]) {
    let mut steps = parts.concat();
    steps.sort_by_key(|(at_ms, _)| *at_ms);
    let is_needed = (0..SEEDS).any(|seed| {
        let outcome = run(&Plan::fixed(setting.clone(), seed, &steps));
        let usage = outcome.unwrap_or_else(|error| panic!("seed {seed}: {error}")).usage;
        census::record(census::FIXED, seed, &usage);
        usage.uses.contains_key(&allowance)
    });
    assert!(is_needed, "the schedule no longer needs {allowance}");
}

/// Checks a schedule without faults whose result one server could have, too.
fn assert_exact(steps: &[Step]) {
    for seed in 0..3 {
        let outcome = run(&Plan::fixed(plain(), seed, steps));
        let usage = outcome.unwrap_or_else(|error| panic!("seed {seed}: {error}")).usage;
        assert!(
            usage.uses.keys().all(|it| matches!(it.row().cause, Cause::Oracle)),
            "{:?}",
            usage.uses
        );
    }
}

#[test]
fn a_field_outlasts_its_deadline_in_a_key_that_was_created_again() {
    let steps = [
        typed(2_000, 0, EXPIRING_HASH, dice::HINCRBY),
        typed(2_000, 0, EXPIRING_HASH, dice::EXPIRE),
        typed(2_500, 2, EXPIRING_HASH, dice::HINCRBY),
        typed(2_500, 0, EXPIRING_HASH, dice::DEL),
        typed(2_500, 0, EXPIRING_HASH, dice::HINCRBY),
    ];
    assert_exact(&steps);
}

#[test]
fn an_expired_addition_takes_an_earlier_one_with_it() {
    let add = |in_ms| Command::Insert { key_id: 7, members: 1, ends: MemberTtl::In(in_ms) };
    let steps = [
        on(2_000, 0, add(None)),
        on(2_500, 1, add(Some(100))),
        on(15_000, 1, add(None)),
        on(15_100, 1, Command::Remove { key_id: 7, member: 0 }),
    ];
    assert_exact(&steps);
}

#[test]
fn a_restarted_node_forwards_half_of_a_command() {
    let steps = [
        fault(2_000, Cut { from: 0, to: 2 }),
        on(2_100, 0, Command::CountPair),
        fault(2_300, Stop { node: 1 }),
        fault(2_300, Slow { from: 2, to: 1, bytes_per_ms: Some(1) }),
        fault(2_400, Start { node: 1 }),
    ];
    let touch = |at_ms| on(at_ms, 1, Command::TouchPair { key_id: PAIR_KEY_IDS[0] });
    let touches: Vec<Step> = (2_400..3_600).step_by(20).map(touch).collect();
    assert_needed(
        Allowance::HalfAfterStart,
        Setting { durable: true, ..plain() },
        &[&steps, &touches],
    );
}

#[test]
fn a_token_outlasts_the_group_that_had_its_key() {
    let steps = [
        typed(2_000, 0, LIST, dice::ONCE_RPUSH),
        fault(2_500, Assign { on: 0, units: 1, to: 1 }),
        fault(12_000, Wipe { node: 2 }),
        fault(12_100, Start { node: 2 }),
        fault(15_000, Assign { on: 0, units: 1, to: 0 }),
        typed(25_000, 0, LIST, dice::ONCE_RPUSH),
    ];
    assert_needed(
        Allowance::RecordWithoutWrite,
        Setting { groups: vec![0, 0, 1, 1, 1], ..plain() },
        &[&steps],
    );
}

#[test]
fn a_node_that_starts_with_its_clock_set_back_stamps_ahead() {
    let steps = [
        on(2_000, 0, SET),
        fault(2_050, Persist { node: 0 }),
        fault(2_300, Kill { node: 0 }),
        fault(2_300, Jump { node: 0, by_ms: -10_000 }),
        fault(2_310, Start { node: 0 }),
        on(2_600, 0, SET),
    ];
    assert_needed(Allowance::StampAhead, Setting { durable: true, ..plain() }, &[&steps]);
}

#[test]
fn a_count_that_has_arrived_without_its_record_is_repeated() {
    // These dice run ONCE with two tokens on the same counter. The first has keys of its own, so
    // that it does not arrive in the page of the second.
    let [first, second] = [38, 26].map(|dice| Command::Delivery { dice });
    let steps = [
        on(1_900, 2, first),
        on(2_750, 2, second),
        fault(3_000, Wipe { node: 2 }),
        on(4_000, 0, first),
    ];
    assert_needed(
        Allowance::CountWithoutRecord,
        Setting { window_bytes: 1_500, ..plain() },
        &[&gap(), &steps],
    );
}
