//! A node sends other groups little more than heartbeats, and they still confirm all that it needs.

use crate::engines::mesh::{Mesh, Sent};
use crate::engines::{Node, WINDOW_BYTES, at, deliver, hand_over, settings};
use headcount_base::{NodeId, key_slot};
use headcount_replication::message::{ControlMessage, KIND_BATCH, KIND_STATES};
use headcount_replication::{Copies, ReplicationSettings, Status};
use std::ops::Range;

/// By this time the rounds with which nodes begin have ended.
const BEGUN_MS: u64 = 12_000;
/// A key of the first group, which has all slots.
const KEY: &[u8] = b"views";

/// Starts two nodes of the first group, and then `remote` nodes of another.
fn two_groups(remote: u32, window_bytes: usize) -> Mesh {
    let mut mesh = Mesh::default();
    for node in 1..=2 + remote {
        let group = if node <= 2 { "main" } else { "b" }.to_owned();
        let settings = ReplicationSettings { group, window_bytes, ..settings(node, node) };
        mesh.join(Node::with(settings, 0), 0);
    }
    run(&mut mesh, 0..BEGUN_MS);
    mesh
}

fn run(mesh: &mut Mesh, times_ms: Range<u64>) -> Vec<Sent> {
    times_ms.step_by(5).flat_map(|ms| mesh.step_and_list(ms)).collect()
}

/// Has the first node count every 5 ms.
fn count_during(mesh: &mut Mesh, times_ms: Range<u64>) -> Vec<Sent> {
    let step = |ms| {
        mesh.nodes[0].count(KEY, ms);
        mesh.step_and_list(ms)
    };
    times_ms.step_by(5).flat_map(step).collect()
}

fn between(sent: &[Sent], from: usize, to: usize) -> impl Iterator<Item = &Sent> {
    sent.iter().filter(move |sent| (sent.from, sent.to) == (from, to))
}

fn is_report(sent: &&Sent) -> bool {
    matches!(sent.message(), Some(ControlMessage::VersionReport(_)))
}

fn is_batch(sent: &&Sent) -> bool {
    sent.frame.kind() == KIND_BATCH
}

fn status(mesh: &Mesh, node: usize, ms: u64) -> Status {
    mesh.nodes[node].engine.status(at(ms))
}

#[test]
fn another_group_gets_a_few_frames_a_second_and_no_batch() {
    let mut mesh = two_groups(1, WINDOW_BYTES);
    let sent = count_during(&mut mesh, BEGUN_MS..BEGUN_MS + 2_000);
    assert_eq!(between(&sent, 0, 1).filter(is_batch).count(), 400);
    assert_eq!(between(&sent, 0, 2).filter(is_batch).count(), 0);
    for (from, to) in [(0, 2), (2, 0)] {
        assert!(between(&sent, from, to).filter(is_report).count() <= 2);
        assert!(between(&sent, from, to).count() <= 30);
    }
}

#[test]
fn another_group_does_not_lag_for_keys_that_it_does_not_keep() {
    let mut mesh = two_groups(1, WINDOW_BYTES);
    count_during(&mut mesh, BEGUN_MS..BEGUN_MS + 100);
    let peers = status(&mesh, 0, BEGUN_MS + 100).peers;
    assert!(peers[0].unconfirmed_batches > 0);
    assert_eq!((peers[1].unconfirmed_batches, peers[1].lag_ms), (0, 0));
}

#[test]
fn a_client_that_waits_does_not_trouble_other_groups() {
    let mut mesh = two_groups(1, WINDOW_BYTES);
    let progress = mesh.nodes[0].engine.handles().progress;
    run(&mut mesh, BEGUN_MS..BEGUN_MS + 100);
    mesh.nodes[0].count(KEY, BEGUN_MS + 100);
    let drain = progress.ticket();
    progress.note_awaited();
    let sent = run(&mut mesh, BEGUN_MS + 100..BEGUN_MS + 115);
    assert_eq!(progress.confirmed_by(drain, Copies::Nodes), 1);
    assert_eq!(between(&sent, 0, 2).chain(between(&sent, 2, 0)).count(), 0);
}

/// A key of another group stands for all that other groups need, such as function libraries.
#[test]
fn what_another_group_needs_is_sent_and_confirmed_at_once() {
    let mut mesh = two_groups(1, WINDOW_BYTES);
    let (first, slots) = (&mut mesh.nodes[0], [key_slot(b"remote")].into_iter().collect());
    first.engine.assign_slots(&first.keyspace, &slots, "b", at(BEGUN_MS)).expect("no move");
    let ms = BEGUN_MS + 2_100;
    count_during(&mut mesh, BEGUN_MS..ms);
    let rounds = status(&mesh, 2, ms).sync_rounds;
    let progress = mesh.nodes[0].engine.handles().progress;
    mesh.nodes[0].count(b"remote", ms);
    let drain = progress.ticket();
    progress.note_awaited();
    count_during(&mut mesh, ms..ms + 5);
    assert_eq!(mesh.nodes[2].value(b"remote", ms), "1");
    assert!(progress.lacks(NodeId::new(3), drain));
    count_during(&mut mesh, ms + 5..ms + 10);
    assert!(!progress.lacks(NodeId::new(3), drain));
    assert_eq!(status(&mesh, 2, ms).sync_rounds, rounds, "the earlier batches left no gap");
}

