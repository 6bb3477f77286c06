//! Membership alone, with peers that a test sets by hand.

use super::*;
use crate::admission::OwnData;
use crate::effects::Effect;
use crate::facts::Fixture;
use crate::wire::{Lineage, MemberState, Objection, PeerRefusal, Verdict, ViewEntry};
use rand::SeedableRng;

/// Returns node 1 with the absent member 2.
fn with_a_member() -> (Membership, Fixture) {
    let mut around = Fixture::new(1);
    let mut part =
        Membership::new(around.identity.settings().clone(), &mut SmallRng::seed_from_u64(1));
    let effects = part.admit(&[Fixture::identity_of(2).entry()], Fixture::at(0));
    assert!(matches!(effects.0[..], [Effect::EntryMerged { .. }, Effect::ViewChanged]));
    around.add_member(2);
    (part, around)
}

#[test]
fn a_known_entry_has_no_effects() {
    let (mut part, _) = with_a_member();
    assert!(part.admit(&[Fixture::identity_of(2).entry()], Fixture::at(1)).0.is_empty());
}

#[test]
fn an_absent_member_is_removed_only_after_node_forget_after() {
    let (mut part, around) = with_a_member();
    part.view.restore_quorum(vec![NodeId::new(1)]);
    assert!(part.remove_missing(&around.peers, Fixture::at(60_000)).0.is_empty());
    let effects = part.remove_missing(&around.peers, Fixture::at(60_001));
    assert!(matches!(effects.0[..], [Effect::MemberRemoved { .. }, Effect::ViewChanged]));
}

#[test]
fn a_removed_node_is_refused() {
    let (mut part, around) = with_a_member();
    let peer = Fixture::identity_of(2).greeting(Default::default(), vec![], Default::default());
    assert_eq!(part.judge(&peer, &around.peers, &around.logs), Ok(()));
    assert!(!part.remove(peer.node, MemberState::Removed).0.is_empty());
    let Err(PeerRefusal::Verdict(verdict)) = part.judge(&peer, &around.peers, &around.logs) else {
        panic!("no verdict");
    };
    assert_eq!(verdict.objection, Some(Objection::Removed));
}

#[test]
fn a_new_node_is_refused_if_it_has_met_removed_nodes_and_no_member() {
    let (mut part, around) = with_a_member();
    let [removed, member, stranger] = [2, 3, 4].map(|it| Fixture::identity_of(it).entry());
    drop(part.admit(std::slice::from_ref(&member), Fixture::at(0)));
    drop(part.remove(removed.node, MemberState::Removed));
    let is_refused = |met: &[&ViewEntry]| {
        let joined_through = met.iter().map(|it| (it.node, it.incarnation)).collect();
        let lineage = Lineage { joined_through, ..Lineage::default() };
        let new = Fixture::identity_of(5).greeting(Default::default(), vec![], lineage);
        part.judge(&new, &around.peers, &around.logs).is_err()
    };
    assert!(is_refused(&[&removed]) && is_refused(&[&removed, &stranger]));
    assert!(!is_refused(&[]) && !is_refused(&[&stranger]) && !is_refused(&[&removed, &member]));
}

#[test]
fn a_reset_waits_for_the_farewell_and_ends_without_members() {
    let (mut part, around) = with_a_member();
    part.schedule_reset(true, 0, Fixture::at(0));
    let data = (&around.keyspace, false);
    let mut restart_at =
        |ms| part.next_restart(data, (&around.peers, &around.logs), Fixture::at(ms)).0;
    assert_eq!(restart_at(299), None);
    assert_eq!(restart_at(300), Some(Restart::FromScratch { is_reset: true }));
    part.start_from_scratch(&around.keyspace, &mut SmallRng::seed_from_u64(2), Fixture::at(300));
    assert_ne!(part.settings().node, NodeId::new(1));
    assert_eq!((part.view.count_known(), part.is_departing()), (1, false));
}

/// Node 2 is new. It has admitted this node before it has heard of the removal, and now refuses it.
#[test]
fn a_backup_names_no_member_that_has_refused_this_node_and_lacks_its_keys() {
    let (mut part, around) = with_a_member();
    let named = |part: &mut Membership| -> Vec<u32> {
        let origin = part.origin_of_backup(Default::default(), &Default::default(), &around.logs);
        origin.met.iter().map(|(node, _)| node.get()).collect()
    };
    assert_eq!(named(&mut part), [1, 2]);

    let judge = NodeId::new(2);
    let groups = [(part.settings().group.clone(), vec![judge])].into();
    let lineage = Lineage { groups, ..Lineage::default() };
    let objection = Some(Objection::Removed);
    let verdict = Verdict { judge, objection, lineage, ..Verdict::default() };
    part.admission.decide(around.facts().reports(), OwnData::Keys, &verdict, Fixture::at(1));
    assert_eq!(named(&mut part), [1]);

    let admitted = Fixture::identity_of(2).greeting(Default::default(), vec![], verdict.lineage);
    assert!(part.learn_lineage(&admitted, &around.peers, &around.logs).0.is_empty());
    assert_eq!(named(&mut part), [1, 2], "a peer may fetch the keys");
}
