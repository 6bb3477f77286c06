//! A linearizability check for a few operations on one key, which tries every order.

use headcount_paxos::operation::{Operation, Reply, Request};
use headcount_paxos::register::State;
use headcount_paxos::settings::TokenLimits;

/// An operation as its client saw it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Seen {
    pub operation: Operation,
    /// The reply, or `None` if the outcome is unknown.
    pub reply: Option<Reply>,
    /// Bit mask of the operations that had been answered before this one was sent.
    pub after: u32,
}

/// Whether the operations can have happened one after the other, each behind those that had been
/// answered before it was sent.
pub fn is_possible(seen: &[Seen]) -> bool {
    go_on(seen, 0, &State::default())
}

fn go_on(seen: &[Seen], done: u32, state: &State) -> bool {
    let is_left = |at: usize| done & (1 << at) == 0;
    let mut left = (0..seen.len()).filter(|at| is_left(*at)).peekable();
    // Operations with unknown outcome need not have happened.
    if left.clone().all(|at| seen[at].reply.is_none()) {
        return true;
    }
    left.any(|at| {
        let next = &seen[at];
        // Earlier operations with a known outcome must come first. The others may never happen.
        let known = (0..seen.len()).filter(|other| seen[*other].reply.is_some());
        let before = known.fold(0, |bits, other| bits | 1 << other) & next.after;
        if before & !done != 0 {
            return false;
        }
        let mut state = state.clone();
        let request = Request { operation: next.operation.clone(), token: None };
        let reply = request.apply(&mut state, 0, &TokenLimits { max: 0, age_ms: 0 });
        next.reply.as_ref().is_none_or(|seen| *seen == reply) && go_on(seen, done | 1 << at, &state)
    })
}

#[test]
fn orders_are_tried() {
    let add = |reply, after| Seen { operation: Operation::Add { by: 1 }, reply, after };
    let integer = |value| Some(Reply::Integer(value));
    assert!(is_possible(&[add(integer(2), 0), add(integer(1), 0)]));
    assert!(!is_possible(&[add(integer(2), 0), add(integer(1), 1)]), "1 came after 2");
    assert!(!is_possible(&[add(integer(1), 0), add(integer(1), 0)]));
    assert!(is_possible(&[add(integer(2), 0), add(None, 0)]));
    assert!(!is_possible(&[add(integer(2), 0), add(None, 1)]), "it was not sent yet");
}
