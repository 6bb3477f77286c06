//! Checks that each planted defect has the effect it is there for: it makes a scenario end wrongly.

use crate::crdt::laws::node::{Node, string_at};
use headcount_base::planted::{Bug, plant};
use headcount_crdt::Deadline;

fn incr(node: &mut Node, ms: u64, by: i128) {
    node.write(ms, |key, write| key.add(write, by));
}

fn merge_from(to: &mut Node, from: &Node) {
    to.merge(&from.key);
}

/// An old state arrives late.
fn late_state() -> Option<String> {
    let (mut a, mut b) = (Node::new(1), Node::new(2));
    incr(&mut a, 1, 1);
    let early = a.key.clone();
    incr(&mut a, 2, 4);
    merge_from(&mut b, &a);
    b.merge(&early);
    string_at(&b.key, 10)
}

/// A deleted counter is used again, with less than it had before.
fn counted_after_deletion() -> Option<String> {
    let (mut a, mut b) = (Node::new(1), Node::new(2));
    incr(&mut a, 1, 16);
    merge_from(&mut b, &a);
    a.write(2, |key, write| key.delete(write));
    incr(&mut a, 3, 1);
    merge_from(&mut b, &a);
    string_at(&b.key, 10)
}

/// A deletion meets a SET that it has not seen.
fn unseen_set() -> Option<String> {
    let (mut a, mut b) = (Node::new(1), Node::new(2));
    incr(&mut a, 1, 1);
    merge_from(&mut b, &a);
    b.write(2, |key, write| key.set_string(write, b"v", Deadline::Keep));
    a.write(3, |key, write| key.delete(write));
    merge_from(&mut a, &b);
    string_at(&a.key, 10)
}

/// A key is incremented after its deadline on one node, and before it on another.
fn two_clocks() -> Option<String> {
    let (mut a, mut b) = (Node::new(1), Node::new(2));
    incr(&mut a, 1, 1);
    a.write(2, |key, write| key.set_deadline(write, Some(crate::crdt::laws::node::START_MS + 50)));
    merge_from(&mut b, &a);
    incr(&mut a, 60, 4);
    incr(&mut b, 40, 16);
    merge_from(&mut a, &b);
    string_at(&a.key, 70)
}

#[test]
fn each_planted_defect_shows() {
    type Story = fn() -> Option<String>;
    let stories: [(Bug, Story, &str); 4] = [
        (Bug::LastWriteMerge, late_state, "5"),
        (Bug::OpeningIgnored, counted_after_deletion, "1"),
        (Bug::DelWritesBase, unseen_set, "v"),
        (Bug::SingleGeneration, two_clocks, "4"),
    ];
    for (bug, story, right) in stories {
        assert_eq!(story().as_deref(), Some(right));
        plant(Some(bug));
        assert_ne!(story().as_deref(), Some(right), "{bug:?}");
        plant(None);
    }
}
