//! Access to streams.

use super::members::{EditTarget, MembersEdit, Missing};
use crate::forms::AccessError;
use crate::key::KeyRef;
use crate::scope::Keys;
use headcount_crdt::{
    EntryId, GcCycle, MemberDeadline, MembersView, NodeLedger, PartKind, PartName, StreamPart,
};
use std::ops::RangeInclusive;
use std::sync::atomic::Ordering;

/// A stream as a reader sees it. Entries and consumer groups are read from its full form.
pub type StreamView<'a> = MembersView<'a, StreamPart>;

/// A stream being changed.
pub type StreamEdit<'e> = MembersEdit<'e, StreamPart>;

impl Keys<'_> {
    /// The visible stream.
    pub fn stream(&self, key: KeyRef<'_>) -> Result<Option<StreamView<'_>>, AccessError> {
        self.members(key)
    }

    /// Runs `edit` on the stream. Returns `None` if it is missing and `missing` forbids creating
    /// it. A stream stays when its last entry is removed.
    pub fn edit_stream<R>(
        &mut self,
        key: KeyRef<'_>,
        missing: Missing,
        edit: impl FnOnce(&mut StreamEdit<'_>) -> R,
    ) -> Result<Option<R>, AccessError> {
        self.edit_members(key, missing, edit)
    }

    /// The GC cycle up to which consumer groups count as having waited for a causal gap to close.
    pub fn gap_cycle(&self) -> GcCycle {
        self.keyspace.gc.gap_cycle()
    }

    /// How this node chooses the ids of entries.
    pub fn entry_ids(&self) -> EntryIds {
        let has_others =
            self.keyspace.has_peers() || self.keyspace.has_external_writers.load(Ordering::Relaxed);
        EntryIds { node: has_others.then(|| self.keyspace.me().node) }
    }
}

/// Chooses the ids of new stream entries. If peers or an external writer may choose ids at the same
/// time, the lower half of the sequence number is this node's id, which keeps ids unique.
#[derive(Clone, Copy, Debug)]
pub struct EntryIds {
    node: Option<u32>,
}

impl EntryIds {
    /// The id of an entry added at `now_ms`, which is higher than `last`; `None` if no higher id is
    /// left.
    pub fn next(self, last: EntryId, now_ms: u64) -> Option<EntryId> {
        let ms = now_ms.max(last.ms);
        match self.number_after((ms == last.ms).then_some(last.seq)) {
            Some(seq) => Some(EntryId { ms, seq }),
            None => Some(EntryId { ms: ms.checked_add(1)?, seq: self.number_after(None)? }),
        }
    }

    /// The lowest sequence number above `last` that this node may use.
    pub fn number_after(self, last: Option<u64>) -> Option<u64> {
        let next = last.map_or(Some(0), |last| last.checked_add(1))?;
        self.node.map_or(Some(next), |node| EntryId::number_of_node(node, next))
    }
}

impl StreamEdit<'_> {
    /// Writes a part of the stream that does not expire.
    pub fn put(&mut self, part: PartName<'_>, body: &[u8]) {
        self.put_until(part, body, None);
    }

    /// Writes a part of the stream that expires at `at_ms`, if that is set.
    pub fn put_until(&mut self, part: PartName<'_>, body: &[u8], at_ms: Option<u64>) {
        self.put_named(&part.encoded(), body, at_ms);
    }

    /// As [`StreamEdit::put_until`], for a part whose name is already encoded.
    pub(super) fn put_named(&mut self, name: &[u8], body: &[u8], at_ms: Option<u64>) {
        if let EditTarget::Members(members) = &mut self.target
            && name.first() == Some(&(PartKind::Group as u8))
        {
            // Nearly all commands on consumer groups need the index.
            members.build_index();
        }
        let write = self.write;
        self.change(name, MemberDeadline::Set(at_ms), |value| value.write(&write, body));
    }

    /// Removes a part; returns whether it existed.
    pub fn drop_part(&mut self, part: PartName<'_>) -> bool {
        self.remove(&part.encoded())
    }

    /// Removes an entry from the entries that consumers have not acknowledged.
    pub fn drop_references(&mut self, id: EntryId) {
        let groups: Vec<_> = self.view().all().groups_with_pending(id).cloned().collect();
        for group in groups {
            self.drop_part(PartName::Pending { group: &group, id });
        }
    }

    /// Adds an entry. If the stream can have other writers, or has had them, this node also counts
    /// the entry in its ledger.
    pub fn add_entry(&mut self, id: EntryId, body: &[u8], ids: EntryIds) {
        if ids.node.is_some() || self.view().has_counting_writers() {
            if let EditTarget::Members(members) = &mut self.target {
                members.full_mut().expect_additions();
            }
            let me = self.write.replica();
            let (length, added, is_concurrent) = {
                let view = self.view();
                let all = view.all();
                // The ledgers cannot tell an entry that has not arrived yet from a deleted one.
                let is_concurrent = all.has_gaps() || all.has_concurrent_additions();
                (all.length_of(me), all.added(), is_concurrent)
            };
            self.edit_ledger(|own| {
                own.added = if own.added == 0 { length } else { own.added }.saturating_add(1);
                (own.total, own.is_concurrent) = (added.wrapping_add(1), is_concurrent);
                own.ledger.last = id;
            });
        }
        self.put(PartName::Entry(id), body);
    }

    /// Changes this node's ledger, the record of what it has added to the stream and deleted.
    pub fn edit_ledger(&mut self, edit: impl FnOnce(&mut NodeLedger)) {
        let me = self.write.replica();
        let mut own = self.view().ledger_of(me);
        edit(&mut own);
        self.put(PartName::Ledger { node: me.node }, &own.encoded());
    }

    /// Deletes entries; returns how many existed. `by_id` is true for XDEL, and false for trimming.
    pub fn delete(&mut self, ids: impl Iterator<Item = EntryId>, by_id: bool) -> usize {
        let mut ids = ids.peekable();
        if ids.peek().is_none() {
            return 0;
        }
        let (last, counted_before) = (self.view().last_id(), self.view().length_of_counting());
        // Entries that have not arrived yet survive a trim, which thus leaves a hole in the stream.
        let has_gaps = self.view().has_gaps();
        let (mut count, mut highest) = (0, EntryId::MIN);
        for id in ids {
            if self.drop_part(PartName::Entry(id)) {
                (count, highest) = (count + 1, highest.max(id));
            }
        }
        if count > 0 {
            let counted = match counted_before {
                0 => 0,
                before => before - self.view().length_of_counting(),
            };
            self.edit_ledger(|NodeLedger { ledger, deleted_counted, is_concurrent, .. }| {
                *is_concurrent |= has_gaps;
                *deleted_counted = deleted_counted.wrapping_add(counted);
                ledger.deleted = ledger.deleted.wrapping_add(count as u64);
                ledger.last = ledger.last.max(last);
                if by_id {
                    ledger.max_deleted = ledger.max_deleted.max(highest);
                }
            });
        }
        count
    }

    /// The ids of the entries within a range.
    pub fn ids(&self, range: RangeInclusive<EntryId>) -> Vec<EntryId> {
        self.view().entries_in(range).map(|entry| entry.id).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_rise_and_tell_nodes_apart() {
        let id = |ms, seq| EntryId { ms, seq };
        let alone = EntryIds { node: None };
        assert_eq!(alone.next(id(5, 3), 9), Some(id(9, 0)));
        assert_eq!(alone.next(id(5, 3), 4), Some(id(5, 4)));
        assert_eq!(alone.next(id(5, u64::MAX), 5), Some(id(6, 0)));
        assert_eq!(alone.next(EntryId::MAX, 5), None);
        let member = EntryIds { node: Some(7) };
        assert_eq!(member.next(id(5, 3), 9), Some(id(9, 7)));
        assert_eq!(member.next(id(9, 7), 9), Some(id(9, (1 << 32) + 7)));
        assert_eq!(member.next(id(9, 6), 9), Some(id(9, 7)));
        assert_eq!(member.next(id(9, u64::MAX), 9), Some(id(10, 7)));
    }
}
