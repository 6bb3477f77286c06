//! The replication of two nodes, with messages delivered by hand: what happens on connections that
//! are slow, or that only one side knows to be open.

use headcount_base::{MonoMs, NodeId, Replica, UnixMs};
use headcount_crdt::Deadline;
use headcount_replication::Arrival;
use headcount_replication::batch::{self, AnswerKind};
use headcount_replication::message::{
    ControlMessage, KIND_BATCH, KIND_CONTROL, KIND_STATES, SyncQuestion, SyncRequest,
};
use headcount_replication::{
    ConnectionId, EncodedFrame, FrameReader, Greeting, Now, PeerFrame, PeerRefusal,
    ReplicationEngine, ReplicationSettings, Resume,
};
use headcount_store::{ChangeHistory, KeyRef, Keyspace, MemberDeadline, Missing, Mode};

struct Node {
    engine: ReplicationEngine,
    keyspace: Keyspace,
}

fn at(ms: u64) -> Now {
    Now::new(UnixMs::new(1_000_000 + ms), MonoMs::new(ms))
}

fn node(id: u32) -> Node {
    let settings = ReplicationSettings {
        node: NodeId::new(id),
        epoch: 1,
        incarnation: 1,
        address: format!("n{id}:1"),
        group: "main".to_owned(),
        seeds: Vec::new(),
        tick_ms: 5,
        window_bytes: 64 << 20,
        unsent_kept_ms: 1_000,
        garbage_budget_bytes: 16 << 20,
        folds_writers: true,
        page: headcount_replication::PageSize::USUAL,
        sync_interval_ms: 1 << 40,
        scrub_interval_ms: u64::MAX,
        forget_after_ms: 1 << 40,
        max_stamp_ahead_ms: 60_000,
        clock_warning_ms: 500,
        syncs_before_sending: false,
        node_timeout_ms: 3_000,
        databases: 16,
        survives: false,
    };
    let me = Replica { node: id, epoch: 1 };
    Node {
        engine: ReplicationEngine::new(settings, u64::from(id), at(0)),
        keyspace: Keyspace::new(16, me, ChangeHistory::Replicated, 1_000_000),
    }
}

impl Node {
    fn tick(&mut self, ms: u64) {
        self.engine.tick(&self.keyspace, at(ms));
    }

    fn set(&self, name: &[u8], text: &[u8]) {
        let key = KeyRef::new(0, name);
        let mut keys = self.keyspace.open(key, Mode::Exclusive, at(0).wall_ms.get());
        keys.set_string(key, text, Deadline::Clear);
    }

    fn has(&self, name: &[u8], ms: u64) -> bool {
        let key = KeyRef::new(0, name);
        self.keyspace.open(key, Mode::Shared, at(ms).wall_ms.get()).exists(key).expect("access")
    }

    fn syncs(&self, ms: u64) -> bool {
        self.engine.status(at(ms)).with_keys(&self.keyspace).peers.iter().any(|peer| peer.syncing)
    }

    fn closings(&mut self) -> Vec<ConnectionId> {
        self.engine.peers.take_closings().into_iter().map(|(connection, _)| connection).collect()
    }
}

/// The acceptor's answer to a dialler. The acceptor treats the connection as open at once, the
/// dialler only after [`Welcome::arrive`].
struct Welcome {
    connection: ConnectionId,
    peer: Greeting,
    resume: Resume,
}

impl Welcome {
    fn send(connection: ConnectionId, dialler: &mut Node, acceptor: &mut Node, ms: u64) -> Welcome {
        let greeting = dialler.engine.greeting();
        let resume = acceptor
            .engine
            .accept(connection, greeting, Arrival::Direct, at(ms))
            .expect("it is let in");
        Welcome { connection, peer: acceptor.engine.greeting(), resume }
    }

    fn arrive(self, dialler: &mut Node, ms: u64) {
        let address = self.peer.address.clone();
        let opened =
            dialler.engine.opened(self.connection, &address, self.peer, self.resume, at(ms));
        opened.expect("it is wanted");
    }
}

