//! After a thousand restarts and replacements, memory and bytes are at most twice what they were.

use super::counts::{Count, SHAPES, Shape, Verb};
use super::{feeds, start, wait, wait_for_all};
use crate::life::cluster::{Conditions, SimulatedCluster};
use headcount_store::{End, KeyRef, Keys, MemberDeadline, Missing};
use headcount_testkit::life::{Cluster, Fault, NODES};

/// The number of counts of each shape, and of other keys of each kind.
const KEYS: usize = 6;
const CRASHES: &[&[Fault]] = &[&[Fault::Kill, Fault::Start], &[Fault::Kill, Fault::Replace]];

#[derive(Clone, Copy, Debug)]
enum Workload {
    Counts(Shape),
    Heartbeats,
    Profiles,
    LastSeen,
    Queues,
    Feeds,
}

impl Workload {
    fn all() -> impl Iterator<Item = Workload> {
        use Workload::{Counts, Feeds, Heartbeats, LastSeen, Profiles, Queues};
        SHAPES.into_iter().map(Counts).chain([Heartbeats, Profiles, LastSeen, Queues, Feeds])
    }

    fn key(self, number: usize) -> String {
        match self {
            Workload::Counts(shape) => Count(shape, number).key(),
            _ => format!("{self:?}:{}", number / 3),
        }
    }

    fn run(self, cluster: &mut SimulatedCluster, node: usize) {
        for number in 0..KEYS {
            let served = match self {
                Workload::Counts(shape) => {
                    Count(shape, number).run(cluster, node, Verb::Increment).map(drop)
                }
                _ => cluster.with_key(node, &self.key(number), |keys, key| {
                    self.write(keys, key, &[number as u8])
                }),
            };
            served.expect("a node that serves clients");
        }
        wait(cluster, 10);
    }

    fn write(self, keys: &mut Keys<'_>, key: KeyRef<'_>, name: &[u8]) {
        let (new, now_ms) = (Missing::Create, keys.now_ms());
        let written = match self {
            Workload::Heartbeats => keys.edit_set(key, new, |it| {
                _ = it.insert(name, MemberDeadline::Set(Some(now_ms + 600_000)))
            }),
            Workload::Profiles => {
                keys.edit_hash(key, new, |it| _ = it.set(name, b"value", MemberDeadline::Set(None)))
            }
            Workload::LastSeen => keys.edit_sorted(key, new, |it| it.write(name, now_ms as f64)),
            Workload::Feeds => {
                feeds::add(keys, key);
                feeds::consume(keys, key, 5);
                return;
            }
            _ => keys.edit_list(key, new, |it| {
                it.push(End::Right, b"a task");
                if it.len() > 5 {
                    it.pop(End::Left);
                }
            }),
        };
        written.expect("the right type");
    }

    /// The memory of a key, and the bytes that some writes send and log.
    fn measure(self, cluster: &mut SimulatedCluster) -> [u64; 3] {
        let before = cluster.usage().expect("the nodes run");
        (0..300).for_each(|turn| self.run(cluster, turn % NODES));
        wait(cluster, 5_000);
        let after = cluster.usage().expect("the nodes run");
        let memory = |node| {
            cluster.with_key(node, &self.key(0), |keys, key| keys.memory_bytes(key).ok()?)?
        };
        let memory = (0..NODES).filter_map(memory).max().expect("the key");
        [memory as u64, after.peer_bytes - before.peer_bytes, after.disk_bytes - before.disk_bytes]
    }
}

/// The results of [`Workload::measure`] for all workloads, and the memory of the nodes after it.
struct Costs {
    workloads: Vec<[u64; 3]>,
    allocated: u64,
}

impl Costs {
    fn measure(cluster: &mut SimulatedCluster) -> Costs {
        let workloads = Workload::all().map(|it| it.measure(cluster)).collect();
        Costs { workloads, allocated: cluster.usage().expect("the nodes run").allocated_bytes }
    }

    fn assert_at_most(&self, percent: u64, of: &Costs) {
        let mut complaints = Vec::new();
        for (workload, (own, of)) in Workload::all().zip(self.workloads.iter().zip(&of.workloads)) {
            println!("{workload:?}: {own:?}, against {of:?}");
            let is_dear = own.iter().zip(of).any(|(own, of)| 100 * own > percent * of);
            complaints.extend(is_dear.then_some(workload));
        }
        println!("allocated: {}, against {}", self.allocated, of.allocated);
        assert!(complaints.is_empty(), "{complaints:?}");
        assert!(self.allocated <= of.allocated * percent / 100);
    }
}

/// Applies the faults in turns, after each of which the node writes to all keys. Returns the costs
/// before and after that.
fn age(turns: usize, faults: &[&[Fault]], pause_ms: u64) -> (Costs, Costs) {
    let cluster = &mut start(Conditions::default());
    let fresh = Costs::measure(cluster);
    for (turn, faults) in faults.iter().cycle().take(turns).enumerate() {
        cluster.sync(turn % NODES);
        faults.iter().for_each(|it| cluster.apply(*it, turn % NODES).expect("the nodes run"));
        wait_for_all(cluster);
        Workload::all().for_each(|it| it.run(cluster, turn % NODES));
        wait(cluster, pause_ms);
    }
    wait(cluster, 60_000);
    let aged = Costs::measure(cluster);
    for (shape, node) in SHAPES.into_iter().zip((0..NODES).cycle()) {
        assert_eq!(Count(shape, 0).run(cluster, node, Verb::Read), Some(Some(600 + turns as i64)));
    }
    (fresh, aged)
}

#[test]
fn a_thousand_crashes_and_replacements_at_most_double_the_costs() {
    let (fresh, aged) = age(1_000, CRASHES, 2_000);
    aged.assert_at_most(200, &fresh);
}

/// The writers add up before they are folded, and the keys have to give that memory back.
#[test]
fn faults_in_quick_succession_at_most_double_the_costs() {
    let (fresh, aged) = age(100, CRASHES, 200);
    aged.assert_at_most(200, &fresh);
}

/// A second measurement sends up to a quarter more than the first even without any fault. So the
/// comparison is with a cluster of the same age that has never restarted.
#[test]
fn clean_restarts_cost_nothing() {
    let (_, restarted) = age(30, &[&[Fault::Restart]], 2_000);
    let (_, undisturbed) = age(30, &[&[]], 2_000);
    restarted.assert_at_most(105, &undisturbed);
}
