//! Known pitfalls of replicated counters and sets, each as a scenario of two or three replicas or
//! engines. Tests of the same pitfall share its number. (Cases that need threads, a cluster or a
//! restart are tested elsewhere.)

use crate::crdt::laws::node::{Node, START_MS, string_at};
use crate::engines::mesh::Mesh;
use crate::engines::{Node as Peer, WINDOW_BYTES, dial, run, settings};
use headcount_base::clock::Clock;
use headcount_base::{Replica, Stamp};
use headcount_crdt::{Deadline, Key, Kind, MemberDeadline, Tombstones};
use headcount_replication::message::{KIND_BATCH, KIND_STATES};
use headcount_replication::{PeerRefusal, ReplicationSettings};
use headcount_store::{ChangeHistory, KeyRef, Keyspace, Mode, Scope};

/// Has every node merge the states of all others.
fn converge(nodes: &mut [&mut Node]) {
    for _ in 0..2 {
        let states: Vec<Key> = nodes.iter().map(|node| node.key.clone()).collect();
        nodes.iter_mut().for_each(|node| states.iter().for_each(|state| node.merge(state)));
    }
    assert!(nodes.windows(2).all(|pair| pair[0].key == pair[1].key));
}

fn incr(node: &mut Node, ms: u64, by: i128) {
    node.write(ms, |key, write| key.add(write, by));
}

fn del(node: &mut Node, ms: u64) {
    node.write(ms, |key, write| key.delete(write));
}

#[test]
fn trap_1_a_slot_is_not_reused_after_data_was_lost() {
    let (mut a, mut b) = (Node::new(1), Node::new(2));
    incr(&mut a, 1, 100);
    b.merge(&a.key);
    // The machine is lost, and the node returns with an empty disk in a new epoch.
    a = Node::new(1);
    a.replica.epoch = 2;
    incr(&mut a, 10, 7);
    converge(&mut [&mut a, &mut b]);
    assert_eq!(string_at(&a.key, 20).as_deref(), Some("107"), "max of 100 and 7 would lose the 7");
}

#[test]
fn trap_1_nor_after_a_part_of_it_was_lost() {
    let (mut a, mut b) = (Node::new(1), Node::new(2));
    incr(&mut a, 1, 100);
    let on_disk = a.key.clone();
    incr(&mut a, 2, 10);
    b.merge(&a.key);
    a.key = on_disk;
    a.replica.epoch = 2;
    incr(&mut a, 10, 3);
    converge(&mut [&mut a, &mut b]);
    assert_eq!(string_at(&a.key, 20).as_deref(), Some("113"));
}

/// Counts stay in the slot in which they were made, whatever epoch the node uses later.
#[test]
fn trap_2_values_never_move_between_epochs() {
    let (mut a, mut b) = (Node::new(1), Node::new(2));
    let first = a.replica;
    incr(&mut a, 1, 1);
    let in_an_old_log = a.key.clone();
    for epoch in 2..6 {
        a.replica.epoch = epoch;
        incr(&mut a, u64::from(epoch), 4i128.pow(epoch));
    }
    b.merge(&a.key);
    let slot = |key: &Key, replica| key.generations()[0].counter().cell(replica).map(|s| s.value());
    assert_eq!(slot(&b.key, first), Some(1));
    // C deletes the key, having seen only the first epoch. Afterwards the old log is read once
    // more.
    let mut c = Node::new(3);
    c.merge(&in_an_old_log);
    del(&mut c, 10);
    converge(&mut [&mut a, &mut b, &mut c]);
    a.merge(&in_an_old_log);
    assert_eq!(
        string_at(&a.key, 20).as_deref(),
        Some("1360"),
        "16 + 64 + 256 + 1024, without the 1"
    );
}

/// A node that uses an epoch again continues from what it had counted there.
#[test]
fn trap_2_a_resumed_epoch_counts_on() {
    let (mut a, mut b) = (Node::new(1), Node::new(2));
    incr(&mut a, 1, 1);
    b.merge(&a.key);
    a.replica.epoch = 2;
    incr(&mut a, 2, 4);
    // The node has everything that any node knows of the first epoch, so it may use that epoch
    // again.
    a.merge(&b.key);
    a.replica.epoch = 1;
    incr(&mut a, 3, 16);
    converge(&mut [&mut a, &mut b]);
    assert_eq!(string_at(&a.key, 20).as_deref(), Some("21"));
    assert_eq!(
        a.key.generations()[0].counter().cells().len(),
        2,
        "state does not grow with restarts"
    );
}