fn dial(connection: ConnectionId, dialler: &mut Node, acceptor: &mut Node, ms: u64) {
    Welcome::send(connection, dialler, acceptor, ms).arrive(dialler, ms);
}

/// Delivers all frames that `from` has to send.
fn pump(connection: ConnectionId, from: &mut Node, to: &mut Node, ms: u64) {
    while let Some(frame) = from.engine.next_frame(connection) {
        hand(connection, &frame, to, ms);
    }
}

fn hand(connection: ConnectionId, frame: &EncodedFrame, to: &mut Node, ms: u64) {
    let frame = open(frame);
    let received = to.engine.receive(&to.keyspace, connection, &frame, at(ms));
    received.expect("it is taken");
}

fn open(frame: &EncodedFrame) -> PeerFrame {
    let mut reader = FrameReader::new(1 << 30);
    reader.push(&frame.encode(0));
    reader.next_frame().expect("a good frame").expect("a whole one")
}

/// Exchanges frames in both directions until nothing is left to send.
fn talk(a: &mut Node, b: &mut Node, [ab, ba]: [ConnectionId; 2], ms: u64) {
    a.tick(ms);
    b.tick(ms);
    for _ in 0..20 {
        pump(ab, a, b, ms);
        pump(ba, b, a, ms);
    }
}

fn pair() -> (Node, Node) {
    let (mut a, mut b) = (node(1), node(2));
    // The first tick announces that the node serves clients.
    b.tick(0);
    dial(1, &mut a, &mut b, 0);
    dial(2, &mut b, &mut a, 0);
    (a, b)
}

#[test]
fn a_peer_is_alive_while_bytes_of_a_frame_come() {
    let (mut a, mut b) = pair();
    talk(&mut a, &mut b, [1, 2], 5);
    assert_eq!(a.closings(), [0u64; 0]);
    for ms in (10..20_000).step_by(10) {
        if ms % 1_000 == 0 {
            a.engine.peers.transferred(2, 1_000, at(ms));
        }
        a.tick(ms);
    }
    assert_eq!(a.closings(), [0u64; 0], "a large frame is under way");
    for ms in (20_000..22_000).step_by(10) {
        a.tick(ms);
    }
    assert_eq!(a.closings(), [1, 2], "nothing comes any more");
}

#[test]
fn a_round_goes_on_while_its_answer_comes() {
    let (mut a, mut b) = pair();
    pump(2, &mut b, &mut a, 1);
    for ms in (5..20_000).step_by(10) {
        if ms % 1_000 == 5 {
            a.engine.peers.transferred(2, 1_000, at(ms));
        }
        a.tick(ms);
    }
    assert_eq!(a.engine.status(at(20_000)).with_keys(&a.keyspace).sync_rounds, 1);
    assert!(a.syncs(20_000));
}

#[test]
fn who_was_held_up_does_not_judge_the_others() {
    let (mut a, mut b) = pair();
    talk(&mut a, &mut b, [1, 2], 5);
    a.tick(10_000);
    a.tick(10_005);
    assert_eq!(a.closings(), [0u64; 0], "what came meanwhile is not read yet");
    for ms in (10_010..12_000).step_by(10) {
        a.tick(ms);
    }
    assert_eq!(a.closings(), [1, 2]);
}

#[test]
fn a_peer_is_asked_only_when_it_can_answer() {
    let (mut a, mut b) = (node(1), node(2));
    b.set(b"key", b"text");
    let welcome = Welcome::send(2, &mut b, &mut a, 0);
    dial(1, &mut a, &mut b, 0);
    a.tick(5);
    pump(1, &mut a, &mut b, 5);
    assert!(!a.syncs(5), "it does not know yet that it was let in");
    welcome.arrive(&mut b, 6);
    pump(2, &mut b, &mut a, 7);
    talk(&mut a, &mut b, [1, 2], 10);
    talk(&mut a, &mut b, [1, 2], 15);
    assert!(a.has(b"key", 20));
    assert!(!a.syncs(20), "the round is over");
}

