//! Rules 1 to 3, 5 and 6 of `docs/design/paxos.md`: voters, and proposers that are not interrupted.

use crate::paxos::rig::{A, B, Rig, UNLEASED, ballot, configuration, key, range};
use crate::paxos::said::{
    REQUEST, accept, asked, done, increment, nack, prepare, promised, proposer, state, values,
    verdict, version, whole,
};
use headcount_paxos::NodeId;
use headcount_paxos::message::{AcceptVerdict, Message, Part, VoterRecord};
use headcount_paxos::register::{Fate, StateChange, StateDelta};
use std::sync::Arc;

#[test]
fn rule_1_rounds_are_not_used_again_after_a_start() {
    let mut rig = Rig::new();
    increment(&mut rig, 1);
    let (first, _) = asked(&mut rig);
    let mut rig = rig.restart();
    increment(&mut rig, 1);
    let (second, _) = asked(&mut rig);
    assert!(second.round > first.round && second.process.start == 2, "{first:?} {second:?}");
}

#[test]
fn rule_1_a_prepare_waits_until_its_round_is_durable() {
    let mut rig = Rig::new();
    rig.is_durable = false;
    increment(&mut rig, 1);
    assert_eq!(rig.said_to(A), []);
    assert!(matches!(rig.records[..], [VoterRecord::Rounds { .. }, ..]));
    rig.persist();
    assert!(matches!(rig.said_to(A)[..], [Part::Prepare { .. }]));
}

#[test]
fn rule_1_an_older_configuration_is_refused_and_told_the_newer() {
    let mut rig = Rig::new();
    let old = Message { configuration: 0, parts: vec![prepare(ballot(5, A))] };
    rig.engine.handle(A, old, rig.now);
    rig.take();
    let own = configuration(&[1, 2, 3], 2, 2);
    assert_eq!(rig.said_to(A), [Part::Configuration(own.clone())]);
    let newer = headcount_paxos::configuration::Configuration { number: 3, ..own };
    rig.handle(A, Part::Configuration(newer.clone()));
    assert_eq!(rig.engine.configuration(), &newer);
    assert!(rig.records.contains(&VoterRecord::Configuration(newer)));
}

#[test]
fn rule_2_what_was_promised_and_accepted_is_there_after_a_start() {
    let mut rig = Rig::new();
    rig.handle(A, accept(ballot(5, A), 3, whole("7")));
    rig.handle(A, prepare(ballot(6, A)));
    rig.sent.clear();
    let mut rig = rig.restart();
    rig.handle(B, accept(ballot(5, B), 1, whole("8")));
    assert_eq!(rig.said_to(B), [nack(ballot(5, B), ballot(6, A))]);
    rig.handle(B, Part::Read { range: range(), request: REQUEST, keys: vec![key()] });
    let held = Some((version(ballot(5, A), 3), state("7")));
    assert_eq!(rig.said_to(B), [values(REQUEST, held)]);
}

#[test]
fn rule_2_a_snapshot_says_the_same_as_the_log() {
    let mut rig = Rig::new();
    rig.handle(A, accept(ballot(5, A), 3, whole("7")));
    rig.handle(A, prepare(ballot(6, A)));
    let snapshot: Vec<_> =
        rig.engine.records().into_iter().chain(rig.engine.records_of(range())).collect();
    rig.records.splice(0..0, snapshot);
    let mut rig = rig.restart();
    let held = Some((version(ballot(5, A), 3), state("7")));
    rig.handle(B, prepare(ballot(7, B)));
    assert_eq!(rig.said_to(B), [promised(ballot(7, B), REQUEST, held)]);
}

#[test]
fn rule_3_a_lower_ballot_is_refused_and_told_the_promise() {
    let mut rig = Rig::new();
    rig.handle(A, prepare(ballot(5, A)));
    assert_eq!(rig.said_to(A), [promised(ballot(5, A), REQUEST, None)]);
    rig.handle(B, prepare(ballot(4, B)));
    assert_eq!(rig.said_to(B), [nack(ballot(4, B), ballot(5, A))]);
    // A repeated prepare gets the same promise again.
    rig.handle(A, prepare(ballot(5, A)));
    assert_eq!(rig.said_to(A), [promised(ballot(5, A), REQUEST, None)]);
}

