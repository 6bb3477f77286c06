//! Members that many nodes write in turn: what a write costs, and that a removal holds afterwards.

use crate::engines::mesh::{Mesh, Sent};
use crate::engines::{Node, at};
use headcount_crdt::MemberDeadline;
use headcount_replication::message::KIND_BATCH;
use headcount_store::{KeyRef, Keys, Missing, Mode};

const WINDOW_BYTES: usize = 20_000;

type Write = fn(&mut Keys<'_>, KeyRef<'_>, &[u8]);

const SADDEX: Write = |keys, key, name| {
    let deadline = MemberDeadline::Set(Some(keys.now_ms() + 600_000));
    keys.edit_set(key, Missing::Create, |it| it.insert(name, deadline)).expect("a set");
};
const SEXPIRE: Write = |keys, key, name| {
    SADDEX(keys, key, name);
    let deadline = MemberDeadline::Change(Some(keys.now_ms() + 700_000));
    keys.edit_set(key, Missing::Create, |it| it.insert(name, deadline)).expect("a set");
};
const SREM: Write = |keys, key, name| {
    assert_eq!(keys.edit_set(key, Missing::Create, |it| it.remove(name)), Ok(Some(true)));
};
const HSET: Write = |keys, key, name| {
    let deadline = MemberDeadline::Set(None);
    keys.edit_hash(key, Missing::Create, |it| it.set(name, b"x", deadline)).expect("a hash");
};
const ZADD: Write = |keys, key, name| {
    let score = keys.now_ms() as f64;
    keys.edit_sorted(key, Missing::Create, |it| it.write(name, score)).expect("a sorted set");
};
const EXPIREMEMBER: Write = |keys, key, name| {
    let at_ms = Some(keys.now_ms() + 600_000);
    keys.edit_sorted(key, Missing::Create, |it| it.set_deadline(name, at_ms))
        .expect("a sorted set");
};

struct Group {
    mesh: Mesh,
    ms: u64,
}

impl Group {
    fn start(nodes: usize) -> Group {
        let mut group = Group { mesh: Mesh::default(), ms: 0 };
        (1..=nodes as u32).for_each(|id| group.mesh.join(Node::new(id, id, WINDOW_BYTES), 0));
        group.rest(3_000);
        group
    }

    /// Lets time pass, and returns the bytes of the batches that are sent, before compression.
    fn rest(&mut self, ms: u64) -> usize {
        self.ms += ms;
        let sent = (self.ms - ms..self.ms).step_by(5).flat_map(|ms| self.mesh.step_and_list(ms));
        sent.filter(|it| it.frame.kind() == KIND_BATCH).map(|it| Sent::bytes(&it)).sum()
    }

    fn with_key<R>(&self, node: usize, act: impl FnOnce(&mut Keys<'_>, KeyRef<'_>) -> R) -> R {
        let (key, keyspace) = (KeyRef::new(0, b"online"), &self.mesh.nodes[node].keyspace);
        act(&mut keyspace.open(key, Mode::Exclusive, at(self.ms).wall_ms.get()), key)
    }

    fn write(&self, node: usize, write: Write, member: u16) {
        self.with_key(node, |keys, key| write(keys, key, &member.to_le_bytes()));
    }

    /// Writes member 0 on these nodes in turn, and returns the bytes of the batches.
    fn write_on(&mut self, nodes: impl IntoIterator<Item = usize>, write: Write) -> usize {
        let each = nodes.into_iter().map(|node| {
            self.write(node, write, 0);
            self.rest(10)
        });
        each.sum()
    }

    fn assert_removed(&self) {
        for node in 0..self.mesh.nodes.len() {
            let has = self.with_key(node, |keys, key| {
                keys.edit_set(key, Missing::Create, |it| it.remove(&[0, 0]))
            });
            assert_eq!(has, Ok(Some(false)), "on node {node}");
        }
    }
}

