//! Changes of a string in place.

use super::changed_parts::ChangedParts;
use super::entry::{Entry, StringEncoding};
use super::extras::DeadlineWriter;
use super::flags::{DIRTY, GROUPED, PARTLY_DIRTY, SHARES_STRING_STAMP};
use super::growing_string::StringChange;
use super::smallest_form::named_deadline_writer;
use super::state::State;
use headcount_base::{Replica, Stamp};
use headcount_crdt::{Collections, Counter, Delta, Key, Write};

impl Entry {
    /// Edits the string in place, as the write with this stamp. Returns `None`, and does nothing,
    /// unless the entry holds a plain string.
    ///
    /// The deadline stays. If no other node has the key (`is_unshared`) and the string was set
    /// without a deadline, the edit counts as a new SET without one. The deadline then needs no
    /// stamp of its own.
    pub(crate) fn edit_string<R>(
        &mut self,
        stamp: Stamp,
        is_unshared: bool,
        edit: impl FnOnce(&mut Vec<u8>) -> (R, StringChange),
    ) -> Option<R> {
        let shares_stamp = is_unshared && self.flags.has(SHARES_STRING_STAMP);
        if !shares_stamp {
            self.store_deadline_stamp();
        }
        let result = match self.state.in_place() {
            Some(State::Growing(growing)) => growing.edit(stamp, edit),
            _ => {
                let string = self.state.only_string()?;
                // A short append then need not move a long string a second time.
                let mut bytes = Vec::with_capacity(string.len() + string.len() / 256);
                bytes.extend_from_slice(string);
                let (result, change) = edit(&mut bytes);
                if matches!(change, StringChange::Nothing) {
                    return Some(result);
                }
                self.state.set(State::edited(stamp, bytes));
                result
            }
        };
        self.encoding = StringEncoding::Grown;
        if shares_stamp {
            self.set_deadline(stamp, None);
        }
        Some(result)
    }

    /// Starts to record which ranges of a long string change, before its first edit after a drain.
    pub(crate) fn note_parts(&mut self) {
        let deadline_stamp = self.deadline_stamp();
        if let Some(State::Growing(growing)) = self.state.in_place() {
            growing.note_parts(deadline_stamp);
        }
    }

    /// Whether this node has written the entry's string, and sends its peers only patches of it.
    pub(crate) fn is_sent_in_patches(&self) -> bool {
        matches!(&*self.state, State::Growing(it) if it.has_sole_writer()) && !self.is_of_another()
    }

    /// Whether this node and another one edit the string at the same time. Strings that SET has
    /// written seldom resemble each other.
    pub(crate) fn is_contended(&self) -> bool {
        self.encoding == StringEncoding::Grown
            && matches!(&*self.state, State::Growing(it) if it.is_contended())
    }

    /// Prepares for the merge of a string with the stamp `rival`. Returns false if that string
    /// loses against one that is sent in patches, which then has to be sent whole.
    #[inline]
    pub(crate) fn note_rival_string(&mut self, rival: Stamp) -> bool {
        let wins = matches!(&*self.state, State::Growing(it) if it.stamp() >= rival);
        if !wins || self.is_of_another() {
            return true;
        }
        let Some(State::Growing(growing)) = self.state.in_place() else { return true };
        let is_sent_whole = !growing.has_sole_writer();
        if is_sent_whole {
            growing.note_rival(rival);
        }
        is_sent_whole
    }

    /// Records that a string with the stamp `rival` could not be merged, although a replay may
    /// merge it. Returns whether this node may have logged patches, and so has to send its string
    /// whole.
    pub(crate) fn note_missed_string(&mut self, rival: Stamp) -> bool {
        let (is_own, has_patches) = (!self.is_of_another(), self.is_sent_in_patches());
        if is_own && let Some(State::Growing(growing)) = self.state.in_place() {
            growing.note_rival(rival);
        }
        has_patches
    }

    /// As [`Entry::edit_string`], for a write of this node. The string may be another replica's.
    pub(crate) fn write_in_string<R>(
        &mut self,
        write: &Write,
        is_unshared: bool,
        edit: impl FnOnce(&mut Vec<u8>) -> (R, StringChange),
    ) -> Option<R> {
        if !self.is_of_another() {
            return self.edit_string(write.stamp(), is_unshared, edit);
        }
        let stamp_of = |entry: &Entry| entry.plain(write.replica()).map(|it| it.created);
        let (rival, deadline) = (stamp_of(self)?, self.deadline(write.replica()));
        let deadline_writer = named_deadline_writer(&deadline, write.replica())?;
        let result = self.edit_string(write.stamp(), false, edit)?;
        if stamp_of(self) != Some(rival) {
            self.writer = None;
            let writer = deadline_writer.map_or(DeadlineWriter::Writer, DeadlineWriter::Other);
            self.set_deadline_of(writer, deadline.tag().stamp, deadline.at_ms());
            if let Some(State::Growing(growing)) = self.state.in_place() {
                growing.note_rival(rival);
            }
        }
        Some(result)
    }

    /// Passes the key's name and a patch with the changes since the last drain to `sink`. A changed
    /// deadline follows as a second delta. Returns false if the whole key has to be drained.
    pub(crate) fn drain_patch(
        &mut self,
        me: Replica,
        mut sink: impl FnMut(&[u8], &Delta<'_>),
    ) -> bool {
        if !matches!(*self.state, State::Growing(_)) || self.is_of_another() {
            return false;
        }
        let (id, deadline, deadline_stamp) = (self.id(), self.deadline(me), self.deadline_stamp());
        let Some(State::Growing(growing)) = self.state.in_place() else { return false };
        let Some((patch, earlier_deadline)) = growing.take_patch(me) else { return false };
        if !patch.parts.is_empty() {
            sink(&self.name, &Delta::Patch(&patch));
        }
        if earlier_deadline != deadline_stamp {
            let string = Counter::omitted(patch.stamp);
            sink(
                &self.name,
                &Delta::Key(&Key::single(id, deadline, string, Collections::default())),
            );
        }
        self.flags.lower(DIRTY | GROUPED | PARTLY_DIRTY);
        true
    }

    /// Takes the changed ranges of a long string out, so that the next drain takes all of it.
    pub(crate) fn forget_parts(&mut self) -> Option<Box<ChangedParts>> {
        let Some(State::Growing(growing)) = self.state.in_place() else { return None };
        growing.take_changed()
    }
}
