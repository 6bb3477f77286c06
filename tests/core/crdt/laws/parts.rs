//! Sets that are sent as deltas, some of which are lost, compared with plain events. An addition is
//! gone exactly if a removal had seen it, or if the same replica added the member again.

use crate::crdt::laws::cluster::NODES;
use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::{MemberDeadline, Members, Set, Tombstones, Write};
use proptest::prelude::*;
use std::collections::BTreeSet;

#[derive(Clone, Debug)]
enum Step {
    Insert {
        node: usize,
        name: u8,
    },
    /// Changes the deadline of a member, which neither adds it nor brings it back.
    Expire {
        node: usize,
        name: u8,
    },
    Remove {
        node: usize,
        name: u8,
    },
    Delete {
        node: usize,
    },
    Drain {
        node: usize,
    },
    /// Delivers the next delta of `from` that `to` has not been sent.
    Deliver {
        from: usize,
        to: usize,
    },
    /// Drops the next delta of `from` that `to` has not been sent.
    Lose {
        from: usize,
        to: usize,
    },
    Pull {
        from: usize,
        to: usize,
    },
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let (node, name) = (0..NODES, 0u8..5);
    let pair = (0..NODES, 0..NODES);
    let step = prop_oneof![
        8 => (node.clone(), name.clone()).prop_map(|(node, name)| Step::Insert { node, name }),
        3 => (node.clone(), name.clone()).prop_map(|(node, name)| Step::Expire { node, name }),
        3 => (node.clone(), name).prop_map(|(node, name)| Step::Remove { node, name }),
        2 => node.clone().prop_map(|node| Step::Delete { node }),
        6 => node.prop_map(|node| Step::Drain { node }),
        9 => pair.clone().prop_map(|(from, to)| Step::Deliver { from, to }),
        2 => pair.clone().prop_map(|(from, to)| Step::Lose { from, to }),
        1 => pair.prop_map(|(from, to)| Step::Pull { from, to }),
    ];
    prop::collection::vec(step, 1..60)
}

struct Addition {
    node: usize,
    name: u8,
    removed: bool,
}

/// One delta of a node, and the additions that it has to carry.
#[derive(Clone)]
struct Batch {
    part: Set,
    carries: BTreeSet<usize>,
}

#[derive(Default)]
struct Node {
    set: Set,
    /// The additions that the node has seen.
    heard: BTreeSet<usize>,
    touched: BTreeSet<u8>,
    stream: Vec<Batch>,
    /// How many deltas of each other node were sent to this one.
    sent: [usize; NODES],
}

#[derive(Default)]
struct World {
    nodes: [Node; NODES],
    additions: Vec<Addition>,
    now_ms: u64,
}

fn replica(node: usize) -> Replica {
    Replica { node: node as u32 + 1, epoch: 1 }
}

impl World {
    fn step(&mut self, step: &Step) {
        self.now_ms += 1;
        match *step {
            Step::Insert { node, name } => self.insert(node, name),
            Step::Expire { node, name } => self.expire(node, name),
            Step::Remove { node, name } => {
                if self.nodes[node].set.remove(&[name], Tombstones::KEEP) {
                    self.nodes[node].touched.insert(name);
                }
                self.remove_heard(node, |addition| addition.name == name);
            }
            Step::Delete { node } => {
                self.nodes[node].set.reset(Tombstones::KEEP);
                self.remove_heard(node, |_| true);
            }
            Step::Drain { node } => self.drain(node),
            Step::Deliver { from, to } => self.deliver(from, to, false),
            Step::Lose { from, to } => self.deliver(from, to, true),
            Step::Pull { from, to } => self.pull(from, to),
        }
    }

    fn write(&self, node: usize) -> Write {
        let tag = Tag::new(Stamp::at_ms(self.now_ms), replica(node));
        Write::new(self.now_ms, tag, Tombstones::KEEP)
    }

