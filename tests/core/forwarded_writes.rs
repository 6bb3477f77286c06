//! What nodes forward so that commands on several keys are seen whole, and what that costs.

use crate::engines::mesh::{Mesh, Sent};
use crate::engines::{Node, at, settings};
use headcount_base::{KEY_SLOTS, key_slot};
use headcount_crdt::MemberDeadline;
use headcount_replication::message::{KIND_BATCH, KIND_STATES};
use headcount_replication::{ReplicationSettings, Sender};
use headcount_store::{KeyRef, Keys, Missing, Mode, Scope, SlotSet};
use std::ops::Range;

/// By this time the rounds with which nodes begin have ended.
const BEGUN_MS: u64 = 3_000;
const PAIR: [&[u8]; 2] = [b"{pair}a", b"{pair}b"];

fn start(groups: &[&str], window_bytes: usize) -> Mesh {
    let mut mesh = Mesh::default();
    for (node, group) in (1..).zip(groups) {
        let group = (*group).to_owned();
        let settings =
            ReplicationSettings { group, window_bytes, survives: true, ..settings(node, node) };
        mesh.join(Node::with(settings, 0), 0);
    }
    run(&mut mesh, 0..BEGUN_MS, |_, _| {});
    mesh
}

/// Calls `act` every 5 ms, and returns the bytes of the batches and answers that the nodes send.
/// As with a log, nodes confirm what they have once a second.
fn run(mesh: &mut Mesh, times_ms: Range<u64>, act: impl Fn(&Mesh, u64)) -> usize {
    let has_states = |sent: &&Sent| [KIND_BATCH, KIND_STATES].contains(&sent.frame.kind());
    let step = |ms| {
        act(mesh, ms);
        if ms % 1_000 == 0 {
            mesh.nodes.iter_mut().for_each(|node| drop(node.persist(&[])));
        }
        mesh.step_and_list(ms).iter().filter(has_states).map(Sent::bytes).sum::<usize>()
    };
    times_ms.step_by(5).map(step).sum()
}

/// Increments a field of one of 300 hashes, on a node that serves it.
fn count_in_hash(mesh: &Mesh, ms: u64) {
    let turn = ms as usize / 5;
    let name = format!("hash:{}", turn * 7 % 300).into_bytes();
    let serves = |node: &&Node| node.engine.slot_table().answers(key_slot(&name), Sender::Client);
    let mut nodes = mesh.nodes.iter().cycle().skip(turn % 11).take(mesh.nodes.len());
    if let Some(node) = nodes.find(serves) {
        let key = KeyRef::new(0, &name);
        let mut keys = node.keyspace.open(key, Mode::Exclusive, at(ms).wall_ms);
        let field = [(turn % 13) as u8];
        keys.edit_hash(key, Missing::Create, |hash| hash.add(&field, 1).is_ok()).expect("a hash");
    }
}

fn count_pair(node: &Node, ms: u64) {
    let pair = PAIR.map(|name| KeyRef::new(0, name));
    let mut keys = node.keyspace.open(Scope::Keys(&pair), Mode::Exclusive, at(ms).wall_ms);
    pair.into_iter().for_each(|key| assert!(keys.add(key, 1).is_ok()));
}

/// The target nodes pull the hashes, and write to them before all members have confirmed them.
#[test]
fn keys_that_were_only_pulled_together_are_not_forwarded() {
    let mut mesh = start(&["main", "main", "b", "b", "c", "c"], 1 << 20);
    let (mut ms, mut moving) = (BEGUN_MS + 2_000, 0);
    let resting = run(&mut mesh, BEGUN_MS..ms, count_in_hash);
    for (group, first) in [("b", 0), ("c", 1)] {
        let slots: SlotSet = (0..KEY_SLOTS as u16).filter(|slot| slot / 8_192 == first).collect();
        let node = &mut mesh.nodes[0];
        node.engine.assign_slots(&node.keyspace, &slots, group, at(ms)).expect("no move");
        moving += run(&mut mesh, ms..ms + 1_000, count_in_hash);
        assert!(mesh.nodes.iter().all(|node| !node.engine.slot_map().is_moving()));
        ms += 1_000;
    }
    assert!(moving < 5 * resting, "{moving} bytes with moves, {resting} without");
}

