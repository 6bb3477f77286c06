//! Members that are removed, and return while another one is away, or never.

use crate::engines::mesh::Mesh;
use crate::engines::{Node, WINDOW_BYTES, at, settings};
use headcount_base::NodeId;
use headcount_replication::{PeerRefusal, ReplicationSettings};

/// The node that is cut off until it is removed.
const LOST: usize = 3;
/// The member that is away when the lost one returns.
const AWAY: usize = 2;

/// Four nodes that have counted once each. Then one is cut off with a count that it has sent but
/// that has reached nobody.
fn cut_off() -> Mesh {
    let mut mesh = Mesh::default();
    (1..=4).for_each(|node| mesh.join(Node::new(node, node, WINDOW_BYTES), 0));
    mesh.nodes.iter().for_each(|node| node.count(b"k", 50));
    mesh.run(50..2_000);
    mesh.nodes[LOST].count(b"k", 2_000);
    mesh.nodes[LOST].tick(2_005);
    mesh.cut_off(LOST, 2_010);
    mesh.run(2_050..3_000);
    mesh
}

/// Has the members remove the lost node, and returns their answer when it dials one of them.
fn return_removed(mesh: &mut Mesh, ms: u64) -> Result<(), PeerRefusal> {
    let lost = mesh.nodes[LOST].engine.settings().node;
    assert!(mesh.nodes[0].engine.administration().forget(lost));
    mesh.run(ms..ms + 1_000);
    mesh.dial(LOST, 0, ms + 1_000)
}

fn awaited(mesh: &Mesh, ms: u64) -> Vec<u32> {
    let Node { engine, keyspace } = &mesh.nodes[LOST];
    engine.inspection().status(keyspace, at(ms)).awaited.into_iter().map(NodeId::get).collect()
}

fn values(mesh: &Mesh, nodes: &[usize], ms: u64) -> Vec<String> {
    nodes.iter().map(|node| mesh.nodes[*node].value(b"k", ms)).collect()
}

#[test]
fn a_removed_node_rejoins_while_a_member_is_away() {
    let mut mesh = cut_off();
    mesh.cut_off(AWAY, 3_000);
    let refused = return_removed(&mut mesh, 3_000);
    assert!(matches!(refused, Err(PeerRefusal::Awaiting(_))), "{refused:?}");
    assert_eq!(awaited(&mesh, 4_000), [0_u32; 0]);
    (0..2).for_each(|member| mesh.connect(LOST, member, 4_100));
    mesh.run(4_100..6_000);
    assert_eq!(values(&mesh, &[0, 1, LOST], 6_000), ["5", "5", "5"]);
    (0..4).filter(|other| *other != AWAY).for_each(|other| mesh.connect(AWAY, other, 6_000));
    mesh.run(6_000..9_000);
    assert_eq!(values(&mesh, &[0, 1, AWAY, LOST], 9_000), ["5", "5", "5", "5"]);
}

/// The member that is away has met the lost node after the others had heard the last of it, so the
/// count arrives twice.
#[test]
fn a_removed_node_does_not_wait_for_a_member_that_has_more() {
    let mut mesh = cut_off();
    mesh.cut_off(AWAY, 3_000);
    mesh.connect(LOST, AWAY, 3_000);
    mesh.run(3_000..4_000);
    assert_eq!(values(&mesh, &[AWAY], 4_000), ["5"]);
    mesh.cut_off(AWAY, 4_000);
    let refused = return_removed(&mut mesh, 4_000);
    assert!(matches!(refused, Err(PeerRefusal::Awaiting(_))), "{refused:?}");
    assert_eq!(awaited(&mesh, 5_000), [0_u32; 0]);
    (0..2).for_each(|member| mesh.connect(LOST, member, 5_100));
    mesh.run(5_100..7_000);
    assert_eq!(values(&mesh, &[0, 1, LOST], 7_000), ["5", "5", "5"]);
    (0..4).filter(|other| *other != AWAY).for_each(|other| mesh.connect(AWAY, other, 7_000));
    mesh.run(7_000..10_000);
    assert_eq!(values(&mesh, &[0, 1, AWAY, LOST], 10_000), ["5", "5", "5", "5"]);
}