#[test]
fn trap_3_what_is_removed_and_added_again_is_not_swallowed() {
    let (mut a, mut b) = (Node::new(1), Node::new(2));
    incr(&mut a, 1, 100);
    b.merge(&a.key);
    let late = b.key.clone();
    del(&mut a, 2);
    incr(&mut a, 3, 3);
    assert_eq!(string_at(&a.key, 4).as_deref(), Some("3"));
    b.merge(&a.key);
    assert_eq!(string_at(&b.key, 4).as_deref(), Some("3"), "max(100, 3) − 100 would be 0");
    a.merge(&late);
    assert_eq!(string_at(&a.key, 4).as_deref(), Some("3"), "nor does the old come back");
}

#[test]
fn trap_3_nor_is_a_member() {
    let (mut a, mut b) = (Node::new(1), Node::new(2));
    let add = |node: &mut Node, ms| {
        node.write(ms, |key, write| key.insert(write, b"x", MemberDeadline::Keep));
    };
    add(&mut a, 1);
    b.merge(&a.key);
    let late = b.key.clone();
    a.write(2, |key, write| key.remove(write, b"x"));
    a.merge(&late);
    assert_eq!(a.key.kind(START_MS + 3), None, "what was removed does not come back");
    add(&mut a, 4);
    b.merge(&a.key);
    assert_eq!(b.key.kind(START_MS + 5), Some(Kind::Set));
    b.write(6, |key, write| key.remove(write, b"x"));
    converge(&mut [&mut a, &mut b]);
    assert_eq!(a.key.kind(START_MS + 7), None);
}

fn sadd(node: &mut Node, ms: u64, member: &[u8]) {
    node.write(ms, |key, write| key.insert(write, member, MemberDeadline::Keep));
}

fn members(key: &Key) -> Vec<&[u8]> {
    let mut members: Vec<&[u8]> = key.sets(START_MS).flat_map(|set| set.iter()).collect();
    members.sort_unstable();
    members
}

/// A deletion of everything up to one stamp would also remove members that never arrived.
#[test]
fn a_deletion_by_a_node_that_holds_part_of_a_set_removes_that_part() {
    let (mut a, mut b) = (Node::new(1), Node::new(2));
    sadd(&mut a, 1, b"lost");
    let _lost = a.key.take_delta(a.replica);
    sadd(&mut a, 2, b"came");
    let came = a.key.take_delta(a.replica);
    assert!(!b.key.merge(&came, Tombstones::KEEP), "there is a gap before it");
    del(&mut b, 3);
    assert_eq!(b.key.kind(START_MS + 4), None);
    // B has not pulled the whole set yet, so its deletion names only the members that it has.
    let deleted = b.key.take_delta(b.replica);
    a.key.merge(&deleted, Tombstones::KEEP);
    assert_eq!(members(&a.key), [b"lost"]);
    b.merge(&a.key);
    assert_eq!(b.key, a.key);
    // B has seen the whole set by now, and one stamp covers all of it.
    del(&mut b, 5);
    assert!(a.key.merge(&b.key.take_delta(b.replica), Tombstones::KEEP));
    assert_eq!(a.key.kind(START_MS + 6), None);
}

/// Returns the value that each of the three nodes shows for the key, and its number of tombstones.
fn shown_and_kept(mesh: &Mesh, ms: u64) -> (Vec<String>, Vec<u64>) {
    let shown = mesh.nodes.iter().map(|node| node.value(b"k", ms)).collect();
    (shown, mesh.nodes.iter().map(|node| node.tombstones(ms)).collect())
}

/// The first node's state of the key is on its way to the third for a long time. Meanwhile the
/// second node deletes the key. No node may drop the tombstone before the old state has arrived.
fn deleted_while_on_its_way(mesh: &mut Mesh, from_ms: u64) {
    let [long, longer, end] = [10_000, 10_100, 20_000].map(|ms| from_ms + ms);
    mesh.nodes[1].delete(b"k", from_ms);
    mesh.run(from_ms..long);
    assert_eq!(shown_and_kept(mesh, long), (vec![String::new(); 3], vec![1; 3]));
    assert_ne!(mesh.speed_up(long), 0, "nothing was on its way");
    mesh.run(long..longer);
    let (shown, _) = shown_and_kept(mesh, longer);
    assert_eq!(shown, [""; 3], "the dead are back");
    mesh.run(longer..end);
    assert_eq!(shown_and_kept(mesh, end), (vec![String::new(); 3], vec![0; 3]));
}

