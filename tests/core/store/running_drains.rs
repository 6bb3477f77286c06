//! What happens while a drain is running, between its two passes.

use crate::support::drains::Drains;
use headcount_base::{Replica, Stamp};
use headcount_config::MaxmemoryPolicy;
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{Deadline, Delta, MemberDeadline};
use headcount_store::{ChangeHistory, End, KeyRef, Keyspace, ListEdit, LoadedState, Missing, Mode};
use std::collections::BTreeSet;
use std::thread;
use std::time::Duration;

const KEYS: usize = 2_000;
const NOW_MS: u64 = 1_000;

fn set(keyspace: &Keyspace, names: &[Vec<u8>]) {
    let refs: Vec<_> = names.iter().map(|name| KeyRef::new(0, name)).collect();
    let mut keys = keyspace.open(&*refs, Mode::Exclusive, NOW_MS);
    names.iter().for_each(|name| keys.set_string(KeyRef::new(0, name), b"x", Deadline::Clear));
}

fn names(of: char) -> Vec<Vec<u8>> {
    (0..KEYS).map(|at| format!("{of}{at}").into_bytes()).collect()
}

/// Updates `logged`, the keys that a replay of the log would restore.
fn log(logged: &mut BTreeSet<Vec<u8>>, name: &[u8], delta: &Delta<'_>) {
    match delta {
        Delta::Removed => logged.remove(name),
        _ => logged.insert(name.to_vec()),
    };
}

fn push(keyspace: &Keyspace, names: &[Vec<u8>]) {
    for name in names {
        let key = KeyRef::new(0, name);
        let mut keys = keyspace.open(key, Mode::Exclusive, NOW_MS);
        let push = |list: &mut ListEdit<'_>| [b"a", b"b"].map(|text| list.push(End::Right, text));
        keys.edit_list(key, Missing::Create, push).expect("a list");
    }
}

fn pop(keyspace: &Keyspace, names: &[Vec<u8>]) {
    for name in names {
        let key = KeyRef::new(0, name);
        let mut keys = keyspace.open(key, Mode::Exclusive, NOW_MS);
        keys.edit_list(key, Missing::Skip, |list| list.pop(End::Left)).expect("a list");
    }
}

#[test]
fn keys_that_are_removed_during_a_drain_stay_removed() {
    let me = Replica { node: 1, epoch: 1 };
    let keyspace = Keyspace::new(1, me, ChangeHistory::Logged, 0);
    keyspace.note_unshared();
    set(&keyspace, &names('k'));
    push(&keyspace, &names('l'));
    let (mut logged, mut is_due) = (BTreeSet::new(), true);
    thread::scope(|scope| {
        keyspace.drain_deltas(&mut |_, name, delta| {
            log(&mut logged, name, delta);
            if is_due && logged.len() == 2 * KEYS * 9 / 10 {
                is_due = false;
                // This thread holds a shard.
                scope.spawn(|| {
                    pop(&keyspace, &names('l'));
                    for _ in 0..200 {
                        keyspace.evictor().evict(MaxmemoryPolicy::AllkeysRandom, 5, NOW_MS);
                    }
                    // One command writes to many shards, so the drain has to visit these again.
                    set(&keyspace, &names('m'));
                });
                thread::sleep(Duration::from_millis(50));
            }
        });
    });
    assert_eq!(keyspace.collector().tombstones_waiting(), 0);
    keyspace.drain_deltas(&mut |_, name, delta| log(&mut logged, name, delta));
    let keys = [names('k'), names('l'), names('m')].concat();
    let is_there = |name: &Vec<u8>| {
        let key = KeyRef::new(0, name);
        keyspace.open(key, Mode::Shared, NOW_MS).exists(key) == Ok(true)
    };
    let left: BTreeSet<Vec<u8>> = keys.into_iter().filter(is_there).collect();
    assert!(left.len() < 3 * KEYS, "no key was evicted");
    assert_eq!(logged, left);
}

