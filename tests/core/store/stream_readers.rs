//! Readers and consumer groups of a stream that three nodes write and trim: each gets every entry
//! once, and the numbers of XINFO are right when the nodes agree.

use crate::support::drains::Drains;
use crate::support::mesh::Mesh;
use headcount_crdt::{GcCycle, GroupProgress, Key, PartName, Stream, put_fields};
use headcount_store::{EntryId, KeyRef, Missing, Mode, StreamEdit};
use proptest::prelude::*;
use proptest::sample::Index;
use std::collections::BTreeSet;

const NODES: usize = 3;
const GROUP: &[u8] = b"g";

#[derive(Clone, Debug)]
enum Step {
    Add(usize, usize),
    Trim(usize, usize),
    Delete(usize, Index),
    Drain(usize),
    /// A node merges one of the deltas that are on their way to it.
    Deliver(usize, Index),
    /// The second node merges the whole state of the first one.
    Pull(usize, usize),
    Read(usize, usize),
    Consume(usize, usize),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        8 => (0..NODES, 1..4usize).prop_map(|(node, count)| Step::Add(node, count)),
        2 => (0..NODES, 0..12usize).prop_map(|(node, kept)| Step::Trim(node, kept)),
        1 => (0..NODES, any::<Index>()).prop_map(|(node, which)| Step::Delete(node, which)),
        6 => (0..NODES).prop_map(Step::Drain),
        12 => (0..NODES, any::<Index>()).prop_map(|(node, which)| Step::Deliver(node, which)),
        1 => (0..NODES, 0..NODES).prop_map(|(from, to)| Step::Pull(from, to)),
        6 => (0..NODES, 1..6usize).prop_map(|(node, count)| Step::Read(node, count)),
        3 => (0..NODES, 1..6usize).prop_map(|(node, count)| Step::Consume(node, count)),
    ];
    prop::collection::vec(step, 1..120)
}

fn key() -> KeyRef<'static> {
    KeyRef::new(0, b"log")
}

struct World {
    mesh: Mesh,
    /// Whether the deltas of one node arrive in their order.
    is_in_order: bool,
    /// For each node, the deltas on their way to it and their senders.
    inboxes: [Vec<(usize, Key)>; NODES],
    added: u64,
    /// For each node, what its reader has got.
    read: [Vec<EntryId>; NODES],
    consumed: BTreeSet<EntryId>,
}

impl World {
    fn new(is_in_order: bool) -> World {
        let (inboxes, read, consumed) = Default::default();
        let mut world = World { mesh: Mesh::new(), is_in_order, inboxes, added: 0, read, consumed };
        world.edit(0, |stream| {
            stream.put(PartName::Group { group: GROUP }, &GroupProgress::default().to_body());
        });
        world.mesh.spread();
        world
    }

