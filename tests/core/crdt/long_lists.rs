//! Packed and long lists behave as full ones, and their deltas repeat them from a log.

use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{
    Compact, DeadlineRegister, Delta, End, List, ListElement, ListWriter, LongList, MemberRemoval,
    Members, Packed, Sequence, Side, Tombstones, Write,
};
use proptest::prelude::*;
use proptest::sample::Index;

const START_MS: u64 = 1_700_000_000_000;

#[derive(Clone, Debug)]
enum Op {
    Push(End, u16),
    /// Inserts elements beside one, each beside the one before or beside the first.
    Insert(Index, Side, u8),
    Replace(Index),
    Remove(Index, u16),
    Keep(Index, Index),
    Drain,
    /// The node starts again in another epoch.
    Restart,
}

fn op() -> impl Strategy<Value = Op> {
    let end = prop_oneof![Just(End::Left), Just(End::Right)];
    let side = prop_oneof![Just(Side::Before), Just(Side::After)];
    prop_oneof![
        3 => (end, 1u16..5000).prop_map(|(end, count)| Op::Push(end, count)),
        3 => (any::<Index>(), side, any::<u8>()).prop_map(|(at, side, n)| Op::Insert(at, side, n)),
        2 => any::<Index>().prop_map(Op::Replace),
        3 => (any::<Index>(), 1u16..900).prop_map(|(at, count)| Op::Remove(at, count)),
        1 => (any::<Index>(), any::<Index>()).prop_map(|(one, other)| Op::Keep(one, other)),
        3 => Just(Op::Drain),
        1 => Just(Op::Restart),
    ]
}

/// A list in a form without tombstones, the same list in full, and what a log would repeat.
struct Lists<L> {
    list: L,
    full: List,
    replayed: LongList,
    replayed_in_full: List,
    me: Replica,
    seq: u64,
}

/// A form with the operations of all collections.
trait Held: Sequence {
    fn members<R>(&mut self, run: impl FnOnce(&mut dyn Members) -> R) -> R;
}

impl Held for LongList {
    fn members<R>(&mut self, run: impl FnOnce(&mut dyn Members) -> R) -> R {
        run(self)
    }
}

impl Held for Packed<ListElement> {
    fn members<R>(&mut self, run: impl FnOnce(&mut dyn Members) -> R) -> R {
        let mut list = Compact::Packed(std::mem::take(self));
        let result = run(&mut list);
        let Compact::Packed(packed) = list else { panic!("it is packed") };
        *self = packed;
        result
    }
}

impl<L: Held> Lists<L> {
    fn write(&mut self) -> Write {
        self.seq += 1;
        let stamp = Stamp::new(START_MS + self.seq / 3, self.seq % 3).expect("a stamp");
        Write::new(START_MS, Tag::new(stamp, self.me), Tombstones::KEEP)
    }

    fn put(&mut self, writer: &mut ListWriter, index: usize, side: Option<Side>) {
        let full = &self.full;
        let (name, index) = match side {
            None if index == 0 => (writer.pushed(full, End::Left), 0),
            None => (writer.pushed(full, End::Right), index),
            Some(side) => {
                let at = index + usize::from(side == Side::After);
                (writer.inserted(full, index, side), at)
            }
        };
        self.put_as(writer.write(), index, &name);
    }

    fn put_as(&mut self, write: &Write, index: usize, name: &[u8]) {
        // Now and then an element is longer than a chunk.
        let text = "x".repeat(if index % 500 == 7 { 3000 } else { index % 40 });
        if self.list.insert_at(write, index, name, text.as_bytes()) {
            self.full.put_in(write, name, text.as_bytes());
        }
    }

    fn remove(&mut self, index: usize) {
        let name = self.list.name_at(index).expect("an element");
        assert_eq!(Some(&name), self.full.position(index).as_ref());
        self.full.drop_member(&name);
        match self.list.remove_at_logged(index) {
            MemberRemoval::Absent => panic!("there is an element"),
            MemberRemoval::Done => {}
            MemberRemoval::Logged => {
                Members::drop_member(&mut self.replayed, &name);
                self.replayed_in_full.drop_member(&name);
            }
            MemberRemoval::Rewritten => self.forget(),
        }
    }

    fn forget(&mut self) {
        (self.replayed, self.replayed_in_full) = (empty(), List::default());
    }

    fn apply(&mut self, op: &Op) {
        let len = self.list.count();
        match op {
            Op::Push(end, count) => {
                let mut writer = ListWriter::new(self.write());
                for _ in 0..*count {
                    let index = if *end == End::Left { 0 } else { self.list.count() };
                    self.put(&mut writer, index, None);
                }
            }
            Op::Insert(at, side, count) if len > 0 => {
                let (mut at, moves) = (at.index(len), count % 2 == 0);
                for _ in 0..*count {
                    let mut writer = ListWriter::new(self.write());
                    self.put(&mut writer, at, Some(*side));
                    at += usize::from(moves && self.list.count() > at + 1);
                }
            }
            Op::Replace(at) if len > 0 => {
                let (at, mut writer) = (at.index(len), ListWriter::new(self.write()));
                let name = writer.replaced(&self.full, at).expect("an element");
                let needs_purge = self.full.position(at).is_some_and(|old| name > old);
                self.put_as(writer.write(), at + usize::from(needs_purge), &name);
            }
            Op::Remove(at, count) if len > 0 => {
                let at = at.index(len);
                (0..(*count).into()).take(len - at).for_each(|_| self.remove(at));
            }
            Op::Drain => self.drain(),
            Op::Restart => {
                self.drain();
                self.me.epoch += 1;
            }
            Op::Insert(..) | Op::Replace(_) | Op::Remove(..) | Op::Keep(..) => {}
        }
        assert_eq!(self.list.count(), self.full.len());
    }

