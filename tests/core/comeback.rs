//! Writes of clients while a node rejoins or executes CLUSTER RESET, and what WAIT replies
//! meanwhile. Tests deliver the engines' messages one by one, and clients run on threads of their
//! own.

use crate::seeds::effort;
use headcount_base::{MonoMs, NodeId, Replica, UnixMs};
use headcount_crdt::Deadline;
use headcount_replication::{
    ConnectionId, Copies, FrameReader, KnownBatchLog, Now, PeerRefusal, RemovalNotice,
    ReplicationEngine, ReplicationSettings,
};
use headcount_store::{ChangeHistory, KeyRef, Keyspace, Mode};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

const DATABASES: u16 = 16;
const WINDOW_BYTES: usize = 64 << 20;

fn at(ms: u64) -> Now {
    Now::new(UnixMs::new(1_000_000 + ms), MonoMs::new(ms))
}

fn node(node: u32) -> (ReplicationEngine, Keyspace) {
    let settings = ReplicationSettings {
        node: NodeId::new(node),
        epoch: 1,
        incarnation: 1,
        address: format!("n{node}:1"),
        group: "main".to_owned(),
        seeds: Vec::new(),
        tick_ms: 5,
        window_bytes: WINDOW_BYTES,
        unsent_kept_ms: 1_000,
        notes_max: 1 << 20,
        garbage_budget_bytes: 16 << 20,
        folds_writers: true,
        page: headcount_replication::PageSize::USUAL,
        sync_interval_ms: 5_000,
        scrub_interval_ms: u64::MAX,
        forget_after_ms: 1 << 40,
        max_stamp_ahead_ms: 60_000,
        clock_warning_ms: 500,
        syncs_before_sending: false,
        node_timeout_ms: 3_000,
        survives: false,
        databases: 1,
    };
    let me = Replica { node, epoch: 1 };
    let keyspace = Keyspace::new(DATABASES, me, ChangeHistory::Replicated, at(0).wall_ms.get());
    (ReplicationEngine::new(settings, u64::from(node), at(0)), keyspace)
}

fn count(keyspace: &Keyspace, db: u16, name: &[u8], ms: u64) {
    let key = KeyRef::new(db, name);
    let counted = keyspace.open(key, Mode::Exclusive, at(ms).wall_ms.get()).add(key, 1);
    counted.expect("it is a counter");
}

fn value(keyspace: &Keyspace, db: u16, name: &[u8], ms: u64) -> u64 {
    let key = KeyRef::new(db, name);
    let scope = keyspace.open(key, Mode::Exclusive, at(ms).wall_ms.get());
    let text = scope.string(key).expect("it is a counter");
    text.map_or(0, |text| String::from_utf8_lossy(&text).parse().expect("a number"))
}

fn dial(
    from: &mut ReplicationEngine,
    to: &mut ReplicationEngine,
    connection: ConnectionId,
    ms: u64,
) {
    let greeting = from.handshakes().greeting();
    let resume = to.handshakes().accept(connection, greeting, at(ms)).expect("it may come");
    let (address, greeting) = (to.settings().address.clone(), to.handshakes().greeting());
    from.handshakes().opened(connection, &address, greeting, resume, at(ms)).expect("it is wanted");
}

fn hand_over(
    from: &mut ReplicationEngine,
    to: &mut ReplicationEngine,
    keyspace: &Keyspace,
    connection: ConnectionId,
    ms: u64,
) {
    while let Some(frame) = from.traffic().next_frame(connection) {
        let mut reader = FrameReader::new(1 << 30);
        reader.push(&frame.encode(0));
        let frame = reader.next_frame().expect("a good frame").expect("a whole one");
        let received = to.receive(keyspace, connection, &frame, at(ms));
        received.expect("it is understood");
    }
}

/// Has a peer refuse the node as removed, and say that the members have its batch log up to batch
/// `upto`.
fn come_back(engine: &mut ReplicationEngine, keyspace: &Keyspace, upto: u64, ms: u64) {
    let incarnation = engine.settings().incarnation;
    let batch_logs = vec![KnownBatchLog { epoch: engine.settings().epoch, held: upto, upto }];
    let told = RemovalNotice { incarnation, settled: true, batch_logs, ..RemovalNotice::default() };
    engine.handshakes().refused(
        keyspace,
        "n2:1",
        Some(PeerRefusal::Removed(Box::new(told))),
        at(ms),
    );
    // The refusal names no member, so the next housekeeping merges the undelivered writes.
    engine.tick(keyspace, at(ms + 1_000));
}

