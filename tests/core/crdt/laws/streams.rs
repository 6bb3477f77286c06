//! Keys that are sent to peers as deltas in order; their fingerprints; and the garbage collection
//! of tombstones.

use crate::crdt::laws::cluster::{Cluster, NODES, START_MS, Subject, schedules};
use crate::crdt::laws::lattices::KeyOp;
use headcount_base::clock::Clock;
use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{
    Counter, CounterCell, DeadlineRegister, Field, FloatCell, GcCycle, Generation, Hash, Key, Kind,
    List, MemberDeadline, Members, Overlay, Score, Set, SortedSet, Tombstones, Write,
};
use proptest::prelude::*;
use proptest::sample::Index;
use std::collections::BTreeMap;

/// When a set was created, and its members with their deadlines.
type MemberDeadlines = Option<(Stamp, BTreeMap<Vec<u8>, Option<u64>>)>;

/// When a hash was created, and its fields with their values and deadlines.
type Fields = Option<(Stamp, BTreeMap<Vec<u8>, (Option<Field>, Option<u64>)>)>;

/// The collections of each type.
type AllMembers = (Option<Set>, Option<Hash>, Option<SortedSet>, Option<List>);

/// The live content of a key generation, computed independently of the fingerprint.
#[derive(Debug, PartialEq)]
struct Living {
    id: Tag,
    /// The deadline, or its removal if that came after the value.
    ends: Option<(Tag, Option<u64>)>,
    created: Option<Stamp>,
    base: Option<(Tag, Vec<u8>)>,
    counter_cells: Vec<(Replica, CounterCell)>,
    floats: Vec<(Replica, FloatCell)>,
    /// Digests of the bits and registers, with or without timestamps.
    cells: [Option<u64>; 2],
    set: Option<Set>,
    hash: Option<Hash>,
    sorted: Option<SortedSet>,
    list: Option<List>,
}

fn living(key: &Key, now_ms: u64) -> Vec<Living> {
    let mut key = settled(key, now_ms);
    // Collecting flattens a base and the overlay cells over it into one string.
    let apart = |generation: &Generation| {
        let counter = generation.counter();
        let cells = [counter.bits().map(Overlay::digest), counter.registers().map(Overlay::digest)];
        let base = counter.base().get().map(|(tag, value)| (tag, value.to_vec()));
        (generation.id(), (base, cells))
    };
    let mut apart: BTreeMap<Tag, _> = key.generations().iter().map(apart).collect();
    key.collect_all(now_ms);
    let mut of = |generation: &Generation| {
        let counter = Some(generation.counter()).filter(|counter| counter.has_value());
        let (base, cells) = apart.remove(&generation.id()).unwrap_or_default();
        let collections = generation.collections().each().filter(|(_, it)| !it.is_empty());
        let created = collections.map(|(_, it)| it.created()).chain(counter.map(Counter::created));
        let mut written = created.chain(base.as_ref().map(|(tag, _)| tag.stamp));
        let (tag, at_ms) = (generation.deadline().tag(), generation.deadline().at_ms());
        let is_live = at_ms.is_some() || written.all(|stamp| stamp < tag.stamp);
        Living {
            id: generation.id(),
            ends: is_live.then_some((tag, at_ms)),
            created: counter.map(Counter::created),
            base,
            counter_cells: generation
                .counter()
                .cells()
                .map(|(r, cell)| (r, cell.clone()))
                .collect(),
            floats: generation.counter().floats().map(|(r, cell)| (r, cell.clone())).collect(),
            cells,
            set: generation.set().filter(|set| !set.is_empty()).map(Set::without_context),
            hash: generation
                .members()
                .filter(|hash: &&Hash| !hash.is_empty())
                .map(Hash::without_context),
            sorted: generation
                .members()
                .filter(|set: &&SortedSet| !set.is_empty())
                .map(SortedSet::without_context),
            list: generation
                .members()
                .filter(|list: &&List| !list.is_empty())
                .map(List::without_context),
        }
    };
    // A generation that has nothing but a future deadline is not visible.
    let living = key.generations().iter().filter(|generation| !is_bare(generation));
    living.map(&mut of).collect()
}

/// When a sorted set was created, and its scores.
type Scores = (Stamp, BTreeMap<Vec<u8>, Score>);

