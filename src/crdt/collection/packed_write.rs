//! Local writes to a packed collection, in place.

use super::layout::body::PackedDot;
use super::layout::packed::{BLOCK_BYTES_MAX, Found, ONE_REMOVAL, REMOVALS, REWRITTEN};
use super::layout::record;
use super::packed_upsert::Stored;
use super::{MemberDeadline, MemberRemoval, Packed, Sequence, Structured, Value};
use crate::{GcCycle, Tombstones, Write};
use headcount_base::hash::hash_name;
use headcount_base::{Replica, Scratch, Stamp, Tag};

impl<V: Value> Packed<V> {
    /// Whether the write can be tried in place. [`Packed::change`] may still find that the member
    /// cannot be packed.
    pub(crate) fn takes(&self, write: &Write) -> bool {
        let tracks = write.tombstones != Tombstones::Drop;
        self.has_no_header() || self.is_tracked() == tracks && self.len() < V::PACKED_MAX
    }

    /// Adds a member or changes its value, for a write that [`Packed::takes`] has accepted. Returns
    /// true if the member is new. If the member cannot be packed, the error is the changed value,
    /// and the members are unchanged.
    pub(crate) fn change(
        &mut self,
        write: &Write,
        name: &[u8],
        deadline: MemberDeadline,
        edit: impl FnOnce(&mut V),
    ) -> Result<bool, V> {
        let me = self.begin_write(write);
        let mut is_new = false;
        let upserted = self.upsert(name, write.tombstones.gc_cycle(), |member, before| {
            is_new = member.write(write, deadline, before == Stored::Live, edit);
            me.map(|_| Stored::Live)
        });
        let position = upserted.map_err(|member| member.value)?;
        me.inspect(|me| self.note_written(*me, write.stamp(), position));
        Ok(is_new)
    }

    /// Gives a map without live members these ones and their deadlines, whose values `edit` writes.
    /// Returns `None`, and adds none, if they cannot be packed or if a name may occur twice.
    pub(super) fn add_first<T>(
        &mut self,
        write: &Write,
        members: &[(&[u8], T, Option<u64>)],
        edit: impl Fn(&mut V, &T),
    ) -> Option<()> {
        let is_small = V::IS_MAP && (1..=V::PACKED_MAX).contains(&members.len());
        (is_small && self.is_empty() && self.takes(write)).then_some(())?;
        let mut hashes: Vec<u64> = members.iter().map(|(name, ..)| hash_name(name)).collect();
        hashes.sort_unstable();
        hashes.is_sorted_by(|one, next| one < next).then_some(())?;
        let (me, header) = (self.begin_write(write)?, self.header());
        let (mut records, mut resets) = (Scratch::new(), 0u64);
        let mut revived = Vec::with_capacity(self.tombstone_counts().all.min(members.len()));
        for (name, given, at_ms) in members {
            let former = self.find_tombstone(name);
            let mut member = former.as_ref().map(|it| self.member_of(it)).unwrap_or_default();
            member.write(write, MemberDeadline::Set(*at_ms), false, |value| edit(value, given));
            resets = resets.wrapping_add(self.resets_in(name, &member)?);
            record::append(&mut records, name, &member, &header)?;
            self.note_deadline(member.deadline_ms());
            revived.extend(former);
        }
        self.drop_tombstones(revived);
        self.add_to_reset_digest(resets);
        self.fill(&records, members.len());
        self.note_written(me, write.stamp(), None);
        Some(())
    }

    /// Removes a member as [`Collection::remove`](super::Collection::remove) does, and keeps its
    /// tombstone. Returns whether it existed, or `None` if that needs the full form.
    pub(super) fn remove_observed(&mut self, name: &[u8], gc_cycle: GcCycle) -> Option<bool> {
        let mut exists = false;
        let upserted = self.upsert(name, gc_cycle, |member, before| {
            exists = before == Stored::Live;
            (exists && V::IS_MAP).then(|| member.delete())?;
            Some(Stored::Removed { is_unsent: true })
        });
        (upserted.is_ok() || !exists).then_some(exists)
    }

    /// Implements [`Compact::overwrite`](super::Compact::overwrite).
    #[inline]
    pub(super) fn overwrite(
        &mut self,
        write: &Write,
        name: &[u8],
        (bytes, at_ms): (&[u8], u64),
    ) -> Option<()> {
        let me = self.known_writer(write)?;
        let Found { record, span, position } = self.locate(name).ok()?;
        let body = Some(record.body()).filter(|it| it.value().kind == 0)?;
        let before = self.expiry_of(record);
        let expiry = MemberDeadline::Set(Some(at_ms)).after::<V>(write, before, false);
        let dot = PackedDot { by: me as u16, stamp: write.stamp(), expiry };
        let mut changed = Scratch::new();
        record::append_with::<V, _>(&mut changed, name, |out| {
            body.append_dots_with(out, dot, self.base())?;
            out.extend_from_slice(bytes);
            Some(())
        })?;
        self.put_record(Ok(span), &changed);
        self.note_deadline(Some(at_ms));
        self.note_written(me, write.stamp(), Some(position));
        Some(())
    }

