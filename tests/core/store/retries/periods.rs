//! The records of repeated commands end soon after their tokens, and the counts stay exact.

use super::{Counted, NODES, RETENTION_MS, Step, World, key};
use headcount_store::TokenUsage;

fn usage(world: &World, node: usize) -> TokenUsage {
    world.mesh.nodes[node].tokens().measure(world.mesh.now_ms)
}

#[test]
fn repeated_commands_count_as_tokens_and_end_with_them() {
    for counted in Counted::ALL {
        let mut world = World::new(counted);
        (0..100).for_each(|token| (0..2).for_each(|node| world.count(node, Some(token), 1)));
        world.spread();
        assert_eq!(usage(&world, 2).tokens, 300, "two records and one repeated command each");
        assert!(usage(&world, 2).bytes > 100_000);
        world.run(&Step::Wait(RETENTION_MS / 1_000 + 10));
        for node in 0..NODES {
            let TokenUsage { tokens, bytes, .. } = usage(&world, node);
            assert_eq!((tokens, bytes, world.value(node)), (0, 0, 100), "{counted:?}");
        }
    }
}

/// A short period has a cancelling cell of its own, which stays until the counter is reset.
#[test]
fn a_counter_with_repeated_commands_at_all_times_gains_few_cells() {
    for counted in [Counted::String, Counted::Field, Counted::Score, Counted::Fraction] {
        let mut world = World::new(counted);
        let state_bytes = [0..150, 150..200].map(|tokens| {
            for token in tokens {
                (0..2).for_each(|node| world.count(node, Some(token), 1));
                world.mesh.spread();
                world.finish_merges();
                world.mesh.spread();
                world.mesh.now_ms += 5_000;
            }
            let state = world.mesh.nodes[2].states().get(0, key().name).expect("a key");
            format!("{state:?}").len()
        });
        assert!(state_bytes[1] < state_bytes[0] * 21 / 20, "{counted:?}: {state_bytes:?}");
        assert_eq!([0, 1, 2].map(|node| world.value(node)), [200; NODES], "{counted:?}");
    }
}

/// Only the later run shows a restarted node that the earlier one is in its cancelling cell.
#[test]
fn a_later_run_is_remembered_for_as_long_as_the_one_that_it_cancels() {
    use Step::*;
    for counted in Counted::ALL {
        let mut world = World { has_short_periods: [false, true, true], ..World::new(counted) };
        let first = [Once(0, 0), Once(1, 0), Wait(100), Restart(0), Restart(1), Restart(2)];
        let steps = [&first[..], &[Once(0, 2), Once(1, 2), Collect]].concat();
        world.play(&steps).unwrap_or_else(|error| panic!("{counted:?}: {error}"));
    }
}

/// A round brings the tokens first, and may take longer than they last.
#[test]
fn a_node_that_catches_up_keeps_repeated_commands_until_it_has_their_counts() {
    let mut world = World::new(Counted::String);
    let steps = [Step::Once(0, 0), Step::Once(1, 0), Step::PullTokens(1, 0)];
    steps.iter().for_each(|step| world.run(step));
    world.mesh.now_ms += 2 * RETENTION_MS;
    world.mesh.nodes[0].retries().expire_repeats(|| 2 * RETENTION_MS, world.mesh.now_ms);
    world.run(&Step::Pull(1, 0));
    world.spread();
    assert_eq!([0, 1, 2].map(|node| world.value(node)), [1; NODES]);
}

/// One flush has taken both runs of two commands, whose tokens arrive in different periods.
#[test]
fn a_refund_stays_when_its_period_is_over() {
    let mut world = World::new(Counted::String);
    for (token, retention_ms) in [(0, 9_000), (1, 200_000)] {
        world.retentions_ms = [retention_ms; NODES];
        [0, token + 1].into_iter().for_each(|node| world.count(node, Some(token), 1));
    }
    for node in [1, 2] {
        let state = world.mesh.nodes[node].states().get(0, key().name).expect("a key");
        world.mesh.nodes[0].merge_delta(0, key().name, &state, world.mesh.now_ms);
    }
    assert_eq!(world.value(0), 4);
    world.open(0).take_string(key(), None);
    for node in [1, 2] {
        world.run(&Step::PullTokens(node, 0));
        world.finish_merges();
        world.mesh.now_ms += 30_000;
        world.finish_merges();
    }
    assert_eq!(world.value(0), -2);
}
