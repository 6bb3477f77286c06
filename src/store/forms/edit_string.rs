//! Changes of a text in place.

use super::entry::{Entry, TextForm};
use super::flags::SHARES_STRING_STAMP;
use super::growing_string::StringChange;
use super::state::State;
use headcount_base::{Replica, Stamp};
use headcount_crdt::TextPatch;

impl Entry {
    /// Changes the text in the write with this stamp. Returns `None`, and does nothing, if the
    /// entry holds anything else than a text.
    ///
    /// The deadline stays. If no other node has the key (`is_unshared`), and the text was set
    /// without a deadline, the entry counts as if the present text had been set so: then the
    /// deadline needs no stamp of its own.
    pub fn edit_string<R>(
        &mut self,
        stamp: Stamp,
        is_unshared: bool,
        edit: impl FnOnce(&mut Vec<u8>) -> (R, StringChange),
    ) -> Option<R> {
        let shares_stamp = is_unshared && self.flags.has(SHARES_STRING_STAMP);
        if !shares_stamp {
            self.store_deadline_stamp();
        }
        let result = match &mut *self.state {
            State::Growing(growing) => growing.edit(stamp, edit),
            State::String(string) => {
                let mut bytes = string.bytes().to_vec();
                let (result, change) = edit(&mut bytes);
                if matches!(change, StringChange::Nothing) {
                    return Some(result);
                }
                *self.state = State::edited(stamp, bytes);
                result
            }
            _ => return None,
        };
        self.encoding = TextForm::Grown;
        if shares_stamp {
            self.set_deadline(stamp, None);
        }
        Some(result)
    }

    /// Notes which parts of a long text change from now on, after a drain.
    pub fn note_parts(&mut self) {
        let deadline_stamp = self.deadline_stamp();
        if let State::Growing(growing) = &mut *self.state {
            growing.note_parts(deadline_stamp);
        }
    }

    /// The name, and the changes since the last drain if only parts of a long text have changed.
    pub fn take_patches(&mut self, me: Replica) -> Option<(&[u8], Vec<TextPatch<'_>>)> {
        let deadline_stamp = self.deadline_stamp();
        match &mut *self.state {
            State::Growing(growing) => {
                Some((&self.name, growing.take_patches(me, deadline_stamp)?))
            }
            _ => None,
        }
    }
}