fn scores(set: SortedSet) -> Scores {
    let score = |name: &[u8]| Some((name.to_vec(), set.get(name)?.clone()));
    (set.created(), set.iter().filter_map(score).collect())
}

fn is_bare(generation: &Generation) -> bool {
    !generation.counter().has_value()
        && generation.collections().each().all(|(_, members)| members.is_empty())
}

/// Reduces members to what users see: an earlier deadline or value is hidden by a later one.
fn shown(
    mut living: Vec<Living>,
) -> (Vec<Living>, Vec<MemberDeadlines>, Vec<Fields>, Vec<Option<Scores>>) {
    let sorted = living.iter_mut().map(|generation| generation.sorted.take());
    let sorted = sorted.map(|set| set.map(scores)).collect();
    let hashes = living.iter_mut().map(|generation| generation.hash.take());
    let fields = |hash: Hash| {
        let field = |name: &[u8]| (hash.get(name), hash.deadline_ms(name).flatten());
        (hash.created(), hash.iter().map(|name| (name.to_vec(), field(name))).collect())
    };
    let hashes = hashes.map(|hash| hash.map(fields)).collect();
    let sets = living.iter_mut().map(|generation| generation.set.take());
    let members = |set: Set| {
        let deadlines = set.iter().map(|name| (name.to_vec(), set.deadline_ms(name).flatten()));
        (set.created(), deadlines.collect())
    };
    let sets = sets.map(|set| set.map(members)).collect();
    (living, sets, hashes, sorted)
}

fn settled(key: &Key, now_ms: u64) -> Key {
    let mut key = key.clone();
    key.purge_expired(now_ms, Tombstones::KEEP);
    key
}

fn fingerprint(key: &Key, now_ms: u64) -> u64 {
    settled(key, now_ms).fingerprint(b"key", now_ms)
}

/// A key generation without the version vector that it claims to have seen.
type Content = (Tag, DeadlineRegister, Counter, AllMembers);

/// Returns everything in a state except what it claims to have seen.
fn content(key: &Key) -> Vec<Content> {
    let of = |generation: &Generation| {
        let (set, hash) = (
            generation.set().map(Set::without_context),
            generation.members().map(Hash::without_context),
        );
        let (sorted, list) = (
            generation.members().map(SortedSet::without_context),
            generation.members().map(List::without_context),
        );
        let members = (set, hash, sorted, list);
        (generation.id(), *generation.deadline(), generation.counter().clone(), members)
    };
    key.generations().iter().map(of).collect()
}

/// Returns moments within and after the reach of the schedules' clocks.
fn moments() -> impl Iterator<Item = u64> {
    (0..14).map(|step| START_MS + 50 * step)
}

#[derive(Clone, Debug)]
enum Move {
    Write(usize, KeyOp),
    Drain(usize),
    Deliver(usize, usize),
    Wait(u64),
}

fn moves() -> impl Strategy<Value = Vec<Move>> {
    let node = 0..NODES;
    let step = prop_oneof![
        8 => (node.clone(), Key::ops()).prop_map(|(node, op)| Move::Write(node, op)),
        5 => node.clone().prop_map(Move::Drain),
        8 => (node.clone(), node).prop_map(|(from, to)| Move::Deliver(from, to)),
        2 => (1u64..120).prop_map(Move::Wait),
    ];
    prop::collection::vec(step, 1..60)
}

#[derive(Default)]
struct Node {
    key: Key,
    clock: Clock,
    stream: Vec<Vec<u8>>,
    sent: [usize; NODES],
}

struct Peers {
    nodes: [Node; NODES],
    now_ms: u64,
}

impl Peers {
    fn run(moves: &[Move]) -> Peers {
        let mut peers = Peers { nodes: Default::default(), now_ms: START_MS };
        for step in moves {
            match step {
                Move::Write(node, op) => peers.write(*node, op),
                Move::Drain(node) => peers.drain(*node),
                Move::Deliver(from, to) => peers.deliver(*from, *to),
                Move::Wait(ms) => peers.now_ms += ms,
            }
        }
        peers
    }

    fn replica(node: usize) -> Replica {
        Replica { node: node as u32 + 1, epoch: 1 }
    }