    fn expire(&mut self, node: usize, name: u8) {
        let (write, set) = (self.write(node), &mut self.nodes[node].set);
        if set.contains(&[name]) {
            set.change(&write, &[name], MemberDeadline::Change(None), |()| {});
            self.nodes[node].touched.insert(name);
        }
    }

    fn insert(&mut self, node: usize, name: u8) {
        let write = self.write(node);
        self.nodes[node].set.insert(&write, &[name], MemberDeadline::Keep);
        self.nodes[node].touched.insert(name);
        self.nodes[node].heard.insert(self.additions.len());
        self.additions.push(Addition { node, name, removed: false });
    }

    fn remove_heard(&mut self, node: usize, is_it: impl Fn(&Addition) -> bool) {
        for at in &self.nodes[node].heard {
            self.additions[*at].removed |= is_it(&self.additions[*at]);
        }
    }

    fn drain(&mut self, node: usize) {
        let teller = &mut self.nodes[node];
        let part = teller.set.take_delta(replica(node));
        let mut told = std::mem::take(&mut teller.touched);
        told.extend(part.iter().map(|name| name[0]));
        let is_told = |at: &usize| told.contains(&self.additions[*at].name);
        let carries = teller.heard.iter().copied().filter(is_told).collect();
        teller.stream.push(Batch { part, carries });
    }

    fn deliver(&mut self, from: usize, to: usize, lost: bool) {
        let Some(batch) = self.nodes[from].stream.get(self.nodes[to].sent[from]).cloned() else {
            return;
        };
        self.nodes[to].sent[from] += 1;
        if lost || from == to {
            return;
        }
        let follows = self.nodes[to].set.merge(&batch.part, Tombstones::KEEP);
        self.nodes[to].heard.extend(&batch.carries);
        if !follows {
            self.pull(from, to);
        }
    }

    fn pull(&mut self, from: usize, to: usize) {
        let (whole, heard) = (self.nodes[from].set.clone(), self.nodes[from].heard.clone());
        assert!(self.nodes[to].set.merge(&whole, Tombstones::KEEP), "a whole state has no gap");
        self.nodes[to].heard.extend(heard);
    }

    /// Returns the members that must be in the set once all nodes have seen everything.
    fn living(&self) -> BTreeSet<u8> {
        let is_latest = |at: usize, addition: &Addition| {
            let is_same =
                |other: &Addition| (other.node, other.name) == (addition.node, addition.name);
            !self.additions[at + 1..].iter().any(is_same)
        };
        let all = self.additions.iter().enumerate();
        let living = all.filter(|(at, addition)| is_latest(*at, addition) && !addition.removed);
        living.map(|(_, addition)| addition.name).collect()
    }
}

fn members(set: &Set) -> BTreeSet<u8> {
    set.iter().map(|name| name[0]).collect()
}

proptest! {
    #[test]
    fn deletions_remove_what_they_had_seen_and_nothing_else(steps in steps()) {
        let mut world = World::default();
        for step in &steps {
            world.step(step);
            for node in &world.nodes {
                prop_assert_eq!(node.set.digest(), node.set.digest_from_scratch());
            }
        }
        for _ in 0..2 {
            for pair in 0..NODES * NODES {
                world.pull(pair / NODES, pair % NODES);
            }
        }
        for node in &world.nodes {
            prop_assert_eq!(members(&node.set), world.living());
            prop_assert_eq!(&node.set, &world.nodes[0].set, "converged means identical");
            prop_assert_eq!(node.set.digest(), world.nodes[0].set.digest());
        }
    }
}

fn insert(set: &mut Set, node: usize, ms: u64, name: &[u8]) {
    let tag = Tag::new(Stamp::at_ms(ms), replica(node));
    let write = Write::new(ms, tag, Tombstones::KEEP);
    set.insert(&write, name, MemberDeadline::Keep);
}

