//! When a node starts to answer clients. The engines' messages are delivered one by one.

use crate::engines::mesh::Mesh;
use crate::engines::{Node, at, deliver, dial, hand_over, hand_over_one, run, settings};
use headcount_base::NodeId;
use headcount_replication::message::{ControlMessage, KIND_STATES};
use headcount_replication::{PeerRefusal, ReplicationSettings};
use headcount_store::{KeyRef, Mode};
use std::sync::Arc;

/// For how long a silent node is waited for.
const TIMEOUT_MS: u64 = 3_000;
/// The time by which the engine's first housekeeping has run.
const MET_MS: u64 = 1_200;
/// So many keys need several answers.
const KEYS: usize = 20_000;

fn is_ready(node: &Node) -> bool {
    node.engine.handles().readiness.is_ready()
}

/// Returns node 2, which starts without data and is configured with these addresses.
fn newcomer(seeds: &[&str], ms: u64) -> Node {
    let seeds = seeds.iter().map(|seed| (*seed).to_owned()).collect();
    Node::with(ReplicationSettings { seeds, node_timeout_ms: TIMEOUT_MS, ..settings(2, 2) }, ms)
}

fn name(number: usize) -> Vec<u8> {
    format!("key:{number}").into_bytes()
}

/// Returns node 1 with `keys` keys. Its batches have fallen out of the window, so other nodes have
/// to pull every key. Its fingerprints are up to date, as after a round.
fn elder(keys: usize) -> Node {
    let mut node = Node::new(1, 1, 1);
    (0..keys).for_each(|number| node.count(&name(number), 0));
    node.tick(5);
    node.keyspace.refresh_fingerprints(usize::MAX);
    node.tick(MET_MS - 100);
    node
}

fn meet(a: &mut Node, b: &mut Node, ms: u64) {
    dial(a, b, 1, ms).expect("it may come");
    dial(b, a, 2, ms).expect("it may come");
}

#[test]
fn who_knows_nobody_answers_at_once() {
    assert!(is_ready(&newcomer(&[], 0)));
    assert!(!is_ready(&newcomer(&["node-1:7000"], 0)));
}

#[test]
fn only_a_node_without_peers_merges_backups_before_its_first_tick() {
    let merges = |node: &Node| {
        node.engine
            .handles()
            .collected
            .admit(&Default::default(), Default::default(), at(0))
            .is_ok()
    };
    let restarted = |before: &Node| {
        let mut node = newcomer(&[], MET_MS);
        let state = before.engine.replica_state();
        node.engine.resume(&node.keyspace, state, at(MET_MS)).expect("its state");
        node
    };
    let mut node = newcomer(&[], 0);
    assert!(merges(&node));
    assert!(merges(&restarted(&node)));
    assert!(!merges(&newcomer(&["node-1:7000"], 0)));
    meet(&mut elder(0), &mut node, MET_MS);
    assert!(!merges(&restarted(&node)));
}

#[test]
fn who_was_told_only_of_itself_answers_when_it_knows() {
    let mut b = newcomer(&["node-2:7000"], 0);
    b.tick(5);
    assert!(!is_ready(&b));
    b.engine.refused("node-2:7000", Some(PeerRefusal::Myself), at(10));
    b.tick(10);
    assert!(is_ready(&b));
}

#[test]
fn who_reaches_nobody_answers_after_a_while() {
    let begun_ms = 500;
    let mut b = newcomer(&["node-1:7000"], begun_ms);
    for ms in (begun_ms..begun_ms + TIMEOUT_MS).step_by(100) {
        b.tick(ms);
        for dial in b.engine.dials(at(ms)) {
            b.engine.refused(&dial.address, None, at(ms));
        }
        assert!(!is_ready(&b), "at {ms} ms");
    }
    b.tick(begun_ms + TIMEOUT_MS);
    assert!(is_ready(&b));
    // The node keeps answering when a peer appears later.
    let mut a = elder(KEYS);
    meet(&mut a, &mut b, 4_000);
    run(&mut a, &mut b, [1, 2], 4_000..4_050);
    assert!(is_ready(&b));
}

/// The process was held up and could reach nobody meanwhile, so the timeout starts again.
#[test]
fn who_was_held_up_is_given_its_time_again() {
    let mut b = newcomer(&["node-1:7000"], 0);
    b.tick(5);
    let late_ms = 4 * TIMEOUT_MS;
    b.tick(late_ms);
    assert!(!is_ready(&b));
    for ms in (late_ms..late_ms + TIMEOUT_MS).step_by(100) {
        b.tick(ms);
        assert!(!is_ready(&b), "at {ms} ms");
    }
    b.tick(late_ms + TIMEOUT_MS);
    assert!(is_ready(&b));
}

