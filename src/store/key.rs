//! How the store names a key, and the databases that clients cannot select.

use headcount_base::hash::hash_name;

/// A key of a database, with its hash computed once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KeyRef<'a> {
    pub db: u16,
    pub name: &'a [u8],
    pub hash: u64,
}

impl<'a> KeyRef<'a> {
    pub fn new(db: u16, name: &'a [u8]) -> KeyRef<'a> {
        KeyRef { db, name, hash: hash_name(name) }
    }
}

/// Hidden database of the idempotency tokens of ONCE: its keys are the tokens. Clients cannot
/// select it, and its number is above all others on every node, however many databases a node has.
pub const TOKENS: u16 = u16::MAX;

/// The prefix that turns a token into the name of its hash.
pub(super) const OF_USERS: &[u8] = b"\0tokens of users\0";
/// The name of the set of duplicate increments in [`TOKENS`]. No token can collide with it, because
/// it is the name of a reserved token's hash.
pub(super) const REPEATS: &[u8] = b"\0tokens of users\0\0tokens of users\0repeats";
/// The prefix of the sets in [`TOKENS`] that are no tokens and are left out of backups. It is
/// reserved in the same way. Stored data of 0.5.0 may have further such sets, which expire unread.
pub(super) const INTERNAL: &[u8] = b"\0tokens of users\0\0tokens of users\0archive";
/// The sets with that prefix that have the changes of users, and the gaps in the decisions of ONCE.
/// Backups do have the gaps.
pub(super) const USER_CHANGES: &[u8] = b"\0tokens of users\0\0tokens of users\0archive of users";
pub(super) const UNFETCHED: &[u8] = b"\0tokens of users\0\0tokens of users\0archive of tenures";
/// The set in [`TOKENS`] that says up to when histories were trimmed, which is reserved too.
pub(super) const TRIM_HORIZONS: &[u8] = b"\0tokens of users\0\0tokens of users\0trim marks";
/// The keys in [`TOKENS`] that have the records of blocking pops, which are reserved too.
pub(super) const POP_RECORDS: &[u8] = b"\0tokens of users\0\0tokens of users\0pop records";
pub(super) const POP_PROOFS: &[u8] = b"\0tokens of users\0\0tokens of users\0pop marks";
pub(super) const POP_TENURES: &[u8] = b"\0tokens of users\0\0tokens of users\0pop tenures";
/// Hidden database of function libraries: each key is a library's name, and its value is the code.
pub const FUNCTIONS: u16 = u16::MAX - 1;

/// Whether clients cannot select the database. Hidden databases appear in no key count and no
/// event, and are never evicted.
pub fn is_hidden(db: u16) -> bool {
    db >= FUNCTIONS
}

/// Whether a key is in [`TOKENS`], and is not one of those for blocking pops. These are large and
/// change often, so they must not be searched for what ONCE has stored.
#[inline]
pub(super) fn may_have_tokens(db: u16, name: &[u8]) -> bool {
    db == TOKENS && ![POP_RECORDS, POP_PROOFS, POP_TENURES].contains(&name)
}
