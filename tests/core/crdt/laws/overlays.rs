//! Bits and registers: keys are sent as deltas, and cells lose their timestamps once all nodes are
//! known to have them. The visible result is compared with one that is computed from the events.

use crate::crdt::laws::cluster::START_MS;
use headcount_base::clock::Clock;
use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::hll;
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{Deadline, GcCycle, Key, Tombstones, Write};
use proptest::prelude::*;
use std::collections::BTreeSet;

const NODES: usize = 3;
const NOW_MS: u64 = START_MS + 1_000_000;

#[derive(Clone, Debug)]
enum Op {
    Bit(u32, bool),
    /// Raises a register of a HyperLogLog.
    Raise(u16, u8),
    /// Raises several registers by one wide cell.
    RaiseTogether(Vec<(u16, u8)>),
    Set(u8),
    Delete,
}

/// One write, and the events that its node had seen.
struct Event {
    tag: Tag,
    op: Op,
    seen: BTreeSet<usize>,
}

#[derive(Default)]
struct History(Vec<Event>);

/// What users see: the base, and the overlay cells over it.
#[derive(Debug, Default, PartialEq)]
struct View {
    base: Option<u8>,
    bits: Vec<(u32, bool)>,
    ranks: Vec<(u16, u8)>,
}

impl History {
    fn is_reset(&self, seen: &BTreeSet<usize>, id: usize) -> bool {
        let resets = |other: &usize| match self.0[*other].op {
            Op::Set(_) | Op::Delete => self.0[*other].seen.contains(&id),
            _ => false,
        };
        seen.iter().any(resets)
    }

    /// Returns the latest event that `is_it` accepts, unless it is reset.
    fn last(&self, seen: &BTreeSet<usize>, is_it: impl Fn(&Op) -> bool) -> Option<&Event> {
        let all = seen.iter().filter(|id| is_it(&self.0[**id].op));
        let last = all.max_by_key(|id| self.0[**id].tag)?;
        (!self.is_reset(seen, *last)).then(|| &self.0[*last])
    }

    fn view(&self, seen: &BTreeSet<usize>) -> View {
        let mut view = View::default();
        if let Some(Event { op: Op::Set(string), .. }) =
            self.last(seen, |op| matches!(op, Op::Set(_)))
        {
            view.base = Some(*string);
        }
        for place in 0..PLACES {
            let is_it = |op: &Op| matches!(op, Op::Bit(at, _) if *at == place_of(place));
            if let Some(Event { op: Op::Bit(at, bit), .. }) = self.last(seen, is_it) {
                view.bits.push((*at, *bit));
            }
        }
        for register in 0..PLACES as u16 {
            let living = seen.iter().filter(|id| !self.is_reset(seen, **id));
            let ranks = living.filter_map(|id| match &self.0[*id].op {
                Op::Raise(at, rank) if *at == register => Some(*rank),
                Op::RaiseTogether(all) => {
                    all.iter().filter(|(at, _)| *at == register).map(|(_, rank)| *rank).max()
                }
                _ => None,
            });
            view.ranks.extend(ranks.max().map(|rank| (register, rank)));
        }
        view
    }
}

const PLACES: u32 = 5;

/// Returns positions that are far enough apart to lie in several chunks.
fn place_of(number: u32) -> u32 {
    [3, 4, 70, 4_096, 100_000][number as usize]
}

impl View {
    fn string(&self) -> Option<Vec<u8>> {
        if *self == View::default() {
            return None;
        }
        if self.bits.is_empty() && !self.ranks.is_empty() {
            let mut ranks = Box::new([0; hll::REGISTERS]);
            self.ranks.iter().for_each(|(at, rank)| ranks[usize::from(*at)] = *rank);
            return Some(hll::Registers::All(ranks).to_text(3_000));
        }
        let mut string: Vec<u8> = self.base.map(|byte| vec![byte; 3]).unwrap_or_default();
        for (place, bit) in &self.bits {
            let at = *place as usize / 8;
            string.resize(string.len().max(at + 1), 0);
            let mask = 1 << (7 - place % 8);
            string[at] = if *bit { string[at] | mask } else { string[at] & !mask };
        }
        Some(string)
    }
}

