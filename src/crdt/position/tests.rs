//! Tests of the positions of list elements.

use super::*;
use headcount_base::{Replica, Stamp};
use proptest::prelude::*;

fn id(stamp: u64, node: u32, nth: u32) -> ElementId {
    ElementId { tag: Tag::new(Stamp(stamp), Replica { node, epoch: 7 }), nth }
}

#[test]
fn pushes_sort_by_their_stamps() {
    let right = |stamp, node, nth| pushed(End::Right, None, id(stamp, node, nth));
    let left = |stamp, node, nth| pushed(End::Left, None, id(stamp, node, nth));
    assert!(right(1, 9, 0) < right(1, 9, 1) && right(1, 9, 1) < right(2, 1, 0));
    assert!(left(1, 9, 0) > left(1, 9, 1) && left(1, 9, 1) > left(2, 1, 0));
    assert!(left(1, 1, 0) < right(1, 1, 0));
    assert_eq!(right(1, 1, 1).heap_bytes(), 0);
}

#[test]
fn a_push_is_at_the_end_whatever_is_there() {
    let far = pushed(End::Right, None, id(u64::MAX, u32::MAX, u32::MAX));
    assert!(pushed(End::Right, Some(&far), id(1, 1, 0)) > far);
    let far = pushed(End::Left, None, id(u64::MAX, u32::MAX, u32::MAX));
    assert!(pushed(End::Left, Some(&far), id(1, 1, 0)) < far);
}

#[test]
fn what_is_replaced_often_keeps_a_short_name() {
    let names: Vec<Name> = (1..4).map(|stamp| pushed(End::Right, None, id(stamp, 1, 0))).collect();
    let (left, right) = (Some(&*names[0]), Some(&*names[2]));
    let mut name = names[1].clone();
    for stamp in 4..10_000 {
        name = replaced(&name, left, right, id(stamp, 1, 0));
        assert!(*names[0] < *name && *name < *names[2] && name.len() <= 41);
    }
}

#[test]
fn a_replacement_of_a_pushed_element_is_shortened_to_a_few_bytes() {
    for (end, node, most) in [(End::Right, 1, 4), (End::Left, 1, 4), (End::Left, 2, 26)] {
        let (new, mut short) = (id(9_000 << 16, 1, 0), Vec::new());
        let name = replaced(&pushed(end, None, id((7 << 16) + 3, node, 4)), None, None, new);
        shorten(&name, new.tag, &mut short);
        assert_eq!((restore(&short, new.tag), short.len()), (name, most));
    }
}

#[test]
fn what_is_inserted_in_a_row_keeps_short_names() {
    let pushed = |end, nth| pushed(end, None, id(1, 1, nth));
    let [first, second, third] = [0, 1, 2].map(|nth| pushed(End::Right, nth));
    let pairs = [
        (&first, &second),
        (&first, &third),
        (&pushed(End::Left, 0), &first),
        (&pushed(End::Left, 1), &pushed(End::Left, 0)),
    ];
    for ((first, last), moves_right) in
        pairs.into_iter().flat_map(|pair| [(pair, true), (pair, false)])
    {
        let (mut left, mut right) = (first.clone(), last.clone());
        for stamp in 3..20_000 {
            let name = inserted(Some(&left), Some(&right), id(stamp << 16, 1, 0));
            assert!(left < name && name < right && name.len() <= 52, "{}", name.len());
            let neighbour = if moves_right { &mut left } else { &mut right };
            *neighbour = name;
        }
    }
}

#[test]
fn a_shortened_position_comes_back() {
    let tag = id(5 << 16, 1, 0).tag;
    let short = |name: &[u8]| {
        let mut short = Vec::new();
        shorten(name, tag, &mut short);
        assert_eq!(*restore(&short, tag), *name, "{short:?}");
        short.len()
    };
    for (nth, bytes) in [(0, 0), (1, 1), (127, 1), (128, 5), (u32::MAX, 5)] {
        let id = ElementId { tag, nth };
        let (right, left) = (pushed(End::Right, None, id), pushed(End::Left, None, id));
        assert_eq!((short(&right), short(&left)), (bytes, bytes.max(1)));
        let between = inserted(Some(&left), Some(&right), id);
        assert_eq!(short(&between), between.len() - ID_BYTES + 5);
    }
    for name in [&b""[..], &[0], &[RIGHT], &[7; 19], &[7; 20], &[7; 21], &[RIGHT; 21]] {
        assert_eq!(short(name), name.len() + 2);
    }
    short(&pushed(End::Right, None, id(6, 1, 0)));
    short(&with_id(&[], id(5 << 16, 1, 9)));
}

#[test]
fn shortened_positions_compare_like_whole_ones() {
    let mut all = Vec::new();
    for (stamp, node, nth) in [(5 << 16, 1, 0), (5 << 16, 1, 200), (5 << 16, 2, 3), (9 << 16, 1, 0)]
    {
        let (old, new) = (id(stamp, node, nth), id(stamp + (20 << 16), 1, 0));
        let [left, right] = [End::Left, End::Right].map(|end| pushed(end, None, old));
        all.push((inserted(Some(&left), Some(&right), new), new.tag));
        for name in [left, right] {
            all.push((replaced(&name, None, None, new), new.tag));
            all.extend([(name.clone(), old.tag), (name, new.tag)]);
        }
    }
    for (name, tag) in &all {
        let mut short = Vec::new();
        shorten(name, *tag, &mut short);
        for other in all.iter().flat_map(|(other, _)| (0..=other.len()).map(|len| &other[..len])) {
            assert_eq!(compare(&short, *tag, other), (**name).cmp(other), "{name:?} {other:?}");
        }
    }
}

proptest! {
    /// Inserts at random places, by writers that may not know of each other.
    #[test]
    fn a_position_sorts_where_it_was_inserted(steps in prop::collection::vec((0..64usize, 0..3u32), 1..200)) {
        let mut names: Vec<Name> = Vec::new();
        for (at, (index, node)) in steps.into_iter().enumerate() {
            // Stamps repeat, as those of concurrent writes may.
            let id = id(1 + at as u64 / 3, 1 + node, at as u32 % 3);
            let index = index % (names.len() + 1);
            let left = index.checked_sub(1).map(|at| names[at].clone());
            let right = names.get(index).cloned();
            let name = inserted(left.as_deref(), right.as_deref(), id);
            prop_assert!(left.is_none_or(|left| left < name), "{at}");
            prop_assert!(right.is_none_or(|right| name < right), "{at}");
            names.insert(index, name);
        }
    }
}
