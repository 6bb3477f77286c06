//! Nodes do nothing that is not needed: they compare their data only if something may be missing,
//! tick only if something is due, and acknowledge at once only if somebody waits.

use crate::engines::mesh::Mesh;
use crate::engines::{Node, at, deliver, hand_over, settings};
use headcount_base::NodeId;
use headcount_replication::{Copies, ReplicationSettings};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::task::{Context, Wake, Waker};

/// By this time the rounds with which nodes begin have ended.
const BEGUN_MS: u64 = 4_000;
const SYNC_INTERVAL_MS: u64 = 5_000;
const SCRUB_INTERVAL_MS: u64 = 40_000;

fn three_nodes() -> Mesh {
    let mut mesh = Mesh::default();
    for node in 1..=3 {
        let settings = ReplicationSettings {
            sync_interval_ms: SYNC_INTERVAL_MS,
            scrub_interval_ms: SCRUB_INTERVAL_MS,
            node_timeout_ms: 5_000,
            ..settings(node, node)
        };
        mesh.join(Node::with(settings, 0), 0);
    }
    mesh.run_on_demand(0..BEGUN_MS);
    mesh
}

fn rounds(mesh: &Mesh) -> [u64; 3] {
    [0, 1, 2].map(|node| mesh.nodes[node].engine.status(at(0)).sync_rounds)
}

/// Has a node count every 100 ms.
fn count_during(mesh: &mut Mesh, node: usize, times_ms: std::ops::Range<u64>) {
    for ms in times_ms.step_by(100) {
        mesh.nodes[node].count(b"views", ms);
        mesh.run_on_demand(ms..ms + 100);
    }
}

#[test]
fn nodes_that_get_all_batches_only_scrub() {
    let mut mesh = three_nodes();
    let before = rounds(&mesh);
    count_during(&mut mesh, 0, BEGUN_MS..SCRUB_INTERVAL_MS - 2_000);
    assert_eq!(rounds(&mesh), before);
    count_during(&mut mesh, 0, SCRUB_INTERVAL_MS - 2_000..SCRUB_INTERVAL_MS + 10_000);
    assert_eq!(rounds(&mesh), before.map(|rounds| rounds + 1));
}

#[test]
fn writes_cross_a_cut_link_through_a_third_node() {
    let mut mesh = three_nodes();
    let before = rounds(&mesh);
    mesh.cut(0, 1, BEGUN_MS);
    let stops_ms = BEGUN_MS + 3 * SYNC_INTERVAL_MS;
    count_during(&mut mesh, 0, BEGUN_MS..stops_ms);
    mesh.run_on_demand(stops_ms..stops_ms + SYNC_INTERVAL_MS);
    assert_eq!(mesh.nodes[1].value(b"views", stops_ms + SYNC_INTERVAL_MS), "150");
    let after = rounds(&mesh);
    assert_eq!([after[0], after[2]], [before[0], before[2]], "these two lack nothing");
    assert!((3..=5).contains(&(after[1] - before[1])), "{before:?}, then {after:?}");
    mesh.run_on_demand(stops_ms + SYNC_INTERVAL_MS..stops_ms + 4 * SYNC_INTERVAL_MS);
    assert_eq!(rounds(&mesh), after, "nothing is missing any more");
}

#[test]
fn the_last_write_of_a_dead_node_reaches_all() {
    let mut mesh = three_nodes();
    mesh.run_on_demand(BEGUN_MS..10_000);
    mesh.cut(0, 1, 10_000);
    count_during(&mut mesh, 0, 10_000..10_100);
    mesh.cut(0, 2, 10_100);
    mesh.run_on_demand(10_100..12_100);
    assert_eq!(mesh.nodes[1].value(b"views", 12_100), "1");
}

#[test]
fn nodes_at_rest_tick_a_few_times_a_second() {
    let ticks = three_nodes().run_on_demand(BEGUN_MS..BEGUN_MS + 10_000);
    assert!(ticks <= 3 * 10 * 7, "{ticks}");
}

