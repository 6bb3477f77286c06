//! The tombstones of a collection's members.
//!
//! They are kept in the scan order of the live members. So one cursor covers both, and a scan
//! cannot miss a member that is removed or added again meanwhile. They are encoded in blocks, where
//! they take about as much memory as their members did. Those of a large DEL stay in their table.

use super::deleted_table::{DeletedMember, DeletedTable};
use super::layout::table::scan_position;
use super::tombstone_block::{TombstoneBlock, TombstoneRecord};
use super::{Tombstone, Value};
use crate::Due;
use crate::wire::{Decoder, Encoder};
use either::Either::{self, Left, Right};
use headcount_base::codec::Malformed;
use headcount_base::{Name, Stamp, prefetch};
use std::collections::BTreeMap;

/// The memory that a block takes besides its records.
const BLOCK_BYTES: usize = 2 * size_of::<TombstoneBlock>();

/// Tombstones by the names of their members.
#[derive(Clone, Debug, Default)]
pub(super) struct TombstoneMap<V> {
    blocks: Option<Box<Blocks>>,
    /// It has none of the names in the blocks.
    table: Option<Box<DeletedTable<V>>>,
}

/// The blocks that [`TombstoneMap::take_blocks`] takes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TakenBlocks {
    All,
    /// The blocks in which a tombstone may have a live write.
    WithWrites,
}

/// A tombstone that is not decoded yet.
pub(super) struct TombstoneRef<'a, V> {
    pub(super) position: u32,
    /// A record comes with the time to which its stamps are relative.
    stored: Either<(TombstoneRecord<'a>, u64), DeletedMember<'a, V>>,
}

impl<'a, V: Value> TombstoneRef<'a, V> {
    pub(super) fn name(&self) -> &'a [u8] {
        self.stored.as_ref().either(|(record, _)| record.name(), DeletedMember::name)
    }

    pub(super) fn decode(&self) -> Tombstone<V> {
        self.stored.as_ref().either(|(it, base_ms)| it.decode(*base_ms), DeletedMember::tombstone)
    }
}

