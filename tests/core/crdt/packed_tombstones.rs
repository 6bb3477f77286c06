//! Packed maps with tombstones behave as full ones, and their deltas lack nothing.

use super::packed_collections::Edited;
use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{
    Collection, Compact, DeadlineRegister, DecodedState, Delta, Field, GcCycle, MemberDeadline,
    Members, Score, Tombstones, Write,
};
use proptest::prelude::*;
use std::collections::VecDeque;

const START_MS: u64 = 1_700_000_000_000;
const NODES: usize = 4;

#[derive(Clone, Debug)]
enum Op {
    Change(u8, i8),
    Remove(u8),
    /// Deletes the key, and gives it these members.
    Replace(Vec<u8>),
    Drain,
    /// The next delta of this node arrives.
    Receive(usize),
    Unpack,
    Pack,
}

/// Operations of two, three or four nodes, each with the node on which it runs.
fn ops() -> impl Strategy<Value = Vec<(usize, Op)>> {
    (2..=NODES).prop_flat_map(|nodes| {
        let op = prop_oneof![
            6 => (0..4u8, -2..4i8).prop_map(|(name, by)| Op::Change(name, by)),
            3 => (0..4u8).prop_map(Op::Remove),
            2 => prop::collection::vec(0..5u8, 0..3).prop_map(Op::Replace),
            6 => Just(Op::Drain),
            12 => (0..nodes).prop_map(Op::Receive),
            1 => Just(Op::Unpack),
            2 => Just(Op::Pack),
        ];
        prop::collection::vec((0..nodes, op), 1..120)
    })
}

/// A node, once with the compact form and once with the full one. Only the first sends deltas.
#[derive(Default)]
struct Node<V: Edited> {
    compact: Compact<V>,
    full: Collection<V>,
    /// The deltas of each peer that have not arrived yet.
    inboxes: [VecDeque<Vec<u8>>; NODES],
}

fn write_of(node: usize, step: u64) -> Write {
    let (now_ms, replica) = (START_MS + step, Replica { node: node as u32 + 1, epoch: 1 });
    let tombstones = Tombstones::Keep(GcCycle(1 + step as u32 / 8));
    Write::new(now_ms, Tag::new(Stamp::at_ms(now_ms), replica), tombstones)
}

impl<V: Edited> Node<V> {
    fn replace(&mut self, write: &Write, names: &[u8]) {
        if !self.full.is_empty() {
            self.full.reset(write.tombstones);
            if self.compact.delete_in_place(write.tombstones).is_none() {
                self.compact.full_mut().reset(write.tombstones);
            }
        }
        let edit = |value: &mut V| value.edit(write.tag, 0);
        let members = names.chunks(1).map(|name| (name, (), None));
        self.compact.change_all(write, members, |value, ()| edit(value), |_| {});
        for name in names.chunks(1) {
            self.full.change(write, name, MemberDeadline::Set(None), edit);
        }
    }

    fn drain(&mut self, write: &Write) -> Option<Vec<u8>> {
        self.compact.begin_delta(write.replica(), true).then_some(())?;
        let mut out = Encoder::new(write.stamp());
        out.delta(&Delta::Members(Tag::NEVER, DeadlineRegister::default(), &self.compact));
        self.compact.finish_delta();
        Some(out.finish())
    }

    fn receive(&mut self, write: &Write, from: usize) {
        let Some(bytes) = self.inboxes[from].pop_front() else { return };
        let delta = match Decoder::new(&bytes).expect("a batch").state() {
            Ok(DecodedState::Members(.., delta)) => delta,
            Ok(DecodedState::FieldCount(.., delta)) => delta.to_members(),
            other => panic!("{other:?}"),
        };
        let before = self.full.digest();
        let key = Decoder::new(&bytes).expect("a batch").key().expect("a delta");
        assert!(self.full.merge(key.generations()[0].members().expect("a map"), write.tombstones));
        let merged = self.compact.merge_delta(&delta, write.tombstones, true).expect("a map");
        assert!(merged.is_contiguous && (merged.has_changed || self.full.digest() == before));
    }

    fn compare(&self) {
        let (full, compact) = (&self.full, &self.compact);
        let unpacked = compact.clone().into_full();
        assert_eq!(unpacked.without_context(), full.without_context());
        assert_eq!((compact.digest(), compact.known_len()), (full.digest(), full.known_len()));
        assert_eq!(compact.has_member_tombstones(), full.has_member_tombstones());
        V::compare(compact, full);
        if full.is_blank() {
            return;
        }
        assert_eq!(*unpacked, *full);
        assert_eq!(compact.tombstones_hash(), Members::tombstones_hash(full));
        // A tombstone must not be collected earlier than in the full form.
        for upto in [2, 6].map(GcCycle) {
            let [mut one, mut other] = [&*unpacked, full].map(Collection::clone);
            one.collect(upto, true);
            other.collect(upto, true);
            assert_eq!(one, other);
            assert_eq!(one.has_tombstones(), one.has_member_tombstones());
            [false, true].into_iter().for_each(|whole| self.compare_collection(upto, whole));
        }
    }

