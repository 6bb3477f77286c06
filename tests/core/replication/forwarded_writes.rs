//! What nodes forward so that commands on several keys are seen whole, and what that costs.

use crate::engines::mesh::{Mesh, Sent};
use crate::engines::{Node, at, settings};
use headcount_base::{KEY_SLOTS, key_slot};
use headcount_crdt::{Deadline, MemberDeadline};
use headcount_replication::message::{ControlMessage, KIND_BATCH, KIND_STATES};
use headcount_replication::{Packet, ReplicationSettings, Sender};
use headcount_store::{KeyRef, Keys, Missing, Mode, Scope, SlotSet};
use headcount_testkit::random::Random;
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
    let serves =
        |node: &&Node| node.engine.handles().slot_table.answers(key_slot(&name), Sender::Client);
    let mut nodes = mesh.nodes.iter().cycle().skip(turn % 11).take(mesh.nodes.len());
    if let Some(node) = nodes.find(serves) {
        let key = KeyRef::new(0, &name);
        let mut keys = node.keyspace.open(key, Mode::Exclusive, at(ms).wall_ms.get());
        let field = [(turn % 13) as u8];
        keys.edit_hash(key, Missing::Create, |hash| hash.add(&field, 1).is_ok()).expect("a hash");
    }
}

fn count_pair(node: &Node, ms: u64) {
    let pair = PAIR.map(|name| KeyRef::new(0, name));
    let mut keys = node.keyspace.open(Scope::Keys(&pair), Mode::Exclusive, at(ms).wall_ms.get());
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
        assert!(mesh.nodes.iter().all(|node| !node.engine.membership.slot_map().is_moving()));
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
        // A node waits a moment for the writer before it pulls from another one.
        let ms = ms + 2_000;
        mesh.run(ms - 2_000..ms + 500);
        assert_eq!(mesh.nodes[2].value(b"single", ms + 500), "200");

        mesh.cut(2, source, ms + 500);
        mesh.dial(2, 3, ms + 500).expect("it may come");
        mesh.nodes[2].count(PAIR[0], ms + 500);
        mesh.run(ms + 500..ms + 600);
        let values =
            |mesh: &Mesh| [PAIR[0], PAIR[1], b"single"].map(|it| mesh.nodes[3].value(it, ms));
        assert_eq!(values(&mesh), [""; 3], "the node cannot ask for the command yet");
        mesh.dial(3, 2, ms + 600).expect("it may come");
        let first = (ms + 600..ms + 700).step_by(5).find_map(|ms| {
            mesh.step(ms);
            Some(values(&mesh)).filter(|values| *values != [""; 3])
        });
        assert_eq!(first.expect("an answer"), ["2", "1", ""], "pulled from node {source}");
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
    let mut keys = node.keyspace.open(Scope::Keys(&all), Mode::Exclusive, at(ms).wall_ms.get());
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

#[test]
fn the_ties_of_a_shared_counter_take_no_more_bytes_on_nine_nodes_than_on_three() {
    let [few, many] = [3, 9].map(|nodes| {
        let (mut mesh, mut ties) = (start(&vec!["main"; nodes], 1 << 20), Vec::new());
        for (turn, ms) in (BEGUN_MS..BEGUN_MS + 300).step_by(5).enumerate() {
            for (at, node) in mesh.nodes.iter().enumerate() {
                let name = ((turn + at) % nodes) as u8;
                count_with_token(node, &[name], |keys, key, _| keys.add(key, 1).is_ok(), ms);
            }
            ties.extend(mesh.step_and_list(ms).iter().filter_map(|sent| match sent.message()? {
                ControlMessage::Gossip(it) => {
                    matches!(Packet::read(&it), Packet::Ties(_)).then_some(it.len())
                }
                _ => None,
            }));
        }
        ties.iter().sum::<usize>() / ties.len()
    });
    assert!(many <= few, "{few} bytes with 3 nodes, {many} with 9");
}

/// Node 2 names only the batch of node 1, which needs that of node 0 in turn.
#[test]
fn a_command_is_whole_although_only_another_needed_batch_names_it() {
    for unreached in [&[0][..], &[1], &[0, 1]] {
        let mut mesh = start(&["main"; 4], 1 << 20);
        unreached.iter().for_each(|node| mesh.cut(3, *node, BEGUN_MS));
        let mut seen = [0; 4];
        for (turn, ms) in (BEGUN_MS..BEGUN_MS + 500).step_by(5).enumerate() {
            if turn < 3 {
                let count: Count = |keys, key, _| keys.add(key, 1).is_ok();
                count_with_token(&mesh.nodes[turn], &[turn as u8, 3], count, ms);
            }
            mesh.step(ms);
            seen = [0, 1, 2, 3].map(|key| mesh.nodes[3].value(&[key], ms).parse().unwrap_or(0));
            assert_eq!(seen[..3].iter().sum::<u8>(), seen[3], "without {unreached:?}: {seen:?}");
        }
        assert_eq!(seen, [1, 1, 1, 3]);
    }
}

/// Counter cells would grow with the nodes, so the shared key is a set.
#[test]
fn commands_on_a_shared_key_cost_each_peer_about_the_same_however_many_nodes_there_are() {
    let add: Count = |keys, key, ms| {
        let (member, deadline) = (ms.to_le_bytes(), MemberDeadline::Set(None));
        keys.edit_set(key, Missing::Create, |set| set.insert(&member, deadline)).is_ok()
    };
    let [few, many] = [3, 9].map(|nodes| {
        let write =
            |mesh: &Mesh, ms| count_with_token(&mesh.nodes[ms as usize / 5 % nodes], b"k", add, ms);
        run(&mut start(&vec!["main"; nodes], 1 << 20), BEGUN_MS..BEGUN_MS + 1_000, write)
            / (nodes - 1)
    });
    assert!(many <= few * 11 / 10, "{few} bytes with 3 nodes, {many} with 9");
}

/// Node 2 hears of the command through node 1, long before it hears from its writer.
#[test]
fn a_slow_or_broken_link_delays_the_writes_of_other_nodes_only_for_a_moment() {
    for is_broken in [false, true] {
        let mut mesh = start(&["main"; 3], 1 << 20);
        if is_broken {
            mesh.cut(0, 2, BEGUN_MS)
        } else {
            mesh.slow_down(0, 2, KIND_BATCH)
        }
        count_pair(&mesh.nodes[0], BEGUN_MS);
        mesh.run(BEGUN_MS..BEGUN_MS + 50);
        mesh.nodes[1].count(PAIR[0], BEGUN_MS + 50);
        let first = (BEGUN_MS + 50..BEGUN_MS + 400).step_by(50).find_map(|ms| {
            mesh.run(ms..ms + 50);
            Some(PAIR.map(|name| mesh.nodes[2].value(name, ms))).filter(|it| *it != [""; 2])
        });
        assert_eq!(first.expect("the writes"), ["2", "1"]);
    }
}

/// The keys of the commands do not fit into one answer, so no page can complete them.
#[test]
fn many_missed_commands_are_not_repeated_with_each_page() {
    let set: Count = |keys, key, ms| {
        let mut random = Random::new(ms, key.name.len() as u64);
        let value: Vec<u8> = (0..1_250).flat_map(|_| random.next().to_le_bytes()).collect();
        keys.set_string(key, &value, Deadline::Clear);
        true
    };
    let (mut mesh, ms) = (start(&["main"; 2], 4_000), BEGUN_MS + 2_000);
    mesh.cut_off(1, BEGUN_MS);
    run(&mut mesh, BEGUN_MS..ms, |mesh, ms| count_with_token(&mesh.nodes[0], b"k", set, ms));
    mesh.connect(0, 1, ms);
    let sent = run(&mut mesh, ms..ms + 3_000, |_, _| {});
    assert!((4_000_000..6_000_000).contains(&sent), "{sent} bytes for 4 MB");
}
