//! A node subtracts what it has handed out twice, because counts came before their tokens.

use super::{Counted, NODES, Step, World, amount_of, key};
use headcount_store::{Missing, TOKENS};

/// After a gap, the next batch has the whole count, and the tokens follow in a round.
#[test]
fn a_count_that_was_taken_before_its_token_came_is_refunded() {
    let kinds = [Counted::String, Counted::Fraction, Counted::Field, Counted::FieldFraction];
    for (counted, flushes) in kinds.into_iter().flat_map(|it| [(it, 1), (it, 2)]) {
        let mut world = World::new(counted);
        let take = |world: &World| {
            let (value, mut keys) = (world.value(0), world.open(0));
            if let Counted::String | Counted::Fraction = counted {
                keys.take_string(key(), None);
            } else {
                keys.tokens().note_taken_fields(key(), [&b"m"[..]; 2].into_iter());
                keys.edit_hash(key(), Missing::Skip, |hash| hash.remove(b"m")).expect("a hash");
            }
            value
        };
        world.run(&Step::Once(0, 1));
        let mut taken = if flushes == 2 { take(&world) } else { 0 };
        [Step::Once(1, 1), Step::Once(1, 2)].iter().for_each(|step| world.run(step));
        let state = world.mesh.nodes[1].states().get(0, key().name).expect("a key");
        world.mesh.nodes[0].merge_delta(0, key().name, &state, world.mesh.now_ms);
        taken += take(&world);
        assert_eq!(taken, 2 * amount_of(1) + amount_of(2));
        world.spread();
        assert_eq!([0, 1, 2].map(|node| world.value(node)), [-amount_of(1); NODES], "{counted:?}");
    }
}

/// The cancellation of another node overtakes the tokens too, and is flushed by itself.
#[test]
fn a_cancellation_that_was_taken_is_not_refunded_again() {
    for counted in [Counted::String, Counted::Fraction] {
        let (mut world, mut taken) = (World::new(counted), 0);
        [Step::Once(1, 0), Step::Once(2, 0)].iter().for_each(|step| world.run(step));
        let mut flush = |world: &World, from: &[usize]| {
            for state in
                from.iter().filter_map(|it| world.mesh.nodes[*it].states().get(0, key().name))
            {
                world.mesh.nodes[0].merge_delta(0, key().name, &state, world.mesh.now_ms);
            }
            taken += world.value(0);
            world.open(0).take_string(key(), None);
        };
        flush(&world, &[1, 2]);
        world.run(&Step::Pull(1, 2));
        flush(&world, &[2]);
        world.spread();
        assert_eq!((taken, world.value(0)), (1, 0), "{counted:?}");
    }
}

/// The first two records that meet are those of the runs that were taken last.
#[test]
fn a_command_that_has_run_three_times_is_refunded_twice() {
    let mut world = World::new(Counted::String);
    (0..NODES).for_each(|node| world.run(&Step::Once(node, 0)));
    let runs =
        [1, 2].map(|node| world.mesh.nodes[node].states().get(0, key().name).expect("a key"));
    world.open(0).take_string(key(), None);
    runs.iter()
        .for_each(|run| _ = world.mesh.nodes[0].merge_delta(0, key().name, run, world.mesh.now_ms));
    world.open(0).take_string(key(), None);
    world.run(&Step::Pull(1, 2));
    world.finish_merges();
    let (set, now_ms) = (b"\0tokens of users\0\0tokens of users\0repeats", world.mesh.now_ms);
    let facts = world.mesh.nodes[2].states().get(TOKENS, set).expect("the repeated increments");
    world.mesh.nodes[0].merge_delta(TOKENS, set, &facts, now_ms);
    world.finish_merges();
    world.spread();
    assert_eq!([0, 1, 2].map(|node| world.value(node)), [-2; NODES]);
}

/// Each of two other nodes has deleted its own run, and so cancels the other one.
#[test]
fn a_refund_leaves_one_run_if_all_are_cancelled() {
    let mut world = World::new(Counted::String);
    [Step::Once(1, 0), Step::Once(2, 0)].iter().for_each(|step| world.run(step));
    let runs =
        [1, 2].map(|node| world.mesh.nodes[node].states().get(0, key().name).expect("a key"));
    let merge = |world: &World, node: usize, run| {
        world.mesh.nodes[node].merge_delta(0, key().name, run, world.mesh.now_ms);
    };
    runs.iter().for_each(|run| merge(&world, 0, run));
    world.open(0).take_string(key(), None);
    for (node, other) in [(1, 2), (2, 1)] {
        [Step::Delete(node), Step::PullTokens(other, node)].iter().for_each(|it| world.run(it));
        merge(&world, node, &runs[other - 1]);
    }
    world.finish_merges();
    [Step::PullTokens(1, 0), Step::PullTokens(2, 0)].iter().for_each(|step| world.run(step));
    world.spread();
    assert_eq!([0, 1, 2].map(|node| world.value(node)), [-1; NODES]);
}
