//! Reads and writes the deadline, the id and the GC cycles of an entry.

use super::super::entry::{Entry, NEVER_EXPIRES};
use super::super::flags::SHARES_STRING_STAMP;
use super::super::smallest_form::named_writer;
use super::super::state::State;
use super::{CompactId, DeadlineWriter, Extras, StampedDeadline, StateStorage, TombstoneCycles};
use headcount_base::{Replica, Stamp, Tag};
use headcount_crdt::{DeadlineRegister, Members};

impl Entry {
    /// When the visible key expires, or [`NEVER_EXPIRES`]. For a whole key, this is the deadline as
    /// of its last change.
    #[inline]
    pub(crate) fn expires_at_ms(&self) -> u64 {
        match &self.state.0 {
            StateStorage::Inline(State::String(string)) => {
                string.suffix().first_chunk().map_or(NEVER_EXPIRES, |ms| u64::from_le_bytes(*ms))
            }
            StateStorage::Inline(
                State::ExpiringRising { deadline, .. }
                | State::ExpiringSmall { deadline, .. }
                | State::ExpiringMerged { deadline, .. },
            ) => deadline.expires_at_ms(),
            StateStorage::Inline(_) => NEVER_EXPIRES,
            StateStorage::WithDeadline(boxed) => boxed.0.ms,
            StateStorage::WithWindow(boxed) => boxed.0.expires_at_ms(),
            StateStorage::WithAll(boxed) => boxed.0.deadline.ms,
            StateStorage::WithSuperseded(boxed) => boxed.0.deadline.ms,
        }
    }

    /// The id of the generation in a compact form.
    #[inline]
    pub(crate) fn id(&self) -> Tag {
        self.state.rare_extras().map_or(Tag::NEVER, |extras| extras.id.tag())
    }

    #[inline]
    pub(in crate::forms) fn set_id(&mut self, id: CompactId) {
        if id != self.state.rare_extras().map(|extras| extras.id).unwrap_or_default() {
            self.state.change(|extras| extras.id = id);
        }
    }

    /// Whether a counter or a collection in a compact form has this id and this deadline.
    #[inline]
    pub(crate) fn has_id_and_deadline(
        &self,
        id: Tag,
        deadline: &DeadlineRegister,
        me: Replica,
    ) -> bool {
        match &self.state.0 {
            StateStorage::Inline(state)
                if !state.holds_times() && !self.flags.has(SHARES_STRING_STAMP) =>
            {
                id == Tag::NEVER && *deadline == DeadlineRegister::default()
            }
            _ => self.id() == id && self.deadline(me) == *deadline,
        }
    }

    /// Replaces a string with a deadline by another of the same length, both written at `stamp`.
    /// Returns false, and changes nothing, if that needs an allocation.
    #[inline]
    pub(crate) fn overwrite_string(&mut self, stamp: Stamp, string: &[u8], at_ms: u64) -> bool {
        let StateStorage::Inline(State::String(known)) = &mut self.state.0 else { return false };
        at_ms != NEVER_EXPIRES && known.overwrite(stamp, string, &at_ms.to_le_bytes())
    }

    /// The stamp of the write that set the deadline of a compact form. It is unused for whole keys.
    pub(crate) fn deadline_stamp(&self) -> Stamp {
        match self.state.string_stamp().filter(|_| self.flags.has(SHARES_STRING_STAMP)) {
            Some(stamp) => stamp,
            None => self.state.extras().deadline.stamp,
        }
    }

    /// The replica that wrote the deadline of a compact form.
    pub(crate) fn deadline_writer(&self, me: Replica) -> Replica {
        match self.state.extras().deadline_writer {
            DeadlineWriter::Writer => self.writer(me),
            DeadlineWriter::Me => me,
            DeadlineWriter::Other(replica) => replica.replica(),
        }
    }

    /// Sets the deadline of a compact form, as a write of [`Entry::writer`].
    pub(crate) fn set_deadline(&mut self, stamp: Stamp, expires_at_ms: Option<u64>) {
        self.set_deadline_of(DeadlineWriter::Writer, stamp, expires_at_ms);
    }

