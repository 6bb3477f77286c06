//! Rule 12 of `docs/design/paxos.md`: changes of voters.

use crate::paxos::rig::{A, B, ME, Rig, UNLEASED, ballot, configuration, key};
use crate::paxos::said::{accept, prepare, whole};
use headcount_paxos::NodeId;
use headcount_paxos::change::{ChangeError, VoterChange};
use headcount_paxos::configuration::Configuration;
use headcount_paxos::message::{AcceptVerdict, Part, VoterRecord};
use headcount_paxos::settings::PaxosSettings;

fn add(node: NodeId) -> VoterChange {
    VoterChange { add: Some((node, Default::default())), remove: None }
}

fn remove(node: NodeId) -> VoterChange {
    VoterChange { add: None, remove: Some(node) }
}

/// The only voter, which has decided that A votes too. The configuration is joint.
fn joint(settings: PaxosSettings) -> Rig {
    let mut rig = Rig::with(configuration(&[1], 1, 1), settings);
    rig.engine.change(&add(A), 2000).expect("a change");
    rig.engine.flush(rig.now);
    rig.take();
    rig.pass(5);
    let joint = rig.engine.configuration().clone();
    assert_eq!((joint.number, joint.is_stable()), (2, false));
    assert!(rig.said_to(A).contains(&Part::Configuration(joint)));
    assert_eq!(rig.engine.change_ended(), Some(Ok(())));
    rig
}

/// Lets A reply as a voter that stores nothing and accepts everything. Returns what it was sent.
fn answer(rig: &mut Rig) -> Vec<Part> {
    let said = rig.said_to(A);
    for part in said.clone() {
        match part {
            Part::Read { range, request, keys } => {
                let held = keys.into_iter().map(|key| (key, None)).collect();
                rig.handle(A, Part::Values { range, request, held });
            }
            Part::Accept { range, ballot, entries } => {
                let stored = entries.into_iter().map(|it| (it.key, it.seq, AcceptVerdict::Ack));
                rig.handle(A, Part::Accepted { range, ballot, verdicts: stored.collect() });
            }
            _ => {}
        }
    }
    said
}

#[test]
fn rule_12_the_new_set_decides_alone_after_all_is_handed_over() {
    let mut rig = joint(UNLEASED);
    rig.pass(200);
    assert!(!rig.said_to(A).contains(&Part::HandedOver), "A holds nothing yet");
    rig.handle(A, Part::HandedOver);
    let mut said = Vec::new();
    for _ in 0..10 {
        rig.pass(50);
        said.extend(answer(&mut rig));
    }
    let settled = rig.engine.configuration();
    assert!(said.contains(&Part::Configuration(settled.clone())));
    assert_eq!((settled.number, settled.is_stable()), (3, true));
    assert_eq!((settled.current.read(), settled.current.write()), (2, 2));
    assert!(rig.records.contains(&VoterRecord::Configuration(settled.clone())));
}

#[test]
fn rule_12_leases_of_before_must_be_over() {
    let mut rig = joint(PaxosSettings { lease_ms: 700, ..UNLEASED });
    let mut told_ms = None;
    while told_ms.is_none() {
        rig.pass(5);
        let is_told = answer(&mut rig).contains(&Part::HandedOver);
        told_ms = is_told.then_some(rig.now.elapsed_ms);
    }
    // The change itself was proposed under a lease, which has to end first.
    assert!(told_ms.is_some_and(|at_ms| at_ms > 1000 + 708), "{told_ms:?}");
}

#[test]
fn rule_12_what_cannot_be_is_refused() {
    let mut rig = Rig::with(configuration(&[1, 2], 2, 2), UNLEASED);
    let mut refused = |change: &VoterChange| rig.engine.change(change, 2000).err();
    assert_eq!(refused(&add(A)), Some(ChangeError::AlreadyVoter));
    assert_eq!(refused(&remove(B)), Some(ChangeError::NoSuchVoter));
    assert_eq!(refused(&add(B)), None);
    assert_eq!(refused(&remove(A)), Some(ChangeError::InProgress));
    let mut rig = joint(UNLEASED);
    assert_eq!(rig.engine.change(&remove(A), 2000), Err(ChangeError::InProgress));
    let alone = configuration(&[1], 1, 1);
    assert_eq!(alone.changed(&remove(ME)), Err(ChangeError::LastVoter));
    let many: Vec<u64> = (1..=16).collect();
    let full = configuration(&many, 9, 9);
    assert_eq!(full.changed(&add(NodeId(17))), Err(ChangeError::TooMany));
}

#[test]
fn rule_12_other_clusters_are_not_heard() {
    let mut rig = Rig::new();
    let other = Configuration { number: 9, ..configuration(&[1, 2], 2, 2) };
    rig.handle(A, Part::Configuration(other));
    assert_eq!(rig.engine.configuration().number, 1);
}

/// A node that votes again discards its old state, because keys may have been deleted and collected
/// in the meantime.
#[test]
fn rule_12_who_votes_again_remembers_nothing() {
    let mut rig = Rig::new();
    rig.handle(A, accept(ballot(5, A), 3, whole("7")));
    rig.handle(A, prepare(ballot(6, A)));
    let first = rig.engine.configuration().clone();
    let step = |before: &Configuration, change: &VoterChange| {
        let joint = before.changed(change).expect("a change");
        let current = joint.next.clone().expect("the next voters");
        let mut members = joint.members.clone();
        members.retain(|node, _| current.voters().contains(node));
        Configuration { number: joint.number + 1, current, next: None, members, ..joint }
    };
    let other = VoterChange { add: Some((NodeId(4), Default::default())), remove: None };
    let larger = step(&first, &other);
    rig.handle(A, Part::Configuration(larger.clone()));
    assert!(rig.engine.held(&key()).is_some(), "it goes on voting");
    // The node misses the configurations in which it does not vote.
    let again = step(&step(&larger, &remove(ME)), &add(ME));
    rig.handle(A, Part::Configuration(again));
    assert_eq!((rig.engine.held(&key()), rig.engine.registers()), (None, 0));
    let mut rig = rig.restart();
    assert_eq!(rig.engine.registers(), 0);
    rig.handle(A, accept(ballot(5, A), 3, whole("7")));
    assert_eq!(rig.engine.registers(), 1);
}