    fn drain(&mut self) {
        if self.list.count() == 0 {
            return;
        }
        let me = self.me;
        let (digest, bytes) = self.list.members(|list| {
            assert!(list.begin_delta(me, false));
            let mut out = Encoder::new(Stamp::at_ms(START_MS));
            out.delta(&Delta::Members(Tag::NEVER, DeadlineRegister::default(), list));
            list.finish_delta();
            (list.digest(), out.finish())
        });
        assert_eq!(digest, self.full.digest());
        let key = Decoder::new(&bytes).expect("a batch").key().expect("a delta");
        let part = key.generations()[0].members::<ListElement>().expect("a list");
        assert!(self.replayed_in_full.merge(part, Tombstones::KEEP));
        assert_eq!(self.replayed.merge_additions(part, Tombstones::KEEP), Some(true));
    }

    /// Compares what the log has with the list, which was just drained.
    fn check_replayed(&self) {
        for replayed in [&self.replayed_in_full, &self.replayed.to_collection()] {
            assert!(replayed.elements(0..usize::MAX).eq(self.full.elements(0..usize::MAX)));
            assert_eq!(replayed.digest(), self.full.digest());
        }
    }
}

fn empty() -> LongList {
    LongList::of(&List::default()).expect("nothing to hold")
}

fn lists<L>(list: L) -> Lists<L> {
    let me = Replica { node: 1, epoch: 1 };
    let (full, replayed_in_full) = Default::default();
    Lists { list, full, replayed: empty(), replayed_in_full, me, seq: 0 }
}

proptest! {
    #[test]
    fn a_long_list_does_what_a_full_one_does(ops in prop::collection::vec(op(), 1..12)) {
        let mut lists = lists(empty());
        for op in &ops {
            lists.apply(op);
            if let Op::Keep(one, other) = op {
                let (one, other) = (one.index(lists.full.len() + 1), other.index(lists.full.len() + 1));
                let kept = one.min(other)..one.max(other);
                let names: Vec<_> = (0..lists.full.len()).filter(|index| !kept.contains(index))
                    .filter_map(|index| lists.full.position(index)).collect();
                names.iter().for_each(|name| lists.full.drop_member(name));
                lists.list.keep(kept);
                lists.forget();
            }
        }
        let (list, full) = (&lists.list, &lists.full);
        prop_assert!(list.values(0..usize::MAX).eq(full.elements(0..usize::MAX)));
        prop_assert!(list.values(0..usize::MAX).rev().eq(full.elements(0..usize::MAX).rev()));
        for index in (0..=full.len()).step_by(97) {
            prop_assert_eq!(list.value_at(index), full.element(index));
            let few = index..index + 3;
            prop_assert!(list.values(few.clone()).eq(full.elements(few)));
        }
        prop_assert!(list.to_collection() == *full);
        let full_is_empty = full.is_empty();
        lists.drain();
        if !full_is_empty {
            lists.check_replayed();
            prop_assert!(LongList::of(&lists.list.to_collection()).is_some());
        }
    }

    #[test]
    fn a_packed_list_does_what_a_full_one_does(ops in prop::collection::vec(op(), 1..40)) {
        let mut lists = lists(Packed::<ListElement>::default());
        for op in &ops {
            lists.apply(&match op {
                Op::Push(end, count) => Op::Push(*end, count % 16),
                Op::Insert(at, side, count) => Op::Insert(*at, *side, count % 16),
                Op::Remove(at, count) => Op::Remove(*at, count % 16),
                other => other.clone(),
            });
            if lists.full.is_empty() {
                // The key is gone.
                (lists.list, lists.full) = Default::default();
                lists.forget();
            }
            let (list, full) = (&lists.list, &lists.full);
            prop_assert!(list.values().map(|(_, text)| text.bytes).eq(full.elements(0..usize::MAX)));
            prop_assert!(list.to_collection() == *full);
            if !list.is_empty() {
                let long = LongList::of_packed(list).expect("plain elements");
                prop_assert!(long.to_collection() == *full);
                match long.to_packed() {
                    Some(packed) => prop_assert!(packed.to_collection() == *full),
                    None => {
                        let bytes: usize = full.elements(0..usize::MAX).map(<[u8]>::len).sum();
                        prop_assert!(full.len() > 32 || bytes > 3000);
                    }
                }
            }
        }
    }
}