#[test]
fn a_newcomer_answers_when_it_has_everything() {
    let (mut a, mut b) = (elder(KEYS), newcomer(&["node-1:7000"], MET_MS));
    meet(&mut a, &mut b, MET_MS);
    let mut frames = 0;
    for ms in (MET_MS..MET_MS + TIMEOUT_MS).step_by(5) {
        a.tick(ms);
        b.tick(ms);
        while hand_over_one(&mut a, &mut b, 1, ms) {
            frames += 1;
            if is_ready(&b) {
                let missing = (0..KEYS).find(|number| b.value(&name(*number), ms) != "1");
                assert_eq!(missing, None, "it answers after {frames} frames");
                return;
            }
        }
        hand_over(&mut b, &mut a, 2, ms);
    }
    panic!("it never answers");
}

/// Two nodes have restarted without their data. What they learn from each other is not enough.
#[test]
fn a_newcomer_compares_itself_with_a_node_that_answers() {
    let mut mesh = Mesh::default();
    for node in [1, 2] {
        let seeds = vec!["node-3:7000".to_owned()];
        let settings =
            ReplicationSettings { seeds, node_timeout_ms: TIMEOUT_MS, ..settings(node, node) };
        mesh.join(Node::with(settings, MET_MS), MET_MS);
    }
    let mut elder = Node::new(3, 3, 1);
    (0..KEYS).for_each(|number| elder.count(&name(number), 0));
    elder.tick(5);
    elder.keyspace.refresh_fingerprints(usize::MAX);
    mesh.join(elder, MET_MS);
    for ms in (MET_MS..MET_MS + TIMEOUT_MS).step_by(50) {
        mesh.run(ms..ms + 50);
        for newcomer in mesh.nodes.iter().take(2).filter(|node| is_ready(node)) {
            assert_eq!(newcomer.value(&name(KEYS - 1), ms), "1", "it answers at {ms} ms");
        }
    }
    assert!(mesh.nodes.iter().all(is_ready));
}

/// A node sends no heartbeats while it merges an answer. If that took long, its peers would close
/// their connections.
#[test]
fn a_large_state_is_fetched_in_small_portions() {
    let (mut a, mut b) = (elder(KEYS), newcomer(&["node-1:7000"], MET_MS));
    meet(&mut a, &mut b, MET_MS);
    let mut sizes = Vec::new();
    let mut ms = MET_MS;
    while !is_ready(&b) {
        ms += 5;
        assert!(ms < MET_MS + TIMEOUT_MS, "it never answers");
        a.tick(ms);
        b.tick(ms);
        hand_over(&mut b, &mut a, 2, ms);
        while let Some(frame) = a.engine.next_frame(1) {
            let merged = b.engine.handles().progress.merged();
            deliver(&frame, &mut b, 1, ms);
            sizes.extend(
                (frame.kind() == KIND_STATES)
                    .then(|| (b.engine.handles().progress.merged() - merged) as usize),
            );
        }
    }
    assert_eq!(sizes.iter().sum::<usize>(), KEYS);
    assert!(sizes.iter().all(|states| *states <= 2_048), "{sizes:?}");
}

/// Otherwise the newcomer would count in a generation that has expired elsewhere, and the count
/// would vanish with it.
#[test]
fn what_a_newcomer_counts_on_what_has_just_expired_counts() {
    let (mut a, mut b) = (Node::new(1, 1, 1), newcomer(&["node-1:7000"], MET_MS));
    a.count(b"k", 0);
    let key = KeyRef::new(0, b"k");
    let mut keys = a.keyspace.open(key, Mode::Exclusive, at(0).wall_ms.get());
    assert!(keys.set_deadline(key, Some(at(MET_MS - 10).wall_ms.get())));
    drop(keys);
    a.tick(5);
    a.tick(MET_MS - 100);
    meet(&mut a, &mut b, MET_MS);
    let mut ms = MET_MS;
    while !is_ready(&b) {
        ms += 5;
        assert!(ms < MET_MS + TIMEOUT_MS, "it never answers");
        run(&mut a, &mut b, [1, 2], ms..ms + 1);
    }
    b.count(b"k", ms);
    run(&mut a, &mut b, [1, 2], ms + 5..ms + 100);
    assert_eq!([&a, &b].map(|node| node.value(b"k", ms + 100)), ["1", "1"]);
}

