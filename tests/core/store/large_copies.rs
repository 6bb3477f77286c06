//! A large collection is copied straight to its new key, and peers decode it member by member.

use headcount_base::{Replica, Stamp};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{EntryId, Ledger, PartName, put_fields};
use headcount_store::{
    ChangeHistory, DrainExtent, DrainTarget, KeyRef, Keys, Keyspace, Mode, Readers, Scope, Value,
};

const NOW_MS: u64 = 1_000_000;
const LATER_MS: Option<u64> = Some(2 * NOW_MS);

/// A value of each type, with its members in order.
fn values(first: u64) -> [Value; 5] {
    let (all, name) = (|| first..first + 10_100, |at: u64| format!("member:{at:05}").into_bytes());
    let deadline = |at: u64| LATER_MS.filter(|_| at.is_multiple_of(7));
    let part = |name: PartName<'_>, body| (name.to_name().to_vec(), body, None);
    let entry = |ms| {
        part(PartName::Entry(EntryId { ms, seq: 1 }), put_fields([&b"f"[..], b"v"].into_iter()))
    };
    let ledger = part(PartName::Ledger { node: 0 }, Ledger::default().to_body());
    [
        Value::Set(all().map(|at| (name(at), deadline(at))).collect()),
        Value::Hash(all().map(|at| (name(at), name(at + first), deadline(at))).collect()),
        Value::Sorted(all().map(|at| (name(at), (at + first) as f64, deadline(at))).collect()),
        Value::List(all().map(name).collect()),
        Value::Stream(all().map(entry).chain([ledger]).collect()),
    ]
}

fn store(node: u32) -> Keyspace {
    let store = Keyspace::new(1, Replica { node, epoch: 1 }, ChangeHistory::Replicated, 0);
    store.set_stamps_deadlines(true);
    store
}

fn on<R>(store: &Keyspace, run: impl FnOnce(&mut Keys<'_>, [KeyRef<'_>; 2]) -> R) -> R {
    let both = [KeyRef::new(0, b"from"), KeyRef::new(0, b"to")];
    run(&mut store.open(Scope::Keys(&both), Mode::Exclusive, NOW_MS), both)
}

fn batches(store: &Keyspace) -> Vec<(Vec<u8>, Vec<u8>)> {
    let mut batches = Vec::new();
    store.drain(DrainTarget::Peers { now_ms: NOW_MS }, DrainExtent::Whole, &mut |drained| {
        let mut batch = Encoder::new(Stamp::at_ms(NOW_MS));
        batch.delta(drained.delta);
        batches.push((drained.name.to_vec(), batch.finish()));
    });
    batches
}

fn replicate(from: &Keyspace, to: &Keyspace) {
    for (name, batch) in batches(from) {
        let state = Decoder::new(&batch).and_then(|mut it| it.state()).expect("a state");
        assert_eq!(state.max_stamp(), state.to_key().max_stamp());
        to.observe(state.max_stamp());
        assert!(to.merge_state(KeyRef::new(0, &name), &state, Readers::Possible, NOW_MS).whole);
    }
}

#[test]
fn a_rename_replaces_the_other_key_on_all_nodes() {
    for (value, other) in values(1).into_iter().zip(values(5_000)) {
        let [writer, peer] = &[1, 2].map(store);
        on(peer, |keys, [from, to]| {
            assert!(
                keys.copies().put_value(from, value.clone(), LATER_MS)
                    && keys.copies().put_value(to, other, None)
            );
        });
        replicate(peer, writer);
        assert!(on(writer, |keys, [from, to]| keys.copies().rename(from, to)));
        replicate(writer, peer);
        for node in [writer, peer] {
            let mut found = on(node, |keys, both| both.map(|key| keys.copies().value(key)));
            match &mut found[1] {
                Some((Value::Set(members), _)) => members.sort(),
                Some((Value::Hash(fields), _)) => fields.sort(),
                _ => {}
            }
            assert!(found == [None, Some((value.clone(), LATER_MS))]);
        }
    }
}

#[test]
fn a_long_delta_is_refused_if_it_is_cut_short_or_has_a_member_twice() {
    let (writer, [set, ..]) = (&store(1), values(1));
    on(writer, |keys, [key, _]| keys.copies().put_value(key, set, None));
    let (_, mut batch) = batches(writer).remove(0);
    let is_valid = |batch: &[u8]| Decoder::new(batch).and_then(|mut it| it.state()).is_ok();
    assert!(is_valid(&batch) && !is_valid(&batch[..batch.len() - 1]));
    let at = batch.windows(6).position(|it| it == b":00001").expect("a member");
    batch[at + 5] = b'2';
    assert!(!is_valid(&batch));
}
