//! One chunk of a long sequence.

use super::super::Packed;
use crate::collection::{Member, Ordered, Value};
use either::{Left, Right};
use headcount_base::{Name, Stamp};

/// Consecutive members of a sequence in one block, or a single member that no block can hold.
#[derive(Clone, Debug)]
pub(in crate::collection) struct SequenceChunk<V> {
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
}

impl<V: Value> SequenceChunk<V> {
    pub(super) fn of(latest: Stamp, members: Packed<V>) -> SequenceChunk<V> {
        let floor = members.name_at(0).unwrap_or_default();
        SequenceChunk { latest, floor, len: members.len() as u8, members, unpacked: None }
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

    pub(super) fn remove(&mut self, at: usize) {
        if let Some(span) = self.members.span_of(at) {
            self.members.remove_record(span);
        }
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
