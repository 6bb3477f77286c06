//! The keys in which ONCE keeps its tokens.
//!
//! A token has up to two records. One is a text under the token's name, which all users share. The
//! other is for a user who may not write all keys: a field with the user's name in a hash of the
//! token. Such a user cannot occupy the token for others, because a command of a user who may write
//! all keys replaces the text. Nor can others occupy it for such a user, who always has the field.
//!
//! In a cluster, that hash also has notes of what each replica has counted for the token, in fields
//! that no user's name can have (`count_note.rs`).
//!
//! Older releases know only the text. So it is written whenever it is free, and they recognise a
//! command that a client repeats there.

use crate::key::{KeyRef, REPEATS, TOKENS};
use headcount_base::hash::hash_name;

/// What the names of the hashes begin with, before the token.
const OF_USERS: &[u8] = b"\0tokens of users\0";

/// Whether a token would have the name of a hash.
pub fn is_reserved(token: &[u8]) -> bool {
    token.starts_with(OF_USERS)
}

/// The key of the record that all users share.
pub fn shared(token: &[u8]) -> KeyRef<'_> {
    KeyRef::new(TOKENS, token)
}

/// The name of the hash with the records of single users.
pub fn name_of_users(token: &[u8]) -> Vec<u8> {
    [OF_USERS, token].concat()
}

/// The keys to lock for a token. The second locks the hash with the records of single users:
/// it has the hash value of that name, which is all that a lock needs.
pub fn to_lock(token: &[u8]) -> [KeyRef<'_>; 2] {
    let of_users = KeyRef { hash: hash_name(&name_of_users(token)), ..shared(token) };
    [shared(token), of_users]
}

/// Whether nodes derive this key from the notes of tokens.
pub fn is_derived(db: u16, name: &[u8]) -> bool {
    (db, name) == (TOKENS, REPEATS)
}

/// The key of the set with the counts that were repeated.
pub(super) fn repeats() -> KeyRef<'static> {
    KeyRef::new(TOKENS, REPEATS)
}
