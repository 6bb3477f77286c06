//! The history of one key as clients saw it, and whether it is linearizable.

use crate::linearizability::{Call, Judgement, Model, judge};
use headcount_paxos::operation::{Operation, Reply, Request};
use headcount_paxos::register::State;
use headcount_paxos::settings::TokenLimits;

/// One operation, or all attempts with one token. Times are event numbers, so no two are equal.
#[derive(Clone, Debug)]
pub struct Event {
    pub operation: Operation,
    pub invoked: u64,
    pub end: End,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum End {
    Answered {
        at: u64,
        reply: Reply,
    },
    /// The operation was certainly not executed.
    Refused,
    /// The operation was executed, will be, or never will.
    Unknown,
}

/// The specification of a register on which operations take effect one after the other.
struct Register;

impl Model for Register {
    type State = State;
    type Operation = Operation;
    type Reply = Reply;

    fn initial() -> State {
        State::default()
    }

    fn apply(state: &State, operation: &Operation) -> (State, Reply) {
        let mut state = state.clone();
        let request = Request { operation: operation.clone(), token: None };
        let reply = request.apply(&mut state, 0, &TokenLimits { max: 0, age_ms: 0 });
        (state, reply)
    }
}

/// Checks the history of a key that did not exist at first.
pub fn check(events: &[Event]) -> Result<(), String> {
    let call = |event: &Event| {
        let answered = match &event.end {
            End::Answered { at, reply } => Some((*at, reply.clone())),
            End::Unknown => None,
            End::Refused => return None,
        };
        let (asked, operation) = (event.invoked, event.operation.clone());
        Some(Call::<Register> { asked, operation, answered })
    };
    let calls: Vec<_> = events.iter().filter_map(call).collect();
    match judge(&calls) {
        Judgement::Linearizable => Ok(()),
        Judgement::Violated(why) => Err(why),
        Judgement::Undecided => Err(format!("{} operations are too many", calls.len())),
    }
}

/// The number of acknowledged writes.
pub fn acknowledged(events: &[Event]) -> usize {
    let is_change = |event: &&Event| !event.operation.is_read();
    let is_answered = |event: &&Event| matches!(event.end, End::Answered { .. });
    events.iter().filter(is_change).filter(is_answered).count()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(operation: Operation, invoked: u64, at: u64, reply: Reply) -> Event {
        Event { operation, invoked, end: End::Answered { at, reply } }
    }

    fn add(invoked: u64, at: u64, value: i64) -> Event {
        event(Operation::Add { by: 1 }, invoked, at, Reply::Integer(value))
    }

    fn unknown(invoked: u64) -> Event {
        Event { operation: Operation::Add { by: 1 }, invoked, end: End::Unknown }
    }

    fn get(invoked: u64, at: u64, value: &str) -> Event {
        event(Operation::Get, invoked, at, Reply::Text(value.as_bytes().into()))
    }

    #[test]
    fn what_can_be_passes() {
        assert_eq!(check(&[add(1, 4, 2), add(2, 3, 1), get(6, 8, "3"), unknown(5)]), Ok(()));
        let deleted = event(Operation::Del, 5, 9, Reply::Integer(1));
        assert_eq!(check(&[add(1, 4, 1), deleted, add(6, 8, 1)]), Ok(()));
    }

    #[test]
    fn what_cannot_be_fails() {
        let nil = event(Operation::Get, 3, 4, Reply::Nil);
        let refused = Event { end: End::Refused, ..unknown(1) };
        for history in [
            &[add(1, 4, 1), add(2, 3, 1)][..],
            &[add(1, 2, 1), nil.clone()],
            &[add(1, 2, 2)],
            &[refused, get(2, 3, "1")],
            &[unknown(1), get(2, 3, "1"), Event { invoked: 4, ..get(4, 5, "0") }],
        ] {
            assert!(check(history).is_err(), "{history:?}");
        }
    }
}
