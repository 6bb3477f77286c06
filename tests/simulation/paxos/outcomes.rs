//! Rules 7, 8 and 11 of `docs/design/paxos.md`: the outcome of interrupted operations, reads, and
//! idempotency tokens.

use crate::paxos::rig::{A, B, Rig, UNLEASED, ballot, configuration, key, range};
use crate::paxos::said::{
    asked, done, increment, nack, promised, proposer, state, values, verdict, version,
};
use headcount_paxos::message::{AcceptVerdict, Part, RequestId};
use headcount_paxos::operation::{Operation, OperationError, Reply, Request};
use headcount_paxos::register::{LINEAGE_MAX, Lineage, State, StateChange};
use headcount_paxos::settings::{PaxosSettings, TokenLimits};
use headcount_paxos::tokens::Token;
use headcount_paxos::{Ballot, OperationId, Outcome, Version};
use std::sync::Arc;

/// A process that does not vote itself.
fn outsider() -> Rig {
    Rig::with(configuration(&[2, 3, 4], 2, 2), UNLEASED)
}

/// The last proposal that was sent to A.
fn proposed(rig: &mut Rig) -> (Version, Arc<State>) {
    let said = rig.said_to(A);
    let found = said.iter().rev().find_map(|part| match part {
        Part::Accept { ballot, entries, .. } => Some((*ballot, entries[0].clone())),
        _ => None,
    });
    let (ballot, entry) = found.unwrap_or_else(|| panic!("no accept in {said:?}"));
    let StateChange::Whole(state) = entry.change else { panic!("{entry:?}") };
    (version(ballot, entry.seq), state)
}

/// A proposer that has lost its ballot after it proposed operation 1. Returns the version of that
/// proposal, the next ballot and the request of its prepare.
fn deposed() -> (Rig, Version, Ballot, RequestId) {
    let mut rig = outsider();
    increment(&mut rig, 1);
    let (own, request) = asked(&mut rig);
    rig.handle_both(&promised(own, request, None));
    let (lost, _) = proposed(&mut rig);
    let rival = ballot(own.round + 5, B);
    rig.handle(B, nack(own, rival));
    assert_eq!(rig.said_to(A), [], "first a pause");
    rig.pass(20);
    let (next, request) = asked(&mut rig);
    assert!(next > rival, "{next:?}");
    (rig, lost, next, request)
}

fn built_on(value: &str, lineage: Lineage) -> Arc<State> {
    Arc::new(State { lineage, ..(*state(value)).clone() })
}

#[test]
fn rule_7_what_the_new_base_includes_is_done_with_the_first_reply() {
    let (mut rig, lost, next, request) = deposed();
    let mut lineage = Lineage::default();
    lineage.push(lost);
    let held = Some((version(ballot(6, B), 1), built_on("5", lineage)));
    rig.handle_both(&promised(next, request, held));
    assert_eq!(proposed(&mut rig).1.value.as_deref(), Some(&b"5"[..]));
    assert_eq!(rig.ended(), [], "not before the base is chosen");
    rig.handle_both(&verdict(next, 1, AcceptVerdict::Ack));
    assert_eq!(rig.ended(), [done(1, 1)]);
}

#[test]
fn rule_7_what_is_provably_absent_is_done_again() {
    let (mut rig, _, next, request) = deposed();
    let held = Some((version(ballot(6, B), 1), state("5")));
    rig.handle_both(&promised(next, request, held));
    rig.handle_both(&verdict(next, 1, AcceptVerdict::Ack));
    assert_eq!(rig.ended(), [done(1, 6)]);
    assert_eq!(rig.engine.counts().retries, 1);
}

#[test]
fn rule_7_what_the_lineage_has_forgotten_is_unknown() {
    let (mut rig, _, next, request) = deposed();
    let mut lineage = Lineage::default();
    (0..=LINEAGE_MAX as u64).for_each(|seq| lineage.push(version(ballot(5, A), seq)));
    let held = Some((version(ballot(6, B), 1), built_on("5", lineage)));
    rig.handle_both(&promised(next, request, held));
    assert_eq!(rig.ended(), [(1, Outcome::Unknown)]);
}

/// The first attempt reaches only one voter and is considered absent. It reappears when the second
/// ballot has been lost as well.
#[test]
fn rule_7_an_attempt_that_was_called_absent_may_come_back() {
    let (mut rig, lost, next, request) = deposed();
    rig.handle_both(&promised(next, request, None));
    let (second, _) = proposed(&mut rig);
    rig.handle(B, nack(second.ballot, ballot(20, B)));
    rig.pass(40);
    let (third, request) = asked(&mut rig);
    let mut lineage = Lineage::default();
    lineage.push(lost);
    let held = Some((version(ballot(20, B), 1), built_on("1", lineage)));
    rig.handle_both(&promised(third, request, held.clone()));
    rig.handle_both(&verdict(third, 1, AcceptVerdict::Ack));
    assert_eq!(rig.ended(), [done(1, 1)]);
    assert_eq!(proposed(&mut rig).1.value.as_deref(), Some(&b"1"[..]));
}

