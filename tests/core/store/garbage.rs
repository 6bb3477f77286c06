//! Garbage collection of deleted and expired data: it leaves no byte behind, nothing comes back,
//! and a node that has collected does not differ from one that has not yet.

use crate::support::collecting::Collecting;
use crate::support::drains::Drains;
use headcount_base::{NodeId, Replica, Stamp};
use headcount_crdt::{Deadline, GcCycle, MemberDeadline};
use headcount_store::{
    AccessError, ChangeHistory, HashEdit, KeyRef, Keyspace, ListedKey, Missing, Mode, Scope,
};

const START_MS: u64 = 1_000_000;
const LATER_MS: u64 = START_MS + 1_000;

fn node(node: u32) -> Keyspace {
    Keyspace::new(1, Replica { node, epoch: 1 }, ChangeHistory::Replicated, START_MS)
}

fn key(name: &[u8]) -> KeyRef<'_> {
    KeyRef::new(0, name)
}

fn set(keyspace: &Keyspace, name: &[u8], text: &[u8], ends: Deadline) {
    keyspace.open(key(name), Mode::Exclusive, START_MS).set_string(key(name), text, ends);
}

fn add(keyspace: &Keyspace, name: &[u8], by: i64, now_ms: u64) -> Result<i64, AccessError> {
    keyspace.open(key(name), Mode::Exclusive, now_ms).add(key(name), by)
}

fn delete(keyspace: &Keyspace, name: &[u8]) -> bool {
    keyspace.open(key(name), Mode::Exclusive, START_MS).delete(key(name))
}

fn edit(keyspace: &Keyspace, name: &[u8], add: &[&[u8]], remove: &[&[u8]], ends: MemberDeadline) {
    let mut keys = keyspace.open(key(name), Mode::Exclusive, START_MS);
    let done = keys.edit_set(key(name), Missing::Create, |set| {
        for member in add {
            set.insert(member, ends);
        }
        for member in remove {
            set.remove(member);
        }
    });
    assert_eq!(done, Ok(Some(())));
}

fn text(keyspace: &Keyspace, name: &[u8], now_ms: u64) -> Option<String> {
    let keys = keyspace.open(key(name), Mode::Exclusive, now_ms);
    let text = keys.string(key(name)).expect("a string");
    text.map(|text| String::from_utf8_lossy(&text).into_owned())
}

fn entries(keyspace: &Keyspace) -> Vec<Vec<u8>> {
    let known = |name: &&[u8]| keyspace.states().get(0, name).is_some();
    [&b"gone"[..], b"set", b"ends", b"stays", b"k"]
        .into_iter()
        .filter(known)
        .map(<[u8]>::to_vec)
        .collect()
}

/// Delivers to every node what the others drained.
fn spread(nodes: &[&Keyspace], now_ms: u64) {
    for from in nodes {
        from.drain_states(now_ms, &mut |drained| {
            for to in nodes.iter().filter(|to| to.me() != from.me()) {
                to.merge_delta(drained.db, drained.name, drained.state, now_ms);
            }
        });
    }
}

fn close(nodes: &[&Keyspace], now_ms: u64) -> Vec<(GcCycle, Vec<ListedKey>)> {
    nodes.iter().for_each(|node| assert!(node.expirer().expire(now_ms, 1_000) < 1_000));
    let closed = nodes.iter().map(|node| node.close_gc_cycle(now_ms)).collect();
    spread(nodes, now_ms);
    closed
}

/// Collects a GC cycle: its tombstones and its expired generations.
fn collect(node: &Keyspace, gc_cycle: GcCycle, keys: &[ListedKey], now_ms: u64) {
    let ended = node.collect(keys, gc_cycle, now_ms, now_ms);
    node.collector().drop_stable(&ended, now_ms);
}

fn digests(keyspace: &Keyspace) -> (u64, Vec<(u16, u64)>) {
    (keyspace.digests().root(0), keyspace.digests().of_slots(0))
}

