//! State that lacks what the cluster has collected is never merged, and no node gives up the only
//! copy of its keys (R8).

use crate::engines::mesh::Mesh;
use crate::engines::{Disk, Node, WINDOW_BYTES, at, settings};
use headcount_base::NodeId;
use headcount_replication::{Copies, ReplicationSettings, Standoff};

const KEYS: &[&[u8]] = &[b"kept", b"deleted"];

/// Three nodes that have counted once in both keys, at 3,000 ms.
fn three() -> Mesh {
    let mut mesh = Mesh::default();
    (1..=3).for_each(|id| mesh.join(Node::new(id, id, WINDOW_BYTES), 0));
    mesh.run(0..500);
    KEYS.iter().for_each(|key| mesh.nodes[0].count(key, 500));
    mesh.run(500..3_000);
    mesh
}

/// Has all nodes dial each other twice a second, as they do by themselves.
fn run_dialling(mesh: &mut Mesh, times_ms: std::ops::Range<u64>) {
    for ms in times_ms.step_by(500) {
        let count = mesh.nodes.len();
        for (from, to) in (0..count).flat_map(|from| (0..count).map(move |to| (from, to))) {
            let status = mesh.nodes[from].engine.status(at(ms));
            let id = mesh.nodes[to].engine.settings().node;
            if from != to && !status.peers.iter().any(|it| it.node == id && it.is_reached()) {
                let _ = mesh.dial(from, to, ms);
            }
        }
        mesh.run(ms..ms + 500);
    }
}

fn values(mesh: &Mesh, key: &[u8], ms: u64) -> Vec<String> {
    mesh.nodes.iter().map(|node| node.value(key, ms)).collect()
}

fn standoff(mesh: &Mesh, node: usize, ms: u64) -> Option<Standoff> {
    mesh.nodes[node].engine.status(at(ms)).standoff
}

fn has_given_up(mesh: &Mesh, node: usize, ms: u64) -> bool {
    mesh.nodes[node].engine.status(at(ms)).gave_up_ms.is_some()
}

fn forget(mesh: &mut Mesh, on: usize, node: u32) {
    assert!(mesh.nodes[on].engine.forget(NodeId::new(node)));
}

/// Stops all nodes, and starts each from a disk.
fn start_all_from(mesh: &mut Mesh, disks: [&Disk; 3], ms: u64) {
    for (id, disk) in (1..).zip(disks) {
        let settings = ReplicationSettings { epoch: 100 + id, ..settings(id, id) };
        mesh.nodes[id as usize - 1] = Node::restore(settings, disk, ms);
    }
}

#[test]
fn a_removed_node_joins_empty_and_no_peer_confirms_what_it_gave_up() {
    let mut mesh = three();
    mesh.cut_off(2, 3_000);
    mesh.nodes[2].count(b"kept", 3_000);
    let progress = mesh.nodes[2].engine.handles().progress;
    let given_up = progress.ticket();
    forget(&mut mesh, 0, 3);
    mesh.nodes[0].delete(b"deleted", 3_000);
    mesh.run(3_000..8_000);
    run_dialling(&mut mesh, 8_000..14_000);
    assert_eq!(
        (values(&mesh, b"kept", 14_000), values(&mesh, b"deleted", 14_000)),
        (vec!["1".to_owned(); 3], vec![String::new(); 3])
    );
    assert_eq!([0, 1, 2].map(|node| has_given_up(&mesh, node, 14_000)), [false, false, true]);
    mesh.nodes[2].count(b"kept", 14_000);
    let later = progress.ticket();
    mesh.run(14_000..15_000);
    assert_eq!([given_up, later].map(|it| progress.confirmed_by(it, Copies::Nodes)), [0, 2]);
}

/// No node has seen another one restart, so only the stored version vectors can tell.
#[test]
fn an_old_disk_is_given_up_only_if_it_lacks_a_collected_deletion() {
    for deletes in [true, false] {
        let mut mesh = three();
        let old = mesh.nodes[2].persist(KEYS);
        mesh.nodes[0].count(b"kept", 3_000);
        if deletes {
            mesh.nodes[0].delete(b"deleted", 3_000);
        }
        mesh.run(3_000..8_000);
        let [first, second] = [0, 1].map(|node| mesh.nodes[node].persist(KEYS));
        start_all_from(&mut mesh, [&first, &second, &old], 8_000);
        run_dialling(&mut mesh, 8_000..16_000);
        assert_eq!(values(&mesh, b"kept", 16_000), ["2"; 3]);
        assert_eq!(values(&mesh, b"deleted", 16_000), [if deletes { "" } else { "1" }; 3]);
        assert_eq!(
            [0, 1, 2].map(|node| has_given_up(&mesh, node, 16_000)),
            [false, false, deletes]
        );
    }
}