#[test]
fn rule_5_only_later_versions_are_stored() {
    let mut rig = Rig::new();
    let at = ballot(5, A);
    let mut said = |part| {
        rig.handle(A, part);
        rig.said_to(A)
    };
    assert_eq!(said(accept(at, 3, whole("3"))), [verdict(at, 3, AcceptVerdict::Ack)]);
    assert_eq!(said(accept(at, 2, whole("2"))), [verdict(at, 2, AcceptVerdict::Ack)]);
    let higher = ballot(6, A);
    assert_eq!(said(accept(higher, 1, whole("4"))), [verdict(higher, 1, AcceptVerdict::Ack)]);
    assert_eq!(said(accept(at, 9, whole("9"))), [nack(at, higher)]);
    let held = rig.engine.held(&key()).cloned();
    assert_eq!(held, Some((version(higher, 1), state("4"))));
}

#[test]
fn rule_5_a_delta_needs_what_it_is_based_on() {
    let mut rig = Rig::new();
    let at = ballot(5, A);
    let delta = Arc::new(StateDelta::between(&state("1"), &state("2")));
    let since = |seq| StateChange::Since { base: version(at, seq), delta: delta.clone() };
    rig.handle(A, accept(at, 2, since(1)));
    assert_eq!(rig.said_to(A), [verdict(at, 2, AcceptVerdict::NeedFull)]);
    rig.handle(A, accept(at, 1, whole("1")));
    rig.handle(A, accept(at, 2, since(1)));
    assert_eq!(rig.said_to(A)[1..], [verdict(at, 2, AcceptVerdict::Ack)]);
    assert_eq!(rig.engine.held(&key()).map(|held| held.1.clone()), Some(state("2")));
}

#[test]
fn rule_6_only_voters_that_promised_this_ballot_count() {
    let mut rig = Rig::with(configuration(&[2, 3, 4], 2, 2), UNLEASED);
    increment(&mut rig, 1);
    let (own, request) = asked(&mut rig);
    rig.handle(A, promised(own, request, None));
    rig.handle(A, promised(own, request, None));
    rig.handle(B, promised(ballot(9, B), request, None));
    rig.handle(NodeId(7), promised(own, request, None));
    assert_eq!(rig.said_to(A), []);
    rig.handle(B, promised(own, request, None));
    assert!(matches!(rig.said_to(A)[..], [Part::Accept { .. }]));
}

#[test]
fn rule_6_the_highest_version_is_built_on_and_enters_the_lineage() {
    let mut rig = Rig::with(configuration(&[2, 3, 4], 2, 2), UNLEASED);
    increment(&mut rig, 1);
    let (own, request) = asked(&mut rig);
    let (lower, higher) = (version(ballot(0, A), 9), version(ballot(0, B), 2));
    rig.handle(A, promised(own, request, Some((lower, state("10")))));
    rig.handle(B, promised(own, request, Some((higher, state("20")))));
    let said = rig.said_to(A);
    let [Part::Accept { entries, .. }] = &said[..] else { panic!("{said:?}") };
    let StateChange::Whole(proposed) = &entries[0].change else { panic!("{said:?}") };
    assert_eq!(proposed.value.as_deref(), Some(&b"21"[..]));
    let fate = proposed.lineage.fate(version(own, 1), higher);
    assert_eq!(fate, Fate::Included);
}

#[test]
fn rule_6_a_reply_waits_for_a_write_quorum_and_what_follows_builds_on_what_is_proposed() {
    let (mut rig, own) = proposer();
    rig.is_durable = false;
    increment(&mut rig, 2);
    assert_eq!(rig.ended(), [], "the own vote is not enough");
    // This node's disk has stopped, so the second state has only one vote.
    rig.handle(A, verdict(own, 2, AcceptVerdict::Ack));
    assert_eq!(rig.ended(), [done(1, 1)]);
    rig.handle(B, verdict(own, 2, AcceptVerdict::Ack));
    assert_eq!(rig.ended(), [done(2, 2)]);
}

#[test]
fn all_that_waits_for_a_key_shares_a_round() {
    let mut rig = Rig::new();
    (1..=5).for_each(|id| increment(&mut rig, id));
    let (own, request) = asked(&mut rig);
    rig.handle(A, promised(own, request, None));
    assert_eq!(rig.said_to(A).len(), 1);
    rig.handle(A, verdict(own, 1, AcceptVerdict::Ack));
    assert_eq!(rig.ended(), [1, 2, 3, 4, 5].map(|id| done(id, id as i64)));
    assert_eq!(rig.engine.counts().rounds, 1);
}
