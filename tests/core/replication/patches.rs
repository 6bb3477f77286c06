//! APPEND and SETRANGE on a long string, of which peers get only the parts that have changed.

use crate::engines::mesh::Mesh;
use crate::engines::{Node, WINDOW_BYTES, at};
use headcount_base::{Replica, Stamp};
use headcount_crdt::Delta;
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_store::{
    ChangeHistory, Deadline, DrainExtent, DrainTarget, KeyRef, Keyspace, LoadedState, Mode, Readers,
};
use proptest::prelude::*;
use std::collections::{BTreeSet, VecDeque};

const NAME: &[u8] = b"log";

/// Text that does not compress.
fn noise(len: u64) -> Vec<u8> {
    (0..len).map(|at| b'0' + (xxhash_rust::xxh3::xxh3_64(&at.to_le_bytes()) % 64) as u8).collect()
}

fn overwrite(keyspace: &Keyspace, offset: Option<usize>, bytes: &[u8], now_ms: u64) {
    let key = KeyRef::new(0, NAME);
    let mut keys = keyspace.open(key, Mode::Exclusive, now_ms);
    let end = keys.string_len(key).expect("a string").unwrap_or(0);
    keys.overwrite(key, offset.unwrap_or(end), bytes).expect("a string");
}

/// Three nodes, of which the first has been writing a string of 100 kB.
fn mesh_with_long_string() -> Mesh {
    let mut mesh = Mesh::default();
    (1..=3).for_each(|node| mesh.join(Node::new(node, node, WINDOW_BYTES), 0));
    mesh.run(0..2_000);
    overwrite(&mesh.nodes[0].keyspace, None, &noise(100_000), at(2_000).wall_ms.get());
    mesh.run(2_000..3_000);
    mesh
}

#[test]
fn an_append_and_its_new_deadline_are_sent_without_the_string() {
    let (mut mesh, mut bytes) = (mesh_with_long_string(), 0);
    for ms in 3_000..3_500 {
        if ms % 50 == 0 && ms < 3_400 {
            overwrite(&mesh.nodes[0].keyspace, None, b"more", at(ms).wall_ms.get());
            overwrite(&mesh.nodes[0].keyspace, Some(7), b"over", at(ms).wall_ms.get());
            mesh.nodes[0].expire(NAME, ms, 10_000);
        }
        bytes += mesh.step(ms);
    }
    assert!(bytes < 20_000, "{bytes} bytes");
    let mut expected = [noise(100_000), b"more".repeat(8)].concat();
    expected[7..11].copy_from_slice(b"over");
    for node in &mesh.nodes {
        assert!(node.value(NAME, 13_300).as_bytes() == expected);
        assert_eq!(node.value(NAME, 13_400), "");
    }
}

#[test]
fn a_peer_that_has_deleted_the_string_pulls_the_appended_one() {
    let mut mesh = mesh_with_long_string();
    mesh.nodes[1].delete(NAME, 3_000);
    overwrite(&mesh.nodes[0].keyspace, None, b"more", at(3_000).wall_ms.get());
    mesh.run(3_000..3_500);
    for node in &mesh.nodes {
        assert!(node.value(NAME, 3_500).as_bytes() == [&noise(100_000)[..], b"more"].concat());
    }
}

/// Each node sends the whole string at first, and again after a second.
#[test]
fn appends_on_all_nodes_at_once_are_sent_without_the_string() {
    let (mut mesh, mut bytes) = (mesh_with_long_string(), 0);
    for ms in 3_000..3_900 {
        for node in mesh.nodes.iter().filter(|_| ms % 10 == 0 && ms < 3_800) {
            overwrite(&node.keyspace, None, &ms.to_string().into_bytes(), at(ms).wall_ms.get());
            overwrite(&node.keyspace, Some(ms as usize), b"over", at(ms).wall_ms.get());
        }
        bytes += mesh.step(ms) * usize::from(ms >= 3_100);
    }
    assert!(bytes < 200_000, "{bytes} bytes");
    let shown = mesh.nodes[0].value(NAME, 3_900);
    assert!(shown.ends_with("3790") && &shown[3_790..3_794] == "over");
    assert!(mesh.nodes.iter().all(|node| node.value(NAME, 3_900) == shown));
}

const NODES: usize = 3;

#[derive(Clone, Debug)]
enum Step {
    /// APPEND if there is no offset.
    Overwrite(usize, Option<usize>),
    Set(usize),
    Delete(usize),
    Renew(usize),
    Drain(usize),
    Deliver(usize, usize),
    Snapshot(usize),
}

