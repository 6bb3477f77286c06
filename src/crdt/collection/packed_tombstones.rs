//! The tombstones of a packed map, and its deletion in place.
//!
//! In a cluster every removal leaves a tombstone on every node for a second or two. A small map
//! keeps these in its block, encoded as in a [`TombstoneMap`]. It holds only tombstones whose dots
//! are all plain removals. Those of expired members may need an amendment or a reset, which only
//! the full form makes.

use super::dots::Dot;
use super::layout::packed::{TOMBSTONES_MAX, TombstoneCounts};
use super::layout::table::scan_position;
use super::renewal::REPEATED_DOTS;
use super::tombstone_block::TombstoneRecord;
use super::tombstone_map::TombstoneMap;
use super::{Collection, Member, Packed, Structured, Tombstone, Value};
use crate::{Due, GcCycle, ReplicaMap};
use headcount_base::{Name, Scratch, Stamp};
use std::ops::Range;

/// The place of a tombstone among the encoded ones.
pub(super) struct FoundTombstone {
    pub(super) span: Range<usize>,
    pub(super) is_unsent: bool,
}

impl<V: Value> Packed<V> {
    /// The tombstones, beginning with the unsent ones.
    pub(super) fn tombstones(&self) -> impl Iterator<Item = TombstoneRecord<'_>> {
        TombstoneRecord::all_in(self.tombstone_bytes()).map(|(_, record)| record)
    }

    pub(super) fn removed_member(&self, record: TombstoneRecord<'_>) -> Member<V> {
        record.decode(self.base().ms()).member
    }

    #[inline]
    pub(super) fn find_tombstone(&self, name: &[u8]) -> Option<FoundTombstone> {
        let counts = Some(self.tombstone_counts()).filter(|counts| counts.all > 0)?;
        let position = scan_position(name);
        let mut all = TombstoneRecord::all_in(self.tombstone_bytes()).enumerate();
        let found = all.find(|(_, (_, it))| it.position == position && it.name() == name);
        found.map(|(at, (span, _))| FoundTombstone { span, is_unsent: at < counts.unsent })
    }

    /// The tombstones that are due, with the names of their members.
    pub(super) fn due_tombstones(&self, due: Due) -> Vec<(Name, FoundTombstone)> {
        let unsent = self.tombstone_counts().unsent;
        let all = TombstoneRecord::all_in(self.tombstone_bytes()).enumerate();
        all.filter(|(_, (_, it))| due.includes(it.position, it.gc_cycle()))
            .map(|(at, (span, it))| {
                (Name::from_slice(it.name()), FoundTombstone { span, is_unsent: at < unsent })
            })
            .collect()
    }

    pub(super) fn member_of(&self, found: &FoundTombstone) -> Member<V> {
        let record = TombstoneRecord::all_in(&self.tombstone_bytes()[found.span.clone()]).next();
        record.map(|(_, record)| self.removed_member(record)).unwrap_or_default()
    }

    pub(super) fn drop_tombstone(&mut self, found: &FoundTombstone) {
        let TombstoneCounts { all, unsent } = self.tombstone_counts();
        let left = TombstoneCounts { all: all - 1, unsent: unsent - usize::from(found.is_unsent) };
        self.splice_tombstones(found.span.clone(), &[], left);
    }

    /// Drops several distinct tombstones.
    pub(super) fn drop_tombstones(&mut self, mut found: Vec<FoundTombstone>) {
        if found.is_empty() {
            return;
        }
        found.sort_unstable_by_key(|it| it.span.start);
        let (all, mut counts) = (self.tombstone_bytes(), self.tombstone_counts());
        let (mut kept, mut at) = (Scratch::new(), 0);
        for FoundTombstone { span, is_unsent } in found {
            kept.extend_from_slice(&all[at..span.start]);
            counts.all -= 1;
            counts.unsent -= usize::from(is_unsent);
            at = span.end;
        }
        self.splice_tombstones(0..at, &kept, counts);
    }

    fn clear_tombstones(&mut self) {
        let all = 0..self.tombstone_bytes().len();
        if !all.is_empty() {
            self.splice_tombstones(all, &[], TombstoneCounts::default());
        }
    }

    /// Stores a tombstone in place of the member's record, which has the byte range `live`, or of
    /// its `former` tombstone. Returns `None`, and changes nothing, if that needs the full form.
    pub(super) fn put_tombstone(
        &mut self,
        (live, former): (Option<Range<usize>>, Option<FoundTombstone>),
        (name, tombstone): (&[u8], &Tombstone<V>),
        is_unsent: bool,
    ) -> Option<()> {
        // An unchanged tombstone keeps its GC cycle; a later one would delay its collection.
        let is_same = |it: &FoundTombstone| {
            it.is_unsent == is_unsent && self.member_of(it) == tombstone.member
        };
        if former.as_ref().is_some_and(is_same) {
            return Some(());
        }
        let mut record = Scratch::new();
        self.encode_tombstone(&mut record, name, tombstone)?;
        self.has_room_for_tombstones(1, record.len()).then_some(())?;
        live.into_iter().for_each(|span| self.remove_record(span));
        former.inspect(|former| self.drop_tombstone(former));
        self.add_tombstones(&record, 1, is_unsent);
        Some(())
    }

    /// Appends the record of a tombstone. Returns `None` if only the full form can hold it.
    fn encode_tombstone(&self, out: &mut Vec<u8>, name: &[u8], it: &Tombstone<V>) -> Option<()> {
        let is_plain = V::IS_MAP && it.member.dots().iter().all(Dot::is_plain_removal);
        is_plain.then(|| {
            TombstoneRecord::append(out, (scan_position(name), name), it, self.base().ms());
        })
    }

    fn add_tombstones(&mut self, records: &[u8], count: usize, are_unsent: bool) {
        let mut counts = self.tombstone_counts();
        counts.all += count;
        counts.unsent += if are_unsent { count } else { 0 };
        let at = if are_unsent { 0 } else { self.tombstone_bytes().len() };
        self.splice_tombstones(at..at, records, counts);
    }

    /// Removes all members as [`Collection::reset`] does. Returns `None`, and changes nothing, if
    /// that needs the full form.
    pub(super) fn reset(&mut self, gc_cycle: GcCycle) -> Option<()> {
        (V::IS_MAP && self.is_tracked() && !self.is_empty()).then_some(())?;
        if !V::COUNTS {
            let mut vector = self.reset_vector();
            let seen = self.replicas().filter(|(_, seen)| *seen > Stamp::NEVER);
            seen.for_each(|(replica, seen)| vector.raise(replica, seen));
            self.is_covered_by(&vector).then(|| self.put_reset_vector(&vector))??;
            self.clear();
            return Some(());
        }
        let (header, count, mut records) = (self.header(), self.len(), Scratch::new());
        for record in self.records() {
            let mut tombstone = Tombstone { member: record.member(&header), gc_cycle };
            tombstone.member.delete();
            self.encode_tombstone(&mut records, record.name(), &tombstone)?;
        }
        self.has_room_for_tombstones(count, records.len()).then_some(())?;
        self.clear_records();
        self.add_tombstones(&records, count, true);
        Some(())
    }

    /// Whether a reset vector covers all dots of a set, live or dead.
    pub(super) fn is_covered_by(&self, vector: &ReplicaMap<Stamp>) -> bool {
        let (header, mut is_covered) = (self.header(), true);
        for record in self.records() {
            record.body().for_each_tag(&header, |tag| is_covered &= vector.includes(tag));
        }
        is_covered && self.tombstones().all(|it| self.removed_member(it).is_covered_by(vector))
    }

    /// Drops all members and their tombstones.
    pub(super) fn clear(&mut self) {
        self.clear_records();
        self.clear_tombstones();
    }

    fn clear_records(&mut self) {
        self.fill(&[], 0);
        self.add_to_reset_digest(self.reset_digest().wrapping_neg());
        if self.has_deadlines() {
            self.renew_expiry();
        }
    }

    /// Gives the full form of this map what removals have left here.
    pub(super) fn copy_resets_to(&self, full: &mut Collection<V>) {
        let Some(tracking) = &mut full.tracking else { return };
        full.reset_vector = self.reset_vector();
        full.tombstones = TombstoneMap::of_records(self.tombstone_bytes(), self.base().ms());
        tracking.reset_digest = self.reset_digest();
        for record in self.tombstones().take(self.tombstone_counts().unsent) {
            tracking.resets.has_removals = true;
            tracking.note(record.name(), usize::MAX);
        }
        // Any reset in an unsent member may be one that peers have not received.
        for record in self.changed(self.drained(), false).filter(|it| it.body().has_resets()) {
            tracking.resets.has_removals = true;
            let dots = record.body().dots(self.base()).filter(|_| V::COUNTS);
            tracking.resets.replaced.extend(dots.map(|dot| dot.stamp));
        }
    }

    /// Whether what removals have left in a collection may fit into a block. It must leave room for
    /// more, or the next removals would unpack the block again.
    pub(super) fn may_hold_resets_of(full: &Collection<V>) -> bool {
        let with_resets = full.members.iter().filter(|member| member.has_packed_resets());
        let mut members = with_resets.map(|member| member.member());
        let has_few_writers = full.members.header().replicas.len() <= 1 + REPEATED_DOTS;
        let mut tombstones = full.tombstones.values();
        V::IS_MAP
            && full.tracking.is_some()
            && (!V::COUNTS || full.reset_vector.is_empty())
            && full.tombstones.is_encoded()
            && full.tombstones.len() <= TOMBSTONES_MAX * 3 / 4
            && tombstones.next().is_none_or(|it| !it.member.has_live_dot())
            && (has_few_writers || members.all(|member| member.has_short_deltas()))
    }

    /// Takes over what removals have left in the full form of this map. Returns `None` if that does
    /// not fit.
    pub(super) fn copy_resets_of(&mut self, full: &Collection<V>) -> Option<()> {
        let (count, mut records) = (full.tombstones.len(), Scratch::new());
        for (name, tombstone) in full.tombstones.iter() {
            self.encode_tombstone(&mut records, name, &tombstone)?;
        }
        self.has_room_for_tombstones(count, records.len()).then_some(())?;
        self.put_created(full.created);
        self.put_reset_vector(&full.reset_vector)?;
        self.add_to_reset_digest(full.tracking.as_ref()?.reset_digest);
        self.add_tombstones(&records, count, false);
        Some(())
    }
}
