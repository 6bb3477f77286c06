//! Rule 9 of `docs/design/paxos.md`: leases.

use crate::paxos::rig::{A, B, ME, Rig, UNLEASED, ballot, configuration, key, range};
use crate::paxos::said::{
    REQUEST, accept, asked, done, increment, nack, prepare, promised, verdict, whole,
};
use headcount_paxos::message::{AcceptVerdict, Part};
use headcount_paxos::operation::{Operation, Reply};
use headcount_paxos::settings::PaxosSettings;
use headcount_paxos::{Ballot, LEASE_MAX_MS, Outcome};

/// Settings with leases of 700 ms. As clocks may differ by 1 %, the holder uses a lease for 693 ms,
/// and voters keep it for 708 ms.
const LEASED: PaxosSettings = PaxosSettings { lease_ms: 700, ..UNLEASED };

fn lease(ballot: Ballot, sent_ms: u64) -> Part {
    Part::Lease { range: range(), ballot, sent_ms, term_ms: 700 }
}

fn leased(ballot: Ballot, sent_ms: u64) -> Part {
    Part::Leased { range: range(), ballot, sent_ms }
}

/// A voter that has just granted A a lease.
fn granted() -> (Rig, Ballot) {
    let (mut rig, holder) = (Rig::with(configuration(&[1, 2, 3], 2, 2), LEASED), ballot(5, A));
    rig.handle(A, prepare(holder));
    rig.handle(A, lease(holder, 9));
    assert_eq!(rig.said_to(A), [promised(holder, REQUEST, None), leased(holder, 9)]);
    (rig, holder)
}

fn wait(ballot: Ballot, promise: Ballot, wait_ms: u64) -> Part {
    Part::Nack { range: range(), ballot, promise, wait_ms }
}

#[test]
fn rule_9_while_it_runs_no_other_ballot_is_heard() {
    let (mut rig, holder) = granted();
    let rival = ballot(6, B);
    rig.pass(700);
    rig.handle(B, prepare(rival));
    rig.handle(B, accept(rival, 1, whole("1")));
    assert_eq!(rig.said_to(B), [wait(rival, holder, 8), wait(rival, holder, 8)]);
    rig.handle(A, accept(holder, 1, whole("1")));
    assert_eq!(rig.said_to(A), [verdict(holder, 1, AcceptVerdict::Ack)]);
    rig.pass(10);
    rig.handle(B, prepare(rival));
    assert!(matches!(rig.said_to(B)[..], [Part::Promised { .. }]));
}

#[test]
fn rule_9_it_is_granted_to_the_promised_ballot_only() {
    let (mut rig, holder) = (Rig::new(), ballot(5, A));
    rig.handle(A, prepare(ballot(6, B)));
    rig.said_to(A);
    rig.handle(A, lease(holder, 9));
    assert_eq!(rig.said_to(A), [nack(holder, ballot(6, B))]);
    let long =
        Part::Lease { range: range(), ballot: ballot(6, B), sent_ms: 9, term_ms: LEASE_MAX_MS + 1 };
    rig.handle(A, long);
    assert_eq!(rig.said_to(A), []);
}

/// The voter was down while the holder prepared its ballot, and a holder that only serves reads may
/// send no accept for a long time. So a lease request raises the promise as well.
#[test]
fn rule_9_who_is_asked_for_it_knows_the_holder() {
    let (mut rig, holder) = (Rig::new(), ballot(6, A));
    rig.handle(B, prepare(ballot(5, B)));
    rig.handle(A, lease(holder, 9));
    assert_eq!(rig.said_to(A), [leased(holder, 9)]);
    assert_eq!(rig.engine.ballot(range()), holder);
    assert_eq!(rig.restart().engine.ballot(range()), holder);
}

#[test]
fn rule_9_the_holders_process_may_take_a_higher_ballot() {
    let (mut rig, _) = granted();
    rig.handle(A, prepare(ballot(7, A)));
    assert_eq!(rig.said_to(A), [promised(ballot(7, A), REQUEST, None)]);
}

#[test]
fn rule_9_after_a_start_a_voter_is_quiet_for_the_longest_lease() {
    let (rig, holder) = granted();
    let mut rig = rig.restart();
    let rival = ballot(6, B);
    rig.handle(B, prepare(rival));
    rig.handle(A, accept(holder, 1, whole("1")));
    rig.handle(A, lease(holder, 9));
    assert_eq!(rig.said_to(B), [wait(rival, holder, 708)]);
    assert_eq!(rig.said_to(A), [wait(holder, holder, 708)]);
    rig.handle(B, Part::Read { range: range(), request: REQUEST, keys: vec![key()] });
    assert_eq!(rig.said_to(B).len(), 1, "who only reads is answered");
    rig.pass(710);
    rig.handle(B, prepare(rival));
    assert_eq!(rig.said_to(B), [promised(rival, REQUEST, None)]);
}

