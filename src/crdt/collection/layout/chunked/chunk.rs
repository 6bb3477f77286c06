//! One chunk of a long sequence.

use super::super::Packed;
use super::{CHUNK_BYTES, CHUNK_MEMBERS};
use crate::ReplicaMap;
use crate::collection::{Member, Ordered, Value};
use either::{Left, Right};
use headcount_base::{Name, Replica, Stamp, Tag, prefetch_all};
use std::ops::Range;

/// Consecutive members of a sequence in one block, or a single member that no block can hold.
#[derive(Clone, Debug)]
pub(in crate::collection) struct SequenceChunk<V> {
    /// A lower bound of the stamps in the chunk.
    pub(super) earliest: Stamp,
    /// An upper bound of the stamps in the chunk.
    pub(in crate::collection) latest: Stamp,
    /// No name in the chunk is lower, and every name in the chunk before it is. A search compares
    /// these, and reads only one block.
    pub(super) floor: Name,
    pub(in crate::collection) members: Packed<V>,
    /// The only member, if it is too long or has more than one dot. Only a
    /// [`ChunkedSeries`](super::ChunkedSeries) has such chunks.
    pub(super) unpacked: Option<Box<(Name, Member<V>)>>,
    /// The number of members, by which a search passes the chunk without reading its block.
    pub(super) len: u8,
    /// The number of unused bytes at the end of the block. They spare the chunks at the ends of a
    /// queue an allocation for each member.
    spare: u16,
}

impl<V: Value> SequenceChunk<V> {
    pub(super) fn of((earliest, latest): (Stamp, Stamp), members: Packed<V>) -> SequenceChunk<V> {
        let floor = members.name_at(0).unwrap_or_default();
        SequenceChunk {
            earliest,
            latest,
            floor,
            len: members.len() as u8,
            members,
            unpacked: None,
            spare: 0,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.len.into()
    }

    pub(super) fn name_at(&self, at: usize) -> Option<Name> {
        match self.unpacked.as_deref() {
            Some((name, _)) => (at == 0).then(|| name.clone()),
            None => self.members.name_at(at),
        }
    }

    pub(super) fn member_at(&self, at: usize) -> Option<Member<V>> {
        match self.unpacked.as_deref() {
            Some((_, member)) => (at == 0).then(|| member.clone()),
            None => Some(self.members.plain_member(self.members.records().nth(at)?)),
        }
    }

    /// The index of the member with this name, or else the index at which it belongs.
    pub(super) fn search(&self, name: &[u8]) -> Result<usize, usize> {
        match self.unpacked.as_deref() {
            Some((known, _)) => [&**known].binary_search(&name),
            None => self.members.search(name),
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (Name, Member<V>)> {
        match self.unpacked.as_deref() {
            Some(only) => Left(std::iter::once(only.clone())),
            None => {
                Right(self.members.records().map(|record| {
                    (self.members.name_of(record), self.members.plain_member(record))
                }))
            }
        }
    }

    /// Visits the tags of all dots, each after the index of its member.
    #[inline]
    pub(super) fn for_each_tag(&self, mut visit: impl FnMut(usize, Tag)) {
        match self.unpacked.as_deref() {
            Some((_, member)) => member.dots().iter().for_each(|dot| visit(0, dot.tag())),
            None => {
                let records = self.members.records().enumerate();
                records.for_each(|(at, record)| visit(at, self.members.tag_of(record)));
            }
        }
    }

    /// Whether a reset vector is known to cover all members, without reading them.
    pub(super) fn is_covered_by(&self, vector: &ReplicaMap<Stamp>) -> bool {
        let covers = |(writer, _): (Replica, _)| vector.get(writer) >= Some(&self.latest);
        self.unpacked.is_none() && self.members.replicas().all(covers)
    }

    /// Prefetches about as much of the block as this many members take. Each record tells where the
    /// next one begins, so their cache misses would not overlap.
    #[inline]
    pub(super) fn load(&self, members: usize) {
        let block = self.members.block();
        let bytes = block.len() * members.min(self.len()) / self.len().max(1);
        prefetch_all(&block[..bytes.min(2 * CHUNK_BYTES)]);
    }

    /// The length of the block without its unused bytes.
    pub(in crate::collection) fn used_bytes(&self) -> usize {
        self.members.block().len() - usize::from(self.spare)
    }

    /// Frees the unused bytes.
    pub(super) fn trim(&mut self) {
        if self.spare > 0 {
            self.members.resize_block(self.used_bytes());
            self.spare = 0;
        }
    }

    /// Inserts a member into the block, which makes room for about `expected` further ones if it
    /// has to grow. Returns false if the member cannot be packed.
    pub(super) fn put(
        &mut self,
        at: usize,
        (tag, name, bytes): (Tag, &[u8], &[u8]),
        expected: usize,
    ) -> bool {
        let Some(record) = self.members.record_for(tag, name, bytes) else { return false };
        let used = self.used_bytes();
        if record.len() > usize::from(self.spare) {
            let more = expected.min(CHUNK_MEMBERS.saturating_sub(self.len() + 1)) * record.len();
            let needed = used + record.len();
            self.members.resize_block((needed + more).min(CHUNK_BYTES).max(needed));
        }
        let used = self.members.splice_within(at..at, Some(record.as_slice()), used);
        self.spare = (self.members.block().len() - used) as u16;
        true
    }

    /// Removes the members at these indexes. A chunk that `is_at_end` keeps the room.
    pub(super) fn remove(&mut self, indexes: Range<usize>, is_at_end: bool) {
        let used = self.members.splice_within(indexes, None, self.used_bytes());
        let most = if is_at_end { CHUNK_BYTES } else { (used / 4).min(CHUNK_BYTES) };
        if self.members.block().len() - used > most {
            self.members.resize_block(used);
        }
        self.spare = (self.members.block().len() - used) as u16;
        (self.len, self.unpacked) = (self.members.len() as u8, None);
    }

    pub(super) fn heap_bytes(&self) -> usize {
        let of_unpacked =
            |it: &(Name, Member<V>)| size_of_val(it) + it.0.heap_bytes() + it.1.value.heap_bytes();
        self.floor.heap_bytes()
            + self.members.heap_bytes()
            + self.unpacked.as_deref().map_or(0, of_unpacked)
    }
}
