//! The receipts by which `headcount restore` knows that a backup was restored here before. They are
//! the members of a set in a hidden database, so they are replicated and stored like any key.

use super::Missing;
use crate::key::{INTERNAL, KeyRef, TOKENS};
use crate::scope::Mode;
use crate::table::Keyspace;
use headcount_crdt::MemberDeadline;

/// The prefix keeps every release from taking the set for tokens, or backing it up.
fn name() -> Vec<u8> {
    [INTERNAL, b" of restores"].concat()
}

/// The receipts of restores. The caller holds no key.
#[derive(Clone, Copy)]
pub struct RestoreReceipts<'k> {
    pub(super) keyspace: &'k Keyspace,
}

impl RestoreReceipts<'_> {
    pub fn all(self, now_ms: u64) -> Vec<Vec<u8>> {
        // Opening the key would create the database.
        if !self.keyspace.is_in_use(TOKENS) {
            return Vec::new();
        }
        let name = name();
        let set = KeyRef::new(TOKENS, &name);
        let keys = self.keyspace.open(set, Mode::Exclusive, now_ms);
        let all = keys.members::<()>(set).ok().flatten();
        all.map(|all| all.iter().map(<[u8]>::to_vec).collect()).unwrap_or_default()
    }

    pub fn add(self, receipt: &[u8], now_ms: u64) {
        let name = name();
        let set = KeyRef::new(TOKENS, &name);
        let mut keys = self.keyspace.open(set, Mode::Exclusive, now_ms);
        _ = keys.edit_set(set, Missing::Create, |all| all.insert(receipt, MemberDeadline::Keep));
    }
}