/// A closed GC cycle, and how many batches of each node the others must have before it can be
/// collected.
struct Closed {
    gc_cycle: u32,
    held: [usize; NODES],
}

#[derive(Default)]
struct Node {
    key: Key,
    clock: Clock,
    seen: BTreeSet<usize>,
    /// The batches of this node. Each has the encoded delta, the node's version vector when it sent
    /// the batch, and the node's own events.
    stream: Vec<(Vec<u8>, [usize; NODES], BTreeSet<usize>)>,
    /// How many batches of each node have arrived.
    got: [usize; NODES],
    /// The version vector that every other node is known to have, by the headers of its batches.
    confirmed: [[usize; NODES]; NODES],
    gc_cycle: u32,
    closed: Vec<Closed>,
    mark: u64,
    renewed: u32,
}

#[derive(Clone, Debug)]
enum Step {
    Write(usize, Op),
    Drain(usize),
    Deliver(usize, usize),
    Close(usize),
    Collect(usize),
    Pull(usize, usize),
}

#[derive(Default)]
struct World {
    nodes: [Node; NODES],
    history: History,
    now_ms: u64,
}

fn replica(node: usize) -> Replica {
    Replica { node: node as u32 + 1, epoch: 1 }
}

impl World {
    fn run(steps: &[Step]) -> World {
        let mut world = World { now_ms: START_MS, ..World::default() };
        for step in steps {
            world.now_ms += 1;
            match step {
                Step::Write(node, op) => world.write(*node, op),
                Step::Drain(node) => world.drain(*node),
                Step::Deliver(from, to) => world.deliver(*from, *to),
                Step::Close(node) => world.close(*node),
                Step::Collect(node) => world.collect(*node),
                Step::Pull(from, to) => world.pull(*from, *to),
            }
        }
        world
    }

    fn write(&mut self, node: usize, op: &Op) {
        // Clocks differ, so the later write may have the earlier stamp.
        let now_ms = self.now_ms + 7 * node as u64;
        let at = &mut self.nodes[node];
        let view = self.history.view(&at.seen);
        let tag = Tag::new(at.clock.stamp(now_ms), replica(node));
        let tombstones = Tombstones::Keep(GcCycle(at.gc_cycle));
        let write = Write::new(now_ms, tag, tombstones);
        // A string is sent whole, so a SET may have come with a third node's batch.
        let shown = at.key.generations().first().map(|it| it.counter().base().tag());
        let shown = self.history.0.iter().position(|event| Some(event.tag) == shown);
        match op {
            Op::Bit(place, bit) => at.key.put_bits(&write, [(*place, *bit)]),
            Op::Raise(register, rank) => {
                let known = view.ranks.iter().find(|(at, _)| at == register);
                if known.is_some_and(|(_, known)| known >= rank) {
                    return;
                }
                at.key.raise_registers(&write, [(*register, *rank)]);
            }
            Op::RaiseTogether(all) => {
                at.key.raise_together(&write, hll::Registers::of_list(all.clone()));
            }
            Op::Set(string) => at.key.set_string(&write, &[*string; 3], Deadline::Keep),
            Op::Delete => at.key.delete(&write),
        }
        at.note();
        let seen = at.seen.iter().copied().chain(shown).collect();
        at.seen.insert(self.history.0.len());
        self.history.0.push(Event { tag, op: op.clone(), seen });
    }

