//! Packed collections behave as full ones.

use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{
    Collection, Compact, DeadlineRegister, DecodedState, Delta, Field, MemberDeadline,
    MemberRemoval, Members, MembersView, Merged, Packed, Score, StreamPart, Tombstones, Value,
    Visible, Write,
};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

const START_MS: u64 = 1_700_000_000_000;
const ME: Replica = Replica { node: 1, epoch: 1 };
const PEER: Replica = Replica { node: 2, epoch: 1 };

#[derive(Clone, Copy, Debug)]
enum Op {
    Change(u8, MemberDeadline, i8),
    Remove(u8),
    Purge,
    Drain,
    /// The peer changes a member, and its delta arrives.
    Receive(u8, i8),
    /// All nodes have confirmed the tombstones.
    Collect,
}

fn ops() -> impl Strategy<Value = Vec<(u64, Op)>> {
    let name = 0u8..6;
    let at_ms = prop::option::weighted(0.3, (0u64..300).prop_map(|ms| START_MS + ms));
    let deadline = prop_oneof![
        3 => Just(MemberDeadline::Keep),
        1 => at_ms.prop_map(MemberDeadline::Set),
        1 => (0u64..300).prop_map(|ms| MemberDeadline::IfNew(START_MS + ms)),
    ];
    let op = prop_oneof![
        8 => (name.clone(), deadline, -3i8..4).prop_map(|(name, at, by)| Op::Change(name, at, by)),
        1 => name.clone().prop_map(Op::Remove),
        1 => Just(Op::Purge),
        2 => Just(Op::Drain),
        2 => (name, -3i8..4).prop_map(|(name, by)| Op::Receive(name, by)),
        1 => Just(Op::Collect),
    ];
    prop::collection::vec((0u64..20, op), 1..60)
}

/// A value, and the changes that commands make to it.
pub(super) trait Edited: Value {
    fn edit(&mut self, tag: Tag, by: i8);

    /// Makes the edit by [`Compact::count`]; returns false if that is not possible.
    fn count(_: &mut Compact<Self>, _: &Write, _name: &[u8], _by: i8) -> bool {
        false
    }

    /// Checks the reads that only this type has.
    fn compare(_: &Compact<Self>, _: &Collection<Self>) {}
}

impl Edited for () {
    fn edit(&mut self, _: Tag, _: i8) {}
}

impl Edited for StreamPart {
    fn edit(&mut self, tag: Tag, by: i8) {
        let write = Write::new(START_MS, tag, Tombstones::KEEP);
        self.write(&write, &by.to_le_bytes());
    }
}

/// Changes a member as commands do.
fn edit_member<V: Edited>(
    members: &mut Compact<V>,
    write: &Write,
    name: &[u8],
    deadline: MemberDeadline,
    by: i8,
) -> bool {
    let edit = |value: &mut V| value.edit(write.tag, by);
    if deadline == MemberDeadline::Keep && V::count(members, write, name, by) {
        return false;
    }
    members.change(write, name, deadline, edit)
}

impl Edited for Field {
    fn edit(&mut self, tag: Tag, by: i8) {
        match by {
            0 => self.write(tag, b"a text"),
            1 => self.write(tag, b"7"),
            _ => self.add(tag, by.into()),
        }
    }

    fn count(hash: &mut Compact<Field>, write: &Write, name: &[u8], by: i8) -> bool {
        if matches!(by, 0 | 1) {
            return false;
        }
        let Some(sum) = hash.count(write, name, by.into()) else { return false };
        let full = hash.clone().into_full();
        let shown = full.value(name).and_then(Visible::of);
        assert!(matches!(shown, Some(Visible::Integer(shown)) if shown == sum));
        true
    }
}

impl Edited for Score {
    fn edit(&mut self, tag: Tag, by: i8) {
        match by {
            0 => self.write(tag, 0.1),
            1 => self.write(tag, -0.0),
            2 => self.write(tag, 1e300),
            _ => self.count_to(tag, self.get().unwrap_or(0.0) + f64::from(by)),
        }
    }

