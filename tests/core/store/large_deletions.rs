//! DEL of a large collection travels as a reset vector, and removes exactly what its node has seen.

use crate::support::drains::Drains;
use crate::support::mesh::{Mesh, START_MS};
use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{
    Collection, Dropped, Due, EntryId, Field, Fold, FoldStep, GcCycle, MemberDeadline,
    RetiredWriters, Score, Tombstones, Value, Write, put_fields,
};
use headcount_store::{FoldScan, KeyRef, Keys, Missing, Mode};
use headcount_testkit::random::Random;
use std::collections::VecDeque;

const NODES: usize = 3;
const COUNTED: usize = 3;

/// Nodes that add distinct powers of two, so that a sum shows which increments it has.
struct Counting<V: Value> {
    nodes: [Collection<V>; NODES],
    connections: [[VecDeque<Collection<V>>; NODES]; NODES],
    now_ms: u64,
    add: fn(&mut V, Tag, u64),
    sum: fn(&V) -> u64,
}

fn replica(node: usize) -> Replica {
    Replica { node: node as u32 + 1, epoch: 1 }
}

impl<V: Value> Counting<V> {
    fn add(&mut self, node: usize, member: usize, by: u64) {
        self.now_ms += 300;
        let tag = Tag::new(Stamp::at_ms(self.now_ms), replica(node));
        let (write, add) = (Write::new(self.now_ms, tag, Tombstones::KEEP), self.add);
        self.nodes[node]
            .change(&write, &member.to_le_bytes(), MemberDeadline::Keep, |it| add(it, tag, by));
    }

    fn read(&self, node: usize, member: usize) -> u64 {
        self.nodes[node].get(&member.to_le_bytes()).as_ref().map_or(0, self.sum)
    }

    fn drain(&mut self, node: usize) {
        let delta = self.nodes[node].take_delta(replica(node));
        (0..NODES)
            .filter(|to| *to != node)
            .for_each(|to| self.connections[node][to].push_back(delta.clone()));
    }

    fn deliver(&mut self, from: usize, to: usize) {
        for delta in self.connections[from][to].drain(..) {
            assert!(self.nodes[to].merge(&delta, Tombstones::KEEP));
        }
    }

    fn spread(&mut self) {
        (0..NODES).for_each(|node| self.drain(node));
        (0..NODES * NODES)
            .for_each(|connection| self.deliver(connection / NODES, connection % NODES));
        if self.nodes.iter().any(Collection::needs_forwarding) {
            self.spread();
        }
    }

    /// In the end each member has the increments that no deleting node has shown.
    fn check(mut self, seed: u64) {
        let (mut random, mut expected) = (Random::new(seed, 0), [0; COUNTED]);
        let others = if seed.is_multiple_of(20) { 1_100 } else { random.pick(&[10, 140]) };
        (COUNTED..others).for_each(|member| self.add(member % 2, member, 1));
        self.spread();
        for bit in 0..50 {
            let (node, member) = (random.index(NODES), random.index(COUNTED));
            match random.weighted(&[8, 1, 1, 5, 8]) {
                0 => {
                    self.add(node, member, 1 << bit);
                    expected[member] |= 1 << bit;
                }
                1 => {
                    (0..COUNTED).for_each(|member| expected[member] &= !self.read(node, member));
                    self.nodes[node].reset_by_vector(Tombstones::KEEP);
                    self.nodes[node].reset(Tombstones::KEEP);
                    assert!(self.nodes[node].is_empty());
                }
                2 => {
                    expected[member] &= !self.read(node, member);
                    self.nodes[node].remove(&member.to_le_bytes(), Tombstones::KEEP);
                }
                3 => self.drain(node),
                _ => self.deliver(random.index(NODES), node),
            }
        }
        self.spread();
        for node in 0..NODES {
            assert_eq!(std::array::from_fn(|it| self.read(node, it)), expected, "seed {seed}");
            assert_eq!(
                self.nodes[node].digest(),
                self.nodes[0].digest_from_scratch(),
                "seed {seed}"
            );
        }
    }
}

fn check_counts<V: Value>(add: fn(&mut V, Tag, u64), sum: fn(&V) -> u64) {
    for seed in 0..500 {
        Counting {
            nodes: Default::default(),
            connections: Default::default(),
            now_ms: START_MS,
            add,
            sum,
        }
        .check(seed);
    }
}

#[test]
fn fields_keep_exactly_the_unseen_increments() {
    check_counts::<Field>(
        |it, tag, by| it.add(tag, by.into()),
        |it| it.to_counter().cells().map(|(_, cell)| cell.value() as u64).sum(),
    );
}

#[test]
fn scores_keep_exactly_the_unseen_increments() {
    check_counts::<Score>(
        |it, tag, by| it.count_to(tag, it.get().unwrap_or(0.0) + by as f64),
        |it| it.get().expect("a score") as u64,
    );
}

fn on<R>(mesh: &Mesh, node: usize, run: impl FnOnce(&mut Keys<'_>, KeyRef<'_>) -> R) -> R {
    let key = KeyRef::new(0, b"large");
    run(&mut mesh.nodes[node].open(key, Mode::Exclusive, mesh.now_ms), key)
}

fn count(mesh: &Mesh, node: usize, field: u32, by: i64) {
    let added = on(mesh, node, |keys, key| {
        keys.edit_hash(key, Missing::Create, |it| it.add(&field.to_le_bytes(), by))
    });
    assert!(added.is_ok());
}