    fn drain(&mut self, node: usize) {
        let at = &mut self.nodes[node];
        let mut batch = Encoder::new(Stamp::at_ms(self.now_ms));
        batch.key(&at.key.take_delta(replica(node)));
        let mut got = at.got;
        got[node] = at.stream.len() + 1;
        at.got = got;
        // A batch does not forward the cells that the node has merged from others.
        let own = at.seen.iter().copied();
        let own = own.filter(|id| self.history.0[*id].tag.replica == replica(node)).collect();
        at.stream.push((batch.finish(), got, own));
    }

    fn deliver(&mut self, from: usize, to: usize) {
        let next = self.nodes[to].got[from];
        let Some((batch, got, own)) = self.nodes[from].stream.get(next).cloned() else { return };
        if from == to {
            return;
        }
        let part = Decoder::new(&batch).and_then(|mut batch| batch.key()).expect("a part");
        let at = &mut self.nodes[to];
        at.got[from] += 1;
        at.confirmed[from] = got;
        at.merge(&part);
        at.seen.extend(own);
    }

    /// Merges the whole state of a node, including writes that it has not drained yet, as an
    /// anti-entropy round does.
    fn pull(&mut self, from: usize, to: usize) {
        if from == to {
            return;
        }
        let (key, seen) = (self.nodes[from].key.clone(), self.nodes[from].seen.clone());
        let mut batch = Encoder::new(Stamp::at_ms(self.now_ms));
        batch.key(&key);
        let batch = batch.finish();
        let told = Decoder::new(&batch).and_then(|mut batch| batch.key()).expect("a key");
        assert_eq!(told, key);
        let at = &mut self.nodes[to];
        at.merge(&told);
        at.seen.extend(seen);
    }

    fn close(&mut self, node: usize) {
        // Draining first puts everything that this GC cycle deleted into a batch.
        self.drain(node);
        // A pulled state may include writes that its sender has yet to drain, so the next batch of
        // each node is needed as well.
        let about = self.nodes.each_ref().map(|of| of.stream.len() + 1);
        let at = &mut self.nodes[node];
        let own = at.stream.len();
        let held = std::array::from_fn(|of| if of == node { own } else { about[of] });
        at.closed.push(Closed { gc_cycle: at.gc_cycle, held });
        at.gc_cycle += 1;
    }

    /// Collects the GC cycles that are causally stable: every node has reported, behind its earlier
    /// batches, that it has them.
    fn collect(&mut self, node: usize) {
        let at = &mut self.nodes[node];
        let others = (0..NODES).filter(|other| *other != node);
        let is_held = |closed: &Closed| {
            let holds = |got: &[usize; NODES]| (0..NODES).all(|of| got[of] >= closed.held[of]);
            let mine: [usize; NODES] =
                std::array::from_fn(|of| if of == node { usize::MAX } else { at.got[of] });
            holds(&mine) && others.clone().all(|other| holds(&at.confirmed[other]))
        };
        let Some(upto) =
            at.closed.iter().filter(|closed| is_held(closed)).map(|c| c.gc_cycle).max()
        else {
            return;
        };
        at.closed.retain(|closed| closed.gc_cycle > upto);
        let before = at.key.fingerprint(b"k", NOW_MS);
        at.key.collect(self.now_ms, GcCycle(upto), |_| at.renewed <= upto, &[]);
        assert_eq!(at.key.fingerprint(b"k", NOW_MS), before, "collecting changes nothing to see");
        at.note();
    }

    fn check(&self, node: usize) {
        let at = &self.nodes[node];
        let string = at.key.string(self.now_ms).map(|string| string.into_bytes());
        assert_eq!(string, self.history.view(&at.seen).string(), "node {node}: {:?}", at.key);
    }

    /// Delivers every batch to every node.
    fn finish(&mut self) {
        for from in 0..NODES {
            self.drain(from);
            for to in 0..NODES {
                while from != to && self.nodes[to].got[from] < self.nodes[from].stream.len() {
                    self.deliver(from, to);
                }
            }
        }
    }

