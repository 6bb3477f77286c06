//! A large flush takes many steps, and deletes exactly what was written before it.

use crate::engines::mesh::Mesh;
use crate::engines::{Node, WINDOW_BYTES, at};
use headcount_store::{Mode, Scope};

const KEYS: usize = 31_000;

fn name(number: usize) -> Vec<u8> {
    format!("k{number}").into_bytes()
}

fn len(node: &Node) -> usize {
    node.keyspace.open(Scope::Scan, Mode::Shared, 0).listing().len(0)
}

#[test]
fn writes_during_a_flush_stay_and_find_nothing() {
    let mut mesh = Mesh::default();
    (1..=2).for_each(|node| mesh.join(Node::new(node, node, 100 * WINDOW_BYTES), 0));
    mesh.run(0..2_000);
    (0..KEYS).for_each(|number| mesh.nodes[0].count(&name(number), 2_000));
    mesh.run(2_000..2_100);
    let missing = mesh.nodes[0].value(b"missing", 2_100);
    assert!(
        mesh.nodes[0]
            .keyspace
            .open(Scope::All(&[]), Mode::Exclusive, at(2_100).wall_ms.get())
            .databases()
            .flush_in_steps(&[0])
    );
    let mut steps = 0;
    while mesh.nodes[0].keyspace.is_flushing() {
        let (ms, before) = (2_100 + 5 * steps as u64, len(&mesh.nodes[0]));
        assert_eq!(mesh.nodes[0].value(&name(KEYS - 1 - steps), ms), missing);
        (0..2).for_each(|node| mesh.nodes[node].count(&name(2 * steps + node), ms));
        mesh.step(ms);
        assert!(len(&mesh.nodes[0]) + KEYS / 4 > before, "a long step");
        steps += 1;
    }
    mesh.run(3_000..9_000);
    for node in &mesh.nodes {
        assert_eq!((len(node), node.tombstones(9_000)), (2 * steps, 0));
        assert!((0..2 * steps).all(|number| node.value(&name(number), 9_000) == "1"));
    }
}

#[test]
fn a_step_ends_within_a_shard() {
    let node = Node::new(1, 1, WINDOW_BYTES);
    (0..KEYS).for_each(|number| node.count(&name(number), 0));
    let (store, now_ms) = (&node.keyspace, at(0).wall_ms);
    assert!(
        store.open(Scope::All(&[]), Mode::Exclusive, now_ms.get()).databases().flush_in_steps(&[0])
    );
    for steps in 1..100 {
        store.flusher().flush_some(3, now_ms.get());
        assert_eq!(len(&node), KEYS - 3 * steps);
    }
}