    fn compare(compact: &Compact<Score>, full: &Collection<Score>) {
        let (view, index) = (MembersView::of(compact), full.index());
        for ranks in [0..usize::MAX, 1..3, 2..2, 9..12] {
            assert!(view.range(ranks.clone()).eq(index.range(ranks.clone())));
            assert!(view.range(ranks.clone()).rev().eq(index.range(ranks).rev()));
        }
        for (rank, (name, score)) in index.range(0..full.len()).enumerate() {
            assert_eq!(view.rank(name), Some((rank, score)));
            let is_before = |other: f64, _: &[u8]| other < score;
            assert_eq!(view.partition_point(is_before), index.partition_point(is_before));
        }
    }
}

/// The node, once with the compact form and once with the full one, and a peer that follows each.
struct Nodes<V: Value> {
    compact: Compact<V>,
    full: Box<Collection<V>>,
    followers: [Collection<V>; 2],
    peer: Collection<V>,
    tombstones: Tombstones,
}

impl<V: Edited> Nodes<V> {
    fn apply(&mut self, now_ms: u64, seq: u64, op: Op) {
        let tombstones = self.tombstones;
        let by = |replica| {
            let stamp = Stamp::new(now_ms, seq).expect("a stamp");
            Write::new(now_ms, Tag::new(stamp, replica), tombstones)
        };
        let _ = self.compact.purge_expired(now_ms, tombstones);
        self.full.purge_expired(now_ms, tombstones);
        assert!(self.compact.next_expiry_ms().is_none_or(|next_ms| next_ms > now_ms));
        match op {
            Op::Change(name, deadline, change) => {
                let write = by(ME);
                let edit = |value: &mut V| value.edit(write.tag, change);
                let is_new = self.full.change(&write, &[name], deadline, edit);
                let compact = &mut self.compact;
                assert_eq!(edit_member(compact, &write, &[name], deadline, change), is_new);
            }
            Op::Remove(name) => {
                let was_in = self.full.remove(&[name], tombstones);
                assert_eq!(self.compact.remove(&[name], tombstones), was_in);
            }
            Op::Purge => {}
            Op::Drain if tombstones != Tombstones::Drop => self.drain(),
            Op::Receive(name, change) if tombstones != Tombstones::Drop => {
                let write = by(PEER);
                self.peer.change(&write, &[name], MemberDeadline::Keep, |value| {
                    value.edit(write.tag, change);
                });
                let part = self.peer.take_delta(PEER);
                for other in self.followers.iter_mut().chain([&mut *self.full]) {
                    assert!(other.merge(&part, tombstones));
                }
                let mut out = Encoder::new(write.stamp());
                out.delta(&Delta::Members(Tag::NEVER, DeadlineRegister::default(), &part));
                let bytes = out.finish();
                let decoded = Decoder::new(&bytes).expect("a batch").state();
                let delta = match decoded {
                    Ok(DecodedState::Members(.., delta)) => delta,
                    Ok(DecodedState::FieldCount(.., delta)) => delta.to_members(),
                    other => panic!("{other:?}"),
                };
                // The second merge has nothing new.
                for has_changed in [true, false] {
                    let merged = self.compact.merge_delta(&delta, tombstones, true);
                    assert_eq!(
                        merged,
                        Some(Merged { is_contiguous: true, has_changed, needs_forwarding: false })
                    );
                }
            }
            Op::Collect => {
                self.full.collect(tombstones.gc_cycle(), true);
                let mut full = std::mem::take(&mut self.compact).into_full();
                full.collect(tombstones.gc_cycle(), true);
                self.compact = full.into();
                self.compact.shrink();
            }
            Op::Drain | Op::Receive(..) => {}
        }
        self.compare();
    }

    /// The deltas may differ, because a full collection reports itself whole after many changes.
    /// But a peer that merges them knows the same.
    fn drain(&mut self) {
        let full = self.full.take_delta(ME);
        let mut compact = self.compact.take_delta(ME);
        let compact = compact.take::<V>().expect("a delta");
        for (follower, part) in self.followers.iter_mut().zip([&full, &*compact]) {
            assert!(follower.merge(part, self.tombstones));
        }
        let [one, other] = &self.followers;
        assert_eq!(one.without_context(), other.without_context());
    }

