//! Compares lists with a vector of strings on each node, and with the sets of pushed and removed
//! elements.

use crate::crdt::laws::cluster::{Cluster, START_MS, Step, Subject, schedules};
use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::{
    End, FullMembers, Key, List, ListElement, ListWriter, Members, Side, Tombstones, Write,
};
use proptest::prelude::*;
use proptest::sample::Index;
use std::collections::BTreeSet;

/// A list, and the events that its node has received. All elements have different values.
#[derive(Clone, Debug, Default, PartialEq)]
struct Listed {
    list: List,
    pushed: BTreeSet<String>,
    removed: BTreeSet<String>,
}

#[derive(Clone, Debug)]
enum ListOp {
    Push(bool, u8),
    Pop(bool),
    Insert(Index, bool),
    Set(Index),
    Remove(Index),
    Reset,
}

fn end(is_left: bool) -> End {
    if is_left { End::Left } else { End::Right }
}

impl Listed {
    fn elements(&self) -> Vec<String> {
        let elements = self.list.elements(0..self.list.len());
        elements.map(|element| String::from_utf8(element.to_vec()).expect("digits")).collect()
    }

    fn put(&mut self, write: &Write, position: &[u8], element: &str) {
        self.list.put_in(write, position, element.as_bytes());
        self.pushed.insert(element.to_owned());
    }

    fn remove(&mut self, write: &Write, at: usize) {
        let element = self.elements()[at].clone();
        let position = self.list.position(at).expect("an element");
        // Some nodes leave tombstones for all removals, as release 0.5.0 does.
        if write.replica().node == 1 || self.list.remove_oldest(at..at + 1, write) == 0 {
            assert!(self.list.remove(&position, write.tombstones));
        }
        self.removed.insert(element);
    }

    /// Applies the operation to a vector of strings and to the list.
    fn apply_both(&mut self, row: &mut Vec<String>, op: &ListOp, write: &Write, world: &mut u32) {
        let mut writer = ListWriter::new(*write);
        let mut element = || {
            *world += 1;
            world.to_string()
        };
        match op {
            ListOp::Push(is_left, count) => {
                for _ in 0..*count {
                    let (element, end) = (element(), end(*is_left));
                    let position = writer.pushed(&self.list, end);
                    self.put(write, &position, &element);
                    row.insert(if *is_left { 0 } else { row.len() }, element);
                }
            }
            ListOp::Reset => {
                self.removed.extend(row.drain(..));
                self.list.reset(Tombstones::KEEP);
            }
            _ if row.is_empty() => {}
            ListOp::Pop(is_left) => {
                let at = if *is_left { 0 } else { row.len() - 1 };
                row.remove(at);
                self.remove(write, at);
            }
            ListOp::Remove(at) => {
                let at = at.index(row.len());
                row.remove(at);
                self.remove(write, at);
            }
            ListOp::Insert(at, is_before) => {
                let (at, element) = (at.index(row.len()), element());
                let side = if *is_before { Side::Before } else { Side::After };
                let position = writer.inserted(&self.list, at, side);
                self.put(write, &position, &element);
                row.insert(at + usize::from(!is_before), element);
            }
            ListOp::Set(at) => {
                let (at, element) = (at.index(row.len()), element());
                let position = writer.replaced(&self.list, at).expect("an element");
                self.remove(write, at);
                self.put(write, &position, &element);
                row[at] = element;
            }
        }
    }

    fn check(&self) {
        let elements = self.elements();
        assert_eq!(elements.len(), self.list.len());
        let seen: BTreeSet<String> = elements.into_iter().collect();
        let expected: BTreeSet<String> = self.pushed.difference(&self.removed).cloned().collect();
        assert_eq!(seen, expected, "what was pushed is there, but for what was removed");
        assert_eq!(self.list.digest(), self.list.digest_from_scratch());
    }
}

impl Subject for Listed {
    type Op = ListOp;
    type World = u32;

    fn ops() -> BoxedStrategy<ListOp> {
        prop_oneof![
            6 => (any::<bool>(), 1u8..4).prop_map(|(left, count)| ListOp::Push(left, count)),
            4 => any::<bool>().prop_map(ListOp::Pop),
            3 => any::<(Index, bool)>().prop_map(|(at, before)| ListOp::Insert(at, before)),
            2 => any::<Index>().prop_map(ListOp::Set),
            1 => any::<Index>().prop_map(ListOp::Remove),
            1 => Just(ListOp::Reset),
        ]
        .boxed()
    }

    fn apply(&mut self, op: &ListOp, write: &Write, _: usize, world: &mut u32) {
        let mut row = self.elements();
        self.apply_both(&mut row, op, write, world);
        assert_eq!(self.elements(), row, "a list on one node is a row of texts");
        self.check();
    }

    fn merge(&mut self, other: &Self) {
        self.list.merge(&other.list, Tombstones::KEEP);
        self.pushed.extend(other.pushed.iter().cloned());
        self.removed.extend(other.removed.iter().cloned());
        self.check();
    }

    fn max_stamp(&self) -> Stamp {
        self.list.max_stamp()
    }
}

/// Returns the elements of all generations of the key that have not expired.
fn list_of(key: &Key, now_ms: u64) -> List {
    let mut all = List::default();
    for list in key.members::<ListElement>(now_ms) {
        all.merge(&list.without_context(), Tombstones::KEEP);
    }
    all
}

pub fn push_to(key: &mut Key, end: End, write: &Write) {
    let list = list_of(key, write.now_ms);
    let position = ListWriter::new(*write).pushed(&list, end);
    key.put_element(write, &position, write.stamp().0.to_string().as_bytes());
    assert_eq!(list_of(key, write.now_ms).len(), list.len() + 1);
}

