//! Small collections in one block of memory.
//!
//! Most sets and hashes have a handful of members. A table, an index and the tracking of changes
//! would take ten times the memory of these members. Everything that the full form holds can be
//! computed from the block of a [`Packed`] collection:
//!
//! | bytes | contents |
//! |---|---|
//! | 1 | number of members |
//! | 1 | flags: [`SPARE`], [`DEADLINES`], [`REWRITTEN`], [`RESETS`]; and [`REMOVALS`] |
//! | 10 or more | stamps and replicas ([`header`]) |
//! | 0, or 21 or more | in a map, what removals have left ([`resets`]) |
//! | | the members, in the order of their positions ([`record`](super::record)) |
//! | 0–16 | spare bytes, after a record has become shorter |
//!
//! Numbers are little-endian. The block exists only in memory, so its format may change.
//!
//! A collection leaves this form if it grows beyond 128 members (a stream beyond 32), if a member
//! is longer than about 200 bytes, or if a list is longer than 8 kB in all. It also leaves the form
//! while it has a causal gap or tombstones that do not fit, or if more than 63 replicas have
//! written it. Members are found by a linear search, which is faster than a table for so few. Those
//! of a sorted set are stored in the order of their ranks ([`ranked`]).

mod counts;
mod header;
mod ranked;
mod records;
mod resets;
mod sequence;

pub(in crate::collection) use header::REPLICAS_MAX;
pub(in crate::collection) use records::Found;
pub(in crate::collection) use resets::{TOMBSTONES_MAX, TombstoneCounts};

use super::PackedValue;
use super::record::{PackedRecord, PackedRecords};
use crate::collection::{Expiry, Member, Value};
use headcount_base::{Name, Replica, SlimBytes, Stamp, Tag, prefetch};
use std::marker::PhantomData;

/// The maximum number of members. Beyond it, a linear search is slower than a hash table.
pub(in crate::collection) const MEMBERS_MAX: usize = 128;
/// The maximum length of a sequence in one block. It is limited because each change moves all later
/// records.
pub(in crate::collection) const BLOCK_BYTES_MAX: usize = 8 << 10;
const MEMBERS: usize = 0;
const FLAGS: usize = 1;

/// The flag that says that the block ends with spare bytes, the last of which is their number.
const SPARE: u8 = 1;
/// The flag that says that some member may have a deadline.
const DEADLINES: u8 = 2;
/// The flag that says that the next delta is the whole collection, as after a removal without a
/// tombstone.
pub(in crate::collection) const REWRITTEN: u8 = 4;
/// The flag that says that the block has a section of [`resets`].
const RESETS: u8 = 8;
/// The bits that count the members removed without tombstones since the last delta, each of which
/// the log records. When the count overflows, the collection is marked [`REWRITTEN`].
pub(in crate::collection) const REMOVALS: u8 = 0xF0;
pub(in crate::collection) const ONE_REMOVAL: u8 = 0x10;

/// A small collection in one block of memory. An empty block is an empty collection.
#[derive(Clone, Debug)]
pub struct Packed<V> {
    block: SlimBytes,
    values: PhantomData<fn() -> V>,
}

impl<V> Default for Packed<V> {
    fn default() -> Self {
        Packed { block: SlimBytes::default(), values: PhantomData }
    }
}

impl<V: Value> Packed<V> {
    pub const MAX_LEN: usize = MEMBERS_MAX;

    /// The number of live members, expired ones included.
    #[inline(always)]
    pub fn len(&self) -> usize {
        self.byte_at(MEMBERS).into()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn contains(&self, name: &[u8]) -> bool {
        self.find(name).is_some()
    }

    /// Whether the member has a live dot of the replica `by`.
    pub fn has_added(&self, name: &[u8], by: Replica) -> bool {
        let Some(index) = self.known_index_of(by) else { return false };
        let is_by = |record: PackedRecord<'_>| {
            record.body().is_written_after(Stamp::NEVER, 1 << index, self.base())
        };
        self.find(name).is_some_and(is_by)
    }

    /// The tag of the latest write of a member.
    pub(crate) fn latest_tag(&self, name: &[u8]) -> Option<Tag> {
        Some(self.find(name)?.member::<V>(&self.header()).latest()?.tag())
    }

    /// The names of the members, in the order of their positions.
    pub fn iter(&self) -> impl ExactSizeIterator<Item = &[u8]> + Clone {
        self.records().map(|record| record.name())
    }

