//! A write that survives a concurrent removal keeps the deadline under which it was made.

use crate::store::key_expiry::send;
use crate::support::mesh::{Mesh, START_MS};
use headcount_base::{Replica, Stamp};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{Counter, Deadline, PartName};
use headcount_store::{
    ChangeHistory, End, EntryId, KeyRef, Keys, Keyspace, MemberDeadline, Missing, Mode, Readers,
};

pub const DEADLINE_MS: u64 = START_MS + 60_000;

pub fn key() -> KeyRef<'static> {
    KeyRef::new(0, b"window")
}

pub fn open(mesh: &Mesh, node: usize) -> Keys<'_> {
    mesh.nodes[node].open(key(), Mode::Exclusive, mesh.now_ms)
}

pub fn deadlines(mesh: &Mesh) -> [Option<Option<u64>>; 3] {
    [0, 1, 2].map(|node| open(mesh, node).deadline(key()).expect("a key that has not expired"))
}

/// A write of each type, which the number makes different from the others. None sets a deadline.
pub const WRITES: [fn(&mut Keys<'_>, u8); 7] = [
    |keys, _| _ = keys.add(key(), 1),
    |keys, number| keys.set_string(key(), &[number], Deadline::Keep),
    |keys, number| {
        _ = keys.edit_set(key(), Missing::Create, |it| it.insert(&[number], MemberDeadline::Keep));
    },
    |keys, _| _ = keys.edit_hash(key(), Missing::Create, |it| it.add(b"f", 1)),
    |keys, number| _ = keys.edit_sorted(key(), Missing::Create, |it| it.write(&[number], 1.0)),
    |keys, number| _ = keys.edit_list(key(), Missing::Create, |it| it.push(End::Right, &[number])),
    |keys, number| {
        let entry = PartName::Entry(EntryId { ms: number.into(), seq: 1 });
        _ = keys.edit_stream(key(), Missing::Create, |it| it.put(entry, b""));
    },
];

/// Three nodes with a key that has a deadline, which one of them has just deleted.
fn deleted_on(node: usize, write: fn(&mut Keys<'_>, u8)) -> Mesh {
    let mut mesh = Mesh::new();
    write(&mut open(&mesh, 0), 0);
    assert!(open(&mesh, 0).set_deadline(key(), Some(DEADLINE_MS)));
    mesh.spread();
    mesh.now_ms += 1;
    assert!(open(&mesh, node).delete(key()));
    mesh
}

/// Digests leave out the deadline of a key without a value. So a peer that has compared them before
/// the merge has to be sent the key.
#[test]
fn a_merge_reports_that_it_has_put_a_value_under_an_unused_deadline() {
    for (nth, write) in WRITES.into_iter().enumerate() {
        for is_decoded in [false, true] {
            let mut mesh = deleted_on(0, write);
            let peer =
                Keyspace::new(1, Replica { node: 9, epoch: 9 }, ChangeHistory::Replicated, 0);
            let revived = [1, 2].map(|number| {
                mesh.now_ms += 1;
                let (node, now_ms) = (&mesh.nodes[0], mesh.now_ms);
                write(&mut peer.open(key(), Mode::Exclusive, now_ms), number);
                let theirs = peer.states().get(0, key().name).expect("a state");
                let mut batch = Encoder::new(Stamp::at_ms(now_ms));
                batch.key(&theirs);
                let bytes = batch.finish();
                let decoded = Decoder::new(&bytes).expect("a batch").state().expect("a state");
                let state = if is_decoded { decoded } else { theirs.into() };
                node.merge_state(key(), &state, Readers::Possible, now_ms).revived
            });
            assert_eq!(deadlines(&mesh)[0], Some(Some(DEADLINE_MS)));
            assert_eq!(revived, [true, false], "write {nth}");
        }
    }
}

#[test]
fn a_write_that_survives_a_deletion_expires() {
    for (write, deleter) in WRITES.into_iter().flat_map(|write| [(write, 0), (write, 2)]) {
        let mut mesh = deleted_on(deleter, write);
        write(&mut open(&mesh, 1), 1);
        for _ in 0..3 {
            mesh.collect(&[true; 3]);
            assert_eq!(deadlines(&mesh), [Some(Some(DEADLINE_MS)); 3]);
        }
        mesh.now_ms = DEADLINE_MS;
        assert_eq!(deadlines(&mesh), [None; 3]);
    }
}

/// SINTERSTORE with an empty result, for example, deletes the key and then adds nothing.
#[test]
fn a_command_that_creates_nothing_leaves_the_deadline() {
    let commands: [fn(&mut Keys<'_>) -> bool; 3] = [
        |keys| keys.replace_set(key(), []),
        |keys| keys.replace_sorted(key(), [].into_iter()),
        |keys| keys.replace_list(key(), [].into_iter()),
    ];
    for (write, command) in WRITES.into_iter().flat_map(|write| commands.map(|it| (write, it))) {
        let mut mesh = deleted_on(0, write);
        assert!(!command(&mut open(&mesh, 0)));
        write(&mut open(&mesh, 1), 1);
        mesh.spread();
        assert_eq!(deadlines(&mesh), [Some(Some(DEADLINE_MS)); 3]);
    }
}

/// The nodes collect at different times, and the key is created again at any step of that.
#[test]
fn a_key_that_is_created_again_has_no_deadline() {
    let collecting = [[true, false, false], [false, true, true], [true; 3]];
    for (write, collecting) in WRITES.into_iter().flat_map(|it| collecting.map(|who| (it, who))) {
        for (collections, creator) in (0..3).flat_map(|count| [(count, 0), (count, 1)]) {
            let mut mesh = deleted_on(0, write);
            mesh.spread();
            (0..collections).for_each(|_| mesh.collect(&collecting));
            write(&mut open(&mesh, creator), 1);
            mesh.spread();
            assert_eq!(deadlines(&mesh), [Some(None); 3]);
            mesh.check_equal().expect("equal nodes");
        }
    }
}

#[test]
fn a_deleted_key_is_collected_before_its_deadline() {
    for write in WRITES {
        let mut mesh = deleted_on(0, write);
        (0..3).for_each(|_| mesh.collect(&[true; 3]));
        assert!(mesh.nodes.iter().all(|node| node.states().get(0, key().name).is_none()));
    }
}

/// Node 2 has the EXPIRE of node 1, but not the write of node 0 that has created the key.
fn overtaken(write: fn(&mut Keys<'_>, u8)) -> Mesh {
    let mut mesh = Mesh::new();
    write(&mut open(&mesh, 0), 1);
    send(&mut mesh, 0, 1);
    assert!(open(&mesh, 1).set_deadline(key(), Some(DEADLINE_MS)));
    send(&mut mesh, 1, 2);
    mesh.now_ms += 1;
    mesh
}

#[test]
fn a_creation_keeps_a_deadline_that_has_overtaken_its_key() {
    let bits: fn(&mut Keys<'_>, u8) =
        |keys, number| _ = keys.put_bits(key(), [(number.into(), true)].into_iter());
    for (nth, write) in WRITES.into_iter().chain([bits]).enumerate() {
        let mut mesh = overtaken(write);
        write(&mut open(&mesh, 2), 2);
        mesh.spread();
        assert_eq!(deadlines(&mesh), [Some(Some(DEADLINE_MS)); 3], "write {nth}");
    }
}

#[test]
fn a_replacement_clears_a_deadline_that_has_overtaken_its_key() {
    for (nth, write) in WRITES.into_iter().enumerate() {
        let mut mesh = overtaken(write);
        open(&mesh, 2).replace_set(key(), [&b"ann"[..]]);
        mesh.spread();
        assert_eq!(deadlines(&mesh), [Some(None); 3], "write {nth}");
    }
}

/// The deadline of a set outlasts the tombstones of its members by one collection. Node 2 has not
/// collected, and its DEL sends nothing but that deadline.
#[test]
fn a_set_that_is_filled_again_has_no_deadline() {
    for (collections, creator) in (0..4).flat_map(|count| [(count, 0), (count, 1)]) {
        let (mut mesh, write) = (Mesh::new(), WRITES[2]);
        write(&mut open(&mesh, 0), 1);
        assert!(open(&mesh, 0).set_deadline(key(), Some(DEADLINE_MS)));
        mesh.spread();
        let removed = open(&mesh, 0).edit_set(key(), Missing::Skip, |it| it.remove(&[1]));
        assert_eq!(removed, Ok(Some(true)));
        mesh.spread();
        (0..collections).for_each(|_| mesh.collect(&[true, true, false]));
        assert!(!open(&mesh, 2).delete(key()));
        mesh.spread();
        write(&mut open(&mesh, creator), 2);
        mesh.spread();
        assert_eq!(deadlines(&mesh), [Some(None); 3], "after {collections} collections");
        (0..3).for_each(|_| mesh.collect(&[true; 3]));
        let state = mesh.nodes[creator].states().get(0, key().name).expect("a state");
        assert_eq!(*state.generations()[0].counter(), Counter::default(), "it is not compact");
    }
}
