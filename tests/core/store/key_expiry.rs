//! Keys that expire again and again: what they cost, and how races with their deadlines end.

use crate::store::deadlines::{DEADLINE_MS, WRITES, deadlines, key, open};
use crate::support::collecting::Collecting;
use crate::support::mesh::{Mesh, START_MS};
use headcount_base::Stamp;
use headcount_crdt::wire::Encoder;
use headcount_crdt::{Deadline, Key, Write};
use headcount_store::{
    DrainExtent, DrainTarget, KeyRef, Keyspace, MemberDeadline, Missing, Mode, Repair, Scope,
};

/// Drains the only changed key of a node, and returns its delta with the encoded length.
pub fn drain(node: &Keyspace, target: DrainTarget, now_ms: u64) -> (Key, usize) {
    let (mut batch, mut delta) = (Encoder::new(Stamp::at_ms(now_ms)), None);
    node.drain(target, DrainExtent::Whole, &mut |drained| {
        batch.delta(drained.delta);
        delta = drained.delta.to_key();
    });
    (delta.expect("a delta"), batch.len())
}

/// Merges whole keys, with the writes that a node makes by itself before and after a merge.
pub fn merge_and_amend(mine: &mut Key, theirs: &Key, write: &Write) {
    mine.purge_expired(write.now_ms, write.tombstones);
    Repair::BEFORE_MERGE.into_iter().for_each(|it| _ = it.apply(mine, theirs, &[], write));
    mine.merge(theirs, write.tombstones);
    mine.purge_expired(write.now_ms, write.tombstones);
    Repair::AFTER_MERGE.into_iter().for_each(|it| _ = it.apply(mine, theirs, &[], write));
}

fn expire_in(mesh: &Mesh, node: usize, ms: u64) {
    assert!(open(mesh, node).set_deadline(key(), Some(mesh.now_ms + ms)));
}

pub fn send(mesh: &mut Mesh, from: usize, to: usize) {
    mesh.drain(from);
    mesh.deliver(from, to, usize::MAX);
}

fn digest(mesh: &Mesh, node: usize) -> impl PartialEq + use<> {
    mesh.nodes[node].open(Scope::All(&[]), Mode::Shared, mesh.now_ms).digester().digest()
}

fn memory(mesh: &Mesh) -> usize {
    open(mesh, 1).memory_bytes(key()).expect("an exclusive scope").expect("the key")
}

#[test]
fn a_delta_does_not_grow_with_the_windows_that_have_expired() {
    for (nth, write) in WRITES.into_iter().enumerate() {
        let mut mesh = Mesh::new();
        let bytes = [(); 50].map(|()| {
            mesh.now_ms += 1_000;
            write(&mut open(&mesh, 0), 1);
            expire_in(&mesh, 0, 900);
            drain(&mesh.nodes[0], DrainTarget::Peers { now_ms: mesh.now_ms }, mesh.now_ms).1
        });
        assert_eq!(bytes[49], bytes[3], "write {nth}");
        assert_eq!(
            mesh.nodes[0].states().get(0, key().name).expect("a state").generations().len(),
            50
        );
    }
}

#[test]
fn a_key_that_is_used_again_is_compact_again() {
    for (nth, write) in WRITES.into_iter().enumerate() {
        let mut mesh = Mesh::new();
        let bytes = [(); 3].map(|()| {
            mesh.now_ms += 1_000;
            write(&mut open(&mesh, 0), 1);
            expire_in(&mesh, 0, 900);
            mesh.collect(&[true; 3]);
            memory(&mesh)
        });
        assert!(bytes[2] <= bytes[0] + 56, "write {nth}: {bytes:?}");
    }
}

#[test]
fn a_counter_of_three_nodes_does_not_grow_after_its_second_window() {
    let mut mesh = Mesh::new();
    let bytes = [(); 3].map(|()| {
        mesh.now_ms += 61_000;
        for node in 0..3 {
            assert_eq!(open(&mesh, node).add(key(), 1), Ok(1));
        }
        expire_in(&mesh, 0, 60_000);
        mesh.collect(&[true; 3]);
        mesh.collect(&[true; 3]);
        memory(&mesh)
    });
    // A later window has an id, so it cannot hold its deadline next to its counts.
    assert_eq!(bytes, [80, 104, 104]);
}