fn mesh_with_large_hash() -> Mesh {
    let mut mesh = Mesh::new();
    (0..10_001).for_each(|field| count(&mesh, field as usize % NODES, field, 100));
    mesh.spread();
    mesh
}

#[test]
fn the_deletion_is_short() {
    let (mesh, mut batch) = (mesh_with_large_hash(), Encoder::new(Stamp::at_ms(START_MS)));
    assert!(on(&mesh, 0, |keys, key| keys.delete(key)));
    mesh.nodes[0].drain_states(START_MS, &mut |drained| batch.key(drained.state));
    assert!(batch.finish().len() < 100);
}

#[test]
fn stores_forward_the_reset_of_a_concurrent_count_and_collect_the_rest() {
    let mut mesh = mesh_with_large_hash();
    assert!(on(&mesh, 0, |keys, key| keys.delete(key)));
    count(&mesh, 1, 1, 3);
    count(&mesh, 2, 1, 4);
    (0..3).for_each(|_| mesh.collect(&[true; NODES]));
    mesh.check_equal().expect("equal stores");
    for node in 0..NODES {
        on(&mesh, node, |keys, key| {
            let hash = keys.hash(key).expect("a hash").expect("a survivor");
            assert_eq!(
                (hash.len(), hash.get(&1u32.to_le_bytes()).as_deref()),
                (1, Some(&b"7"[..]))
            );
        });
        assert!(
            !mesh.nodes[node].states().get(0, b"large").expect("a key").has_member_tombstones()
        );
    }
}

#[test]
fn the_table_is_collected_at_once_and_so_is_it_by_a_replay() {
    let mesh = mesh_with_large_hash();
    assert!(on(&mesh, 0, |keys, key| keys.delete(key)));
    let mut state = mesh.nodes[0].states().get(0, b"large").expect("tombstones");
    let (mut replayed, mut record) = (state.clone(), Encoder::new(Stamp::at_ms(START_MS)));
    assert!(state.collect_tables(START_MS, Due::NOTHING, |_| true).is_empty());
    state.collect_tables(START_MS, GcCycle(u32::MAX).into(), |_| true).encode(&mut record);
    let record = record.finish();
    let read = |bytes| Dropped::decode(&mut Decoder::new(bytes)?);
    assert!((0..record.len()).all(|len| read(&record[..len]).is_err()));
    replayed.drop_again(&read(&record).expect("a record"));
    assert!(record.len() < 50 && !replayed.has_member_tombstones() && replayed == state);
}

fn add_entry(mesh: &mut Mesh, node: usize) -> EntryId {
    mesh.now_ms += 1;
    on(mesh, node, |keys, key| {
        let ids = keys.entry_ids();
        let id = ids.next(EntryId::MIN, mesh.now_ms).expect("an id");
        let body = put_fields([&b"field"[..], b"value"].into_iter());
        keys.edit_stream(key, Missing::Create, |it| it.add_entry(id, &body, ids))
            .expect("a stream");
        id
    })
}

fn entries(mesh: &Mesh, node: usize) -> Vec<EntryId> {
    on(mesh, node, |keys, key| {
        let Some(stream) = keys.stream(key).expect("a stream") else { return Vec::new() };
        let ids: Vec<_> = stream.all().ids().collect();
        let counted: u64 = mesh.nodes.iter().map(|it| stream.all().length_of(it.me())).sum();
        assert_eq!([stream.length(), counted as usize], [ids.len(); 2]);
        assert_eq!(stream.all().digest(), stream.all().digest_from_scratch());
        ids
    })
}

#[test]
fn a_long_stream_keeps_exactly_the_unseen_entries() {
    for seed in 0..20 {
        let (mut mesh, mut random, mut expected) = (Mesh::new(), Random::new(seed, 1), Vec::new());
        for _ in 0..600 {
            let node = random.index(NODES);
            match random.weighted(&[40, 1, 40, 40]) {
                0 => expected
                    .extend((0..random.pick(&[1, 5, 100])).map(|_| add_entry(&mut mesh, node))),
                1 => {
                    let seen = entries(&mesh, node);
                    expected.retain(|id| seen.binary_search(id).is_err());
                    on(&mesh, node, |keys, key| keys.delete(key));
                }
                2 => mesh.drain(node),
                _ => mesh.deliver((node + 1 + random.index(2)) % NODES, node, usize::MAX),
            }
        }
        mesh.spread();
        (0..NODES).for_each(|node| assert_eq!(entries(&mesh, node), expected, "seed {seed}"));
    }
}

#[test]
fn a_concurrent_fold_does_not_bring_back_a_deleted_stream() {
    let mut mesh = Mesh::new();
    let ids = [1, 2].map(|node| add_entry(&mut mesh, node));
    mesh.spread();
    on(&mesh, 0, |keys, key| {
        _ = keys.edit_stream(key, Missing::Skip, |it| it.delete(ids.into_iter(), false))
    });
    (0..3).for_each(|_| mesh.collect(&[true; NODES]));
    let writers = RetiredWriters::new(mesh.nodes[1..].iter().map(|it| it.me()));
    let (leader, fold) = (&mesh.nodes[0], Fold { writers, id: 0 });
    let foldable = &FoldScan::default().step(leader, &fold, usize::MAX, mesh.now_ms)[0];
    foldable.fold(leader, FoldStep::Commit, &fold, mesh.now_ms);
    assert!(on(&mesh, 1, |keys, key| keys.delete(key)));
    mesh.spread();
    (0..NODES)
        .for_each(|node| assert_eq!(on(&mesh, node, |keys, key| keys.exists(key)), Ok(false)));
}
