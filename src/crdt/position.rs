//! Positions of list elements: byte strings that sort in the order of the elements, the same on
//! every node (fractional indexing).
//!
//! Each position ends in a unique *id* ([`ElementId`]): the stamp and replica of the write, and
//! the number of the element within that write. The position of a pushed element is one byte and
//! its id, so elements pushed on the right sort by stamp, whichever node pushed them. On the left
//! all bits are inverted, so later elements sort further left. An element inserted between two
//! others has a prefix that sorts between their positions.
//!
//! An element's dot also has the stamp and the replica of its write, so packed lists store
//! positions without them ([`shorten`]).

use super::End;
use headcount_base::codec::{Reader, put_varint};
use headcount_base::{Name, Stamp, Tag};
use smallvec::SmallVec;
use std::cmp::Ordering;

type Bytes = SmallVec<u8, 48>;

/// The first byte of the position of an element that was pushed on the left; `RIGHT` is that for
/// the right.
const LEFT: u8 = 0x40;
const RIGHT: u8 = 0xC0;
/// The length of the unique id at the end of a position.
const ID_BYTES: usize = 20;
/// Prefixes between two positions are computed in digits of this many bytes, which leaves room for
/// billions of insertions before a position needs another digit.
const DIGIT_BYTES: usize = 8;
const STEP: u128 = 1 << 32;

/// The unique id of the `nth` element of a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ElementId {
    pub(crate) tag: Tag,
    pub(crate) nth: u32,
}

impl ElementId {
    #[inline]
    fn bytes(self) -> [u8; ID_BYTES] {
        bytes_of(self.numbers())
    }

    /// The id as numbers that sort like its bytes.
    #[inline]
    fn numbers(self) -> (u128, u32) {
        let Tag { stamp, replica } = self.tag;
        let replica = u64::from(replica.node) << 32 | u64::from(replica.epoch);
        (u128::from(stamp.0) << 64 | u128::from(replica), self.nth)
    }

    /// The first byte of the element's position if it is pushed at an end, and the other bytes as
    /// numbers.
    #[inline]
    fn pushed_at(self, end: End) -> (u8, (u128, u32)) {
        let (tag, nth) = self.numbers();
        if end == End::Right { (RIGHT, (tag, nth)) } else { (LEFT, (!tag, !nth)) }
    }
}

#[inline]
fn bytes_of((tag, nth): (u128, u32)) -> [u8; ID_BYTES] {
    let mut bytes = [0; ID_BYTES];
    bytes[..16].copy_from_slice(&tag.to_be_bytes());
    bytes[16..].copy_from_slice(&nth.to_be_bytes());
    bytes
}

/// The position of an element that is pushed at an end, where `last` is the outermost position so
/// far.
pub(super) fn pushed(end: End, last: Option<&[u8]>, id: ElementId) -> Name {
    let name = outermost(end, id);
    let is_outside = last.is_none_or(|last| match end {
        End::Right => name[..] > *last,
        End::Left => name[..] < *last,
    });
    // A new stamp exceeds all that were seen, so the position is outermost unless a peer has sent
    // made-up positions.
    match end {
        _ if is_outside => Name::from_slice(&name),
        End::Right => with_id(&between(last, None), id),
        End::Left => with_id(&between(None, last), id),
    }
}

/// The usual position of an element that is pushed at an end.
#[inline]
fn outermost(end: End, id: ElementId) -> [u8; 1 + ID_BYTES] {
    let (first, rest) = id.pushed_at(end);
    let mut name = [first; 1 + ID_BYTES];
    name[1..].copy_from_slice(&bytes_of(rest));
    name
}

/// The stamp of the write that has added the element at a position.
pub fn position_stamp(position: &[u8]) -> Stamp {
    let Some((prefix, id)) = position.split_last_chunk::<ID_BYTES>() else {
        return Stamp::NEVER;
    };
    let stamp = id.first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes));
    Stamp(if prefix == [LEFT] { !stamp } else { stamp })
}