/// Each request takes half a second to be answered, so the round takes longer than a silent node is
/// waited for.
#[test]
fn a_long_round_is_waited_for() {
    let (mut a, mut b) = (elder(KEYS), newcomer(&["node-1:7000"], MET_MS));
    meet(&mut a, &mut b, MET_MS);
    let mut ms = MET_MS;
    while !is_ready(&b) {
        ms += 500;
        assert!(ms < 20_000, "it never answers");
        a.tick(ms);
        b.tick(ms);
        hand_over(&mut a, &mut b, 1, ms);
        hand_over(&mut b, &mut a, 2, ms);
    }
    assert!(ms > MET_MS + TIMEOUT_MS, "{ms}");
    assert_eq!((0..KEYS).find(|number| b.value(&name(*number), ms) != "1"), None);
}

#[test]
fn a_peer_that_is_asked_in_vain_is_given_up() {
    let (mut a, mut b) = (elder(1), newcomer(&["node-1:7000"], MET_MS));
    meet(&mut a, &mut b, MET_MS);
    let answers = (MET_MS..MET_MS + 40_000).step_by(5).find(|ms| {
        a.tick(*ms);
        b.tick(*ms);
        hand_over(&mut a, &mut b, 1, *ms);
        // Every request of B is lost, and its other messages arrive.
        while let Some(frame) = b.engine.next_frame(2) {
            if !matches!(ControlMessage::read(frame.payload()), Some(ControlMessage::Ask(_))) {
                deliver(&frame, &mut a, 2, *ms);
            }
        }
        is_ready(&b)
    });
    let after_ms = answers.expect("it answers") - MET_MS;
    assert!((30_000..32_000).contains(&after_ms), "{after_ms}");
}

#[test]
fn nodes_that_start_together_do_not_wait_for_each_other() {
    let seeds = || vec!["node-1:7000".to_owned(), "node-2:7000".to_owned()];
    let mut a = Node::with(ReplicationSettings { seeds: seeds(), ..settings(1, 1) }, 0);
    let mut b = Node::with(ReplicationSettings { seeds: seeds(), ..settings(2, 2) }, 0);
    meet(&mut a, &mut b, 0);
    run(&mut a, &mut b, [1, 2], 50..1_000);
    assert!(is_ready(&a) && is_ready(&b));
}

/// The running node is further away, so the two new ones reach each other first.
#[test]
fn new_nodes_do_not_trust_each_other_while_a_seed_may_still_answer() {
    let seeds = || (1..=3).map(|node| format!("node-{node}:7000")).collect();
    let new = |node| Node::with(ReplicationSettings { seeds: seeds(), ..settings(node, node) }, 0);
    let (mut a, mut b) = (new(1), new(2));
    meet(&mut a, &mut b, 0);
    run(&mut a, &mut b, [1, 2], 50..TIMEOUT_MS);
    assert!(!is_ready(&a) && !is_ready(&b));
    run(&mut a, &mut b, [1, 2], TIMEOUT_MS..TIMEOUT_MS + 200);
    assert!(is_ready(&a) && is_ready(&b));
}

#[test]
fn an_unfinished_fetch_is_shown_and_outlasts_a_restart() {
    let (mut a, mut b) = (elder(KEYS), newcomer(&["node-1:7000"], MET_MS));
    meet(&mut a, &mut b, MET_MS);
    let is_under_way = (MET_MS..2_000).step_by(5).any(|ms| {
        b.tick(ms);
        hand_over(&mut b, &mut a, 2, ms);
        hand_over_one(&mut a, &mut b, 1, ms);
        b.engine.handles().readiness.catch_up().is_some_and(|it| (30..70).contains(&it.percent))
    });
    assert!(is_under_way);
    let mut b = start_again(&b, 2_000);
    let answers = (2_000..30_000).step_by(100).find(|ms| {
        b.tick(*ms);
        is_ready(&b)
    });
    assert_eq!(answers, Some(2_000 + 6 * TIMEOUT_MS));
}

#[test]
fn who_was_removed_and_comes_back_answers_when_it_has_everything() {
    let (mut a, mut b) = (elder(1), newcomer(&[], MET_MS));
    meet(&mut a, &mut b, MET_MS);
    run(&mut a, &mut b, [1, 2], MET_MS..2_000);
    a.closed(&[1, 2], 2_000);
    b.closed(&[1, 2], 2_000);
    assert!(a.engine.forget(NodeId::new(2)));
    b.count(b"new", 2_001);
    assert!(is_ready(&b));
    assert!(matches!(dial(&mut b, &mut a, 3, 2_100), Err(PeerRefusal::Verdict(_))));
    for ms in (2_100..3_100).step_by(100) {
        b.tick(ms);
        assert!(!is_ready(&b), "at {ms} ms");
    }
    dial(&mut a, &mut b, 4, 3_100).expect("it may come");
    dial(&mut b, &mut a, 5, 3_100).expect("it may come");
    run(&mut a, &mut b, [4, 5], 3_100..3_400);
    assert!(is_ready(&b));
    assert_eq!([&name(0)[..], b"new"].map(|name| b.value(name, 3_400)), ["1", ""]);
}