#[test]
fn a_lost_part_is_noticed_until_the_whole_is_pulled() {
    let (mut a, mut b) = (Set::default(), Set::default());
    let mut parts = Vec::new();
    for (ms, name) in [(1, b"x"), (2, b"y"), (3, b"z"), (4, b"x")] {
        insert(&mut a, 0, ms, name);
        parts.push(a.take_delta(replica(0)));
    }
    assert!(b.merge(&parts[0], Tombstones::KEEP));
    assert!(!b.merge(&parts[2], Tombstones::KEEP), "y was lost");
    assert!(b.contains(b"z"), "what came is known all the same");
    assert!(!b.merge(&parts[3], Tombstones::KEEP), "and is still missed");
    assert!(b.merge(&a, Tombstones::KEEP));
    assert!(b.merge(&parts[3], Tombstones::KEEP), "a part that comes twice");
    insert(&mut a, 0, 5, b"y");
    assert!(b.merge(&a.take_delta(replica(0)), Tombstones::KEEP));
    assert_eq!(a, b);
}

/// A crash has lost two writes of a node, and a peer has given back only the second.
#[test]
fn the_first_part_after_a_crash_does_not_hide_a_lost_write() {
    for size in [1, 2000u16] {
        let (mut crashed, mut restarted, mut peer) = <(Set, Set, Set)>::default();
        (0..size).for_each(|name| insert(&mut crashed, 0, 1, &name.to_le_bytes()));
        let first = crashed.take_delta(replica(0));
        assert!(restarted.merge(&first, Tombstones::KEEP) && peer.merge(&first, Tombstones::KEEP));
        let [_, second] = [(2, b"x"), (3, b"y")].map(|(ms, name)| {
            insert(&mut crashed, 0, ms, name);
            crashed.take_delta(replica(0))
        });
        assert!(!restarted.merge(&second, Tombstones::KEEP));
        insert(&mut restarted, 0, 4, b"z");
        assert!(!peer.merge(&restarted.take_delta(replica(0)), Tombstones::KEEP), "{size} members");
    }
}

#[test]
fn a_part_tells_what_changed_and_no_more() {
    let mut a = Set::default();
    (0..100u8).for_each(|name| insert(&mut a, 0, u64::from(name), &[name]));
    let first = a.take_delta(replica(0));
    assert_eq!(first.len(), 100);
    insert(&mut a, 0, 200, &[7]);
    a.remove(&[8], Tombstones::KEEP);
    let second = a.take_delta(replica(0));
    assert_eq!(second.iter().collect::<Vec<_>>(), [&[7]]);
    assert!(a.take_delta(replica(0)).is_blank());
    let mut b = Set::default();
    assert!(b.merge(&first, Tombstones::KEEP) && b.merge(&second, Tombstones::KEEP));
    assert_eq!(a, b);
    // There were more changes than the set has members, so sending the whole set is shorter.
    (0..250u8).for_each(|at| insert(&mut a, 0, 300 + u64::from(at), &[at % 2]));
    assert_eq!(a.take_delta(replica(0)).len(), 99);
}

/// A node without peers spends one word for each set on tracking changes, and nothing more.
#[test]
fn nothing_is_tracked_where_tombstones_are_dropped() {
    let mut set = Set::default();
    let tag = Tag::new(Stamp::at_ms(1), replica(0));
    let write = Write::new(1, tag, Tombstones::Drop);
    set.insert(&write, b"x", MemberDeadline::Keep);
    let alone = set.heap_bytes();
    assert_eq!(set.digest(), 0);
    assert!(set.merge(&set.clone(), Tombstones::Drop));
    assert_eq!(set.heap_bytes(), alone);
    // Peers that are added later are sent the whole set.
    set.remove(b"y", Tombstones::KEEP);
    insert(&mut set, 0, 2, b"z");
    assert_eq!(set.digest(), set.digest_from_scratch());
    assert_eq!(members(&set.take_delta(replica(0))), BTreeSet::from(*b"xz"));
}