/// The position of an element between two neighbours, where `None` is the end of the list.
pub(super) fn inserted(left: Option<&[u8]>, right: Option<&[u8]>, id: ElementId) -> Name {
    match (left, right) {
        (_, None) => pushed(End::Right, left, id),
        (None, _) => pushed(End::Left, right, id),
        (left, right) => with_id(&between(left, right), id),
    }
}

/// The position of an element that replaces `old` between its neighbours. Its length does not grow
/// when an element is replaced again and again.
pub(super) fn replaced(
    old: &[u8],
    left: Option<&[u8]>,
    right: Option<&[u8]>,
    id: ElementId,
) -> Name {
    // An inserted element's prefix is reused. A pushed element has none, so its whole position
    // becomes the prefix.
    let prefix = match old.len().checked_sub(ID_BYTES) {
        Some(len @ 2..) => &old[..len],
        _ => old,
    };
    let name = with_id(prefix, id);
    let fits = left.is_none_or(|left| *left < *name) && right.is_none_or(|right| *name < *right);
    if fits { name } else { inserted(left, right, id) }
}

// The first byte of a shortened position of two bytes or more says what follows.
/// The full position follows.
const WHOLE: u8 = 0;
/// The number of an element that was pushed on the right follows; `PUSHED_LEFT` is the same for the
/// left.
const PUSHED_RIGHT: u8 = 1;
const PUSHED_LEFT: u8 = 2;
/// The number of an inserted element follows in four bytes, and then the prefix of its position.
const INSERTED: u8 = 3;
/// With this flag, the element has replaced one that the same replica had pushed: on the left if
/// [`OLD_LEFT`] is set too. The lower bits are the number of that one. Two varints follow: by how
/// many milliseconds it is older, and the count of its stamp.
const REPLACED: u8 = 0x80;
const OLD_LEFT: u8 = 0x40;
/// A shortened position of one byte is the number of a pushed element, with this bit set if it was
/// pushed on the left. An empty one is element 0 on the right.
const SHORT_LEFT: u8 = 0x80;

/// Appends an element's position without the parts that the tag of its dot provides.
pub(super) fn shorten(name: &[u8], latest: Tag, out: &mut Vec<u8>) {
    let inverted = |end: &[u8; ID_BYTES]| end.map(|byte| !byte);
    let (kind, end) = match name.split_last_chunk::<ID_BYTES>() {
        Some(([LEFT], end)) => (PUSHED_LEFT, inverted(end)),
        Some(([RIGHT], end)) => (PUSHED_RIGHT, *end),
        Some((_, end)) => (INSERTED, *end),
        None => (WHOLE, [0; ID_BYTES]),
    };
    let nth = end.last_chunk().map_or(0, |nth| u32::from_be_bytes(*nth));
    if kind == WHOLE || (ElementId { tag: latest, nth }).bytes() != end {
        // The byte is doubled because the position may be empty, and a single byte means a pushed
        // element.
        out.extend([WHOLE, WHOLE]);
        return out.extend_from_slice(name);
    }
    let prefix = &name[..name.len() - ID_BYTES];
    if let Some((kind, numbers)) = replacement(prefix, latest).filter(|_| nth == 0) {
        out.push(kind);
        return numbers.into_iter().for_each(|number| put_varint(out, number));
    }
    match (kind, u8::try_from(nth)) {
        (PUSHED_RIGHT, Ok(0)) => {}
        (PUSHED_RIGHT, Ok(nth @ 0..SHORT_LEFT)) => out.push(nth),
        (PUSHED_LEFT, Ok(nth @ 0..SHORT_LEFT)) => out.push(nth | SHORT_LEFT),
        _ => {
            out.push(kind);
            out.extend(nth.to_le_bytes());
            if kind == INSERTED {
                out.extend_from_slice(prefix);
            }
        }
    }
}

