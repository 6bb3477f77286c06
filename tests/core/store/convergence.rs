//! Keyspaces that merge only what the others drain. After random commands of every kind all of them
//! have the same data and equal digests, and a single one shows what a node without peers shows.

use crate::support::collecting::Collecting;
use crate::support::commands::{Command, DATABASES, NAMES, commands};
use crate::support::drains::Drains;
use crate::support::mesh::{Mesh, START_MS};
use headcount_base::Replica;
use headcount_crdt::Deadline;
use headcount_store::{ChangeHistory, Digest, KeyRef, Keyspace, Mode, Scope, SlotSet};
use proptest::prelude::*;

#[derive(Clone, Debug)]
enum Step {
    Run {
        node: usize,
        command: Command,
    },
    Drain {
        node: usize,
    },
    Deliver {
        from: usize,
        to: usize,
        deltas: usize,
    },
    Wait {
        ms: u64,
    },
    Reclaim {
        node: usize,
    },
    /// Delivers everything, confirms deletions on every node, and has the chosen nodes collect
    /// it.
    Collect {
        nodes: [bool; 3],
    },
    /// Two nodes compare their digests and merge the states that differ.
    Compare {
        one: usize,
        other: usize,
    },
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let node = 0usize..3;
    let step = prop_oneof![
        20 => (node.clone(), commands(NAMES.len())).prop_map(|(node, command)| Step::Run { node, command }),
        6 => node.clone().prop_map(|node| Step::Drain { node }),
        8 => (node.clone(), node.clone(), 1usize..6)
            .prop_map(|(from, to, deltas)| Step::Deliver { from, to, deltas }),
        3 => (1u64..120).prop_map(|ms| Step::Wait { ms }),
        2 => node.clone().prop_map(|node| Step::Reclaim { node }),
        2 => any::<[bool; 3]>().prop_map(|nodes| Step::Collect { nodes }),
        1 => (node.clone(), node).prop_map(|(one, other)| Step::Compare { one, other }),
    ];
    prop::collection::vec(step, 1..60)
}

fn run(steps: &[Step]) -> Result<(), TestCaseError> {
    let mut mesh = Mesh::new();
    for step in steps {
        mesh.now_ms += 1;
        match step {
            Step::Run { node, command } => command.run(&mesh.nodes[*node], mesh.now_ms),
            Step::Drain { node } => mesh.drain(*node),
            Step::Deliver { from, to, deltas } => mesh.deliver(*from, *to, *deltas),
            Step::Wait { ms } => mesh.now_ms += ms,
            Step::Reclaim { node } => mesh.check_counts(*node)?,
            Step::Collect { nodes } => mesh.collect(nodes),
            Step::Compare { one, other } => mesh.compare(*one, *other),
        }
    }
    mesh.purge_expired();
    (0..3).try_for_each(|node| mesh.check_counts(node))?;
    mesh.check_equal()
}

/// Returns what users see: DEBUG DIGEST, and the deadline of each key.
fn seen(node: &Keyspace, now_ms: u64) -> (Digest, Vec<Option<Option<u64>>>) {
    let keys = (0..DATABASES).flat_map(|db| NAMES.map(|name| KeyRef::new(db, name)));
    let deadline = |key| {
        let scope = node.open(key, Mode::Exclusive, now_ms);
        scope.deadline(key).expect("a look")
    };
    let deadlines = keys.map(deadline).collect();
    (node.open(Scope::All(&[]), Mode::Shared, now_ms).digester().digest(), deadlines)
}

fn run_alone(commands: &[(Command, u64)]) -> Result<(), TestCaseError> {
    let me = Replica { node: 1, epoch: 1 };
    let node = |history| Keyspace::new(DATABASES, me, history, START_MS);
    let (alone, with_peers) = (node(ChangeHistory::None), node(ChangeHistory::Replicated));
    let mut now_ms = START_MS;
    for (command, wait_ms) in commands {
        now_ms += wait_ms;
        command.run(&alone, now_ms);
        command.run(&with_peers, now_ms);
        prop_assert_eq!(seen(&alone, now_ms), seen(&with_peers, now_ms));
        if *wait_ms > 30 {
            with_peers.expirer().expire(now_ms, 10_000);
            let (gc_cycle, keys) = with_peers.close_gc_cycle(now_ms);
            let ended = with_peers.collect(&keys, gc_cycle, now_ms, now_ms);
            with_peers.collector().drop_stable(&ended, now_ms);
            prop_assert_eq!(seen(&alone, now_ms), seen(&with_peers, now_ms));
        }
    }
    Ok(())
}

