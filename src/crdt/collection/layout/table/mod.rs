//! The hash table of a collection's live members.
//!
//! Up to [`IN_ORDER_MAX`] members are kept in one block, in insertion order. More are spread over
//! blocks of about [`MEMBERS_OF_BLOCK`], which the low bits of their hashes select. The table grows
//! by linear hashing (Litwin, "Linear hashing: a new tool for file and table addressing", 1980): it
//! splits one block at a time, so no insertion takes long and all blocks stay about equally full.
//! There is no separate index, so a member takes little more than its bytes. A table that has no
//! need of the order can be [spread](MemberTable::spread) earlier.

mod block;
mod counts;
mod scan;
mod stamps;
mod stripes;

use super::super::Value;
use super::super::member::Member;
use super::body::{PackedDot, PackedHeader};
use super::record::PackedRecords;
use crate::collection::dots::Dot;
pub(crate) use block::MemberRef;
use block::{BlockMembers, BlockPosition, MemberBlock};
use headcount_base::chunks::Chunks;
use headcount_base::hash::hash_name;
use headcount_base::{Name, prefetch};
pub(crate) use scan::scan_position;
use smallvec::SmallVec;
use std::sync::OnceLock;
pub(in crate::collection) use stripes::{StripedTable, TableStripe};

/// The average number of members in a block. More would save memory, but a search reads half a
/// block.
const MEMBERS_OF_BLOCK: usize = 16;

/// Up to this many members keep their insertion order. Redis does the same for the fields of a
/// small hash, and clients like to display that order.
const IN_ORDER_MAX: usize = 128;

/// The number of members that are prefetched together.
pub(crate) const LOADED_AT_ONCE: usize = 8;
/// A table with fewer blocks stays in the cache while it is busy.
const LOADED_MIN: usize = 64;

/// A hash table of members by name.
#[derive(Clone, Debug, Default)]
pub(crate) struct MemberTable<V> {
    blocks: Chunks<MemberBlock<V>>,
    len: usize,
    /// An upper bound of the number of members in any block.
    longest: usize,
    header: PackedHeader,
    bounds: Option<Box<stamps::StampBounds>>,
    /// The names that a reader has picked from all names. Adding a member discards them.
    pub(in crate::collection) picked: OnceLock<Box<SmallVec<Name, 1>>>,
}

/// The location at which a member is or would be stored. Any change of the table invalidates it.
#[derive(Clone, Debug)]
pub(crate) struct TableLocation {
    hash: u64,
    block: usize,
    position: BlockPosition,
}

impl TableLocation {
    /// Whether a member is stored at the location.
    pub(crate) fn is_taken(&self) -> bool {
        !matches!(self.position, BlockPosition::Absent)
    }
}

/// The hash bit that decides the next split in a table with this many blocks.
fn next_bit(blocks: usize) -> usize {
    1 << blocks.ilog2()
}

/// The block of the member with this hash, in a table with this many blocks.
#[inline]
fn block_of(hash: u64, blocks: usize) -> usize {
    let mask = blocks.next_power_of_two() - 1;
    let block = hash as usize & mask;
    if block < blocks { block } else { block & mask >> 1 }
}

impl PackedDot {
    /// A dot that can replace another one in a table with this header.
    #[inline]
    fn in_table(dot: Dot, header: &PackedHeader) -> Option<PackedDot> {
        let by = header.index_of(dot.replica).filter(|_| header.replicas.len() < 0x80)?;
        Some(PackedDot { by, stamp: dot.stamp, expiry: dot.expiry() })
    }
}

impl<V: Value> MemberTable<V> {
    /// A table with copies of the records of a packed collection, which refer to `header`.
    pub(in crate::collection) fn of_records(
        records: PackedRecords<'_>,
        header: PackedHeader,
    ) -> MemberTable<V> {
        let (len, mut blocks) = (records.len(), Chunks::default());
        if len == 0 {
            return MemberTable::default();
        }
        blocks.push(MemberBlock::of_records(records));
        MemberTable { blocks, len, longest: len, header, bounds: None, picked: OnceLock::new() }
    }

    /// The stamp and the replicas to which the records refer.
    pub(in crate::collection) fn header(&self) -> &PackedHeader {
        &self.header
    }

    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub(crate) fn contains(&self, name: &[u8]) -> bool {
        self.locate(name).is_taken()
    }