/// Has the members remove the lost node at `ms` and collect their garbage. Then it rejoins, 10
/// seconds later.
fn rejoin(mesh: &mut Mesh, ms: u64) {
    let lost = mesh.nodes[LOST].engine.settings().node;
    assert!(mesh.nodes[0].engine.administration().forget(lost));
    mesh.run(ms..ms + 10_000);
    assert_eq!(mesh.nodes[0].tombstones(ms + 10_000), 0);
    assert!(mesh.dial(LOST, 0, ms + 10_000).is_err());
    (0..LOST).for_each(|member| mesh.connect(LOST, member, ms + 10_000));
    mesh.run(ms + 10_000..ms + 12_000);
}

/// A rate limiter is reset while one node is cut off. Its increment must not stay for ever.
#[test]
fn a_write_that_survives_a_deletion_keeps_the_deadline_of_another_node() {
    let mut mesh = Mesh::default();
    (1..=4).for_each(|node| mesh.join(Node::new(node, node, WINDOW_BYTES), 0));
    mesh.nodes[0].count(b"k", 50);
    mesh.nodes[0].expire(b"k", 50, 60_000);
    mesh.run(50..2_000);
    mesh.cut_off(LOST, 2_000);
    mesh.nodes[LOST].count(b"k", 2_000);
    mesh.nodes[0].delete(b"k", 2_000);
    rejoin(&mut mesh, 2_000);
    assert_eq!(values(&mesh, &[0, LOST], 60_000), ["1", "1"]);
    assert_eq!(values(&mesh, &[0, LOST], 60_100), ["", ""]);
}

#[test]
fn a_deadline_that_has_passed_ends_the_key_but_not_a_later_one() {
    let mut mesh = cut_off();
    mesh.nodes[LOST].count(b"later", 3_000);
    [&b"k"[..], b"later"].iter().for_each(|name| mesh.nodes[LOST].expire(name, 3_000, 100));
    mesh.nodes[0].count(b"later", 3_200);
    rejoin(&mut mesh, 3_200);
    assert_eq!(values(&mesh, &[0, LOST], 16_000), ["", ""]);
    assert_eq!([0, LOST].map(|node| mesh.nodes[node].value(b"later", 16_000)), ["1", "1"]);
}

/// The lost node has met a new one, which is gone before the members could meet it.
#[test]
fn a_removed_node_does_not_wait_for_ever_for_a_node_that_only_it_knows() {
    let mut mesh = cut_off();
    mesh.nodes.push(Node::new(5, 5, WINDOW_BYTES));
    mesh.connect(LOST, 4, 3_000);
    mesh.run(3_000..4_000);
    mesh.cut_off(4, 4_000);
    let incarnation = |mesh: &Mesh| mesh.nodes[LOST].engine.settings().incarnation;
    let before = incarnation(&mesh);
    assert!(return_removed(&mut mesh, 4_000).is_err());
    assert_eq!(incarnation(&mesh), before, "the members may yet meet it");
    mesh.run(5_000..15_000);
    assert!(mesh.dial(LOST, 0, 15_000).is_err());
    (0..LOST).for_each(|member| mesh.connect(LOST, member, 15_000));
    mesh.run(15_000..17_000);
    assert_eq!(values(&mesh, &[0, LOST], 17_000), ["5", "5"]);
}