/// The kind and the numbers that shorten a prefix, if it is the position of an element that the
/// replica of `latest` has pushed before.
fn replacement(prefix: &[u8], latest: Tag) -> Option<(u8, [u64; 2])> {
    let (side, nth) = match prefix {
        [RIGHT, .., nth] => (0, *nth),
        [LEFT, .., nth] => (OLD_LEFT, !*nth),
        _ => return None,
    };
    let (kind, stamp) = (REPLACED | side | nth, position_stamp(prefix));
    let age_ms = latest.stamp.ms().checked_sub(stamp.ms())?;
    let (end, old) = replaced_element(kind, stamp, latest);
    (outermost(end, old) == *prefix).then_some((kind, [age_ms, stamp.count()]))
}

/// The element that one of the kind [`REPLACED`] has replaced, and the end at which it was pushed
/// with this `stamp`.
#[inline]
fn replaced_element(kind: u8, stamp: Stamp, latest: Tag) -> (End, ElementId) {
    let end = if kind & OLD_LEFT == 0 { End::Right } else { End::Left };
    let nth = (kind & !(REPLACED | OLD_LEFT)).into();
    (end, ElementId { tag: Tag::new(stamp, latest.replica), nth })
}

/// What a shortened position says.
enum Shortened<'s> {
    Whole(&'s [u8]),
    Pushed(End, ElementId),
    /// The prefix is the position of this pushed element. The number of the new one is 0.
    Replaced(End, ElementId),
    Inserted {
        prefix: &'s [u8],
        nth: u32,
    },
}

