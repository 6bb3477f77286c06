//! Changes of long strings, of which a log gets only the parts that have changed.

use crate::support::drains::Drains;
use headcount_base::{Replica, Stamp};
use headcount_crdt::Key;
use headcount_crdt::hll;
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_store::{ChangeHistory, Deadline, KeyRef, Keyspace, LoadedState, Mode};
use proptest::prelude::*;

const START_MS: u64 = 1_000_000;

fn keyspace(me: u32) -> Keyspace {
    Keyspace::new(1, Replica { node: me, epoch: 1 }, ChangeHistory::Logged, START_MS)
}

/// A snapshot that is written while the node works may have changes which the log repeats.
#[test]
fn a_change_of_a_long_string_is_logged_alone_and_loaded_onto_any_later_snapshot() {
    let key = KeyRef::new(0, b"a");
    let node = keyspace(1);
    let write = |offset, bytes: &[u8], now_ms| {
        let mut keys = node.open(key, Mode::Exclusive, now_ms);
        keys.overwrite(key, offset, bytes).expect("a string");
    };
    let drained = || {
        let mut batch = Encoder::new(Stamp::at_ms(START_MS));
        node.drain_deltas(&mut |_, _, delta| batch.delta(delta));
        batch.finish()
    };
    write(0, &[b'x'; 10_000], START_MS);
    let whole = drained();
    let mut snapshots = vec![node.states().get(0, b"a")];
    for (nth, (offset, bytes)) in
        [(500, "one"), (10_000, "two"), (10_007, "three")].into_iter().enumerate()
    {
        write(offset, bytes.as_bytes(), START_MS + 1 + nth as u64);
        snapshots.push(node.states().get(0, b"a"));
    }
    let patch = drained();
    assert!(patch.len() < 100 && whole.len() > 10_000, "{} bytes", patch.len());
    write(3, b"later", START_MS + 9);
    snapshots.push(node.states().get(0, b"a"));
    for (nth, snapshot) in snapshots.iter().enumerate() {
        for me in [1, 2] {
            let loaded = keyspace(me);
            loaded.merge_delta(0, b"a", snapshot.as_ref().expect("a state"), START_MS + 10);
            for _ in 0..2 {
                load_all(&loaded, key, &patch);
                let expected = &snapshots[nth.max(3)];
                assert_eq!(
                    &loaded.states().get(0, b"a"),
                    expected,
                    "snapshot {nth}, as replica {me}"
                );
            }
        }
    }
    let without = keyspace(1);
    load_all(&without, key, &patch);
    assert_eq!(without.states().get(0, b"a"), None, "the key was deleted before the snapshot");
    assert!(Decoder::new(&patch).expect("a batch").key().is_err(), "a patch is no state");
}

fn load_all(keyspace: &Keyspace, key: KeyRef<'_>, batch: &[u8]) {
    let mut batch = Decoder::new(batch).expect("a batch");
    while !batch.is_empty() {
        let delta = batch.delta().expect("a state");
        keyspace.loader().load(&[LoadedState { key, delta }], START_MS + 10);
    }
}

#[derive(Clone, Debug)]
enum StringStep {
    Overwrite(usize, usize),
    Bits(u32, u32),
    Drain,
}

fn string_steps() -> impl Strategy<Value = Vec<StringStep>> {
    let step = prop_oneof![
        2 => (0usize..3_000, 1usize..300).prop_map(|(at, len)| StringStep::Overwrite(at, len)),
        9 => (0u32..40_000, 1u32..20).prop_map(|(at, len)| StringStep::Bits(at, len)),
        1 => Just(StringStep::Drain),
    ];
    prop::collection::vec(step, 1..100)
}

proptest! {
    /// However the changes of a string are divided among the batches of the log: those that were
    /// drained after a snapshot had begun bring it up to date.
    #[test]
    fn patches_are_loaded_onto_any_snapshot_since_the_last_drain(steps in string_steps()) {
        let key = KeyRef::new(0, b"a");
        let node = keyspace(1);
        node.note_unshared();
        let drain = || {
            let mut batch = Encoder::new(Stamp::at_ms(START_MS));
            node.drain_deltas(&mut |_, _, delta| batch.delta(delta));
            batch.finish()
        };
        let mut snapshots = Vec::new();
        for (nth, step) in (0u8..).zip(&steps) {
            let open = || node.open(key, Mode::Exclusive, START_MS + u64::from(nth) / 7);
            match step {
                StringStep::Overwrite(at, len) => {
                    open().overwrite(key, *at, &vec![nth; *len]).expect("a string");
                }
                StringStep::Bits(at, len) => {
                    let bits = (*at..at + len).map(|place| (place, nth.is_multiple_of(3)));
                    open().put_bits(key, bits).expect("a string");
                }
                StringStep::Drain => {
                    let batch = drain();
                    snapshots.iter().for_each(|snapshot| check_brought_up(&node, snapshot, &batch));
                    snapshots.clear();
                }
            }
            snapshots.extend(node.states().get(0, b"a"));
        }
        let batch = drain();
        snapshots.iter().for_each(|snapshot| check_brought_up(&node, snapshot, &batch));
    }
}

/// Loads a batch onto a snapshot, and compares the result with the node's state.
fn check_brought_up(node: &Keyspace, snapshot: &Key, batch: &[u8]) {
    let loaded = keyspace(1);
    loaded.merge_delta(0, b"a", snapshot, START_MS + 10);
    load_all(&loaded, KeyRef::new(0, b"a"), batch);
    assert!(loaded.states().get(0, b"a") == node.states().get(0, b"a"), "the states differ");
}

/// The bytes that a node without peers logs for what has changed.
fn drained_bytes(node: &Keyspace) -> usize {
    let mut batch = Encoder::new(Stamp::at_ms(START_MS));
    node.drain_deltas(&mut |_, _, delta| batch.delta(delta));
    batch.len()
}

#[test]
fn a_register_of_a_dense_hyperloglog_is_logged_alone() {
    let (node, key) = (keyspace(1), KeyRef::new(0, b"h"));
    node.note_unshared();
    let open = || node.open(key, Mode::Exclusive, START_MS);
    open().make_dense(key).expect("a string").expect("a HyperLogLog");
    assert!(drained_bytes(&node) > 12_000);
    for element in 1..=20_u8 {
        let raised = open().raise_in_string(key, &[hll::hash(&[element])], false, 0);
        assert_eq!(raised, Ok(Ok(true)));
        assert!(drained_bytes(&node) < 60);
        assert_eq!(open().cardinality(key), Ok(Ok(element.into())));
        assert!(drained_bytes(&node) < 60);
    }
}

/// Compared with 400 bytes for a key that is held whole.
#[test]
fn strings_that_were_changed_stay_small() {
    let (node, key) = (keyspace(1), KeyRef::new(0, b"a"));
    node.note_unshared();
    let bytes_after = |change: &dyn Fn(&mut headcount_store::Keys<'_>)| {
        let mut keys = node.open(key, Mode::Exclusive, START_MS);
        keys.set_string(key, b"10", Deadline::Clear);
        change(&mut keys);
        keys.memory_bytes(key).expect("a key").expect("a key")
    };
    let counted = bytes_after(&|keys| assert_eq!(keys.add(key, 1), Ok(11)));
    let moved = bytes_after(&|keys| keys.move_number_to(key, "10.5").expect("a number"));
    let longer = bytes_after(&|keys| assert_eq!(keys.overwrite(key, 2, b"x"), Ok(3)));
    assert!(counted <= 96 && moved <= 110 && longer <= 70, "{counted}, {moved}, {longer}");
}
