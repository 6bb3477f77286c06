//! The cost of changing a large set depends on the size of the change, not on that of the set.

use crate::support::cpu_time::cpu_ns;
use crate::support::drains::Drains;
use headcount_base::Replica;
use headcount_crdt::MemberDeadline;
use headcount_store::{ChangeHistory, KeyRef, Keyspace, Missing, Mode};

const NOW_MS: u64 = 1_000_000;
const MEMBERS: u32 = 100_000;
const NAME: &[u8] = b"set";

fn node(node: u32) -> Keyspace {
    Keyspace::new(1, Replica { node, epoch: 1 }, ChangeHistory::Replicated, NOW_MS)
}

fn insert(node: &Keyspace, members: impl Iterator<Item = u32>) {
    let key = KeyRef::new(0, NAME);
    let mut keys = node.open(key, Mode::Exclusive, NOW_MS);
    let done = keys.edit_set(key, Missing::Create, |set| {
        for member in members {
            set.insert(&member.to_le_bytes(), MemberDeadline::Keep);
        }
    });
    assert_eq!(done, Ok(Some(())));
}

fn tell(from: &Keyspace, to: &Keyspace) {
    from.drain_states(NOW_MS, &mut |drained| {
        assert!(to.merge_delta(drained.db, drained.name, drained.state, NOW_MS).whole);
    });
}

/// Returns the least CPU time of several rounds, in nanoseconds.
fn time(mut round: impl FnMut(u32)) -> i64 {
    let rounds = (0..20).map(|number| {
        let before_ns = cpu_ns();
        round(number);
        cpu_ns() - before_ns
    });
    rounds.min().unwrap_or_default()
}

/// The time that it takes to tell another node one member of a set, in each of its forms.
fn times_of_one_member(members: u32) -> [i64; 2] {
    let (a, b) = (node(1), node(2));
    insert(&a, 0..members);
    tell(&a, &b);
    let of_one = |node: &Keyspace, other: &Keyspace, from: u32| {
        time(|round| {
            insert(node, from + round..=from + round);
            tell(node, other);
        })
    };
    let compact = of_one(&a, &b, members);
    // A deadline that the other node wrote makes both nodes store the set in another form.
    let key = KeyRef::new(0, NAME);
    assert!(b.open(key, Mode::Exclusive, NOW_MS).set_deadline(key, Some(NOW_MS + 1_000)));
    tell(&b, &a);
    let whole = of_one(&a, &b, 2 * members);
    assert_eq!(a.digests().root(0), b.digests().root(0));
    [compact, whole]
}

#[test]
fn one_member_is_told_and_merged_without_a_look_at_the_others() {
    let (of_few, of_many) = (times_of_one_member(MEMBERS / 20), times_of_one_member(MEMBERS));
    for (few, many) in of_few.into_iter().zip(of_many) {
        assert!(many < few * 5, "{many} ns in a set 20 times as large as one with {few}");
    }
}
