use super::*;
use crate::Expiry;
use crate::Field;
use crate::collection::dots::DotState;
use headcount_base::{Replica, Stamp};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};

type Table = MemberTable<Field>;
type Model = BTreeMap<Vec<u8>, Member<Field>>;

fn name(number: u32) -> Vec<u8> {
    format!("member:{number}").into_bytes()
}

/// A member that a few replicas have written. Some are too long for a record, or have a dead dot.
fn member(stamp: u64, kind: u8) -> Member<Field> {
    let dot = |node, state| {
        Dot::new(Replica { node, epoch: 1 }, Stamp::at_ms(1_800_000_000_000 + stamp), state)
    };
    let dots = match kind {
        0 => vec![dot(1, DotState::Live(Expiry::NONE))],
        1 => vec![dot(1, DotState::Live(Expiry::unstamped(Some(1_800_000_000_000 - stamp))))],
        2 => vec![dot(1, DotState::Dead), dot(2, DotState::Live(Expiry::NONE))],
        // With so many replicas, some indexes take a byte of their own.
        _ => {
            (1..40).map(|node| dot(node, DotState::Live(Expiry::unstamped(Some(stamp))))).collect()
        }
    };
    let mut value = Field::default();
    let latest = dots.last().expect("a dot");
    let string = vec![b'x'; if stamp.is_multiple_of(50) { 3_000 } else { stamp as usize % 200 }];
    value.write(headcount_base::Tag::new(latest.stamp, latest.replica), &string);
    Member::new(dots.into_iter().collect(), value)
}

fn put(table: &mut Table, number: u32, member: Member<Field>) {
    let name = name(number);
    table.put(table.locate(&name), &name, member);
}

fn scan_all(table: &Table, count: usize) -> Vec<&[u8]> {
    let (mut all, mut cursor) = (Vec::new(), 0);
    loop {
        let (next, names) = table.scan(cursor, count);
        all.extend(names);
        if next == 0 {
            return all;
        }
        cursor = next;
    }
}

fn check(table: &Table, model: &Model) {
    assert_eq!((table.len(), table.iter().len()), (model.len(), model.len()));
    let all: Model =
        table.iter().map(|known| (known.name().to_vec(), known.member().into_owned())).collect();
    assert_eq!(all, *model);
    for (name, member) in model {
        let found = table.get(name).expect("the member");
        assert_eq!((&*found.member(), found.deadline_ms()), (member, member.deadline_ms()));
        assert_eq!(*found.unpacked(), member.value);
        assert!(table.locate_hash(hash_name(name)).is_taken());
    }
    for count in [1, 7, 1_000] {
        let scanned = scan_all(table, count);
        assert_eq!(scanned.len(), model.len(), "nothing is returned twice");
        assert!(scanned.into_iter().collect::<BTreeSet<_>>().into_iter().eq(model.keys()));
    }
    let numbered = (0..table.numbers()).filter_map(|number| table.numbered(number));
    assert_eq!(numbered.count(), model.len());
}

proptest! {
    #[test]
    fn a_table_behaves_as_a_map(
        steps in prop::collection::vec((0..700u32, 0..6u8, 1..500u64), 0..2_500),
    ) {
        let (mut table, mut model) = (Table::default(), Model::new());
        for (number, kind, stamp) in steps {
            let name = name(number);
            if kind < 4 {
                put(&mut table, number, member(stamp, kind));
                model.insert(name, member(stamp, kind));
            } else {
                let location = table.locate(&name);
                prop_assert_eq!(table.open(&location), model.remove(&name));
                table.remove(&location);
            }
        }
        check(&table, &model);
        let is_old = |at_ms: Option<u64>| at_ms.is_some_and(|at_ms| at_ms < 1_000);
        let mut out = Model::new();
        table.extract(|known| is_old(known.deadline_ms()), |name, member| {
            out.insert(name.to_vec(), member);
        });
        let (old, kept): (Model, Model) =
            model.into_iter().partition(|(_, member)| is_old(member.deadline_ms()));
        prop_assert_eq!(out, old);
        check(&table, &kept);
        let drained: Model = table.drain().map(|(name, member)| (name.to_vec(), member)).collect();
        prop_assert_eq!(drained, kept);
        check(&table, &Model::new());
    }

    /// The table grows or shrinks by the factor of a hundred between two calls.
    #[test]
    fn a_scan_returns_what_stays(count in 1..300usize, small in 0..300u32, grows: bool) {
        let mut table = Table::default();
        let stays = |number: &u32| number.is_multiple_of(100);
        let others = || (0..100 * small).filter(|number| !stays(number));
        let add = |table: &mut Table, number| put(table, number, member(1, 0));
        (0..100 * small).filter(stays).for_each(|number| add(&mut table, number));
        if !grows {
            others().for_each(|number| add(&mut table, number));
        }
        let (cursor, first) = table.scan(0, count);
        let mut seen: BTreeSet<Vec<u8>> = first.into_iter().map(<[u8]>::to_vec).collect();
        for number in others() {
            match grows {
                true => add(&mut table, number),
                false => table.remove(&table.locate(&name(number))),
            }
        }
        if cursor > 0 {
            let (mut cursor, mut next) = (cursor, 1);
            while next > 0 {
                let (after, names) = table.scan(cursor, count);
                seen.extend(names.into_iter().map(<[u8]>::to_vec));
                (cursor, next) = (after, after);
            }
        }
        prop_assert!((0..100 * small).filter(stays).all(|number| seen.contains(&name(number))));
    }
}

#[test]
fn few_members_keep_their_order() {
    let mut table = Table::default();
    (0..IN_ORDER_MAX as u32).for_each(|number| put(&mut table, number, member(1, 0)));
    table.remove(&table.locate(&name(5)));
    let order = (0..IN_ORDER_MAX as u32).filter(|number| *number != 5).map(name);
    assert!(table.iter().map(MemberRef::name).eq(order));
}

#[test]
fn a_member_takes_little_more_than_its_bytes() {
    let mut table = MemberTable::<()>::default();
    for number in 0..100_000 {
        let name = format!("member:{number:012}").into_bytes();
        let dots = member(number, 0).dots().iter().copied().collect();
        table.put(table.locate(&name), &name, Member::new(dots, ()));
    }
    // The size is estimated from a sample, so it is not exact.
    let bytes = table.heap_bytes() / table.len();
    assert!((18..=27).contains(&bytes), "{bytes} bytes for a name of 19");
    assert!(table.longest < 80, "{} members in one block", table.longest);
}
