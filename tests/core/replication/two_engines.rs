//! Two engines, whose messages a test delivers one by one.

use crate::engines::mesh::Mesh;
use crate::engines::{Node, WINDOW_BYTES, at, dial, hand_over, run, settings};
use headcount_replication::{Copies, FrameReader, InputFault, ReplicationSettings};

/// Returns how many tombstones two nodes still have, five minutes after one of them crashed, was
/// restarted and a key was deleted. With a `gap`, the other node had a batch of the crashed one but
/// not those before it.
fn waiting_after_a_crash(gap: bool) -> u64 {
    let mut a = Node::new(1, 1, if gap { 1 } else { WINDOW_BYTES });
    let mut b = Node::new(2, 2, WINDOW_BYTES);
    dial(&mut b, &mut a, 2, 0).expect("b may come");
    for ms in [5, 10, 1_100, 1_105] {
        a.count(format!("k{ms}").as_bytes(), ms);
        a.tick(ms);
    }
    dial(&mut a, &mut b, 1, 1_106).expect("a may come");
    hand_over(&mut a, &mut b, 1, 1_106);
    b.closed(&[1, 2], 1_110);
    let mut a = Node::new(1, 9, WINDOW_BYTES);
    dial(&mut a, &mut b, 3, 1_200).expect("a may come again");
    dial(&mut b, &mut a, 4, 1_200).expect("b may come again");
    run(&mut a, &mut b, [3, 4], 1_200..3_000);
    b.count(b"dead", 3_000);
    run(&mut a, &mut b, [3, 4], 3_000..3_500);
    b.delete(b"dead", 3_500);
    run(&mut a, &mut b, [3, 4], 3_500..303_500);
    a.tombstones(303_500) + b.tombstones(303_500)
}

#[test]
fn what_is_deleted_after_a_crash_is_collected() {
    assert_eq!(waiting_after_a_crash(false), 0);
}

#[test]
fn what_is_deleted_after_a_crash_that_left_a_gap_is_collected() {
    assert_eq!(waiting_after_a_crash(true), 0);
}

/// During CLIENT PAUSE a node notes no expired keys, so it must not tell its peers that it has
/// marked them as causally stable.
#[test]
fn an_expired_key_is_kept_until_a_paused_peer_has_marked_it_stable() {
    let (mut a, mut b) = (Node::new(1, 1, WINDOW_BYTES), Node::new(2, 2, WINDOW_BYTES));
    dial(&mut a, &mut b, 1, 0).expect("a may come");
    dial(&mut b, &mut a, 2, 0).expect("b may come");
    a.count(b"k", 100);
    a.expire(b"k", 100, 5_000);
    run(&mut a, &mut b, [1, 2], 150..3_000);
    assert_eq!(b.value(b"k", 3_000), "1");
    b.keyspace.sweep.pause_until(at(200_000).wall_ms.get());
    run(&mut a, &mut b, [1, 2], 3_000..200_000);
    assert_eq!(a.tombstones(200_000), 1, "b still has the key");
    run(&mut a, &mut b, [1, 2], 200_000..500_000);
    assert_eq!(a.tombstones(500_000) + b.tombstones(500_000), 0);
}

/// The node's keys are deleted before the reset, and the nodes that it meets afterwards must not
/// get these deletions.
#[test]
fn who_resets_after_a_flush_takes_nothing_away() {
    let (mut a, mut b) = (Node::new(1, 1, WINDOW_BYTES), Node::new(2, 2, WINDOW_BYTES));
    dial(&mut a, &mut b, 1, 0).expect("a may come");
    dial(&mut b, &mut a, 2, 0).expect("b may come");
    a.count(b"k", 1);
    run(&mut a, &mut b, [1, 2], 50..1_000);
    a.closed(&[1, 2], 1_000);
    b.closed(&[1, 2], 1_000);
    // The deletion is not drained yet when the reset begins.
    b.delete(b"k", 1_001);
    b.engine.reset(&b.keyspace, false, at(1_001));
    b.tick(1_400);
    b.count(b"later", 1_402);
    dial(&mut b, &mut a, 4, 1_500).expect("it is another memory");
    dial(&mut a, &mut b, 3, 1_500).expect("a may come");
    run(&mut a, &mut b, [3, 4], 1_500..4_000);
    for node in [&a, &b] {
        assert_eq!([b"k".as_slice(), b"later"].map(|name| node.value(name, 4_000)), ["1", "1"]);
    }
}

/// Messages that a node sent before it took a new incarnation, and that arrive late, must not be
/// attributed to the new one.
#[test]
fn the_last_words_of_a_memory_do_not_count_for_the_next() {
    let (mut a, mut b) = (Node::new(1, 1, WINDOW_BYTES), Node::new(2, 2, WINDOW_BYTES));
    dial(&mut a, &mut b, 1, 0).expect("a may come");
    dial(&mut b, &mut a, 2, 0).expect("b may come");
    run(&mut a, &mut b, [1, 2], 50..1_000);
    a.engine.leave(&a.keyspace, at(1_000));
    let farewell: Vec<_> = std::iter::from_fn(|| a.engine.next_frame(1)).collect();
    // Another node reports A's new incarnation before the old messages arrive.
    let mut c = Node::new(3, 3, WINDOW_BYTES);
    let mut next = Node::new(1, 7, WINDOW_BYTES);
    dial(&mut next, &mut c, 5, 1_001).expect("it may come");
    dial(&mut c, &mut b, 6, 1_002).expect("c may come");
    dial(&mut b, &mut c, 7, 1_002).expect("b may come");
    hand_over(&mut c, &mut b, 6, 1_003);
    for frame in &farewell {
        let mut reader = FrameReader::new(1 << 30);
        reader.push(&frame.encode(0));
        let frame = reader.next_frame().expect("a good frame").expect("a whole one");
        let received = b.engine.receive(&b.keyspace, 1, &frame, at(1_004));
        assert_eq!(received, Err(InputFault::Superseded));
    }
    assert!(b.engine.peers.take_closings().iter().any(|(connection, _)| *connection == 1));
    dial(&mut next, &mut b, 8, 1_005).expect("it is a member");
}