#[test]
fn empty_batches_that_have_left_the_window_leave_no_gap() {
    let mut mesh = two_groups(1, 2_000);
    let rounds = status(&mesh, 2, BEGUN_MS).sync_rounds;
    count_during(&mut mesh, BEGUN_MS..BEGUN_MS + 2_000);
    assert_eq!(status(&mesh, 2, BEGUN_MS + 2_000).sync_rounds, rounds);
}

#[test]
fn a_batch_for_another_group_that_has_left_the_window_is_pulled() {
    let mut mesh = two_groups(1, 1);
    let (first, slots) = (&mut mesh.nodes[0], [key_slot(b"remote")].into_iter().collect());
    first.engine.assign_slots(&first.keyspace, &slots, "b", at(BEGUN_MS)).expect("no move");
    let ms = BEGUN_MS + 2_000;
    run(&mut mesh, BEGUN_MS..ms);
    let rounds = status(&mesh, 2, ms).sync_rounds;
    mesh.nodes[0].count(b"remote", ms);
    count_during(&mut mesh, ms..ms + 1_500);
    assert!(status(&mesh, 2, ms).sync_rounds > rounds);
}

#[test]
fn other_groups_get_reports_in_turn_and_tombstones_wait_for_all() {
    let mut mesh = two_groups(20, WINDOW_BYTES);
    let sent = count_during(&mut mesh, BEGUN_MS..BEGUN_MS + 4_000);
    let reports = |to| between(&sent, 0, to).filter(is_report).count();
    assert!((2..22).map(reports).sum::<usize>() <= 4 * 16);
    assert!((2..22).all(|to| reports(to) >= 2));

    mesh.nodes[0].delete(KEY, BEGUN_MS + 4_000);
    mesh.cut(0, 21, BEGUN_MS + 4_000);
    run(&mut mesh, BEGUN_MS + 4_000..BEGUN_MS + 9_000);
    assert_eq!(mesh.nodes[1].tombstones(BEGUN_MS + 9_000), 1);
    mesh.connect(0, 21, BEGUN_MS + 9_000);
    run(&mut mesh, BEGUN_MS + 9_000..BEGUN_MS + 15_000);
    assert_eq!([0, 1].map(|node| mesh.nodes[node].tombstones(BEGUN_MS + 15_000)), [0, 0]);
}

#[test]
fn batches_are_dropped_without_reports_of_other_groups() {
    let mut mesh = two_groups(1, WINDOW_BYTES);
    let (first, remote) = (
        mesh.nodes[0].engine.peers.outgoing_ids().collect::<Vec<_>>(),
        mesh.nodes[2].engine.peers.outgoing_ids().collect::<Vec<_>>(),
    );
    mesh.nodes[0].count(KEY, BEGUN_MS);
    for ms in (BEGUN_MS..BEGUN_MS + 3_000).step_by(50) {
        mesh.nodes.iter_mut().for_each(|node| node.tick(ms));
        let [a, b, c] = &mut mesh.nodes[..] else { panic!("three nodes") };
        hand_over(a, b, first[0].1, ms);
        hand_over(a, c, first[1].1, ms);
        let back = b.engine.peers.outgoing_ids().collect::<Vec<_>>()[0].1;
        hand_over(b, a, back, ms);
        let frames = std::iter::from_fn(|| c.engine.next_frame(remote[0].1));
        let sent: Vec<Sent> = frames.map(|frame| Sent { from: 2, to: 0, frame }).collect();
        for sent in sent.iter().filter(|sent| !is_report(sent)) {
            deliver(&sent.frame, a, remote[0].1, ms);
        }
    }
    assert_eq!(status(&mesh, 0, BEGUN_MS + 3_000).window_bytes, 0);
}

/// The new group's round with the first node stalls, so the move does not end.
#[test]
fn nodes_that_wait_for_a_move_sleep_until_a_report_arrives() {
    let mut mesh = two_groups(1, WINDOW_BYTES);
    mesh.slow_down(0, 2, KIND_STATES);
    let (first, slots) = (&mut mesh.nodes[0], [key_slot(KEY)].into_iter().collect());
    first.engine.assign_slots(&first.keyspace, &slots, "b", at(BEGUN_MS)).expect("no move");
    mesh.run_on_demand(BEGUN_MS..BEGUN_MS + 200);
    assert!(mesh.nodes[1].engine.membership.slot_map().is_moving());
    assert!(mesh.nodes[1].engine.next_wake_ms() > at(BEGUN_MS + 205).mono_ms);
    mesh.speed_up(BEGUN_MS + 200);
    mesh.run_on_demand(BEGUN_MS + 200..BEGUN_MS + 400);
    assert!(!mesh.nodes[1].engine.membership.slot_map().is_moving());
}

/// The other group never gets the numbers of the last batches of a node that has died.
#[test]
fn a_dead_node_causes_one_round_in_another_group() {
    let mut mesh = two_groups(1, WINDOW_BYTES);
    count_during(&mut mesh, BEGUN_MS..BEGUN_MS + 100);
    mesh.cut_off(0, BEGUN_MS + 100);
    let before = status(&mesh, 2, BEGUN_MS).sync_rounds;
    run(&mut mesh, BEGUN_MS + 100..BEGUN_MS + 30_000);
    assert_eq!(status(&mesh, 2, BEGUN_MS + 30_000).sync_rounds, before + 1);
}