fn delete_some(a: &Keyspace) {
    set(a, b"gone", b"1", Deadline::Clear);
    assert_eq!(add(a, b"gone", 1, START_MS), Ok(2));
    set(a, b"ends", b"1", Deadline::At(START_MS + 10));
    set(a, b"stays", b"1", Deadline::Clear);
    edit(a, b"set", &[b"x", b"y"], &[b"x"], MemberDeadline::Keep);
    assert!(delete(a, b"gone"));
    edit(a, b"set", &[], &[b"y"], MemberDeadline::Keep);
}

#[test]
fn collected_keys_leave_nothing_behind_and_digests_do_not_change() {
    let (a, b) = (node(1), node(2));
    delete_some(&a);
    spread(&[&a, &b], START_MS);
    let closed = close(&[&a, &b], LATER_MS);
    assert_eq!(digests(&a), digests(&b));
    assert_ne!(a.digests().root(0), 0, "one key stays");
    for (keyspace, (_, keys)) in [&a, &b].into_iter().zip(&closed) {
        assert_eq!(keyspace.collector().tombstones_waiting(), 3);
        assert_eq!(entries(keyspace).len(), 4);
        keyspace.mark_listed(keys, GcCycle(0), LATER_MS);
        assert_eq!(entries(keyspace).len(), 3, "what is sealed is not told any more");
    }
    let (gc_cycle, keys) = &closed[0];
    collect(&a, *gc_cycle, keys, LATER_MS);
    assert_eq!(entries(&a), [b"stays"]);
    assert_eq!(a.collector().tombstones_waiting(), 0);
    assert_eq!(a.expirer().expire(LATER_MS, 1_000), 0, "nothing is due");
    assert_eq!(digests(&a), digests(&b), "what only one has collected is no difference");
    assert!(delete(&a, b"stays") && delete(&b, b"stays"));
    spread(&[&a, &b], LATER_MS);
    assert_eq!((a.digests().root(0), b.digests().root(0)), (0, 0));
}

#[test]
fn what_is_deleted_after_a_gc_cycle_is_not_collected_with_it() {
    let a = node(1);
    edit(&a, b"set", &[b"x", b"y"], &[b"x"], MemberDeadline::Keep);
    set(&a, b"k", b"1", Deadline::Clear);
    assert_eq!(add(&a, b"k", 1, START_MS), Ok(2));
    set(&a, b"k", b"1", Deadline::Clear);
    let (first, of_first) = a.close_gc_cycle(START_MS);
    assert_eq!(of_first.len(), 2);
    edit(&a, b"set", &[], &[b"y"], MemberDeadline::Keep);
    assert!(delete(&a, b"k"));
    collect(&a, first, &of_first, LATER_MS);
    assert_eq!(a.collector().tombstones_waiting(), 2);
    let told = a.states().get(0, b"k").expect("it is known to be deleted");
    assert_eq!(told.generations()[0].counter().cells().len(), 1, "its slot too");
    assert!(
        a.states()
            .get(0, b"set")
            .expect("its last member was removed later")
            .has_member_tombstones()
    );
    a.drain_states(LATER_MS, &mut |_| {});
    let (second, of_second) = a.close_gc_cycle(START_MS);
    collect(&a, second, &of_second, LATER_MS);
    assert_eq!(entries(&a), Vec::<Vec<u8>>::new());
}

/// A deadline that another node wrote is a different one, even if the stamps differ only in their
/// last bit. Its expiry must be confirmed again.
#[test]
fn an_expiry_by_another_deadline_is_confirmed_again() {
    let (a, b, c) = (node(1), node(2), node(3));
    for name in [b"k1", b"k2", b"k3", b"k4"] {
        set(&b, name, b"1", Deadline::At(START_MS + 20));
        spread(&[&b, &c, &a], START_MS);
        let set = c
            .open(key(name), Mode::Exclusive, START_MS)
            .set_deadline(key(name), Some(START_MS + 10));
        assert!(set);
        assert_eq!(a.expirer().expire(LATER_MS, 1_000), 1);
        let is_noted = |keys: &[ListedKey]| {
            keys.iter().any(|buried| a.collector().names_of(*buried).iter().any(|it| **it == *name))
        };
        assert!(is_noted(&a.close_gc_cycle(LATER_MS).1));
        spread(&[&a, &b, &c], LATER_MS);
        let (gc_cycle, keys) = a.close_gc_cycle(LATER_MS);
        assert!(is_noted(&keys), "past by the word of c");
        collect(&a, gc_cycle, &keys, LATER_MS);
        assert!(a.states().get(0, name).is_none());
    }
}