/// Node 2 pulls the command from its writer or from node 1. Node 3 hears only of node 2.
#[test]
fn a_command_that_was_pulled_is_forwarded_whole_and_alone() {
    for source in [0, 1] {
        let mut mesh = start(&["main"; 4], 4_000);
        [2, 3].into_iter().for_each(|node| mesh.cut_off(node, BEGUN_MS));
        count_pair(&mesh.nodes[0], BEGUN_MS);
        // These batches push the command out of the window.
        let ms = BEGUN_MS + 1_000;
        run(&mut mesh, BEGUN_MS..ms, |mesh, ms| mesh.nodes[0].count(b"single", ms));
        mesh.connect(2, source, ms);
        mesh.run(ms..ms + 500);
        assert_eq!(mesh.nodes[2].value(b"single", ms + 500), "200");

        mesh.dial(2, 3, ms + 500).expect("it may come");
        mesh.nodes[2].count(PAIR[0], ms + 500);
        mesh.run(ms + 500..ms + 600);
        let values = [PAIR[0], PAIR[1], b"single"].map(|name| mesh.nodes[3].value(name, ms + 600));
        assert_eq!(values, ["2", "1", ""], "pulled from node {source}");
    }
}

/// Only a third node that keeps the keys can see half of a command.
#[test]
fn a_group_of_two_forwards_nothing() {
    let sent = |groups: &[&str]| {
        let mut mesh = start(groups, 1 << 20);
        run(&mut mesh, BEGUN_MS..BEGUN_MS + 500, |mesh, ms| {
            count_pair(&mesh.nodes[0], ms);
            mesh.nodes[1].count(PAIR[0], ms);
        })
    };
    assert_eq!(sent(&["main", "main", "b", "b", "b"]), sent(&["main", "main"]));
}

/// Counts in some keys and writes a token in one command, as ONCE does.
fn count_with_token(node: &Node, names: &[u8], count: Count, ms: u64) {
    let token = format!("token:{names:?}:{ms}");
    let all = names.chunks(1).chain([token.as_bytes()]).map(|name| KeyRef::new(0, name));
    let all: Vec<_> = all.collect();
    let mut keys = node.keyspace.open(Scope::Keys(&all), Mode::Exclusive, at(ms).wall_ms);
    all.iter().for_each(|key| assert!(count(&mut keys, *key, ms)));
}

type Count = fn(&mut Keys<'_>, KeyRef<'_>, u64) -> bool;

/// Each node counts in a key of its own, and a single command writes to all these keys.
#[test]
fn forwarding_ends_when_nodes_no_longer_share_keys() {
    let kinds: [Count; 3] = [
        |keys, key, _| keys.add(key, 1).is_ok(),
        |keys, key, _| keys.edit_hash(key, Missing::Create, |it| it.add(b"f", 1).is_ok()).is_ok(),
        |keys, key, ms| {
            let (member, deadline) = ([ms as u8 % 7], MemberDeadline::Set(None));
            keys.edit_set(key, Missing::Create, |set| set.insert(&member, deadline)).is_ok()
        },
    ];
    let percentages = kinds.map(|count| {
        let (mut mesh, names) = (start(&["main"; 5], 1 << 20), b"abcde");
        let apart = |mesh: &Mesh, ms| {
            let writers = mesh.nodes.iter().zip(names.chunks(1));
            writers.for_each(|(node, name)| count_with_token(node, name, count, ms));
        };
        let before = run(&mut mesh, BEGUN_MS..BEGUN_MS + 200, apart);
        count_with_token(&mesh.nodes[0], names, count, BEGUN_MS + 200);
        run(&mut mesh, BEGUN_MS + 200..BEGUN_MS + 400, apart);
        100 * run(&mut mesh, BEGUN_MS + 400..BEGUN_MS + 600, apart) / before
    });
    assert!(percentages.iter().all(|it| *it < 150), "{percentages:?} % of the bytes before");
}