#[test]
fn an_idle_node_sends_at_once_and_a_busy_one_in_batches() {
    let mut mesh = three_nodes();
    let batches = |mesh: &Mesh| mesh.nodes[0].engine.status(at(0)).stream_batches;
    for ms in BEGUN_MS..BEGUN_MS + 1_000 {
        mesh.nodes[0].count(b"views", ms);
        mesh.run_on_demand(ms..ms + 1);
        if ms == BEGUN_MS {
            assert_eq!(mesh.nodes[2].value(b"views", ms), "1");
        }
    }
    assert!((200..=210).contains(&batches(&mesh)), "{}", batches(&mesh));
}

#[test]
fn peers_acknowledge_at_once_only_if_somebody_waits() {
    let mut mesh = three_nodes();
    let progress = mesh.nodes[0].engine.handles().progress;
    let write = |mesh: &mut Mesh, ms| {
        mesh.nodes[0].count(b"views", ms);
        let drain = progress.ticket();
        mesh.run_on_demand(ms..ms + 10);
        drain
    };
    mesh.run_on_demand(BEGUN_MS..4_100);
    let drain = write(&mut mesh, 4_100);
    assert_eq!(progress.confirmed_by(drain, Copies::Nodes), 0);
    mesh.run_on_demand(4_110..4_151);
    assert_eq!(progress.confirmed_by(drain, Copies::Nodes), 2);

    let drain = write(&mut mesh, 4_151);
    progress.note_awaited();
    mesh.nodes[0].tick(4_161);
    mesh.run_on_demand(4_161..4_162);
    assert_eq!(progress.confirmed_by(drain, Copies::Nodes), 2);
}

#[test]
fn a_write_that_is_awaited_is_confirmed_without_a_tick() {
    let mut mesh = three_nodes();
    mesh.run_on_demand(BEGUN_MS..4_100);
    let [writer, peer, _] = &mut mesh.nodes[..] else { panic!("three nodes") };
    let first_connection = |node: &Node| node.engine.peers.outgoing_ids().next().expect("a peer").1;
    let (there, back) = (first_connection(writer), first_connection(peer));
    let progress = writer.engine.handles().progress;
    writer.count(b"views", 4_100);
    let drain = progress.ticket();
    assert!(!writer.engine.exchange_acks(&writer.keyspace, at(4_100)), "nobody waits");

    progress.note_awaited();
    assert!(writer.engine.exchange_acks(&writer.keyspace, at(4_100)));
    hand_over(writer, peer, there, 4_100);
    assert!(peer.is_due(4_100), "a caller that does not answer has to tick");
    assert!(peer.engine.exchange_acks(&peer.keyspace, at(4_100)));
    assert!(!peer.engine.exchange_acks(&peer.keyspace, at(4_100)));
    hand_over(peer, writer, back, 4_100);
    assert_eq!(peer.value(b"views", 4_100), "1");
    assert_eq!((progress.confirmed_by(drain, Copies::Nodes), progress.received_by(drain)), (1, 1));
}

#[test]
fn writes_that_are_awaited_during_a_request_share_the_next_batch() {
    let mut mesh = three_nodes();
    mesh.run_on_demand(BEGUN_MS..4_100);
    let [writer, peer, third] = &mut mesh.nodes[..] else { panic!("three nodes") };
    let ways = Vec::from_iter(writer.engine.peers.outgoing_ids());
    let (_, back) = peer.engine.peers.outgoing_ids().next().expect("a peer");
    let progress = writer.engine.handles().progress;
    let count_and_wait = |writer: &mut Node| {
        writer.count(b"views", 4_100);
        progress.note_awaited();
        writer.engine.exchange_acks(&writer.keyspace, at(4_100))
    };
    assert!(count_and_wait(writer));
    hand_over(writer, peer, ways[0].1, 4_100);
    hand_over(writer, third, ways[1].1, 4_100);
    let first = writer.engine.logs.last_batch();
    assert!(!count_and_wait(writer) && !count_and_wait(writer));
    assert!(writer.is_due(4_105), "no peer may hold the writes up for long");

    assert!(peer.engine.exchange_acks(&peer.keyspace, at(4_100)));
    hand_over(peer, writer, back, 4_100);
    assert!(writer.engine.exchange_acks(&writer.keyspace, at(4_100)));
    assert_eq!(writer.engine.logs.last_batch(), first + 1);
    assert_eq!([0, 1].map(|way| writer.engine.peers.defer_frames(ways[way].0)), [false, true]);

    hand_over(writer, peer, ways[0].1, 4_100);
    assert!(!count_and_wait(writer));
    let drain = progress.ticket();
    writer.tick(4_105);
    mesh.run_on_demand(4_105..4_107);
    assert_eq!(progress.confirmed_by(drain, Copies::Nodes), 2);
}