/// The end of the key was noted while the node's clock was ahead, and the GC cycle is closed after
/// the clock was corrected.
#[test]
fn what_ended_too_early_by_a_clock_is_noted_when_it_ends() {
    let (a, b) = (node(1), node(2));
    set(&b, b"k", b"1", Deadline::At(START_MS + 1_000));
    set(&b, b"ends", b"1", Deadline::Clear);
    spread(&[&b, &a], START_MS);
    assert_eq!(a.expirer().expire(START_MS + 1_100, 1_000), 1);
    let (early, of_early) = a.close_gc_cycle(START_MS + 900);
    // The key is not accessed until it has expired by the corrected clock as well.
    a.expirer().expire(START_MS + 1_100, 1_000);
    collect(&a, early, &of_early, START_MS + 1_100);
    let (gc_cycle, keys) = a.close_gc_cycle(START_MS + 1_100);
    collect(&a, gc_cycle, &keys, START_MS + 1_100);
    assert_eq!((a.collector().tombstones_waiting(), a.states().get(0, b"k")), (0, None));
}

/// Tombstones of a key are collected even if the key keeps changing.
#[test]
fn a_busy_key_is_collected_too() {
    let (a, b) = (node(1), node(2));
    assert_eq!(add(&b, b"k", 1, START_MS), Ok(1));
    edit(&b, b"set", &[b"x"], &[], MemberDeadline::Keep);
    spread(&[&a, &b], START_MS);
    assert!(delete(&a, b"k") && delete(&a, b"set"));
    let (gc_cycle, keys) = a.close_gc_cycle(START_MS);
    for round in 0..3 {
        assert_eq!(add(&a, b"k", 1, START_MS), Ok(round + 1));
        edit(&a, b"set", &[b"x", b"y"], &[b"y"], MemberDeadline::Keep);
        a.drain_states(START_MS, &mut |_| {});
        a.close_gc_cycle(START_MS);
    }
    // A key that was written again after its only deletion takes a second GC cycle.
    collect(&a, gc_cycle, &keys, START_MS);
    let (second, mut keys) = a.close_gc_cycle(START_MS);
    keys.retain(|key| a.collector().names_of(*key).iter().any(|name| **name == *b"k"));
    assert_eq!(add(&a, b"k", 1, START_MS), Ok(4), "not drained yet");
    collect(&a, second, &keys, START_MS);
    let told = a.states().get(0, b"k").expect("it is counted on");
    assert_eq!(told.generations()[0].counter().cells().len(), 1, "b's slot is forgotten, and gone");
    let told = a.states().get(0, b"set").expect("it has a member");
    assert!(told.has_member_tombstones(), "of later GC cycles");
}

/// If a generation expired after the GC cycle was closed, its end is not confirmed, even though
/// other tombstones of the key are.
#[test]
fn an_end_that_was_not_noted_is_not_collected() {
    let a = node(1);
    edit(&a, b"set", &[b"x", b"y"], &[b"x"], MemberDeadline::Keep);
    let (gc_cycle, keys) = a.close_gc_cycle(START_MS);
    let mut scope = a.open(key(b"set"), Mode::Exclusive, START_MS);
    assert!(scope.set_deadline(key(b"set"), Some(START_MS + 10)));
    drop(scope);
    collect(&a, gc_cycle, &keys, LATER_MS);
    a.mark_listed(&keys, GcCycle(0), LATER_MS);
    let told = a.states().get(0, b"set").expect("its end is not confirmed");
    assert!(told.generations()[0].is_past(LATER_MS));
    a.drain_states(LATER_MS, &mut |_| {});
    let (gc_cycle, keys) = a.close_gc_cycle(LATER_MS);
    collect(&a, gc_cycle, &keys, LATER_MS);
    assert_eq!(a.states().get(0, b"set"), None);
}

