//! The encoding of keys, and decoding what was encoded.

use crate::crdt::laws::cluster::{Cluster, START_MS, schedules};
use headcount_base::codec::Malformed;
use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{
    Deadline, DecodedState, Delta, Key, KeyDelta, MemberDeadline, Tombstones, Write,
};
use proptest::prelude::*;

/// A stamp in the middle of a schedule, so that some stamps are earlier and some later.
const BASE: Stamp = Stamp::at_ms(START_MS + 100);

fn encode(keys: &[Key]) -> Vec<u8> {
    let mut batch = Encoder::new(BASE);
    keys.iter().for_each(|key| batch.key(key));
    batch.finish()
}

fn decode(batch: &[u8]) -> Result<Vec<Key>, Malformed> {
    let mut decoder = Decoder::new(batch)?;
    let mut keys = Vec::new();
    while !decoder.is_empty() {
        keys.push(decoder.key()?);
    }
    Ok(keys)
}

/// Decodes a batch by the short path, which creates no [`Key`] for the commonest shapes.
fn decode_told(batch: &[u8]) -> Result<Vec<Key>, Malformed> {
    let mut decoder = Decoder::new(batch)?;
    let mut keys = Vec::new();
    while !decoder.is_empty() {
        keys.push(match decoder.delta()? {
            KeyDelta::State(DecodedState::Patch(_) | DecodedState::Diff(_)) => {
                return Err(Malformed("a patch is no state"));
            }
            KeyDelta::State(state) => {
                let key = state.to_key().into_owned();
                assert_eq!(state.max_stamp(), key.max_stamp());
                let (mut one, mut other) = (Encoder::new(BASE), Encoder::new(BASE));
                match &state {
                    DecodedState::Plain(plain) => one.delta(&Delta::Plain(*plain)),
                    DecodedState::Count(count) => one.delta(&Delta::Count(count)),
                    DecodedState::Deletion(deletion) => one.delta(&Delta::Deletion(*deletion)),
                    DecodedState::Cells(cells) => one.delta(&Delta::Cells(cells)),
                    DecodedState::Members(..)
                    | DecodedState::FieldCount(..)
                    | DecodedState::Patch(_)
                    | DecodedState::Diff(_)
                    | DecodedState::Key(_) => one.key(&key),
                }
                other.key(&key);
                assert_eq!(one.finish(), other.finish(), "written alike");
                key
            }
            KeyDelta::Removed | KeyDelta::RemovedMember(_) => {
                return Err(Malformed("a change that only logs contain"));
            }
        });
    }
    Ok(keys)
}

/// Generates all states that a random schedule reaches, and the deltas of each.
fn states() -> impl Strategy<Value = Vec<Key>> {
    schedules::<Key>(30).prop_map(|steps| {
        let mut keys = Cluster::<Key>::run(&steps).reached();
        let me = Replica { node: 1, epoch: 1 };
        let tombstones = keys.iter().map(|key| key.only_tombstones(START_MS + 150));
        let parts = keys.iter().map(|key| key.clone().take_delta(me));
        keys.extend(tombstones.chain(parts).collect::<Vec<_>>());
        keys
    })
}

proptest! {
    #[test]
    fn keys_come_back_as_they_were(keys in states()) {
        prop_assert_eq!(decode_told(&encode(&keys)), Ok(keys.clone()));
        prop_assert_eq!(decode(&encode(&keys)), Ok(keys));
    }

    /// A damaged batch that can still be read must survive being encoded and read again.
    #[test]
    fn damaged_batches_are_refused_or_read(
        keys in states(),
        damage in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..4),
        cut in any::<prop::sample::Index>(),
    ) {
        let mut batch = encode(&keys);
        for (at, byte) in damage {
            let at = at.index(batch.len());
            batch[at] ^= byte;
        }
        batch.truncate(cut.index(2 * batch.len()));
        prop_assert_eq!(decode_told(&batch).ok(), decode(&batch).ok());
        if let Ok(keys) = decode(&batch) {
            prop_assert_eq!(decode(&encode(&keys)), Ok(keys.clone()));
            let mut merged = Key::default();
            for key in &keys {
                merged.merge(key, Tombstones::KEEP);
            }
            merged.purge_expired(START_MS, Tombstones::KEEP);
            let _ = (merged.fingerprint(b"k", START_MS), merged.string(START_MS));
        }
    }

    #[test]
    fn bytes_at_random_are_refused_or_read(batch in prop::collection::vec(any::<u8>(), 0..200)) {
        prop_assert_eq!(decode_told(&batch).ok(), decode(&batch).ok());
    }
}

