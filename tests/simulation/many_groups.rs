//! What a move and the messages between nodes cost in a cluster of many groups.
//!
//! `HEADCOUNT_GROUPS=100 cargo simulate many_groups -- --nocapture` prints the statistics for so
//! many groups of three nodes.

use crate::engines::mesh::Mesh;
use crate::engines::{Node, at, settings};
use crate::simulator::runner::fix_hash_seed;
use headcount_base::{FIRST_GROUP, KEY_SLOTS, key_slot};
use headcount_replication::ReplicationSettings;
use headcount_store::SlotSet;

/// Interval of ticks, and the time that a message takes.
const STEP_MS: u64 = 5;
/// Time for which messages are counted.
const COUNTED_MS: u64 = 2_000;
/// The most that a node at rest sends to a peer in a second, however many nodes there are.
const HEARTBEATS_BYTES: usize = 250;
/// The most that a busy node sends in a second for each node of the cluster: heartbeats, and that
/// node's entries in version reports.
const BUSY_BYTES: usize = 2_500;
/// The most that a busy node sends in a second in the batches for its own group.
const BATCHES_BYTES: usize = 40_000;
/// The key that moves. Every node has incremented it.
const KEY: &[u8] = b"moved";

struct Cluster {
    mesh: Mesh,
    now_ms: u64,
    /// For each group, a key that it has.
    keys: Vec<Vec<u8>>,
}

fn group_name(nth: usize) -> String {
    if nth == 0 { FIRST_GROUP.to_owned() } else { format!("g{nth}") }
}

impl Cluster {
    /// Starts groups of three nodes, each of which has written something, and gives each group an
    /// equal share of the slots. The first group keeps the slot of [`KEY`].
    fn start(groups: usize) -> Cluster {
        let group_of = |slot: u16| match slot == key_slot(KEY) {
            true => 0,
            false => usize::from(slot) * groups / KEY_SLOTS,
        };
        let key_of = |nth| {
            let mut keys = (0..).map(|number| format!("key:{number}").into_bytes());
            keys.find(|key| group_of(key_slot(key)) == nth).expect("a key")
        };
        let keys = (0..groups).map(key_of).collect();
        let mut cluster = Cluster { mesh: Mesh::default(), now_ms: 0, keys };
        for (position, node) in (1..=3 * groups as u32).enumerate() {
            let group = group_name(position / 3);
            let mut node = Node::with(ReplicationSettings { group, ..settings(node, node) }, 0);
            for nth in (1..groups).filter(|_| position == 0) {
                let slots: SlotSet =
                    (0..KEY_SLOTS as u16).filter(|slot| group_of(*slot) == nth).collect();
                let to = group_name(nth);
                node.engine.assign_slots(&node.keyspace, &slots, &to, at(0)).expect("no move");
            }
            cluster.mesh.join(node, 0);
        }
        cluster.mesh.nodes.iter().for_each(|node| node.count(KEY, 0));
        cluster.hurry_until(|it| {
            it.mesh.nodes.iter().all(|node| !node.engine.membership.slot_map().is_moving())
        });
        let rested_ms = cluster.now_ms + 6_000 + 4 * cluster.rotation_ms();
        cluster.hurry_until(|cluster| cluster.now_ms >= rested_ms);
        cluster
    }

    /// The time in which a node has sent its regular version report to all other groups.
    fn rotation_ms(&self) -> u64 {
        (self.mesh.nodes.len() as u64 - 3).div_ceil(16) * 1_000
    }

    /// Returns the number of bytes that the nodes have sent.
    fn run_for(&mut self, ms: u64) -> usize {
        let step = |_| {
            self.now_ms += STEP_MS;
            self.mesh.step(self.now_ms)
        };
        (0..ms / STEP_MS).map(step).sum()
    }

    /// Runs until a condition holds, with messages that take no time. That needs far fewer ticks.
    fn hurry_until(&mut self, holds: impl Fn(&Cluster) -> bool) {
        while !holds(self) {
            assert!(self.now_ms < 300_000, "the nodes do not get there");
            self.now_ms += STEP_MS;
            self.mesh.step_with_replies(self.now_ms);
        }
    }

