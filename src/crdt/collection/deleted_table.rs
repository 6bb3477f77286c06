//! The table of a deleted collection, which serves as the tombstones of its members.

use super::layout::table::{MemberRef, MemberTable, scan_position};
use super::{Tombstone, Value};
use crate::{Due, GcCycle};
use headcount_base::{Name, Stamp};

/// Members as they were before their deletion. Each is reset when it is read.
#[derive(Clone, Debug, Default)]
pub(super) struct DeletedTable<V> {
    members: MemberTable<V>,
    gc_cycle: GcCycle,
    /// The latest stamp of the reset vector, by which the log names the table. It is `None` if
    /// members have deadlines, because their tombstones have to be collected one by one.
    pub(super) id: Option<Stamp>,
    /// The average memory of a member. The table cannot estimate it once it is partly empty.
    member_bytes: usize,
}

/// A member of a [`DeletedTable`].
pub(super) struct DeletedMember<'a, V>(MemberRef<'a, V>, GcCycle);

impl<'a, V: Value> DeletedMember<'a, V> {
    pub(super) fn name(&self) -> &'a [u8] {
        self.0.name()
    }

    pub(super) fn tombstone(&self) -> Tombstone<V> {
        let mut member = self.0.member().into_owned();
        member.delete();
        Tombstone { member, gc_cycle: self.1 }
    }
}

impl<V: Value> DeletedTable<V> {
    pub(super) fn new(
        members: MemberTable<V>,
        gc_cycle: GcCycle,
        id: Option<Stamp>,
    ) -> DeletedTable<V> {
        let member_bytes = members.heap_bytes().div_ceil(members.len().max(1));
        DeletedTable { members, gc_cycle, id, member_bytes }
    }

    pub(super) fn len(&self) -> usize {
        self.members.len()
    }

    pub(super) fn heap_bytes(&self) -> usize {
        self.len() * self.member_bytes
    }

    pub(super) fn get(&self, name: &[u8]) -> Option<Tombstone<V>> {
        Some(DeletedMember(self.members.get(name)?, self.gc_cycle).tombstone())
    }

    pub(super) fn remove(&mut self, name: &[u8]) -> Option<Tombstone<V>> {
        self.get(name).inspect(|_| self.members.remove_in_place(name))
    }

    /// The members from a position in scan order on, each after its position.
    pub(super) fn from(&self, from: u32) -> impl Iterator<Item = (u32, DeletedMember<'_, V>)> {
        let end_of = |start: u32| self.members.block_end(start);
        let starts = std::iter::successors(Some(from), move |it| end_of(*it).try_into().ok());
        starts.flat_map(move |start| {
            let members = self.members.in_block(start.into()..end_of(start));
            let mut members: Vec<_> = members.map(|it| (scan_position(it.name()), it)).collect();
            members.sort_unstable_by_key(|(position, _)| *position);
            members.into_iter().map(|(position, it)| (position, DeletedMember(it, self.gc_cycle)))
        })
    }

    pub(super) fn is_due(&self, due: Due) -> bool {
        due.includes(due.first, self.gc_cycle)
    }

    pub(super) fn due(&self, due: Due) -> impl Iterator<Item = (u32, DeletedMember<'_, V>)> {
        let members = self.is_due(due).then(|| self.from(due.first));
        members.into_iter().flatten().take_while(move |(position, _)| *position <= due.last)
    }

    pub(super) fn drop_due(&mut self, due: Due) {
        let names: Vec<Name> = self.due(due).map(|(_, it)| Name::from_slice(it.name())).collect();
        names.iter().for_each(|name| self.members.remove_in_place(name));
    }
}