#[test]
fn what_was_asked_on_an_older_connection_is_asked_again() {
    let (mut a, mut b) = pair();
    pump(2, &mut b, &mut a, 1);
    a.tick(5);
    assert!(a.syncs(5));
    // A's request is lost with the old connection, and A is not told that it was closed.
    dial(3, &mut a, &mut b, 10);
    talk(&mut a, &mut b, [3, 2], 15);
    talk(&mut a, &mut b, [3, 2], 20);
    let status = a.engine.status(at(20)).with_keys(&a.keyspace);
    assert_eq!((status.sync_rounds, a.syncs(20)), (2, false));
}

#[test]
fn a_question_that_is_not_answered_does_not_hold_up_others_for_good() {
    let (mut a, mut b) = pair();
    pump(2, &mut b, &mut a, 1);
    a.tick(5);
    assert!(a.syncs(5));
    while a.engine.next_frame(1).is_some() {}
    for ms in (10..32_000).step_by(10) {
        b.tick(ms);
        pump(2, &mut b, &mut a, ms);
        a.tick(ms);
        pump(1, &mut a, &mut b, ms);
    }
    let status = a.engine.status(at(32_000)).with_keys(&a.keyspace);
    assert_eq!((status.sync_rounds, a.syncs(32_000)), (2, false));
}

/// Requests keys by name. Returns how many of them the answer covers, and how many states it has.
fn ask_named(b: &mut Node, keys: Vec<(u16, Vec<u8>)>) -> (u32, usize) {
    while b.engine.next_frame(2).is_some() {}
    let ask = ControlMessage::Ask(SyncRequest { round: 0, what: SyncQuestion::Named { keys } });
    let bytes = postcard::to_vec(&ask).expect("bytes");
    b.engine
        .receive(&b.keyspace, 1, &PeerFrame::new(KIND_CONTROL, bytes), at(5))
        .expect("a question");
    // The answer follows the batches that were drained before it was given.
    let mut frames = std::iter::from_fn(|| b.engine.next_frame(2));
    let frame = frames.find(|frame| frame.kind() == KIND_STATES).expect("an answer");
    let frame = open(&frame);
    let (head, states) = batch::read_answer(&frame.payload).expect("states");
    let AnswerKind::Named { answered } = head.of else { panic!("{head:?}") };
    (answered, states.len())
}

/// Otherwise a peer could learn of one key of a command on two keys, and the sender could die
/// before it sends the other.
#[test]
fn states_go_out_behind_all_that_was_drained_before_they_were_read() {
    let (_a, mut b) = pair();
    while b.engine.next_frame(2).is_some() {}
    b.set(b"key", b"1");
    let ask =
        SyncRequest { round: 0, what: SyncQuestion::Named { keys: vec![(0, b"key".to_vec())] } };
    let bytes = postcard::to_vec(&ControlMessage::Ask(ask)).expect("bytes");
    b.engine
        .receive(&b.keyspace, 1, &PeerFrame::new(KIND_CONTROL, bytes), at(5))
        .expect("a question");
    let kinds: Vec<u8> = std::iter::from_fn(|| b.engine.next_frame(2)).map(|f| f.kind()).collect();
    assert_eq!(kinds, [KIND_BATCH, KIND_STATES]);
}

#[test]
fn an_answer_by_names_is_bounded() {
    let (_a, mut b) = pair();
    let names: Vec<_> = (0..5u8).map(|n| (0, vec![n])).collect();
    for (_, name) in &names {
        b.set(name, &[0; 600_000]);
    }
    assert_eq!(ask_named(&mut b, names), (1, 1));
}

#[test]
fn what_is_asked_of_a_database_that_is_not_there_is_not_answered_from_another_one() {
    let (_a, mut b) = pair();
    let key = KeyRef::new(15, b"key");
    b.keyspace.open(key, Mode::Exclusive, at(0).wall_ms.get()).set_string(
        key,
        b"",
        Deadline::Clear,
    );
    assert_eq!(ask_named(&mut b, vec![(16, b"key".to_vec())]), (1, 0));
    assert_eq!(ask_named(&mut b, vec![(15, b"key".to_vec())]), (1, 1));
}

