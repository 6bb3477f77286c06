//! Garbage alone, with peers that a test sets by hand.

use super::*;
use crate::batch_logs::{Cluster, LogEffect};
use crate::effects::Effect;
use crate::facts::Fixture;
use crate::peers::PeerEffect;
use crate::settings::ReplicationSettings;
use headcount_store::{DrainExtent, KeyRef, Mode, Value};
use rand::SeedableRng;
use rand::rngs::SmallRng;

/// Creates a key, lets a batch have it, and deletes it.
fn leave_tombstone(around: &mut Fixture, name: &[u8], ms: u64) {
    let (key, now) = (KeyRef::new(0, name), Fixture::at(ms));
    for is_deletion in [false, true] {
        let mut keys = around.keyspace.open(key, Mode::Exclusive, now.wall_ms.get());
        match is_deletion {
            false => assert!(keys.copies().put_value(key, Value::List(vec![vec![1]]), None)),
            true => assert!(keys.delete(key)),
        }
        drop(keys);
        let Fixture { identity, view, peers, logs, keyspace, .. } = around;
        let cluster = Cluster { identity, view, peers };
        logs.drain(cluster, (keyspace, DrainExtent::Whole), None, now);
    }
}

/// Runs the housekeeping once for each of these seconds. Returns the effects of `review_absence`.
fn run_housekeeping(
    part: &mut Garbage,
    around: &mut Fixture,
    seconds: std::ops::Range<u64>,
) -> Vec<Effect> {
    let (mut effects, rng) = (Vec::new(), &mut SmallRng::seed_from_u64(1));
    for now in seconds.map(|it| Fixture::at(1_000 * it)) {
        around.ticks.begin_housekeeping(now);
        let (keyspace, facts) = (&around.keyspace, around.facts());
        drop(part.begin_closing(keyspace, facts, now));
        if let Some(listed) = part.list_some(keyspace, usize::MAX, facts, now) {
            part.close(keyspace, listed, facts);
        }
        drop(part.collect(keyspace, facts, now));
        effects.extend(part.review_absence(keyspace, facts, rng, now).0);
        if part.build_fence(keyspace, facts, now).0 {
            let Fixture { identity, view, peers, logs, keyspace, .. } = around;
            logs.append_empty_batch(Cluster { identity, view, peers }, keyspace, None, now);
        }
    }
    effects
}

#[test]
fn a_tombstone_waits_for_an_absent_member() {
    for (has_member, waiting) in [(false, 0), (true, 1)] {
        let (mut part, mut around) = (Garbage::default(), Fixture::new(1));
        has_member.then(|| around.add_member(2));
        leave_tombstone(&mut around, b"session", 0);
        run_housekeeping(&mut part, &mut around, 1..20);
        assert_eq!(around.keyspace.collector().tombstones_waiting(), waiting);
    }
}

#[test]
fn too_much_garbage_leads_to_a_fence_that_ends_at_the_first_contact() {
    let (mut part, mut around, absent) = (Garbage::default(), Fixture::new(1), NodeId::new(2));
    let settings = around.identity.settings().clone();
    around.identity.configure(ReplicationSettings { garbage_budget_bytes: 1, ..settings });
    around.add_member(2);
    (0..100_u8).for_each(|it| leave_tombstone(&mut around, &[it], 0));
    let effects = run_housekeeping(&mut part, &mut around, 1..30);
    assert!(effects.iter().any(|it| matches!(it, Effect::GarbageWaitsFor(it) if *it == [absent])));
    assert_eq!(part.fenced_off(), [absent]);

    assert!(part.end_fences_without(NodeId::new(3)).0.is_empty());
    let effects = part.end_fences_without(absent).0;
    assert!(part.fenced_off().is_empty());
    assert!(effects.iter().any(|it| matches!(it, Effect::Logs(LogEffect::WithdrawStable))));
    assert!(effects.iter().any(|it| matches!(it, Effect::Peers(PeerEffect::WithholdBatches(_)))));
}

#[test]
fn a_newer_backup_may_follow_for_a_week_in_spite_of_restarts() {
    let (mut part, around) = (Garbage::default(), Fixture::new(1));
    let days = [(1, false, true), (2, true, false), (8, false, false), (9, false, true)];
    for (day, is_restoring, folds) in days {
        part.folding.note_restore(is_restoring, Fixture::at(day * 86_400_000));
        let record =
            ReplicaState { restored_ms: part.restored_ms(), ..Default::default() }.record();
        part = Garbage::default();
        part.restore(&mut ReplicaState::read(record.kind, &record.payload).expect("a state"));
        assert_eq!(part.departure_report(around.facts()).folds, folds, "day {day}");
    }
}