    fn fingerprints(&self) -> [u64; NODES] {
        self.nodes.each_ref().map(|node| node.key.fingerprint(b"k", NOW_MS))
    }
}

impl Node {
    fn merge(&mut self, theirs: &Key) {
        self.clock.observe(theirs.max_stamp());
        assert!(self.key.merge(theirs, Tombstones::Keep(GcCycle(self.gc_cycle))));
        self.note();
    }

    fn note(&mut self) {
        let mark = self.key.tombstones_hash(NOW_MS);
        if mark != 0 && mark != self.mark {
            self.renewed = self.gc_cycle;
        }
        self.mark = mark;
    }
}

fn steps(ops: impl Strategy<Value = Op> + Clone + 'static) -> impl Strategy<Value = Vec<Step>> {
    let node = 0..NODES;
    let step = prop_oneof![
        10 => (node.clone(), ops).prop_map(|(node, op)| Step::Write(node, op)),
        5 => node.clone().prop_map(Step::Drain),
        12 => (node.clone(), node.clone()).prop_map(|(from, to)| Step::Deliver(from, to)),
        4 => node.clone().prop_map(Step::Close),
        4 => node.clone().prop_map(Step::Collect),
        1 => (node.clone(), node).prop_map(|(from, to)| Step::Pull(from, to)),
    ];
    prop::collection::vec(step, 1..120)
}

fn bit_ops() -> impl Strategy<Value = Op> + Clone {
    prop_oneof![
        8 => (0..PLACES, any::<bool>()).prop_map(|(at, bit)| Op::Bit(place_of(at), bit)),
        1 => (b'a'..b'c').prop_map(Op::Set),
        1 => Just(Op::Delete),
    ]
}

fn register_ops() -> impl Strategy<Value = Op> + Clone {
    let raised = (0..PLACES as u16, 1u8..6);
    prop_oneof![
        6 => raised.clone().prop_map(|(at, rank)| Op::Raise(at, rank)),
        2 => prop::collection::vec(raised, 1..4).prop_map(Op::RaiseTogether),
        1 => Just(Op::Delete),
    ]
}

fn told_and_collected_they_are_what_happened(steps: &[Step]) -> Result<(), TestCaseError> {
    let mut world = World::run(steps);
    world.finish();
    prop_assert_eq!(world.fingerprints(), [world.fingerprints()[0]; NODES]);
    (0..NODES).for_each(|node| world.check(node));
    // Once everything is confirmed, no cell has a timestamp and no tombstone is left.
    for _ in 0..2 {
        (0..NODES).for_each(|node| world.close(node));
        world.finish();
        world.finish();
    }
    (0..NODES).for_each(|node| world.collect(node));
    for node in 0..NODES {
        world.check(node);
        prop_assert!(!world.nodes[node].key.has_member_tombstones(), "all is plain");
    }
    prop_assert_eq!(world.fingerprints(), [world.fingerprints()[0]; NODES]);
    // Cells without timestamps merge with the same result.
    for (from, to) in [(0, 1), (1, 2), (2, 0)] {
        world.pull(from, to);
    }
    prop_assert_eq!(world.fingerprints(), [world.fingerprints()[0]; NODES]);
    Ok(())
}

#[test]
fn a_deletion_covers_a_string_that_has_come_through_a_third_node() -> Result<(), TestCaseError> {
    use Step::{Deliver, Drain, Pull, Write};
    let steps =
        [Write(0, Op::Set(b'a')), Pull(0, 2), Drain(2), Deliver(2, 1), Write(1, Op::Delete)];
    told_and_collected_they_are_what_happened(&steps)
}

proptest! {
    #[test]
    fn bits_are_what_happened(steps in steps(bit_ops())) {
        told_and_collected_they_are_what_happened(&steps)?;
    }

    #[test]
    fn registers_are_what_happened(steps in steps(register_ops())) {
        told_and_collected_they_are_what_happened(&steps)?;
    }
}