/// Stores that exchange encoded deltas. Each logs what it drains and what it merges.
struct Stores {
    keyspaces: [Keyspace; NODES],
    logs: [Vec<Vec<u8>>; NODES],
    in_flight: [[VecDeque<Vec<u8>>; NODES]; NODES],
    /// Every string that a write has left on its node.
    written: BTreeSet<Option<Vec<u8>>>,
    now_ms: u64,
    /// The time that each step takes, and the number of steps so far.
    step_ms: u64,
    steps: u64,
}

fn keyspace(node: usize) -> Keyspace {
    Keyspace::new(1, Replica { node: node as u32 + 1, epoch: 1 }, ChangeHistory::Replicated, 1_000)
}

fn encoded(delta: &Delta<'_>) -> Vec<u8> {
    let mut out = Encoder::new(Stamp::NEVER);
    out.delta(delta);
    out.finish()
}

fn shown(keyspace: &Keyspace, now_ms: u64) -> Option<Vec<u8>> {
    let key = KeyRef::new(0, NAME);
    keyspace.open(key, Mode::Exclusive, now_ms).string(key).expect("a string").map(|it| it.to_vec())
}

impl Stores {
    fn new(step_ms: u64) -> Stores {
        let keyspaces: [Keyspace; NODES] = std::array::from_fn(keyspace);
        keyspaces.iter().for_each(|keyspace| keyspace.set_upgraded_peers(true));
        let (logs, in_flight) = Default::default();
        Stores {
            keyspaces,
            logs,
            in_flight,
            written: [None].into(),
            now_ms: 1_000,
            step_ms,
            steps: 0,
        }
    }

    fn run(&mut self, step: &Step) {
        (self.now_ms, self.steps) = (self.now_ms + self.step_ms, self.steps + 1);
        let (key, now_ms) = (KeyRef::new(0, NAME), self.now_ms);
        let open = |node: usize| self.keyspaces[node].open(key, Mode::Exclusive, now_ms);
        let writer = match *step {
            Step::Drain(node) => return self.drain(node),
            Step::Deliver(from, to) => return self.deliver(from, to),
            Step::Snapshot(node) => return self.snapshot(node),
            Step::Delete(node) => {
                open(node).delete(key);
                return;
            }
            Step::Renew(node) => {
                open(node).set_deadline(key, Some(now_ms + 1_000_000));
                return;
            }
            Step::Set(node) => {
                open(node).set_string(key, &noise(5_000 + self.steps), Deadline::Clear);
                node
            }
            Step::Overwrite(node, offset) => {
                overwrite(&self.keyspaces[node], offset, &self.steps.to_le_bytes(), now_ms);
                node
            }
        };
        self.written.insert(shown(&self.keyspaces[writer], now_ms));
    }

    fn drain(&mut self, node: usize) {
        let target = DrainTarget::Peers { now_ms: self.now_ms };
        self.keyspaces[node].drain(target, DrainExtent::Whole, &mut |drained| {
            let bytes = encoded(drained.delta);
            let others = (0..NODES).filter(|to| *to != node);
            others.for_each(|to| self.in_flight[node][to].push_back(bytes.clone()));
            self.logs[node].push(bytes);
        });
    }

    fn snapshot(&mut self, node: usize) {
        self.drain(node);
        self.keyspaces[node].sent_strings.clear();
        let state = self.keyspaces[node].states().get(0, NAME);
        self.logs[node] = state.iter().map(|it| encoded(&Delta::Key(it))).collect();
    }

    fn deliver(&mut self, from: usize, to: usize) {
        let Some(bytes) = self.in_flight[from][to].pop_front() else { return };
        if !self.merge(to, bytes) {
            let whole = self.keyspaces[from].states().get(0, NAME).expect("a key");
            assert!(self.merge(to, encoded(&Delta::Key(&whole))));
        }
        assert!(self.written.contains(&shown(&self.keyspaces[to], self.now_ms)), "nobody wrote it");
    }

    /// Returns false if the node has to pull the key.
    fn merge(&mut self, node: usize, bytes: Vec<u8>) -> bool {
        let state = Decoder::new(&bytes).and_then(|mut from| from.state()).expect("a state");
        let keyspace = &self.keyspaces[node];
        keyspace.observe(state.max_stamp());
        let merged =
            keyspace.merge_state(KeyRef::new(0, NAME), &state, Readers::Possible, self.now_ms);
        drop(state);
        self.logs[node].push(bytes);
        merged.whole && !merged.lacks_string
    }

    fn settle(&mut self) {
        for _ in 0..NODES {
            for from in 0..NODES {
                self.drain(from);
                for to in 0..NODES {
                    (0..self.in_flight[from][to].len()).for_each(|_| self.deliver(from, to));
                }
            }
        }
    }