    /// The member at a position. Positions change with every removal.
    pub fn at(&self, position: usize) -> Option<&[u8]> {
        self.records().nth(position).map(|record| record.name())
    }

    pub fn get(&self, name: &[u8]) -> Option<V> {
        Some(V::unpack(&self.find(name)?.body().unpacker(&self.header())))
    }

    /// The names and the packed values of the members, in the order of their positions.
    pub fn values(&self) -> impl ExactSizeIterator<Item = (&[u8], PackedValue<'_>)> + Clone {
        self.records().map(|record| (record.name(), record.body().value()))
    }

    pub fn value(&self, name: &[u8]) -> Option<PackedValue<'_>> {
        self.find(name).map(|record| record.body().value())
    }

    /// The deadline of a member: `None` if it does not exist, `Some(None)` if it has no deadline.
    pub fn deadline_ms(&self, name: &[u8]) -> Option<Option<u64>> {
        Some(self.deadline_of(self.find(name)?))
    }

    /// Whether any member is alive at `now_ms`.
    pub(crate) fn has_live_member(&self, now_ms: u64) -> bool {
        let mut deadlines = self.records().map(|record| self.deadline_of(record));
        deadlines.any(|at_ms| at_ms.is_none_or(|at_ms| at_ms > now_ms))
    }

    pub(crate) fn heap_bytes(&self) -> usize {
        self.block.len()
    }

    /// Prefetches the beginning and the end of the block into the CPU cache.
    pub fn load(&self) {
        prefetch(&*self.block);
    }

    pub(in crate::collection) fn members(&self) -> impl Iterator<Item = (Name, Member<V>)> {
        self.unpacked(self.records())
    }

    fn unpacked<'a>(
        &self,
        records: impl Iterator<Item = PackedRecord<'a>>,
    ) -> impl Iterator<Item = (Name, Member<V>)> {
        let header = self.header();
        records.map(move |record| {
            (Name::from_slice(&record.full_name::<V>(&header)), record.member(&header))
        })
    }

    pub(in crate::collection) fn deadline_of(&self, record: PackedRecord<'_>) -> Option<u64> {
        self.next_expiry_ms()?;
        self.expiry_of(record).at_ms
    }

    #[inline]
    pub(in crate::collection) fn expiry_of(&self, record: PackedRecord<'_>) -> Expiry {
        let body = record.body();
        if body.has_no_expiry() {
            return Expiry::NONE;
        }
        body.only_dot(self.base()).map_or_else(|| body.expiry::<V>(&self.header()), |it| it.expiry)
    }

    /// Adds the replicas of a member to the header. Returns `None` if that is full.
    pub(in crate::collection) fn add_replicas_of(&mut self, member: &Member<V>) -> Option<()> {
        member.dots().iter().try_for_each(|dot| self.index_of(dot.replica).map(drop))?;
        // If the header has no room for these, packing the member fails.
        member.value.for_each_writer(&mut |writer| _ = self.index_of(writer));
        Some(())
    }

    pub(in crate::collection) fn is_rewritten(&self) -> bool {
        self.flags() & REWRITTEN != 0
    }

    /// Whether nothing has been written or merged yet.
    pub(in crate::collection) fn has_no_header(&self) -> bool {
        self.block.is_empty()
    }

    #[inline]
    pub(in crate::collection) fn flags(&self) -> u8 {
        self.byte_at(FLAGS)
    }

    #[inline]
    pub(in crate::collection) fn put_flags(&mut self, flags: u8) {
        self.block.get_mut(FLAGS).into_iter().for_each(|known| *known = flags);
    }

    #[inline]
    pub(in crate::collection) fn raise_flags(&mut self, flags: u8) {
        self.put_flags(self.flags() | flags);
    }

    #[inline]
    pub(in crate::collection) fn lower_flags(&mut self, flags: u8) {
        self.put_flags(self.flags() & !flags);
    }

    pub(in crate::collection) fn records(&self) -> PackedRecords<'_> {
        PackedRecords { block: &self.block, at: self.records_at(), left: self.len() }
    }

    fn find(&self, name: &[u8]) -> Option<PackedRecord<'_>> {
        self.locate(name).ok().map(|it| it.record)
    }

    #[inline(always)]
    fn byte_at(&self, at: usize) -> u8 {
        self.block.get(at).copied().unwrap_or_default()
    }
}
