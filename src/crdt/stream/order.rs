//! The index of a stream: the writers and the order of arrival of its entries, its consumer groups
//! and its tokens.
//!
//! The indexes keep a command from reading parts that it neither returns nor changes. They exist
//! only in memory, and `tests/core/store/stream_indexes.rs` compares them with a scan. Some
//! commands still read more. XPENDING with IDLE skips the pending entries that are younger, CLAIM
//! those that are deleted, and trimming with ACKED the entries that are pending. After concurrent
//! writes, `lag` counts the chunks between a consumer group and the nearer end of the stream.

use super::arrivals::{Arrivals, LateEntry};
use super::group_index::GroupIndex;
use super::pending_index::PendingIndex;
use super::references::ReadByAll;
use super::{EntryId, PartKind, PartName, StreamEntries, StreamEntry, StreamPart, TokenIndex};
use crate::{Index, ReplicaMap};
use headcount_base::Replica;
use std::sync::OnceLock;

/// A summary of the entries that one replica has added.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct WriterEntries {
    /// The highest id that the replica has added.
    pub(crate) top: EntryId,
    /// The number of its entries that are still in the stream.
    pub(crate) live: u64,
    /// The highest id of its entries that were deleted on this node.
    pub(super) deleted: EntryId,
}

/// The state of a merge that is in progress.
#[derive(Clone, Debug)]
struct OpenMerge {
    /// The highest id that the stream had before the merge.
    top: EntryId,
    /// The merged entries with ids up to `top`.
    late: Vec<LateEntry>,
    /// The entry that was removed last, and [`WriterEntries::deleted`] before that. A merge removes
    /// an entry and adds it again to change it, which must not count as a deletion.
    removed: Option<(EntryId, EntryId)>,
}

/// The index of a stream.
#[derive(Clone, Debug, Default)]
pub struct StreamOrder {
    groups: GroupIndex,
    /// Whether the stream has had a consumer group. Nearly all commands on groups need the index.
    has_groups: bool,
    pending: PendingIndex,
    tokens: TokenIndex,
    /// The cache of [`StreamOrder::read_by_all`].
    read_by_all: OnceLock<ReadByAll>,
    /// Whether the stream stays in its full form for its ledgers.
    is_unpacked: bool,
    /// Whether entries were removed, or notes on late ones added, since the notes were checked.
    may_have_unused_notes: bool,
    writers: ReplicaMap<WriterEntries>,
    arrivals: Arrivals,
    merge: Option<OpenMerge>,
}

impl StreamOrder {
    pub(super) fn groups(&self) -> &GroupIndex {
        &self.groups
    }

    pub(super) fn pending(&self) -> &PendingIndex {
        &self.pending
    }

    pub fn tokens(&self) -> &TokenIndex {
        &self.tokens
    }

    /// The entries that every consumer group has read. `read` computes the result once after each
    /// change.
    pub(super) fn read_by_all(&self, read: impl FnOnce() -> ReadByAll) -> &ReadByAll {
        self.read_by_all.get_or_init(read)
    }

    pub(super) fn writers(&self) -> &ReplicaMap<WriterEntries> {
        &self.writers
    }