    fn replayed(&self, node: usize) -> Option<Vec<u8>> {
        let restarted = keyspace(node);
        for bytes in &self.logs[node] {
            let delta = Decoder::new(bytes).and_then(|mut from| from.delta()).expect("a delta");
            restarted
                .loader()
                .load(&[LoadedState { key: KeyRef::new(0, NAME), delta }], self.now_ms);
        }
        shown(&restarted, self.now_ms)
    }
}

/// If the first node has a high `share` of the writes, it often sends patches. Otherwise all nodes
/// send diffs.
fn steps(share: u32) -> impl Strategy<Value = Vec<Step>> {
    let node = || prop_oneof![share => Just(0), 2 => 1..NODES];
    let offset = prop::option::of(0..6_000_usize);
    let step = prop_oneof![
        12 => (node(), offset).prop_map(|(node, offset)| Step::Overwrite(node, offset)),
        1 => (0..NODES).prop_map(Step::Set),
        1 => (0..NODES).prop_map(Step::Delete),
        2 => (0..NODES).prop_map(Step::Renew),
        1 => (0..NODES).prop_map(Step::Snapshot),
        6 => node().prop_map(Step::Drain),
        3 => (0..NODES).prop_map(Step::Drain),
        20 => (0..NODES, 0..NODES).prop_map(|(from, to)| Step::Deliver(from, to)),
    ];
    prop::collection::vec(step, 1..150)
}

fn agree_and_survive_a_restart(steps: &[Step], step_ms: u64) {
    let mut stores = Stores::new(step_ms);
    [Step::Set(0), Step::Drain(0)].iter().chain(steps).for_each(|step| stores.run(step));
    stores.settle();
    let expected = shown(&stores.keyspaces[0], stores.now_ms);
    for node in 0..NODES {
        assert!(shown(&stores.keyspaces[node], stores.now_ms) == expected, "node {node}");
        assert!(stores.replayed(node) == expected, "the log of node {node}");
    }
}

/// The writer logs the SET that loses before it logs its own patch.
#[test]
fn an_append_that_has_won_over_a_set_wins_again_in_a_replay() {
    use Step::{Deliver, Drain, Overwrite, Set};
    agree_and_survive_a_restart(&[Set(1), Drain(1), Overwrite(0, None), Deliver(1, 0)], 60);
}

/// The SET loses before the writer has been alone for long enough, and the next append comes after.
#[test]
fn a_set_that_loses_just_before_the_first_patch_loses_in_a_replay() {
    let mut stores = Stores::new(60);
    let key = KeyRef::new(0, NAME);
    for (node, now_ms) in [(0, 1_000), (1, 1_010)] {
        let mut keys = stores.keyspaces[node].open(key, Mode::Exclusive, now_ms);
        keys.set_string(key, &noise(5_000), Deadline::Keep);
        drop(keys);
        stores.drain(node);
    }
    overwrite(&stores.keyspaces[0], None, b"before", 1_050);
    let set = stores.in_flight[1][0].pop_front().expect("a delta");
    assert!(stores.merge(0, set));
    overwrite(&stores.keyspaces[0], None, b"after", 1_120);
    stores.drain(0);
    assert!(stores.replayed(0).is_some_and(|string| string.ends_with(b"beforeafter")));
}

/// The first node has begun a snapshot and dropped its copies. It is killed before it has finished
/// the snapshot or pulled the key, so its replay has the copies, and applies the diff.
#[test]
fn a_diff_that_only_the_replay_can_apply_displaces_no_later_append() {
    use Step::{Deliver, Drain, Overwrite, Set};
    for appends_first in [false, true] {
        let mut stores = Stores::new(10);
        let turns = [Set(0), Drain(0), Deliver(0, 1), Overwrite(1, None), Drain(1), Deliver(1, 0)];
        turns.iter().chain(&[Overwrite(0, None), Drain(0)]).for_each(|step| stores.run(step));
        stores.keyspaces[0].sent_strings.clear();
        [Deliver(0, 1), Overwrite(1, None), Drain(1)].iter().for_each(|step| stores.run(step));
        let diff = stores.in_flight[1][0].pop_front().expect("a diff");

        stores.now_ms += 200;
        if appends_first {
            stores.run(&Overwrite(0, None));
        }
        assert!(!stores.merge(0, diff));
        if !appends_first {
            stores.run(&Overwrite(0, None));
            stores.now_ms += 200;
            stores.run(&Overwrite(0, None));
        }
        stores.drain(0);
        let expected = shown(&stores.keyspaces[0], stores.now_ms);
        assert!(stores.replayed(0) == expected, "appends first: {appends_first}");
    }
}

proptest! {
    #[test]
    fn nodes_show_only_strings_that_were_written_and_agree_after_a_restart(
        steps in prop_oneof![steps(12), steps(1)],
        step_ms in prop::sample::select(&[0, 10, 60][..]),
    ) {
        agree_and_survive_a_restart(&steps, step_ms);
    }
}