fn write(node: u32, stamp: Stamp) -> Write {
    let tag = Tag::new(stamp, Replica { node, epoch: 0x1234_5678 });
    Write::new(stamp.ms(), tag, Tombstones::KEEP)
}

/// The bytes that a key takes in a batch determine what replication costs.
#[test]
fn small_states_take_few_bytes() {
    let created = Stamp::at_ms(START_MS);
    let drained = Stamp::at_ms(START_MS + 3_600_000);
    let bytes = |base: Stamp, key: &Key| {
        let mut batch = Encoder::new(base);
        batch.key(key);
        let (header, first) = (Encoder::new(base).len(), batch.len());
        batch.key(key);
        // The first mention of a replica includes its id.
        (first - header, batch.len() - first)
    };
    let mut counter = Key::default();
    counter.add(&write(1, created), 1_000);
    assert_eq!(bytes(created, &counter), (15, 7), "created just now");
    assert_eq!(bytes(drained, &counter), (18, 10), "created an hour ago");
    counter.add(&write(2, created), 5);
    assert_eq!(bytes(created, &counter), (25, 9), "of two replicas");

    let mut online = Key::default();
    let ends = MemberDeadline::Set(Some(START_MS + 30_000));
    online.insert(&write(1, created), b"u1", ends);
    let part = online.take_delta(Replica { node: 1, epoch: 0x1234_5678 });
    assert_eq!(bytes(created, &part).1, 18, "a first heartbeat");

    let mut string = Key::default();
    string.set_string(&write(1, created), b"hello", Deadline::Clear);
    assert_eq!(bytes(created, &string).1, 14);
}

#[test]
fn what_no_replica_can_say_is_refused() {
    let header = Encoder::new(BASE).finish();
    for (bytes, why) in [
        (&[][..], "cut short"),
        (&[128], "cut short"),
        // A second flag byte that is empty, or that has the bit of an unknown type.
        (&[128, 0], "an unknown kind of generation"),
        (&[128, 128], "a data type of a later release"),
        // Limits are reset name by name, so they have no reset vector.
        (&[128, 16, 2], "an unknown kind of collection"),
        (&[128, 1, 0, 1, 0, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 64, 0], "a field with bits"),
        (&[8, 128], "an unknown kind of counter"),
        (&[8, 64, 4], "an unknown kind of overlay"),
        (&[8, 64, 1, 0, 0, 0, 0, 1, 255, 255, 255, 255, 16], "a cell out of range"),
        (
            &[8, 64, 2, 0, 0, 0, 0, 1, 128, 128, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 2],
            "an unknown encoding of registers",
        ),
        (&[16, 16], "an unknown kind of collection"),
        (&[32 | 64], "an unknown kind of generation"),
        (&[2, 1], "an unknown replica"),
        // A second generation that is not later than the first.
        (&[32, 0], "generations out of order"),
        (&[32 + 8, 0, 8, 0], "generations out of order"),
        // A counter cell in which more is reset than was counted.
        (&[8, 16, 8, 0, 0, 0, 0, 0, 0, 0, 0, 0, 5, 6], "a sum out of range"),
        // Members: more of them than there are bytes, a tombstone with a deadline, and a member
        // without a name.
        (&[16, 0, 200, 1, 0], "cut short"),
        (&[16, 0, 1, 0, 4, 0, 0, 0, 0, 0, 0, 0, 0, 0], "a deadline of a removed member"),
        (&[16, 0, 1, 1], "cut short"),
    ] {
        let mut batch = header.clone();
        batch.extend(bytes);
        let mut decoder = Decoder::new(&batch).expect("a header");
        assert_eq!(decoder.key().err(), Some(Malformed(why)), "{bytes:?}");
    }
    assert_eq!(Decoder::new(&[0xff; 9]).err(), Some(Malformed("cut short")));
    let far = [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f];
    assert_eq!(Decoder::new(&far).err(), Some(Malformed("a stamp out of range")));
}