#[test]
fn rule_7_after_a_collection_nothing_is_called_absent() {
    let (mut rig, lost, next, request) = deposed();
    for voter in [A, B] {
        let held = vec![(key(), None)];
        let (range, ballot) = (range(), next);
        rig.handle(voter, Part::Promised { range, ballot, request, floor: lost, held });
    }
    assert_eq!(rig.ended(), [(1, Outcome::Unknown)]);
}

#[test]
fn rule_7_no_quorum_only_if_no_accept_was_sent() {
    let mut rig = outsider();
    increment(&mut rig, 1);
    rig.pass(1000);
    assert_eq!(rig.ended(), [(1, Outcome::NoQuorum)]);
    let (mut rig, _) = proposer();
    rig.pass(1000);
    assert_eq!(rig.ended(), [(1, Outcome::Unknown)]);
    assert_eq!(rig.engine.pending(), 0);
}

#[test]
fn rule_7_a_nack_without_a_higher_promise_deposes_nobody() {
    let (mut rig, own) = proposer();
    rig.handle(B, nack(own, own));
    rig.handle(A, verdict(own, 1, AcceptVerdict::Ack));
    assert_eq!(rig.ended(), [done(1, 1)]);
}

#[test]
fn too_many_operations_are_refused_at_once() {
    let settings = PaxosSettings { operations_max: 2, ..UNLEASED };
    let mut rig = Rig::with(configuration(&[2, 3, 4], 2, 2), settings);
    (1..=3).for_each(|id| increment(&mut rig, id));
    assert_eq!(rig.ended(), [(3, Outcome::NoQuorum)]);
}

/// A process that reads the key for operation 1, and the request that it sent to A.
fn reader() -> (Rig, RequestId) {
    let mut rig = outsider();
    rig.submit(1, Operation::Get);
    let (ballot, request) = asked(&mut rig);
    assert_eq!(ballot, Ballot::NONE, "no prepare");
    (rig, request)
}

fn read(text: &str) -> (u64, Outcome) {
    (1, Outcome::Done(Reply::Text(text.as_bytes().into())))
}

#[test]
fn rule_8_a_read_is_answered_when_a_write_quorum_holds_the_highest_version() {
    let (mut rig, request) = reader();
    let held = Some((version(ballot(5, B), 1), state("7")));
    rig.handle(A, values(request, held.clone()));
    assert_eq!(rig.ended(), []);
    rig.handle(B, values(request, held));
    assert_eq!(rig.ended(), [read("7")]);
}

#[test]
fn rule_8_else_it_sends_that_accept_again_as_it_was() {
    let (mut rig, request) = reader();
    let seen = version(ballot(5, B), 4);
    rig.handle(A, values(request, None));
    rig.handle(B, values(request, Some((seen, state("7")))));
    assert_eq!(rig.ended(), []);
    assert_eq!(proposed(&mut rig), (seen, state("7")));
    assert_eq!(rig.said_to(B).len(), 1, "B holds it, and was asked once");
    rig.handle(A, verdict(seen.ballot, 4, AcceptVerdict::Ack));
    assert_eq!(rig.ended(), [read("7")]);
}

#[test]
fn rule_8_what_is_refused_is_read_again_and_at_last_with_a_ballot() {
    let (mut rig, mut request) = reader();
    let seen = version(ballot(5, B), 4);
    for _ in 0..3 {
        rig.handle(A, values(request, None));
        rig.handle(B, values(request, Some((seen, state("7")))));
        rig.said_to(A);
        rig.handle(A, nack(seen.ballot, ballot(6, A)));
        (_, request) = asked(&mut rig);
    }
    // No proposer uses the ballot that A has promised, so without a ballot of its own the read
    // would never end.
    rig.pass(10);
    assert_eq!(rig.engine.counts().prepares, 1);
    assert_eq!(rig.ended(), []);
}

#[test]
fn rule_8_absent_everywhere_is_nil() {
    let (mut rig, request) = reader();
    rig.handle_both(&values(request, None));
    assert_eq!(rig.ended(), [(1, Outcome::Done(Reply::Nil))]);
}

#[test]
fn rule_8_unanimous_at_a_read_quorum_is_not_chosen_when_that_is_smaller() {
    let mut rig = Rig::with(configuration(&[2, 3, 4, 5, 6], 2, 4), UNLEASED);
    rig.submit(1, Operation::Get);
    let (_, request) = asked(&mut rig);
    let held = Some((version(ballot(5, B), 1), state("7")));
    rig.handle_both(&values(request, held));
    assert_eq!(rig.ended(), []);
}