/// The log gets the removal of one element, not the rest of the list. With many removals between
/// two drains it gets the rest instead.
#[test]
fn the_log_gets_what_is_shorter_of_a_removal_and_the_rest() {
    let me = Replica { node: 1, epoch: 1 };
    let [keyspace, replayed] = [0, 1].map(|_| Keyspace::new(1, me, ChangeHistory::Logged, NOW_MS));
    keyspace.note_unshared();
    let key = KeyRef::new(0, b"list");
    let edit = |edit: &dyn Fn(&mut ListEdit<'_>)| {
        let mut keys = keyspace.open(key, Mode::Exclusive, NOW_MS);
        keys.edit_list(key, Missing::Create, edit).expect("a list");
    };
    // Drains the keyspace and replays what the log gets; returns its length.
    let drain = || {
        let logged = replay(&keyspace, &replayed, key);
        let texts = |of: &Keyspace| {
            let keys = of.open(key, Mode::Shared, NOW_MS);
            let list = keys.list(key).expect("a list");
            list.map(|list| list.iter().map(<[u8]>::to_vec).collect::<Vec<_>>())
        };
        assert_eq!(texts(&replayed), texts(&keyspace));
        logged
    };
    edit(&|list| (0..100u8).for_each(|at| list.push(End::Right, &[at; 10])));
    let whole = drain();
    for removals in [1, 3] {
        edit(&|list| (0..removals).for_each(|_| _ = list.pop(End::Left)));
        assert!(drain() < 100);
    }
    edit(&|list| (0..50).for_each(|_| _ = list.pop(End::Right)));
    let rest = drain();
    assert!((whole / 4..whole).contains(&rest), "{rest} of {whole}");
    edit(&|list| (0..46).for_each(|_| _ = list.pop(End::Right)));
    assert!(drain() < 100);
    // The only element that the log has is removed, and two follow.
    edit(&|list| list.push(End::Right, b"a"));
    drain();
    edit(&|list| [b"b", b"c"].into_iter().for_each(|text| list.push(End::Right, text)));
    edit(&|list| _ = list.pop(End::Left));
    drain();
}

/// The string takes the place of the set, which is freed later, and the log gets no tombstones.
#[test]
fn a_string_replaces_a_large_set_whatever_its_size() {
    let me = Replica { node: 1, epoch: 1 };
    let [keyspace, replayed] = [0, 1].map(|_| Keyspace::new(1, me, ChangeHistory::Logged, NOW_MS));
    keyspace.note_unshared();
    let key = KeyRef::new(0, b"key");
    let drain = || replay(&keyspace, &replayed, key);
    let expires_at_ms = NOW_MS + 5_000;
    for (deadline, left) in [
        (Deadline::Keep, Some(expires_at_ms)),
        (Deadline::Clear, None),
        (Deadline::At(expires_at_ms + 1), Some(expires_at_ms + 1)),
    ] {
        let mut keys = keyspace.open(key, Mode::Exclusive, NOW_MS);
        keys.delete(key);
        let add = |at: u32| at.to_le_bytes();
        keys.edit_set(key, Missing::Create, |set| {
            (0..1_000).for_each(|at| _ = set.insert(&add(at), MemberDeadline::Keep));
        })
        .expect("a set");
        keys.set_deadline(key, Some(expires_at_ms));
        drop(keys);
        assert!(drain() > 1_000);
        let freed = keyspace.deferred_frees.waiting();
        keyspace.open(key, Mode::Exclusive, NOW_MS).set_string(key, b"text", deadline);
        assert_eq!(keyspace.deferred_frees.waiting(), freed + 1);
        assert!(drain() < 100);
        for node in [&keyspace, &replayed] {
            let keys = node.open(key, Mode::Shared, NOW_MS);
            assert_eq!(keys.string(key).expect("a string").as_deref(), Some(&b"text"[..]));
            assert_eq!(keys.deadline(key), Ok(Some(left)));
        }
    }
    assert_eq!(keyspace.collector().tombstones_waiting(), 0);
}

#[test]
fn a_large_set_without_peers_keeps_tombstones_only_of_many_members_at_once() {
    let me = Replica { node: 1, epoch: 1 };
    let [keyspace, replayed] = [0, 1].map(|_| Keyspace::new(1, me, ChangeHistory::Logged, NOW_MS));
    keyspace.note_unshared();
    let key = KeyRef::new(0, b"key");
    // Each step removes members, and then adds some, which may be the same.
    for (removed, added) in [(0..0, 0..2_000u32), (0..9, 5..7), (5..6, 0..1), (9..999, 50..99)] {
        let is_many = removed.len() > 100;
        let mut keys = keyspace.open(key, Mode::Exclusive, NOW_MS);
        keys.edit_set(key, Missing::Create, |set| {
            removed.for_each(|at| assert!(set.remove(&u32::to_le_bytes(at))));
            added.for_each(|at| _ = set.insert(&at.to_le_bytes(), MemberDeadline::Keep));
        })
        .expect("a set");
        drop(keys);
        replay(&keyspace, &replayed, key);
        let [state, again] = [&keyspace, &replayed].map(|it| it.states().get(0, b"key"));
        assert_eq!(state.as_ref().map(|it| it.has_member_tombstones()), Some(is_many));
        assert_eq!(state, again);
    }
}

/// Drains a keyspace, and loads what its log gets into another one. Returns the length of that.
fn replay(keyspace: &Keyspace, replayed: &Keyspace, key: KeyRef<'_>) -> usize {
    let (mut log, mut deltas) = (Encoder::new(Stamp::at_ms(NOW_MS)), 0);
    keyspace.drain_deltas(&mut |_, _, delta| {
        log.delta(delta);
        deltas += 1;
    });
    let log = log.finish();
    let mut decoder = Decoder::new(&log).expect("a batch");
    for _ in 0..deltas {
        let delta = decoder.delta().expect("a delta");
        assert!(!replayed.loader().load(&[LoadedState { key, delta }], NOW_MS));
    }
    log.len()
}
