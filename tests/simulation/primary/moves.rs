//! The hand-over of the primary's keys to another group (Q6). Rounds of anti-entropy take long in a
//! large database, so they make no progress here.

use super::cluster::Way;
use super::commands::Command::{Get, Incr};
use super::requests::Outcome;
use super::run::{Fault, Run};
use headcount_replication::forwarding::Target;
use headcount_replication::message::is_of_round;
use headcount_store::DrainExtent;

/// Returns when a node has begun the hand-over, unless that is the old primary.
fn before_hand_over(seed: u64) -> Option<Run> {
    let groups = ["main", "main", "main", "b", "b", "b"];
    let mut run = Run::start(seed, &groups, "primary-quorum yes", 10);
    run.pass(2_000);
    run.apply(Fault::Move, 3);
    while !(0..6).any(|at| run.world.is_handing_over(at)) {
        run.pass(1);
    }
    run.world.drops = is_of_round;
    (!run.world.is_handing_over(0)).then_some(run)
}

/// Plays three runs. Each has `faults` around the last write of the old primary.
pub fn hand_over_with(faults: impl Fn(&mut Run)) -> Result<(), String> {
    (0..100).filter_map(before_hand_over).take(3).try_for_each(|mut run| {
        faults(&mut run);
        run.call(3, "id", Get);
        run.world.drops = |_| false;
        (0..6).for_each(|at| run.apply(Fault::Isolate(Way::Reset), at));
        run.finish()
    })
}

/// The primary's last batch reaches only its own group.
pub fn lose_primary(run: &mut Run) {
    (3..6).for_each(|other| run.apply(Fault::Cut(other, Way::Silent), 0));
    assert_eq!(run.call(0, "id", Incr), Outcome::Answered(Some(1)));
    run.apply(Fault::Kill, 0);
}

#[test]
fn a_hand_over_waits_for_no_round() {
    let verdict = hand_over_with(|run| {
        let began_ms = run.world.now_ms;
        for (at, id) in (0..6).zip(1..) {
            assert_eq!(run.call(at, "id", Incr), Outcome::Answered(Some(id)));
        }
        assert!(run.world.now_ms - began_ms < 1_000);
    });
    assert_eq!(verdict, Ok(()));
}

#[test]
fn the_new_group_waits_for_writes_that_no_batch_brings() {
    assert_eq!(hand_over_with(lose_primary), Ok(()));
    let cancel_too_late = |run: &mut Run| {
        run.apply(Fault::Move, 0);
        run.send(0, "id", Incr);
        run.world
            .operate(0, |engine, keyspace, now| engine.flush(keyspace, DrainExtent::Whole, now));
        run.pass(500);
    };
    assert_eq!(hand_over_with(cancel_too_late), Ok(()));
}

#[test]
fn a_node_that_is_cut_off_while_it_gets_the_keys_refuses_them() {
    let verdict = hand_over_with(|run| {
        while !run.world.is_handing_over(3) {
            run.pass(1);
        }
        run.apply(Fault::Isolate(Way::Reset), 3);
        let began_ms = run.world.now_ms;
        assert_eq!(run.call(3, "id", Incr), Outcome::Refused(Target::NoQuorum));
        assert!(run.world.now_ms - began_ms < 1_000);
    });
    assert_eq!(verdict, Ok(()));
}