#[test]
fn trap_4_a_batch_in_flight_does_not_bring_back_the_dead() {
    let mut mesh = Mesh::default();
    (1..=3).for_each(|node| mesh.join(Peer::new(node, node, WINDOW_BYTES), 0));
    mesh.run(0..1_000);
    mesh.slow_down(0, 2, KIND_BATCH);
    mesh.nodes[0].count(b"k", 1_000);
    mesh.run(1_000..1_200);
    assert_eq!(shown_and_kept(&mesh, 1_200).0, ["1", "1", ""]);
    deleted_while_on_its_way(&mut mesh, 1_200);
}

/// The third node has just joined, and has requested the whole state from the first.
#[test]
fn trap_4_nor_does_a_digest_reply() {
    let mut mesh = Mesh::default();
    mesh.join(Peer::new(1, 1, 1), 0);
    mesh.join(Peer::new(2, 2, WINDOW_BYTES), 0);
    mesh.nodes[0].count(b"k", 0);
    // The batch has fallen out of the window.
    mesh.run(0..3_000);
    mesh.join(Peer::new(3, 3, WINDOW_BYTES), 3_000);
    mesh.slow_down(0, 2, KIND_STATES);
    mesh.run(3_000..3_200);
    assert_eq!(shown_and_kept(&mesh, 3_200).0, ["1", "1", ""]);
    deleted_while_on_its_way(&mut mesh, 3_200);
}

/// A node must not report what it has merged but not yet written to disk.
#[test]
fn trap_4_nor_does_a_member_whose_tail_was_lost() {
    let settings = |node, epoch| {
        let incarnation = u64::from(node);
        ReplicationSettings { survives: true, incarnation, ..settings(node, epoch) }
    };
    let (mut a, mut b) = (Peer::with(settings(1, 1), 0), Peer::with(settings(2, 2), 0));
    dial(&mut a, &mut b, 1, 0).expect("a may come");
    dial(&mut b, &mut a, 2, 0).expect("b may come");
    a.count(b"k", 0);
    run(&mut a, &mut b, [1, 2], 0..1_000);
    let disk = b.persist(&[b"k"]);
    a.delete(b"k", 1_000);
    for ms in (1_000..10_000).step_by(1_000) {
        run(&mut a, &mut b, [1, 2], ms..ms + 1_000);
        a.persist(&[b"k"]);
    }
    assert_eq!(
        [&a, &b].map(|node| (node.value(b"k", 10_000), node.tombstones(10_000))),
        [(String::new(), 1), (String::new(), 1)]
    );
    a.closed(&[1, 2], 10_000);
    let mut b = Peer::restore(settings(2, 3), &disk, 10_000);
    assert_eq!(b.value(b"k", 10_000), "1", "it does not remember that it was deleted");
    dial(&mut a, &mut b, 3, 10_000).expect("a may come");
    dial(&mut b, &mut a, 4, 10_000).expect("b may come again");
    for ms in (10_000..20_000).step_by(1_000) {
        run(&mut a, &mut b, [3, 4], ms..ms + 1_000);
        a.persist(&[b"k"]);
        b.persist(&[b"k"]);
    }
    assert_eq!(
        [&a, &b].map(|node| (node.value(b"k", 20_000), node.tombstones(20_000))),
        [(String::new(), 0), (String::new(), 0)]
    );
}

