//! Nodes join or restart while slots change hands, and a link between the groups is slow.

use crate::engines::mesh::Mesh;
use crate::engines::{Node, at, settings};
use headcount_base::key_slot;
use headcount_replication::message::{KIND_BATCH, KIND_STATES};
use headcount_replication::{ReplicationSettings, Sender};

const KEY: &[u8] = b"views";
const OLD: usize = 0;
const NEW: usize = 1;

fn of_new_group(node: u32, memory: u32, ms: u64) -> Node {
    Node::with(ReplicationSettings { group: "b".to_owned(), ..settings(node, memory) }, ms)
}

/// What a client reads on a node; `None` if the node does not execute the command itself.
fn read(mesh: &Mesh, node: usize, ms: u64) -> Option<String> {
    let node = &mesh.nodes[node];
    node.engine
        .handles()
        .slot_table
        .answers(key_slot(KEY), Sender::Client)
        .then(|| node.value(KEY, ms))
}

/// Moves a counter of 1 until the new group answers, and returns the time.
fn until_handed_over() -> (Mesh, u64) {
    let mut mesh = Mesh::default();
    mesh.join(Node::with(settings(1, 1), 0), 0);
    mesh.join(of_new_group(2, 2, 0), 0);
    mesh.nodes[OLD].count(KEY, 0);
    mesh.run(0..3_000);
    let (old, slots) = (&mut mesh.nodes[OLD], [key_slot(KEY)].into_iter().collect());
    old.engine.assign_slots(&old.keyspace, &slots, "b", at(3_000)).expect("no other move");
    let ms = (3_000..9_000).step_by(5).find(|ms| {
        mesh.step(*ms);
        read(&mesh, NEW, *ms).is_some()
    });
    assert!(mesh.nodes.iter().all(|node| node.engine.membership.slot_map().is_moving()));
    (mesh, ms.expect("a hand-over"))
}

#[test]
fn the_new_group_goes_on_answering_when_a_join_interrupts_the_move() {
    let (mut mesh, ms) = until_handed_over();
    mesh.slow_down(NEW, OLD, KIND_BATCH);
    mesh.nodes[NEW].count(KEY, ms);
    mesh.run(ms..ms + 100);
    // The new member reaches only one node, so the move cannot go on.
    mesh.nodes.push(of_new_group(3, 3, ms + 100));
    mesh.connect(OLD, 2, ms + 100);
    for ms in (ms + 100..ms + 3_000).step_by(50) {
        mesh.run(ms..ms + 50);
        assert_eq!([OLD, NEW].map(|node| read(&mesh, node, ms)), [None, Some("2".to_owned())]);
    }
}

#[test]
fn a_restarted_node_of_the_new_group_answers_only_once_it_has_copied_the_keys_again() {
    let (mut mesh, ms) = until_handed_over();
    mesh.restart(NEW, of_new_group(2, 20, ms), ms);
    mesh.run(ms..ms + 100);
    mesh.slow_down(OLD, NEW, KIND_STATES);
    mesh.connect(OLD, NEW, ms + 100);
    for ms in (ms + 100..ms + 25_000).step_by(50) {
        mesh.run(ms..ms + 50);
        assert_eq!([OLD, NEW].map(|node| read(&mesh, node, ms)), [None, None]);
    }
    mesh.speed_up(ms + 25_000);
    mesh.run(ms + 25_000..ms + 27_000);
    let shown = [OLD, NEW].map(|node| read(&mesh, node, ms + 27_000));
    assert_eq!(shown, [None, Some("1".to_owned())]);
}

#[test]
fn an_old_group_that_has_lost_its_keys_does_not_answer_while_it_copies_them() {
    let (mut mesh, ms) = until_handed_over();
    mesh.restart(OLD, Node::with(settings(1, 10), ms), ms);
    mesh.slow_down(NEW, OLD, KIND_STATES);
    mesh.connect(OLD, NEW, ms);
    mesh.run(ms..ms + 300);
    for ms in (ms + 300..ms + 3_000).step_by(50) {
        mesh.run(ms..ms + 50);
        assert_ne!(read(&mesh, OLD, ms).as_deref(), Some(""));
    }
}