    fn compare(&self) {
        let (full, compact) = (&*self.full, &self.compact);
        assert_eq!(*compact.clone().into_full(), *full);
        assert_eq!(compact.len(), full.len());
        assert_eq!(compact.digest(), full.digest());
        assert_eq!(compact.has_member_tombstones(), full.has_member_tombstones());
        V::compare(compact, full);
        let Compact::Packed(packed) = compact else { return };
        let names = full.names();
        let all: BTreeSet<&[u8]> = names.iter().map(|name| &**name).collect();
        assert_eq!(packed.iter().collect::<BTreeSet<_>>(), all);
        for name in &names {
            assert_eq!(packed.deadline_ms(name), full.deadline_ms(name));
            assert_eq!(packed.get(name), full.get(name));
        }
        let due_ms = names.iter().filter_map(|name| full.deadline_ms(name)?).min();
        // The time may be too early, but never too late.
        let next_ms = packed.next_expiry_ms().unwrap_or(u64::MAX);
        assert!(due_ms.is_none_or(|due_ms| next_ms <= due_ms));
    }
}

fn run<V: Edited>(ops: &[(u64, Op)], tombstones: Tombstones) {
    let mut nodes: Nodes<V> = Nodes {
        compact: Compact::default(),
        full: Box::default(),
        followers: Default::default(),
        peer: Collection::default(),
        tombstones,
    };
    let mut now_ms = START_MS;
    for (seq, (later_ms, op)) in (1u64..).zip(ops) {
        now_ms += later_ms;
        nodes.apply(now_ms, seq, *op);
    }
}

proptest! {
    #[test]
    fn a_packed_collection_does_what_a_full_one_does(ops in ops()) {
        for tombstones in [Tombstones::Drop, Tombstones::KEEP] {
            run::<()>(&ops, tombstones);
            run::<Field>(&ops, tombstones);
            run::<Score>(&ops, tombstones);
            run::<StreamPart>(&ops, tombstones);
        }
    }
}

/// Returns the delta that a log gets.
fn logged<V: Value>(compact: &mut Compact<V>) -> Collection<V> {
    if !compact.begin_delta(ME, false) {
        return *compact.take_delta(ME).take::<V>().expect("a delta");
    }
    let mut out = Encoder::new(Stamp::at_ms(START_MS));
    out.delta(&Delta::Members(Tag::NEVER, DeadlineRegister::default(), &*compact));
    compact.finish_delta();
    let bytes = out.finish();
    let key = Decoder::new(&bytes).expect("a batch").key().expect("a delta");
    key.generations()[0].members::<V>().expect("members").clone()
}

/// Removes and adds members. The log records the removal of a member or of the key wherever the
/// collection asks for that. `is_full` says whether it has its full form before each change.
fn restate<V: Edited>(ops: &[(u64, Op)], is_full: bool) {
    // The first members are in the log's first snapshot. Those of a packed collection were written
    // before there was a log.
    let mut compact = Compact::<V>::default();
    let tag = Tag::new(Stamp::at_ms(START_MS), ME);
    let tombstones = if is_full { Tombstones::KEEP } else { Tombstones::Drop };
    let write = Write::new(START_MS, tag, tombstones);
    for name in 0..4 {
        compact.change(&write, &[name], MemberDeadline::Keep, |value| value.edit(tag, 0));
    }
    let mut replayed = *compact.clone().into_full();
    for (seq, (_, op)) in (1u64..).zip(ops) {
        let tag = Tag::new(Stamp::new(START_MS, seq).expect("a stamp"), ME);
        let write = Write::new(START_MS, tag, Tombstones::KEEP);
        if is_full {
            compact.full_mut();
        }
        match op {
            Op::Change(name, deadline, change) => {
                edit_member(&mut compact, &write, &[*name], *deadline, *change);
            }
            Op::Remove(name) | Op::Receive(name, _) => {
                match compact.remove_logged(&[*name], Tombstones::KEEP) {
                    MemberRemoval::Absent | MemberRemoval::Done => {}
                    MemberRemoval::Logged => replayed.drop_member(&[*name]),
                    MemberRemoval::Rewritten => replayed = Collection::default(),
                }
                assert!(!compact.contains(&[*name]));
            }
            Op::Purge | Op::Collect | Op::Drain => {
                assert!(replayed.merge(&logged(&mut compact), Tombstones::KEEP));
                compact.shrink();
                let shown = compact.clone().into_full();
                let [expected, all] = [&*shown, &replayed].map(|members| {
                    let names = members.names().into_iter();
                    names.map(|name| (name.clone(), members.get(&name))).collect::<BTreeMap<_, _>>()
                });
                assert_eq!(all.len(), expected.len());
                assert!(all == expected);
            }
        }
    }
}

