//! Large collections are drained, saved and sent in steps, between which clients change them. What
//! the log, the snapshot or the peer gets is whole all the same.

use crate::support::drains::Drains;
use headcount_base::{Name, Replica, Stamp, Tag};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{Delta, KeyDelta, MemberDeadline};
use headcount_store::{ChangeHistory, KeyRef, Keyspace, LoadedState, Missing, Mode, SetEdit};
use std::collections::BTreeSet;
use std::convert::Infallible;
use std::ops::Range;
use std::thread;
use std::time::Duration;

const NOW_MS: u64 = 1_000;
const SET: &[u8] = b"set";
const MEMBERS: u32 = 20_000;

fn keyspace() -> Keyspace {
    let me = Replica { node: 1, epoch: 1 };
    let keyspace = Keyspace::new(1, me, ChangeHistory::Logged, NOW_MS);
    keyspace.note_unshared();
    keyspace
}

fn edit(keyspace: &Keyspace, edit: impl FnOnce(&mut SetEdit<'_>)) {
    let key = KeyRef::new(0, SET);
    let mut keys = keyspace.open(key, Mode::Exclusive, NOW_MS);
    keys.edit_set(key, Missing::Create, edit).expect("a set");
}

fn add(keyspace: &Keyspace, members: Range<u32>) {
    edit(keyspace, |set| {
        members.for_each(|member| _ = set.insert(&member.to_le_bytes(), MemberDeadline::Keep));
    });
}

fn remove(keyspace: &Keyspace, members: Range<u32>) {
    edit(keyspace, |set| members.for_each(|member| _ = set.remove(&member.to_le_bytes())));
}

fn members(keyspace: &Keyspace) -> BTreeSet<Vec<u8>> {
    let key = KeyRef::new(0, SET);
    let keys = keyspace.open(key, Mode::Shared, NOW_MS);
    let set = keys.set(key).expect("a set").expect("it exists");
    set.iter().map(<[u8]>::to_vec).collect()
}

#[test]
fn the_log_gets_all_that_changes_while_a_large_set_is_drained() {
    check_steps(1);
}

/// After more changes than members, the whole set is drained.
#[test]
fn the_log_gets_all_that_changes_while_a_whole_set_is_drained() {
    check_steps(2);
}

fn check_steps(writes: usize) {
    let (keyspace, replayed) = (keyspace(), keyspace());
    (0..writes).for_each(|_| add(&keyspace, 0..MEMBERS));
    let mut drained = Vec::new();
    thread::scope(|scope| {
        let (mut log, mut deltas) = (Encoder::new(Stamp::at_ms(NOW_MS)), 0);
        keyspace.drain_deltas(&mut |_, _, delta| {
            log.delta(delta);
            deltas += 1;
            if deltas == 1 {
                // This thread holds the shard, so the changes follow after the first step.
                scope.spawn(|| {
                    remove(&keyspace, 0..100);
                    add(&keyspace, MEMBERS..MEMBERS + 100);
                });
                thread::sleep(Duration::from_millis(50));
            }
        });
        drained.push((log.finish(), deltas));
    });
    assert!(drained[0].1 > 10, "it was drained at once");
    add(&keyspace, 0..10);
    let (mut log, mut deltas) = (Encoder::new(Stamp::at_ms(NOW_MS)), 0);
    keyspace.drain_deltas(&mut |_, _, delta| {
        log.delta(delta);
        deltas += 1;
    });
    drained.push((log.finish(), deltas));
    for (log, deltas) in &drained {
        let mut decoder = Decoder::new(log).expect("a batch");
        for _ in 0..*deltas {
            let delta = decoder.delta().expect("a delta");
            let key = KeyRef::new(0, SET);
            assert!(
                !replayed.loader().load(&[LoadedState { key, delta }], NOW_MS),
                "an earlier one is missing"
            );
        }
    }
    assert_eq!(members(&replayed), members(&keyspace));
}

#[test]
fn a_snapshot_has_a_large_set_in_several_states() {
    let (keyspace, loaded) = (keyspace(), keyspace());
    add(&keyspace, 0..MEMBERS);
    remove(&keyspace, 0..10);
    keyspace.drain_deltas(&mut |_, _, _| {});
    let mut states = 0;
    for part in 0..keyspace.saver().parts() {
        let load = |name: &Name, state: &Delta<'_>, _: &[Tag]| -> Result<(), Infallible> {
            states += 1;
            // Others can change the set between two steps.
            add(&keyspace, MEMBERS + states..MEMBERS + states + 1);
            let delta = KeyDelta::State(state.to_key().expect("a state").into());
            loaded.loader().load(&[LoadedState { key: KeyRef::new(0, name), delta }], NOW_MS);
            Ok(())
        };
        let Ok(()) = keyspace.saver().save(0, part, load, || Ok(()));
    }
    assert!(states > 4, "it was saved at once");
    // The log has what has changed since the snapshot began.
    keyspace.drain_deltas(&mut |_, name, delta| {
        let mut log = Encoder::new(Stamp::at_ms(NOW_MS));
        log.delta(delta);
        let log = log.finish();
        let delta = Decoder::new(&log).and_then(|mut log| log.delta()).expect("a delta");
        let needs_purge =
            loaded.loader().load(&[LoadedState { key: KeyRef::new(0, name), delta }], NOW_MS);
        assert!(!needs_purge, "the snapshot does not say up to where it goes");
    });
    assert_eq!(members(&loaded), members(&keyspace));
}

#[test]
fn a_peer_gets_a_large_set_in_several_states() {
    let replica = |node| Replica { node, epoch: 1 };
    let [one, peer] =
        [1, 2].map(|node| Keyspace::new(1, replica(node), ChangeHistory::Replicated, NOW_MS));
    add(&one, 0..MEMBERS);
    remove(&one, 0..10);
    one.drain_states(NOW_MS, &mut |_| {});
    let mut states = Vec::new();
    one.states().read(0, SET, |state| {
        states.push(state.clone());
        let next = states.len() as u32;
        add(&one, MEMBERS + next..MEMBERS + next + 1);
        remove(&one, 1_000 * next..1_000 * next + 1);
    });
    assert!(states.len() > 4, "it was read at once");
    // What has changed meanwhile goes ahead, and does not fit yet.
    one.drain_states(NOW_MS, &mut |drained| {
        assert!(!peer.merge_delta(0, SET, drained.state, NOW_MS).whole);
    });
    for state in &states {
        assert!(peer.merge_delta(0, SET, state, NOW_MS).whole);
    }
    assert_eq!(members(&peer), members(&one));
    add(&one, 0..1);
    one.drain_states(NOW_MS, &mut |drained| {
        assert!(peer.merge_delta(0, SET, drained.state, NOW_MS).whole, "a change was missed");
    });
    assert_eq!(one.digests().root(0), peer.digests().root(0));
}
