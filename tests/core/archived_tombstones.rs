//! A node is cut off while the others are catching up with it, and is removed. What they had
//! received of it and have deleted since must not come back with it.

use crate::engines::mesh::Mesh;
use crate::engines::{Node, at};
use headcount_base::{NodeId, Stamp};
use headcount_crdt::{Deadline, MemberDeadline};
use headcount_replication::message::KIND_CONTROL;
use headcount_store::{End, KeyRef, Keys, Missing, Mode, Scope, TOKENS};

/// The node that is removed.
const LOST: usize = 2;
const LASTING: MemberDeadline = MemberDeadline::Set(None);

/// Writes an element or adds an amount, and returns the size or the sum afterwards.
type Write = fn(&mut Keys<'_>, KeyRef<'_>, u8) -> i64;
type Removal = fn(&mut Keys<'_>, KeyRef<'_>);

const INCR: Write = |keys, key, _| keys.add(key, 1).expect("a counter");
const HINCRBY: Write = |keys, key, _| {
    edited(keys.edit_hash(key, Missing::Create, |it| it.add(&[1], 1).expect("a counter")))
};
const ZINCRBY: Write = |keys, key, _| {
    edited(keys.edit_sorted(key, Missing::Create, |it| {
        let score = it.score(&[1]).unwrap_or(0.0) + 1.0;
        it.count_to(&[1], score);
        score as i64
    }))
};
const SADD: Write = |keys, key, name| {
    edited(keys.edit_set(key, Missing::Create, |it| it.insert(&[name], LASTING)));
    edited(keys.set(key)).iter().count() as i64
};
const HSET: Write = |keys, key, name| {
    edited(keys.edit_hash(key, Missing::Create, |it| it.set(&[name], b"x", LASTING)));
    edited(keys.hash(key)).fields().len() as i64
};
const RPUSH: Write = |keys, key, element| {
    edited(keys.edit_list(key, Missing::Create, |it| {
        it.push(End::Right, &[element]);
        it.len() as i64
    }))
};
const SETBIT: Write = |keys, key, offset| {
    keys.put_bits(key, [(offset.into(), true)].into_iter()).expect("a string");
    (0..8).filter(|offset| keys.bit(key, *offset) == Ok(Some(true))).count() as i64
};

const DEL: Removal = |keys, key| assert!(keys.delete(key));
const EXPIRE: Removal = |keys, key| assert!(keys.set_deadline(key, Some(keys.now_ms() + 100)));

fn edited<R, E: std::fmt::Debug>(result: Result<Option<R>, E>) -> R {
    result.expect("the right type").expect("a key")
}

struct Group {
    mesh: Mesh,
    ms: u64,
}

impl Group {
    fn start() -> Group {
        let mut group = Group { mesh: Mesh::default(), ms: 0 };
        (1..=3).for_each(|id| group.mesh.join(Node::new(id, id, 2_000), 0));
        group.rest(3_000);
        group
    }

    /// Node 0 gets the next batches of the lost node, and cannot ask for those that it has missed.
    fn with_gap() -> Group {
        let mut group = Group::start();
        group.mesh.cut_off(LOST, group.ms);
        for _ in 0..100 {
            group.mesh.nodes[LOST].count(b"other", group.ms);
            group.rest(50);
        }
        group.mesh.connect(LOST, 0, group.ms);
        group.mesh.slow_down(0, LOST, KIND_CONTROL);
        group.rest(100);
        group
    }

    fn with_archive() -> Group {
        let mut group = Group::with_gap();
        group.on(LOST, |keys, key| INCR(keys, key, 0));
        group.mesh.cut_off(LOST, group.ms);
        group.on(0, DEL);
        group.forget();
        assert_eq!(group.archives().len(), 1);
        group
    }

    fn rest(&mut self, ms: u64) {
        self.mesh.run(self.ms..self.ms + ms);
        self.ms += ms;
    }