/// Nobody has the first batch of a removed node, and one member has the second.
#[test]
fn a_gap_that_nobody_can_fill_does_not_hold_up_tombstones() {
    let mut mesh = three_nodes();
    let [dying, witness, _] = &mut mesh.nodes[..] else { panic!("three nodes") };
    let (_, connection) = dying.engine.peers.outgoing_ids().collect::<Vec<_>>()[0];
    for is_lost in [true, false] {
        dying.count(b"views", BEGUN_MS);
        dying.tick(BEGUN_MS);
        let frames = std::iter::from_fn(|| dying.engine.next_frame(connection));
        frames
            .filter(|_| !is_lost)
            .for_each(|frame| deliver(&frame, witness, connection, BEGUN_MS));
    }
    mesh.cut_off(0, BEGUN_MS);
    assert!(mesh.nodes[1].engine.forget(NodeId::new(1)));
    mesh.nodes[1].delete(b"views", BEGUN_MS);
    mesh.run_on_demand(BEGUN_MS..BEGUN_MS + 100);
    assert_eq!(mesh.nodes[1].tombstones(BEGUN_MS + 100), 1);
    // This is too short for a round of `cluster-sync-interval` to help.
    let ends_ms = BEGUN_MS + SYNC_INTERVAL_MS - 1_000;
    mesh.run_on_demand(BEGUN_MS + 100..ends_ms);
    assert_eq!([1, 2].map(|node| mesh.nodes[node].tombstones(ends_ms)), [0, 0]);
}

#[test]
fn looking_for_retries_creates_no_database() {
    let node = Node::with(settings(1, 1), 0);
    node.keyspace.retries().cancel_repeats(at(0).wall_ms.get());
    node.keyspace.tokens().measure(at(0).wall_ms.get());
    assert_eq!(node.keyspace.databases_in_use(), [0u16; 0]);
}

#[derive(Default)]
struct Wakeups(AtomicU32);

impl Wake for Wakeups {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Relaxed);
    }
}

#[test]
fn only_the_first_write_wakes_the_peers_thread() {
    let node = Node::with(settings(1, 1), 0);
    let wakeups = Arc::new(Wakeups::default());
    let waker = Waker::from(wakeups.clone());
    for (names, expected) in [([b"a", b"b"], 1), ([b"c", b"d"], 2)] {
        let mut raised = std::pin::pin!(node.keyspace.written.raised());
        let mut is_raised = || raised.as_mut().poll(&mut Context::from_waker(&waker)).is_ready();
        assert!(!is_raised());
        names.iter().for_each(|name| node.count(*name, 0));
        assert_eq!((is_raised(), wakeups.0.load(Relaxed)), (true, expected));
        node.keyspace.written.lower();
    }
}

/// The fingerprints of these keys are stale on all nodes, and take several steps to compute.
#[test]
fn a_scrub_after_many_writes_finds_no_difference() {
    let mut mesh = three_nodes();
    let names: Vec<String> = (0..200).map(|number| format!("views:{number}")).collect();
    for (node, ms) in (0..3).zip((BEGUN_MS..).step_by(100)) {
        names.iter().for_each(|name| mesh.nodes[node].count(name.as_bytes(), ms));
        mesh.run_on_demand(ms..ms + 100);
    }
    assert!(mesh.nodes.iter().all(|node| !node.keyspace.refresh_fingerprints(1)));
    let pulled =
        |mesh: &Mesh| [0, 1, 2].map(|node| mesh.nodes[node].engine.status(at(0)).keys_pulled);
    let before = (rounds(&mesh), pulled(&mesh));
    mesh.run_on_demand(BEGUN_MS + 300..SCRUB_INTERVAL_MS + 10_000);
    assert_eq!((rounds(&mesh), pulled(&mesh)), (before.0.map(|rounds| rounds + 1), before.1));
    assert!(mesh.nodes.iter().all(|node| node.keyspace.refresh_fingerprints(1)));
}