/// A has collected an expired generation and started a new one, while B still has the expired one.
#[test]
fn a_recreated_key_is_not_mistaken_for_the_expired_one() {
    for ends in [None, Some(LATER_MS + 500)] {
        let (a, b) = (node(1), node(2));
        set(&a, b"k", b"100", Deadline::At(START_MS + 10));
        assert_eq!(add(&b, b"other", 1, START_MS), Ok(1));
        spread(&[&a, &b], START_MS);
        assert_eq!(add(&b, b"k", 1, START_MS), Ok(101));
        spread(&[&a, &b], START_MS);
        let closed = close(&[&a, &b], LATER_MS);
        a.mark_listed(&closed[0].1, closed[0].0, LATER_MS);
        b.mark_listed(&closed[1].1, closed[1].0, LATER_MS);
        collect(&a, closed[0].0, &closed[0].1, LATER_MS);
        assert_eq!((a.states().get(0, b"k"), b.states().get(0, b"k")), (None, None));
        assert_eq!(add(&a, b"k", 7, LATER_MS), Ok(7));
        if ends.is_some() {
            let mut scope = a.open(key(b"k"), Mode::Exclusive, LATER_MS);
            assert!(scope.set_deadline(key(b"k"), ends));
        }
        spread(&[&a, &b], LATER_MS);
        assert_eq!(text(&b, b"k", LATER_MS).as_deref(), Some("7"));
        assert_eq!(digests(&a), digests(&b));
        // B counts on. A no longer knows the expired generation, and must show the same value.
        assert_eq!(add(&b, b"k", 1, LATER_MS), Ok(8));
        spread(&[&a, &b], LATER_MS);
        assert_eq!(text(&a, b"k", LATER_MS).as_deref(), Some("8"));
        assert_eq!(digests(&a), digests(&b));
        collect(&b, closed[1].0, &closed[1].1, LATER_MS);
        assert_eq!(text(&b, b"k", LATER_MS).as_deref(), Some("8"));
        assert_eq!(digests(&a), digests(&b));
    }
}

/// B writes to the key before it learns that A has started a new generation. Both writes count.
#[test]
fn what_two_nodes_begin_after_an_end_counts_on_both() {
    let (a, b) = (node(1), node(2));
    set(&a, b"k", b"100", Deadline::At(START_MS + 10));
    spread(&[&a, &b], START_MS);
    let closed = close(&[&a, &b], LATER_MS);
    a.mark_listed(&closed[0].1, closed[0].0, LATER_MS);
    b.mark_listed(&closed[1].1, closed[1].0, LATER_MS);
    collect(&a, closed[0].0, &closed[0].1, LATER_MS);
    assert_eq!(add(&a, b"k", 7, LATER_MS), Ok(7));
    assert_eq!(add(&b, b"k", 5, LATER_MS), Ok(5));
    spread(&[&a, &b], LATER_MS);
    assert_eq!(text(&a, b"k", LATER_MS).as_deref(), Some("12"));
    assert_eq!(text(&b, b"k", LATER_MS).as_deref(), Some("12"));
    assert_eq!(digests(&a), digests(&b));
}

/// After CLUSTER RESET a node continues as another replica, without keys or tombstones.
#[test]
fn a_new_memory_has_and_tells_nothing_of_the_old_one() {
    let (a, b) = (node(1), node(2));
    let renewed = Replica { node: 1, epoch: 2 };
    delete_some(&a);
    assert_eq!(add(&a, b"k", 5, START_MS), Ok(5));
    edit(&a, b"members", &[b"x", b"y"], &[], MemberDeadline::Keep);
    a.converter().change_replica_id(renewed, LATER_MS);
    assert_eq!(a.me(), renewed);
    assert_eq!(a.collector().tombstones_waiting(), 0);
    assert_eq!(a.open(Scope::Scan, Mode::Shared, LATER_MS).listing().len(0), 0);
    assert_eq!(add(&a, b"k", 1, LATER_MS), Ok(1));
    spread(&[&a, &b], LATER_MS);
    assert_eq!(text(&b, b"k", LATER_MS).as_deref(), Some("1"));
    assert_eq!(digests(&a), digests(&b));
    let state = b.states().get(0, b"k").expect("it was told");
    let cells = state.generations()[0].counter().cells();
    assert_eq!(cells.map(|(replica, _)| replica).collect::<Vec<_>>(), [renewed]);
}