    /// The entries that arrived after the one with the id `seen`, in the order of their arrival.
    pub(super) fn after<'s>(
        &'s self,
        seen: EntryId,
        entries: &'s StreamEntries,
    ) -> impl Iterator<Item = StreamEntry<'s>> {
        self.arrivals.after(seen, self.writers.iter().map(|(writer, _)| writer), entries)
    }

    /// Whether any entry is known to have arrived later than one with a higher id.
    pub fn has_late(&self) -> bool {
        !self.arrivals.is_empty()
    }

    /// The id of the entry that arrived last. `highest` is the highest id that the stream has ever
    /// had.
    pub(super) fn last_arrival(&self, highest: EntryId) -> EntryId {
        self.arrivals.last(highest)
    }

    pub(super) fn keep_unpacked(&mut self) {
        self.is_unpacked = true;
    }

    /// Begins a merge into a stream in which `highest` is the highest id that any entry has had.
    pub(super) fn begin_merge(&mut self, highest: EntryId) {
        let top = highest.max(self.arrivals.top());
        self.merge = Some(OpenMerge { top, late: Vec::new(), removed: None });
    }

    /// Ends a merge, and records which of its entries have arrived late.
    pub(super) fn end_merge(&mut self, entries: &StreamEntries) {
        if let Some(OpenMerge { top, late, .. }) = self.merge.take()
            && !late.is_empty()
        {
            let deleted = |writer| self.writers.get(writer).map_or(EntryId::MIN, |it| it.deleted);
            self.arrivals.note(late, top, deleted, entries);
            self.may_have_unused_notes = true;
        }
        if std::mem::take(&mut self.may_have_unused_notes) && self.has_late() {
            self.arrivals.drop_unused(entries);
        }
    }

    /// Counts the entries of each writer, after some were dropped without being read.
    pub(super) fn count_again(&mut self, entries: &StreamEntries) {
        self.may_have_unused_notes = true;
        self.writers.values_mut().for_each(|added| added.live = 0);
        for entry in entries.range(EntryId::MIN..=EntryId::MAX) {
            self.writers.get_or_insert_with(entry.tag().replica, WriterEntries::default).live += 1;
        }
    }

    pub(super) fn drop_writers(&mut self, is_gone: &dyn Fn(Replica) -> bool) {
        self.writers.retain(|writer, added| {
            added.live > 0 || !is_gone(writer) || self.arrivals.has_notes_of(writer)
        });
        // A copy has no spare capacity.
        self.groups = self.groups.clone();
    }

    /// Adds a part if it `is_in` the stream, and otherwise removes it.
    fn set(&mut self, name: &[u8], part: &StreamPart, is_in: bool) {
        let Some(decoded) = PartName::of(name) else { return };
        match decoded {
            PartName::Entry(id) if is_in => self.add_entry(id, part.tag().replica),
            PartName::Entry(id) => self.remove_entry(id, part.tag().replica),
            // Every drain would try in vain to pack such a part.
            PartName::Ledger { .. } => self.is_unpacked |= !part.has_one_writer(),
            PartName::Group { group } | PartName::Progress { group, .. } => {
                self.has_groups |= is_of(name, PartKind::Group);
                self.read_by_all = OnceLock::new();
                self.groups.set(group, decoded, part, is_in);
            }
            PartName::Consumer { group, .. } => self.groups.set(group, decoded, part, is_in),
            PartName::Pending { group, id } => {
                self.groups.set(group, decoded, part, is_in);
                self.pending.set(group, id, part, is_in);
            }
            PartName::Token { producer, token } => match EntryId::of_bytes(part.body()) {
                id if is_in => self.tokens.add(producer, token, id),
                id => self.tokens.remove(producer, token, id),
            },
            PartName::Settings => {}
        }
    }

    fn add_entry(&mut self, id: EntryId, writer: Replica) {
        let added = self.writers.get_or_insert_with(writer, WriterEntries::default);
        let previous = added.top;
        *added = WriterEntries { top: id.max(added.top), live: added.live + 1, ..*added };
        match &mut self.merge {
            Some(OpenMerge { removed: Some((same, deleted)), .. }) if *same == id => {
                added.deleted = *deleted;
            }
            // The id may equal `top`, because a ledger can announce the highest id before its entry
            // arrives.
            Some(merge) if id <= merge.top => merge.late.push(LateEntry { writer, id, previous }),
            // XSETID has lowered the last id, so the recorded order of arrival no longer fits new
            // entries.
            None if id < self.arrivals.top() && id == added.top => self.clear_arrival_order(),
            _ => {}
        }
    }

    fn remove_entry(&mut self, id: EntryId, writer: Replica) {
        self.may_have_unused_notes = true;
        if let Some(added) = self.writers.get_mut(writer) {
            if let Some(merge) = &mut self.merge {
                merge.removed = Some((id, added.deleted));
            }
            (added.live, added.deleted) = (added.live.saturating_sub(1), id.max(added.deleted));
        }
    }
}

fn is_of(name: &[u8], kind: PartKind) -> bool {
    name.first() == Some(&(kind as u8))
}

impl Index<StreamPart> for StreamOrder {
    fn add_member(&mut self, name: &[u8], part: &StreamPart) {
        self.set(name, part, true);
    }

    fn remove_member(&mut self, name: &[u8], part: &StreamPart) {
        self.set(name, part, false);
    }

    fn depends_on_value(name: &[u8]) -> bool {
        !is_of(name, PartKind::Consumer) && !is_of(name, PartKind::Settings)
    }

    #[inline]
    fn load(&self) {
        self.writers.load();
        self.arrivals.load();
    }

    fn clear_arrival_order(&mut self) {
        self.arrivals = Arrivals::default();
    }

    fn is_kept(&self) -> bool {
        self.has_late() || self.has_groups || self.is_unpacked
    }

    fn heap_bytes(&self) -> usize {
        self.groups.heap_bytes()
            + self.writers.heap_bytes()
            + self.arrivals.heap_bytes()
            + self.pending.heap_bytes()
            + self.tokens.heap_bytes()
    }
}