    fn on<R>(&mut self, node: usize, act: impl FnOnce(&mut Keys<'_>, KeyRef<'_>) -> R) -> R {
        let (key, keyspace) = (KeyRef::new(0, b"k"), &self.mesh.nodes[node].keyspace);
        let result = act(&mut keyspace.open(key, Mode::Exclusive, at(self.ms).wall_ms.get()), key);
        self.rest(100);
        result
    }

    fn forget(&mut self) {
        assert!(self.mesh.nodes[0].engine.administration().forget(NodeId::new(LOST as u32 + 1)));
        self.rest(15_000);
    }

    fn rejoin(&mut self) {
        self.rest(15_000);
        assert_eq!(self.mesh.nodes[1].tombstones(self.ms), 0);
        assert!(self.mesh.dial(LOST, 1, self.ms).is_err());
        (0..LOST).for_each(|member| self.mesh.connect(LOST, member, self.ms));
        self.rest(5_000);
        assert_eq!(self.archives().len(), 0);
    }

    fn archives(&self) -> Vec<Vec<u8>> {
        let keys =
            self.mesh.nodes[0].keyspace.open(Scope::Scan, Mode::Shared, at(self.ms).wall_ms.get());
        keys.listing().scan(TOKENS, 0, 100_000, &mut |_, _| true).names
    }
}

/// The members remove the first write of the lost node, before or after they remove the node. They
/// have never received its `later` writes, which have to count.
fn assert_stays_removed(name: &str, write: Write, removal: Removal) {
    for (is_early, later) in [(true, 0), (true, 1), (false, 0), (false, 1)] {
        let mut group = Group::with_gap();
        group.on(LOST, |keys, key| write(keys, key, 1));
        group.mesh.cut_off(LOST, group.ms);
        (0..later).for_each(|_| _ = group.on(LOST, |keys, key| write(keys, key, 2)));
        if is_early {
            group.on(0, removal);
            group.forget();
        } else {
            group.forget();
            group.on(1, removal);
        }
        group.rejoin();
        let results = [0, 1, 2].map(|at| group.on(at, |keys, key| write(keys, key, 3 + at as u8)));
        assert_eq!(results, [1, 2, 3].map(|it| it + later), "{name}, early: {is_early}");
        assert_eq!(group.mesh.nodes[1].value(b"other", group.ms), "100");
    }
}

const WRITES: [(&str, Write); 7] = [
    ("INCR", INCR),
    ("HINCRBY", HINCRBY),
    ("ZINCRBY", ZINCRBY),
    ("SADD", SADD),
    ("HSET", HSET),
    ("RPUSH", RPUSH),
    ("SETBIT", SETBIT),
];

#[test]
fn a_deleted_key_stays_deleted() {
    WRITES.into_iter().for_each(|(name, write)| assert_stays_removed(name, write, DEL));
}

#[test]
fn an_expired_key_stays_expired() {
    WRITES.into_iter().for_each(|(name, write)| assert_stays_removed(name, write, EXPIRE));
}

#[test]
fn a_removed_element_stays_removed() {
    assert_stays_removed("SREM", SADD, |keys, key| {
        assert!(edited(keys.edit_set(key, Missing::Create, |it| it.remove(&[1]))));
    });
    assert_stays_removed("SEXPIRE", SADD, |keys, key| {
        let deadline = MemberDeadline::Change(Some(keys.now_ms() + 100));
        edited(keys.edit_set(key, Missing::Create, |it| it.insert(&[1], deadline)));
    });
    assert_stays_removed("HDEL", HINCRBY, |keys, key| {
        assert!(edited(keys.edit_hash(key, Missing::Create, |it| it.remove(&[1]))));
    });
    assert_stays_removed("HSET", HINCRBY, |keys, key| {
        edited(keys.edit_hash(key, Missing::Create, |it| it.set(&[1], b"0", LASTING)));
    });
    assert_stays_removed("SET", INCR, |keys, key| keys.set_string(key, b"0", Deadline::Clear));
    assert_stays_removed("LPOP", RPUSH, |keys, key| {
        assert!(edited(keys.edit_list(key, Missing::Create, |it| it.pop(End::Left))).is_some());
    });
}

