//! The archives of tombstones that members keep for removed nodes. See "Archived tombstones" in
//! docs/design/replication.md.
//!
//! An archive is a set in a hidden database, so it is replicated, stored and fetched like any key.
//! Each of its members encodes a database, the name of a key, and a state with tombstones.

use super::KeyTombstones;
use crate::key::{ARCHIVES, KeyRef, TOKENS};
use crate::table::Keyspace;
use crate::{Keys, Missing, Mode};
use headcount_base::codec::Malformed;
use headcount_base::{Name, Stamp};
use headcount_crdt::wire::{Decoder, Encoder};
use headcount_crdt::{Key, MemberDeadline, Tombstones};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;

/// How long a tombstone stays in the archive of a node that does not return (30 days).
const KEPT_MS: u64 = 30 * 24 * 3_600_000;

/// The tombstones of one key for each removed node.
pub(super) type NodeTombstones = Vec<(u32, Vec<Key>)>;

/// The callers of these methods block scripts, and hold no shard.
impl Keyspace {
    /// Archives tombstones for what the `removed` nodes have written in the expired incarnations
    /// of these keys, which are about to become causally stable.
    pub fn archive_expired(&self, keys: &[KeyTombstones], removed: &[u32], now_ms: u64) {
        for key in keys {
            let of = |node: &u32| {
                Some((*node, self.state(key.db, &key.name)?.into_expired_for(*node, key.expired())))
            };
            self.archive(key, removed.iter().filter_map(of).collect(), now_ms);
        }
    }

    pub(super) fn archive(&self, key: &KeyTombstones, tombstones: NodeTombstones, now_ms: u64) {
        // Tokens expire by themselves, and an archive must not archive its own tombstones.
        if key.db == TOKENS {
            return;
        }
        let deadline = MemberDeadline::Set(Some(now_ms + KEPT_MS));
        for (node, states) in tombstones {
            for member in states.iter().map(|state| encode(key, state)) {
                self.with_archive(node, now_ms, |keys, set| {
                    if !matches!(keys.members::<()>(set), Ok(Some(all)) if all.contains(&member)) {
                        _ = keys.edit_set(set, Missing::Create, |it| it.insert(&member, deadline));
                        self.gc_changes.fetch_add(1, Ordering::Relaxed);
                    }
                });
            }
        }
    }

    /// Returns the tombstones of the `wanted` keys that were archived for this node.
    pub fn read_archive(
        &self,
        wanted: &BTreeSet<(u16, Name)>,
        now_ms: u64,
    ) -> BTreeMap<(u16, Name), Key> {
        let mut archived: BTreeMap<_, Key> = BTreeMap::new();
        self.with_archive(self.me().node, now_ms, |keys, set| {
            let Ok(Some(all)) = keys.members::<()>(set) else { return };
            let decoded = all.iter().filter_map(|member| decode(member).ok());
            for (key, state) in decoded.filter(|(key, _)| wanted.contains(key)) {
                archived.entry(key).or_default().merge(&state, Tombstones::KEEP);
            }
        });
        archived
    }

    /// Whether tombstones were archived for this node.
    pub fn has_archive(&self, now_ms: u64) -> bool {
        // Opening the key would create the database.
        !self.shards_in_use(TOKENS).is_empty()
            && self.with_archive(self.me().node, now_ms, |keys, set| {
                matches!(keys.members::<()>(set), Ok(Some(_)))
            })
    }

    /// Deletes the tombstones that were archived for this node, on all nodes.
    pub fn delete_archive(&self, now_ms: u64) {
        if self.has_archive(now_ms) {
            self.with_archive(self.me().node, now_ms, |keys, set| keys.delete(set));
            self.gc_changes.fetch_add(1, Ordering::Relaxed);
        }
    }

    fn with_archive<R>(
        &self,
        node: u32,
        now_ms: u64,
        act: impl FnOnce(&mut Keys<'_>, KeyRef<'_>) -> R,
    ) -> R {
        let name = [ARCHIVES, &node.to_be_bytes()].concat();
        let set = KeyRef::new(TOKENS, &name);
        act(&mut self.open_while_blocked(&[set], Mode::Exclusive, now_ms), set)
    }
}

fn encode(key: &KeyTombstones, state: &Key) -> Vec<u8> {
    let mut out = Encoder::new(Stamp::NEVER);
    out.varint(key.db.into());
    out.bytes(&key.name);
    out.key(state);
    out.finish()
}

fn decode(member: &[u8]) -> Result<((u16, Name), Key), Malformed> {
    let mut from = Decoder::new(member)?;
    let db = u16::try_from(from.varint()?).map_err(|_| Malformed("an unknown database"))?;
    Ok(((db, Name::from_slice(from.bytes()?)), from.key()?))
}