#[test]
fn a_renewal_revives_a_window_that_was_set_aside_unless_it_was_deleted() {
    for (is_deleted, expected) in [(false, 101), (true, 0)] {
        let mut mesh = Mesh::new();
        assert_eq!(open(&mesh, 0).add(key(), 100), Ok(100));
        expire_in(&mesh, 0, 10);
        mesh.spread();
        expire_in(&mesh, 2, 60_000);
        mesh.now_ms += 20;
        assert_eq!(open(&mesh, 0).add(key(), 1), Ok(1));
        mesh.drain(0);
        assert!(!is_deleted || open(&mesh, 0).delete(key()));
        mesh.spread();
        assert_eq!([0, 1, 2].map(|node| open(&mesh, node).add(key(), 0)), [Ok(expected); 3]);
    }
}

#[test]
fn reading_and_resetting_a_counter_spares_what_had_expired_only_on_that_node() {
    let zero = Some(&b"0"[..]);
    for (increments, replacement) in [(1, None), (2, None), (0, zero), (1, zero), (2, zero)] {
        let mut mesh = Mesh::new();
        assert_eq!(open(&mesh, 0).add(key(), 100), Ok(100));
        expire_in(&mesh, 0, 10);
        mesh.spread();
        expire_in(&mesh, 0, 60_000);
        mesh.now_ms += 20;
        for count in 1..=increments {
            mesh.drain(2);
            assert_eq!(open(&mesh, 2).add(key(), 1), Ok(count));
        }
        open(&mesh, 2).take_string(key(), replacement);
        mesh.spread();
        assert_eq!([0, 1, 2].map(|node| open(&mesh, node).add(key(), 0)), [Ok(100); 3]);
    }
}

#[test]
fn a_renewal_is_sent_and_logged_without_the_string() {
    for (len, node) in [(4_000, 0), (4_000, 1), (100_000, 0), (100_000, 1)] {
        for target in [DrainTarget::Log, DrainTarget::Peers { now_ms: START_MS }] {
            let mut mesh = Mesh::new();
            open(&mesh, 0).set_string(key(), &vec![b'x'; len], Deadline::At(START_MS + 10));
            mesh.spread();
            expire_in(&mesh, node, 60_000);
            let (delta, bytes) = drain(&mesh.nodes[node], target, START_MS);
            assert!(bytes < 30, "{bytes} bytes");
            let lacks =
                |node: &Keyspace| node.merge_delta(0, key().name, &delta, START_MS).lacks_string;
            assert_eq!([&mesh.nodes[2], &Mesh::new().nodes[2]].map(lacks), [false, true]);
            assert_eq!(deadlines(&mesh)[2], Some(Some(DEADLINE_MS)));

            expire_in(&mesh, node, 1_000);
            open(&mesh, node).set_string(key(), &vec![b'y'; len], Deadline::Keep);
            expire_in(&mesh, node, 2_000);
            assert!(drain(&mesh.nodes[node], target, START_MS).1 > len);
        }
    }
}

#[test]
fn an_expire_that_overtakes_the_first_write_applies_to_it() {
    for (nth, write) in WRITES.into_iter().enumerate() {
        let mut mesh = Mesh::new();
        write(&mut open(&mesh, 0), 1);
        open(&mesh, 1).offer_deadline(key(), DEADLINE_MS);
        assert_eq!(deadlines(&mesh), [Some(None), None, None]);
        mesh.spread();
        assert_eq!(deadlines(&mesh), [Some(Some(DEADLINE_MS)); 3], "write {nth}");
        mesh.now_ms += 3_000;
        (0..2).for_each(|_| mesh.collect(&[true; 3]));
        assert_eq!(mesh.nodes.each_ref().map(|it| it.collector().tombstones_waiting()), [0; 3]);
    }
}

/// A new primary takes the stamps of all nodes ahead of their clocks.
#[test]
fn an_expire_that_overtakes_the_first_write_applies_while_stamps_are_ahead() {
    for (nth, write) in WRITES.into_iter().enumerate() {
        let mut mesh = Mesh::new();
        mesh.nodes[0].observe(Stamp::at_ms(START_MS + 1_001));
        mesh.nodes[1].observe(Stamp::at_ms(START_MS + 1_000));
        write(&mut open(&mesh, 0), 1);
        open(&mesh, 1).offer_deadline(key(), START_MS + 300);
        mesh.spread();
        assert_eq!(deadlines(&mesh), [Some(Some(START_MS + 300)); 3], "write {nth}");
    }
}

#[test]
fn an_expire_that_found_nothing_spares_a_key_that_is_created_later() {
    for (nth, write) in WRITES.into_iter().enumerate() {
        for is_seen in [false, true] {
            let mut mesh = Mesh::new();
            open(&mesh, 1).offer_deadline(key(), DEADLINE_MS);
            if is_seen {
                mesh.spread()
            } else {
                mesh.now_ms += 2_001
            }
            write(&mut open(&mesh, 0), 1);
            mesh.collect(&[true; 3]);
            assert_eq!(deadlines(&mesh), [Some(None); 3], "write {nth}");
        }
    }
}

