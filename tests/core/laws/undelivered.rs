//! A removed node brings back what the cluster has not received, and nothing that the cluster has
//! deleted.

use crate::laws::cluster::{START_MS, Subject};
use crate::laws::hashes::HashOp;
use crate::laws::lattices::{KeyOp, own_ops};
use crate::laws::sorted_sets::SortedOp;
use headcount_base::clock::Clock;
use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::{
    DeliveredWrites, Field, GcEpoch, Incarnation, Key, LocalContribution, MemberDeadline,
    MissingWrites, Score, Tombstones, Write,
};
use proptest::prelude::*;
use std::collections::BTreeMap;

const LOST: Replica = Replica { node: 1, epoch: 7 };
const OTHER: Replica = Replica { node: 2, epoch: 1 };

#[derive(Clone, Debug)]
enum Step {
    OnLost(KeyOp),
    OnOther(KeyOp),
    /// The removed node merges the other's state.
    Hear,
    Wait(u64),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        6 => own_ops().prop_map(Step::OnLost),
        4 => own_ops().prop_map(Step::OnOther),
        2 => Just(Step::Hear),
        1 => (1u64..120).prop_map(Step::Wait),
    ];
    prop::collection::vec(step, 0..20)
}

#[derive(Default)]
struct Pair {
    lost: Key,
    other: Key,
    clock: Clock,
    now_ms: u64,
}

impl Pair {
    fn run(&mut self, steps: &[Step]) {
        for step in steps {
            match step {
                Step::OnLost(op) => {
                    let write = self.write(LOST);
                    self.lost.apply(op, &write, 0, &mut ());
                }
                Step::OnOther(op) => {
                    let write = self.write(OTHER);
                    self.other.apply(op, &write, 0, &mut ());
                }
                Step::Hear => {
                    self.lost.merge(&self.other, Tombstones::KEEP);
                }
                Step::Wait(ms) => self.now_ms += ms,
            }
        }
    }

    fn write(&mut self, replica: Replica) -> Write {
        let now_ms = START_MS + self.now_ms;
        let tag = Tag::new(self.clock.stamp(now_ms), replica);
        Write::new(now_ms, tag, Tombstones::KEEP)
    }
}

/// Describes what a user sees: string, deadline, members with their deadlines, scores, fields.
fn view(key: &Key, now_ms: u64) -> String {
    let mut key = key.clone();
    key.purge_expired(now_ms, Tombstones::KEEP);
    let mut members = BTreeMap::new();
    for set in key.sets(now_ms) {
        members.extend(set.iter().map(|name| (name.to_vec(), set.deadline_ms(name))));
    }
    let scored = key.members::<Score>(now_ms).flat_map(|set| set.iter());
    // Floating-point sums differ slightly with the order of addition.
    let round = |score: f64| format!("{score:.6e}");
    let scores: BTreeMap<_, _> =
        scored.map(|name| (name, key.score(now_ms, name).map(round))).collect();
    let named = key.members::<Field>(now_ms).flat_map(|hash| hash.iter());
    let fields: BTreeMap<_, _> = named.map(|name| (name, key.field(now_ms, name))).collect();
    let seen = (key.kind(now_ms), key.string(now_ms), key.deadline_ms(now_ms));
    format!("{seen:?} {members:?} {scores:?} {fields:?}")
}

/// What `lost` brings to members that have `theirs`, and had received its writes up to `since`.
fn undelivered(lost: &Key, had: Option<&LocalContribution>, since: Stamp, theirs: &Key) -> Key {
    let delivered = DeliveredWrites {
        writer: LOST,
        upto: since,
        counts: had,
        missing: MissingWrites::Deleted,
        has_archived: false,
    };
    let aside = DeliveredWrites { missing: MissingWrites::Unknown, ..delivered };
    // What has expired is not brought, so the node rejoins before the earliest deadline.
    let now_ms = START_MS - 1;
    lost.undelivered(&aside, &Key::default(), now_ms).undelivered(&delivered, theirs, now_ms)
}

fn merged(one: &Key, other: &Key) -> Key {
    let mut merged = one.clone();
    merged.merge(other, Tombstones::KEEP);
    merged
}

