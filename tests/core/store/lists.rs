//! Lists in the store. Nodes with and without peers and a log hold them in different forms, and all
//! show the same.

use crate::support::drains::Drains;
use headcount_base::{Replica, Stamp};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{Key, ListElement, Tombstones};
use headcount_store::{
    ChangeHistory, End, KeyRef, Keyspace, ListEdit, LoadedState, Missing, Mode, Side,
};
use proptest::prelude::*;
use proptest::sample::Index;
use std::ops::Range;

const NOW_MS: u64 = 1_000_000;

fn store(history: ChangeHistory) -> Keyspace {
    let store = Keyspace::new(2, Replica { node: 1, epoch: 1 }, history, NOW_MS);
    if history == ChangeHistory::Logged {
        store.note_unshared();
    }
    store
}

fn key() -> KeyRef<'static> {
    KeyRef::new(0, b"list")
}

#[derive(Clone, Debug)]
enum Op {
    Push(bool, Vec<u8>),
    Pop(bool),
    Set(Index, Vec<u8>),
    Insert(Index, bool, Vec<u8>),
    Remove(Vec<bool>),
    Keep(Index, Index),
    Rename,
    Delete,
}

fn ops() -> impl Strategy<Value = Op> {
    // Long elements have longer headers, and a list with many of them is stored in another form.
    let len = prop_oneof![20 => 0usize..40, 1 => 250usize..260, 1 => 3000usize..3001];
    let text = move || len.clone().prop_flat_map(|len| prop::collection::vec(any::<u8>(), len));
    prop_oneof![
        8 => (any::<bool>(), text()).prop_map(|(left, text)| Op::Push(left, text)),
        4 => any::<bool>().prop_map(Op::Pop),
        3 => (any::<Index>(), text()).prop_map(|(at, text)| Op::Set(at, text)),
        3 => any::<(Index, bool)>().prop_flat_map(move |(at, before)| {
            text().prop_map(move |text| Op::Insert(at, before, text))
        }),
        1 => prop::collection::vec(any::<bool>(), 0..20).prop_map(Op::Remove),
        1 => any::<(Index, Index)>().prop_map(|(start, end)| Op::Keep(start, end)),
        1 => Just(Op::Rename),
        1 => Just(Op::Delete),
    ]
}

fn end(is_left: bool) -> End {
    if is_left { End::Left } else { End::Right }
}

fn run(store: &Keyspace, op: &Op) {
    let other = KeyRef::new(1, b"other");
    let mut keys = store.open(&[key(), other], Mode::Exclusive, NOW_MS);
    let missing = if matches!(op, Op::Push(..)) { Missing::Create } else { Missing::Skip };
    match op {
        Op::Delete => {
            keys.delete(key());
            return;
        }
        Op::Rename => {
            keys.copies().rename(key(), other);
            keys.copies().rename(other, key());
            return;
        }
        _ => {}
    }
    let edit = keys.edit_list(key(), missing, |list| match op {
        Op::Push(is_left, text) => list.push(end(*is_left), text),
        Op::Pop(is_left) => drop(list.pop(end(*is_left))),
        Op::Set(at, text) => list.set(at.index(list.len()), text),
        Op::Insert(at, is_before, text) => {
            let side = if *is_before { Side::Before } else { Side::After };
            list.insert(at.index(list.len()), side, text);
        }
        Op::Remove(which) => {
            let places = which.iter().enumerate().filter(|(_, is_it)| **is_it);
            let places: Vec<usize> =
                places.map(|(at, _)| at).filter(|at| *at < list.len()).collect();
            list.remove(&places);
        }
        Op::Keep(start, end) => {
            let (start, end) = (start.index(list.len()), end.index(list.len()) + 1);
            list.keep(start..end.max(start));
        }
        Op::Rename | Op::Delete => {}
    });
    edit.expect("a list");
}

fn shown(store: &Keyspace) -> Vec<Vec<u8>> {
    let keys = store.open(key(), Mode::Exclusive, NOW_MS);
    let list = keys.list(key()).expect("a list");
    let Some(list) = list else { return Vec::new() };
    assert_eq!(list.iter().len(), list.len());
    let mut backwards: Vec<_> = list.iter().rev().map(<[u8]>::to_vec).collect();
    backwards.reverse();
    let all: Vec<_> = list.iter().map(<[u8]>::to_vec).collect();
    assert_eq!(all, backwards);
    assert!((0..all.len()).all(|at| list.get(at) == Some(&all[at][..])));
    all
}

proptest! {
    #[test]
    fn all_forms_show_the_same(
        len in prop::sample::select(vec![0, 31, 120, 300]),
        all in prop::collection::vec(ops(), 1..60),
    ) {
        let histories = [ChangeHistory::None, ChangeHistory::Logged, ChangeHistory::Replicated];
        let stores = histories.map(store);
        for op in vec![Op::Push(true, b"first".to_vec()); len] {
            stores.iter().for_each(|store| run(store, &op));
        }
        for op in &all {
            stores.iter().for_each(|store| run(store, op));
            let [alone, logged, replicated] = stores.each_ref().map(shown);
            prop_assert_eq!(&alone, &replicated, "{:?}", op);
            prop_assert_eq!(&logged, &replicated, "{:?}", op);
        }
    }
}

