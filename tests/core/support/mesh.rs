//! Three nodes that receive each other's deltas in order, but at different times.

use crate::support::collecting::Collecting;
use crate::support::commands::DATABASES;
use crate::support::drains::Drains;
use headcount_base::{KEY_SLOTS, Name, Replica, Stamp, Tag, key_slot};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{Generation, HeldAmounts, Key, Tombstones, Write};
use headcount_store::{ChangeHistory, KeyRef, Keyspace, Mode, Readers, Repair, Scope, SlotSet};
use proptest::prelude::*;
use std::collections::{BTreeMap, VecDeque};

const NODES: usize = 3;
pub const START_MS: u64 = 1_000_000;

type Delta = (u16, Name, Key);

pub struct Mesh {
    pub nodes: [Keyspace; NODES],
    connections: [[VecDeque<Delta>; NODES]; NODES],
    pub now_ms: u64,
    collected: bool,
}

impl Mesh {
    pub fn new() -> Mesh {
        let node = |node| {
            let me = Replica { node: node as u32 + 1, epoch: 1 };
            let keyspace = Keyspace::new(DATABASES, me, ChangeHistory::Replicated, START_MS);
            keyspace.set_stamps_deadlines(true);
            keyspace
        };
        let nodes = std::array::from_fn(node);
        Mesh { nodes, connections: Default::default(), now_ms: START_MS, collected: false }
    }

    pub fn drain(&mut self, node: usize) {
        let connections = &mut self.connections[node];
        self.nodes[node].drain_states(self.now_ms, &mut |drained| {
            for connection in &mut *connections {
                let name = Name::from_slice(drained.name);
                connection.push_back((drained.db, name, drained.state.clone()));
            }
        });
        assert!(!self.nodes[node].has_dirty());
    }

    pub fn deliver(&mut self, from: usize, to: usize, deltas: usize) {
        let connection = &mut self.connections[from][to];
        for (db, name, state) in connection.drain(..deltas.min(connection.len())) {
            if from != to && !merge(&self.nodes[to], KeyRef::new(db, &name), &state, self.now_ms) {
                // A node that has collected a set no longer knows what it had seen of it, and
                // reports a gap. So does one that has dropped a limit, because all of it had ended.
                let has_limit = |part: &Generation| part.members::<HeldAmounts>().is_some();
                let is_limit = state.generations().iter().any(has_limit);
                assert!(self.collected || is_limit, "nothing was left out or missed");
                let state = self.nodes[from].states().get(db, &name).unwrap_or_default();
                merge(&self.nodes[to], KeyRef::new(db, &name), &state, self.now_ms);
            }
        }
    }

    /// Delivers all writes to every node.
    pub fn spread(&mut self) {
        (0..NODES).for_each(|node| self.drain(node));
        for (from, to) in (0..NODES).flat_map(|from| (0..NODES).map(move |to| (from, to))) {
            self.deliver(from, to, usize::MAX);
        }
        // A merge may have left something to forward.
        if self.nodes.iter().any(Keyspace::has_dirty) {
            self.spread();
        }
    }

    /// Collects what is causally stable: every node has it, and every node knows that it has
    /// expired.
    pub fn collect(&mut self, collecting: &[bool; NODES]) {
        self.collected = true;
        self.spread();
        self.reclaim();
        let closed: Vec<_> =
            self.nodes.iter().map(|node| node.close_gc_cycle(self.now_ms)).collect();
        for (node, (gc_cycle, keys)) in self.nodes.iter().zip(&closed) {
            node.mark_listed(keys, *gc_cycle, self.now_ms);
        }
        for ((node, (gc_cycle, keys)), _) in
            self.nodes.iter().zip(&closed).zip(collecting).filter(|(_, collects)| **collects)
        {
            let ended = node.collect(keys, *gc_cycle, self.now_ms, self.now_ms);
            node.collector().drop_stable(&ended, self.now_ms);
        }
    }

    /// Runs an anti-entropy round: compares digests of hash slots, then fingerprints of keys, and
    /// merges the states that differ.
    pub fn compare(&mut self, one: usize, other: usize) {
        let (one, other) = (&self.nodes[one], &self.nodes[other]);
        for db in 0..DATABASES {
            let (mine, theirs) = (one.digests().of_slots(db), other.digests().of_slots(db));
            assert_eq!(one.digests().root(db) == other.digests().root(db), mine == theirs);
            let differ =
                mine.iter().chain(&theirs).filter(|it| mine.contains(it) != theirs.contains(it));
            let slots = SlotSet::from_iter(differ.map(|(slot, _)| *slot));
            let (mine, theirs) =
                (walk(one, db, &slots, self.now_ms), walk(other, db, &slots, self.now_ms));
            for name in mine.keys().chain(theirs.keys()) {
                if mine.get(name) == theirs.get(name) {
                    continue;
                }
                let states = [one.states().get(db, name), other.states().get(db, name)];
                for (node, state) in [other, one].into_iter().zip(states) {
                    let state = state.unwrap_or_default();
                    merge(node, KeyRef::new(db, name), &state, self.now_ms);
                }
            }
        }
    }

    /// Delivers all writes, and reclaims everything that has expired.
    pub fn purge_expired(&mut self) {
        self.spread();
        self.now_ms += 1_000;
        self.reclaim();
    }