/// Runs `work` while a client increments one key after another, as `next` names them.
fn while_counting(
    keyspace: &Keyspace,
    next: impl Fn(u64) -> (u16, Vec<u8>) + Sync,
    work: impl FnOnce(&AtomicU64),
) -> u64 {
    let (stop, counted) = (AtomicBool::new(false), AtomicU64::new(0));
    thread::scope(|scope| {
        scope.spawn(|| {
            while !stop.load(Ordering::SeqCst) {
                let (db, name) = next(counted.load(Ordering::SeqCst));
                count(keyspace, db, &name, 1);
                counted.fetch_add(1, Ordering::SeqCst);
            }
        });
        work(&counted);
        stop.store(true, Ordering::SeqCst);
    });
    counted.into_inner()
}

/// Waits until the client has counted once more.
fn wait_for_one(counted: &AtomicU64) {
    let before = counted.load(Ordering::SeqCst);
    while counted.load(Ordering::SeqCst) == before {
        thread::sleep(Duration::from_micros(100));
    }
}

#[test]
fn nothing_counted_while_a_node_comes_back_is_lost() {
    let (mut engine, keyspace) = node(1);
    // Rejoining with this many keys takes long enough for the client to write meanwhile.
    (0..20_000u32).for_each(|at| count(&keyspace, 0, format!("k{at}").as_bytes(), 0));
    let counted = while_counting(
        &keyspace,
        |_| (0, b"a".to_vec()),
        |counted| {
            for ms in [5, 10, 15] {
                engine.tick(&keyspace, at(ms));
                wait_for_one(counted);
            }
            come_back(&mut engine, &keyspace, 0, 200);
        },
    );
    assert_eq!(value(&keyspace, 0, b"a", 300), counted);
}

/// The client spreads its counts over all databases, so some come into use while the node rejoins.
#[test]
fn nothing_counted_in_new_databases_meanwhile_is_lost() {
    for _ in 0..20 {
        let (mut engine, keyspace) = node(1);
        let counted = while_counting(
            &keyspace,
            |at| ((at % u64::from(DATABASES)) as u16, b"a".to_vec()),
            |counted| {
                wait_for_one(counted);
                come_back(&mut engine, &keyspace, 0, 200);
            },
        );
        let held: u64 = (0..DATABASES).map(|db| value(&keyspace, db, b"a", 300)).sum();
        assert_eq!(held, counted);
    }
}

#[test]
fn nothing_counted_after_reset_was_answered_is_lost() {
    let (mut engine, keyspace) = node(1);
    engine.administration().reset(&keyspace, false, at(5));
    let counted = while_counting(
        &keyspace,
        |_| (0, b"a".to_vec()),
        |counted| {
            // The last tick is late enough to include the engine's housekeeping, which runs once a
            // second.
            for ms in [10, 100, 1_200] {
                wait_for_one(counted);
                engine.tick(&keyspace, at(ms));
            }
        },
    );
    assert_eq!(engine.settings().incarnation, at(1_200).wall_ms.get());
    assert_eq!(value(&keyspace, 0, b"a", 1_300), counted);
}

/// Like [`nothing_counted_after_reset_was_answered_is_lost`], for counts that the reset itself
/// drains.
#[test]
fn what_is_counted_when_reset_is_answered_stays() {
    let (mut engine, keyspace) = node(1);
    count(&keyspace, 0, b"early", 1);
    engine.tick(&keyspace, at(5));
    count(&keyspace, 0, b"a", 6);
    engine.administration().reset(&keyspace, false, at(7));
    engine.tick(&keyspace, at(400));
    assert_eq!([&b"early"[..], b"a"].map(|name| value(&keyspace, 0, name, 500)), [0, 1]);
}

