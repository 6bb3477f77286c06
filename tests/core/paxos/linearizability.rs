//! Histories that the linearizability checker must accept, and histories that it must reject.

use crate::checker::{Call, ExactKey, History, Judgement, Model, Operation, Reply, When, judge};
use proptest::prelude::*;

type RecordedCall = Call<ExactKey>;

fn call(asked: u64, answered: u64, operation: Operation, reply: Reply) -> RecordedCall {
    Call { asked, operation, answered: Some((answered, reply)) }
}

fn lost(asked: u64, operation: Operation) -> RecordedCall {
    Call { asked, operation, answered: None }
}

fn add(by: i64) -> Operation {
    Operation::Add { by, max: None }
}

fn set(text: &str) -> Operation {
    Operation::Set { text: text.to_owned(), when: When::Always }
}

fn text(text: &str) -> Reply {
    Reply::Text(text.to_owned())
}

fn is_linearizable(calls: &[RecordedCall]) -> bool {
    match judge(calls) {
        Judgement::Linearizable => true,
        Judgement::Violated(_) => false,
        Judgement::Undecided => panic!("{} operations are too many", calls.len()),
    }
}

#[test]
fn nothing_is_linearizable() {
    assert!(is_linearizable(&[]));
}

#[test]
fn overlapping_operations_may_have_happened_in_either_order() {
    let early = call(2, 3, Operation::Get, Reply::Nil);
    let late = call(2, 3, Operation::Get, text("1"));
    for get in [early, late] {
        assert!(is_linearizable(&[call(1, 4, add(1), Reply::Integer(1)), get]));
    }
}

#[test]
fn no_value_is_acknowledged_twice() {
    let calls = [call(1, 4, add(1), Reply::Integer(1)), call(2, 3, add(1), Reply::Integer(1))];
    assert!(!is_linearizable(&calls));
}

#[test]
fn no_acknowledged_increment_is_lost() {
    let calls = [
        call(1, 2, add(1), Reply::Integer(1)),
        call(3, 4, add(1), Reply::Integer(2)),
        call(5, 6, Operation::Get, text("1")),
    ];
    assert!(!is_linearizable(&calls));
}

#[test]
fn a_read_after_an_acknowledged_write_sees_it() {
    let calls = [call(1, 2, set("a"), Reply::Done), call(3, 4, Operation::Get, Reply::Nil)];
    assert!(!is_linearizable(&calls));
}

#[test]
fn reads_do_not_go_back() {
    let read = |from, reply| call(from, from + 1, Operation::Get, reply);
    let calls = [call(1, 9, set("a"), Reply::Done), read(2, text("a")), read(4, Reply::Nil)];
    assert!(!is_linearizable(&calls));
}

#[test]
fn what_nobody_knows_of_may_have_happened_late_or_never() {
    let unknown = || lost(1, add(5));
    assert!(is_linearizable(&[unknown(), call(2, 3, Operation::Get, Reply::Nil)]));
    assert!(is_linearizable(&[unknown(), call(2, 3, Operation::Get, text("5"))]));
    let late =
        [unknown(), call(2, 3, Operation::Get, Reply::Nil), call(4, 5, Operation::Get, text("5"))];
    assert!(is_linearizable(&late));
}

#[test]
fn what_nobody_knows_of_does_not_happen_twice_nor_before_it_was_asked() {
    assert!(!is_linearizable(&[lost(1, add(5)), call(2, 3, Operation::Get, text("10"))]));
    assert!(!is_linearizable(&[call(1, 2, Operation::Get, text("5")), lost(3, add(5))]));
}

#[test]
fn a_bound_is_not_passed() {
    let take = || Operation::Add { by: 1, max: Some(1) };
    let one = call(1, 4, take(), Reply::Integer(1));
    assert!(is_linearizable(&[one, call(2, 3, take(), Reply::Refused)]));
    let one = call(1, 4, take(), Reply::Integer(1));
    assert!(!is_linearizable(&[one, call(2, 3, take(), Reply::Integer(2))]));
}

#[test]
fn what_was_deleted_does_not_come_back() {
    let calls = [
        call(1, 2, set("a"), Reply::Done),
        call(3, 4, Operation::Delete, Reply::Integer(1)),
        call(5, 6, Operation::Get, text("a")),
    ];
    assert!(!is_linearizable(&calls));
}

#[test]
fn keys_are_judged_apart() {
    let mut history = History::<ExactKey>::default();
    history.push("a", call(1, 2, add(1), Reply::Integer(1)));
    history.push("b", call(3, 4, add(1), Reply::Integer(1)));
    assert_eq!(history.len(), 2);
    history.assert_linearizable();
    history.push("b", call(5, 6, Operation::Get, Reply::Nil));
    assert!(history.violation().is_some_and(|why| why.starts_with("b: ")));
}