/// The others no longer wait for the absent member, and drop tombstones that it has never seen.
#[test]
fn trap_5_a_removed_member_brings_back_no_dead() {
    let forget_after_ms = 5_000;
    let [mut a, mut b] = [1, 2]
        .map(|node| Peer::with(ReplicationSettings { forget_after_ms, ..settings(node, node) }, 0));
    dial(&mut a, &mut b, 1, 0).expect("a may come");
    dial(&mut b, &mut a, 2, 0).expect("b may come");
    let count =
        |node: &Peer, names: &[&[u8]], ms| names.iter().for_each(|name| node.count(name, ms));
    count(&a, &[b"views", b"gone"], 0);
    count(&b, &[b"views", b"gone"], 0);
    run(&mut a, &mut b, [1, 2], 0..1_000);
    a.closed(&[1, 2], 1_000);
    b.closed(&[1, 2], 1_000);
    count(&b, &[b"views", b"visits"], 1_001);
    count(&a, &[b"views"], 1_001);
    a.delete(b"gone", 1_001);
    for ms in (1_050..10_000).step_by(50) {
        a.tick(ms);
        b.tick(ms);
        if ms == 5_000 {
            assert_eq!(a.tombstones(ms), 1, "so long it is waited for");
        }
    }
    assert_eq!(a.tombstones(10_000), 0);
    assert_eq!(b.value(b"gone", 10_000), "2");
    assert!(matches!(dial(&mut b, &mut a, 3, 10_000), Err(PeerRefusal::Verdict(_))));
    b.tick(10_050);
    dial(&mut b, &mut a, 4, 10_100).expect("b may come anew");
    dial(&mut a, &mut b, 5, 10_100).expect("a may come");
    run(&mut a, &mut b, [5, 4], 10_100..12_000);
    for node in [&a, &b] {
        let values = [&b"views"[..], b"visits", b"gone"].map(|name| node.value(name, 12_000));
        assert_eq!(values, ["3", "", ""]);
    }
}

/// The node whose clock is ahead starts a new generation, while the other one still counts in the
/// old one.
#[test]
fn trap_6_two_clocks_see_a_deadline_pass_at_two_moments() {
    let (mut a, mut ahead) = (Node::new(1), Node::new(2));
    incr(&mut a, 0, 1);
    a.write(1, |key, write| key.set_deadline(write, Some(START_MS + 100)));
    ahead.merge(&a.key);
    incr(&mut ahead, 110, 4);
    incr(&mut a, 90, 16);
    assert_eq!(string_at(&ahead.key, 110).as_deref(), Some("4"), "what was there has ended");
    assert_eq!(string_at(&a.key, 95).as_deref(), Some("17"));
    converge(&mut [&mut a, &mut ahead]);
    assert_eq!(string_at(&a.key, 95).as_deref(), Some("21"), "both lives, until the first ends");
    assert_eq!(string_at(&a.key, 100).as_deref(), Some("4"), "the 16 fell to the deadline");
    assert_eq!(string_at(&ahead.key, 120).as_deref(), Some("4"));
}

#[test]
fn trap_6_two_nodes_that_close_one_deadline_open_one_life() {
    let (mut a, mut b) = (Node::new(1), Node::new(2));
    incr(&mut a, 0, 1);
    a.write(1, |key, write| key.set_deadline(write, Some(START_MS + 100)));
    b.merge(&a.key);
    incr(&mut a, 150, 4);
    incr(&mut b, 160, 16);
    converge(&mut [&mut a, &mut b]);
    assert_eq!(string_at(&a.key, 170).as_deref(), Some("20"));
    assert_eq!(a.key.generations().len(), 2);
    // A single deadline now ends the generation on both nodes.
    b.write(180, |key, write| key.set_deadline(write, Some(START_MS + 200)));
    a.merge(&b.key);
    assert_eq!(string_at(&a.key, 200), None);
}

#[test]
fn trap_6_deleting_what_has_ended_does_not_bring_its_rest_back() {
    let (mut a, mut b) = (Node::new(1), Node::new(2));
    incr(&mut a, 0, 1);
    a.write(1, |key, write| key.set_deadline(write, Some(START_MS + 100)));
    b.merge(&a.key);
    incr(&mut b, 90, 4);
    del(&mut a, 150);
    incr(&mut a, 160, 16);
    converge(&mut [&mut a, &mut b]);
    assert_eq!(string_at(&a.key, 170).as_deref(), Some("16"), "the 4 ended at its deadline");
}

/// Members that have expired by the sender's clock are sent all the same, and stay visible until
/// they expire by the receiver's clock.
#[test]
fn trap_6_members_expire_by_the_clock_of_who_looks() {
    let (mut a, mut ahead) = (Node::new(1), Node::new(2));
    let ends = MemberDeadline::Set(Some(START_MS + 100));
    ahead.write(50, |key, write| key.insert(write, b"x", ends));
    ahead.write(120, |key, write| key.insert(write, b"y", MemberDeadline::Keep));
    a.merge(&ahead.key);
    let is_in = |node: &mut Node, ms| {
        node.key.purge_expired(START_MS + ms, Tombstones::KEEP);
        node.key.sets(START_MS + ms).any(|set| set.contains(b"x"))
    };
    assert!(!is_in(&mut ahead, 120));
    assert!(is_in(&mut a, 60));
    assert!(!is_in(&mut a, 100));
    // A heartbeat on a node that still shows the member brings it back on every node.
    a = Node::new(1);
    a.merge(&ahead.key);
    a.write(70, |key, write| key.insert(write, b"x", MemberDeadline::Set(Some(START_MS + 500))));
    ahead.merge(&a.key);
    assert!(is_in(&mut ahead, 130));
}