    fn reclaim(&self) {
        for node in &self.nodes {
            node.expirer().expire(self.now_ms, 10_000);
        }
    }

    pub fn check_equal(&self) -> Result<(), TestCaseError> {
        let [first, others @ ..] = &self.nodes;
        let digest = |node: &Keyspace| {
            node.open(Scope::All(&[]), Mode::Shared, self.now_ms).digester().digest()
        };
        for node in others {
            prop_assert_eq!(digest(first), digest(node), "what users see");
            for db in 0..DATABASES {
                prop_assert_eq!(first.digests().of_slots(db), node.digests().of_slots(db));
                prop_assert_eq!(first.digests().root(db), node.digests().root(db));
            }
        }
        self.nodes.iter().try_for_each(|node| self.check_digests(node))
    }

    /// Checks that the digests, which are updated incrementally, equal those computed from the
    /// stored keys.
    fn check_digests(&self, node: &Keyspace) -> Result<(), TestCaseError> {
        for db in 0..DATABASES {
            let mut sums = vec![0u64; KEY_SLOTS];
            let all = SlotSet::from_iter(0..KEY_SLOTS as u16);
            for (name, fingerprint) in walk(node, db, &all, self.now_ms) {
                let state = node.states().get(db, &name).unwrap_or_default();
                let computed = from_scratch(&state, self.now_ms).fingerprint(&name, self.now_ms);
                prop_assert_eq!(fingerprint, computed, "{:?}", name);
                let sum = &mut sums[usize::from(key_slot(&name))];
                *sum = sum.wrapping_add(fingerprint);
            }
            let sums: Vec<(u16, u64)> = (0..).zip(sums).filter(|(_, sum)| *sum != 0).collect();
            prop_assert_eq!(node.digests().of_slots(db), sums);
        }
        Ok(())
    }

    /// Checks that DBSIZE counts the keys that are there, once all expired data has been
    /// reclaimed.
    pub fn check_counts(&self, node: usize) -> Result<(), TestCaseError> {
        let node = &self.nodes[node];
        node.expirer().expire(self.now_ms, 10_000);
        let whole = node.open(Scope::All(&[]), Mode::Shared, self.now_ms);
        for db in 0..DATABASES {
            let mut there = 0;
            whole.listing().for_each_name(db, &mut |_| there += 1);
            prop_assert_eq!(whole.listing().len(db), there);
        }
        Ok(())
    }
}

/// Merges a state as a peer's frame is merged, which is in place if possible, and checks that the
/// result is that of merging whole keys. Returns false if the state has a causal gap.
fn merge(node: &Keyspace, key: KeyRef<'_>, theirs: &Key, now_ms: u64) -> bool {
    node.purge_in_steps(key, now_ms);
    let held = || node.open(Scope::All(&[key.db]), Mode::Shared, now_ms).states().whole(key);
    let mut expected = held().unwrap_or_default();
    let has_stable = node.states().get(key.db, key.name).unwrap_or_default() != expected;
    let before = expected.fingerprint(key.name, now_ms);

    let mut batch = Encoder::new(Stamp::at_ms(now_ms));
    batch.key(theirs);
    let bytes = batch.finish();
    let decoded = Decoder::new(&bytes).expect("a batch").state().expect("a state");
    node.observe(decoded.max_stamp());
    let merged = node.merge_state(key, &decoded, Readers::Possible, now_ms);
    let write = Write::new(now_ms, Tag::new(node.last_stamp(), node.me()), Tombstones::KEEP);
    let repair = |state: &mut Key, repairs: &[Repair]| {
        repairs.iter().filter(|repair| repair.apply(state, theirs, &[], &write)).count() > 0
    };
    let mut is_amended = repair(&mut expected, &Repair::BEFORE_MERGE);
    let is_whole = expected.merge(theirs, Tombstones::KEEP);
    expected.remove_repeated_entries(theirs, Tombstones::KEEP);
    expected.purge_expired(now_ms, Tombstones::KEEP);
    // The store may leave these repairs to its garbage collection.
    if held().unwrap_or_default() != expected {
        is_amended |= repair(&mut expected, &Repair::AFTER_MERGE);
    }
    // The store replaces a causally stable generation that a peer has created again.
    if !has_stable {
        assert_eq!((held().unwrap_or_default(), merged.whole), (expected.clone(), is_whole));
        assert!(
            merged.has_changed || is_amended || expected.fingerprint(key.name, now_ms) == before
        );
    }
    merged.whole
}

/// Returns the state without any digest that was updated incrementally.
fn from_scratch(state: &Key, now_ms: u64) -> Key {
    let mut key = Key::default();
    key.merge(state, Tombstones::KEEP);
    key.purge_expired(now_ms, Tombstones::KEEP);
    key
}

fn walk(node: &Keyspace, db: u16, slots: &SlotSet, now_ms: u64) -> BTreeMap<Name, u64> {
    let (mut found, mut cursor) = (BTreeMap::new(), Some(0));
    while let Some(from) = cursor {
        cursor = node.digests().walk(db, slots, from, 2, now_ms, &mut |name, fingerprint| {
            assert!(slots.contains(key_slot(name)));
            assert_eq!(found.insert(Name::from_slice(name), fingerprint), None, "visited once");
        });
    }
    found
}
