//! Reads a key on a node: its replicated state, and the value that clients see.

use super::keys::{FIELD, KeyId, key_of, show};
use super::oracle::View;
use headcount_crdt::{Key, Kind};
use headcount_store::{Keyspace, Mode};
use std::collections::BTreeMap;

/// The node's state of a key.
pub fn state(keyspace: &Keyspace, key_id: KeyId, now_ms: u64) -> Key {
    let key = key_of(key_id);
    keyspace.open(key, Mode::Exclusive, now_ms).states().whole(key).unwrap_or_default()
}

/// Reads the value of a key that clients of the node see.
pub fn look(keyspace: &Keyspace, key_id: KeyId, now_ms: u64) -> Result<View, String> {
    let key = key_of(key_id);
    let keys = keyspace.open(key, Mode::Exclusive, now_ms);
    let refused = |error| format!("{} cannot be read: {error:?}", show(key_id));
    let expires_at_ms = keys.deadline(key).map_err(refused)?.flatten();
    match keys.kind(key).map_err(refused)? {
        None => Ok(View::Nothing),
        Some(Kind::String) => {
            let text = keys.string(key).map_err(refused)?;
            Ok(View::Text(text.map(|text| text.to_vec()).unwrap_or_default(), expires_at_ms))
        }
        Some(Kind::Set) => {
            let set = keys.set(key).map_err(refused)?;
            let mut members = BTreeMap::new();
            for name in set.iter().flat_map(|set| set.iter()) {
                let at_ms = set.as_ref().and_then(|set| set.deadline(name)).flatten();
                members.insert(name.first().copied().unwrap_or_default(), at_ms);
            }
            Ok(View::Members(members, expires_at_ms))
        }
        Some(Kind::Hash) => {
            let hash = keys.hash(key).map_err(refused)?;
            let text = hash.and_then(|hash| hash.get(FIELD).map(|text| text.to_vec()));
            Ok(View::Text(text.unwrap_or_default(), expires_at_ms))
        }
        Some(kind) => Err(format!("{} is a {kind:?}", show(key_id))),
    }
}