pub fn pop_from(key: &mut Key, end: End, write: &Write) {
    let list = list_of(key, write.now_ms);
    let at = if end == End::Left { 0 } else { list.len() - 1 };
    let position = list.position(at).expect("a list has elements");
    assert!(key.remove_member::<ListElement>(write, &position));
    assert_eq!(list_of(key, write.now_ms).len(), list.len() - 1);
}

/// Returns the elements that are in both, in the order of the first.
fn common(first: &[String], second: &[String]) -> Vec<String> {
    first.iter().filter(|element| second.contains(element)).cloned().collect()
}

proptest! {
    #[test]
    fn lists_obey_the_laws(
        steps in schedules::<Listed>(40),
        picks in prop::collection::vec(any::<[Index; 3]>(), 12),
    ) {
        let mut cluster = Cluster::<Listed>::run(&steps);
        let reached = cluster.reached();
        for [a, b, c] in &picks {
            let (a, b, c) = (a.get(&reached), b.get(&reached), c.get(&reached));
            let (first, second) = (a.elements(), b.elements());
            prop_assert_eq!(common(&first, &second), common(&second, &first), "one order");
            crate::crdt::laws::lattices::check_laws(a, b, c)?;
        }
        cluster.converge();
        for node in &cluster.nodes[1..] {
            prop_assert_eq!(&node.state, &cluster.nodes[0].state, "converged means identical");
            prop_assert_eq!(node.state.elements(), cluster.nodes[0].state.elements());
        }
    }
}

fn write(at: u64, node: u32) -> Write {
    let tag = Tag::new(Stamp::at_ms(START_MS + at), Replica { node, epoch: 1 });
    Write::new(START_MS + at, tag, Tombstones::KEEP)
}

fn push(list: &mut List, at: u64, node: u32, end: End, elements: &[&str]) {
    let mut writer = ListWriter::new(write(at, node));
    for element in elements {
        let position = writer.pushed(list, end);
        list.put_in(writer.write(), &position, element.as_bytes());
    }
}

fn shown(list: &List) -> String {
    let elements = list.elements(0..list.len()).map(|element| String::from_utf8_lossy(element));
    elements.collect::<Vec<_>>().join(" ")
}

fn both(a: &List, b: &List) -> String {
    let (mut one, mut other) = (a.clone(), b.clone());
    one.merge(b, Tombstones::KEEP);
    other.merge(a, Tombstones::KEEP);
    assert_eq!(shown(&one), shown(&other));
    shown(&one)
}

/// Elements that one command pushes stay together, and concurrent pushes are ordered by time,
/// whichever node made them.
#[test]
fn concurrent_pushes_are_both_kept_in_the_order_of_their_times() {
    let (mut a, mut b) = (List::default(), List::default());
    push(&mut a, 2, 1, End::Right, &["3", "4"]);
    push(&mut b, 1, 2, End::Right, &["1", "2"]);
    push(&mut b, 3, 2, End::Right, &["5"]);
    push(&mut a, 5, 1, End::Left, &["-1", "-2"]);
    push(&mut b, 4, 2, End::Left, &["0"]);
    assert_eq!(both(&a, &b), "-2 -1 0 1 2 3 4 5");
}

/// Each node pops what it sees. What one of them pushed meanwhile stays.
#[test]
fn an_element_may_be_popped_on_two_nodes_and_is_gone_then() {
    let mut a = List::default();
    push(&mut a, 1, 1, End::Right, &["job", "next"]);
    let mut b = a.clone();
    for (list, node) in [(&mut a, 1), (&mut b, 2)] {
        let position = list.position(0).expect("an element");
        assert_eq!(list.element(0), Some(&b"job"[..]));
        list.remove(&position, write(2, node).tombstones);
    }
    push(&mut b, 3, 2, End::Right, &["last"]);
    assert_eq!(both(&a, &b), "next last");
    b.reset(Tombstones::KEEP);
    push(&mut a, 4, 1, End::Right, &["unseen"]);
    assert_eq!(both(&a, &b), "unseen");
}

/// Covers the cost of many elements, for which the random schedules are too short.
#[test]
fn a_queue_holds_no_more_than_what_is_in_it() {
    let mut cluster = Cluster::<Listed>::new();
    for round in 0..200 {
        for op in [ListOp::Push(false, 3), ListOp::Pop(true), ListOp::Pop(true), ListOp::Pop(true)]
        {
            cluster.step(&Step::Write { node: 0, op });
        }
        if round == 0 {
            continue;
        }
        let list = &mut cluster.nodes[0].state.list;
        list.collect(headcount_crdt::GcCycle(u32::MAX), true);
        assert!(list.heap_bytes() < 4096, "{} bytes", list.heap_bytes());
    }
}

/// Repeats LINSERT before or after the same element, or before or after the element that was
/// inserted last. Positions must stay short in all cases.
#[test]
fn what_is_inserted_again_and_again_has_short_names() {
    for (side, follows) in
        [(Side::Before, 0), (Side::Before, 1), (Side::After, 0), (Side::After, 1)]
    {
        let mut list = List::default();
        push(&mut list, 0, 1, End::Right, &["a", "b", "c"]);
        let mut pivot = 1;
        for at in 1..3_000 {
            let mut writer = ListWriter::new(write(at, 1));
            let position = writer.inserted(&list, pivot, side);
            assert!(position.len() <= 52, "{side:?} {follows}: {} bytes", position.len());
            list.put_in(writer.write(), &position, b"x");
            // The next pivot is the old one at its new index, or the inserted element.
            pivot += usize::from((side == Side::Before) != (follows == 1));
        }
        assert_eq!(list.element(0), Some(&b"a"[..]));
        assert_eq!(list.element(list.len() - 1), Some(&b"c"[..]));
    }
}
