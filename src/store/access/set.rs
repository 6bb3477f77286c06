//! Access to sets.

use super::data_type::DataType;
use super::digest::{Digest, mix_type, xor, xor_deadline};
use super::members::{EditTarget, MembersEdit, Missing};
use super::value_snapshot::{Value, deadlines};
use crate::forms::{AccessError, Entry};
use crate::key::KeyRef;
use crate::scope::{Keys, Notice};
use headcount_base::Replica;
use headcount_crdt::MemberDeadline;
use headcount_crdt::MembersView;

/// A set as a reader sees it.
pub type SetView<'a> = MembersView<'a, ()>;

/// A set being changed.
pub type SetEdit<'e> = MembersEdit<'e, ()>;

impl Keys<'_> {
    /// The visible set.
    pub fn set(&self, key: KeyRef<'_>) -> Result<Option<SetView<'_>>, AccessError> {
        self.members(key)
    }

    /// Runs `edit` on the set. Returns `None` if the set is missing and `missing` forbids
    /// creating it. A set that is empty afterwards is removed.
    pub fn edit_set<R>(
        &mut self,
        key: KeyRef<'_>,
        missing: Missing,
        edit: impl FnOnce(&mut SetEdit<'_>) -> R,
    ) -> Result<Option<R>, AccessError> {
        self.edit_members(key, missing, edit)
    }

    /// As [`Keys::replace_set_until`], with members that have no deadlines.
    pub fn replace_set<'m>(
        &mut self,
        key: KeyRef<'_>,
        members: impl IntoIterator<Item = &'m [u8]>,
    ) -> bool {
        self.replace_set_until(key, members.into_iter().map(|name| (name, None)))
    }

    /// SINTERSTORE and similar commands: replaces the key by a set of these members with their
    /// deadlines, or deletes it if there are none. Returns whether the key existed.
    pub fn replace_set_until<'m>(
        &mut self,
        key: KeyRef<'_>,
        members: impl Iterator<Item = (&'m [u8], Option<u64>)>,
    ) -> bool {
        let exists = self.exists(key).unwrap_or(false);
        self.refill::<()>(key, Notice::replacing(exists), |set| set.fill(members));
        exists
    }
}

impl SetEdit<'_> {
    /// Gives a key that has just been deleted these members with their deadlines.
    pub(super) fn fill<'m>(&mut self, members: impl Iterator<Item = (&'m [u8], Option<u64>)>) {
        self.add_all(members.map(|(name, at_ms)| (name, (), at_ms)), |(), _, ()| {});
    }

    /// Adds a member; returns whether it is new.
    pub fn insert(&mut self, member: &[u8], deadline: MemberDeadline) -> bool {
        let is_new = match &mut self.target {
            EditTarget::Members(set) => {
                set.renew(&self.write, member, deadline).is_none()
                    && set.change(&self.write, member, deadline, |()| {})
            }
            EditTarget::Whole(key) => key.insert(&self.write, member, deadline),
        };
        self.changed |= is_new || matches!(deadline, MemberDeadline::Set(_));
        self.note_if(is_new, member)
    }
}

impl DataType for () {
    fn mix_into(digest: &mut Digest, entry: &Entry, now_ms: u64) -> Option<()> {
        let set = entry.members::<()>(now_ms).ok()??;
        mix_type(digest, 2);
        for member in set.iter() {
            xor(digest, member);
            xor_deadline(digest, &set, member);
        }
        Some(())
    }

    fn to_value(entry: &Entry, _me: Replica, now_ms: u64) -> Option<Value> {
        let set = entry.members::<()>(now_ms).ok()??;
        let deadline = deadlines(&set);
        Some(Value::Set(set.iter().map(|name| (name.to_vec(), deadline(name))).collect()))
    }
}