#[derive(Clone, Debug, Default)]
struct Blocks {
    /// The time to which the stamps are relative.
    base_ms: u64,
    count: usize,
    bytes: usize,
    /// Whether some tombstone may have a live write.
    may_have_writes: bool,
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
        self.blocks.as_ref().map_or(0, |it| it.count) + self.table.as_ref().map_or(0, |it| it.len())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.blocks.is_none() && self.table.is_none()
    }

    pub(super) fn heap_bytes(&self) -> usize {
        let bytes = |it: &Blocks| size_of::<Blocks>() + it.bytes + it.others.len() * BLOCK_BYTES;
        self.blocks.as_deref().map_or(0, bytes)
            + self.table.as_ref().map_or(0, |it| it.heap_bytes())
    }

    /// Prefetches what leads to the blocks.
    #[inline]
    pub(super) fn load(&self) {
        self.blocks.as_deref().into_iter().for_each(prefetch);
    }

    /// Returns false only if no tombstone has a live write, as a member has that has only expired.
    pub(super) fn may_have_writes(&self) -> bool {
        self.blocks.as_ref().is_some_and(|blocks| blocks.may_have_writes)
    }

    /// Whether all tombstones are in blocks, so that [`TombstoneMap::copy_to`] misses none.
    pub(super) fn is_encoded(&self) -> bool {
        self.table.is_none()
    }

    /// Writes the tombstones of the blocks as they are encoded there. Nothing may follow them.
    pub(super) fn copy_to(&self, out: &mut Encoder) {
        self.blocks.iter().for_each(|blocks| out.stamp(Stamp::at_ms(blocks.base_ms)));
        self.encoded_from(0).for_each(|record| out.bytes(record.body));
    }

    /// Reads the `count` tombstones that [`TombstoneMap::copy_to`] has written in this process.
    pub(super) fn copy_from(from: &mut Decoder<'_>, count: usize) -> Result<Self, Malformed> {
        if count == 0 {
            return Ok(TombstoneMap::default());
        }
        let mut blocks =
            Box::new(Blocks { base_ms: from.stamp()?.ms(), count, ..Blocks::default() });
        blocks.may_have_writes = true;
        for left in (1..=count).rev() {
            let room = from.reader().rest().len() + left * size_of::<u32>();
            let record = TombstoneRecord::of(from.bytes()?);
            blocks.edit(record.position, |block| block.push(record, room));
        }
        Ok(TombstoneMap { blocks: Some(blocks), table: None })
    }

    /// A map with copies of these records of removed members, which may come in any order.
    pub(super) fn of_records(bytes: &[u8], base_ms: u64) -> TombstoneMap<V> {
        if bytes.is_empty() {
            return TombstoneMap::default();
        }
        let mut records: Vec<_> = TombstoneRecord::all_in(bytes).map(|(_, it)| it).collect();
        records.sort_unstable_by_key(|record| record.position);
        let mut blocks = Box::new(Blocks { base_ms, count: records.len(), ..Blocks::default() });
        let mut room = bytes.len();
        for record in records {
            blocks.edit(record.position, |block| block.push(record, room));
            room -= record.body.len();
        }
        TombstoneMap { blocks: Some(blocks), table: None }
    }

    pub(super) fn get(&self, name: &[u8]) -> Option<Tombstone<V>> {
        self.table.as_ref().and_then(|table| table.get(name)).or_else(|| {
            let (blocks, position) = (self.blocks.as_ref()?, scan_position(name));
            Some(blocks.at(position).1.find(position, name)?.decode(blocks.base_ms))
        })
    }

    pub(super) fn remove(&mut self, name: &[u8]) -> Option<Tombstone<V>> {
        self.remove_from_table(name).or_else(|| {
            let (blocks, position) = (self.blocks.as_mut()?, scan_position(name));
            let base_ms = blocks.base_ms;
            let tombstone = blocks.edit(position, |it| it.remove((position, name), base_ms))?;
            blocks.count -= 1;
            self.blocks.take_if(|blocks| blocks.count == 0);
            Some(tombstone)
        })
    }

    fn remove_from_table(&mut self, name: &[u8]) -> Option<Tombstone<V>> {
        let tombstone = self.table.as_mut()?.remove(name);
        self.table.take_if(|table| table.len() == 0);
        tombstone
    }

    /// Adds a tombstone, or replaces that of the same member.
    pub(super) fn insert(&mut self, name: &[u8], tombstone: &Tombstone<V>) {
        self.remove_from_table(name);
        let new = || Blocks { base_ms: tombstone.member.max_stamp().ms(), ..Blocks::default() };
        let blocks = self.blocks.get_or_insert_with(|| new().into());
        let (base_ms, position) = (blocks.base_ms, scan_position(name));
        blocks.may_have_writes |= tombstone.has_write();
        let is_only = blocks.others.is_empty();
        let is_new =
            blocks.edit(position, |it| it.insert((position, name), tombstone, base_ms, is_only));
        blocks.count += usize::from(is_new);
    }

    /// Adds the tombstones of all members of a table. Of two such tables, the smaller is encoded.
    pub(super) fn add_table(&mut self, new: DeletedTable<V>) {
        let mut tables = [self.table.take().unwrap_or_default(), Box::new(new)];
        tables.sort_by_key(|table| table.len());
        let [smaller, larger] = tables;
        smaller.from(0).for_each(|(_, member)| self.insert(member.name(), &member.tombstone()));
        self.table = Some(larger).filter(|table| table.len() > 0);
    }

    /// The id of the table, if it can be dropped as a whole.
    pub(super) fn due_table(&self, due: Due) -> Option<Stamp> {
        self.table.as_ref().filter(|table| table.is_due(due))?.id
    }

    pub(super) fn drop_table(&mut self, id: Stamp) {
        self.table.take_if(|table| table.id == Some(id));
    }

    /// Takes out the tombstones of some blocks, and frees each block once it is read.
    pub(super) fn take_blocks(
        &mut self,
        which: TakenBlocks,
    ) -> impl Iterator<Item = (Name, Tombstone<V>)> + use<V> {
        let (is_all, mut taken, mut base_ms) = (which == TakenBlocks::All, Vec::new(), 0);
        if let Some(blocks) = self.blocks.as_mut().filter(|it| is_all || it.may_have_writes) {
            let is_taken = |block: &TombstoneBlock| is_all || !block.has_no_writes;
            taken.extend(is_taken(&blocks.first).then(|| std::mem::take(&mut blocks.first)));
            taken.extend(blocks.others.extract_if(.., |_, it| is_taken(it)).map(|(_, it)| it));
            for block in &taken {
                blocks.count -= block.records().count();
                blocks.bytes -= block.len();
            }
            (base_ms, blocks.may_have_writes) = (blocks.base_ms, false);
        }
        self.blocks.take_if(|blocks| blocks.count == 0);
        taken.into_iter().flat_map(move |block| {
            let decoded =
                block.records().map(|it| (Name::from_slice(it.name()), it.decode(base_ms)));
            decoded.collect::<Vec<_>>()
        })
    }

    /// The tombstones in the blocks. Only these can have live writes.
    pub(super) fn encoded(&self) -> impl Iterator<Item = TombstoneRef<'_, V>> {
        self.in_scan_order(self.encoded_from(0), std::iter::empty())
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &[u8]> {
        self.records_from(0).map(|it| it.name())
    }

    pub(super) fn values(&self) -> impl Iterator<Item = Tombstone<V>> {
        self.records_from(0).map(|it| it.decode())
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&[u8], Tombstone<V>)> {
        self.records_from(0).map(|it| (it.name(), it.decode()))
    }

    /// The tombstones from a position in scan order on.
    pub(super) fn records_from(&self, from: u32) -> impl Iterator<Item = TombstoneRef<'_, V>> {
        self.in_scan_order(
            self.encoded_from(from),
            self.table.iter().flat_map(move |it| it.from(from)),
        )
    }

    /// The tombstones that are due, in scan order.
    pub(super) fn due(&self, due: Due) -> impl Iterator<Item = TombstoneRef<'_, V>> {
        let blocks = self.blocks.iter().flat_map(move |blocks| blocks.due(due));
        let records = blocks.flat_map(|(_, block)| block.records());
        let records = records.filter(move |it| due.includes(it.position, it.gc_cycle()));
        self.in_scan_order(records, self.table.iter().flat_map(move |table| table.due(due)))
    }

    pub(super) fn drop_due(&mut self, due: Due) {
        self.table.iter_mut().for_each(|table| table.drop_due(due));
        self.table.take_if(|table| table.len() == 0);
        let Some(blocks) = &mut self.blocks else { return };
        for start in blocks.due(due).map(|(start, _)| start).collect::<Vec<_>>() {
            blocks.count -= blocks
                .edit(start, |block| block.retain(|it| !due.includes(it.position, it.gc_cycle())));
        }
        self.blocks.take_if(|blocks| blocks.count == 0);
    }

    fn encoded_from(&self, from: u32) -> impl Iterator<Item = TombstoneRecord<'_>> {
        let blocks = self.blocks.iter().flat_map(move |blocks| blocks.from(from));
        blocks.flat_map(|(_, block)| block.records()).skip_while(move |it| it.position < from)
    }

    /// Merges tombstones of the blocks with those of the table.
    fn in_scan_order<'a>(
        &'a self,
        encoded: impl Iterator<Item = TombstoneRecord<'a>> + 'a,
        deleted: impl Iterator<Item = (u32, DeletedMember<'a, V>)> + 'a,
    ) -> impl Iterator<Item = TombstoneRef<'a, V>> {
        let base_ms = self.blocks.as_ref().map_or(0, |blocks| blocks.base_ms);
        // The box keeps the iterator small in the usual case, in which there is no table.
        let mut deleted = self.table.is_some().then(|| Box::new(deleted.peekable()));
        let mut encoded = encoded.peekable();
        std::iter::from_fn(move || {
            let is_next = |(at, _): &(u32, _)| encoded.peek().is_none_or(|it| *at < it.position);
            let (position, stored) = match deleted.as_mut().and_then(|it| it.next_if(is_next)) {
                Some((position, member)) => (position, Right(member)),
                None => encoded.next().map(|it| (it.position, Left((it, base_ms))))?,
            };
            Some(TombstoneRef { position, stored })
        })
    }
}