proptest! {
    #[test]
    fn a_node_with_peers_shows_what_a_node_alone_shows(
        commands in prop::collection::vec((commands(1), 0u64..40), 1..60)
    ) {
        run_alone(&commands)?;
    }

    #[test]
    fn nodes_that_hear_of_all_deltas_hold_the_same(steps in steps()) {
        run(&steps)?;
    }
}

/// A peer that compares a few hash slots must not make this node go through all of its keys in one
/// step.
#[test]
fn a_page_is_bounded_by_what_was_looked_at() {
    let node = Keyspace::new(1, Replica { node: 1, epoch: 1 }, ChangeHistory::Replicated, START_MS);
    for n in 0..20_000u32 {
        let name = n.to_le_bytes();
        let key = KeyRef::new(0, &name);
        let mut keys = node.open(key, Mode::Exclusive, START_MS);
        let ends = if n % 2 == 0 { Deadline::At(START_MS + 10) } else { Deadline::Clear };
        keys.set_string(key, b"", ends);
    }
    node.drain_states(START_MS, &mut |_| {});
    let one = SlotSet::from_iter([7]);
    let mut pages = 0;
    let mut cursor = Some(0);
    while let Some(from) = cursor {
        cursor = node.digests().walk(0, &one, from, 1_000, START_MS + 20, &mut |_, _| {});
        pages += 1;
    }
    assert!((20..40).contains(&pages), "{pages}");
}

/// Whichever nodes write a session and renew it, none of them needs the whole key for that.
#[test]
fn sessions_of_several_nodes_stay_small() {
    let mut mesh = Mesh::new();
    let key = KeyRef::new(0, NAMES[0]);
    let largest = |mesh: &Mesh| {
        let keys = mesh.nodes.iter().map(|node| node.open(key, Mode::Exclusive, mesh.now_ms));
        keys.map(|keys| keys.memory_bytes(key).expect("it is held")).max().flatten()
    };
    let mut keys = mesh.nodes[0].open(key, Mode::Exclusive, mesh.now_ms);
    keys.set_string(key, b"a session", Deadline::Clear);
    drop(keys);
    mesh.spread();
    assert!(largest(&mesh) <= Some(80), "{:?} bytes", largest(&mesh));
    for node in [1, 2, 0] {
        let expires_at_ms = mesh.now_ms + 60_000 + node as u64;
        let mut keys = mesh.nodes[node].open(key, Mode::Exclusive, mesh.now_ms);
        assert!(keys.set_deadline(key, Some(expires_at_ms)));
        drop(keys);
        mesh.spread();
        assert!(largest(&mesh) <= Some(130), "{:?} bytes", largest(&mesh));
    }
}

/// A node that has dropped its part of a limit does not know when that part was created.
#[test]
fn nodes_agree_on_a_limit_of_which_one_part_has_ended() {
    let mut mesh = Mesh::new();
    Command::Hold((0, 0), 1, 1).run(&mesh.nodes[0], mesh.now_ms);
    mesh.now_ms += 1;
    Command::Take((0, 0), 1, 1).run(&mesh.nodes[1], mesh.now_ms);
    mesh.now_ms += 5;
    mesh.purge_expired();
    mesh.check_equal().expect("equal digests");
}

/// Only one node has collected the deleted key, and with it the write that removed its deadline.
#[test]
fn nodes_agree_on_a_limit_in_place_of_a_deleted_key_that_had_a_deadline() {
    let mut mesh = Mesh::new();
    Command::Set((0, 0), "5", Some(5)).run(&mesh.nodes[2], mesh.now_ms);
    mesh.now_ms += 3;
    Command::Delete((0, 0)).run(&mesh.nodes[2], mesh.now_ms);
    for collecting in [[false, true, false], [true, false, false], [true, false, false]] {
        mesh.now_ms += 1;
        mesh.collect(&collecting);
    }
    mesh.now_ms += 1;
    Command::Hold((0, 1), 1, 1).run(&mesh.nodes[0], mesh.now_ms);
    Command::Copy((0, 1), (0, 0)).run(&mesh.nodes[0], mesh.now_ms);
    mesh.purge_expired();
    mesh.check_equal().expect("equal digests");
}
