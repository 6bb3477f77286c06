//! Three connected nodes change their ranks at random, and their messages take any time.

use super::*;
use crate::roster::Roster;
use headcount_base::{MonoMs, NodeId};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::collections::VecDeque;

const NODES: usize = 3;

/// What a node has told a peer: its notice, its standing, and the number of writes that it has.
type Message = (Service, Standing, u64);

#[derive(Default)]
struct TestNode {
    succession: Succession,
    service: Service,
    writes: u64,
    heard: [Message; NODES],
    inboxes: [VecDeque<Message>; NODES],
}

fn facts(node: usize, service: Service, peers: Vec<PeerFacts>, now_ms: u64) -> GroupFacts {
    let (node, silent_ms, lease_ms, node_timeout_ms) =
        (NodeId::new(node as u32 + 1), 1500, 1000, 5000);
    let all = peers.iter().filter(|it| it.is_connected).map(|it| (it.node, "main", it.service));
    let chosen = Roster::by_seniority(all.chain([(node, "main", service)])).primary_of("main");
    let (route, has_tenure, failover_ms) = (chosen.zip(chosen), false, node_timeout_ms);
    GroupFacts {
        node,
        route,
        has_tenure,
        failover_ms,
        peers,
        now_ms: MonoMs::new(now_ms),
        silent_ms,
        lease_ms,
        node_timeout_ms,
    }
}

fn connected(node: usize, service: Service) -> PeerFacts {
    let node = NodeId::new(node as u32 + 1);
    PeerFacts { node, service, is_connected: true, ..PeerFacts::default() }
}

/// Time stands still, so that no wait ends by a timeout.
fn tick(nodes: &mut [TestNode; NODES], me: usize) {
    let TestNode { succession, service, writes, heard, .. } = &mut nodes[me];
    let of_peer = |peer: usize| PeerFacts {
        standing: heard[peer].1.clone(),
        is_caught_up_with: *writes >= heard[peer].2,
        ..connected(peer, heard[peer].0)
    };
    let facts = facts(me, *service, (0..NODES).filter(|it| *it != me).map(of_peer).collect(), 0);
    succession.is_wanted = true;
    succession.advance(&facts);
    for peer in &facts.peers {
        let standing = nodes[me].succession.standing_for(peer, &facts);
        let message = (nodes[me].service, standing, nodes[me].writes);
        nodes[peer.node.get() as usize - 1].inboxes[me].push_back(message);
    }
}

#[test]
fn connected_nodes_have_at_most_one_primary_and_it_has_all_writes() {
    for seed in 0..200 {
        let (mut rng, mut nodes) = (SmallRng::seed_from_u64(seed), <[TestNode; NODES]>::default());
        let (mut writes, mut serving) = (0, 0);
        for step in 0..2000 {
            let (me, peer) = (rng.random_range(0..NODES), rng.random_range(0..NODES));
            match rng.random_range(0..40) {
                0..=2 if step < 1200 => nodes[me].service = Service::Since(rng.random_range(0..9)),
                0..=7 => tick(&mut nodes, me),
                8..=12 => nodes[me].writes = nodes[me].writes.max(nodes[peer].writes),
                _ => {
                    let TestNode { heard, inboxes, .. } = &mut nodes[me];
                    inboxes[peer].pop_front().into_iter().for_each(|it| heard[peer] = it);
                }
            }
            serving = 0;
            for node in
                nodes.iter_mut().filter(|node| node.succession.published.serves(MonoMs::ZERO))
            {
                assert_eq!((serving, node.writes), (0, writes), "seed {seed}, step {step}");
                (node.writes, writes, serving) = (writes + 1, writes + 1, 1);
            }
        }
        assert_eq!(serving, 1, "seed {seed} ends without a primary");
    }
}

/// The time after which the older of two nodes serves, if the other one never consents.
fn serves_after_ms(peer: &PeerFacts) -> Option<u64> {
    let mut succession = Succession { is_wanted: true, ..Succession::default() };
    (0..40_000).step_by(100).find(|now_ms| {
        let peer = PeerFacts { silence_ms: *now_ms, ..peer.clone() };
        succession.advance(&facts(0, Service::Since(1), vec![peer], *now_ms));
        succession.published.serves(MonoMs::new(*now_ms))
    })
}

#[test]
fn every_wait_for_a_peer_ends() {
    let mute = connected(1, Service::Since(2));
    let lost = PeerFacts { is_connected: false, ..mute.clone() };
    assert_eq!(serves_after_ms(&mute), Some(5000));
    assert_eq!(serves_after_ms(&PeerFacts { is_busy: true, ..mute.clone() }), Some(30_000));
    assert_eq!(serves_after_ms(&lost), Some(1500));
    assert_eq!(serves_after_ms(&PeerFacts { is_busy: true, ..lost.clone() }), Some(30_000));
    assert_eq!(serves_after_ms(&PeerFacts { service: Service::Ending, ..lost }), Some(0));
}

#[test]
fn a_majority_that_has_just_started_waits_for_the_other_member() {
    let consent = Some(Consent { bid: 1, connected: vec![NodeId::new(1)] });
    let standing = Standing { consent, ..Standing::default() };
    let friend = PeerFacts { standing, is_caught_up_with: true, ..connected(1, Service::Since(2)) };
    for (was_heard, silence_ms, serves) in [(true, 0, true), (false, 0, false), (false, 1500, true)]
    {
        let other =
            PeerFacts { node: NodeId::new(3), was_heard, silence_ms, ..PeerFacts::default() };
        let mut succession = Succession { is_wanted: true, ..Succession::default() };
        succession.advance(&facts(0, Service::Since(1), vec![friend.clone(), other], 0));
        assert_eq!(succession.published.serves(MonoMs::ZERO), serves);
    }
}

#[test]
fn a_bid_waits_for_as_long_as_earlier_writes_keep_arriving() {
    let mute = connected(1, Service::Since(2));
    assert_eq!(
        serves_after_ms(&PeerFacts { backlog_since_ms: Some(MonoMs::ZERO), ..mute.clone() }),
        None
    );
    assert_eq!(
        serves_after_ms(&PeerFacts { backlog_since_ms: Some(MonoMs::new(1)), ..mute.clone() }),
        Some(5000)
    );
    assert_eq!(serves_after_ms(&PeerFacts { is_pulled_from: true, ..mute.clone() }), Some(5000));
    let consent = Some(Consent { bid: 1, connected: vec![NodeId::new(1)] });
    let ahead = PeerFacts { standing: Standing { consent, ..Standing::default() }, ..mute };
    assert_eq!(serves_after_ms(&ahead), Some(5000));
    assert_eq!(serves_after_ms(&PeerFacts { is_pulled_from: true, ..ahead }), None);
}
