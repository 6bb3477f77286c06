//! Lists: sequences whose elements have one order on all nodes. Concurrent pushes are all kept, and
//! a removal affects only elements that its node has seen.

use super::collection::{Packer, Structure, Unpacker, Value};
use super::position::{self, ElementId};
use super::wire::{Decoder, Encoder};
use super::{Chunked, ChunkedSeries, Collection, Key, MemberDeadline, Ordered, Tombstones, Write};
use crate::inline_bytes::InlineBytes;
use crate::{Counting, Mergeable, Packable};
use headcount_base::codec::Malformed;
use headcount_base::{Name, Stamp};
use std::ops::Range;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// A list. The names of its members are the positions of its elements (`position.rs`). An element
/// is written only once: LSET removes it and inserts a new one.
pub type List = Collection<ListElement>;

/// A long list on a node without peers.
pub type LongList = Chunked<ListElement>;

/// An end of a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum End {
    Left,
    Right,
}

/// The side of an existing element on which another is inserted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Side {
    Before,
    After,
}

/// The value of a list element. It never changes, so all replicas that have the element agree on
/// it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ListElement(InlineBytes<120>);

impl ListElement {
    pub fn bytes(&self) -> &[u8] {
        &self.0
    }

    /// Writes the value of a new element.
    pub fn write(&mut self, element: &[u8]) {
        self.0 = element.into();
    }
}

impl AsRef<[u8]> for ListElement {
    fn as_ref(&self) -> &[u8] {
        self.bytes()
    }
}

/// Assigns unique positions to the elements that one write adds to lists.
#[derive(Clone, Copy, Debug)]
pub struct ListWriter {
    write: Write,
    elements: u32,
}

impl ListWriter {
    pub fn new(write: Write) -> ListWriter {
        ListWriter { write, elements: 0 }
    }

    pub fn write(&self) -> &Write {
        &self.write
    }

    fn next_id(&mut self) -> ElementId {
        let nth = self.elements;
        self.elements += 1;
        ElementId { tag: self.write.tag, nth }
    }

    /// The position of an element that is pushed at an end of `list`.
    pub fn pushed(&mut self, list: &impl Ordered, end: End) -> Name {
        let last = match end {
            End::Left => list.name_at(0),
            End::Right => list.name_at(list.count().wrapping_sub(1)),
        };
        position::pushed(end, last.as_deref(), self.next_id())
    }

    /// The position of an element that is inserted beside the one at `index`.
    pub fn inserted(&mut self, list: &impl Ordered, index: usize, side: Side) -> Name {
        let (left, right) = match side {
            Side::Before => (index.checked_sub(1), Some(index)),
            Side::After => (Some(index), index.checked_add(1)),
        };
        let at = |index: Option<usize>| list.name_at(index?);
        position::inserted(at(left).as_deref(), at(right).as_deref(), self.next_id())
    }

    /// The position of an element that replaces the one at `index`; `None` if there is none.
    pub fn replaced(&mut self, list: &impl Ordered, index: usize) -> Option<Name> {
        let old = list.name_at(index)?;
        let at = |index: Option<usize>| list.name_at(index?);
        let (left, right) = (at(index.checked_sub(1)), at(index.checked_add(1)));
        Some(position::replaced(&old, left.as_deref(), right.as_deref(), self.next_id()))
    }
}

impl Ordered for List {
    fn count(&self) -> usize {
        self.len()
    }

    fn name_at(&self, index: usize) -> Option<Name> {
        self.position(index)
    }
}

impl List {
    /// The position of the element at `index`.
    pub fn position(&self, index: usize) -> Option<Name> {
        self.series().in_order().name_at(index)
    }

    /// The value of the element at `index`.
    pub fn element(&self, index: usize) -> Option<&[u8]> {
        self.series().in_order().value_at(index)
    }

    /// The values of the elements at `indexes`. Indexes past the end are ignored.
    pub fn elements(
        &self,
        indexes: Range<usize>,
    ) -> impl DoubleEndedIterator<Item = &[u8]> + ExactSizeIterator {
        self.series().in_order().values(indexes)
    }

    /// Adds an element at a position.
    pub fn put_in(&mut self, write: &Write, position: &[u8], element: &[u8]) {
        self.change(write, position, MemberDeadline::Keep, |item| item.write(element));
    }

    /// Creates a list with the creation stamp `created`, as if one write had pushed these elements.
    pub(crate) fn of_elements<'t>(
        created: Stamp,
        write: &Write,
        elements: impl Iterator<Item = &'t [u8]>,
    ) -> List {
        let (mut list, mut writer) = (List::default(), ListWriter::new(*write));
        for element in elements {
            let position = writer.pushed(&list, End::Right);
            list.put_in(write, &position, element);
        }
        list.set_created(created);
        list
    }

    /// Joins the elements of all unexpired generations of a key. They keep their positions.
    pub fn of_all_generations(key: &Key, now_ms: u64) -> List {
        let mut all = List::default();
        key.members(now_ms).for_each(|list: &List| {
            all.merge(&list.without_context(), Tombstones::Drop);
        });
        all
    }
}

impl Value for ListElement {
    const STRUCTURE: Structure = Structure::Sequence;

    type Index = ();
    type Series = ChunkedSeries<ListElement>;