#[test]
fn a_deleted_session_brings_back_neither_its_value_nor_its_deadline() {
    let mut group = Group::with_gap();
    group.on(LOST, |keys, key| keys.set_string(key, b"7", Deadline::At(keys.now_ms() + 600_000)));
    group.mesh.cut_off(LOST, group.ms);
    group.on(0, DEL);
    group.forget();
    group.on(0, |keys, key| INCR(keys, key, 0));
    group.rejoin();
    for ms in [group.ms, group.ms + 600_000] {
        assert_eq!(group.mesh.nodes[1].value(b"k", ms), "1");
    }
}

#[test]
fn nothing_is_archived_for_a_node_whose_batches_have_no_gap() {
    let mut group = Group::start();
    group.on(LOST, |keys, key| INCR(keys, key, 0));
    group.mesh.cut_off(LOST, group.ms);
    group.on(0, DEL);
    group.forget();
    assert_eq!(group.archives().len(), 0);
}

#[test]
fn the_archive_of_a_node_that_never_returns_expires() {
    let mut group = Group::with_archive();
    let after_days = [29, 2].map(|days| {
        group.ms += days * 24 * 3_600_000;
        group.rest(2_000);
        group.archives().len()
    });
    assert_eq!(after_days, [1, 0]);
}

#[test]
fn the_archive_gives_way_when_memory_is_full() {
    let mut group = Group::with_archive();
    group.mesh.nodes[1]
        .keyspace
        .memory
        .set(Some(headcount_store::MemoryUse { used_bytes: 1 << 30, max_bytes: 1 << 30 }));
    group.rest(2_000);
    assert_eq!(group.archives().len(), 0);
}

#[test]
fn a_node_that_dials_all_the_time_waits_until_its_archive_is_written() {
    let mut group = Group::with_gap();
    // Each batch has to fit into the window.
    for batch in 0..200 {
        group.on(LOST, |keys, key| {
            let add =
                |name| keys.edit_set(key, Missing::Create, |it| it.insert(&[batch, name], LASTING));
            assert!((0..20).map(add).all(edited));
        });
    }
    group.mesh.cut_off(LOST, group.ms);
    group.on(0, |keys, key| {
        let names = (0..200).flat_map(|batch| (0..20).map(move |name| [batch, name]));
        assert!(edited(
            keys.edit_set(key, Missing::Create, |it| { names }.all(|name| it.remove(&name)))
        ));
    });
    assert!(group.mesh.nodes[0].engine.administration().forget(NodeId::new(LOST as u32 + 1)));
    assert!((0..300).any(|_| {
        group.rest(50);
        !group.archives().is_empty()
    }));
    let refusals = (0..100).take_while(|_| {
        group.rest(50);
        group.mesh.dial(LOST, 0, group.ms).is_err()
    });
    assert!((2..100).contains(&refusals.count()));
    group.mesh.cut_off(LOST, group.ms);
    (0..LOST).for_each(|member| group.mesh.connect(LOST, member, group.ms));
    group.rest(10_000);
    assert_eq!(group.on(0, |keys, key| SADD(keys, key, 1)), 1);
}

/// The removed node may be the last one of a release that cannot read such stamps.
#[test]
fn the_deadlines_in_an_archive_have_no_stamps() {
    let group = Group::with_archive();
    let keyspace = &group.mesh.nodes[0].keyspace;
    assert!(keyspace.stamps_deadlines());
    let state = keyspace.states().get(TOKENS, &group.archives()[0]).expect("an archive");
    let set = state.sets(at(group.ms).wall_ms.get()).next().expect("a set");
    let stamps: Vec<_> = set.additions().map(|(.., expiry)| expiry.set_at).collect();
    assert_eq!(stamps, [Stamp::NEVER]);
}