/// At the newcomer it would get a view in which its own cluster is new, and has to be refused.
#[test]
fn a_removed_node_does_not_rejoin_at_a_newcomer_that_has_removed_it() {
    let mut mesh = cut_off();
    mesh.nodes.push(Node::new(5, 5, WINDOW_BYTES));
    // The newcomer meets the node, but does not get its view.
    assert!(mesh.dial(4, LOST, 3_000).is_ok());
    mesh.cut_off(4, 3_000);
    assert!(mesh.nodes[4].engine.administration().forget(NodeId::new(4)));
    let before = mesh.nodes[LOST].engine.settings().incarnation;
    for ms in [4_000, 20_000] {
        assert!(matches!(mesh.dial(LOST, 4, ms), Err(PeerRefusal::Removed(_))));
    }
    assert_eq!(mesh.nodes[LOST].engine.settings().incarnation, before);
}

#[test]
fn writes_that_wait_are_logged_once() {
    let mut mesh = cut_off();
    (0..1_000).for_each(|at| mesh.nodes[LOST].count(format!("key:{at}").as_bytes(), 3_000));
    mesh.nodes[LOST].engine.persistence().keep_journal();
    assert!(return_removed(&mut mesh, 3_000).is_err());
    let node = &mut mesh.nodes[LOST];
    let mut logged = |ms| {
        node.count(b"k", ms);
        node.tick(ms);
        let group =
            node.engine.persistence().take_record_group(&node.keyspace, at(ms)).expect("records");
        group.records.iter().map(|record| record.payload.len()).sum::<usize>()
    };
    let (first, second) = (logged(4_100), logged(4_200));
    assert!(first > 20_000 && second < 1_000, "{first} and {second} bytes");
}

/// The second of two nodes loses its disk and is started again at its address. Half of the members
/// may not always remove the others, so the first could wait for the lost one for ever.
#[test]
fn a_node_whose_address_another_one_has_taken_is_removed() {
    for [stays, lost, new] in [[1, 2, 3], [2, 1, 3]] {
        let mut mesh = Mesh::default();
        let forget_after_ms = 1 << 40;
        let start =
            |node| Node::with(ReplicationSettings { forget_after_ms, ..settings(node, node) }, 0);
        [stays, lost].into_iter().for_each(|node| mesh.join(start(node), 0));
        mesh.run(50..3_000);
        mesh.nodes[0].count(b"k", 3_000);
        let address = mesh.nodes[1].engine.settings().address.clone();
        let again = ReplicationSettings { forget_after_ms, address, ..settings(new, new) };
        mesh.restart(1, Node::with(again, 3_000), 3_000);
        mesh.connect(0, 1, 3_000);
        let peers = |mesh: &Mesh, ms| {
            let Node { engine, keyspace } = &mesh.nodes[0];
            let peers = engine.inspection().status(keyspace, at(ms)).peers;
            peers.iter().map(|peer| peer.node.get()).collect::<Vec<u32>>()
        };
        mesh.run(3_000..50_000);
        assert_eq!(peers(&mesh, 50_000).len(), 2, "it may have moved, and come back");
        mesh.run(50_000..70_000);
        assert_eq!(peers(&mesh, 70_000), [new]);
        assert_eq!(values(&mesh, &[0, 1], 70_000), ["1", "1"]);
    }
}

/// The member must not take itself for a newcomer that has brought in deleted data. The node that
/// it would rejoin at may be without data itself.
#[test]
fn a_member_keeps_its_data_when_another_is_removed_right_after_they_agreed() {
    let mut mesh = Mesh::default();
    (1..=3).for_each(|node| mesh.join(Node::new(node, node, WINDOW_BYTES), 0));
    mesh.run(50..700);
    let Node { engine, keyspace } = &mesh.nodes[2];
    assert!(engine.inspection().status(keyspace, at(700)).view_agreed);
    (0..3).for_each(|node| mesh.cut_off(node, 700));
    mesh.nodes.push(Node::new(4, 4, WINDOW_BYTES));
    mesh.connect(3, 1, 700);
    mesh.run(700..800);
    assert!(mesh.nodes[3].engine.administration().forget(NodeId::new(1)));
    mesh.connect(3, 2, 800);
    mesh.run(800..900);
    assert!(!mesh.nodes[2].engine.handshakes().greeting().is_outdated);
}