proptest! {
    #[test]
    fn a_collection_that_is_written_anew_has_what_was_left(ops in ops()) {
        for is_full in [false, true] {
            restate::<()>(&ops, is_full);
            restate::<Field>(&ops, is_full);
            restate::<Score>(&ops, is_full);
            restate::<StreamPart>(&ops, is_full);
        }
    }
}

#[test]
fn what_was_there_before_the_log_is_written_anew_each_time() {
    let ops = [Op::Remove(0), Op::Drain, Op::Remove(1), Op::Drain].map(|op| (0, op));
    restate::<()>(&ops, false);
    restate::<Field>(&ops, false);
}

#[test]
fn a_session_takes_little_memory() {
    let mut session = Compact::<Field>::default();
    let stamp = Stamp::at_ms(START_MS);
    let write = Write::new(START_MS, Tag::new(stamp, ME), Tombstones::KEEP);
    for field in 0..10u8 {
        let (name, text) = (format!("field{field}"), format!("value{field}"));
        session.change(&write, name.as_bytes(), MemberDeadline::Keep, |value| {
            value.write(write.tag, text.as_bytes());
        });
    }
    session.shrink();
    assert!(matches!(&session, Compact::Packed(packed) if packed.len() == 10));
    assert!(session.heap_bytes() <= 16 + 10 * 16, "{} bytes", session.heap_bytes());
    assert_eq!(size_of::<Compact<Field>>(), size_of::<Packed<Field>>());
}

#[test]
fn a_score_that_equals_its_name_takes_no_room() {
    let write = Write::new(START_MS, Tag::new(Stamp::at_ms(START_MS), ME), Tombstones::KEEP);
    let bytes = |name: &str, score: f64| {
        let (mut set, name) = (Compact::<Score>::default(), name.as_bytes());
        set.change(&write, name, MemberDeadline::Keep, |value| value.write(write.tag, score));
        let full = set.clone().into_full();
        let read = [MembersView::of(&set).score(name), full.get(name).and_then(|it| it.get())];
        assert_eq!(read.map(|it| it.map(f64::to_bits)), [Some(score.to_bits()); 2]);
        set.heap_bytes()
    };
    assert_eq!(bytes("1700000000000", 1.7e12) + 6, bytes("1700000000001", 1.7e12));
    assert!(bytes("0", 0.0) < bytes("0", -0.0));
    assert!(bytes("70", 70.0) < bytes("07", 7.0));
}

proptest! {
    #[test]
    fn members_that_are_written_at_once_equal_those_written_one_by_one(
        members in prop::collection::vec(
            (any::<[u8; 2]>(), 0..3i8, prop::option::weighted(0.1, START_MS + 1..START_MS + 99)),
            0..150,
        ),
        is_tracked: bool,
    ) {
        let tombstones = if is_tracked { Tombstones::KEEP } else { Tombstones::Drop };
        let write = Write::new(START_MS, Tag::new(Stamp::at_ms(START_MS), ME), tombstones);
        let (mut all, mut each) = (Compact::<Score>::default(), Collection::<Score>::default());
        let (given, mut added) = (members.iter().map(|(it, by, at)| (&it[..], *by, *at)), 0);
        all.change_all(&write, given.clone(), |it, by| it.edit(write.tag, *by), |_| added += 1);
        for (name, by, at_ms) in given {
            each.change(&write, name, MemberDeadline::Set(at_ms), |it| it.edit(write.tag, by));
        }
        <Score as Edited>::compare(&all, &each);
        prop_assert_eq!(added, each.len());
        let due_ms = each.names().iter().filter_map(|name| each.deadline_ms(name)?).min();
        prop_assert!(all.next_expiry_ms().unwrap_or(u64::MAX) <= due_ms.unwrap_or(u64::MAX));
        prop_assert_eq!(&*all.clone().into_full(), &each);
        prop_assert_eq!(logged(&mut all).len(), each.len());
    }
}