#[test]
fn disks_of_different_times_end_with_the_data_of_the_latest() {
    for order in [[0, 1, 2], [2, 1, 0], [1, 2, 0]] {
        let (mut mesh, mut disks) = (three(), [None, None, None]);
        for (node, ms) in order.into_iter().zip([3_000, 8_000, 13_000]) {
            mesh.nodes[0].count(b"kept", ms);
            mesh.nodes[1].count(b"deleted", ms);
            mesh.nodes[1].delete(b"deleted", ms);
            mesh.run(ms..ms + 5_000);
            disks[node] = Some(mesh.nodes[node].persist(KEYS));
        }
        start_all_from(&mut mesh, disks.each_ref().map(|it| it.as_ref().expect("a disk")), 18_000);
        run_dialling(&mut mesh, 18_000..32_000);
        assert_eq!(values(&mesh, b"kept", 32_000), ["4"; 3], "{order:?}");
        assert_eq!(values(&mesh, b"deleted", 32_000), [""; 3], "{order:?}");
        assert!(!has_given_up(&mesh, order[2], 32_000));
    }
}

#[test]
fn a_new_node_that_meets_an_old_disk_first_passes_nothing_on() {
    let mut mesh = three();
    let old = mesh.nodes[2].persist(KEYS);
    mesh.nodes[0].delete(b"deleted", 3_000);
    mesh.run(3_000..8_000);
    let [first, second] = [0, 1].map(|node| mesh.nodes[node].persist(KEYS));
    start_all_from(&mut mesh, [&first, &second, &old], 8_000);
    mesh.nodes.push(Node::with(settings(4, 4), 8_000));
    mesh.connect(3, 2, 8_000);
    mesh.connect(3, 0, 8_000);
    mesh.run(8_000..9_000);
    run_dialling(&mut mesh, 9_000..20_000);
    assert_eq!(
        (values(&mesh, b"kept", 20_000), values(&mesh, b"deleted", 20_000)),
        (vec!["1".to_owned(); 4], vec![String::new(); 4])
    );
}

#[test]
fn a_node_with_data_of_its_own_merges() {
    let mut mesh = three();
    mesh.nodes[0].delete(b"deleted", 3_000);
    mesh.nodes.push(Node::with(settings(4, 4), 3_000));
    KEYS.iter().for_each(|key| mesh.nodes[3].count(key, 3_000));
    mesh.nodes[3].delete(b"deleted", 3_000);
    mesh.run(3_000..8_000);
    run_dialling(&mut mesh, 8_000..14_000);
    assert_eq!(values(&mesh, b"kept", 14_000), ["2"; 4]);
}

#[test]
fn sides_that_have_removed_each_other_keep_their_data() {
    let mut mesh = three();
    mesh.cut_off(2, 3_000);
    [(0, 3), (2, 1), (2, 2)].into_iter().for_each(|(on, node)| forget(&mut mesh, on, node));
    mesh.nodes[2].count(b"kept", 3_000);
    mesh.run(3_000..5_000);
    run_dialling(&mut mesh, 5_000..12_000);
    assert_eq!(values(&mesh, b"kept", 12_000), ["1", "1", "2"]);
    for node in 0..3 {
        assert!(matches!(standoff(&mesh, node, 12_000), Some(Standoff::Apart(_))), "{node}");
    }
}

#[test]
fn a_node_keeps_its_keys_if_one_that_never_fetched_them_has_removed_it() {
    let mut mesh = Mesh::default();
    mesh.join(Node::new(1, 1, WINDOW_BYTES), 0);
    mesh.nodes[0].count(b"kept", 0);
    mesh.run(0..2_000);
    mesh.join(Node::with(settings(2, 2), 2_000), 2_000);
    mesh.cut_off(0, 2_000);
    forget(&mut mesh, 1, 1);
    run_dialling(&mut mesh, 2_000..12_000);
    assert_eq!(values(&mesh, b"kept", 12_000), ["1", ""]);
    assert_eq!(standoff(&mesh, 0, 12_000), Some(Standoff::OnlyCopy));
}

#[test]
fn a_node_whose_address_another_one_has_taken_is_removed() {
    let mut mesh = three();
    let settings = ReplicationSettings { address: settings(3, 3).address, ..settings(4, 4) };
    mesh.restart(2, Node::with(settings, 3_000), 3_000);
    run_dialling(&mut mesh, 3_000..60_000);
    let peers = |mesh: &Mesh| mesh.nodes[0].engine.peers.count();
    assert_eq!(peers(&mesh), 3);
    mesh.run(60_000..70_000);
    assert_eq!(peers(&mesh), 2);
}

#[test]
fn a_node_refuses_clients_until_cluster_reset_has_emptied_it() {
    let mut mesh = three();
    let node = &mut mesh.nodes[2];
    let readiness = node.engine.handles().readiness;
    node.engine.reset(&node.keyspace, false, at(3_000));
    mesh.run(3_000..3_200);
    assert!(!readiness.is_ready());
    mesh.run(3_200..3_500);
    assert!(readiness.is_ready());
    mesh.nodes[2].count(b"kept", 3_500);
    mesh.run(3_500..5_000);
    assert_eq!(mesh.nodes[2].value(b"kept", 5_000), "1");
}

#[test]
fn nodes_that_have_each_removed_the_next_do_not_all_give_up() {
    let mut mesh = three();
    (0..3).for_each(|node| mesh.cut_off(node, 3_000));
    [(0, 2), (1, 3), (2, 1)].into_iter().for_each(|(on, node)| forget(&mut mesh, on, node));
    run_dialling(&mut mesh, 3_000..20_000);
    assert_eq!(values(&mesh, b"kept", 20_000), ["1"; 3]);
}