    /// Prepares the header for a write, and returns the index of its replica. Returns `None` if the
    /// header has no room for it.
    pub(super) fn begin_write(&mut self, write: &Write) -> Option<usize> {
        if self.is_empty() {
            let created = self.created().max(write.stamp());
            match self.has_resets() {
                true => self.put_created(created),
                false => *self = Packed::new(created, write.tombstones != Tombstones::Drop),
            }
        }
        self.begin_dot_range(write.replica())
    }

    /// Records that the replica with the index `me` has written the member at a position, if that
    /// is known.
    #[inline]
    pub(super) fn note_written(&mut self, me: usize, stamp: Stamp, position: Option<usize>) {
        if self.is_tracked() {
            let seen = self.seen(me);
            let is_only = seen <= self.drained().stamp || self.only_changed() == position;
            self.put_only_changed(position.filter(|_| is_only));
            self.put_seen(me, seen.max(stamp));
        }
    }

    /// The index of the writing replica, if it can rewrite its dots without [`Packed::change`].
    #[inline]
    pub(super) fn known_writer(&self, write: &Write) -> Option<usize> {
        let me = self.known_index_of(write.replica()).filter(|_| self.takes(write))?;
        (!self.is_tracked() || self.drained_by() == me).then_some(me)
    }

    /// Removes a member without a tombstone, on a node whose log records such removals.
    pub(crate) fn remove_logged(&mut self, name: &[u8]) -> MemberRemoval {
        if !self.remove(name) {
            return MemberRemoval::Absent;
        }
        self.note_removal()
    }

    /// Counts a removal without a tombstone, and returns what the log has to record.
    pub(super) fn note_removal(&mut self) -> MemberRemoval {
        if self.is_rewritten() {
            return MemberRemoval::Done;
        }
        // In the log, a removal takes about as much as two members. So once a third of the members
        // are gone, it is shorter to log the whole collection again.
        let (flags, most) = (self.flags(), self.len() / 2);
        if flags & REMOVALS != REMOVALS && usize::from(flags / ONE_REMOVAL) < most {
            self.put_flags(flags + ONE_REMOVAL);
            return MemberRemoval::Logged;
        }
        self.raise_flags(REWRITTEN);
        MemberRemoval::Rewritten
    }

    /// Starts the dot ranges of `me` before its first change, and returns the index of that
    /// replica. Returns `None` if the header has no room for it.
    pub(super) fn begin_dot_range(&mut self, me: Replica) -> Option<usize> {
        let index = self.index_of(me)?;
        if self.is_tracked() && self.drained_by() != index {
            let drained = self.latest_of(me).max(self.latest_dead_of(me)).max(self.seen(index));
            self.put_drained(index, drained);
            self.put_only_changed(None);
        }
        Some(index)
    }

    /// The stamp of the latest dead dot of `me`, or of any of its dots in a member that has one.
    fn latest_dead_of(&self, me: Replica) -> Stamp {
        if !self.has_resets() {
            return Stamp::NEVER;
        }
        let (header, mut latest) = (self.header(), Stamp::NEVER);
        let mut raise = |tag: Tag| {
            if me.has_written_as(tag.replica) {
                latest = latest.max(tag.stamp);
            }
        };
        let partly_reset = self.records().map(|it| it.body()).filter(|it| it.has_resets());
        partly_reset.for_each(|body| body.for_each_tag(&header, &mut raise));
        for member in self.tombstones().map(|it| self.removed_member(it)) {
            member.dots().iter().for_each(|dot| raise(dot.tag()));
        }
        latest
    }
}

impl<V: Value> Sequence for Packed<V> {
    fn insert_at(&mut self, write: &Write, index: usize, name: &[u8], bytes: &[u8]) -> bool {
        let is_small = self.heap_bytes() + bytes.len() < BLOCK_BYTES_MAX;
        if !self.takes(write) || !is_small {
            return false;
        }
        let Some(me) = self.begin_write(write) else { return false };
        let is_in = self.put_at(write.tag, index, name, bytes);
        if is_in {
            self.note_written(me, write.stamp(), None);
        }
        is_in
    }

    fn remove_at(&mut self, index: usize) {
        if let Some(span) = self.span_of(index) {
            self.remove_record(span);
        }
    }

    fn remove_at_logged(&mut self, index: usize) -> MemberRemoval {
        let Some(span) = self.span_of(index) else { return MemberRemoval::Absent };
        self.remove_record(span);
        self.note_removal()
    }
}
