//! Orders of states that the random cases seldom have.

use super::{Reading, START_MS, State, Step, keyspace, load, replica, sent};
use crate::support::commands::{Command, NAMES};
use headcount_base::{Name, Stamp, Tag};
use headcount_crdt::{DeadlineRegister, MemberDeadline, Plain};

/// Loads the states one by one as replica 1.
fn in_order() -> Reading {
    Reading {
        me: 1,
        alone: false,
        in_order: true,
        picks: Vec::new(),
        at_once: 1,
        parts: 1,
        seal_after: None,
        waits_ms: vec![0],
    }
}

fn check_in_order(states: &[State], after: &[Command], now_ms: u64) {
    in_order().check(states, after, now_ms).expect("the same");
}

#[test]
fn a_string_keeps_the_first_of_two_deadlines_with_one_tag() {
    let states = [1, 2].map(|nth| {
        let deadline =
            DeadlineRegister::written(Tag::new(Stamp(9), replica(1)), Some(START_MS + nth));
        let base = Some(&b"5"[..]);
        let plain = Plain {
            id: Tag::NEVER,
            deadline,
            replica: replica(1),
            created: Stamp(nth),
            base,
            counted: None,
        };
        (0, Name::from_slice(NAMES[0]), plain.to_key())
    });
    check_in_order(&states, &[], START_MS);
}

#[test]
fn a_limit_that_expired_before_it_was_sent_stays_small() {
    let (key, run) = ((0, 0), |command| Step::Run { node: 0, command });
    let (states, now_ms) = sent(&[
        run(Command::Take(key, 0, 1)),
        Step::Wait { ms: 2 },
        run(Command::ExpireMember(key, 0, None)),
        Step::Drain { node: 0 },
    ]);
    check_in_order(&states, &[Command::Hold(key, 0, 0)], now_ms);
}

#[test]
fn the_size_of_a_set_does_not_depend_on_the_order_of_its_writers() {
    let add = |node| Step::Run {
        node,
        command: Command::Insert((0, 0), node as u8, MemberDeadline::Keep),
    };
    let drain = |node| Step::Drain { node };
    for [one, other] in [[0, 1], [1, 0]] {
        let (mut states, now_ms) =
            sent(&[add(one), add(other), drain(other), Step::Hear { node: one }, drain(one)]);
        check_in_order(&states, &[], now_ms);
        states.reverse();
        check_in_order(&states, &[], now_ms);
    }
}

#[test]
fn a_set_frees_the_room_for_stamps_and_deadlines_that_are_replaced() {
    let add = |node, member, ms| {
        let command = Command::Insert((0, 0), member, MemberDeadline::Set(ms));
        [Step::Run { node, command }, Step::Drain { node }]
    };
    let early_stamp = [add(1, 0, None), add(0, 1, None), add(1, 2, None)].concat();
    for steps in [early_stamp, [add(1, 0, Some(100)), add(1, 0, None)].concat()] {
        let (states, now_ms) = sent(&steps);
        check_in_order(&states, &[], now_ms);
    }
}

/// The first deadline of every renewed session has passed by the time when the log is read.
#[test]
fn loading_a_renewed_key_sends_nothing_to_peers() {
    let (key, run) = ((0, 0), |command| Step::Run { node: 1, command });
    let (states, now_ms) = sent(&[
        run(Command::Insert(key, 0, MemberDeadline::Keep)),
        run(Command::Expire(key, Some(50))),
        Step::Drain { node: 1 },
        run(Command::Expire(key, Some(5_000))),
        Step::Drain { node: 1 },
        Step::Wait { ms: 100 },
    ]);
    check_in_order(&states, &[], now_ms);
    let node = keyspace(1);
    load(&node, &states.iter().collect::<Vec<_>>(), 1, now_ms);
    assert_eq!((node.visible_keys(0), node.has_dirty()), (1, false));
}

#[test]
fn a_deletion_replaces_a_causally_stable_generation() {
    let (key, run) = ((0, 0), |node, command| Step::Run { node, command });
    let (states, now_ms) = sent(&[
        run(0, Command::CountScore(key, 0, 1.0)),
        run(1, Command::Set(key, "5", Some(1))),
        run(0, Command::Delete(key)),
        run(1, Command::CountScore(key, 0, 1.0)),
        Step::Drain { node: 1 },
        Step::Drain { node: 0 },
    ]);
    Reading { seal_after: Some(0), ..in_order() }.check(&states, &[], now_ms).expect("the same");
}

#[test]
fn a_collection_stays_small_if_its_first_delta_has_no_members() {
    let (key, run) = ((0, 0), |node, command| Step::Run { node, command });
    for write in [Command::CountScore(key, 0, 1.0), Command::Insert(key, 0, MemberDeadline::Keep)] {
        let (states, now_ms) = sent(&[
            run(0, write.clone()),
            Step::Drain { node: 0 },
            Step::Hear { node: 1 },
            run(1, Command::Expire(key, Some(5_000))),
            Step::Drain { node: 1 },
        ]);
        check_in_order(&states[1..], &[write], now_ms);
    }
}
