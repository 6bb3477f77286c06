//! Lists: sequences whose elements have one order on all nodes. Concurrent pushes are all kept, and
//! a removal affects only elements that its node has seen.

use super::collection::{Index, Packer, Structure, Unpacker, Value};
use super::position::{self, ElementId};
use super::wire::{Decoder, Encoder};
use super::{Chunked, Collection, Key, MemberDeadline, Ordered, Tombstones, Write};
use crate::rank_tree::RankTree;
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
pub struct ListElement(Box<[u8]>);

impl ListElement {
    pub fn bytes(&self) -> &[u8] {
        &self.0
    }

    /// Writes the value of a new element.
    pub fn write(&mut self, element: &[u8]) {
        self.0 = element.into();
    }
}

/// The positions of the live elements, in order.
#[derive(Clone, Debug, Default)]
pub struct ListOrder(RankTree<Name>);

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
        self.position(index).cloned()
    }
}

impl List {
    /// The position of the element at `index`.
    pub fn position(&self, index: usize) -> Option<&Name> {
        self.index().0.get(index)
    }

    /// The value of the element at `index`.
    pub fn element(&self, index: usize) -> Option<&[u8]> {
        self.element_at(self.position(index)?)
    }

    /// The value of the element at a position.
    pub(crate) fn element_at(&self, position: &[u8]) -> Option<&[u8]> {
        Some(self.value(position)?.either(|packed| packed.bytes, ListElement::bytes))
    }

    /// The values of the elements at `indexes`. Indexes past the end are ignored.
    pub fn elements(
        &self,
        indexes: Range<usize>,
    ) -> impl DoubleEndedIterator<Item = &[u8]> + ExactSizeIterator + Clone {
        self.index().0.range(indexes).map(|position| self.element_at(position).unwrap_or_default())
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

    type Index = ListOrder;
    type Series = ();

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
        self.0 = Box::default();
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

impl Index<ListElement> for ListOrder {
    fn add_member(&mut self, position: &[u8], _: &ListElement) {
        self.0.insert(Name::from_slice(position));
    }

    fn remove_member(&mut self, position: &[u8], _: &ListElement) {
        self.0.remove(|known| (**known).cmp(position));
    }

    fn heap_bytes(&self) -> usize {
        self.0.heap_bytes()
    }
}