proptest! {
    /// The other node may have received more than it is known to have, and may receive the rest
    /// twice. Only a deadline may differ: it stays with a write that survives a removal.
    #[test]
    fn the_undelivered_part_merges_like_the_whole_state(
        before in steps(),
        between in steps(),
        has_more in any::<bool>(),
        after in steps(),
    ) {
        let mut pair = Pair::default();
        pair.run(&before);
        pair.other.merge(&pair.lost.clone(), Tombstones::KEEP);
        let (since, mut own) = (pair.clock.stamp(0), pair.lost.own(LOST));
        let _ = pair.lost.take_delta(LOST);
        pair.run(&between);
        if has_more {
            pair.other.merge(&pair.lost.clone(), Tombstones::KEEP);
        }
        pair.run(&after);
        pair.lost.clone().take_delta(LOST).newest_collections().for_each(|it| own.note_baselines(it));

        let all = merged(&pair.other, &pair.lost);
        let part = undelivered(&pair.lost, Some(&own), since, &pair.other);
        let once = merged(&pair.other, &part);
        let twice = merged(&once, &undelivered(&pair.lost, Some(&own), since, &once));
        // An empty incarnation that the members lack may lose its deadline, if nobody can tell.
        let matters = |it: &&Incarnation| {
            it.is_deletable() || pair.other.incarnations().iter().any(|known| known.id() == it.id())
        };
        let deadlines = |key: &Key| -> Vec<_> {
            key.incarnations().iter().filter(matters).map(|it| it.deadline().at_ms()).collect()
        };
        let is_brought = |it: &Incarnation| it.deadline().tag().replica.epoch == u32::MAX;
        prop_assert!(deadlines(&once) == deadlines(&all) || part.incarnations().iter().any(is_brought));
        for later_ms in [0, 50, 150, 300, 600] {
            let now_ms = START_MS + pair.now_ms + later_ms;
            prop_assert_eq!(view(&twice, now_ms), view(&once, now_ms));
            if deadlines(&once) == deadlines(&all) {
                prop_assert_eq!(view(&once, now_ms), view(&all, now_ms), "of {:?}", part);
            }
        }
    }

    /// The other node deletes the key, and collects its tombstones before the removed one is back.
    #[test]
    fn collecting_a_deletion_changes_nothing(
        before in prop::collection::vec(counts(), 0..10),
        after in prop::collection::vec(counts(), 0..10),
    ) {
        let mut pair = Pair::default();
        pair.run(&before);
        pair.other.merge(&pair.lost.clone(), Tombstones::KEEP);
        let (since, mut own) = (pair.clock.stamp(0), pair.lost.own(LOST));
        let _ = pair.lost.take_delta(LOST);
        pair.run(&after);
        pair.lost.clone().take_delta(LOST).newest_collections().for_each(|it| own.note_baselines(it));
        pair.run(&[Step::OnOther(KeyOp::Delete)]);
        let part = undelivered(&pair.lost, Some(&own), since, &Key::default());
        prop_assert_eq!(view(&part, START_MS), view(&merged(&pair.other, &pair.lost), START_MS));
    }
}

/// Increments of fields or of scores by the removed node.
fn counts() -> impl Strategy<Value = Step> {
    let step = prop_oneof![
        (0..3u8, -9..9i64).prop_map(|(at, by)| KeyOp::Field(HashOp::Add(at, by))),
        (0..3u8, 1..9u8).prop_map(|(at, by)| KeyOp::Sorted(SortedOp::Count(at, by.into()))),
    ];
    step.prop_map(Step::OnLost)
}

fn write(ms: u64, replica: Replica) -> Write {
    let now_ms = START_MS + ms;
    let tag = Tag::new(Stamp::at_ms(now_ms), replica);
    Write::new(now_ms, tag, Tombstones::KEEP)
}

#[test]
fn a_deleted_counter_comes_back_with_the_undelivered_counts() {
    let mut key = Key::default();
    key.add(&write(0, LOST), 1);
    key.add(&write(1, OTHER), 4);
    let (theirs, had, since) = (key.clone(), key.own(LOST), Stamp::at_ms(START_MS + 5));
    assert_eq!(undelivered(&key, Some(&had), since, &theirs), Key::default());
    key.add(&write(10, LOST), 16);
    key.add(&write(11, LOST), -64);
    let string = |had, theirs: &Key, key: &Key| {
        let all = merged(theirs, &undelivered(key, had, since, theirs));
        all.string(START_MS).map(|string| format!("{string:?}"))
    };
    let number = |by| {
        let mut key = Key::default();
        key.add(&write(0, OTHER), by);
        key.string(START_MS).map(|string| format!("{string:?}"))
    };
    assert_eq!(
        [Some(&had), None].map(|had| string(had, &theirs, &key)),
        [number(-43), number(-43)]
    );
    assert_eq!(string(Some(&had), &Key::default(), &key), number(-48));
    // Without a baseline, nobody can tell which increments of the counter cell were deleted.
    assert_eq!(string(None, &Key::default(), &key), None);
    // Everything in a counter cell that was opened since is undelivered.
    key.delete(&write(12, LOST));
    key.add(&write(13, LOST), 256);
    assert_eq!(
        [Some(&had), None].map(|had| string(had, &theirs, &key)),
        [number(256), number(256)]
    );
}

