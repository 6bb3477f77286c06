//! The tombstones of a collection's members.
//!
//! They are kept in the scan order of the live members. So one cursor covers both, and a scan
//! cannot miss a member that is removed or added again meanwhile. They are encoded in blocks, where
//! they take about as much memory as their members did.

use super::packed::table::scan_position;
use super::tombstone_block::{TombstoneBlock, TombstoneRecord};
use super::{Tombstone, Value};
use crate::Due;
use headcount_base::Name;
use std::collections::BTreeMap;
use std::marker::PhantomData;

/// The memory that a block takes besides its records.
const BLOCK_BYTES: usize = 2 * size_of::<TombstoneBlock>();

/// Tombstones by the names of their members.
#[derive(Clone, Debug, Default)]
pub(super) struct TombstoneMap<V>(Option<Box<Blocks>>, PhantomData<fn() -> V>);

#[derive(Clone, Debug, Default)]
struct Blocks {
    /// The time to which the stamps are relative.
    base_ms: u64,
    count: usize,
    bytes: usize,
    /// The block that begins at position 0. Most collections need no other.
    first: TombstoneBlock,
    /// The other blocks by their first positions.
    others: BTreeMap<u32, TombstoneBlock>,
}

impl Blocks {
    /// The block that covers a position, and its first position.
    fn at(&self, position: u32) -> (u32, &TombstoneBlock) {
        let other = self.others.range(..=position).next_back();
        other.map_or((0, &self.first), |(start, block)| (*start, block))
    }

    /// The block that covers a position, and all that follow it.
    fn from(&self, position: u32) -> impl Iterator<Item = (u32, &TombstoneBlock)> {
        let start = self.at(position).0;
        let others = self.others.range(start..).map(|(start, block)| (*start, block));
        (start == 0).then_some((0, &self.first)).into_iter().chain(others)
    }

    /// The blocks that may have tombstones which are due.
    fn due(&self, due: Due) -> impl Iterator<Item = (u32, &TombstoneBlock)> {
        let within = self.from(due.first).take_while(move |(start, _)| *start <= due.last);
        within.filter(move |(_, block)| {
            block.earliest.is_some_and(|it| it <= due.upto) || block.may_have_held && due.has_held
        })
    }

    /// Changes the block that covers a position.
    fn edit<R>(&mut self, position: u32, edit: impl FnOnce(&mut TombstoneBlock) -> R) -> R {
        let other = self.others.range_mut(..=position).next_back();
        let (start, block) = other.map_or((0, &mut self.first), |(start, it)| (*start, it));
        self.bytes -= block.len();
        let result = edit(block);
        self.bytes += block.len();
        if block.len() == 0 {
            self.others.remove(&start);
        } else if let Some((start, second)) = block.split_if_long() {
            self.others.insert(start, second);
        }
        result
    }
}

impl<V: Value> TombstoneMap<V> {
    pub(super) fn len(&self) -> usize {
        self.0.as_ref().map_or(0, |blocks| blocks.count)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub(super) fn heap_bytes(&self) -> usize {
        let bytes = |it: &Blocks| size_of::<Blocks>() + it.bytes + it.others.len() * BLOCK_BYTES;
        self.0.as_deref().map_or(0, bytes)
    }

    pub(super) fn get(&self, name: &[u8]) -> Option<Tombstone<V>> {
        let (blocks, position) = (self.0.as_ref()?, scan_position(name));
        Some(blocks.at(position).1.find(position, name)?.decode(blocks.base_ms))
    }

    pub(super) fn remove(&mut self, name: &[u8]) -> Option<Tombstone<V>> {
        let (blocks, position) = (self.0.as_mut()?, scan_position(name));
        let base_ms = blocks.base_ms;
        let tombstone = blocks.edit(position, |block| block.remove((position, name), base_ms))?;
        blocks.count -= 1;
        self.0.take_if(|blocks| blocks.count == 0);
        Some(tombstone)
    }

    /// Adds a tombstone, or replaces that of the same member.
    pub(super) fn insert(&mut self, name: &[u8], tombstone: &Tombstone<V>) {
        let new = || Blocks { base_ms: tombstone.member.max_stamp().ms(), ..Blocks::default() };
        let (blocks, position) = (self.0.get_or_insert_with(|| new().into()), scan_position(name));
        let base_ms = blocks.base_ms;
        blocks.count += blocks.edit(position, |block| {
            let replaced = block.remove::<V>((position, name), base_ms);
            block.insert((position, name), tombstone, base_ms);
            usize::from(replaced.is_none())
        });
    }

    /// Takes the tombstones out. Each block is freed when it is read.
    pub(super) fn take_all(&mut self) -> impl Iterator<Item = (Name, Tombstone<V>)> + use<V> {
        let Blocks { base_ms, first, others, .. } = self.0.take().map(|it| *it).unwrap_or_default();
        [first].into_iter().chain(others.into_values()).flat_map(move |block| {
            let decoded =
                block.records().map(|it| (Name::from_slice(it.name()), it.decode(base_ms)));
            decoded.collect::<Vec<_>>()
        })
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &[u8]> {
        self.records_from(0).map(TombstoneRecord::name)
    }

    pub(super) fn values(&self) -> impl Iterator<Item = Tombstone<V>> {
        self.records_from(0).map(|record| self.decode(record))
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&[u8], Tombstone<V>)> {
        self.records_from(0).map(|record| (record.name(), self.decode(record)))
    }

    /// The tombstones from a position in scan order on.
    pub(super) fn records_from(&self, from: u32) -> impl Iterator<Item = TombstoneRecord<'_>> {
        let blocks = self.0.iter().flat_map(move |blocks| blocks.from(from));
        blocks.flat_map(|(_, block)| block.records()).skip_while(move |it| it.position < from)
    }

    pub(super) fn decode(&self, record: TombstoneRecord<'_>) -> Tombstone<V> {
        record.decode(self.0.as_ref().map_or(0, |blocks| blocks.base_ms))
    }

    /// The tombstones that are due, in scan order.
    pub(super) fn due(&self, due: Due) -> impl Iterator<Item = TombstoneRecord<'_>> {
        let blocks = self.0.iter().flat_map(move |blocks| blocks.due(due));
        let records = blocks.flat_map(|(_, block)| block.records());
        records.filter(move |it| due.includes(it.position, it.gc_epoch()))
    }

    pub(super) fn drop_due(&mut self, due: Due) {
        let Some(blocks) = &mut self.0 else { return };
        for start in blocks.due(due).map(|(start, _)| start).collect::<Vec<_>>() {
            blocks.count -= blocks
                .edit(start, |block| block.retain(|it| !due.includes(it.position, it.gc_epoch())));
        }
        self.0.take_if(|blocks| blocks.count == 0);
    }
}