#[test]
fn a_write_takes_no_more_bytes_on_nine_nodes_than_on_three() {
    let writes = [("SADDEX", SADDEX), ("SEXPIRE", SEXPIRE), ("HSET", HSET), ("ZADD", ZADD)];
    for (name, write) in writes {
        // In the last case a batch has more writes than the collection has members.
        for (members, repeats) in [(2, 1), (200, 1), (200, 300)] {
            let [few, many] = [3, 9].map(|nodes| {
                let mut group = Group::start(nodes);
                (0..members).for_each(|member| group.write(0, write, member));
                let mut turn = |node| {
                    (0..2 * repeats).for_each(|count| group.write(node, write, count % 2));
                    group.rest(10)
                };
                let bytes: Vec<usize> = (0..27).map(|count| turn(count % nodes)).collect();
                bytes[18..].iter().sum::<usize>() / 9 / (nodes - 1)
            });
            assert!(many <= few * 21 / 20, "{name} on {members} members: {few}, then {many} bytes");
        }
    }
}

#[test]
fn a_score_with_a_deadline_takes_no_more_bytes_on_nine_nodes_than_on_three() {
    let [few, many] = [3, 9].map(|nodes| {
        let mut group = Group::start(nodes);
        let mut turn = |node| group.write_on([node], ZADD) + group.write_on([node], EXPIREMEMBER);
        let bytes: Vec<usize> = (0..27).map(|count| turn(count % nodes)).collect();
        bytes[26] / (nodes - 1)
    });
    assert!(many <= few * 21 / 20, "{few}, then {many} bytes");
}

#[test]
fn a_logout_holds_on_a_node_that_has_caught_up_by_a_round() {
    for (nodes, members) in [(2, 1), (3, 1), (6, 1), (3, 1_000)] {
        let mut group = Group::start(nodes);
        (0..members).for_each(|member| group.write(0, SADDEX, member));
        group.rest(100);
        group.mesh.cut_off(0, group.ms);
        group.write_on((0..nodes).rev(), SADDEX);
        // These batches push the others' heartbeats out of their windows.
        for _ in 0..1_000 {
            group.mesh.nodes[1..].iter().for_each(|node| node.count(b"other", group.ms));
            group.rest(5);
        }
        (1..nodes).for_each(|other| group.mesh.connect(0, other, group.ms));
        group.rest(3_000);
        group.write_on([0], SREM);
        group.assert_removed();
    }
}

#[test]
fn a_logout_holds_although_one_link_is_cut() {
    for order in [&[1, 2][..], &[1, 0, 2], &[1, 2, 3, 4, 5], &[2, 3, 1, 0, 4, 5]] {
        let mut group = Group::start(6);
        group.write_on(0..6, SADDEX);
        group.mesh.cut(0, 1, group.ms);
        group.write_on(order.iter().copied(), SADDEX);
        group.write_on([0], SREM);
        group.mesh.connect(0, 1, group.ms);
        group.rest(1_000);
        group.assert_removed();
    }
}

#[test]
fn a_score_replaces_all_concurrent_ones_on_every_node() {
    let mut group = Group::start(6);
    group.write(0, ZADD, 1);
    group.rest(100);
    (0..6).for_each(|node| group.write(node, ZADD, 0));
    group.rest(100);
    group.write_on([5], ZADD);
    group.rest(10_000);
    group.write_on([5], |keys, key, name| {
        keys.edit_sorted(key, Missing::Create, |it| it.remove(name)).expect("a sorted set");
    });
    group.write_on([5], |keys, key, name| {
        keys.edit_sorted(key, Missing::Create, |it| it.count_to(name, 1.0)).expect("a sorted set");
    });
    for node in 0..6 {
        let score = group.with_key(node, |keys, key| {
            keys.edit_sorted(key, Missing::Create, |it| it.score(&[0, 0]))
        });
        assert_eq!(score, Ok(Some(Some(1.0))), "on node {node}");
    }
}
