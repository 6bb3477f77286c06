//! Deadlines of members, whether the key is a set, a hash or a sorted set.

use super::members::{MembersEdit, Missing};
use crate::forms::{AccessError, Entry, StoredType};
use crate::key::KeyRef;
use crate::scope::Keys;
use headcount_crdt::{Field, Key, Kind, Score, Value};

/// When a member expires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberExpiry {
    /// The key has no such member.
    NotIn,
    /// The member has no deadline.
    Never,
    /// The member's deadline in Unix milliseconds.
    At(u64),
}

impl From<Option<Option<u64>>> for MemberExpiry {
    fn from(deadline: Option<Option<u64>>) -> MemberExpiry {
        match deadline {
            None => MemberExpiry::NotIn,
            Some(None) => MemberExpiry::Never,
            Some(Some(at_ms)) => MemberExpiry::At(at_ms),
        }
    }
}

/// Access to the deadlines of members of any type, during an edit.
pub trait MemberDeadlines {
    fn end(&self, name: &[u8]) -> MemberExpiry;

    /// Sets or removes a member's deadline; returns false if there is no such member. A deadline
    /// that has passed removes the member.
    fn set_deadline(&mut self, name: &[u8], at_ms: Option<u64>) -> bool;
}

impl<V: Value> MemberDeadlines for MembersEdit<'_, V> {
    fn end(&self, name: &[u8]) -> MemberExpiry {
        self.view().deadline(name).into()
    }

    fn set_deadline(&mut self, name: &[u8], at_ms: Option<u64>) -> bool {
        MembersEdit::set_deadline(self, name, at_ms)
    }
}

impl Keys<'_> {
    /// When a member of the key expires; `None` if there is no such key.
    pub fn member_expiry_of(
        &self,
        key: KeyRef<'_>,
        name: &[u8],
    ) -> Result<Option<MemberExpiry>, AccessError> {
        fn end<V: StoredType>(
            entry: &Entry,
            now_ms: u64,
            name: &[u8],
        ) -> Result<Option<MemberExpiry>, AccessError> {
            let members = entry.members::<V>(now_ms)?;
            Ok(members.map(|members| members.deadline(name).into()))
        }
        let Some(entry) = self.entry_touched(key)? else { return Ok(None) };
        match entry.kind(self.now_ms) {
            Some(Kind::Hash) => end::<Field>(entry, self.now_ms, name),
            Some(Kind::SortedSet) => end::<Score>(entry, self.now_ms, name),
            _ => end::<()>(entry, self.now_ms, name),
        }
    }

    /// Leaves a deadline for members that a command has not found, because another node may just
    /// have created them in a key of one of these types. Users see no change.
    pub fn offer_member_deadlines(
        &mut self,
        key: KeyRef<'_>,
        kinds: &[Kind],
        names: &[&[u8]],
        at_ms: u64,
    ) {
        if !self.keyspace.stamps_deadlines() || at_ms <= self.now_ms || names.is_empty() {
            return;
        }
        self.edit_offers(key, |whole, write| {
            for kind in kinds {
                let offer = match kind {
                    Kind::Hash => Key::offer_member_deadline::<Field>,
                    Kind::SortedSet => Key::offer_member_deadline::<Score>,
                    _ => Key::offer_member_deadline::<()>,
                };
                names.iter().for_each(|name| offer(whole, write, name, at_ms));
            }
        });
    }

    /// Runs `edit` on the key's members, and returns its result with the key's type; `None` if
    /// there is no such key.
    pub fn edit_deadlines<R>(
        &mut self,
        key: KeyRef<'_>,
        edit: impl FnOnce(&mut dyn MemberDeadlines) -> R,
    ) -> Result<Option<(Kind, R)>, AccessError> {
        let kind = self.entry(key)?.and_then(|entry| entry.kind(self.now_ms));
        let result = match kind {
            Some(Kind::Hash) => {
                self.edit_members::<Field, R>(key, Missing::Skip, |members| edit(members))
            }
            Some(Kind::SortedSet) => {
                self.edit_members::<Score, R>(key, Missing::Skip, |members| edit(members))
            }
            _ => self.edit_members::<(), R>(key, Missing::Skip, |members| edit(members)),
        };
        Ok(kind.zip(result?))
    }
}