impl<'s> Shortened<'s> {
    #[inline(always)]
    fn of(short: &'s [u8], latest: Tag) -> Shortened<'s> {
        let pushed = |end, nth| Shortened::Pushed(end, ElementId { tag: latest, nth });
        match short {
            [] => pushed(End::Right, 0),
            [nth @ 0..SHORT_LEFT] => pushed(End::Right, u32::from(*nth)),
            [nth] => pushed(End::Left, u32::from(*nth & !SHORT_LEFT)),
            [WHOLE, _, name @ ..] => Shortened::Whole(name),
            [kind @ REPLACED..=u8::MAX, numbers @ ..] => {
                let mut reader = Reader::new(numbers);
                let ms = latest.stamp.ms().wrapping_sub(reader.varint().unwrap_or_default());
                let stamp = Stamp::new(ms, reader.varint().unwrap_or_default()).unwrap_or_default();
                let (end, old) = replaced_element(*kind, stamp, latest);
                Shortened::Replaced(end, old)
            }
            [kind, rest @ ..] => {
                let (nth, prefix) = rest.split_first_chunk().unwrap_or((&[0; 4], &[]));
                match (*kind, u32::from_le_bytes(*nth)) {
                    (PUSHED_RIGHT, nth) => pushed(End::Right, nth),
                    (PUSHED_LEFT, nth) => pushed(End::Left, nth),
                    (_, nth) => Shortened::Inserted { prefix, nth },
                }
            }
        }
    }
}

/// Restores the position that [`shorten`] has shortened.
pub(super) fn restore(short: &[u8], latest: Tag) -> Name {
    match Shortened::of(short, latest) {
        Shortened::Whole(name) => Name::from_slice(name),
        Shortened::Pushed(end, id) => Name::from_slice(&outermost(end, id)),
        Shortened::Replaced(end, old) => {
            with_id(&outermost(end, old), ElementId { tag: latest, nth: 0 })
        }
        Shortened::Inserted { prefix, nth } => with_id(prefix, ElementId { tag: latest, nth }),
    }
}

/// Compares the position that [`shorten`] has shortened with another, without restoring it.
pub(super) fn compare(short: &[u8], latest: Tag, other: &[u8]) -> Ordering {
    let (end, id, rest) = match Shortened::of(short, latest) {
        Shortened::Whole(name) => return name.cmp(other),
        Shortened::Inserted { prefix, nth } => {
            let (head, tail) = other.split_at(prefix.len().min(other.len()));
            return prefix
                .cmp(head)
                .then_with(|| ElementId { tag: latest, nth }.bytes()[..].cmp(tail));
        }
        Shortened::Pushed(end, id) => (end, id, None),
        Shortened::Replaced(end, old) => (end, old, Some(ElementId { tag: latest, nth: 0 })),
    };
    let split = || {
        let (first, other) = other.split_first()?;
        let (tag, other) = other.split_first_chunk()?;
        let (nth, tail) = other.split_first_chunk()?;
        Some(((*first, (u128::from_be_bytes(*tag), u32::from_be_bytes(*nth))), tail))
    };
    let Some((head, tail)) = split() else { return outermost(end, id)[..].cmp(other) };
    id.pushed_at(end).cmp(&head).then_with(|| match rest {
        Some(id) => id.bytes()[..].cmp(tail),
        None => 0.cmp(&tail.len()),
    })
}

fn with_id(prefix: &[u8], id: ElementId) -> Name {
    let mut name = Bytes::new();
    name.extend_from_slice_copy(prefix);
    name.extend_from_slice_copy(&id.bytes());
    Name::from_slice(&name)
}

/// A prefix that sorts after `left` and, whatever follows it, before `right`. Requires `left <
/// right`.
fn between(left: Option<&[u8]>, mut right: Option<&[u8]>) -> Bytes {
    let newer = inserted_at(left).cmp(&inserted_at(right));
    let left = left.unwrap_or_default();
    let mut name = Bytes::new();
    loop {
        let at = name.len();
        let low = digit(left, at);
        let high = right.filter(|right| right.len() > at).map(|right| digit(right, at));
        if let Some(middle) = digit_between(low, high, newer) {
            name.extend(middle.to_be_bytes());
            return name;
        }
        name.extend(low.to_be_bytes());
        if high != Some(low) {
            // Everything that begins with `name` sorts before `right` now. (Or the neighbours are
            // out of order, which no node produces.)
            right = None;
        }
    }
}

/// A digit above `low` and below `high`, if there is any.
///
/// Repeated insertions mostly go next to the element that was inserted last. So the digit is one
/// step away from the newer neighbour, and leaves the rest of the gap to later insertions. If
/// neither neighbour is newer, it is in the middle.
fn digit_between(low: u64, high: Option<u64>, newer: Ordering) -> Option<u64> {
    let (low, end) = (u128::from(low), high.map_or(1 << 64, u128::from));
    let half = end.saturating_sub(low) / 2;
    let middle = match newer {
        Ordering::Greater => low + half.min(STEP),
        Ordering::Less if high.is_some() => end - half.min(STEP),
        Ordering::Less | Ordering::Equal => low + half,
    };
    u64::try_from(middle).ok().filter(|_| half > 0)
}

/// The bytes of a position from `at` on as one number, padded with zeros.
fn digit(name: &[u8], at: usize) -> u64 {
    let mut digit = [0; DIGIT_BYTES];
    let bytes = name.get(at..).unwrap_or_default();
    digit.iter_mut().zip(bytes).for_each(|(digit, byte)| *digit = *byte);
    u64::from_be_bytes(digit)
}

/// The time at which an element was inserted between two others; 0 if it was pushed.
fn inserted_at(name: Option<&[u8]>) -> u64 {
    let inserted = name.filter(|name| name.len() > 1 + ID_BYTES);
    inserted.map_or(0, |name| digit(name, name.len() - ID_BYTES))
}

#[cfg(test)]
mod tests {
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
        let names: Vec<Name> =
            (1..4).map(|stamp| pushed(End::Right, None, id(stamp, 1, 0))).collect();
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
        for (stamp, node, nth) in
            [(5 << 16, 1, 0), (5 << 16, 1, 200), (5 << 16, 2, 3), (9 << 16, 1, 0)]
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
            for other in
                all.iter().flat_map(|(other, _)| (0..=other.len()).map(|len| &other[..len]))
            {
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
}
