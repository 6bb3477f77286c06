//! The short path of bits and registers has the same results as the merge of whole keys.

use crate::support::collecting::Collecting;
use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{DecodedState, Delta, Key, Tombstones, Write};
use headcount_store::{
    ChangeHistory, Deadline, DrainExtent, DrainTarget, Drained, KeyRef, Keyspace, Mode, Readers,
};
use proptest::prelude::*;
use std::collections::VecDeque;

const NAME: &[u8] = b"active";
const START_MS: u64 = 1_000_000;

#[derive(Clone, Debug)]
enum Change {
    Bits(Vec<(u32, bool)>),
    Register(u16, u8),
    Set,
    Delete,
    Expire(Option<u64>),
}

fn changes(are_bits: bool) -> impl Strategy<Value = Change> {
    let bits = prop::collection::vec((0..12_u32, any::<bool>()), 1..7).prop_map(Change::Bits);
    let register = (0..6_u16, 1..9_u8).prop_map(|(at, rank)| Change::Register(at, rank));
    prop_oneof![
        if are_bits { 30 } else { 1 } => bits,
        if are_bits { 1 } else { 30 } => register,
        1 => Just(Change::Set),
        2 => Just(Change::Delete),
        4 => prop::option::of(1..150_u64).prop_map(Change::Expire),
    ]
}

/// Changes, each with its node and with the number of deltas that the observers get after it.
fn steps() -> impl Strategy<Value = Vec<(usize, Change, usize)>> {
    any::<bool>().prop_flat_map(|are_bits| {
        prop::collection::vec((0..2_usize, changes(are_bits), 0..4_usize), 1..60)
    })
}

fn replica(node: usize) -> Replica {
    Replica { node: node as u32 + 1, epoch: 1 }
}

fn keyspace(node: usize) -> Keyspace {
    Keyspace::new(1, replica(node), ChangeHistory::Replicated, START_MS)
}

fn encoded(delta: &Delta<'_>) -> Vec<u8> {
    let mut out = Encoder::new(Stamp::NEVER);
    out.delta(delta);
    out.finish()
}

fn decoded(bytes: &[u8]) -> DecodedState<'_> {
    Decoder::new(bytes).and_then(|mut from| from.state()).expect("a state")
}

/// Makes a change, and returns its deltas.
fn run(node: &Keyspace, change: &Change, now_ms: u64) -> Vec<Vec<u8>> {
    let key = KeyRef::new(0, NAME);
    let mut keys = node.open(key, Mode::Exclusive, now_ms);
    match change {
        Change::Bits(bits) => keys.put_bits(key, bits.iter().copied()).expect("a string"),
        Change::Register(at, rank) => keys.raise_registers(key, &[(*at, *rank)]),
        Change::Set => keys.set_string(key, b"x", Deadline::Clear),
        Change::Delete => _ = keys.delete(key),
        Change::Expire(ms) => _ = keys.set_deadline(key, ms.map(|ms| now_ms + ms)),
    }
    drop(keys);
    let mut deltas = Vec::new();
    let sink = &mut |it: Drained<'_>| deltas.push(encoded(it.delta));
    node.drain(DrainTarget::Peers { now_ms }, DrainExtent::Whole, sink);
    deltas
}

/// Returns the state, the digests, the number of keys with tombstones, and the deadline.
fn summary(node: &Keyspace, now_ms: u64) -> impl PartialEq + std::fmt::Debug + use<> {
    let key = KeyRef::new(0, NAME);
    let deadline = node.open(key, Mode::Exclusive, now_ms).deadline(key);
    let waiting = node.collector().tombstones_waiting();
    (node.states().get(0, NAME), node.digests().of_slots(0), waiting, deadline)
}