/// A node has missed the first half of several sets, which are too large to be pulled by one
/// answer.
#[test]
fn what_an_answer_had_no_room_for_is_asked_for_again() {
    let (mut a, mut b) = (node(1), node(2));
    let insert = |a: &Node, member: &[u8]| {
        for name in [b"1", b"2", b"3"] {
            let key = KeyRef::new(0, name);
            let mut keys = a.keyspace.open(key, Mode::Exclusive, at(0).wall_ms.get());
            let inserted = keys.edit_set(key, Missing::Create, |set| {
                set.insert(member, MemberDeadline::Keep);
            });
            inserted.expect("a set");
        }
    };
    insert(&a, &[1; 64 << 10]);
    a.tick(5);
    insert(&a, b"2");
    a.tick(10);
    dial(1, &mut a, &mut b, 11);
    dial(2, &mut b, &mut a, 11);
    // The first batch is lost, as if it had fallen out of the window.
    let mut frames = std::iter::from_fn(|| a.engine.next_frame(1)).collect::<Vec<_>>();
    let first = frames.iter().position(|frame| frame.kind() == KIND_BATCH).expect("a batch");
    frames.remove(first);
    for frame in frames {
        hand(1, &frame, &mut b, 12);
    }
    let members = |b: &Node, name: &[u8]| {
        let key = KeyRef::new(0, name);
        let keys = b.keyspace.open(key, Mode::Shared, at(0).wall_ms.get());
        keys.set(key).expect("a set").map_or(0, |set| set.len())
    };
    assert_eq!([b"1", b"2", b"3"].map(|name| members(&b, name)), [1; 3]);
    // A does not tick, so it starts no anti-entropy round.
    for _ in 0..5 {
        pump(2, &mut b, &mut a, 13);
        pump(1, &mut a, &mut b, 13);
    }
    assert_eq!([b"1", b"2", b"3"].map(|name| members(&b, name)), [2; 3]);
}

#[test]
fn nodes_with_different_numbers_of_databases_stay_apart() {
    let (mut a, mut b) = (node(1), node(2));
    let greeting = Greeting { databases: 17, ..a.engine.greeting() };
    let refusal = PeerRefusal::Databases { dialler: 17, acceptor: 16 };
    assert_eq!(b.engine.accept(1, greeting, Arrival::Direct, at(0)), Err(refusal));
}

/// The node that is gone may have sent more to some peers than to others.
#[test]
fn who_hears_that_a_node_is_gone_compares_with_the_others() {
    let (mut a, mut b) = pair();
    let mut c = node(3);
    dial(3, &mut c, &mut a, 0);
    for ms in (5..100).step_by(5) {
        talk(&mut a, &mut b, [1, 2], ms);
        pump(3, &mut c, &mut a, ms);
    }
    let rounds = |a: &Node| a.engine.status(at(100)).with_keys(&a.keyspace).sync_rounds;
    let before = rounds(&a);
    c.engine.leave(&c.keyspace, at(100));
    pump(3, &mut c, &mut a, 100);
    talk(&mut a, &mut b, [1, 2], 105);
    assert_eq!(rounds(&a), before + 1);
}

#[test]
fn a_batch_is_logged_as_short_as_it_has_arrived() {
    let (mut a, mut b, mut records) = (node(1), node(2), Vec::new());
    let mut write_log = |b: &mut Node, ms| {
        while let Some(group) = b.engine.take_record_group(&b.keyspace, at(ms)) {
            records.extend(group.records);
            b.engine.note_durable(group.number);
        }
    };
    dial(1, &mut a, &mut b, 1);
    dial(2, &mut b, &mut a, 1);
    b.engine.logs.keep_journal();
    a.set(b"long", &[b'x'; 100_000]);
    a.tick(10);
    pump(1, &mut a, &mut b, 10);
    write_log(&mut b, 20);
    assert!(records.iter().map(|it| it.payload.len()).sum::<usize>() < 5_000);
    let (again, mut replay) = (node(2), headcount_replication::replay::JournalReplay::default());
    for record in &records {
        replay
            .apply(&again.keyspace, record.kind, &record.payload, at(30).wall_ms)
            .expect("a record");
    }
    assert!(again.has(b"long", 30));
    assert_eq!(again.keyspace.states().get(0, b"long"), a.keyspace.states().get(0, b"long"));
}