    /// Sets the deadline of a compact form, as a write of `writer`.
    pub(crate) fn set_deadline_of(
        &mut self,
        writer: DeadlineWriter,
        stamp: Stamp,
        expires_at_ms: Option<u64>,
    ) {
        let state = self.state.take();
        self.set_state(state, writer, stamp, expires_at_ms);
    }

    /// Replaces the state and its deadline, which is a write of `writer`.
    pub(crate) fn set_state(
        &mut self,
        state: State,
        writer: DeadlineWriter,
        stamp: Stamp,
        expires_at_ms: Option<u64>,
    ) {
        let shares_stamp = state.string_stamp() == Some(stamp)
            && expires_at_ms.is_none()
            && writer == DeadlineWriter::Writer;
        self.flags.put(SHARES_STRING_STAMP, shares_stamp);
        let stamp = if shares_stamp { Stamp::NEVER } else { stamp };
        let ms = expires_at_ms.unwrap_or(NEVER_EXPIRES);
        let rest = self.state.rare_extras().unwrap_or_default();
        let deadline = StampedDeadline { ms, stamp };
        self.state.put(Extras { deadline, deadline_writer: writer, ..rest }, state);
    }

    /// Sets the deadline of a compact form, keeping the stamp and the writer of the given register.
    pub(crate) fn attribute_deadline(&mut self, deadline: &DeadlineRegister, me: Replica) {
        if let Some(writer) = named_writer(deadline.tag().replica, me) {
            let writer = writer.map_or(DeadlineWriter::Me, DeadlineWriter::Other);
            self.set_deadline_of(writer, deadline.tag().stamp, deadline.at_ms());
        }
    }

    /// Gives the deadline its own copy of a stamp that it shares with the string. Call this before
    /// replacing the string.
    pub(crate) fn store_deadline_stamp(&mut self) {
        if self.flags.has(SHARES_STRING_STAMP) {
            let stamp = self.deadline_stamp();
            self.flags.lower(SHARES_STRING_STAMP);
            self.state.change(|extras| extras.deadline.stamp = stamp);
        }
    }

    /// Whether the deadline of an empty collection may have arrived ahead of its members. Only the
    /// whole key can tell.
    pub(crate) fn may_await_members(&self) -> bool {
        let may_be_blank = |it: &dyn Members| {
            it.as_full().map_or_else(|| it.packed_reset_bytes() == 0, |it| it.is_blank())
        };
        self.expires_at_ms() != NEVER_EXPIRES && self.state.members().is_some_and(may_be_blank)
    }

    /// Clears the old deadline of an emptied collection that has just got members again, without a
    /// new stamp. If the collection is still empty, the deadline stays, for members that other
    /// nodes may have added.
    pub(crate) fn clear_deadline_if_filled(&mut self) {
        if self.state.members().is_some_and(|members| !members.is_empty()) {
            self.state.change(|extras| extras.deadline.ms = NEVER_EXPIRES);
        }
    }

    /// The GC cycle in which the key was last queued for garbage collection. It is 0 for a key
    /// that has not changed since its only deletion or expiry.
    pub(crate) fn noted(&self) -> u32 {
        self.state.cycles().noted
    }

    pub(crate) fn set_noted(&mut self, gc_cycle: u32) {
        self.state.change(|extras| extras.tombstones.noted = gc_cycle);
    }

    /// The GC cycle of the key's latest tombstone, not counting the tombstones of members.
    pub(crate) fn renewed(&self) -> u32 {
        self.state.cycles().renewed
    }

    /// Frees the room of the GC cycles, which an entry without tombstones does not need.
    pub(crate) fn clear_gc_cycles(&mut self) {
        self.state.change(|extras| extras.tombstones = TombstoneCycles::default());
    }

    pub(crate) fn set_renewed(&mut self, gc_cycle: u32) {
        self.state.change(|extras| extras.tombstones.renewed = gc_cycle);
    }
}