    fn compare_collection(&self, upto: GcCycle, whole: bool) {
        let (mut compact, mut full) = (self.compact.clone(), self.full.clone());
        let Some(collected) = compact.collect_in_place(upto.into(), whole, usize::MAX) else {
            return;
        };
        full.collect(upto, whole);
        assert_eq!(collected.removed.len(), self.full.known_len() - full.known_len());
        assert_eq!(collected.has_resets, whole && self.compact.tombstones_hash() != 0);
        assert_eq!(compact.tombstones_hash(), Members::tombstones_hash(&full));
        V::compare(&compact, &full);
        assert_eq!(*compact.into_full(), full);
    }
}

fn apply<V: Edited>(nodes: &mut [Node<V>; NODES], at: usize, write: &Write, op: &Op) {
    let node = &mut nodes[at];
    match op {
        Op::Change(name, by) => {
            let (edit, keep) = (|value: &mut V| value.edit(write.tag, *by), MemberDeadline::Keep);
            let is_new = node.full.change(write, &[*name], keep, edit);
            assert_eq!(node.compact.change(write, &[*name], keep, edit), is_new);
        }
        Op::Remove(name) => {
            let was_in = node.full.remove(&[*name], write.tombstones);
            assert_eq!(node.compact.remove(&[*name], write.tombstones), was_in);
        }
        Op::Replace(names) => node.replace(write, names),
        Op::Drain => {
            let delta = node.drain(write);
            let peers = nodes.iter_mut().enumerate().filter(|(other, _)| *other != at);
            peers.for_each(|(_, peer)| peer.inboxes[at].extend(delta.clone()));
        }
        Op::Receive(from) => node.receive(write, *from),
        Op::Unpack => _ = node.compact.full_mut(),
        Op::Pack => node.compact.shrink(),
    }
    nodes[at].compare();
}

fn run<V: Edited>(ops: &[(usize, Op)]) {
    let (mut nodes, mut step) = (<[Node<V>; NODES]>::default(), 0);
    let mut apply = |nodes: &mut _, at: usize, op: &Op| {
        step += 1;
        apply(nodes, at, &write_of(at, step), op);
    };
    ops.iter().for_each(|(at, op)| apply(&mut nodes, *at, op));
    (0..NODES).for_each(|at| apply(&mut nodes, at, &Op::Drain));
    for at in 0..NODES {
        while let Some(from) = nodes[at].inboxes.iter().position(|it| !it.is_empty()) {
            apply(&mut nodes, at, &Op::Receive(from));
        }
    }
    for node in &nodes {
        assert_eq!(node.compact.digest(), nodes[0].compact.digest());
    }
}

proptest! {
    #[test]
    fn a_packed_map_with_tombstones_does_what_a_full_one_does(ops in ops()) {
        run::<()>(&ops);
        run::<Field>(&ops);
        run::<Score>(&ops);
    }
}

fn stay_packed<V: Edited>() {
    let ops = [Op::Change(1, 0), Op::Change(2, 0), Op::Remove(1), Op::Replace(vec![2, 3])];
    let (mut nodes, mut steps) = (<[Node<V>; NODES]>::default(), 1..);
    for (at, op) in (0..3).cycle().zip(ops.iter().cycle()).take(24) {
        let receptions = (0..NODES).map(|peer| (peer, Op::Receive(at)));
        for (at, op) in [(at, op.clone()), (at, Op::Drain)].into_iter().chain(receptions) {
            apply(&mut nodes, at, &write_of(at, steps.next().expect("a step")), &op);
            assert!(matches!(nodes[at].compact, Compact::Packed(_)), "{op:?}");
        }
    }
}

#[test]
fn three_nodes_remove_and_overwrite_members_without_unpacking_them() {
    stay_packed::<()>();
    stay_packed::<Score>();
}

#[test]
fn a_map_with_many_tombstones_is_unpacked_until_some_are_collected() {
    let mut node = Node::<Score>::default();
    for step in 0..200u64 {
        let write = write_of(0, step);
        let edit = |score: &mut Score| score.write(write.tag, 1.0);
        node.compact.change(&write, &step.to_le_bytes(), MemberDeadline::Keep, edit);
        node.compact.remove(&step.wrapping_sub(1).to_le_bytes(), write.tombstones);
        node.drain(&write);
    }
    node.compact.shrink();
    assert!(matches!(node.compact, Compact::Full(_)));
    node.compact.full_mut().collect(GcCycle(20), true);
    node.compact.shrink();
    assert!(matches!(node.compact, Compact::Packed(_)));
    assert_eq!((node.compact.len(), node.compact.known_len()), (1, 41));
}

#[test]
fn a_deletion_reaches_the_expired_fields_among_many_older_tombstones() {
    let (mut hash, mut peer) = (Collection::<Field>::default(), Collection::<Field>::default());
    for step in 0..600u64 {
        let (write, name) = (write_of(0, step), step.to_le_bytes());
        let deadline = MemberDeadline::Set(step.is_multiple_of(7).then_some(write.now_ms + 1));
        hash.change(&write, &name, deadline, |value| value.edit(write.tag, 0));
        peer.merge(&hash, write.tombstones);
        // The clock of the peer is behind, so only a deletion removes a field there.
        hash.purge_expired(write.now_ms + 1, write.tombstones);
        if step % 3 == 2 {
            hash.reset(write.tombstones);
            peer.merge(&hash, write.tombstones);
            assert!(peer.is_empty(), "step {step}");
            assert_eq!(Members::known_len(&hash), step as usize + 1);
        }
    }
}
