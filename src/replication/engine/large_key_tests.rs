//! Tests that a key which is too large for one frame reaches peers and snapshots. The size limit of
//! a frame is small in these tests.

use crate::caller::Now;
use crate::engine::{Arrival, ReplicationEngine};
use crate::journal::saving::Saving;
use crate::settings::ReplicationSettings;
use crate::wire::FrameReader;
use crate::wire::batch::{EncodedStates, FRAME_BYTES_MAX, STATE_BYTES_MAX};
use headcount_base::{MonoMs, Name, Replica, Stamp, UnixMs};
use headcount_store::{ChangeHistory, KeyRef, Keyspace, Mode, Value};

const START_MS: u64 = 1_700_000_000_000;
const NAME: &[u8] = b"large";

fn at(ms: u64) -> Now {
    Now::new(UnixMs::new(START_MS + ms), MonoMs::new(ms))
}

/// Values with a few long members after many short ones, so that a sample misses the long ones.
fn large_values() -> [Value; 3] {
    let member = |at: u8| vec![at; if at < 20 { 1 } else { STATE_BYTES_MAX / 3 }];
    [
        Value::Hash((0..24).map(|at| (vec![at], member(at), None)).collect()),
        Value::Set((0..24).map(|at| (member(at), None)).collect()),
        Value::List((0..24).map(member).collect()),
    ]
}

fn store(node: u32) -> Keyspace {
    Keyspace::new(1, Replica { node, epoch: 1 }, ChangeHistory::Replicated, START_MS)
}

fn write(keyspace: &Keyspace, value: Value) {
    let key = KeyRef::new(0, NAME);
    assert!(keyspace.open(key, Mode::Exclusive, START_MS).copies().put_value(key, value, None));
}

/// The members of the key in ascending order, each with its value and, in a list, its index.
fn contents(keyspace: &Keyspace) -> Vec<(Vec<u8>, Vec<u8>)> {
    let state = keyspace.states().get(0, NAME);
    let mut members: Vec<_> = match state.and_then(|it| Value::of_state(NAME, it, START_MS)) {
        Some(Value::Hash(fields)) => fields.into_iter().map(|it| (it.0, it.1)).collect(),
        Some(Value::Set(members)) => members.into_iter().map(|it| (it.0, Vec::new())).collect(),
        Some(Value::List(elements)) => (0..).map(|at| vec![at]).zip(elements).collect(),
        _ => Vec::new(),
    };
    members.sort_unstable();
    members
}

/// Two nodes. Each sends on the connection with the number of its index.
struct Pair {
    engines: [ReplicationEngine; 2],
    stores: [Keyspace; 2],
    elapsed_ms: u64,
}

impl Pair {
    fn new() -> Pair {
        let engine = |node| {
            let usual = ReplicationSettings::for_tests(node);
            let address = format!("node:{node}");
            let settings = ReplicationSettings { address, window_bytes: 64 << 20, ..usual };
            ReplicationEngine::new(settings, 1, at(0))
        };
        Pair { engines: [1, 2].map(engine), stores: [1, 2].map(store), elapsed_ms: 0 }
    }

    fn connect(&mut self) {
        let now = at(self.elapsed_ms);
        for (from, to) in [(0, 1), (1, 0)] {
            let greeting = self.engines[from].greeting();
            let (acceptor, connection) = (&mut self.engines[to], from as u64);
            let answer = acceptor.greeting();
            let resume =
                acceptor.accept(connection, greeting, Arrival::Direct, now).expect("admission");
            let address = answer.address.clone();
            self.engines[from]
                .opened(connection, &address, answer, resume, now)
                .expect("a connection");
        }
    }

    /// Lets a second pass.
    fn run(&mut self) {
        for (from, to) in [(0, 1), (1, 0)].into_iter().cycle().take(200) {
            self.elapsed_ms += 5;
            let (now, connection) = (at(self.elapsed_ms), from as u64);
            self.engines[from].tick(&self.stores[from], now);
            while let Some(frame) = self.engines[from].next_frame(connection) {
                let mut reader = FrameReader::new(FRAME_BYTES_MAX);
                reader.push(&frame.encode(0));
                let frame = reader.next_frame().expect("a valid frame").expect("a whole frame");
                let merged = self.engines[to].receive(&self.stores[to], connection, &frame, now);
                assert!(merged.is_ok());
            }
        }
    }

    fn assert_replicated(&self) {
        let [written, received] = self.stores.each_ref().map(contents);
        assert_eq!((written.len(), received.len()), (24, 24));
        assert!(written == received);
    }
}

#[test]
fn a_node_that_joins_fetches_a_key_that_is_too_large_for_a_frame() {
    for value in large_values() {
        let mut pair = Pair::new();
        write(&pair.stores[0], value);
        pair.run();
        pair.connect();
        pair.run();
        pair.assert_replicated();
    }
}

#[test]
fn a_write_that_is_too_large_for_a_batch_reaches_the_peer() {
    for value in large_values() {
        let mut pair = Pair::new();
        pair.connect();
        pair.run();
        write(&pair.stores[0], value);
        pair.run();
        pair.assert_replicated();
    }
}

#[test]
fn a_snapshot_has_a_key_that_is_too_large_for_a_block() {
    for value in large_values() {
        let [saved, loaded] = [1, 2].map(store);
        write(&saved, value);
        let (state, name) = (saved.states().get(0, NAME).expect("a key"), Name::from_slice(NAME));
        let (mut saving, mut blocks) = (Saving::new(Stamp::NEVER), Vec::new());
        assert!(!saving.push(0, &name, &headcount_crdt::Delta::Key(&state), &[]));
        for part in Saving::parts(&headcount_crdt::Delta::Key(&state)) {
            assert!(saving.push(0, &name, &headcount_crdt::Delta::Key(&part), &[]));
            blocks.push(saving.take());
        }
        // Blocks are loaded in any order.
        for block in blocks.iter().rev() {
            let states = EncodedStates { bytes: &block.bytes, count: block.count }.read();
            for part in states.expect("states") {
                loaded.merge_delta(0, NAME, &part.state.into_key(), START_MS);
            }
        }
        assert!(contents(&saved) == contents(&loaded) && !contents(&loaded).is_empty());
    }
}