    fn write(&mut self, node: usize, op: &KeyOp) {
        let now_ms = self.now_ms + 40 * node as u64;
        let at = &mut self.nodes[node];
        let tag = Tag::new(at.clock.stamp(now_ms), Self::replica(node));
        let write = Write::new(now_ms, tag, Tombstones::KEEP);
        at.key.apply(op, &write, node, &mut ());
    }

    fn drain(&mut self, node: usize) {
        let at = &mut self.nodes[node];
        let mut batch = Encoder::new(Stamp::at_ms(self.now_ms));
        batch.key(&at.key.take_delta(Self::replica(node)));
        at.stream.push(batch.finish());
    }

    fn deliver(&mut self, from: usize, to: usize) {
        let Some(batch) = self.nodes[from].stream.get(self.nodes[to].sent[from]).cloned() else {
            return;
        };
        let at = &mut self.nodes[to];
        at.sent[from] += 1;
        let part = Decoder::new(&batch).and_then(|mut batch| batch.key()).expect("a part");
        at.clock.observe(part.max_stamp());
        if from != to {
            assert!(at.key.merge(&part, Tombstones::KEEP), "nothing is missed in order");
        }
    }

    /// Delivers every delta to every node.
    fn finish(&mut self) {
        for from in 0..NODES {
            self.drain(from);
            for to in 0..NODES {
                while self.nodes[to].sent[from] < self.nodes[from].stream.len() {
                    self.deliver(from, to);
                }
            }
        }
    }
}

proptest! {
    #[test]
    fn parts_in_order_tell_what_the_whole_tells(moves in moves()) {
        let mut peers = Peers::run(&moves);
        let mut whole = Key::default();
        for node in &peers.nodes {
            prop_assert!(whole.merge(&node.key, Tombstones::KEEP));
        }
        peers.finish();
        for node in &peers.nodes {
            prop_assert_eq!(&node.key, &whole);
            for generation in node.key.generations() {
                let digest = generation.set().map(Set::digest);
                prop_assert_eq!(digest, generation.set().map(Set::digest_from_scratch));
                let digest = generation.members().map(Hash::digest);
                prop_assert_eq!(digest, generation.members().map(Hash::digest_from_scratch));
                let digest = generation.members().map(SortedSet::digest);
                prop_assert_eq!(digest, generation.members().map(SortedSet::digest_from_scratch));
            }
        }
        // Nodes have purged members that expired by their own clocks, so fingerprints agree from
        // the latest clock on.
        for now_ms in moments().map(|ms| ms - START_MS + peers.now_ms + 40 * NODES as u64) {
            let told = peers.nodes.each_ref().map(|node| fingerprint(&node.key, now_ms));
            prop_assert!(told.iter().all(|one| *one == fingerprint(&whole, now_ms)));
        }
    }

    /// Whole states and deltas may arrive in any order, any number of times, whatever they claim to
    /// have seen.
    #[test]
    fn wholes_and_parts_merge_in_any_order(
        steps in schedules::<Key>(30),
        picks in prop::collection::vec((any::<[Index; 3]>(), any::<[u8; 3]>()), 8),
    ) {
        let reached = Cluster::<Key>::run(&steps).reached();
        for (indices, kinds) in picks {
            let told = [0, 1, 2].map(|at| told(indices[at].get(&reached), kinds[at]));
            let merge = |order: &[usize]| {
                let mut key = Key::default();
                for at in order {
                    key.merge(&told[*at], Tombstones::KEEP);
                }
                key
            };
            let first = merge(&[0, 1, 2]);
            for order in [&[0, 2, 1][..], &[1, 0, 2], &[1, 2, 0], &[2, 0, 1], &[2, 1, 0], &[0, 1, 0, 2, 2, 1]] {
                let other = merge(order);
                prop_assert_eq!(content(&first), content(&other));
                for now_ms in moments() {
                    prop_assert_eq!(fingerprint(&first, now_ms), fingerprint(&other, now_ms));
                }
            }
        }
    }

    #[test]
    fn fingerprints_are_equal_when_what_lives_is(
        steps in schedules::<Key>(30),
        picks in prop::collection::vec(any::<[Index; 2]>(), 20),
    ) {
        let reached = Cluster::<Key>::run(&steps).reached();
        for [a, b] in picks {
            let (a, b) = (a.get(&reached), b.get(&reached));
            for now_ms in moments() {
                let (print_a, print_b) = (fingerprint(a, now_ms), fingerprint(b, now_ms));
                let (lives_a, lives_b) = (living(a, now_ms), living(b, now_ms));
                prop_assert!(print_a == print_b || lives_a != lives_b, "{:?} {:?}", a, b);
                prop_assert_eq!(print_a == 0, lives_a.is_empty());
                let shown = [lives_a, lives_b].map(shown);
                prop_assert!(print_a != print_b || shown[0] == shown[1], "{:?} {:?}", a, b);
                prop_assert_eq!(print_a == 0, settled(a, now_ms).kind(now_ms).is_none());
            }
        }
    }

    #[test]
    fn collecting_changes_nothing_that_lives(
        steps in schedules::<Key>(30),
        upto in 0u32..2,
        whole in any::<bool>(),
    ) {
        for key in Cluster::<Key>::run(&steps).reached() {
            for now_ms in moments() {
                let mut key = settled(&key, now_ms);
                let before = (living(&key, now_ms), fingerprint(&key, now_ms));
                let tombstones = key.only_tombstones(now_ms);
                let clean = (!key.has_tombstones(now_ms)).then(|| key.clone());
                let ended: Vec<_> = key.generations().iter().map(|generation| generation.deadline().tag()).collect();
                let ended = if whole { &ended[..] } else { &[] };
                key.collect(now_ms, GcCycle(upto), |_| whole, ended);
                prop_assert!(clean.is_none_or(|clean| key == clean));
                prop_assert_eq!((living(&key, now_ms), fingerprint(&key, now_ms)), before);
                prop_assert!(!(whole && key.has_tombstones(now_ms)), "{:?}", key);
                // Tombstones from a node that has not collected them yet make no visible
                // difference.
                key.merge(&tombstones, Tombstones::KEEP);
                prop_assert_eq!(fingerprint(&key, now_ms), fingerprint(&settled(&key, now_ms), now_ms));
            }
        }
    }
}