#[test]
fn an_offer_that_arrives_late_ends_the_key_at_once_and_spares_later_writes() {
    let mut mesh = Mesh::new();
    assert_eq!(open(&mesh, 0).add(key(), 100), Ok(100));
    open(&mesh, 1).offer_deadline(key(), START_MS + 1_000);
    mesh.now_ms += 1_500;
    mesh.spread();
    assert_eq!(open(&mesh, 0).add(key(), 1), Ok(1));
    mesh.collect(&[true; 3]);
    assert_eq!(deadlines(&mesh), [Some(None); 3]);
}

#[test]
fn a_renewal_that_overtakes_its_key_applies_unless_the_key_had_expired() {
    for (after_ms, expected) in [(5, Some(Some(DEADLINE_MS))), (15, None)] {
        let mut mesh = Mesh::new();
        open(&mesh, 0).set_string(key(), b"ann", Deadline::At(START_MS + 10));
        mesh.now_ms += after_ms;
        open(&mesh, 1).offer_deadline(key(), DEADLINE_MS);
        mesh.now_ms += 20;
        mesh.spread();
        assert_eq!(deadlines(&mesh), [expected; 3]);
    }
}

#[test]
fn an_update_that_loses_to_a_set_leaves_its_deadline_alone() {
    let cases = [(None, Some(DEADLINE_MS)), (Some(DEADLINE_MS), None)];
    for ((set, update), is_merged_first) in
        cases.into_iter().flat_map(|it| [(it, false), (it, true)])
    {
        let deadline = |at_ms: Option<u64>| at_ms.map_or(Deadline::Clear, Deadline::At);
        let mut mesh = Mesh::new();
        open(&mesh, 2).set_string(key(), b"old", Deadline::Clear);
        mesh.spread();
        open(&mesh, 0).set_string(key(), b"7", deadline(set));
        mesh.now_ms += 1;
        open(&mesh, 1).update_string(key(), b"8", deadline(update));
        if let Some(state) = mesh.nodes[0].states().get(0, key().name).filter(|_| is_merged_first) {
            mesh.nodes[1].merge_delta(0, key().name, &state, mesh.now_ms);
        }
        mesh.spread();
        assert_eq!(deadlines(&mesh), [Some(set); 3]);
        assert_eq!(open(&mesh, 1).add(key(), 0), Ok(7));
    }
}

#[test]
fn a_field_comes_back_if_the_clock_is_set_right_within_a_gc_cycle() {
    let mut mesh = Mesh::new();
    let deadline = MemberDeadline::Set(Some(DEADLINE_MS));
    _ = open(&mesh, 0).edit_hash(key(), Missing::Create, |it| it.set(b"f", b"v", deadline));
    mesh.spread();
    assert!(mesh.nodes[2].expire_all(START_MS + 7_200_000));
    mesh.collect(&[true; 3]);
    assert_eq!(deadlines(&mesh), [Some(None); 3]);
}

#[test]
fn a_write_to_a_key_whose_deadline_is_delayed_ends_with_it() {
    let mut mesh = Mesh::new();
    for node in [0, 1] {
        open(&mesh, node).add(key(), 1).expect("a counter");
    }
    expire_in(&mesh, 0, 10);
    mesh.now_ms += 20;
    open(&mesh, 0).add(key(), 1).expect("a counter");
    expire_in(&mesh, 0, 10);
    expire_in(&mesh, 1, 60_000);
    mesh.now_ms += 20;
    assert!(open(&mesh, 1).set_deadline(key(), None));
    mesh.spread();
    // The newest generation has expired, and the first one has no deadline.
    expire_in(&mesh, 2, 10);
    mesh.now_ms += 20;
    assert_eq!(open(&mesh, 0).add(key(), 1), Ok(3));
    mesh.collect(&[true; 3]);
    assert_eq!(deadlines(&mesh), [None; 3]);
}

#[test]
fn a_key_that_is_created_after_an_unseen_one_has_expired_is_new() {
    for (nth, write) in WRITES.into_iter().enumerate() {
        for has_deadline in [false, true] {
            let mut mesh = Mesh::new();
            write(&mut open(&mesh, 0), 1);
            expire_in(&mesh, 0, 1_000);
            mesh.now_ms += 4_000;
            write(&mut open(&mesh, 2), 2);
            if has_deadline {
                expire_in(&mesh, 2, 60_000);
            }
            let expected = digest(&mesh, 2);
            mesh.spread();
            assert!((0..3).all(|node| digest(&mesh, node) == expected), "write {nth}");
        }
    }
}