proptest! {
    #[test]
    fn cells_merge_in_place_as_their_key_does(steps in steps()) {
        // The twins have one id, so that their repairs are equal.
        let (writers, [short, whole]) = ([0, 1].map(keyspace), [2, 2].map(keyspace));
        let mut in_flight = [VecDeque::new(), VecDeque::new()];
        for (turn, (node, change, delivered)) in (0..).zip(steps) {
            let now_ms = START_MS + 5 * turn;
            in_flight[node].extend(run(&writers[node], &change, now_ms));
            for bytes in std::iter::from_fn(|| in_flight[node].pop_front()).take(delivered) {
                let state = decoded(&bytes);
                writers[1 - node].merge_delta(0, NAME, &state.to_key(), now_ms);
                let expected = whole.merge_delta(0, NAME, &state.to_key(), now_ms);
                let outcome = if matches!(state, DecodedState::Cells(_)) {
                    short.observe(state.max_stamp());
                    short.merge_state(KeyRef::new(0, NAME), &state, Readers::Possible, now_ms)
                } else {
                    short.merge_delta(0, NAME, &state.to_key(), now_ms)
                };
                prop_assert_eq!(outcome, expected);
                prop_assert_eq!(summary(&short, now_ms), summary(&whole, now_ms));
            }
            for twin in [&short, &whole].into_iter().filter(|_| turn % 16 == 15) {
                let (gc_cycle, keys) = twin.close_gc_cycle(now_ms);
                twin.collect(&keys, gc_cycle, now_ms, now_ms);
            }
        }
    }

    #[test]
    fn taken_cells_are_encoded_as_the_delta_of_their_key(steps in steps()) {
        let mut keys = [Key::default(), Key::default()];
        for (turn, (node, change, drains)) in (0..).zip(steps) {
            let (key, now_ms) = (&mut keys[node], START_MS + 5 * turn);
            let tag = Tag::new(Stamp::at_ms(now_ms), replica(node));
            let write = Write::new(now_ms, tag, Tombstones::KEEP);
            match change {
                Change::Bits(bits) => key.put_bits(&write, bits),
                Change::Register(at, rank) => key.raise_registers(&write, [(at, rank)]),
                Change::Set => key.set_string(&write, b"x", Deadline::Clear),
                Change::Delete => key.delete(&write),
                Change::Expire(ms) => key.set_deadline(&write, ms.map(|ms| now_ms + ms)),
            }
            if drains > 0 {
                let (mut twin, me) = (key.clone(), replica(node));
                let delta = twin.take_delta(me);
                let bytes = match key.take_cells(me) {
                    Some(cells) => encoded(&Delta::Cells(&cells)),
                    None => encoded(&Delta::Key(&key.take_delta(me))),
                };
                prop_assert_eq!(bytes, encoded(&Delta::Key(&delta)));
                prop_assert_eq!(key.clone().take_delta(me), twin.take_delta(me));
                keys[1 - node].merge(&delta, Tombstones::KEEP);
            }
        }
    }
}

#[test]
fn further_bits_and_registers_are_read_without_making_keys_of_them() {
    for change in [Change::Bits(vec![(3, true), (4, false)]), Change::Register(3, 1)] {
        let node = keyspace(0);
        run(&node, &change, START_MS);
        let deltas = run(&node, &change, START_MS + 1);
        assert!(matches!(decoded(&deltas[0]), DecodedState::Cells(_)), "{change:?}");
    }
}

proptest! {
    #[test]
    fn the_pieces_of_a_range_make_up_that_part_of_the_string(
        base_len in prop::sample::select(vec![0, 700, 40_000]),
        bits in prop::collection::vec((0..900_000_u32, any::<bool>()), 1..300),
        ends in any::<[prop::sample::Index; 2]>(),
    ) {
        let write = |ms| Write::new(ms, Tag::new(Stamp::at_ms(ms), replica(0)), Tombstones::KEEP);
        let mut key = Key::default();
        key.set_string(&write(1), &vec![0x5a; base_len], Deadline::Clear);
        key.put_bits(&write(2), bits);
        let string = key.string(2).expect("a string").into_bytes();
        let [one, other] = ends.map(|end| end.index(string.len() + 1));
        let (range, mut read) = (one.min(other)..one.max(other), Vec::new());
        key.layered(2).expect("bits").read_pieces(range.clone(), |at, piece| {
            assert!(at == range.start + read.len() && !piece.is_empty());
            read.extend_from_slice(piece);
            std::ops::ControlFlow::Continue(())
        });
        prop_assert!(read == string[range]);
    }
}