#[test]
fn removals_come_back_as_well() {
    let mut lost = Key::default();
    for name in [b"x", b"y"] {
        lost.insert(&write(0, OTHER), name, MemberDeadline::Keep);
    }
    let mut other = lost.clone();
    lost.remove(&write(10, LOST), b"x");
    lost.insert(&write(11, LOST), b"z", MemberDeadline::Keep);
    other.merge(&undelivered(&lost, None, Stamp::at_ms(START_MS + 5), &other), Tombstones::KEEP);
    let now_ms = START_MS + 20;
    assert_eq!(view(&other, now_ms), view(&lost, now_ms));
    assert_eq!(other.sets(now_ms).map(|set| set.len()).sum::<usize>(), 2);
}

/// If another node still increments a member, a deletion is recorded as the reset part of its
/// counter cell. This part comes back as well.
#[test]
fn a_partial_reset_comes_back() {
    let counts =
        [|by| KeyOp::Field(HashOp::Add(3, by)), |by| KeyOp::Sorted(SortedOp::Count(3, by as f64))];
    for count in counts {
        let mut pair = Pair::default();
        pair.run(&[Step::OnOther(count(-1)), Step::Hear]);
        let since = pair.clock.stamp(0);
        pair.run(&[Step::OnLost(KeyOp::Delete), Step::OnOther(count(5)), Step::Hear]);
        let again = undelivered(&pair.lost, None, since, &pair.other);
        let mut told = pair.other.clone();
        told.merge(&again, Tombstones::KEEP);
        assert_eq!(view(&told, START_MS), view(&pair.lost, START_MS));
    }
}

/// The earlier of two batches fell into a gap. Its cells come back, although the other node
/// has a later stamp.
#[test]
fn cells_of_a_batch_in_a_gap_come_back() {
    let puts: [fn(&mut Key, &Write, u16); 2] = [
        |key, write, at| key.put_bits(write, [(at.into(), true)]),
        |key, write, at| key.raise_registers(write, [(at, 1)]),
    ];
    for put in puts {
        let mut lost = Key::default();
        put(&mut lost, &write(5, LOST), 1);
        let _ = lost.take_delta(LOST);
        put(&mut lost, &write(6, LOST), 2);
        let mut other = Key::default();
        other.merge(&lost.take_delta(LOST), Tombstones::KEEP);
        let since = Stamp::at_ms(START_MS + 4);
        other.merge(&undelivered(&lost, None, since, &other), Tombstones::KEEP);
        let now_ms = START_MS + 20;
        assert_eq!(view(&other, now_ms), view(&lost, now_ms));
    }
}

/// A bit that the other node has received and overwritten does not come back, even if it has lost
/// its timestamp there since.
#[test]
fn a_cell_that_was_replaced_does_not_come_back() {
    let mut lost = Key::default();
    lost.put_bits(&write(5, LOST), [(1, true)]);
    let mut other = lost.clone();
    other.put_bits(&write(7, OTHER), [(1, false)]);
    other.collect(START_MS + 9, GcEpoch(0), |_| true, &[]);
    let since = Stamp::at_ms(START_MS + 4);
    assert_eq!(undelivered(&lost, None, since, &other), Key::default());
}

/// The other nodes remove an expired member a moment after its deadline. A node that rejoins within
/// that moment must bring the same deadline as one that rejoins after it.
#[test]
fn a_set_whose_members_have_expired_counts_as_missing() {
    let (mut lost, mut theirs) = (Key::default(), Key::default());
    theirs.insert(&write(0, OTHER), b"x", MemberDeadline::Set(Some(START_MS + 10)));
    lost.insert(&write(1, LOST), b"y", MemberDeadline::Keep);
    lost.set_deadline(&write(2, LOST), Some(START_MS + 500));
    let (now_ms, missing) = (START_MS + 20, MissingWrites::Deleted);
    let delivered = DeliveredWrites {
        writer: LOST,
        upto: Stamp::NEVER,
        counts: None,
        missing,
        has_archived: false,
    };
    let deadline =
        |theirs: &Key| *lost.undelivered(&delivered, theirs, now_ms).incarnations()[0].deadline();
    let mut purged = theirs.clone();
    assert_eq!(purged.purge_expired(now_ms, Tombstones::KEEP), 1);
    assert_eq!(deadline(&theirs), deadline(&purged));
}