#[test]
fn a_new_key_stays_new_without_the_node_that_set_the_old_deadline() {
    for (nth, write) in WRITES.into_iter().enumerate() {
        for has_deadline in [false, true] {
            let mut mesh = Mesh::new();
            write(&mut open(&mesh, 0), 1);
            expire_in(&mesh, 0, 1_000);
            send(&mut mesh, 0, 1);
            write(&mut open(&mesh, 1), 3);
            mesh.drain(1);
            mesh.now_ms += 4_000;
            write(&mut open(&mesh, 2), 2);
            if has_deadline {
                expire_in(&mesh, 2, 60_000);
            }
            let expected = digest(&mesh, 2);
            send(&mut mesh, 2, 1);
            assert!(digest(&mesh, 1) == expected, "write {nth}");
            send(&mut mesh, 2, 0);
            mesh.spread();
            assert!((0..3).all(|node| digest(&mesh, node) == expected), "write {nth}");
        }
    }
}

#[test]
fn a_node_that_has_missed_a_renewal_spares_a_key_that_another_one_has_created_too() {
    let mut mesh = Mesh::new();
    assert_eq!(open(&mesh, 0).add(key(), 100), Ok(100));
    expire_in(&mesh, 0, 1_000);
    send(&mut mesh, 0, 1);
    expire_in(&mesh, 0, 60_000);
    mesh.now_ms += 4_000;
    assert_eq!(open(&mesh, 2).add(key(), 1), Ok(1));
    send(&mut mesh, 2, 0);
    send(&mut mesh, 0, 1);
    mesh.spread();
    assert_eq!([0, 1, 2].map(|node| open(&mesh, node).add(key(), 0)), [Ok(101); 3]);
}

#[test]
fn a_key_is_new_by_the_clock_of_its_writer_unless_that_is_far_ahead() {
    for (ahead_ms, expected) in [(400, 1), (3_600_000, 101)] {
        let mut mesh = Mesh::new();
        assert_eq!(open(&mesh, 0).add(key(), 100), Ok(100));
        expire_in(&mesh, 0, 300);
        mesh.now_ms += ahead_ms;
        assert_eq!(open(&mesh, 2).add(key(), 1), Ok(1));
        mesh.now_ms -= ahead_ms;
        mesh.spread();
        assert_eq!([0, 1, 2].map(|node| open(&mesh, node).add(key(), 0)), [Ok(expected); 3]);
    }
}

#[test]
fn a_field_that_has_expired_on_one_clock_only_comes_back() {
    let mut mesh = Mesh::new();
    let deadline = MemberDeadline::Set(Some(DEADLINE_MS));
    _ = open(&mesh, 0).edit_hash(key(), Missing::Create, |it| it.set(b"f", b"v", deadline));
    mesh.spread();
    let (node, ahead_ms) = (&mesh.nodes[2], START_MS + 7_200_000);
    assert!(node.expire_all(ahead_ms));
    let (gc_cycle, keys) = node.close_gc_cycle(ahead_ms);
    node.collect(&keys, gc_cycle, START_MS, ahead_ms);
    mesh.spread();
    assert_eq!(deadlines(&mesh), [Some(None), Some(None), None]);
    mesh.collect(&[true; 3]);
    assert_eq!(deadlines(&mesh), [Some(None); 3]);
    mesh.check_equal().expect("equal digests");
}

#[test]
fn a_script_that_writes_one_key_is_no_multi_key_command() {
    let mesh = Mesh::new();
    for (names, expected) in [("aa", 0), ("aa", 0), ("ab", 2), ("cdc", 2)] {
        let mut script = mesh.nodes[0].open(Scope::Script, Mode::Exclusive, START_MS);
        for key in names.as_bytes().chunks(1).map(|name| KeyRef::new(0, name)) {
            script.lock(key);
            script.add(key, 1).expect("a counter");
        }
        drop(script);
        let (target, mut marked) = (DrainTarget::Peers { now_ms: START_MS }, 0);
        mesh.nodes[0]
            .drain(target, DrainExtent::Whole, &mut |it| marked += u8::from(it.is_multi_key));
        assert_eq!(marked, expected, "{names}");
    }
}

#[test]
fn a_write_of_a_peer_counts_as_an_access() {
    let mut mesh = Mesh::new();
    for _ in 0..2 {
        mesh.now_ms += 600_000;
        open(&mesh, 0).add(key(), 1).expect("a counter");
        mesh.spread();
        assert_eq!(open(&mesh, 1).usage().idle_ms(key()), Ok(Some(0)));
    }
}