/// In Redis a key that loses its last member is deleted together with its deadline.
#[test]
fn a_key_that_was_emptied_begins_again_without_a_deadline() {
    let begin: [fn(&Keyspace, &[u8]); 3] = [
        |node, name| edit(node, name, &[b"y"], &[], MemberDeadline::Keep),
        |node, name| assert_eq!(add(node, name, 1, START_MS), Ok(1)),
        |node, name| set(node, name, b"1", Deadline::Keep),
    ];
    for begin in begin {
        let a = node(1);
        edit(&a, b"k", &[b"x"], &[], MemberDeadline::Keep);
        let mut scope = a.open(key(b"k"), Mode::Exclusive, START_MS);
        assert!(scope.set_deadline(key(b"k"), Some(START_MS + 10)));
        drop(scope);
        edit(&a, b"k", &[], &[b"x"], MemberDeadline::Keep);
        begin(&a, b"k");
        let keys = a.open(key(b"k"), Mode::Exclusive, START_MS);
        assert_eq!(keys.deadline(key(b"k")), Ok(Some(None)));
    }
}

/// If the clock is set back, expired data is visible again. It must expire again, also in counts
/// and digests.
#[test]
fn a_key_revived_by_a_clock_set_back_expires_again() {
    let a = node(1);
    let count = |now_ms| {
        (a.open(Scope::Scan, Mode::Shared, now_ms).listing().len(0), a.digests().root(0) == 0)
    };
    let add_shared = |now_ms| a.open(key(b"k"), Mode::Shared, now_ms).add(key(b"k"), 1);
    assert_eq!(add(&a, b"k", 1, START_MS), Ok(1));
    let mut scope = a.open(key(b"k"), Mode::Exclusive, START_MS);
    assert!(scope.set_deadline(key(b"k"), Some(START_MS + 10)));
    drop(scope);
    a.drain_states(START_MS, &mut |_| {});
    assert_eq!(count(START_MS), (1, false));
    for round in 0..2 {
        a.expirer().expire(LATER_MS, 1_000);
        assert_eq!(count(LATER_MS), (0, true));
        assert_eq!(add_shared(START_MS), Err(AccessError::NeedsExclusive));
        assert_eq!(add(&a, b"k", 1, START_MS), Ok(2 * round + 2));
        assert_eq!(add_shared(START_MS), Ok(2 * round + 3));
        a.drain_states(START_MS, &mut |_| {});
        assert_eq!(count(START_MS), (1, false));
    }
    a.expirer().expire(LATER_MS, 1_000);
    assert_eq!(count(LATER_MS), (0, true));
}

/// The epoch is closed by a thread that read the clock before another one expired the key. That is
/// no clock that was set back, so the key does not expire again.
#[test]
fn what_expires_while_an_epoch_is_closed_belongs_to_the_next_one() {
    let a = node(1);
    set(&a, b"ends", b"text", Deadline::At(START_MS + 10));
    a.close_gc_cycle(START_MS);
    assert_eq!(a.expirer().expire(START_MS + 10, 1_000), 1);
    let ended = |now_ms| a.close_gc_cycle(now_ms).1.iter().any(|it| it.has_expired());
    assert_eq!([START_MS + 9, START_MS + 12, START_MS + 13].map(ended), [false, true, false]);
    assert_eq!(a.expirer().expire(START_MS + 20, 1_000), 0);
}