/// Confirms everything that the node has to write as durable.
fn keep(node: &mut Node, ms: u64) {
    while let Some(group) = node.engine.take_record_group(&node.keyspace, at(ms)) {
        node.engine.note_durable(group.number);
    }
}

/// Otherwise a node that crashes would not ask this peer how much it has of the lost epoch, and
/// would count again in an epoch of which the peer has more.
#[test]
fn a_peer_is_told_nothing_before_it_is_durable_that_it_is_a_member() {
    let mut a = Node::with(ReplicationSettings { survives: true, ..settings(1, 1) }, 0);
    let mut b = Node::new(2, 2, WINDOW_BYTES);
    a.engine.logs.keep_journal();
    a.count(b"k", 1);
    a.tick(5);
    assert!(dial(&mut a, &mut b, 1, 6).is_err(), "nobody may hear of it yet");
    keep(&mut a, 7);
    dial(&mut a, &mut b, 2, 8).expect("a may come");
    assert!(a.engine.wants_sync());
    assert_eq!(hand_over(&mut a, &mut b, 2, 9), 0);
    keep(&mut a, 10);
    assert!(!a.engine.wants_sync());
    assert!(hand_over(&mut a, &mut b, 2, 11) > 0);
    assert_eq!(b.value(b"k", 12), "1");
}

/// The third member is away at the last start, so the first cannot continue an earlier batch log,
/// and begins a new one. What the second has acknowledged of the earlier one must not count.
#[test]
fn wait_counts_nobody_who_has_an_earlier_stream_only() {
    let mut mesh = Mesh::default();
    (1..=3).for_each(|node| mesh.join(Node::new(node, node, WINDOW_BYTES), 0));
    for ms in (0..3_000).step_by(50) {
        mesh.nodes[0].count(b"before", ms);
        mesh.run(ms..ms + 50);
    }
    let start = |mesh: &mut Mesh, epoch, ms| {
        let disk = mesh.nodes[0].persist(&[b"before"]);
        let settings = ReplicationSettings { epoch, ..settings(1, 1) };
        mesh.restart(0, Node::restore(settings, &disk, ms), ms);
    };
    start(&mut mesh, 10, 3_000);
    (1..3).for_each(|other| mesh.connect(0, other, 3_000));
    mesh.run(3_000..6_000);
    start(&mut mesh, 20, 6_000);
    mesh.connect(0, 1, 6_000);
    assert_eq!(mesh.nodes[0].engine.greeting().epoch, 1, "it asks whether it may continue");
    mesh.run(6_000..7_000);
    mesh.nodes[0].tick(7_050);
    assert_eq!(mesh.nodes[0].engine.greeting().epoch, 20, "the third has not answered");

    let [a, b, _] = &mut mesh.nodes[..] else { panic!("three nodes") };
    dial(a, b, 100, 7_500).expect("a may come");
    dial(b, a, 101, 7_500).expect("b may come");
    a.count(b"after", 7_500);
    let ticket = a.engine.handles().progress.ticket();
    a.tick(7_550);
    // B sends a version report before it has received anything.
    b.tick(7_550);
    hand_over(b, a, 101, 7_550);
    a.tick(7_600);
    assert_eq!(a.engine.handles().progress.confirmed_by(ticket, Copies::Nodes), 0);
    hand_over(a, b, 100, 7_600);
    b.tick(7_650);
    hand_over(b, a, 101, 7_650);
    assert_eq!(
        (b.value(b"after", 7_650), a.engine.handles().progress.confirmed_by(ticket, Copies::Nodes)),
        ("1".into(), 1)
    );
}

/// A node that takes only snapshots may confirm nothing for an hour.
#[test]
fn a_batch_beyond_the_window_is_fetched_before_it_is_durable() {
    let mut mesh = Mesh::default();
    for node in [1, 2] {
        let settings =
            ReplicationSettings { window_bytes: 0, survives: true, ..settings(node, node) };
        mesh.join(Node::with(settings, 0), 0);
    }
    mesh.run(0..10_000);
    mesh.nodes[0].count(b"views", 10_000);
    mesh.run(10_000..11_500);
    assert_eq!(mesh.nodes[1].value(b"views", 11_500), "1");
}

#[test]
fn a_peer_that_keeps_up_needs_no_round_for_a_batch_beyond_the_window() {
    let mut mesh = Mesh::default();
    for node in [1, 2] {
        let settings =
            ReplicationSettings { window_bytes: 1, unsent_kept_ms: 1_000, ..settings(node, node) };
        mesh.join(Node::with(settings, 0), 0);
    }
    mesh.run(0..10_000);
    let status = |node: &Node| node.engine.status(at(10_000));
    let rounds = status(&mesh.nodes[1]).sync_rounds;
    mesh.nodes[0].count(b"views", 10_000);
    // The connection has no turn for a while, as if the batch waited for the disk.
    (10_000..10_100).step_by(5).for_each(|ms| mesh.nodes[0].tick(ms));
    mesh.run(10_100..10_150);
    assert_eq!(mesh.nodes[1].value(b"views", 10_150), "1");
    mesh.nodes[0].tick(10_150);
    assert_eq!(
        (status(&mesh.nodes[1]).sync_rounds, status(&mesh.nodes[0]).window_bytes),
        (rounds, 0)
    );
}