#[test]
fn what_has_ended_is_not_called_nil_before_that_is_chosen() {
    let (mut rig, request) = reader();
    let ended = State { deadline_ms: Some(10), ..(*state("7")).clone() };
    let held = Some((version(ballot(0, B), 1), Arc::new(ended)));
    rig.handle_both(&values(request, held.clone()));
    assert_eq!(rig.ended(), []);
    let (own, request) = asked(&mut rig);
    rig.handle_both(&promised(own, request, held.clone()));
    assert_eq!(proposed(&mut rig).1.value, None);
    rig.handle_both(&verdict(own, 1, AcceptVerdict::Ack));
    assert_eq!(rig.ended(), [(1, Outcome::Done(Reply::Nil))]);
}

/// Applies requests to one state, one after the other.
fn replies(limits: TokenLimits, requests: &[(&str, u64, Operation)]) -> (Vec<Reply>, State) {
    let mut state = State::default();
    let run = |(name, command_hash, operation): &(&str, u64, Operation)| {
        let token = Token { name: name.as_bytes().into(), command_hash: *command_hash };
        let request = Request { operation: operation.clone(), token: Some(token) };
        request.apply(&mut state, 1000, &limits)
    };
    (requests.iter().map(run).collect(), state)
}

#[test]
fn rule_11_a_token_runs_once_and_names_one_command() {
    let limits = TokenLimits { max: 2, age_ms: 100 };
    let add = Operation::Add { by: 1 };
    let (replies, state) = replies(
        limits,
        &[
            ("t", 1, add.clone()),
            ("t", 1, add.clone()),
            ("t", 2, add.clone()),
            ("d", 3, Operation::Del),
            ("t", 1, add.clone()),
            ("n", 4, add),
        ],
    );
    let error = Reply::Error;
    let one = Reply::Integer(1);
    let first =
        [one.clone(), one.clone(), error(OperationError::TokenOfAnotherCommand), one.clone()];
    assert_eq!(replies, [&first[..], &[one, error(OperationError::TokensFull)]].concat());
    assert_eq!((state.value, state.tokens.len()), (None, 2), "a tombstone keeps them");
}

#[test]
fn rule_11_a_refused_command_is_remembered_too() {
    let limits = TokenLimits { max: 9, age_ms: 100 };
    let set = |text: &str| Operation::Set {
        value: text.as_bytes().into(),
        condition: Default::default(),
        returns_old: false,
        deadline: Default::default(),
    };
    let add = Operation::Add { by: 1 };
    let (replies, _) = replies(
        limits,
        &[("a", 1, set("x")), ("b", 2, add.clone()), ("c", 3, set("1")), ("b", 2, add)],
    );
    let refused = Reply::Error(OperationError::NotInteger);
    assert_eq!(replies, [Reply::Ok, refused.clone(), Reply::Ok, refused]);
}

#[test]
fn rule_11_one_token_twice_in_a_batch_is_answered_once() {
    let mut rig = outsider();
    for id in 1..=2 {
        let token = Some(Token { name: b"t"[..].into(), command_hash: 1 });
        let request = Request { operation: Operation::Add { by: 1 }, token };
        rig.engine.submit(OperationId(id), key(), request, rig.now.elapsed_ms + 1000);
    }
    rig.pass(5);
    let (own, request) = asked(&mut rig);
    rig.handle_both(&promised(own, request, None));
    assert_eq!(proposed(&mut rig).1.value.as_deref(), Some(&b"1"[..]));
    rig.handle_both(&verdict(own, 1, AcceptVerdict::Ack));
    assert_eq!(rig.ended(), [done(1, 1), done(2, 1)]);
}

#[test]
fn what_was_never_proposed_can_be_asked_of_another() {
    let mut rig = outsider();
    increment(&mut rig, 1);
    assert_eq!(rig.engine.ranges_without_ballot(), [range()]);
    assert_eq!(rig.engine.withdraw(range(), |_| false), []);
    let request = Request { operation: Operation::Add { by: 1 }, token: None };
    let withdrawn = rig.engine.withdraw(range(), |_| true);
    assert_eq!(withdrawn, [(OperationId(1), key(), request)]);
    rig.pass(2000);
    assert_eq!((rig.ended(), rig.engine.pending()), (Vec::new(), 0));
}

#[test]
fn what_was_proposed_stays_and_what_came_behind_it() {
    let (mut rig, ..) = deposed();
    increment(&mut rig, 2);
    assert_eq!(rig.engine.withdraw(range(), |_| true), []);
}
