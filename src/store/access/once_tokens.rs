//! The keys in which ONCE keeps its tokens.
//!
//! Most tokens are in pages (`token_pages.rs`). A token has keys of its own if its reply is large.
//! It then has two kinds of records. The shared record is a
//! string under the token's name. A restricted user, who may not write all keys, also has a private
//! record: a field with the user's name in the token's hash. A restricted user cannot block the
//! token for others, because a command of an unrestricted user replaces the shared record. Others
//! cannot block it for a restricted user, who always has the private record.
//!
//! In a cluster, the token's hash also has notes of the increments that each replica has applied
//! under the token (`count_note.rs`). No user name can collide with their field names.

use crate::key::{
    INTERNAL, KeyRef, OF_USERS, REPEATS, TOKENS, TRIM_HORIZONS, UNFETCHED, may_have_tokens,
};
use headcount_base::hash::{TOKEN_PAGES, hash_name};

/// Whether a token must be refused, because its name could collide with another token's hash, or
/// with a page.
pub fn is_reserved(token: &[u8]) -> bool {
    token.starts_with(OF_USERS) || token.starts_with(TOKEN_PAGES)
}

/// The key of the token's shared record.
pub fn shared(token: &[u8]) -> KeyRef<'_> {
    KeyRef::new(TOKENS, token)
}

/// The name of the token's hash, which has the private records of restricted users.
pub fn name_of_users(token: &[u8]) -> Vec<u8> {
    [OF_USERS, token].concat()
}

/// The keys to lock for a token: its shared record, its hash and all pages. The second `KeyRef` has
/// only the hash value of its name right, which is all that locking needs.
pub fn to_lock(token: &[u8]) -> [KeyRef<'_>; 3] {
    let of_users = KeyRef { hash: hash_name(&name_of_users(token)), ..shared(token) };
    [shared(token), of_users, pages()]
}

/// A key in the shard that has all pages.
pub(super) fn pages() -> KeyRef<'static> {
    KeyRef::new(TOKENS, TOKEN_PAGES)
}

/// Whether the key is the set of duplicate increments, which nodes derive from the tokens' notes.
pub fn is_derived(db: u16, name: &[u8]) -> bool {
    (db, name) == (TOKENS, REPEATS)
}

/// Whether the key has records of blocking pops.
pub fn is_of_pops(db: u16, name: &[u8]) -> bool {
    db == TOKENS && !may_have_tokens(db, name)
}

/// Whether the key belongs to ONCE. The receipts of restores and the records of pops share its
/// database.
pub fn is_of_once(db: u16, name: &[u8]) -> bool {
    may_have_tokens(db, name) && !name.starts_with(INTERNAL)
}

/// Whether backups have this key of the database of tokens. They have the gaps of O7, because a
/// retry after a restore would otherwise get an unconfirmed reply.
pub fn is_backed_up(name: &[u8]) -> bool {
    is_of_once(TOKENS, name) || name == UNFETCHED
}

/// Whether such a key has tokens, and neither those gaps nor the trim horizons of histories.
pub fn has_tokens(name: &[u8]) -> bool {
    name != TRIM_HORIZONS && name != UNFETCHED
}

/// The key of the set of duplicate increments.
pub(super) fn repeats() -> KeyRef<'static> {
    KeyRef::new(TOKENS, REPEATS)
}