/// Thousands of increments, some with an unknown outcome, are what real clients record.
#[test]
fn long_histories_are_decided() {
    let mut calls = Vec::new();
    for round in 0..500_u64 {
        for client in 0..16_u64 {
            let value = (round * 16 + client + 1) as i64;
            calls.push(call(
                round * 10 + client % 3,
                round * 10 + 9,
                add(1),
                Reply::Integer(value),
            ));
        }
    }
    assert!(is_linearizable(&calls));
    // None of these increments has taken effect.
    calls.extend((0..40).map(|it| lost(it * 100, add(1))));
    assert!(is_linearizable(&calls));
    calls.push(call(9_000, 9_001, Operation::Get, text("8040")));
    assert!(is_linearizable(&calls), "all of them have happened in the end");
}

/// Two clients were given the same value, deep in a history in which some outcomes are unknown.
#[test]
fn one_wrong_reply_among_thousands_is_found() {
    let mut calls = Vec::new();
    for step in 0..2_000_u64 {
        let client = step % 4;
        let value = (step + 1 - u64::from(step > 1_500)) as i64;
        let asked = step * 10 + 10 - client;
        calls.push(call(asked, asked + 30, add(1), Reply::Integer(value)));
    }
    calls.extend((0..4).map(|it| lost(it * 5_000, add(1))));
    assert!(!is_linearizable(&calls));
}

fn operations() -> impl Strategy<Value = Operation> {
    prop_oneof![
        Just(Operation::Get),
        Just(Operation::Delete),
        (1..3_i64).prop_map(add),
        Just(Operation::Add { by: 1, max: Some(2) }),
        Just(Operation::Append("0".to_owned())),
        prop_oneof![Just(When::Always), Just(When::Absent), Just(When::Present)]
            .prop_map(|when| Operation::Set { text: "7".to_owned(), when }),
    ]
}

/// Returns a history in which the operations took effect in the given order. Each step has the time
/// between the request and the effect, the time between the effect and the reply, and whether the
/// client received the reply.
fn recorded(steps: &[(Operation, u64, u64, bool)]) -> Vec<RecordedCall> {
    let mut state = ExactKey::initial();
    let mut calls = Vec::new();
    for (place, (operation, before, after, is_heard)) in steps.iter().enumerate() {
        let now = 100 + 10 * place as u64;
        let (next, reply) = ExactKey::apply(&state, operation);
        state = next;
        let answered = is_heard.then_some((now + after, reply));
        calls.push(Call { asked: now - before, operation: operation.clone(), answered });
    }
    calls
}

/// Searches for a valid order by trying all of them, which is slow but obviously correct.
fn has_an_order(calls: &[&RecordedCall], state: &Option<String>) -> bool {
    let first_reply = calls.iter().filter_map(|it| Some(it.answered.as_ref()?.0)).min();
    let Some(first_reply) = first_reply else { return true };
    (0..calls.len()).any(|next| {
        let chosen = calls[next];
        let (left, reply) = ExactKey::apply(state, &chosen.operation);
        let fits = chosen.answered.as_ref().is_none_or(|(_, answered)| *answered == reply);
        let rest: Vec<&RecordedCall> =
            calls.iter().enumerate().filter(|it| it.0 != next).map(|it| *it.1).collect();
        chosen.asked <= first_reply && fits && has_an_order(&rest, &left)
    })
}

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn what_happened_is_linearizable(
        steps in prop::collection::vec((operations(), 0..100_u64, 0..100_u64, prop::bool::weighted(0.9)), 0..40),
    ) {
        prop_assert_eq!(judge(&recorded(&steps)), Judgement::Linearizable);
    }

    #[test]
    fn it_agrees_with_trying_all_orders(
        steps in prop::collection::vec((operations(), 0..30_u64, 0..30_u64, prop::bool::weighted(0.8)), 0..6),
        wrong in 0..6_usize,
        reply in prop_oneof![
            Just(Reply::Nil),
            (0..4_i64).prop_map(Reply::Integer),
            (0..4_i64).prop_map(|it| text(&it.to_string())),
        ],
    ) {
        let mut calls = recorded(&steps);
        if let Some(Call { answered: Some(answered), .. }) = calls.get_mut(wrong) {
            answered.1 = reply;
        }
        let all: Vec<&RecordedCall> = calls.iter().collect();
        prop_assert_eq!(is_linearizable(&calls), has_an_order(&all, &None));
    }
}
