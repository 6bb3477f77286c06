//! Tests `Leadership` without the engine. Its peers are other instances of `Leadership`, and
//! packets between them are delayed at random.

use super::*;
use crate::class::PrimaryRoute;
use crate::effects::Effect;
use crate::facts::Fixture;
use crate::forwarding::Class;
use crate::wire::{Notice, Packet, ProtocolVersion, VersionVector};
use headcount_config::Config;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::{BTreeMap, VecDeque};

struct TestNode {
    around: Fixture,
    part: Leadership,
    /// The packets that have yet to arrive at each peer.
    outboxes: BTreeMap<NodeId, VecDeque<Vec<u8>>>,
}

fn settings(priority: u32) -> PrimarySettings {
    let config = Config::default().set(&[("primary-prefix", "*"), ("primary-quorum", "no")], true);
    let config = config.expect("directives");
    PrimarySettings { priority, ..PrimarySettings::of(&config) }
}

impl TestNode {
    fn new(node: u32, peers: impl IntoIterator<Item = (u32, Notice)>) -> TestNode {
        let (mut around, mut part) = (Fixture::new(node), Leadership::default());
        part.configure(settings(1));
        peers.into_iter().for_each(|(peer, notice)| around.connect(peer, notice, Fixture::at(0)));
        let outboxes = around.peers.nodes().into_iter().map(|it| (it, VecDeque::new())).collect();
        TestNode { around, part, outboxes }
    }

    fn review(&mut self, rng: &mut SmallRng, now: Now) -> Effects {
        self.around.pass_to(now);
        let (part, keyspace, facts) = (&mut self.part, &self.around.keyspace, self.around.facts());
        part.review_service(facts, now);
        let mut effects = part.review(keyspace, facts, rng, now);
        if part.review_vote(facts, rng).0 {
            effects.append(part.send_vote(keyspace, facts, now));
        }
        effects
    }

    fn post(&mut self, effects: Effects) {
        for (to, packet) in Fixture::packets(effects) {
            let outboxes = self.outboxes.iter_mut().filter(|it| to.is_none_or(|to| to == *it.0));
            outboxes.for_each(|(_, outbox)| outbox.push_back(packet.clone()));
        }
    }

    fn receive(&mut self, from: NodeId, packet: &[u8], now: Now) {
        match Packet::read(packet) {
            Packet::Notice(notice) => {
                self.part.note_notice(from, &notice, self.around.facts(), now);
                self.around.peers.noticed(from, notice);
            }
            Packet::Quorum(it) => {
                let around = &self.around;
                let effects = self.part.receive(&around.keyspace, (from, it), around.facts(), now);
                self.post(effects);
            }
            other => panic!("{other:?}"),
        }
    }
}

/// Time stands still, so that no wait ends by a timeout. Each primary writes one batch after the
/// other, and a node gets batches from another one at random moments.
#[test]
fn connected_nodes_have_at_most_one_primary_and_it_has_all_writes() {
    let now = Fixture::at(0);
    for seed in 0..60 {
        let mut rng = SmallRng::seed_from_u64(seed);
        let others = |me| (1..=3).filter(move |it| *it != me).map(|it| (it, Notice::default()));
        let mut nodes = [1, 2, 3].map(|me| TestNode::new(me, others(me)));
        let (mut written, mut primaries) = (VersionVector::new(), 0);
        for step in 0..3_000 {
            let (me, peer) = (rng.random_range(0..3), rng.random_range(0..3));
            let [from, to] = [peer, me].map(|it| nodes[it].around.identity.settings().node);
            match rng.random_range(0..60) {
                0 if step < 2_000 => nodes[me].part.configure(settings(rng.random_range(1..9))),
                0..=11 => {
                    let effects = nodes[me].review(&mut rng, now);
                    nodes[me].post(effects);
                }
                12..=18 => {
                    let held = nodes[peer].around.logs.versions.holds().clone();
                    nodes[me].around.logs.versions.joined(&held);
                }
                _ => {
                    let packet = nodes[peer].outboxes.get_mut(&to).and_then(VecDeque::pop_front);
                    packet.iter().for_each(|packet| nodes[me].receive(from, packet, now));
                }
            }
            primaries = 0;
            for node in nodes.iter_mut().filter(|it| it.part.role.serves(now.mono_ms)) {
                let (versions, me) =
                    (&mut node.around.logs.versions, node.around.identity.replica());
                assert_eq!(
                    (primaries, versions.holds()),
                    (0, &written),
                    "seed {seed}, step {step}"
                );
                versions.wrote(me, versions.held(me) + 1);
                (written, primaries) = (versions.holds().clone(), 1);
            }
        }
        assert_eq!(primaries, 1, "seed {seed} ends without a primary");
        assert!(written.iter().count() > 1, "the role has never changed hands in seed {seed}");
    }
}

#[test]
fn a_peer_of_the_last_release_is_refused_unless_the_quorum_is_on() {
    let old = Notice { version: ProtocolVersion::OLDEST, ..Notice::default() };
    let (mut node, rng) = (TestNode::new(1, [(2, old)]), &mut SmallRng::seed_from_u64(1));
    let reasons = |effects: Effects| {
        let reason =
            |it| if let Effect::Peers(PeerEffect::HangUp(_, why)) = it { Some(why) } else { None };
        effects.0.into_iter().filter_map(reason).collect::<String>()
    };
    let reason = reasons(node.review(rng, Fixture::at(0)));
    assert!(reason.contains("00000002 runs 0.5.0") && reason.contains("primary-quorum yes"));

    node.around.peers.hang_up(NodeId::new(2), "");
    let later = Fixture::at(60_000);
    assert_eq!(reasons(node.review(rng, later)), "");
    assert_eq!(
        node.part.role.route(Class::Decision, 0, later.mono_ms),
        PrimaryRoute::NoQuorum,
        "a second primary"
    );

    node.part.configure(PrimarySettings { needs_quorum: true, ..settings(1) });
    drop(node.review(rng, later));
    assert_eq!(node.part.roster().refused, None);
    assert!(node.part.voters().lacks_writes, "its vote would count without the refused node's");
}

#[test]
fn a_primary_whose_lease_has_ended_asks_for_new_votes() {
    let (mut node, rng) = (TestNode::new(1, []), &mut SmallRng::seed_from_u64(1));
    let mut tenure_at = |ms| {
        drop(node.review(rng, Fixture::at(ms)));
        assert!(node.part.role.serves(Fixture::at(ms).mono_ms));
        node.part.notices.latest().candidacy.and_then(|it| it.tenure)
    };
    let first = tenure_at(0);
    assert_eq!(tenure_at(4_000), first);
    assert_ne!(tenure_at(5_000), first);
}

#[test]
fn a_voter_that_was_removed_cannot_confirm() {
    let node = TestNode::new(1, []);
    let has_disk = |voter| node.part.has_disk(NodeId::new(voter), &[], node.around.facts());
    assert_eq!([1, 2].map(has_disk), [true, false]);
}