#[test]
fn rule_9_a_grant_is_durable_before_it_is_said() {
    let (mut rig, holder) = (Rig::new(), ballot(5, A));
    rig.handle(A, prepare(holder));
    rig.said_to(A);
    rig.is_durable = false;
    rig.handle(A, lease(holder, 9));
    assert_eq!(rig.said_to(A), []);
    rig.persist();
    assert_eq!(rig.said_to(A), [leased(holder, 9)]);
}

/// A proposer that holds the lease of its range, and the time at which it requested it. The key's
/// value is 1.
fn holder() -> (Rig, Ballot, u64) {
    let mut rig = Rig::with(configuration(&[1, 2, 3], 2, 2), LEASED);
    increment(&mut rig, 1);
    let (own, request) = asked(&mut rig);
    rig.handle(A, promised(own, request, None));
    rig.handle(A, verdict(own, 1, AcceptVerdict::Ack));
    assert_eq!(rig.ended(), [done(1, 1)]);
    let sent_ms = rig.now.elapsed_ms;
    assert!(rig.said_to(A).contains(&lease(own, sent_ms)));
    rig.pass(100);
    rig.handle(A, leased(own, sent_ms));
    rig.said_to(A);
    (rig, own, sent_ms)
}

fn get(rig: &mut Rig, id: u64) {
    rig.submit(id, Operation::Get);
}

#[test]
fn rule_9_the_holder_answers_without_asking_anyone() {
    let (mut rig, own, _) = holder();
    assert_eq!(rig.engine.leases(rig.now), (1, 1), "held, and granted to itself");
    get(&mut rig, 2);
    let one = || Outcome::Done(Reply::Text(b"1"[..].into()));
    assert_eq!(rig.ended(), [(2, one())]);
    assert_eq!(rig.said_to(A), []);
    // Reads wait for the key's proposals in flight.
    increment(&mut rig, 3);
    get(&mut rig, 4);
    assert_eq!(rig.ended(), []);
    rig.handle(A, verdict(own, 2, AcceptVerdict::Ack));
    let two = Outcome::Done(Reply::Text(b"2"[..].into()));
    assert_eq!(rig.ended(), [done(3, 2), (4, two)]);
    assert_eq!(rig.engine.counts().leased, 2);
}

#[test]
fn rule_9_it_is_used_from_the_sending_on() {
    let (mut rig, _, sent_ms) = holder();
    // No other voter renews its grant, and the holder's own grant is not enough.
    while rig.now.elapsed_ms < sent_ms + 690 {
        rig.pass(5);
    }
    get(&mut rig, 2);
    assert_eq!(rig.ended().len(), 1);
    rig.pass(5);
    assert_eq!(rig.engine.leases(rig.now), (0, 1));
    rig.said_to(A);
    get(&mut rig, 3);
    assert_eq!(rig.ended(), []);
    assert!(matches!(rig.said_to(A)[..], [Part::Read { .. }]));
}

#[test]
fn rule_9_who_is_deposed_holds_none() {
    let (mut rig, own, _) = holder();
    increment(&mut rig, 2);
    rig.handle(B, nack(own, ballot(own.round + 1, B)));
    get(&mut rig, 3);
    assert_eq!(rig.ended(), []);
    assert_ne!(
        rig.engine.ballot(range()).process.node,
        B,
        "of B's ballot only a refusal was heard"
    );
    assert_eq!(ME, own.process.node);
}

/// Another node is the proposer of the range, and only this node cannot reach it.
#[test]
fn who_renews_anothers_lease_is_the_way_to_it() {
    let mut rig = Rig::with(configuration(&[1, 2, 3], 2, 2), LEASED);
    rig.submit(1, Operation::Add { by: 1 });
    let (own, proposer) = (rig.engine.ballot(range()), ballot(1, A));
    let refused = |rig: &mut Rig, wait_ms| {
        rig.handle(B, wait(own, proposer, wait_ms));
        rig.engine.lease_detour(range())
    };
    assert_eq!(refused(&mut rig, 500), None);
    rig.pass(100);
    assert_eq!(refused(&mut rig, 410), None, "it runs as long as it did");
    rig.pass(100);
    assert_eq!(refused(&mut rig, 540), Some(B));
    // The lease has ended.
    rig.pass(540);
    rig.said_to(B);
    rig.pass(100);
    let Some(Part::Prepare { ballot, request, .. }) = rig.said_to(B).pop() else { panic!("none") };
    rig.handle(B, promised(ballot, request, None));
    assert_eq!(rig.engine.lease_detour(range()), None, "this one owns it");
}
