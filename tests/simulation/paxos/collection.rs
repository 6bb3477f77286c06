//! Rule 10 of `docs/design/paxos.md`: the collection of tombstones.

use crate::paxos::rig::{A, B, ME, Rig, ballot, key, range};
use crate::paxos::said::{
    REQUEST, accept, asked, done, increment, promised, values, verdict, version,
};
use headcount_paxos::collection::CollectionStep;
use headcount_paxos::message::{AcceptVerdict, Part};
use headcount_paxos::operation::Operation;
use headcount_paxos::register::{State, StateChange};
use headcount_paxos::{Ballot, NodeId, Version};
use std::sync::Arc;

fn tombstone() -> StateChange {
    StateChange::Whole(Arc::new(State { stamp_ms: 1_000_000, ..State::default() }))
}

fn collect(step: CollectionStep, version: Version) -> Part {
    Part::Collect { range: range(), step, keys: vec![(key(), version)] }
}

fn collected(step: CollectionStep, version: Version) -> Part {
    Part::Collected { range: range(), step, keys: vec![(key(), version)] }
}

fn read(rig: &mut Rig) -> Vec<Part> {
    rig.handle(B, Part::Read { range: range(), request: REQUEST, keys: vec![key()] });
    rig.said_to(B)
}

#[test]
fn rule_10_a_marked_tombstone_is_read_as_absent_and_a_dropped_one_is() {
    let mut rig = Rig::new();
    let (at, other) = (version(ballot(5, A), 3), version(ballot(5, A), 2));
    rig.handle(A, accept(at.ballot, 3, tombstone()));
    rig.said_to(A);
    assert_ne!(read(&mut rig), [values(REQUEST, None)]);
    rig.handle(A, collect(CollectionStep::Mark, other));
    rig.handle(A, collect(CollectionStep::Drop, other));
    assert_eq!(rig.said_to(A), [], "another version");
    rig.handle(A, collect(CollectionStep::Mark, at));
    assert_eq!(rig.said_to(A), [collected(CollectionStep::Mark, at)]);
    assert_eq!(read(&mut rig), [values(REQUEST, None)]);
    assert_eq!((rig.engine.registers(), rig.engine.tombstones()), (1, 1));
    rig.handle(A, collect(CollectionStep::Drop, at));
    rig.handle(A, collect(CollectionStep::Drop, at));
    assert_eq!(
        rig.said_to(A),
        [collected(CollectionStep::Drop, at), collected(CollectionStep::Drop, at)]
    );
    assert_eq!((rig.engine.registers(), rig.engine.tombstones()), (0, 0));
}

#[test]
fn rule_10_the_floor_gates_accepts_and_is_there_after_a_start() {
    let mut rig = Rig::new();
    let at = ballot(5, A);
    rig.handle(A, accept(at, 3, tombstone()));
    rig.handle(A, collect(CollectionStep::Drop, version(at, 3)));
    let snapshot: Vec<_> = rig.engine.records_of(range()).collect();
    for records in [rig.records.clone(), snapshot] {
        let mut rig = Rig::new();
        rig.records = records;
        let mut rig = rig.restart();
        rig.handle(A, accept(at, 2, StateChange::Whole(crate::paxos::said::state("1"))));
        assert_eq!(rig.said_to(A), [verdict(at, 2, AcceptVerdict::Stale)], "of its old life");
        assert_eq!(read(&mut rig), [values(REQUEST, None)]);
        rig.handle(A, accept(at, 4, StateChange::Whole(crate::paxos::said::state("1"))));
        assert_eq!(rig.said_to(A), [verdict(at, 4, AcceptVerdict::Ack)]);
    }
}

/// A proposer that has deleted the key. A has acknowledged that, B has not.
fn deleter() -> (Rig, Ballot) {
    let mut rig = Rig::new();
    increment(&mut rig, 1);
    let (own, request) = asked(&mut rig);
    rig.handle(A, promised(own, request, None));
    rig.submit(2, Operation::Del);
    rig.handle(A, verdict(own, 2, AcceptVerdict::Ack));
    assert_eq!(rig.ended(), [done(1, 1), done(2, 1)]);
    rig.said_to(A);
    rig.said_to(B);
    (rig, own)
}

fn steps(rig: &mut Rig, node: NodeId) -> Vec<CollectionStep> {
    let step = |part| match part {
        Part::Collect { step, .. } => Some(step),
        _ => None,
    };
    rig.said_to(node).into_iter().filter_map(step).collect()
}

#[test]
fn rule_10_only_what_all_voters_hold_is_collected_and_in_two_steps() {
    let (mut rig, own) = deleter();
    let last = version(own, 2);
    rig.pass(300);
    assert_eq!(steps(&mut rig, A), [], "B does not hold it");
    assert!(rig.said_to(B).iter().any(|part| matches!(part, Part::Accept { .. })), "so it is sent");
    rig.handle(B, verdict(own, 2, AcceptVerdict::Ack));
    rig.pass(110);
    assert_eq!(steps(&mut rig, A)[0], CollectionStep::Mark);
    rig.handle(A, collected(CollectionStep::Mark, last));
    rig.pass(200);
    assert!(!steps(&mut rig, A).contains(&CollectionStep::Drop), "B has not marked it");
    rig.handle(B, collected(CollectionStep::Mark, last));
    rig.pass(10);
    assert_eq!((steps(&mut rig, A), rig.engine.registers()), (vec![CollectionStep::Drop], 0));
    rig.handle_both(&collected(CollectionStep::Drop, last));
    assert_eq!(rig.engine.counts().collected, 1);
    assert_eq!(own.process.node, ME);
}

#[test]
fn rule_10_a_key_that_is_written_again_is_not_collected() {
    let (mut rig, own) = deleter();
    rig.handle(B, verdict(own, 2, AcceptVerdict::Ack));
    rig.pass(10);
    increment(&mut rig, 3);
    rig.handle_both(&verdict(own, 3, AcceptVerdict::Ack));
    rig.handle_both(&collected(CollectionStep::Mark, version(own, 2)));
    rig.pass(300);
    assert!(!steps(&mut rig, A).contains(&CollectionStep::Drop));
    assert_eq!(rig.engine.registers(), 1);
}

#[test]
fn a_tombstone_that_was_left_behind_is_swept_up() {
    let mut rig = Rig::new();
    rig.handle(ME, Part::Configuration(rig.engine.configuration().clone()));
    rig.handle(A, accept(ballot(5, A), 3, tombstone()));
    rig.said_to(A);
    // The proposer A gets ten times as long to collect the tombstone as this node would wait with
    // one of its own.
    rig.pass(1500);
    assert_eq!(rig.said_to(A), []);
    rig.pass(30_000);
    let (own, request) = asked(&mut rig);
    rig.handle(A, promised(own, request, None));
    assert!(rig.said_to(A).iter().any(|part| matches!(part, Part::Accept { .. })));
}