    /// Runs until a condition holds for all nodes, and returns how long that took.
    fn run_until(&mut self, holds: impl Fn(&Node) -> bool) -> u64 {
        let begun_ms = self.now_ms;
        while !self.mesh.nodes.iter().all(&holds) {
            assert!(self.now_ms < begun_ms + 120_000, "the nodes do not get there");
            self.run_for(STEP_MS);
        }
        self.now_ms - begun_ms
    }

    /// Returns the bytes that a node sends in a second if `act` is called before each step.
    fn traffic(&mut self, act: impl Fn(&Cluster)) -> usize {
        let step = |_| {
            act(self);
            self.run_for(STEP_MS)
        };
        let bytes: usize = (0..COUNTED_MS / STEP_MS).map(step).sum();
        bytes * 1_000 / COUNTED_MS as usize / self.mesh.nodes.len()
    }

    /// Has every node increment the key of its group.
    fn count(&self) {
        let nodes = self.mesh.nodes.iter().enumerate();
        nodes.for_each(|(position, node)| node.count(&self.keys[position / 3], self.now_ms));
    }

    /// Deletes a key, and returns the milliseconds until its tombstone is gone.
    fn delete(&mut self) -> u64 {
        self.mesh.nodes[0].delete(&self.keys[0], self.now_ms);
        self.run_for(STEP_MS);
        assert_eq!(self.mesh.nodes[1].tombstones(self.now_ms), 1);
        let has_garbage = |node: &Node| node.keyspace.collector().tombstones_waiting() > 0;
        let begun_ms = self.now_ms;
        self.hurry_until(|cluster| !cluster.mesh.nodes[..3].iter().any(has_garbage));
        self.now_ms - begun_ms
    }

    /// Returns the milliseconds until all nodes know of a move, and until it has ended.
    fn move_a_key(&mut self) -> (u64, u64) {
        let (first, slots) = (&mut self.mesh.nodes[0], [key_slot(KEY)].into_iter().collect());
        first.engine.assign_slots(&first.keyspace, &slots, "g1", at(self.now_ms)).expect("no move");
        let known_ms = self.run_until(|node| node.engine.membership.slot_map().is_moving());
        let ended_ms =
            known_ms + self.run_until(|node| !node.engine.membership.slot_map().is_moving());
        assert_eq!(self.mesh.nodes[3].value(KEY, self.now_ms), self.mesh.nodes.len().to_string());
        (known_ms, ended_ms)
    }
}

/// Checks the costs of a cluster, and returns the milliseconds that a move takes.
fn measure(groups: usize) -> u64 {
    let (mut cluster, nodes) = (Cluster::start(groups), 3 * groups);
    let at_rest = cluster.traffic(|_| {});
    println!("{nodes} nodes: at rest a node sends {at_rest} bytes a second");
    assert!(at_rest <= HEARTBEATS_BYTES * (nodes - 1));

    let (known_ms, ended_ms) = cluster.move_a_key();
    println!(
        "{nodes} nodes: all know of a move after {known_ms} ms, of its end after {ended_ms} ms"
    );
    assert_eq!(known_ms, STEP_MS, "each node hears of a move from the first one");

    cluster.run_for(500);
    let busy = cluster.traffic(Cluster::count);
    println!("{nodes} nodes: if all write, a node sends {busy} bytes a second");
    assert!(busy <= BUSY_BYTES * nodes + BATCHES_BYTES);

    let collected_ms = cluster.delete();
    println!("{nodes} nodes: a tombstone is gone after {collected_ms} ms");
    assert!(collected_ms <= 3_000 + 2 * cluster.rotation_ms());
    ended_ms
}

/// The nodes that get a slot compare themselves with all others, one after the other.
#[test]
fn traffic_and_the_time_of_a_move_grow_linearly() {
    fix_hash_seed();
    let groups = std::env::var("HEADCOUNT_GROUPS").map_or(7, |it| it.parse().expect("a number"));
    let (few_ms, many_ms) = (measure(2), measure(groups));
    assert!(many_ms <= few_ms * groups as u64 / 2, "{few_ms} ms, then {many_ms} ms");
}
