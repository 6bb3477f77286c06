//! Snapshots, exports and restores handle the common shapes without building a whole key. The
//! results must be those of whole keys.

use super::{START_MS, keyspace, replica, sent, steps};
use crate::support::commands::DATABASES;
use crate::support::drains::Drains;
use headcount_base::{Name, Stamp};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{DecodedState, Delta, Key};
use headcount_store::{BackupState, ExportedValue, KeyRef, Keyspace, Mode, NotMerged, Value};
use proptest::prelude::*;

/// Returns the database, the name and the encoded state of each key, as a snapshot has them.
fn saved(keyspace: &Keyspace) -> Vec<(u16, Name, Vec<u8>)> {
    let mut all = Vec::new();
    for db in 0..DATABASES {
        for part in 0..keyspace.saver().parts() {
            let saved = keyspace.saver().save(
                db,
                part,
                |name, state, _| {
                    let mut out = Encoder::new(Stamp::at_ms(START_MS));
                    out.delta(state);
                    all.push((db, name.clone(), out.finish()));
                    Ok::<(), ()>(())
                },
                || Ok(()),
            );
            saved.expect("nothing to fail");
        }
    }
    all
}

/// Restores a state on an empty node, while the replica `writer` is writing. Returns the result,
/// and the digests of that node and of a peer that has merged its next batch.
fn restored(
    key: KeyRef<'_>,
    state: DecodedState<'_>,
    writer: u32,
    now_ms: u64,
) -> (Result<(), NotMerged<()>>, [u64; 2]) {
    let (node, peer) = (keyspace(8), keyspace(9));
    let backup = BackupState { state, ..BackupState::new(Key::default(), now_ms) };
    let mut keys = node.open(key, Mode::Exclusive, now_ms);
    let result = keys.restorer().merge(key, backup, &[replica(writer)], |_| Ok::<(), ()>(()));
    drop(keys);
    node.drain_states(now_ms, &mut |drained| {
        peer.merge_delta(drained.db, drained.name, drained.state, now_ms);
    });
    (result, [node.digests().root(key.db), peer.digests().root(key.db)])
}

/// Orders the members, whose order depends on the form. Limits have no value in Redis.
fn in_order(mut value: Value) -> Option<Value> {
    match &mut value {
        Value::Set(members) => members.sort(),
        Value::Hash(fields) => fields.sort(),
        Value::Members(_) => return None,
        _ => {}
    }
    Some(value)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn common_shapes_give_the_results_of_whole_keys(steps in steps(), writer in 1u32..4) {
        let ((sent, now_ms), source) = (sent(&steps), keyspace(3));
        for (db, name, state) in &sent {
            source.merge_delta(*db, name, state, now_ms);
        }
        for (db, name, bytes) in saved(&source) {
            let decoder = || Decoder::new(&bytes).expect("a batch");
            let (shape, whole) = (decoder().state().expect("a state"), decoder().key().expect("a key"));
            let stored = source.states().get(db, &name).unwrap_or_default();
            // An expired member is decoded as a live one, so both states have to be decoded.
            let stored = Delta::Key(&stored).to_key().expect("a state");
            prop_assert_eq!(whole.fingerprint(&name, now_ms), stored.fingerprint(&name, now_ms));

            let exported = ExportedValue::of_decoded(&name, shape.clone(), now_ms);
            let expected = Value::of_state(&name, whole.clone(), now_ms);
            prop_assert_eq!(
                exported.map(|it| (in_order(it.value), it.deadline_ms)),
                expected.map(|it| (in_order(it), whole.deadline_ms(now_ms)))
            );

            let key = KeyRef::new(db, &name);
            let expected = restored(key, whole.into(), writer, now_ms);
            prop_assert_eq!(restored(key, shape, writer, now_ms), expected);
        }
    }
}
