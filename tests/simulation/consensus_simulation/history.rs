//! The history of one key as clients saw it, and whether it is linearizable.

use crate::linearizability::{Call, Judgement, Model, judge};
use headcount_paxos::operation::{Operation, Reply, Request};
use headcount_paxos::register::{State, Value};
use headcount_paxos::settings::TokenLimits;
use std::collections::BTreeSet;

/// One operation, or all attempts with one token.
#[derive(Clone, Debug)]
pub struct Event {
    pub operation: Operation,
    pub asked_ms: u64,
    /// When the key should expire, if the client gave a time to live.
    pub expires_at_ms: Option<u64>,
    pub end: End,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    Answered {
        at_ms: u64,
        reply: Reply,
    },
    /// The operation was certainly not executed.
    Refused,
    /// The operation was executed, will be, or never will.
    Unknown,
}

/// A deadline at Unix time `at_ms`. The first clock reaches it at `first_ms`, the last one at
/// `last_ms`. In between, the key has expired as soon as any client has seen that.
#[derive(Clone, Copy, Debug)]
pub struct Deadline {
    pub at_ms: u64,
    pub first_ms: u64,
    pub last_ms: Option<u64>,
}

/// The specification of a register on which operations and deadlines take effect one after the
/// other.
struct Register;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Seen {
    value: Option<Value>,
    deadline_ms: Option<u64>,
    /// The deadlines that have passed. Clocks differ, so a later deadline may pass before an
    /// earlier one.
    passed: BTreeSet<u64>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Act {
    Run(Operation),
    Pass(u64),
}

impl Model for Register {
    type State = Seen;
    type Operation = Act;
    type Reply = Reply;

    fn initial() -> Seen {
        Seen::default()
    }

    fn apply(seen: &Seen, act: &Act) -> (Seen, Reply) {
        let mut passed = seen.passed.clone();
        let (value, deadline_ms) = (seen.value.clone(), seen.deadline_ms);
        let mut state = State { value, deadline_ms, ..State::default() };
        let reply = match act {
            Act::Run(operation) => {
                let request = Request { operation: operation.clone(), token: None };
                request.apply(&mut state, 0, &TokenLimits { max: 0, age_ms: 0 })
            }
            Act::Pass(at_ms) => {
                passed.insert(*at_ms);
                Reply::Ok
            }
        };
        if state.deadline_ms.is_some_and(|at_ms| passed.contains(&at_ms)) {
            (state.value, state.deadline_ms) = (None, None);
        }
        (Seen { value: state.value, deadline_ms: state.deadline_ms, passed }, reply)
    }
}

/// Checks the history of a key that did not exist at first.
pub fn check(events: &[Event], deadlines: &[Deadline]) -> Judgement {
    let call = |event: &Event| {
        let answered = match &event.end {
            End::Answered { at_ms, reply } => Some((*at_ms, reply.clone())),
            End::Unknown => None,
            End::Refused => return None,
        };
        let operation = Act::Run(event.operation.clone());
        Some(Call::<Register> { asked: event.asked_ms, operation, answered })
    };
    let pass = |deadline: &Deadline| Call::<Register> {
        asked: deadline.first_ms,
        operation: Act::Pass(deadline.at_ms),
        answered: deadline.last_ms.map(|at_ms| (at_ms, Reply::Ok)),
    };
    let calls = events.iter().filter_map(call).chain(deadlines.iter().map(pass));
    judge(&calls.collect::<Vec<_>>())
}

/// Checks a key that is only incremented by one: no value was returned twice, and the last value
/// includes all increments.
pub fn check_counts(events: &[Event]) -> Result<(), String> {
    let is_count = |event: &&Event| matches!(event.operation, Operation::Add { .. });
    let mut answered = Vec::new();
    let (mut unknown, mut last) = (0, 0);
    for event in events.iter().filter(is_count) {
        match &event.end {
            End::Answered { reply: Reply::Integer(value), .. } => answered.push(*value),
            End::Answered { reply, .. } => return Err(format!("a count was answered {reply:?}")),
            End::Unknown => unknown += 1,
            End::Refused => {}
        }
        last = answered.last().copied().unwrap_or(0).max(last);
    }
    answered.sort_unstable();
    if let Some(twice) = answered.windows(2).find(|pair| pair[0] == pair[1]) {
        return Err(format!("{} was answered twice", twice[0]));
    }
    let sure = answered.len() as i64;
    match (sure..=sure + unknown).contains(&last) {
        true => Ok(()),
        false => Err(format!("{sure} counts, and {unknown} that may be, came to {last}")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use headcount_paxos::operation::ExpireIf;

    fn event(operation: Operation, asked_ms: u64, at_ms: u64, reply: Reply) -> Event {
        Event { operation, asked_ms, expires_at_ms: None, end: End::Answered { at_ms, reply } }
    }

    fn lives_until(end_ms: u64) -> [Event; 2] {
        let expire = Operation::Expire { at_ms: end_ms, condition: ExpireIf::Always };
        [
            event(Operation::Add { by: 1 }, 1, 2, Reply::Integer(1)),
            event(expire, 3, 4, Reply::Integer(1)),
        ]
    }

    #[test]
    fn a_deadline_comes_once_and_for_all() {
        let deadline = [Deadline { at_ms: 500, first_ms: 10, last_ms: Some(20) }];
        let one = || Reply::Text(b"1"[..].into());
        let history = |gets: &[(u64, Reply)]| {
            let gets =
                gets.iter().map(|(at, reply)| event(Operation::Get, *at, *at, reply.clone()));
            let events: Vec<Event> = lives_until(500).into_iter().chain(gets).collect();
            check(&events, &deadline) == Judgement::Linearizable
        };
        assert!(history(&[(6, one()), (14, one()), (16, Reply::Nil), (30, Reply::Nil)]));
        assert!(!history(&[(6, Reply::Nil)]), "no clock was there yet");
        assert!(!history(&[(30, one())]), "all clocks were there");
        assert!(!history(&[(12, Reply::Nil), (14, one())]), "it had ended already");
    }

    #[test]
    fn counts_must_add_up() {
        let add = |value| event(Operation::Add { by: 1 }, 1, 9, Reply::Integer(value));
        let unknown = Event { end: End::Unknown, ..add(1) };
        assert_eq!(check_counts(&[add(2), add(1)]), Ok(()));
        assert!(check_counts(&[add(2), add(2)]).is_err());
        assert!(check_counts(&[add(1), add(3)]).is_err());
        assert_eq!(check_counts(&[add(1), unknown, add(3)]), Ok(()));
    }
}
