//! The changes of users that hold on all nodes. They are the members of a set in a hidden database,
//! so they are replicated and stored like any key. `headcount_acl::UserHistory` has their format.

use super::Missing;
use crate::key::{KeyRef, TOKENS, USER_CHANGES};
use crate::scope::Mode;
use crate::table::Keyspace;
use headcount_crdt::MemberDeadline;
use std::sync::Arc;

#[derive(Clone, Copy)]
pub struct UserChanges<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl UserChanges<'_> {
    /// A number that rises whenever the members change. It is 0 until they do.
    #[inline]
    pub fn version(self) -> u64 {
        self.keyspace.once.user_changes.version()
    }

    pub fn members(self) -> Arc<[Vec<u8>]> {
        self.keyspace.once.user_changes.members()
    }

    /// Replaces the members `old` by `new`, in one write. The caller holds no key.
    pub fn replace(self, old: &[Vec<u8>], new: &[Vec<u8>], now_ms: u64) {
        let set = KeyRef::new(TOKENS, USER_CHANGES);
        let mut keys = self.keyspace.open(set, Mode::Exclusive, now_ms);
        _ = keys.edit_set(set, Missing::Create, |all| {
            new.iter().for_each(|member| _ = all.insert(member, MemberDeadline::Keep));
            old.iter().for_each(|member| _ = all.remove(member));
        });
    }
}