/// Starts node 2 again, with the replica state that it had when it ended.
fn start_again(before: &Node, ms: u64) -> Node {
    let mut node = Node::with(before.engine.settings().clone(), ms);
    let memory = before.engine.replica_state();
    node.engine.resume(&node.keyspace, memory, at(ms)).expect("the same memory");
    node
}

/// Others have written since the node ended, and its clients must see those writes.
#[test]
fn a_node_that_kept_its_state_compares_with_a_peer_before_it_answers() {
    let (mut a, mut b) = (elder(1), newcomer(&["node-1:7000"], MET_MS));
    meet(&mut a, &mut b, MET_MS);
    run(&mut a, &mut b, [1, 2], MET_MS..2_000);
    a.closed(&[1, 2], 2_000);
    a.count(b"new", 2_000);
    let mut b = start_again(&b, 2_100);
    assert!(!is_ready(&b));
    dial(&mut a, &mut b, 3, 2_200).expect("it may come");
    dial(&mut b, &mut a, 4, 2_200).expect("it may come");
    run(&mut a, &mut b, [3, 4], 2_200..2_400);
    assert!(is_ready(&b));
    assert_eq!(b.value(b"new", 2_400), "1");
}

#[test]
fn a_node_that_kept_its_state_does_not_wait_long() {
    let (mut a, mut b) = (elder(1), newcomer(&["node-1:7000"], MET_MS));
    meet(&mut a, &mut b, MET_MS);
    run(&mut a, &mut b, [1, 2], MET_MS..2_000);
    let mut b = start_again(&b, 2_100);
    let answers = (2_100..9_000).step_by(100).find(|ms| {
        b.tick(*ms);
        is_ready(&b)
    });
    assert_eq!(answers, Some(3_100));
}

/// Commands get these handles when the process starts, before the node's state is read from disk.
#[test]
fn handles_of_an_engine_outlive_its_resumption() {
    let b = newcomer(&["node-1:7000"], MET_MS);
    let mut node = Node::with(b.engine.settings().clone(), 2_100);
    let before = (node.engine.handles().progress, node.engine.handles().collected);
    let (readiness, stalls) = (node.engine.handles().readiness, node.engine.handles().stalls);
    let (slot_table, role) =
        (node.engine.handles().slot_table, node.engine.leadership.primary_role().clone());
    node.engine.resume(&node.keyspace, b.engine.replica_state(), at(2_100)).expect("its state");
    assert!(Arc::ptr_eq(&before.0, &node.engine.handles().progress));
    assert!(Arc::ptr_eq(&before.1, &node.engine.handles().collected));
    assert!(Arc::ptr_eq(&readiness, &node.engine.handles().readiness));
    assert!(Arc::ptr_eq(&stalls, &node.engine.handles().stalls));
    assert!(Arc::ptr_eq(&slot_table, &node.engine.handles().slot_table));
    assert!(Arc::ptr_eq(&role, node.engine.leadership.primary_role()));
}

#[test]
fn a_slow_round_with_another_group_does_not_hold_up_the_own_data() {
    let mut mesh = Mesh::default();
    mesh.join(elder(100), MET_MS);
    let far = ReplicationSettings { group: "far".to_owned(), ..settings(3, 3) };
    mesh.join(Node::with(far, MET_MS), MET_MS);
    mesh.run(MET_MS..5_000);
    mesh.nodes.push(newcomer(&["node-1:7000"], 5_000));
    mesh.slow_down(1, 2, KIND_STATES);
    mesh.connect(1, 2, 5_000);
    mesh.run(5_000..5_500);
    mesh.connect(0, 2, 5_500);
    mesh.run(5_500..7_000);
    assert!(is_ready(&mesh.nodes[2]));
    assert_eq!(mesh.nodes[2].value(&name(99), 7_000), "1");
    assert!(mesh.speed_up(7_000) > 0, "the other group's answer was under way");
}

#[test]
fn a_node_that_restarts_before_it_has_met_anybody_still_waits() {
    for (has_data, wait_ms) in [(false, TIMEOUT_MS), (true, 1_000)] {
        let [mut before, mut node] = [0, 0].map(|ms| newcomer(&["node-1:7000"], ms));
        if has_data {
            before.count(b"views", 0);
            before.tick(0);
        }
        let state = before.engine.replica_state();
        node.engine.resume(&node.keyspace, state, at(0)).expect("its state");
        let ready_ms = (0..2 * TIMEOUT_MS).step_by(50).find(|ms| {
            node.tick(*ms);
            is_ready(&node)
        });
        assert_eq!(ready_ms, Some(wait_ms));
    }
}