#[test]
fn trap_8_a_clock_that_went_back_gives_no_stamp_twice() {
    let clock = Clock::default();
    let before = clock.stamp(START_MS);
    // After a restart the clock first observes the stamp that was reserved on disk.
    let restarted = Clock::default();
    restarted.observe(before);
    assert!(restarted.stamp(START_MS - 5_000) > before);
    // A later write has a later stamp than the value that it replaces, even if the wall clock went
    // back.
    let mut a = Node::new(1);
    a.write(5_000, |key, write| key.set_string(write, b"old", Deadline::Clear));
    a.write(0, |key, write| key.set_string(write, b"new", Deadline::Clear));
    assert_eq!(string_at(&a.key, 0).as_deref(), Some("new"));
    let mut b = Node::new(2);
    b.merge(&a.key);
    b.write(0, |key, write| key.set_string(write, b"newer", Deadline::Clear));
    a.merge(&b.key);
    assert_eq!(string_at(&a.key, 0).as_deref(), Some("newer"), "however late b's clock is");
    assert!(Stamp::at_ms(0) < a.key.max_stamp());
}

fn store(node: u32, history: ChangeHistory) -> Keyspace {
    Keyspace::new(2, Replica { node, epoch: 1 }, history, START_MS)
}

fn digest(keyspace: &Keyspace, now_ms: u64) -> [u8; 20] {
    keyspace.open(Scope::All(&[]), Mode::Shared, now_ms).digester().digest()
}

/// A node that has dropped its tombstones and one that still has them must have equal digests.
#[test]
fn trap_9_digests_leave_out_what_is_forgotten_or_past() {
    let (dropping, keeping) = (store(1, ChangeHistory::None), store(1, ChangeHistory::Replicated));
    for keyspace in [&dropping, &keeping] {
        let write = |name: &[u8], ends| {
            let key = KeyRef::new(1, name);
            keyspace.open(key, Mode::Exclusive, START_MS).set_string(key, name, ends);
        };
        write(b"stays", Deadline::Clear);
        write(b"goes", Deadline::Clear);
        write(b"ends", Deadline::At(START_MS + 10));
        let key = KeyRef::new(1, b"goes");
        assert!(keyspace.open(key, Mode::Exclusive, START_MS).delete(key));
        // This key expires and is counted on in a second generation.
        write(b"again", Deadline::At(START_MS + 5));
        let key = KeyRef::new(1, b"again");
        assert_eq!(keyspace.open(key, Mode::Exclusive, START_MS + 20).add(key, 5), Ok(5));
        // This database has only a deleted key.
        let key = KeyRef::new(0, b"gone");
        let mut keys = keyspace.open(key, Mode::Exclusive, START_MS);
        keys.set_string(key, b"1", Deadline::Clear);
        keys.delete(key);
    }
    assert_eq!(digest(&dropping, START_MS + 30), digest(&keeping, START_MS + 30));
    assert_ne!(digest(&keeping, START_MS + 30), digest(&keeping, START_MS + 3));
}

/// Garbage collection does not change what users see.
#[test]
fn trap_9_collecting_is_not_seen() {
    let mut a = Node::new(1);
    incr(&mut a, 0, 5);
    del(&mut a, 1);
    incr(&mut a, 2, 7);
    a.write(3, |key, write| key.set_deadline(write, Some(START_MS + 50)));
    a.write(60, |key, write| key.insert(write, b"x", MemberDeadline::Keep));
    a.write(61, |key, write| key.insert(write, b"y", MemberDeadline::Keep));
    a.write(62, |key, write| key.remove(write, b"y"));
    let mut collected = a.key.clone();
    collected.collect_all(START_MS + 70);
    assert_eq!(collected.generations().len(), 1, "the life that is past is gone");
    let members = |key: &Key| {
        let sets = key.sets(START_MS + 70);
        sets.flat_map(|set| set.iter().map(<[u8]>::to_vec)).collect::<Vec<_>>()
    };
    assert_eq!(members(&collected), [b"x".to_vec()]);
    assert_eq!(members(&a.key), members(&collected));
}
