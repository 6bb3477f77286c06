//! The statistics of the protocol core.

use crate::paxos::rig::{A, Rig, UNLEASED, configuration};
use crate::paxos::said::{asked, increment, promised, verdict};
use headcount_paxos::Outcome;
use headcount_paxos::message::AcceptVerdict;
use headcount_paxos::operation::{Operation, OperationError, Reply, Request};
use headcount_paxos::settings::{PaxosSettings, TokenLimits};
use headcount_paxos::tokens::Token;

#[test]
fn quorums_are_timed_from_the_first_request_on() {
    let mut rig = Rig::new();
    increment(&mut rig, 1);
    let (own, request) = asked(&mut rig);
    rig.pass(5);
    rig.handle(A, promised(own, request, None));
    assert_eq!(rig.engine.times().accept.count(), 0);
    rig.pass(15);
    rig.handle(A, verdict(own, 1, AcceptVerdict::Ack));
    let times = rig.engine.times();
    assert_eq!((times.prepare.count(), times.accept.count()), (1, 1));
    // The buckets end at powers of two, in nanoseconds.
    assert_eq!(times.prepare.percentile_us(50.0), 8388.608);
    assert_eq!(times.accept.percentile_us(50.0), 16777.216);
}

#[test]
fn tokens_are_counted_as_they_come_and_go() {
    let tokens = TokenLimits { max: 1, age_ms: 100 };
    let mut rig = Rig::with(configuration(&[1, 2, 3], 2, 2), PaxosSettings { tokens, ..UNLEASED });
    let add = |name: &str| Request {
        operation: Operation::Add { by: 1 },
        token: Some(Token { name: name.as_bytes().into(), command_hash: 1 }),
    };
    rig.submit_request(1, add("a"));
    let (own, request) = asked(&mut rig);
    rig.handle(A, promised(own, request, None));
    rig.handle(A, verdict(own, 1, AcceptVerdict::Ack));
    assert_eq!(rig.engine.tokens(), 1);
    rig.submit_request(2, add("b"));
    rig.handle(A, verdict(own, 2, AcceptVerdict::Ack));
    rig.ended();
    assert_eq!((rig.engine.tokens(), rig.engine.counts().tokens_refused), (1, 1));
    rig.pass(200);
    rig.submit_request(3, add("c"));
    rig.handle(A, verdict(own, 3, AcceptVerdict::Ack));
    assert_eq!(rig.ended(), [(3, Outcome::Done(Reply::Integer(2)))]);
    assert_eq!((rig.engine.tokens(), rig.engine.counts().tokens_refused), (1, 1));
    let other = Request {
        token: Some(Token { name: b"c"[..].into(), command_hash: 2 }),
        operation: Operation::Get,
    };
    rig.submit_request(4, other);
    rig.handle(A, verdict(own, 4, AcceptVerdict::Ack));
    let refused = Outcome::Done(Reply::Error(OperationError::TokenOfAnotherCommand));
    assert_eq!(rig.ended(), [(4, refused)]);
    assert_eq!(rig.engine.counts().tokens_refused, 1, "there was room");
}