/// Returns the whole state, a part of it, or only its tombstones.
fn told(key: &Key, kind: u8) -> Key {
    match kind % 4 {
        0 | 1 => key.clone(),
        2 => key.clone().take_delta(Replica { node: 1, epoch: 1 }),
        _ => key.only_tombstones(START_MS + 120),
    }
}

fn write(ms: u64, node: u32, gc_cycle: u32) -> Write {
    let now_ms = START_MS + ms;
    let tag = Tag::new(Stamp::at_ms(now_ms), Replica { node, epoch: 1 });
    Write::new(now_ms, tag, Tombstones::Keep(GcCycle(gc_cycle)))
}

#[test]
fn graves_of_a_later_gc_cycle_stay() {
    let mut key = Key::default();
    for name in [b"x", b"y", b"z"] {
        key.insert(&write(0, 1, 0), name, MemberDeadline::Keep);
    }
    let live = key.clone();
    key.remove(&write(1, 1, 5), b"x");
    key.remove(&write(2, 1, 6), b"y");
    // Merging the same tombstones again does not move them to a later GC cycle.
    let known = key.clone();
    key.merge(&known, Tombstones::Keep(GcCycle(9)));
    key.collect(START_MS + 10, GcCycle(5), |_| false, &[]);
    let is_in = |key: &Key, name: &[u8]| {
        let mut key = key.clone();
        key.merge(&live, Tombstones::KEEP);
        key.sets(START_MS + 10).any(|set| set.contains(name))
    };
    assert!(is_in(&key, b"x"), "its grave is gone, so an old state brings it back");
    assert!(!is_in(&key, b"y"));
    key.collect(START_MS + 10, GcCycle(6), |_| false, &[]);
    assert!(!key.has_tombstones(START_MS + 10));
    assert!(is_in(&key, b"z"));
}

#[test]
fn reset_state_stays_until_the_whole_key_is_confirmed() {
    let mut key = Key::default();
    key.add(&write(0, 1, 0), 5);
    let old = key.clone();
    key.delete(&write(1, 1, 0));
    key.add(&write(2, 2, 0), 7);
    key.collect(START_MS + 10, GcCycle(u32::MAX), |_| false, &[]);
    assert!(key.has_tombstones(START_MS + 10));
    let mut told = key.clone();
    told.merge(&old, Tombstones::KEEP);
    assert_eq!(told, key);
    key.collect(START_MS + 10, GcCycle(0), |_| true, &[]);
    assert!(!key.has_tombstones(START_MS + 10));
    assert_eq!(key.generations()[0].counter().cells().len(), 1);
}