    pub(crate) fn get(&self, name: &[u8]) -> Option<MemberRef<'_, V>> {
        self.at(&self.locate(name))
    }

    pub(crate) fn locate(&self, name: &[u8]) -> TableLocation {
        self.search(hash_name(name), |known| known == name)
    }

    /// The location of the member whose name has this hash.
    pub(crate) fn locate_hash(&self, hash: u64) -> TableLocation {
        self.search(hash, |known| hash_name(known) == hash)
    }

    /// The location for a member that is known to be absent, without a search.
    pub(crate) fn location_for(&self, name: &[u8]) -> TableLocation {
        TableLocation { hash: hash_name(name), block: 0, position: BlockPosition::Absent }
    }

    fn search(&self, hash: u64, is_it: impl Fn(&[u8]) -> bool) -> TableLocation {
        let block = self.block_of(hash);
        let position =
            self.blocks.get(block).map_or(BlockPosition::Absent, |block| block.find(hash, is_it));
        TableLocation { hash, block, position }
    }

    /// Prefetches the bounds of the stamps, and what leads to the blocks.
    #[inline]
    pub(crate) fn load(&self) {
        self.bounds.as_deref().into_iter().for_each(prefetch);
        self.blocks.prefetch();
    }

    /// Prefetches what a change of the member with this hash reads, after [`MemberTable::load`].
    #[inline]
    pub(crate) fn load_block(&self, hash: u64) {
        self.blocks.get(self.block_of(hash)).into_iter().for_each(MemberBlock::load);
        self.bounds.iter().for_each(|bounds| bounds.load());
    }

    /// Prefetches the members with these names. Their cache misses overlap.
    pub(crate) fn load_members<'n>(&self, names: impl Iterator<Item = &'n [u8]>) {
        if self.blocks.len() >= LOADED_MIN {
            let blocks = names.filter_map(|it| self.blocks.get(self.block_of(hash_name(it))));
            let blocks: SmallVec<_, LOADED_AT_ONCE> = blocks.inspect(|it| prefetch(*it)).collect();
            blocks.into_iter().for_each(MemberBlock::load);
        }
    }

    /// The member at a location, if there is one.
    pub(crate) fn at(&self, location: &TableLocation) -> Option<MemberRef<'_, V>> {
        self.blocks.get(location.block)?.get(&location.position, &self.header)
    }

    /// Returns the member at a location for a change. The caller has to call [`MemberTable::put`]
    /// or [`MemberTable::remove`] afterwards.
    pub(crate) fn open(&mut self, location: &TableLocation) -> Option<Member<V>> {
        self.blocks.get_mut(location.block)?.open(&location.position, &self.header)
    }

    /// All members, in no particular order.
    pub(crate) fn iter(&self) -> impl ExactSizeIterator<Item = MemberRef<'_, V>> + Clone {
        let (mut blocks, mut members) = (self.blocks.iter(), BlockMembers::none(&self.header));
        (0..self.len).map(
            #[inline(always)]
            move |_| loop {
                match members.next() {
                    Some(member) => break member,
                    None => {
                        let block = blocks.next().expect("the blocks have `len` members");
                        blocks.clone().next().into_iter().for_each(MemberBlock::load);
                        members = block.iter(&self.header);
                    }
                }
            },
        )
    }

    /// Adds or replaces a member at the location that [`MemberTable::locate`] has returned.
    pub(crate) fn put(&mut self, location: TableLocation, name: &[u8], member: Member<V>) {
        let TableLocation { hash, mut block, position } = location;
        if self.is_empty() {
            self.header.base = member.latest().map_or(self.header.base, |dot| dot.stamp);
        }
        if let BlockPosition::Absent = position {
            self.len += 1;
            self.picked.take();
            self.grow();
            block = self.block_of(hash);
        }
        self.note_stamps(block, &member);
        let block = &mut self.blocks[block];
        block.put(&position, hash, name, member, &mut self.header);
        self.longest = self.longest.max(block.len());
    }

    /// Gives the member at a location the dot `new` in place of that of its replica, by
    /// [`RecordBody::renew`](super::body::RecordBody::renew). Returns `None` if nothing has
    /// changed.
    #[inline]
    pub(in crate::collection) fn replace_dot(
        &mut self,
        location: &TableLocation,
        new: Dot,
    ) -> Option<()> {
        let dot = PackedDot::in_table(new, &self.header)?;
        self.blocks.get_mut(location.block)?.replace_dot(
            &location.position,
            dot,
            self.header.base,
        )?;
        self.note_tag(location.block, new.tag());
        Some(())
    }

    pub(crate) fn remove(&mut self, location: &TableLocation) {
        if let (false, Some(block)) = (!location.is_taken(), self.blocks.get_mut(location.block)) {
            block.remove(&location.position);
            self.len -= 1;
            self.join_sparse();
        }
    }

    /// Removes a member of a table that will be dropped, for which joining blocks does not pay.
    pub(crate) fn remove_in_place(&mut self, name: &[u8]) {
        let location = self.locate(name);
        if location.is_taken() {
            self.blocks[location.block].remove(&location.position);
            self.len -= 1;
        }
    }

    /// Removes and returns all members.
    pub(crate) fn drain(&mut self) -> impl Iterator<Item = (Name, Member<V>)> + use<V> {
        let MemberTable { blocks, header, .. } = std::mem::take(self);
        blocks
            .into_iter()
            .flat_map(move |block| block.iter(&header).map(MemberRef::copied).collect::<Vec<_>>())
    }

    /// Removes all members that `is_out` accepts, and passes them to `take`. Each block is read
    /// once.
    pub(crate) fn extract(
        &mut self,
        is_out: impl Fn(MemberRef<'_, V>) -> bool,
        mut take: impl FnMut(Name, Member<V>),
    ) {
        for block in self.blocks.iter_mut() {
            let out = block.iter(&self.header).filter(|member| is_out(*member));
            for (name, member) in out.map(MemberRef::copied).collect::<Vec<_>>() {
                block.remove(&block.find(hash_name(&name), |known| *known == *name));
                self.len -= 1;
                take(name, member);
            }
        }
        self.join_sparse();
    }

    /// Applies `edit` to every member that may be partly reset.
    pub(crate) fn edit_partly_reset(&mut self, edit: impl Fn(&mut Member<V>)) {
        self.blocks.iter_mut().for_each(|block| block.edit_partly_reset(&mut self.header, &edit));
    }

    /// The heap bytes of the table, estimated from its first blocks and members.
    pub(crate) fn heap_bytes(&self) -> usize {
        const SAMPLE: usize = 16;
        const SPILLED_SAMPLE: usize = 5;
        let sampled: usize = self.blocks.iter().take(SAMPLE).map(MemberBlock::heap_bytes).sum();
        let blocks = self.blocks.len();
        let spilled: usize = self.iter().take(SPILLED_SAMPLE).map(MemberRef::spilled_bytes).sum();
        self.blocks.heap_bytes()
            + sampled * blocks / blocks.clamp(1, SAMPLE)
            + spilled * self.len / self.len.clamp(1, SPILLED_SAMPLE)
    }

    fn block_of(&self, hash: u64) -> usize {
        block_of(hash, self.blocks.len())
    }

    /// Gives up the insertion order, so that a search reads few members.
    pub(crate) fn spread(&mut self) {
        self.reserve(0);
    }

    /// Makes room for this many new members, so that adding them splits no block. The table gives
    /// up the insertion order.
    pub(crate) fn reserve(&mut self, more: usize) {
        self.split_into((self.len + more).div_ceil(MEMBERS_OF_BLOCK));
    }

    /// Splits blocks until there are enough for the members.
    fn grow(&mut self) {
        if self.len <= IN_ORDER_MAX { self.split_into(1) } else { self.spread() }
    }

    fn split_into(&mut self, wanted: usize) {
        let before = self.blocks.len();
        if before >= wanted {
            return;
        }
        for blocks in before..wanted {
            let new = match blocks {
                0 => MemberBlock::default(),
                _ => {
                    let bit = next_bit(blocks);
                    self.blocks[blocks - bit].split_off(|hash| hash as usize & bit != 0)
                }
            };
            self.blocks.push(new);
        }
        if before == 1 {
            // The single block was much longer than the blocks that have replaced it.
            self.longest = self.blocks.iter().map(MemberBlock::len).max().unwrap_or_default();
        }
    }

    /// Undoes splits while the blocks are less than half full.
    fn join_sparse(&mut self) {
        if self.is_empty() {
            *self = MemberTable::default();
        }
        while self.blocks.len() > 1 && self.len < self.blocks.len() * MEMBERS_OF_BLOCK / 2 {
            let Some(last) = self.blocks.pop() else { return };
            let into = self.blocks.len() - next_bit(self.blocks.len());
            self.blocks[into].join(last);
            self.note_written(into);
            self.longest = self.longest.max(self.blocks[into].len());
        }
    }
}

#[cfg(test)]
mod tests;
