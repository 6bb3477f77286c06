//! While a member is away, no tombstone is collected. Lists and streams keep a bound instead of a
//! tombstone for each element that has passed through them.

use crate::support::collecting::Collecting;
use crate::support::mesh::Mesh;
use headcount_crdt::{GroupProgress, PartName};
use headcount_store::{End, EntryId, KeyRef, Keys, Missing, Mode};

const LENGTH: u64 = 20;
const ROUNDS: u64 = 7_000;
/// The tombstones of half of the rounds take more.
const BYTES_MAX: usize = 400_000;

fn key() -> KeyRef<'static> {
    KeyRef::new(0, b"queue")
}

fn open(mesh: &Mesh, node: usize) -> Keys<'_> {
    mesh.nodes[node].open(key(), Mode::Exclusive, mesh.now_ms)
}

/// Has node 0 add and node 1 remove, while node 2 is away with the first elements. Then node 2
/// gets nothing but the whole state. `per_epoch` rounds run in one GC cycle.
fn pass_through(mesh: &mut Mesh, per_epoch: u64, round: impl Fn(&Mesh, u64)) {
    for number in 1..=ROUNDS {
        mesh.now_ms += 1;
        round(mesh, number);
        if number == LENGTH {
            mesh.spread();
        }
        if number % (LENGTH / 2) == 0 {
            for (from, to) in [(0, 1), (1, 0)] {
                mesh.drain(from);
                mesh.deliver(from, to, usize::MAX);
            }
        }
        if number % per_epoch == 0 {
            mesh.nodes.iter().for_each(|node| drop(node.close_gc_cycle(mesh.now_ms)));
        }
    }
    for node in 0..2 {
        let bytes = open(mesh, node).memory_bytes(key()).ok().flatten().expect("a key");
        assert!(bytes < BYTES_MAX, "{bytes} bytes on node {node}");
    }
    let [first, _, away] = &mesh.nodes;
    let [mine, theirs] = [first, away].map(|node| node.states().get(0, key().name).expect("a key"));
    first.merge_delta(0, key().name, &theirs, mesh.now_ms);
    away.merge_delta(0, key().name, &mine, mesh.now_ms);
    mesh.check_equal().expect("equal nodes");
}

#[test]
fn popped_elements_leave_a_bound() {
    let mut mesh = Mesh::new();
    pass_through(&mut mesh, ROUNDS, |mesh, number| {
        let text = number.to_string();
        let pushed = open(mesh, 0)
            .edit_list(key(), Missing::Create, |it| it.push(End::Left, text.as_bytes()));
        assert_eq!(pushed, Ok(Some(())));
        if number > LENGTH {
            let popped = open(mesh, 1).edit_list(key(), Missing::Skip, |it| it.pop(End::Right));
            assert_eq!(popped, Ok(Some(Some((number - LENGTH).to_string().into_bytes()))));
        }
    });
    assert_eq!(open(&mesh, 2).list(key()).ok().flatten().map(|it| it.len()), Some(LENGTH as usize));
}

fn add_and_trim(mesh: &Mesh, number: u64) {
    let id = |ms| EntryId { ms, seq: 0 };
    let mut keys = open(mesh, 0);
    let ids = keys.entry_ids();
    let added = keys.edit_stream(key(), Missing::Create, |it| it.add_entry(id(number), b"", ids));
    assert_eq!(added, Ok(Some(())));
    if number > LENGTH {
        let oldest = [id(number - LENGTH)].into_iter();
        let trimmed =
            open(mesh, 1).edit_stream(key(), Missing::Skip, |it| it.delete(oldest, false));
        assert_eq!(trimmed, Ok(Some(1)));
    }
}

#[test]
fn trimmed_entries_leave_a_bound() {
    let mut mesh = Mesh::new();
    pass_through(&mut mesh, ROUNDS, add_and_trim);
    let keys = open(&mesh, 2);
    let stream = keys.stream(key()).ok().flatten().expect("a stream");
    assert_eq!((stream.length() as u64, stream.all().added()), (LENGTH, ROUNDS));
}

/// The group is older than all entries, and the same replica has written it.
#[test]
fn a_group_neither_holds_the_bound_back_nor_falls_below_it() {
    let mut mesh = Mesh::new();
    let (group, progress) = (PartName::Group { group: b"g" }, GroupProgress::default().to_body());
    let created = open(&mesh, 0).edit_stream(key(), Missing::Create, |it| it.put(group, &progress));
    assert_eq!(created, Ok(Some(())));
    pass_through(&mut mesh, 50, add_and_trim);
    for node in 0..3 {
        let keys = open(&mesh, node);
        let stream = keys.stream(key()).ok().flatten().expect("a stream");
        assert_eq!(
            stream.all().group(b"g").map(|it| it.undelivered().count()),
            Some(LENGTH as usize)
        );
    }
}