/// A node that has dropped an expired field can no longer say what to reset of it, so the node
/// must have sent that before.
#[test]
fn an_expired_field_counts_from_zero_wherever_it_was_dropped() {
    for rounds in 0..3 {
        let (a, b) = (node(1), node(2));
        let count = |on: &Keyspace, by: i64, now_ms: u64| {
            let mut keys = on.open(key(b"h"), Mode::Exclusive, now_ms);
            keys.edit_hash(key(b"h"), Missing::Create, |hash| hash.add(b"f", by))
        };
        assert_eq!(count(&a, 5, START_MS), Ok(Some(Ok(5))));
        spread(&[&a, &b], START_MS);
        assert_eq!(count(&b, 10, START_MS), Ok(Some(Ok(15))));
        let ends = |hash: &mut HashEdit<'_>| hash.set_deadline(b"f", Some(START_MS + 500));
        let mut keys = b.open(key(b"h"), Mode::Exclusive, START_MS);
        assert_eq!(keys.edit_hash(key(b"h"), Missing::Skip, ends), Ok(Some(true)));
        drop(keys);
        spread(&[&b, &a], START_MS);
        for round in 0..rounds {
            let now_ms = LATER_MS + round;
            let closed = close(&[&a, &b], now_ms);
            // Only A has collected so far.
            collect(&a, closed[0].0, &closed[0].1, now_ms);
            spread(&[&a, &b], now_ms);
        }
        assert_eq!(a.states().get(0, b"h").is_none(), rounds == 2, "after {rounds} rounds");
        assert_eq!(count(&a, 1, LATER_MS + 10), Ok(Some(Ok(1))), "after {rounds} rounds");
        spread(&[&a, &b], LATER_MS + 10);
        assert_eq!(count(&b, 1, LATER_MS + 10), Ok(Some(Ok(2))), "after {rounds} rounds");
        spread(&[&b, &a], LATER_MS + 10);
        assert_eq!(digests(&a), digests(&b), "after {rounds} rounds");
    }
}

/// A peer deletes a counter without having seen its deadline, which expires the key once more.
#[test]
fn the_end_of_a_counter_that_a_peer_has_deleted_is_noted() {
    let (a, b) = (node(1), node(2));
    assert_eq!(add(&a, b"k", 1, START_MS), Ok(1));
    spread(&[&a, &b], START_MS);
    assert!(delete(&b, b"k"));
    a.open(key(b"k"), Mode::Exclusive, START_MS).set_deadline(key(b"k"), Some(START_MS + 500));
    spread(&[&a, &b], START_MS);
    assert_eq!(text(&a, b"k", START_MS), None);
    let noted = |closed: Vec<(GcCycle, Vec<ListedKey>)>| {
        let keys = closed.into_iter().map(|(_, keys)| keys);
        keys.map(|keys| keys.iter().map(|key| usize::from(key.has_expired())).collect())
            .collect::<Vec<Vec<_>>>()
    };
    assert_eq!(noted(close(&[&a, &b], START_MS)), [[0], [0]]);
    assert_eq!(noted(close(&[&a, &b], LATER_MS)), [[1], [1]]);
}

/// The peers of a node that has crashed may know more of its counts than the node itself.
#[test]
fn a_deleted_counter_is_queued_again_when_more_of_it_is_reset() {
    let (a, before_the_crash) = (node(1), node(1));
    for keyspace in [&a, &before_the_crash] {
        assert_eq!(add(keyspace, b"k", 5, START_MS), Ok(5));
    }
    assert_eq!(add(&before_the_crash, b"k", 2, START_MS), Ok(7));
    assert!(delete(&a, b"k") && delete(&before_the_crash, b"k"));
    assert_eq!(a.close_gc_cycle(START_MS).1.len(), 1);
    let state = before_the_crash.states().get(0, b"k").expect("a tombstone");
    a.merge_delta(0, b"k", &state, START_MS);
    assert_eq!(a.close_gc_cycle(START_MS).1.len(), 1);
}

/// A cluster that has collected a tombstone refuses to merge the backup of another cluster.
#[test]
fn a_change_of_primary_leaves_no_tombstone() {
    let primary = node(1);
    for now_ms in [START_MS, LATER_MS] {
        let before = Stamp::at_ms(START_MS - 1)..primary.stamp(now_ms);
        primary.unfetched_decisions().begin_tenure(&[NodeId::new(2)], before, 60_000, now_ms);
        spread(&[&primary], now_ms);
    }
    assert_eq!(primary.close_gc_cycle(LATER_MS).1.len(), 0);
}