#[test]
fn what_is_past_stays_until_it_is_said_to_have_ended() {
    let mut key = Key::default();
    for (ms, expires_at_ms) in [(0, 10), (20, 30), (40, 50)] {
        key.add(&write(ms, 1, 0), 1);
        key.set_deadline(&write(ms + 1, 1, 0), Some(START_MS + expires_at_ms));
    }
    let ends: Vec<_> =
        key.generations().iter().map(|generation| generation.deadline().tag()).collect();
    let generations = |ms, ended: &[Tag]| {
        let mut key = key.clone();
        key.collect(START_MS + ms, GcCycle(0), |_| true, ended);
        key.generations().len()
    };
    assert_eq!(
        generations(100_000, &[]),
        3,
        "others may have a later word on the end of any of them"
    );
    assert_eq!(generations(60, &ends[..1]), 2);
    assert_eq!(generations(60, &ends), 0);
    assert_eq!(generations(45, &ends), 1, "what is not past stays");
}

/// Tombstones of a live member are dropped together with the other tombstones of the key.
#[test]
fn members_do_not_keep_the_dead_words_of_every_epoch() {
    let mut key = Key::default();
    for node in 1..5 {
        key.insert(&write(u64::from(2 * node), node, 0), b"x", MemberDeadline::Keep);
        key.remove(&write(u64::from(2 * node + 1), node, 0), b"x");
    }
    key.insert(&write(20, 5, 0), b"x", MemberDeadline::Keep);
    assert!(key.has_tombstones(START_MS + 30));
    let before = fingerprint(&key, START_MS + 30);
    key.collect(START_MS + 30, GcCycle(0), |_| true, &[]);
    assert!(!key.has_tombstones(START_MS + 30));
    assert_eq!(fingerprint(&key, START_MS + 30), before);
    let mut never_removed = Key::default();
    never_removed.insert(&write(20, 5, 0), b"x", MemberDeadline::Keep);
    assert_eq!(living(&key, START_MS + 30), living(&never_removed, START_MS + 30));
}

/// When a deletion removes one of two concurrent deadlines, the other one applies, and the member
/// may be visible again.
#[test]
fn an_expired_member_comes_back_when_its_deadline_is_removed() {
    let (mut a, mut b) = (Key::default(), Key::default());
    a.insert(&write(0, 1, 0), b"x", MemberDeadline::Keep);
    b.insert(&write(1, 2, 0), b"x", MemberDeadline::Set(Some(START_MS + 50)));
    a.merge(&b, Tombstones::KEEP);
    a.purge_expired(START_MS + 60, Tombstones::KEEP);
    assert_eq!(a.kind(START_MS + 60), None);
    b.delete(&write(10, 2, 0));
    a.merge(&b, Tombstones::KEEP);
    a.purge_expired(START_MS + 60, Tombstones::KEEP);
    assert_eq!(a.kind(START_MS + 60), Some(Kind::Set), "its first word has no deadline");
}

/// Nodes of different versions compare fingerprints, so these must not change between releases.
/// Different names or live contents must have different fingerprints.
#[test]
fn fingerprints_tell_names_and_values_apart_and_stay_the_same_between_versions() {
    let mut key = Key::default();
    key.add(&write(0, 1, 0), 5);
    let first = key.fingerprint(b"a", START_MS);
    assert_ne!(first, key.fingerprint(b"b", START_MS));
    key.add(&write(0, 1, 0), 1);
    assert_ne!(first, key.fingerprint(b"a", START_MS));
    let mut set = Key::default();
    set.insert(&write(0, 1, 0), b"x", MemberDeadline::Keep);
    let (print, only) = (set.fingerprint(b"a", START_MS), &set.generations()[0]);
    let alone = only.set().expect("a set").fingerprint(only.id(), only.deadline(), b"a", START_MS);
    assert_eq!(print, alone, "the short way for a key that is a set alone");
    assert_eq!((first, print), (PRINT_OF_COUNTER, PRINT_OF_SET));
}

const PRINT_OF_COUNTER: u64 = 8_967_879_890_290_267_040;
const PRINT_OF_SET: u64 = 10_630_831_596_115_449_198;
