//! Writes to a chunked sequence.

use super::layout::chunked::REWRITTEN;
use super::layout::plain_bytes;
use super::layout::record::PackedRecord;
use super::{Chunked, Collection, Member, MemberRemoval, Packed, Sequence, Value};
use crate::{Members, Tombstones, Write};
use headcount_base::{Name, Replica, Stamp};
use std::ops::Range;

impl<V: Value> Sequence for Chunked<V> {
    fn insert_at(&mut self, write: &Write, index: usize, name: &[u8], bytes: &[u8]) -> bool {
        if self.is_empty() {
            self.created = self.created.max(write.stamp());
        }
        self.track(write.tombstones);
        self.begin_dot_range(write.replica());
        let position = self.position(index).unwrap_or_else(|| self.end());
        let is_in = self.put(position, write.tag, name, bytes);
        if let Some(tracking) = self.tracking.as_mut().filter(|_| is_in) {
            tracking.raise_seen(write.replica(), write.stamp());
        }
        is_in
    }

    fn remove_at(&mut self, index: usize) {
        if let Some(position) = self.position(index) {
            self.take(position);
        }
    }

    fn remove_at_logged(&mut self, index: usize) -> MemberRemoval {
        let Some(position) = self.position(index) else { return MemberRemoval::Absent };
        self.take(position);
        if self.removals == REWRITTEN {
            return MemberRemoval::Done;
        }
        // After so many removals, the whole collection takes less room in the log than they do.
        if self.removals >= self.len / 2 {
            self.mark_rewritten();
            return MemberRemoval::Rewritten;
        }
        self.removals += 1;
        MemberRemoval::Logged
    }
}

impl<V: Value> Chunked<V> {
    /// Removes all members outside of `indexes`. The log has to record the removal of the key,
    /// followed by its whole state.
    pub fn keep(&mut self, indexes: Range<usize>) {
        while self.len > indexes.end {
            self.drop_chunk_or(self.len - 1, self.len - indexes.end);
        }
        let mut before = indexes.start.min(self.len);
        while before > 0 {
            let len = self.len;
            self.drop_chunk_or(0, before);
            before -= len - self.len;
        }
        self.mark_rewritten();
    }

    fn mark_rewritten(&mut self) {
        self.removals = REWRITTEN;
        self.tracking.iter_mut().for_each(|tracking| tracking.note_all());
    }

    /// Merges a state that only adds members, and returns false after a causal gap. Returns `None`
    /// if the state may do more than add. The caller then uses [`Collection::merge`], for which it
    /// does not matter that some members were merged already.
    pub fn merge_additions(
        &mut self,
        theirs: &Collection<V>,
        tombstones: Tombstones,
    ) -> Option<bool> {
        if theirs.has_tombstones() {
            return None;
        }
        for (name, member) in theirs.in_order() {
            let (tag, bytes) = plain_bytes(&member)?;
            let (position, is_in) = self.position_of(&name);
            let is_same = || self.member(position).is_some_and(|mine| mine == *member);
            match is_in {
                true => is_same().then_some(())?,
                false => self.put(position, tag, &name, &bytes).then_some(())?,
            }
        }
        self.track(tombstones);
        self.created = self.created.max(theirs.created);
        Some(self.tracking.as_mut().is_none_or(|mine| mine.merge_context(&theirs.head())))
    }

    /// Starts to track changes for the log, unless tombstones are dropped.
    fn track(&mut self, tombstones: Tombstones) {
        if tombstones != Tombstones::Drop && self.tracking.is_none() {
            self.tracking = Some(Box::default());
            self.removals = 0;
            if !self.is_empty() {
                self.mark_all_unsent(tombstones);
            }
        }
    }

    /// Starts the dot ranges of `me` before its first change, as [`Collection::begin_dot_range`]
    /// does.
    pub(super) fn begin_dot_range(&mut self, me: Replica) {
        if self.tracking.as_ref().is_some_and(|tracking| tracking.is_first_change_by(me)) {
            let latest = self.latest_of(me);
            self.tracking.iter_mut().for_each(|tracking| tracking.begin_dot_range(me, latest));
        }
    }

    /// The members of the next delta.
    pub(super) fn unsent(&self) -> impl Iterator<Item = (Name, Member<V>)> {
        self.unsent_records()
            .map(|(block, record)| (block.name_of(record), block.plain_member(record)))
    }

    /// The records of the next delta, each after its block.
    pub(super) fn unsent_records(&self) -> impl Iterator<Item = (&Packed<V>, PackedRecord<'_>)> {
        let tracking = self.tracking.as_ref();
        let is_all = tracking.is_none_or(|tracking| tracking.is_all_unsent());
        let drained = tracking.map(|tracking| tracking.drained).unwrap_or_default();
        let is_late = move |latest: Stamp| is_all || latest > drained.stamp;
        let runs = self.runs.iter().filter(move |run| is_late(run.latest));
        let chunks = runs.flat_map(|run| &run.chunks);
        let blocks = chunks.filter(move |chunk| is_late(chunk.latest)).map(|chunk| &chunk.members);
        blocks.flat_map(move |block| block.changed(drained, is_all).map(move |it| (block, it)))
    }
}