/// After a reset only the bit is a new write, not the string below it, which the other nodes have.
#[test]
fn a_bit_that_is_written_after_reset_was_answered_lies_over_what_is_met_later() {
    let ((mut engine, keyspace), (_, theirs)) = (node(1), node(2));
    let key = KeyRef::new(0, b"a");
    engine.administration().reset(&keyspace, false, at(5));
    let bits = [(0, true)].into_iter();
    let put = keyspace.open(key, Mode::Exclusive, at(10).wall_ms.get()).put_bits(key, bits);
    put.expect("there is nothing else");
    engine.tick(&keyspace, at(1_200));
    theirs.open(key, Mode::Exclusive, at(3).wall_ms.get()).set_string(key, b"abc", Deadline::Clear);
    let state = keyspace.states().get(0, b"a").expect("the bit stays");
    theirs.merge_delta(0, b"a", &state, at(1_300).wall_ms.get());
    let keys = theirs.open(key, Mode::Shared, at(1_300).wall_ms.get());
    let text = keys.string(key).expect("it is a text").map(|text| text.to_vec());
    assert_eq!(text.as_deref(), Some(&b"\xe1bc"[..]));
}

/// Keys are created while others are drained. When A rejoins, it brings the keys that B lacks, and
/// what is counted afterwards counts once.
#[test]
fn what_is_born_during_a_drain_is_told_once() {
    for _ in 0..8 * effort() {
        let ((mut a, keyspace), (mut b, theirs)) = (node(1), node(2));
        dial(&mut a, &mut b, 1, 0);
        let mut upto = 0;
        let name = |at: u64| (0, format!("k{at}").into_bytes());
        // The client slows down after 1,500 keys, which limits their number.
        let next = |at: u64| {
            thread::sleep(Duration::from_micros(if at < 1_500 { 0 } else { 1_000 }));
            name(at)
        };
        let counted = while_counting(&keyspace, next, |counted| {
            for ms in [5, 10, 15, 20, 25] {
                a.tick(&keyspace, at(ms));
                hand_over(&mut a, &mut b, &theirs, 1, ms);
                wait_for_one(counted);
            }
            assert!(b.administration().forget(NodeId::new(1)));
            let refused = b.handshakes().accept(2, a.handshakes().greeting(), at(110));
            let Err(PeerRefusal::Removed(told)) = refused else { panic!("it was forgotten") };
            upto = told.batch_logs[0].upto;
            wait_for_one(counted);
        });
        a.tick(&keyspace, at(120));
        let names = || (0..counted).map(|at| name(at).1);
        names().for_each(|name| count(&keyspace, 0, &name, 130));
        come_back(&mut a, &keyspace, upto, 200);
        for name in names() {
            if let Some(state) = keyspace.states().get(0, &name) {
                theirs.merge_delta(0, &name, &state, at(300).wall_ms.get());
            }
            assert_eq!(value(&theirs, 0, &name, 300), 2, "{}", String::from_utf8_lossy(&name));
        }
    }
}

#[test]
fn wait_counts_nobody_who_was_sent_nothing_since_the_comeback() {
    let ((mut a, keyspace), (mut b, theirs)) = (node(1), node(2));
    a.tick(&keyspace, at(5));
    count(&keyspace, 0, b"x", 6);
    let ticket = a.handles().progress.ticket();
    a.tick(&keyspace, at(10));
    come_back(&mut a, &keyspace, 0, 12);
    dial(&mut a, &mut b, 1, 1_016);
    dial(&mut b, &mut a, 2, 1_016);
    // B sends something before it has received anything.
    b.tick(&theirs, at(1_017));
    hand_over(&mut b, &mut a, &keyspace, 2, 1_017);
    a.tick(&keyspace, at(1_020));
    assert_eq!(
        (value(&theirs, 0, b"x", 1_030), a.handles().progress.confirmed_by(ticket, Copies::Nodes)),
        (0, 0)
    );
    hand_over(&mut a, &mut b, &theirs, 1, 1_030);
    b.tick(&theirs, at(1_035));
    hand_over(&mut b, &mut a, &keyspace, 2, 1_035);
    assert_eq!(
        (value(&theirs, 0, b"x", 1_040), a.handles().progress.confirmed_by(ticket, Copies::Nodes)),
        (1, 1)
    );
}