/// A node without peers saves one list at two times. Each state encodes different elements, and one
/// position must never have two elements, or nodes that merge the states in different orders would
/// not converge.
#[test]
fn two_states_of_one_list_come_together_in_either_order() {
    let store = store(ChangeHistory::None);
    let push = |text: &str| run(&store, &Op::Push(false, text.as_bytes().to_vec()));
    let state = || store.states().get(key().db, key().name).expect("a key");
    ["a", "b", "c"].into_iter().for_each(push);
    let first = state();
    run(&store, &Op::Pop(true));
    push("d");
    let second = state();
    let merged = |one: &Key, other: &Key| {
        let mut both = one.clone();
        both.merge(other, Tombstones::KEEP);
        both.fingerprint(key().name, NOW_MS)
    };
    assert_eq!(merged(&first, &second), merged(&second, &first));
    assert_eq!(
        first.members::<ListElement>(NOW_MS).next().map(|list| list.created()),
        second.members::<ListElement>(NOW_MS).next().map(|list| list.created())
    );
}

/// A million jobs should take little more memory than their elements, and so should a list of five.
#[test]
fn a_list_without_peers_takes_little_more_than_its_elements() {
    [ChangeHistory::None, ChangeHistory::Logged].map(store).iter().for_each(fill_and_empty);
}

fn fill_and_empty(store: &Keyspace) {
    let bytes = |store: &Keyspace| {
        let keys = store.open(key(), Mode::Exclusive, NOW_MS);
        keys.memory_bytes(key()).expect("a key").unwrap_or_default()
    };
    for at in 0..10_000 {
        if at == 5 {
            assert!(bytes(store) <= 5 * 18 + 80, "{}", bytes(store));
        }
        run(store, &Op::Push(false, format!("job:{at:010}").into_bytes()));
    }
    assert!(bytes(store) < 10_000 * 23, "{}", bytes(store));
    // A queue that has been processed gives its memory back.
    (0..9_990).for_each(|_| run(store, &Op::Pop(true)));
    assert!(bytes(store) < 10 * 20 + 80, "{}", bytes(store));
}

/// A log is replayed into lists of the same form, however they came about.
#[test]
fn a_long_list_comes_back_from_the_log_as_it_was() {
    let (node, replayed) = (store(ChangeHistory::Logged), store(ChangeHistory::Logged));
    let replay = || {
        let mut batches = Vec::new();
        node.drain_deltas(&mut |_, _, delta| {
            let mut batch = Encoder::new(Stamp::at_ms(NOW_MS));
            batch.delta(delta);
            batches.push(batch.finish());
        });
        for batch in &batches {
            let delta = Decoder::new(batch).expect("a batch").delta().expect("a delta");
            assert!(!replayed.loader().load(&[LoadedState { key: key(), delta }], NOW_MS));
        }
        assert_eq!(shown(&replayed), shown(&node));
    };
    for step in 0..40 {
        let text = format!("step:{step}").into_bytes();
        for _ in 0..20 {
            run(&node, &Op::Push(step % 3 == 0, text.clone()));
        }
        run(&node, &Op::Pop(step % 2 == 0));
        replay();
    }
    let keep = |kept: Range<usize>| {
        let mut keys = node.open(key(), Mode::Exclusive, NOW_MS);
        keys.edit_list(key(), Missing::Skip, |list| list.keep(kept)).expect("a list");
    };
    keep(3..700);
    replay();
    keep(30..60);
    replay();
    let bytes = |store: &Keyspace| {
        let keys = store.open(key(), Mode::Exclusive, NOW_MS);
        keys.memory_bytes(key()).expect("a key").unwrap_or_default()
    };
    assert!(bytes(&replayed) <= bytes(&node) + 200, "{}, {}", bytes(&replayed), bytes(&node));
}

/// The key was written, has expired, and was written again, so it has two generations.
#[test]
fn a_list_keeps_its_deadline_while_its_only_element_is_replaced() {
    let store = store(ChangeHistory::Replicated);
    let edit = |now_ms, edit: &dyn Fn(&mut ListEdit<'_>)| {
        let mut keys = store.open(key(), Mode::Exclusive, now_ms);
        keys.edit_list(key(), Missing::Create, |list| edit(list)).expect("a list");
        keys.deadline(key()).expect("a list").expect("it exists")
    };
    let expire = |now_ms, at_ms| {
        assert!(store.open(key(), Mode::Exclusive, now_ms).set_deadline(key(), Some(at_ms)));
    };
    let push = |list: &mut ListEdit<'_>| list.push(End::Left, b"element");
    assert_eq!(edit(NOW_MS, &push), None);
    expire(NOW_MS, NOW_MS + 1);
    assert_eq!(edit(NOW_MS + 2, &push), None);
    expire(NOW_MS + 2, NOW_MS + 9);
    let replace = |list: &mut ListEdit<'_>| {
        let element = list.pop(End::Right).expect("an element");
        list.push(End::Left, &element);
    };
    assert_eq!(edit(NOW_MS + 3, &replace), Some(NOW_MS + 9));
}
