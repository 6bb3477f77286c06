//! Short constructors for the messages of voters and proposers.

use crate::paxos::rig::{A, Rig, key, range};
use headcount_paxos::message::{AcceptEntry, AcceptVerdict, Part, RequestId, StoredState};
use headcount_paxos::operation::{Operation, Reply};
use headcount_paxos::register::{State, StateChange};
use headcount_paxos::{Ballot, Outcome, Version};
use std::sync::Arc;

pub const REQUEST: RequestId = RequestId { start: 9, count: 1 };

pub fn state(value: &str) -> Arc<State> {
    Arc::new(State { value: Some(value.as_bytes().into()), stamp_ms: 5, ..State::default() })
}

pub fn version(ballot: Ballot, seq: u64) -> Version {
    Version { ballot, seq }
}

pub fn prepare(ballot: Ballot) -> Part {
    Part::Prepare { range: range(), ballot, request: REQUEST, keys: vec![key()] }
}

pub fn accept(ballot: Ballot, seq: u64, change: StateChange) -> Part {
    let entries = vec![AcceptEntry { key: key(), seq, change }];
    Part::Accept { range: range(), ballot, entries }
}

pub fn whole(value: &str) -> StateChange {
    StateChange::Whole(state(value))
}

pub fn verdict(ballot: Ballot, seq: u64, verdict: AcceptVerdict) -> Part {
    Part::Accepted { range: range(), ballot, verdicts: vec![(key(), seq, verdict)] }
}

pub fn nack(ballot: Ballot, promise: Ballot) -> Part {
    Part::Nack { range: range(), ballot, promise, wait_ms: 0 }
}

pub fn promised(ballot: Ballot, request: RequestId, held: StoredState) -> Part {
    let (floor, held) = (Version::NONE, vec![(key(), held)]);
    Part::Promised { range: range(), ballot, request, floor, held }
}

pub fn values(request: RequestId, held: StoredState) -> Part {
    Part::Values { range: range(), request, held: vec![(key(), held)] }
}

pub fn increment(rig: &mut Rig, id: u64) {
    rig.submit(id, Operation::Add { by: 1 });
}

/// The ballot and the request number of the last prepare or read that was sent to A.
pub fn asked(rig: &mut Rig) -> (Ballot, RequestId) {
    let said = rig.said_to(A);
    let asked = said.iter().rev().find_map(|part| match part {
        Part::Prepare { ballot, request, .. } => Some((*ballot, *request)),
        Part::Read { request, .. } => Some((Ballot::NONE, *request)),
        _ => None,
    });
    asked.unwrap_or_else(|| panic!("no prepare and no read in {said:?}"))
}

/// A proposer whose ballot is prepared and which found the key absent. Operation 1 is proposed.
pub fn proposer() -> (Rig, Ballot) {
    let mut rig = Rig::new();
    increment(&mut rig, 1);
    let (ballot, request) = asked(&mut rig);
    rig.handle(A, promised(ballot, request, None));
    (rig, ballot)
}

pub fn done(id: u64, value: i64) -> (u64, Outcome) {
    (id, Outcome::Done(Reply::Integer(value)))
}