    fn edit<R>(&self, node: usize, edit: impl FnOnce(&mut StreamEdit<'_>) -> R) -> R {
        let mut keys = self.mesh.nodes[node].open(key(), Mode::Exclusive, self.mesh.now_ms);
        keys.edit_stream(key(), Missing::Create, edit).ok().flatten().expect("a stream")
    }

    fn look<R>(&self, node: usize, look: impl FnOnce(&Stream) -> R) -> R {
        let keys = self.mesh.nodes[node].open(key(), Mode::Exclusive, self.mesh.now_ms);
        look(keys.stream(key()).ok().flatten().expect("a stream").all())
    }

    fn ids(&self, node: usize) -> Vec<EntryId> {
        self.look(node, |stream| stream.ids().collect())
    }

    fn merge(&self, node: usize, state: &Key) {
        self.mesh.nodes[node].merge_delta(0, key().name, state, self.mesh.now_ms);
    }

    fn add(&mut self, node: usize) {
        let now_ms = self.mesh.now_ms;
        let ids = self.mesh.nodes[node].open(key(), Mode::Shared, now_ms).entry_ids();
        self.edit(node, |stream| {
            let id = ids.next(stream.view().last_id(), now_ms).expect("an id");
            stream.add_entry(id, &put_fields([&b"f"[..], b"v"].into_iter()), ids);
        });
        self.added += 1;
    }

    fn run(&mut self, step: &Step) {
        self.mesh.now_ms += 1;
        match *step {
            Step::Add(node, count) => (0..count).for_each(|_| self.add(node)),
            Step::Trim(node, kept) => {
                let ids = self.ids(node).into_iter().rev().skip(kept);
                self.edit(node, |stream| stream.delete(ids, false));
            }
            Step::Delete(node, which) => {
                let ids = self.ids(node);
                let id = (!ids.is_empty()).then(|| *which.get(&ids));
                self.edit(node, |stream| stream.delete(id.into_iter(), true));
            }
            Step::Drain(node) => {
                self.mesh.nodes[node].drain_states(self.mesh.now_ms, &mut |drained| {
                    let others = self.inboxes.iter_mut().enumerate().filter(|(to, _)| *to != node);
                    others.for_each(|(_, inbox)| inbox.push((node, drained.state.clone())));
                })
            }
            Step::Deliver(node, _) if self.inboxes[node].is_empty() => {}
            Step::Deliver(node, which) => {
                let inbox = &mut self.inboxes[node];
                let at = which.index(inbox.len());
                let first = inbox.iter().position(|(from, _)| *from == inbox[at].0);
                let (_, delta) = inbox.remove(first.filter(|_| self.is_in_order).unwrap_or(at));
                self.merge(node, &delta);
            }
            Step::Pull(from, to) => {
                self.merge(to, &self.mesh.nodes[from].states().get(0, key().name).expect("a key"));
            }
            Step::Read(node, count) => {
                let seen = self.read[node].last().copied().unwrap_or_default();
                let ids = |stream: &Stream| -> Vec<EntryId> {
                    stream.entries_after(seen).take(count).map(|entry| entry.id()).collect()
                };
                let ids = self.look(node, ids);
                self.read[node].extend(ids);
            }
            Step::Consume(node, count) => self.consume(node, count),
        }
    }

    fn add_and_drain(&mut self, node: usize) {
        self.run(&Step::Add(node, 1));
        self.run(&Step::Drain(node));
    }

    fn consume(&mut self, node: usize, count: usize) {
        let (ids, progress) = self.look(node, |stream| {
            let mut group = stream.group(GROUP).expect("a group");
            let entries = group.undelivered().take(count).map(|it| (it.id(), it.tag().replica));
            let entries: Vec<_> = entries.collect();
            group.deliver(entries.iter().copied());
            (entries, group.progress)
        });
        let part = PartName::Progress { group: GROUP, node: self.mesh.nodes[node].me().node };
        self.edit(node, |stream| stream.put(part, &progress.to_body()));
        self.consumed.extend(ids.into_iter().map(|(id, _)| id));
    }

    fn settle(&mut self) {
        (0..NODES).for_each(|node| self.run(&Step::Drain(node)));
        for node in 0..NODES {
            let inbox = std::mem::take(&mut self.inboxes[node]);
            inbox.iter().for_each(|(_, delta)| self.merge(node, delta));
        }
    }
}

proptest! {
    #[test]
    fn a_reader_gets_every_entry_once(steps in steps(), is_in_order in any::<bool>()) {
        let mut world = World::new(is_in_order);
        for step in &steps {
            world.run(step);
            for node in 0..NODES {
                let news = world.look(node, |it| it.entries_after(it.last_arrival()).count());
                prop_assert_eq!(news, 0, "nothing comes after `$`");
            }
        }
        world.settle();
        for node in 0..NODES {
            world.run(&Step::Read(node, usize::MAX));
            let read: BTreeSet<EntryId> = world.read[node].iter().copied().collect();
            prop_assert_eq!(read.len(), world.read[node].len(), "no entry comes twice");
            prop_assert!(world.ids(node).iter().all(|id| read.contains(id)), "none is missed");
            prop_assert_eq!(world.look(node, Stream::added), world.added);
        }
    }

    #[test]
    fn the_lag_of_a_group_is_what_it_has_not_got(steps in steps(), last in 0..NODES) {
        let mut world = World::new(true);
        steps.iter().for_each(|step| world.run(step));
        for _ in 0..2 {
            world.settle();
            let left = world.ids(0).iter().filter(|id| !world.consumed.contains(id)).count() as u64;
            for node in 0..NODES {
                let group = |stream: &Stream| {
                    let group = stream.group(GROUP).expect("a group");
                    (group.lag(), group.progress.is_concurrent, stream.ledger().max_deleted)
                };
                match world.look(node, group) {
                    // As in Redis, XDEL can make the lag unknown.
                    (None, false, deleted) => prop_assert_ne!(deleted, EntryId::MIN),
                    (lag, ..) => prop_assert_eq!(lag, Some(left)),
                }
            }
            world.consume(last, usize::MAX);
        }
        prop_assert!(world.ids(0).iter().all(|id| world.consumed.contains(id)));
    }
}

/// Each round has two late entries, and the reader falls further and further behind.
#[test]
fn a_reader_that_is_far_behind_misses_nothing() {
    let mut world = World::new(true);
    world.run(&Step::Add(0, 1));
    world.run(&Step::Read(0, 1));
    for round in 0..700 {
        [1, 2, 0].iter().for_each(|node| world.run(&Step::Add(*node, 1)));
        world.settle();
        if round % 10 == 0 {
            world.run(&Step::Read(0, 2));
        }
    }
    world.run(&Step::Read(0, usize::MAX));
    world.read[0].sort_unstable();
    assert_eq!(world.read[0], world.ids(0));
}

/// A queue whose entries are deleted one by one, except for the first.
#[test]
fn the_notes_on_deleted_entries_do_not_pile_up() {
    let mut world = World::new(true);
    world.run(&Step::Add(0, 1));
    let mut bytes_after = |rounds: usize| {
        for _ in 0..rounds {
            [1, 2, 1, 2, 1, 2, 0].iter().for_each(|node| world.add_and_drain(*node));
            world.settle();
            let ids = world.ids(0).into_iter().skip(1);
            world.edit(0, |stream| stream.delete(ids, true));
        }
        world.look(0, |stream| headcount_crdt::Index::heap_bytes(stream.index()))
    };
    let (early, late) = (bytes_after(340), bytes_after(680));
    assert!(late < early * 3 / 2, "{early} bytes have grown to {late}");
}

/// The second delta of a writer arrives before the first, as after a gap in its batches.
#[test]
fn a_group_waits_for_entries_that_its_node_has_missed() {
    let mut world = World::new(false);
    (0..2).for_each(|_| world.add_and_drain(0));
    let inbox = std::mem::take(&mut world.inboxes[1]);
    let [(_, first), (_, second)] = &inbox[inbox.len() - 2..] else { panic!("two deltas") };
    world.merge(1, second);
    let deliverable = |world: &World, now: u32| {
        world.look(1, |it| it.group(GROUP).expect("a group").deliverable(GcCycle(now)).count())
    };
    assert_eq!(deliverable(&world, 1), 0);
    assert_eq!(deliverable(&world, 100), 1, "the missed entry may be lost for good");
    world.merge(1, first);
    assert_eq!(deliverable(&world, 1), 2);
}

/// A reader gets the second of three entries, which is then trimmed. The other two come together.
#[test]
fn a_reader_gets_late_entries_around_a_deleted_one() {
    let mut world = World::new(false);
    (0..2).for_each(|_| world.add_and_drain(0));
    let (_, second) = world.inboxes[1].pop().expect("a delta");
    world.merge(1, &second);
    world.run(&Step::Add(0, 1));
    world.mesh.now_ms += 1_000;
    for step in
        [Step::Read(1, 9), Step::Add(1, 1), Step::Trim(1, 1), Step::Pull(0, 1), Step::Read(1, 9)]
    {
        world.run(&step);
    }
    assert_eq!(world.read[1].len(), 4);
}

#[test]
fn a_reader_finds_the_few_entries_between_long_runs_of_late_ones() {
    let mut world = World::new(true);
    for _ in 0..4 {
        (0..400).for_each(|nth| world.run(&Step::Add(1 + nth % 2, 1)));
        world.run(&Step::Add(0, 1));
    }
    let own = world.ids(0);
    (0..NODES).for_each(|node| world.run(&Step::Drain(node)));
    world.settle();
    world.run(&Step::Read(0, usize::MAX));
    assert_eq!(world.read[0][..own.len()], own);
    world.read[0].sort_unstable();
    assert_eq!((world.read[0].len(), &world.read[0]), (1_604, &world.ids(0)));
}
