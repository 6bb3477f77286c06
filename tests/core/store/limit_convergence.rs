//! Batches alone make the nodes agree on a limit, although each node drops a name as soon as it
//! has expired there.

use crate::random::Random;
use crate::support::mesh::Mesh;
use headcount_base::limit::LimitRequest;
use headcount_store::{KeyRef, Mode};

const NODES: usize = 3;
const SHORT_MS: u64 = 100;
const LONG_MS: u64 = 10_000;

#[derive(Clone, Copy, Debug)]
enum Step {
    Take {
        node: usize,
        name: Option<&'static str>,
        amount: u64,
        period_ms: u64,
    },
    Delete {
        node: usize,
    },
    Send {
        from: usize,
        to: usize,
    },
    /// Lets a short period pass.
    Wait,
}

fn random_step(random: &mut Random) -> Step {
    let node = random.index(NODES);
    match random.below(12) {
        0..5 => {
            let name = random.pick(&[Some("tv"), Some("tv"), Some("tv"), Some("phone"), None]);
            let period_ms = random.pick(&[SHORT_MS, 2 * SHORT_MS, LONG_MS]);
            Step::Take { node, name, amount: random.between(name.is_none().into(), 5), period_ms }
        }
        5 => Step::Delete { node },
        6..10 => Step::Send { from: node, to: (node + 1 + random.index(NODES - 1)) % NODES },
        _ => Step::Wait,
    }
}

fn run(mesh: &mut Mesh, key: KeyRef<'_>, step: Step) {
    mesh.now_ms += 1;
    let open = |node: usize| mesh.nodes[node].open(key, Mode::Exclusive, mesh.now_ms);
    match step {
        Step::Take { node, name, amount, period_ms } => {
            let (mut keys, name) = (open(node), name.map(str::as_bytes));
            let request = LimitRequest { max: 1_000, period_ms, amount, is_forced: false };
            let usage = keys.limit_usage(key, name).expect("a limit");
            keys.take_from_limit(key, &request, name, &usage).expect("a limit");
        }
        Step::Delete { node } => _ = open(node).delete(key),
        Step::Send { from, to } => mesh.deliver(from, to, usize::MAX),
        Step::Wait => mesh.now_ms += SHORT_MS,
    }
    (0..NODES).for_each(|node| mesh.drain(node));
}

/// Runs the steps and delivers all batches. Checks that the nodes show the same, and send nothing
/// more. Their states may differ in what DEL has reset of amounts that have expired.
fn check(mesh: &mut Mesh, name: &str, steps: &[Step]) {
    let key = KeyRef::new(0, name.as_bytes());
    steps.iter().for_each(|step| run(mesh, key, *step));
    (0..NODES).for_each(|_| mesh.spread());
    assert!(mesh.nodes.iter().all(|node| !node.has_dirty()), "{steps:?}");
    for later_ms in [0, SHORT_MS, SHORT_MS] {
        mesh.now_ms += later_ms;
        let [first, others @ ..] = mesh.nodes.each_ref().map(|node| {
            node.purge_in_steps(key, mesh.now_ms);
            node.open(key, Mode::Exclusive, mesh.now_ms).limit_report(key).expect("a limit")
        });
        others.iter().for_each(|other| assert_eq!(*other, first, "{steps:?}"));
    }
}

fn take(node: usize, period_ms: u64) -> Step {
    Step::Take { node, name: Some("tv"), amount: 3, period_ms }
}

fn send(from: usize, to: usize) -> Step {
    Step::Send { from, to }
}

#[test]
fn a_node_that_has_dropped_a_later_reservation_does_not_keep_the_earlier_one() {
    let steps = [take(0, LONG_MS), take(1, SHORT_MS), send(1, 2), Step::Wait, send(0, 2)];
    check(&mut Mesh::new(), "limit", &steps);
}

#[test]
fn a_deleted_reservation_does_not_come_back_when_a_shorter_one_has_expired() {
    for deleter in [0, 1] {
        let (mut mesh, key) = (Mesh::new(), KeyRef::new(0, b"limit"));
        let delete = Step::Delete { node: deleter };
        for step in
            [take(0, LONG_MS), send(0, 1), send(0, 2), delete, take(deleter, SHORT_MS), Step::Wait]
        {
            run(&mut mesh, key, step);
        }
        let (node, stale) = (&mesh.nodes[deleter], mesh.nodes[2].states().get(0, key.name));
        node.merge_delta(0, key.name, &stale.expect("a limit"), mesh.now_ms);
        assert_eq!(node.open(key, Mode::Exclusive, mesh.now_ms).limit_report(key), Ok(None));

        (0..3).for_each(|_| mesh.collect(&[true; NODES]));
        assert!(
            mesh.nodes.iter().all(|node| node.loader().entries(0) == 0),
            "the tombstones are collected"
        );
    }
}

/// The mesh checks that each merge reports its change, which WATCH needs.
#[test]
fn removing_the_write_that_kept_a_name_is_a_change() {
    let steps =
        [take(0, LONG_MS), take(2, SHORT_MS), send(0, 2), Step::Wait, Step::Delete { node: 0 }];
    check(&mut Mesh::new(), "limit", &steps);
}

#[test]
fn nodes_agree_on_a_limit_without_comparing_it() {
    let mut mesh = Mesh::new();
    for seed in 0..500 * u64::from(crate::seeds::effort()) {
        let mut random = Random::new(seed, 0);
        let steps: Vec<Step> = (0..8 + seed % 16).map(|_| random_step(&mut random)).collect();
        check(&mut mesh, &format!("limit:{seed}"), &steps);
    }
}