    fn joined(key: &Key, write: &Write) -> Box<List> {
        let all = List::of_all_generations(key, write.now_ms);
        Box::new(List::of_elements(all.created(), write, all.elements(0..all.len())))
    }
}

impl Mergeable for ListElement {
    fn merge(&mut self, other: &ListElement) {
        if self.0.is_empty() {
            self.0.clone_from(&other.0);
        }
    }

    /// Drops the element's bytes, because a removed element never comes back.
    fn reset(&mut self) {
        self.0 = InlineBytes::default();
    }

    fn digest(&self, seed: u64) -> u64 {
        xxh3_64_with_seed(self.bytes(), seed)
    }
}

impl Counting for ListElement {}

impl Packable for ListElement {
    fn heap_bytes(&self) -> usize {
        self.bytes().len()
    }

    fn encode(&self, out: &mut Encoder) {
        out.bytes(self.bytes());
    }

    fn pack(&self, out: &mut Packer<'_>) -> Option<u8> {
        out.bytes(self.bytes());
        Some(0)
    }

    fn unpack(from: &Unpacker<'_>) -> ListElement {
        ListElement(from.reader().rest().into())
    }

    fn decode(from: &mut Decoder<'_>) -> Result<ListElement, Malformed> {
        Ok(ListElement(from.bytes()?.into()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MemberCursor;
    use headcount_base::{Replica, Tag};
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    fn write(at_ms: u64, node: u32) -> Write {
        let tag = Tag::new(Stamp::at_ms(at_ms), Replica { node, epoch: 1 });
        Write::new(at_ms, tag, Tombstones::KEEP)
    }

    /// A position that no node would choose. Some are too long for a chunk.
    fn position(number: u16) -> Vec<u8> {
        number.to_be_bytes().repeat(if number.is_multiple_of(37) { 600 } else { 1 })
    }

    fn copy_in_parts(list: &List, count: usize, mut between: impl FnMut(&List)) -> List {
        let (mut copy, mut cursor) = (list.part_from(None, count).0, MemberCursor::Start);
        assert!(copy.is_empty());
        loop {
            let (part, next) = list.part_from(Some(&cursor), count);
            between(&part);
            copy.merge(&part, Tombstones::KEEP);
            if next == MemberCursor::End {
                return copy;
            }
            cursor = next;
        }
    }

    #[test]
    fn a_long_list_is_read_in_short_parts() {
        let mut list = List::default();
        for at_ms in 1..1_000 {
            let end = if at_ms % 3 == 0 { End::Left } else { End::Right };
            let mut writer = ListWriter::new(write(at_ms, 1));
            let position = writer.pushed(&list, end);
            list.put_in(writer.write(), &position, b"job");
        }
        // The positions of one write begin alike.
        let mut writer = ListWriter::new(write(1_000, 1));
        for _ in 0..1_000 {
            let position = writer.pushed(&list, End::Right);
            list.put_in(writer.write(), &position, b"job");
        }
        let copy = copy_in_parts(&list, 10, |part| assert!(part.len() <= 10));
        assert!(copy == list);
    }

    #[test]
    fn a_deletion_leaves_the_elements_that_it_has_not_seen() {
        let (mut list, mut deleted) = (List::default(), List::default());
        for at_ms in 1..2_000u64 {
            let mut writer = ListWriter::new(write(at_ms, 1 + u32::from(at_ms % 500 == 0)));
            let position = writer.pushed(&list, End::Right);
            list.put_in(writer.write(), &position, &at_ms.to_le_bytes());
            if at_ms == 1_200 {
                deleted = list.clone();
            }
        }
        deleted.reset(Tombstones::KEEP);
        assert_eq!(list.digest(), list.digest_from_scratch());
        list.merge(&deleted, Tombstones::KEEP);
        let unseen: Vec<_> = (1_201..2_000u64).map(u64::to_le_bytes).collect();
        assert!(list.elements(0..usize::MAX).eq(unseen.iter().map(|it| &it[..])));
        assert_eq!(list.digest(), list.digest_from_scratch());
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(30))]

        /// An element that two nodes write has two dots, which no chunk can hold either.
        #[test]
        fn the_elements_are_those_of_an_ordered_map(
            steps in prop::collection::vec((0..400u16, 0..4u32), 1..600),
        ) {
            let (mut list, mut map) = (List::default(), BTreeMap::new());
            for (at_ms, (number, node)) in (1..).zip(steps) {
                let (name, element) = (position(number), vec![number as u8; number.into()]);
                if node == 0 {
                    let was_in = list.remove(&name, Tombstones::KEEP);
                    prop_assert_eq!(was_in, map.remove(&name).is_some());
                } else {
                    list.put_in(&write(at_ms, node), &name, &element);
                    map.insert(name, element);
                }
            }
            prop_assert!(list.elements(0..usize::MAX).eq(map.values().map(Vec::as_slice)));
            prop_assert!(list.elements(0..usize::MAX).rev().eq(map.values().rev().map(Vec::as_slice)));
            for (index, (name, element)) in map.iter().enumerate() {
                prop_assert_eq!(list.position(index), Some(Name::from_slice(name)));
                prop_assert_eq!(list.element(index), Some(&element[..]));
            }
            prop_assert!(copy_in_parts(&list, 7, |_| ()) == list);
        }
    }
}
